package timeslice

import (
	"context"
	"strings"
	"time"
	"unsafe"
)

// Stopper cancels long-running work: the work must stop once Err returns an error. A context.Context is a Stopper.
type Stopper interface{ Err() error }

// detachedSlots is a semaphore for RunDetached. It limits the background work that cancelled statements can leave
// running.
var detachedSlots = make(chan struct{}, processors)

// RunDetached makes an uninterruptible step cancellable. It runs step on another goroutine and waits until step
// finishes or stop reports an error. After a cancellation, step runs to completion and its result is discarded. It
// must therefore only read immutable data and have no side effects. If stop is nil, step is called directly.
func RunDetached[T any](stop Stopper, step func() (T, error)) (T, error) {
	if stop == nil {
		return step()
	}
	var result, none T
	var err error
	done := make(chan any, 1) // receives the step's panic value, or nil
	var ended <-chan struct{}
	var tick <-chan time.Time
	if ctx, ok := stop.(context.Context); ok {
		ended = ctx.Done()
	} else {
		ticker := time.NewTicker(SliceDuration)
		defer ticker.Stop()
		tick = ticker.C
	}
	for place := detachedSlots; ; {
		if err := stop.Err(); err != nil {
			return none, err
		}
		select {
		case place <- struct{}{}:
			place = nil
			go func() {
				defer func() { <-detachedSlots; done <- recover() }()
				result, err = step()
			}()
		case p := <-done:
			if p != nil {
				panic(p)
			}
			return result, err
		case <-ended:
		case <-tick:
		}
	}
}

// Compile returns compile(source) and makes that call cancellable, by using RunDetached on a copy of source. It is
// meant for compile functions whose running time may be superlinear in the length of source.
//
// The compile function is called directly, and cannot be cancelled, if source is short or if it has LargeBytes or
// more. The function must therefore reject a source of LargeBytes or more immediately.
func Compile[T any](stop Stopper, source string, compile func(string) (T, error)) (T, error) {
	const short = 128
	if len(source) < short || len(source) >= LargeBytes {
		return compile(source)
	}
	own := strings.Clone(source)
	return RunDetached(stop, func() (T, error) { return compile(own) })
}

// LargeBytes is the size from which clearing or copying memory takes a millisecond or more.
const LargeBytes = 4 << 20

// Grow is a cancellable slices.Grow. It allocates a large slice with RunDetached and copies the elements in
// batches.
func Grow[T any](stop Stopper, list []T, n int) ([]T, error) {
	if n <= cap(list)-len(list) {
		return list, nil
	}
	size, capacity := int(unsafe.Sizeof(list[0])), max(len(list)+n, len(list)+len(list)/2)
	if capacity*size < LargeBytes || stop == nil {
		return append(make([]T, 0, capacity), list...), nil
	}
	grown, err := RunDetached(stop, func() ([]T, error) { return make([]T, 0, capacity), nil })
	if err == nil {
		grown, err = Append(stop, grown, list)
	}
	if err != nil {
		return list, err
	}
	return grown, nil
}

// Append is a cancellable append for slices that may be large (see Grow). After an error, the result may contain
// some elements of more.
func Append[T any](stop Stopper, list, more []T) (_ []T, err error) {
	piece := LargeBytes / 16 / int(unsafe.Sizeof(list[0]))
	if stop == nil || len(list)+len(more) <= piece {
		return append(list, more...), nil
	}
	for list, err = Grow(stop, list, len(more)); err == nil && len(more) > piece; err = stop.Err() {
		list, more = append(list, more[:piece]...), more[piece:]
	}
	if err != nil {
		return list, err
	}
	return append(list, more...), nil
}

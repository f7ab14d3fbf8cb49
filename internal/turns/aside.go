package turns

import (
	"context"
	"strings"
	"time"
	"unsafe"
)

// Stopper ends long work with its error, as a context does.
type Stopper interface{ Err() error }

// asides has a place for each step that runs aside. It bounds what ended statements leave behind.
var asides = make(chan struct{}, processors)

// Aside runs a step that cannot be cut into pieces on another goroutine, and waits for it until stop fails. Then the step
// runs on to its end, and its result is dropped: so it must write nothing but its result, and read only what never changes.
// With a nil stop it is just called.
func Aside[T any](stop Stopper, step func() (T, error)) (T, error) {
	if stop == nil {
		return step()
	}
	var result, none T
	var err error
	done := make(chan any, 1) // with the step's panic
	var ended <-chan struct{}
	var tick <-chan time.Time
	if ctx, ok := stop.(context.Context); ok {
		ended = ctx.Done()
	} else {
		ticker := time.NewTicker(Length)
		defer ticker.Stop()
		tick = ticker.C
	}
	for place := asides; ; {
		if err := stop.Err(); err != nil {
			return none, err
		}
		select {
		case place <- struct{}{}:
			place = nil
			go func() {
				defer func() { <-asides; done <- recover() }()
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

// Compile calls a compiler whose time grows faster than its source: aside, with a copy, unless the source is short. One of
// LargeBytes it has to refuse at once.
func Compile[T any](stop Stopper, source string, compile func(string) (T, error)) (T, error) {
	const short = 128
	if len(source) < short || len(source) >= LargeBytes {
		return compile(source)
	}
	own := strings.Clone(source)
	return Aside(stop, func() (T, error) { return compile(own) })
}

// LargeBytes is the size from which on memory takes a millisecond or more to be cleared, or copied.
const LargeBytes = 4 << 20

// Grow is slices.Grow for a list that may be large: that is allocated aside, and copied in pieces.
func Grow[T any](stop Stopper, list []T, n int) ([]T, error) {
	if n <= cap(list)-len(list) {
		return list, nil
	}
	size, room := int(unsafe.Sizeof(list[0])), max(len(list)+n, len(list)+len(list)/2)
	if room*size < LargeBytes || stop == nil {
		return append(make([]T, 0, room), list...), nil
	}
	grown, err := Aside(stop, func() ([]T, error) { return make([]T, 0, room), nil })
	if err == nil {
		grown, err = Append(stop, grown, list)
	}
	if err != nil {
		return list, err
	}
	return grown, nil
}

// Append is append for lists that may be large: see Grow. After an error the list may have some of more.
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

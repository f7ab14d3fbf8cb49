package stopwatch

import (
	"context"
	"fmt"
	"math"
	"path"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Watch is a context that is never cancelled. It records the longest step of one goroutine, which is the CPU time
// between two consecutive calls of Err.
type Watch struct {
	context.Context
	thread  int
	next    atomic.Int64 // calls before this Unix time (ns) are not sampled, to limit overhead
	began   time.Duration
	last    sample
	longest struct{ from, to sample }
}

type sample struct {
	at    time.Duration
	stack [6]uintptr
}

// New returns a Watch that has not been started.
func New() *Watch { return &Watch{Context: context.Background()} }

// Start begins measuring the calling goroutine, and stop ends the measurement. Garbage collection is disabled in
// between, because GC assists would count as the goroutine's CPU time.
func (w *Watch) Start() (stop func()) {
	percent := debug.SetGCPercent(-1)
	runtime.LockOSThread()
	w.thread, w.began = unix.Gettid(), threadTime()
	w.last.at = w.began
	return func() {
		w.note()
		runtime.UnlockOSThread()
		debug.SetGCPercent(percent)
	}
}

// Err ends the current step and starts the next one. It always returns nil.
func (w *Watch) Err() error {
	if time.Now().UnixNano() >= w.next.Load() && unix.Gettid() == w.thread {
		w.note()
	}
	return nil
}

// Spend implements datum.WorkMeter by calling Err.
func (w *Watch) Spend(int64) error { return w.Err() }

// Pause ends the current step. The next one starts when resume is called.
func (w *Watch) Pause() (resume func()) {
	if unix.Gettid() != w.thread {
		return func() {}
	}
	_ = w.Err()
	w.next.Store(math.MaxInt64)
	return func() {
		w.next.Store(0)
		w.last.at = threadTime()
	}
}

// Longest returns the CPU time of the longest step.
func (w *Watch) Longest() time.Duration { return w.longest.to.at - w.longest.from.at }

// Elapsed returns the CPU time from Start to the end of the last step.
func (w *Watch) Elapsed() time.Duration { return w.last.at - w.began }

func (w *Watch) note() {
	w.next.Store(time.Now().Add(100 * time.Microsecond).UnixNano())
	now := sample{at: threadTime()}
	runtime.Callers(3, now.stack[:])
	if now.at-w.last.at > w.Longest() {
		w.longest.from, w.longest.to = w.last, now
	}
	w.last = now
}

func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t)
	return time.Duration(t.Nano())
}

func (l sample) String() string {
	var names []string
	for frames, more := runtime.CallersFrames(l.stack[:]), true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		names = append(names, fmt.Sprintf("%s:%d", path.Base(f.File), f.Line))
	}
	return strings.Join(names, " < ")
}

// Report calls run repeatedly and reports its longest step as the benchmark metric max-gap-ms. run must start and
// stop its Watch. Report takes the minimum over all iterations, because load on the machine can only lengthen a
// step. With -v it also logs the step's call stacks and run's error.
func Report(b *testing.B, run func(*Watch) error) {
	shortest, where := time.Duration(math.MaxInt64), ""
	for b.Loop() {
		runtime.GC()
		w := New()
		if err := run(w); w.Longest() < shortest {
			shortest, where = w.Longest(), fmt.Sprintf("from %v\nto %v\nerror: %.80v", w.longest.from, w.longest.to, err)
		}
	}
	if b.ReportMetric(shortest.Seconds()*1000, "max-gap-ms"); testing.Verbose() {
		b.Log(where)
	}
}

package main

import (
	"errors"
	"iter"
	"math/rand/v2"
	"runtime/debug"
)

// task is a coroutine in the simulation. It runs only when the scheduler resumes it, and yields when it waits.
type task struct {
	w       *world
	name    string
	home    *node // the node that the task runs on, or nil
	rng     *rand.Rand
	next    func() (struct{}, bool)
	stop    func()
	yield   func(struct{}) bool
	waitSeq uint64 // counts the task's waits, so that stale wakeups can be ignored
	ended   bool
	calls   int // number of calls made, used to name child tasks
}

// errKilled is the panic value that unwinds a killed task.
var errKilled = errors.New("killed")

// spawn starts a task. The name seeds the task's random numbers, so changing it changes the run that a plan
// produces.
func (w *world) spawn(name string, body func(t *task)) *task {
	t := &task{w: w, name: name, rng: w.random(name)}
	t.next, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		t.yield = yield
		defer func() {
			t.ended = true
			if p := recover(); p != nil && p != errKilled {
				w.fail("%s: panic: %v\n%s", name, p, debug.Stack())
			}
		}()
		body(t)
	})
	w.tasks = append(w.tasks, t)
	waitSeq := t.waitSeq
	w.after(0, func() { t.wake(waitSeq) })
	return t
}

// wake resumes the task if it is still in the wait that waitSeq identifies.
func (t *task) wake(waitSeq uint64) {
	if t.ended || t.waitSeq != waitSeq {
		return
	}
	if left := t.home.remainingPause(); left > 0 {
		t.w.after(left, func() { t.wake(waitSeq) })
		return
	}
	t.waitSeq++
	t.next()
}

// kill terminates the task. A task must not kill itself.
func (t *task) kill() {
	if !t.ended {
		t.ended = true
		t.waitSeq++
		t.stop()
	}
}

// park yields to the scheduler until the task is woken.
func (t *task) park() {
	if !t.yield(struct{}{}) {
		panic(errKilled)
	}
}

// sleep waits for d of simulated time.
func (t *task) sleep(d micros) {
	waitSeq := t.waitSeq
	t.w.after(d, func() { t.wake(waitSeq) })
	t.park()
}

// future is a result that tasks can wait for.
type future[T any] struct {
	w       *world
	done    bool
	value   T
	err     error
	waiters []waiter
}

type waiter struct {
	t       *task
	waitSeq uint64
}

func newFuture[T any](w *world) *future[T] { return &future[T]{w: w} }

// resolve sets the result and wakes the waiters. Later calls are ignored.
func (f *future[T]) resolve(value T, err error) {
	if f.done {
		return
	}
	f.done, f.value, f.err = true, value, err
	for _, x := range f.waiters {
		f.w.after(0, func() { x.t.wake(x.waitSeq) })
	}
	f.waiters = nil
}

// errTimeout reports that a result did not arrive in time.
var errTimeout = errors.New("timed out")

// wait returns the result, or errTimeout if it is not set within limit.
func (f *future[T]) wait(t *task, limit micros) (T, error) {
	if !f.done {
		f.waiters = append(f.waiters, waiter{t, t.waitSeq})
		waitSeq := t.waitSeq
		t.w.after(limit, func() { t.wake(waitSeq) })
		t.park()
	}
	if !f.done {
		var zero T
		return zero, errTimeout
	}
	return f.value, f.err
}

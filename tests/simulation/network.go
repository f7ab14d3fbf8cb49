package main

import (
	"errors"
	"fmt"
)

// errUnreachable reports that a call was not delivered and had no effect.
var errUnreachable = errors.New("unreachable")

// cut reports whether a netsplit currently drops the messages from one node to another.
func (w *world) cut(from, to *node) bool {
	if w.faultsDisabled || from == to {
		return false
	}
	for i := range w.plan.Faults {
		f := &w.plan.Faults[i]
		if f.Kind != faultNetsplit || w.now < micros(f.At) || w.now >= micros(f.At+f.For) {
			continue
		}
		if f.A == from.n && (f.B < 0 || f.B == to.n) || !f.OneWay && f.A == to.n && (f.B < 0 || f.B == from.n) {
			return true
		}
	}
	return false
}

// call simulates an RPC and waits for the response. serve runs as a task on the target node. It may run twice, and
// its response may be lost. call returns serve's result, errUnreachable or errTimeout. After errTimeout, the
// request may have been served or may be served later.
func call[T any](t *task, from, to *node, what string, limit micros, serve func(s *task) (T, error)) (T, error) {
	w := t.w
	answer := newFuture[T](w)
	deliver := func() {
		if w.cut(from, to) {
			return
		}
		if to.down {
			w.after(between(t.rng, 50, 300), func() {
				var zero T
				answer.resolve(zero, errUnreachable)
			})
			return
		}
		t.calls++
		to.spawn(fmt.Sprintf("serves %s, call %d of %s", what, t.calls, t.name), func(s *task) {
			v, err := serve(s)
			if w.cut(to, from) || from != to && !w.faultsDisabled && s.rng.Float64() < w.plan.Loss {
				return
			}
			w.after(w.plan.delay(s.rng, 30, 400), func() { answer.resolve(v, err) })
		})
	}
	if from == to {
		w.after(between(t.rng, 1, 20), deliver)
		return answer.wait(t, limit)
	}
	if !w.faultsDisabled && t.rng.Float64() < w.plan.Duplication {
		w.after(between(t.rng, 100, 40*millisecond), deliver)
	}
	if w.faultsDisabled || t.rng.Float64() >= w.plan.Loss {
		w.after(w.plan.delay(t.rng, 30, 400), deliver)
	}
	return answer.wait(t, limit)
}

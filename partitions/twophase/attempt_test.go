package twophase

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
)

// store is the transaction's state in one participant.
type store uint8

const (
	unknown store = iota
	isPrepared
	isCommitted
	isAborted
	isForgotten // committed and then forgotten
)

// driver is an Attempt together with its outstanding steps.
type driver struct {
	attempt *Attempt
	steps   []Step
	dead    bool
	begun   bool
}

func (d *driver) copy() driver {
	c := *d
	if d.attempt != nil {
		a := *d.attempt
		a.parts = slices.Clone(a.parts)
		c.attempt = &a
	}
	c.steps = slices.Clone(d.steps)
	return c
}

func (d *driver) ask() { d.steps = d.attempt.AppendSteps(d.steps) }

// world is one state of the model. It holds the participants, the coordinator, a recovering node, and the abandoned
// Prepares that may still be executed.
type world struct {
	stores   []store
	votesNo  []bool
	executed []bool // whether each participant has executed its Prepare
	flying   []bool
	applied  []bool // whether each participant has applied its effects
	drivers  [2]driver
	gaveUp   bool
	reported Decision // the decision that was reported to the client
}

func (w *world) copy() *world {
	c := &world{
		stores: slices.Clone(w.stores), votesNo: w.votesNo, executed: slices.Clone(w.executed), flying: slices.Clone(w.flying),
		applied: slices.Clone(w.applied), gaveUp: w.gaveUp, reported: w.reported,
	}
	for i := range w.drivers {
		c.drivers[i] = w.drivers[i].copy()
	}
	return c
}

// key encodes the world. Worlds with the same key behave identically from here on.
func (w *world) key() string {
	b := make([]byte, 0, 64)
	flag := func(is bool) {
		if is {
			b = append(b, 1)
		} else {
			b = append(b, 0)
		}
	}
	for i := range w.stores {
		b = append(b, byte(w.stores[i]))
		flag(w.executed[i])
		flag(w.flying[i])
		flag(w.applied[i])
	}
	flag(w.gaveUp)
	b = append(b, byte(w.reported))
	for i := range w.drivers {
		d := &w.drivers[i]
		flag(d.begun)
		if flag(d.dead); !d.begun || d.dead {
			continue
		}
		for _, p := range d.attempt.parts {
			b = append(b, byte(p.state))
		}
		b = append(b, byte(d.attempt.decision))
		slices.SortFunc(d.steps, func(a, b Step) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Partition, b.Partition)) })
		for _, s := range d.steps {
			b = append(b, byte(s.Kind), byte(s.Partition))
		}
	}
	return string(b)
}

// prepare executes a Prepare on participant i.
func (w *world) prepare(i int) Vote {
	if w.executed[i] {
		panic("executed twice")
	}
	w.executed[i] = true
	if w.stores[i] == isAborted || w.votesNo[i] {
		return No
	}
	w.stores[i] = isPrepared
	return Yes
}

func (w *world) resolve(i int) command.TransactionState {
	switch w.stores[i] {
	case isPrepared:
		return command.TransactionPrepared
	case isCommitted:
		return command.TransactionCommitted
	}
	w.stores[i] = isAborted
	return command.TransactionAborted
}

func (w *world) finalize(i int, commit bool) {
	if w.stores[i] != isPrepared {
		return
	}
	w.stores[i] = unknown
	if commit {
		w.stores[i], w.applied[i] = isCommitted, true
	}
}

// undecided reports whether the coordinator may still ask the participants.
func (w *world) undecided() bool {
	d := &w.drivers[0]
	return !d.dead && d.attempt.Decision() == Undecided
}

// explorer explores every order of events.
type explorer struct {
	gated bool // recovery sends Forget only after the coordinator has decided
	seen  map[string]bool
	fault string
}

func (e *explorer) explore(w *world) {
	k := w.key()
	if e.seen[k] || e.fault != "" {
		return
	}
	e.seen[k] = true
	e.check(w)
	for d := range w.drivers {
		if w.drivers[d].attempt == nil || w.drivers[d].dead {
			continue
		}
		for s := range w.drivers[d].steps {
			e.perform(w, d, s)
		}
		c := w.copy()
		c.drivers[d].dead = true
		for _, s := range c.drivers[d].steps {
			if s.Kind == Prepare && d == 0 {
				c.flying[s.Partition-1] = true
			}
		}
		e.explore(c)
	}
	for i := range w.flying {
		if w.flying[i] {
			c := w.copy()
			c.flying[i] = false
			c.prepare(i)
			e.explore(c)
		}
	}
	if a := w.drivers[0].attempt; !w.drivers[0].dead && !w.gaveUp && a.Decision() == Undecided {
		c := w.copy()
		c.gaveUp = true
		c.drivers[0].attempt.GiveUp()
		c.next(0)
		e.explore(c)
	}
	if !w.drivers[1].begun {
		e.recover(w)
	}
}

// recover starts recovery from a participant that has prepared or committed the transaction.
func (e *explorer) recover(w *world) {
	ids := make([]object.PartitionID, len(w.stores))
	for i := range ids {
		ids[i] = object.PartitionID(i + 1)
	}
	for _, begin := range []struct {
		at store
		f  func([]object.PartitionID) *Attempt
	}{{isPrepared, Recover}, {isCommitted, Finish}} {
		if slices.Contains(w.stores, begin.at) {
			c := w.copy()
			c.drivers[1] = driver{attempt: begin.f(ids), begun: true}
			c.next(1)
			e.explore(c)
		}
	}
}

// next records the coordinator's decision, and fetches the next steps of driver d.
func (w *world) next(d int) {
	if d == 0 {
		if now := w.drivers[0].attempt.Decision(); now != w.reported {
			if w.reported != Undecided {
				panic("a decision was changed")
			}
			w.reported = now
		}
	}
	w.drivers[d].ask()
}

// perform explores every possible outcome of one step.
func (e *explorer) perform(w *world, d, s int) {
	step := w.drivers[d].steps[s]
	i, p := int(step.Partition)-1, step.Partition
	after := func(f func(c *world, a *Attempt)) {
		c := w.copy()
		c.drivers[d].steps = slices.Delete(c.drivers[d].steps, s, s+1)
		f(c, c.drivers[d].attempt)
		c.next(d)
		e.explore(c)
	}
	switch step.Kind {
	case Prepare:
		after(func(c *world, a *Attempt) { a.Voted(p, c.prepare(i)) })
		after(func(c *world, a *Attempt) { c.prepare(i); a.Lost(p) })
		after(func(c *world, a *Attempt) { c.flying[i] = true; a.Lost(p) })
		after(func(_ *world, a *Attempt) { a.Voted(p, No) }) // the Prepare was never sent
	case Resolve:
		after(func(c *world, a *Attempt) { a.Resolved(p, c.resolve(i)) })
	case Commit, Abort:
		after(func(c *world, a *Attempt) { c.finalize(i, step.Kind == Commit); a.Finalized(p) })
	case Forget:
		after(func(c *world, a *Attempt) {
			if c.stores[i] == isCommitted && (d == 0 || !e.gated || !c.undecided()) {
				c.stores[i] = isForgotten
			}
			a.Forgotten(p)
		})
	}
}

// check verifies the invariants in one world.
func (e *explorer) check(w *world) {
	for i := range w.drivers {
		if a := w.drivers[i].attempt; a != nil && a.Err() != nil {
			e.fail(w, a.Err().Error())
		}
	}
	applied := slices.Contains(w.applied, true)
	lost := false // true if the transaction can never be prepared everywhere
	for i, s := range w.stores {
		lost = lost || !w.applied[i] && (s == isAborted || s == unknown && w.executed[i])
	}
	switch {
	case applied && lost:
		e.fail(w, "committed in one participant and not in another")
	case w.reported == Committed && lost:
		e.fail(w, "the client was told of an impossible commit")
	case w.reported == NotCommitted && applied:
		e.fail(w, "the client was told that there was no commit")
	}
	// Once the coordinator has finished, no participant may be left prepared or without the commit.
	if !w.drivers[0].dead && w.drivers[0].attempt.Finished() && len(w.drivers[0].steps) == 0 && !slices.Contains(w.flying, true) {
		for i, s := range w.stores {
			if s == isPrepared {
				e.fail(w, fmt.Sprintf("participant %d is left prepared", i+1))
			}
			if w.reported == Committed && !w.applied[i] {
				e.fail(w, fmt.Sprintf("participant %d is finished without the commit", i+1))
			}
		}
	}
}

func (e *explorer) fail(w *world, what string) {
	if e.fault == "" {
		e.fault = fmt.Sprintf("%s: %+v", what, w)
	}
}

func explore(n int, ordered, gated bool, votesNo []bool) *explorer {
	ids := make([]object.PartitionID, n)
	for i := range ids {
		ids[i] = object.PartitionID(i + 1)
	}
	w := &world{
		stores: make([]store, n), votesNo: votesNo, executed: make([]bool, n), flying: make([]bool, n), applied: make([]bool, n),
	}
	w.drivers[0] = driver{attempt: New(ids, ordered), begun: true}
	w.drivers[0].ask()
	e := &explorer{gated: gated, seen: make(map[string]bool)}
	e.explore(w)
	return e
}

// TestEveryOrder explores every order of votes, lost responses, late Prepares, cancellation by the caller, the
// coordinator's death and concurrent recovery. Either all participants commit or none does, and the client is told
// the true outcome.
func TestEveryOrder(t *testing.T) {
	quick := effort.Pick(true, false)
	states := 0
	for n := 1; n <= 3; n++ {
		for no := range 1 << n {
			votesNo := make([]bool, n)
			for i := range votesNo {
				votesNo[i] = no>>i&1 == 1
			}
			for _, ordered := range []bool{false, true} {
				if n == 3 && (no > 1 || quick) && !ordered {
					continue // symmetric to another case, or too slow for a quick run
				}
				e := explore(n, ordered, true, votesNo)
				states += len(e.seen)
				if e.fault != "" {
					t.Fatalf("%d participants, ordered %v, rejecting %v: %s", n, ordered, votesNo, e.fault)
				}
			}
		}
	}
	t.Logf("%d states", states)
}

// Recovery must not send Forget before the coordinator has decided. Without this rule, the exploration finds an
// order in which the coordinator reaches a different decision.
func TestEarlyForgetIsDetected(t *testing.T) {
	if e := explore(2, false, false, make([]bool, 2)); e.fault == "" {
		t.Fatal("the exploration did not find the bug")
	}
}

func TestOrdered(t *testing.T) {
	a := New([]object.PartitionID{2, 5}, true)
	if got := a.Steps(); !slices.Equal(got, []Step{{Prepare, 2, true}}) {
		t.Fatalf("%v", got)
	}
	a.Voted(2, Yes)
	if got := a.Steps(); !slices.Equal(got, []Step{{Prepare, 5, true}}) {
		t.Fatalf("%v", got)
	}
	a.Voted(5, NoWithLocks)
	if got := a.Steps(); !slices.Equal(got, []Step{{Kind: Abort, Partition: 2}, {Kind: Abort, Partition: 5}}) || a.Decision() != NotCommitted {
		t.Fatalf("%v", got)
	}
	a.Finalized(2)
	if a.Released() {
		t.Fatal("partition 5 holds locks")
	}
	if a.Finalized(5); !a.Released() {
		t.Fatal("all participants should have been released")
	}
}

func TestCommitWithoutEveryVote(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		a := New([]object.PartitionID{1, 2}, ordered)
		a.Steps()
		a.Lost(1)
		a.Steps()
		if !ordered { // otherwise the second participant was not asked
			a.Voted(2, NoWithLocks)
		}
		a.Resolved(1, command.TransactionCommitted)
		if steps := a.Steps(); a.Err() == nil || a.Decision() == Committed || len(steps) > 0 {
			t.Errorf("ordered is %t: the attempt is %v, with the error %v and the steps %v", ordered, a.Decision(), a.Err(), steps)
		}
	}
}

package partitions

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// maxChanged bounds the ids that a read set remembers.
const maxChanged = 1 << 16

// noAge is the age of a command that comes after all latches.
const noAge = ^uint64(0)

// readSet is what something that is computed beside the log rests on: objects and key ranges of one
// partition. From read to close it is told what is let into the log that changes some of it.
//
//	s := a.read(partition, objects, spans)
//	defer s.close()
//	for {
//		changed, whole, err := s.takeChanges(ctx) // the first time: all
//		// compute anew what rests on these, in the newest state
//		// and let the result in, if s.changed is empty still
//	}
//
// A latched one ends that: who would change it is let in afterwards.
type readSet struct {
	a         *admission
	partition object.PartitionID
	objects   []object.ID // ascending
	spans     command.SpanSet

	// Guarded by a.mu:
	changed []object.ID         // by commands that were let in since the last takeChanges
	whole   bool                // changed does not tell all
	open    map[uint64]struct{} // these commands, but for those that have an outcome
	awaited map[uint64]struct{} // those that takeChanges waits for
	ended   chan struct{}       // closed when there are none
	age     uint64              // of its latch
	latched chan struct{}       // closed when the latch is given up; nil: there is none
	forMove bool                // the latch is for a Depart; see holdWriters
}

// read makes a read set. What changes it and has no outcome yet counts as let in since.
func (a *admission) read(p object.PartitionID, objects []object.ID, spans command.SpanSet) *readSet {
	s := &readSet{a: a, partition: p, objects: slices.Clone(objects), spans: spans, open: make(map[uint64]struct{})}
	slices.Sort(s.objects)
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range a.open[a.head:] {
		c := &a.open[a.head+i]
		if c.ended {
			continue
		}
		if c.body != nil {
			c.writes = writesOf(c.body)
		}
		s.note(a.first+uint64(i), c.partition, &c.writes)
	}
	a.reads = append(a.reads, s)
	return s
}

// close ends it, with its latch.
func (s *readSet) close() {
	s.a.mu.Lock()
	defer s.a.mu.Unlock()
	s.a.reads = slices.DeleteFunc(s.a.reads, func(o *readSet) bool { return o == s })
	s.giveUpLatch()
}

// unlatch ends the latch.
func (s *readSet) unlatch() {
	s.a.mu.Lock()
	defer s.a.mu.Unlock()
	s.giveUpLatch()
}

// note takes what a command writes. a.mu is held.
func (s *readSet) note(number uint64, p object.PartitionID, w *writes) {
	if p != s.partition || !s.meets(w) {
		return
	}
	s.open[number] = struct{}{}
	if w.all || len(w.spans) > 0 || len(s.changed)+len(w.objects) > maxChanged {
		s.whole, s.changed = true, nil
	}
	if s.whole {
		return
	}
	for _, id := range w.objects {
		if s.has(id) {
			s.changed = append(s.changed, id)
		}
	}
}

func (s *readSet) meets(w *writes) bool {
	return w.all || slices.ContainsFunc(w.objects, s.has) || slices.ContainsFunc(w.spans, s.crosses)
}

func (s *readSet) has(id object.ID) bool {
	_, found := slices.BinarySearch(s.objects, id)
	return found || s.spans.Has(id)
}

func (s *readSet) crosses(span command.Span) bool {
	at, _ := slices.BinarySearch(s.objects, span.Start)
	return at < len(s.objects) && s.objects[at] < span.End || s.spans.Overlaps(span)
}

// end notes that a command has an outcome. a.mu is held.
func (s *readSet) end(number uint64) {
	delete(s.open, number)
	if s.awaited != nil {
		delete(s.awaited, number)
		if len(s.awaited) == 0 {
			close(s.ended)
			s.awaited = nil
		}
	}
}

// takeChanges returns what was changed since it was called last, when all of that can be read.
// whole says that it may be anything in the set.
func (s *readSet) takeChanges(ctx context.Context) (changed []object.ID, whole bool, err error) {
	s.a.mu.Lock()
	changed, whole = s.changed, s.whole
	s.changed, s.whole = nil, false
	var ended chan struct{}
	if len(s.open) > 0 {
		ended = make(chan struct{})
		s.awaited, s.ended, s.open = s.open, ended, make(map[uint64]struct{})
	}
	s.a.mu.Unlock()
	if ended != nil {
		select {
		case <-ended:
		case <-ctx.Done():
			return nil, false, ctx.Err()
		}
	}
	slices.SortFunc(changed, func(a, b object.ID) int { return strings.Compare(string(a), string(b)) })
	return slices.Compact(changed), whole, nil
}

// latch keeps commands that would change the set out of the log, from now until close.
func (s *readSet) latch() {
	s.a.mu.Lock()
	defer s.a.mu.Unlock()
	if s.latched == nil {
		s.a.aged++
		s.age, s.latched = s.a.aged, make(chan struct{})
	}
}

// giveUpLatch is unlatch with a.mu held.
func (s *readSet) giveUpLatch() {
	if s.latched != nil {
		close(s.latched)
		s.latched = nil
	}
}

// pass waits until no latch that is older than age keeps one of the commands out. mu is held,
// and given up meanwhile. A transaction of several groups waits for a moment only: who has latched
// may be waiting for somebody who waits for what it has locked elsewhere.
func (a *admission) pass(ctx context.Context, age uint64, commands []jointCommand) error {
	if s := a.heldFor(commands); s != nil {
		age = s.age
		defer s.giveUpLatch() // the caller puts the Depart into the queue before it gives up mu
	}
	var late <-chan time.Time
	for {
		latched := a.latchedFor(age, commands)
		if latched == nil {
			return nil
		}
		if b, ok := commands[0].body.(*command.Prepare); ok && late == nil && len(b.Participants) > len(commands) {
			late = time.After(hastyWait)
		}
		a.mu.Unlock()
		var err error
		select {
		case <-latched:
		case <-late:
			a.mu.Lock()
			return nil
		case <-ctx.Done():
			err = ctx.Err()
		}
		a.mu.Lock()
		if err != nil {
			return err
		}
	}
}

// latchedFor returns the latch that keeps one of the commands out; nil: there is none.
func (a *admission) latchedFor(age uint64, commands []jointCommand) chan struct{} {
	for _, s := range a.reads {
		if s.latched == nil || s.age >= age {
			continue
		}
		for _, c := range commands {
			if c.partition != s.partition || passes(c.body) {
				continue
			}
			if w := writesOf(c.body); s.meets(&w) {
				return s.latched
			}
		}
	}
	return nil
}

// passes reports whether no latch keeps a command out: who has latched may be waiting for what
// the command's transaction has locked.
func passes(body command.Body) bool {
	b, ok := body.(*command.Prepare)
	return ok && b.Continues
}

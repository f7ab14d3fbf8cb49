package service

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// maxChangedIDs limits the changed IDs that a read set tracks individually.
const maxChangedIDs = 1 << 16

// noAge is the age of a command that holds no latch. A command waits only for latches that are older than its own
// age, and every latch is older than noAge.
const noAge = ^uint64(0)

// readSet holds the objects and key ranges of one partition that an evaluation on the leader depends on. Until it
// is closed, it records every admitted command that writes to them.
//
//	s := a.newReadSet(partition, objects, spans)
//	defer s.close()
//	for {
//		changed, whole, err := s.takeChanges(ctx)
//		// Evaluate the changed objects (all of them the first time) in the latest state.
//		// Propose the result if s.changed is still empty.
//	}
//
// To guarantee progress, the read set can be latched. Conflicting writers then wait until the latch is released.
type readSet struct {
	a         *logAdmission
	partition object.PartitionID
	objects   []object.ID // sorted
	spans     command.SpanSet

	// The fields below are guarded by a.mu.
	changed    []object.ID         // objects written by commands admitted since the last takeChanges
	allChanged bool                // changed is incomplete, so any object may have changed
	inFlight   map[uint64]struct{} // sequence numbers of the conflicting commands that are still in flight
	awaited    map[uint64]struct{} // sequence numbers of the commands that takeChanges is waiting for
	ended      chan struct{}       // closed when awaited becomes empty
	age        uint64              // order in which the latch was taken; lower is older
	latched    chan struct{}       // closed when the latch is released; nil if not latched
	forMove    bool                // the latch protects a move; see blockWriters
}

// newReadSet creates and registers a read set. Conflicting commands that are already in flight are recorded as
// changes.
func (a *logAdmission) newReadSet(p object.PartitionID, objects []object.ID, spans command.SpanSet) *readSet {
	s := &readSet{a: a, partition: p, objects: slices.Clone(objects), spans: spans, inFlight: make(map[uint64]struct{})}
	slices.Sort(s.objects)
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range a.inFlight[a.head:] {
		c := &a.inFlight[a.head+i]
		if c.ended {
			continue
		}
		if c.body != nil {
			c.writes = writeSetOf(c.body)
		}
		s.recordWrite(a.first+uint64(i), c.partition, &c.writes)
	}
	a.readSets = append(a.readSets, s)
	return s
}

// close unregisters the read set and releases its latch.
func (s *readSet) close() {
	s.a.mu.Lock()
	defer s.a.mu.Unlock()
	s.a.readSets = slices.DeleteFunc(s.a.readSets, func(o *readSet) bool { return o == s })
	s.unlatchLocked()
}

func (s *readSet) unlatch() {
	s.a.mu.Lock()
	defer s.a.mu.Unlock()
	s.unlatchLocked()
}

// recordWrite records a command's writes if they conflict with the read set. The caller holds a.mu.
func (s *readSet) recordWrite(number uint64, p object.PartitionID, w *writeSet) {
	if p != s.partition || !s.conflictsWith(w) {
		return
	}
	s.inFlight[number] = struct{}{}
	if w.all || len(w.spans) > 0 || len(s.changed)+len(w.objects) > inject.Shrink(inject.LeaderEvaluation, maxChangedIDs, 4) {
		s.allChanged, s.changed = true, nil
	}
	if s.allChanged {
		return
	}
	for _, id := range w.objects {
		if s.has(id) {
			s.changed = append(s.changed, id)
		}
	}
}

func (s *readSet) conflictsWith(w *writeSet) bool {
	return w.all || slices.ContainsFunc(w.objects, s.has) || slices.ContainsFunc(w.spans, s.overlaps)
}

func (s *readSet) has(id object.ID) bool {
	_, found := slices.BinarySearch(s.objects, id)
	return found || s.spans.Has(id)
}

func (s *readSet) overlaps(span command.Span) bool {
	at, _ := slices.BinarySearch(s.objects, span.Start)
	return at < len(s.objects) && s.objects[at] < span.End || s.spans.Overlaps(span)
}

// commandFinished records that a command has an outcome. The caller holds a.mu.
func (s *readSet) commandFinished(number uint64) {
	delete(s.inFlight, number)
	if s.awaited != nil {
		delete(s.awaited, number)
		if len(s.awaited) == 0 {
			close(s.ended)
			s.awaited = nil
		}
	}
}

// takeChanges returns the objects that changed since the previous call, after waiting until those changes are
// visible. If whole is true, any object in the set may have changed.
func (s *readSet) takeChanges(ctx context.Context) (changed []object.ID, whole bool, err error) {
	s.a.mu.Lock()
	changed, whole = s.changed, s.allChanged
	s.changed, s.allChanged = nil, false
	var ended chan struct{}
	if len(s.inFlight) > 0 {
		ended = make(chan struct{})
		s.awaited, s.ended, s.inFlight = s.inFlight, ended, make(map[uint64]struct{})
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

// latch blocks commands that would write to the read set, until unlatch or close is called.
func (s *readSet) latch() {
	s.a.mu.Lock()
	defer s.a.mu.Unlock()
	if s.latched == nil {
		s.a.latchCount++
		s.age, s.latched = s.a.latchCount, make(chan struct{})
	}
}

// unlatchLocked is like unlatch, but the caller holds a.mu.
func (s *readSet) unlatchLocked() {
	if s.latched != nil {
		close(s.latched)
		s.latched = nil
	}
}

// awaitLatches waits until none of the commands is blocked by a latch that is older than the given age. The caller
// holds a.mu, which is released while waiting.
//
// A transaction that spans Raft groups waits only briefly and then ignores the latch. Waiting longer could deadlock,
// because the latch holder may be waiting, indirectly, for a lock that the transaction holds in another Raft group.
func (a *logAdmission) awaitLatches(ctx context.Context, age uint64, commands []rpc.Command) error {
	if s := a.moveLatchFor(commands); s != nil {
		age = s.age
		defer s.unlatchLocked() // safe because the caller enqueues the move before it releases a.mu
	}
	var late <-chan time.Time
	for {
		latched := a.blockingLatch(age, commands)
		if latched == nil {
			return nil
		}
		if b, ok := commands[0].Body.(*command.Prepare); ok && late == nil && len(b.Participants) > len(commands) {
			late = time.After(noWaitTimeout)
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

// blockingLatch returns a latch older than age that blocks one of the commands, or nil if there is none.
func (a *logAdmission) blockingLatch(age uint64, commands []rpc.Command) chan struct{} {
	for _, s := range a.readSets {
		if s.latched == nil || s.age >= age {
			continue
		}
		for _, c := range commands {
			if c.Partition != s.partition || bypassesLatches(c.Body) {
				continue
			}
			if w := writeSetOf(c.Body); s.conflictsWith(&w) {
				return s.latched
			}
		}
	}
	return nil
}

// bypassesLatches reports whether a command ignores latches. This applies if its transaction already holds locks in
// the partition, because the latch holder may be waiting for them.
func bypassesLatches(body command.Body) bool {
	b, ok := body.(*command.Prepare)
	return ok && b.Continues
}

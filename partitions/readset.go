package partitions

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// maxChangedIDs limits the changed IDs that a read set tracks individually.
const maxChanged = 1 << 16

// noAge is the age of a command that holds no latch and therefore waits for all latches.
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
	a         *admission
	partition object.PartitionID
	objects   []object.ID // sorted
	spans     command.SpanSet

	// The fields below are guarded by a.mu.
	changed []object.ID         // objects written by commands admitted since the last takeChanges
	whole   bool                // changed is incomplete, so any object may have changed
	open    map[uint64]struct{} // sequence numbers of the conflicting commands that are still in flight
	awaited map[uint64]struct{} // sequence numbers of the commands that takeChanges is waiting for
	ended   chan struct{}       // closed when awaited becomes empty
	age     uint64              // order in which the latch was taken; lower is older
	latched chan struct{}       // closed when the latch is released; nil if not latched
	forMove bool                // the latch protects a move; see blockWriters
}

// newReadSet creates and registers a read set. Conflicting commands that are already in flight are recorded as
// changes.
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

// close unregisters the read set and releases its latch.
func (s *readSet) close() {
	s.a.mu.Lock()
	defer s.a.mu.Unlock()
	s.a.reads = slices.DeleteFunc(s.a.reads, func(o *readSet) bool { return o == s })
	s.giveUpLatch()
}

func (s *readSet) unlatch() {
	s.a.mu.Lock()
	defer s.a.mu.Unlock()
	s.giveUpLatch()
}

// recordWrite records a command's writes if they conflict with the read set. The caller holds a.mu.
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

// commandFinished records that a command has an outcome. The caller holds a.mu.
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

// takeChanges returns the objects that changed since the previous call, after waiting until those changes are
// visible. If whole is true, any object in the set may have changed.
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

// latch blocks commands that would write to the read set, until unlatch or close is called.
func (s *readSet) latch() {
	s.a.mu.Lock()
	defer s.a.mu.Unlock()
	if s.latched == nil {
		s.a.aged++
		s.age, s.latched = s.a.aged, make(chan struct{})
	}
}

// unlatchLocked is like unlatch, but the caller holds a.mu.
func (s *readSet) giveUpLatch() {
	if s.latched != nil {
		close(s.latched)
		s.latched = nil
	}
}

// awaitLatches waits until no latch older than age blocks any of the commands. The caller holds a.mu, which is
// released while waiting. A transaction that spans Raft groups waits only briefly, to avoid a deadlock: the latch
// holder may be waiting, indirectly, for a lock that the transaction holds elsewhere.
func (a *admission) pass(ctx context.Context, age uint64, commands []jointCommand) error {
	if s := a.heldFor(commands); s != nil {
		age = s.age
		defer s.giveUpLatch() // safe because the caller enqueues the move before it releases a.mu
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

// blockingLatch returns a latch older than age that blocks one of the commands, or nil if there is none.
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

// bypassesLatches reports whether a command ignores latches. This applies if its transaction already holds locks in
// the partition, because the latch holder may be waiting for them.
func passes(body command.Body) bool {
	b, ok := body.(*command.Prepare)
	return ok && b.Continues
}

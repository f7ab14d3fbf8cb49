package locks

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Phase is the progress of a transaction that has write intents.
type Phase uint8

// A transaction that is prepared by one command and applied by one command stays in the phase Prepared.
const (
	Prepared   Phase = iota // it may have been acknowledged as committed
	Staging                 // it is not prepared yet, so it cannot have committed
	Deciding                // like Prepared, for a transaction that was Staging
	Installing              // it has committed, and its remaining staged effects override the stored objects
)

// Intent describes a write intent.
type Intent struct {
	Transaction object.TransactionID
	Phase       Phase
	Sparse      bool // it belongs to a lock of the mode command.LockSparse
}

// objectIntents counts the intents on one object. All but the newest are about to be removed.
type objectIntents struct {
	count  int
	newest *Holder
}

// WriteIntents holds the objects and spans that have staged changes in the state that readers see. Every exclusive
// or sparse lock has an intent. A reader of the latest state must wait for the intents of prepared transactions on the
// objects that it reads, because these may already have been acknowledged as committed.
//
// Apply adds an intent before it commits the storage batch that contains the prepare. It removes the intent after it
// commits the storage batch that contains the transaction's commit or abort. A reader checks the intents before it
// reads the store. It therefore sees every previously acknowledged transaction, either as an intent or as a value.
type WriteIntents struct {
	count atomic.Int64  // number of objects and spans; lets readers skip mu
	added atomic.Uint64 // see Added

	mu      sync.RWMutex
	objects orderedMap[objectIntents] // guarded by mu
	spans   []rangeHold               // guarded by mu

	// Changes that take effect at the next commit. Owned by the apply goroutine.
	removed      []object.ID
	removedSpans []rangeHold
	installing   []*Holder
}

// SetPhase changes the phase of all present and future intents of a holder. Installing takes effect when the current batch
// is committed, and the other phases immediately.
func (s *WriteIntents) SetPhase(by *Holder, p Phase) {
	if p == Installing {
		s.installing = append(s.installing, by)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if by.phase != p {
		by.phase = p
		s.added.Add(1)
	}
}

func (s *WriteIntents) add(by *Holder, id object.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, _ := s.objects.get(id)
	s.objects.set(id, objectIntents{n.count + 1, by})
	s.count.Add(1)
	s.added.Add(1)
}

func (s *WriteIntents) addSpan(span rangeHold) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spans = append(s.spans, span)
	s.count.Add(1)
	s.added.Add(1)
}

// remove schedules an intent for removal when the current batch is committed.
func (s *WriteIntents) remove(id object.ID) { s.removed = append(s.removed, id) }

func (s *WriteIntents) removeSpan(span rangeHold) { s.removedSpans = append(s.removedSpans, span) }

// Committed makes the scheduled changes, and reports whether there were any.
func (s *WriteIntents) Committed() bool {
	if len(s.removed)+len(s.removedSpans)+len(s.installing) == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.installing {
		h.phase = Installing
	}
	s.installing = nil
	removed := s.removed
	if len(removed) > leafSize && s.count.Load() == int64(len(removed)+len(s.removedSpans)) { // all intents are being removed
		s.objects, removed = orderedMap[objectIntents]{}, nil
	}
	for _, id := range removed {
		if n, _ := s.objects.get(id); n.count > 1 {
			s.objects.set(id, objectIntents{n.count - 1, n.newest})
		} else {
			s.objects.remove(id)
		}
	}
	if len(s.removedSpans) > 0 {
		gone := make(map[rangeHold]int, len(s.removedSpans))
		for _, span := range s.removedSpans {
			gone[span]++
		}
		s.spans = slices.DeleteFunc(s.spans, func(span rangeHold) bool {
			gone[span]--
			return gone[span] >= 0
		})
	}
	s.count.Add(-int64(len(s.removed) + len(s.removedSpans)))
	clear(s.removed)
	clear(s.removedSpans)
	s.removed, s.removedSpans = s.removed[:0], s.removedSpans[:0]
	return true
}

// Count returns the number of object and range intents.
func (s *WriteIntents) Count() int64 { return s.count.Load() }

// Added returns a counter that increases whenever an intent is added, or its transaction is prepared.
func (s *WriteIntents) Added() uint64 { return s.added.Load() }

// List returns the objects that have intents. It returns false if there are more than limit, or if a range has an
// intent of a transaction that may have committed.
func (s *WriteIntents) List(limit int) (ids []object.ID, few bool) {
	if s.count.Load() == 0 {
		return nil, true
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.objects.len() > limit || slices.ContainsFunc(s.spans, func(h rangeHold) bool { return h.by.phase != Staging }) {
		return nil, false
	}
	s.objects.ascend("", func(id object.ID, _ objectIntents) bool {
		ids = append(ids, id)
		return true
	})
	return ids, true
}

// reset removes all intents.
func (s *WriteIntents) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects, s.spans = orderedMap[objectIntents]{}, nil
	s.removed, s.removedSpans, s.installing = nil, nil, nil
	s.count.Store(0)
}

// maxCheckedSpans limits the spans that Overlaps checks individually. The check blocks Apply and cannot be
// cancelled.
const maxCheckedSpans = 1 << 13

// Overlaps reports whether any of the targets or spans has an intent that match accepts. match must not block. If there
// are more than maxCheckedSpans spans, Overlaps checks a single span that covers them all, so it may also report an intent
// that lies between them.
func (s *WriteIntents) Overlaps(targets []command.Target, spans []command.Span, match func(Intent) bool) bool {
	if s.count.Load() == 0 {
		return false
	}
	if len(spans) > maxCheckedSpans {
		hull := spans[0]
		for i := range spans {
			hull.Start, hull.End = min(hull.Start, spans[i].Start), max(hull.End, spans[i].End)
		}
		spans = []command.Span{hull}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for i := range targets {
		id := targets[i].ID
		if o, found := s.objects.get(id); found && o.matches(match) {
			return true
		}
		for _, l := range s.spans {
			if l.Has(id) && match(l.intent()) {
				return true
			}
		}
	}
	for _, span := range spans {
		for _, l := range s.spans {
			if l.Overlaps(span) && match(l.intent()) {
				return true
			}
		}
		covered := false
		s.objects.ascend(span.Start, func(id object.ID, o objectIntents) bool {
			covered = id < span.End && o.matches(match)
			return id < span.End && !covered
		})
		if covered {
			return true
		}
	}
	return false
}

func (o objectIntents) matches(match func(Intent) bool) bool {
	return o.count > 1 && match(Intent{Phase: Prepared}) || match(Intent{Transaction: o.newest.Transaction, Phase: o.newest.phase})
}

func (h rangeHold) intent() Intent {
	return Intent{Transaction: h.by.Transaction, Phase: h.by.phase, Sparse: h.Mode == command.LockSparse}
}

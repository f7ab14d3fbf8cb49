package locks

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// WriteIntents holds the objects and spans that have staged changes in the state that readers see. Every exclusive
// lock has an intent. A reader of the latest state must wait for the intents on the objects that it reads, because
// their transaction may already have been acknowledged as committed.
//
// Apply adds an intent before it commits the storage batch that contains the prepare. It removes the intent after it
// commits the storage batch that contains the transaction's commit or abort. A reader checks the intents before it
// reads the store. It therefore sees every previously acknowledged transaction, either as an intent or as a value.
type WriteIntents struct {
	count atomic.Int64  // number of objects and spans; lets readers skip mu
	added atomic.Uint64 // total number of intents ever added

	mu      sync.RWMutex
	objects orderedMap[int] // number of intents on each object; guarded by mu
	spans   []command.Span  // guarded by mu

	// Intents to remove at the next commit. Owned by the apply goroutine.
	removed      []object.ID
	removedSpans []command.Span
}

func (s *WriteIntents) add(id object.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, _ := s.objects.get(id)
	s.objects.set(id, n+1)
	s.count.Add(1)
	s.added.Add(1)
}

func (s *WriteIntents) addSpan(span command.Span) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spans = append(s.spans, span)
	s.count.Add(1)
	s.added.Add(1)
}

// remove schedules an intent for removal when the current batch is committed.
func (s *WriteIntents) remove(id object.ID) { s.removed = append(s.removed, id) }

func (s *WriteIntents) removeSpan(span command.Span) { s.removedSpans = append(s.removedSpans, span) }

// Committed removes the intents that were scheduled for removal, and reports whether there were any.
func (s *WriteIntents) Committed() bool {
	if len(s.removed) == 0 && len(s.removedSpans) == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	removed := s.removed
	if len(removed) > leafSize && s.count.Load() == int64(len(removed)+len(s.removedSpans)) { // all intents are being removed
		s.objects, removed = orderedMap[int]{}, nil
	}
	for _, id := range removed {
		if n, _ := s.objects.get(id); n > 1 {
			s.objects.set(id, n-1)
		} else {
			s.objects.remove(id)
		}
	}
	if len(s.removedSpans) > 0 {
		gone := make(map[command.Span]int, len(s.removedSpans))
		for _, span := range s.removedSpans {
			gone[span]++
		}
		s.spans = slices.DeleteFunc(s.spans, func(span command.Span) bool {
			gone[span]--
			return gone[span] >= 0
		})
	}
	s.count.Add(-int64(len(s.removed) + len(s.removedSpans)))
	clear(s.removed)
	s.removed, s.removedSpans = s.removed[:0], s.removedSpans[:0]
	return true
}

// Count returns the number of object and range intents.
func (s *WriteIntents) Count() int64 { return s.count.Load() }

// Added returns a counter that increases whenever an intent is added.
func (s *WriteIntents) Added() uint64 { return s.added.Load() }

// List returns the objects that have intents. It returns false if there are more than limit, or if a range has an
// intent.
func (s *WriteIntents) List(limit int) (ids []object.ID, few bool) {
	if s.count.Load() == 0 {
		return nil, true
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.spans) > 0 || s.objects.len() > limit {
		return nil, false
	}
	s.objects.ascend("", func(id object.ID, _ int) bool {
		ids = append(ids, id)
		return true
	})
	return ids, true
}

// reset removes all intents.
func (s *WriteIntents) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects, s.spans = orderedMap[int]{}, nil
	s.removed, s.removedSpans = nil, nil
	s.count.Store(0)
}

// maxCheckedSpans limits the spans that Overlaps checks individually. The check blocks Apply and cannot be
// cancelled.
const maxCheckedSpans = 1 << 13

// Overlaps reports whether any of the targets or spans has an intent. If there are more than maxCheckedSpans spans,
// it checks a single span that covers them all, so it may also report an intent that lies between them.
func (s *WriteIntents) Overlaps(targets []command.Target, spans []command.Span) bool {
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
		if _, found := s.objects.get(id); found {
			return true
		}
		for _, l := range s.spans {
			if l.Start <= id && id < l.End {
				return true
			}
		}
	}
	for _, span := range spans {
		for _, l := range s.spans {
			if l.Overlaps(span) {
				return true
			}
		}
		covered := false
		s.objects.ascend(span.Start, func(id object.ID, _ int) bool {
			covered = id < span.End
			return false
		})
		if covered {
			return true
		}
	}
	return false
}

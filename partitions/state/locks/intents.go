package locks

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Intents are the objects and spans whose change is staged, as the state that can be read has them: a
// superset of the exclusive locks. Who reads the newest state must wait for them, since the change may have
// been answered as committed. Apply adds them before the batch that prepares is committed, and they go
// after the batch that concludes is. A reader looks at them before it looks at the store: whoever was
// answered before that is seen then, as a lock or as a value.
type Intents struct {
	count atomic.Int64  // of objects and spans, so that a reader need not take mu
	added atomic.Uint64 // counts them up

	mu      sync.RWMutex
	objects ordered[int]   // how many times an object is locked; guarded by mu
	spans   []command.Span // guarded by mu

	// Of the goroutine that applies: what is to go at the next commit.
	removed      []object.ID
	removedSpans []command.Span
}

func (s *Intents) add(id object.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, _ := s.objects.get(id)
	s.objects.set(id, n+1)
	s.count.Add(1)
	s.added.Add(1)
}

func (s *Intents) addSpan(span command.Span) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.spans = append(s.spans, span)
	s.count.Add(1)
	s.added.Add(1)
}

// remove notes what is to go when the entries so far are committed.
func (s *Intents) remove(id object.ID) { s.removed = append(s.removed, id) }

func (s *Intents) removeSpan(span command.Span) { s.removedSpans = append(s.removedSpans, span) }

// Committed drops what was removed and reports whether there was anything.
func (s *Intents) Committed() bool {
	if len(s.removed) == 0 && len(s.removedSpans) == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	removed := s.removed
	if len(removed) > leafSize && s.count.Load() == int64(len(removed)+len(s.removedSpans)) { // nothing is left
		s.objects, removed = ordered[int]{}, nil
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

// Count is how many objects and ranges there are.
func (s *Intents) Count() int64 { return s.count.Load() }

// Added counts up with each that is added.
func (s *Intents) Added() uint64 { return s.added.Load() }

// List returns all that has an intent; false where that is more than most, or not only objects.
func (s *Intents) List(most int) (ids []object.ID, few bool) {
	if s.count.Load() == 0 {
		return nil, true
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if len(s.spans) > 0 || s.objects.len() > most {
		return nil, false
	}
	s.objects.ascend("", func(id object.ID, _ int) bool {
		ids = append(ids, id)
		return true
	})
	return ids, true
}

// reset drops all.
func (s *Intents) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects, s.spans = ordered[int]{}, nil
	s.removed, s.removedSpans = nil, nil
	s.count.Store(0)
}

// mostSpans are asked for one by one. Apply waits meanwhile, and nothing can end it.
const mostSpans = 1 << 13

// Cover reports whether something of the targets or spans has an intent. Of very many spans, what lies between them counts, too.
func (s *Intents) Cover(targets []command.Target, spans []command.Span) bool {
	if s.count.Load() == 0 {
		return false
	}
	if len(spans) > mostSpans {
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

package counters

import (
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/object"
)

// Kind identifies a counter. Nodes exchange these numbers, so add new ones only at the end.
type Kind uint8

// The kinds of counters.
const (
	Commits Kind = iota
	Rollbacks
	Deadlocks
	Sessions
	SeqScans
	SeqRows // rows that sequential scans have examined
	IndexScans
	IndexRows
	Inserted
	Updated
	Deleted
	Analyzes
	AutoAnalyzes
	// These kinds are times, as datum.Micros returns them. 0 means never.
	LastAnalyze
	LastAutoAnalyze
	LastReset
	kindCount
)

func (k Kind) isTime() bool { return k == LastAnalyze || k == LastAutoAnalyze || k == LastReset }

// Values holds one value for each Kind.
type Values [kindCount]int64

// Set holds the counters of one object. The zero value is an empty root. It is safe for concurrent use, and counting in a nil
// Set does nothing.
type Set struct {
	parent   *Set
	children sync.Map // maps object.OID to *Set
	values   [kindCount]atomic.Int64
	orphaned *Values // the values at the previous Sweep, if that did not find the object
}

// Child returns the set of an object that belongs to s, and creates it on first use.
func (s *Set) Child(id object.OID) *Set {
	if s == nil {
		return nil
	}
	child, ok := s.children.Load(id)
	if !ok {
		child, _ = s.children.LoadOrStore(id, &Set{parent: s})
	}
	return child.(*Set)
}

// Add counts n events for the object and for those that it belongs to.
func (s *Set) Add(k Kind, n int64) {
	for ; n != 0 && s != nil && s.parent != nil; s = s.parent {
		s.values[k].Add(n)
	}
}

// SetTime records the time of an event.
func (s *Set) SetTime(k Kind, micros int64) {
	if s != nil {
		s.values[k].Store(micros)
	}
}

// Counter is one counter of a Set. The zero value counts nothing.
type Counter struct {
	Set  *Set
	Kind Kind
}

// Add counts n events.
func (c Counter) Add(n int64) { c.Set.Add(c.Kind, n) }

func (s *Set) load() (v Values) {
	for k := range v {
		v[k] = s.values[k].Load()
	}
	return v
}

// walk visits the descendants of s, and skips those below a set for which visit returns false.
func (s *Set) walk(visit func(object.OID, *Set) bool) {
	for id, child := range s.children.Range {
		if child := child.(*Set); visit(id.(object.OID), child) {
			child.walk(visit)
		}
	}
}

// Sweep frees the sets of the objects that do not exist. An open transaction may have created such an object, so a set is
// kept until it is unchanged between two sweeps. Sweeps must not run concurrently.
func (s *Set) Sweep(exists map[object.OID]bool) {
	s.walk(func(id object.OID, child *Set) bool {
		switch {
		case exists[id]:
			child.orphaned = nil
		case child.orphaned != nil && *child.orphaned == child.load():
			child.parent.children.Delete(id)
			return false
		default:
			child.orphaned = new(child.load())
		}
		return true
	})
}

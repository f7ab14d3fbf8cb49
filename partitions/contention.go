package partitions

import (
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	// contentionWindow is how long an object counts as contended after a no-wait attempt hit a lock on it. After
	// that, another no-wait attempt probes it.
	contentionWindow = 100 * time.Millisecond
	contentionSlots  = 1 << 12
	// maxContentionChecks limits how many of a transaction's objects are checked for contention.
	maxContentionChecks = 64
)

// contentionTracker remembers the objects that recently had lock conflicts. A no-wait attempt on such an object
// would probably fail, and would only block others with the locks that it did get. Objects are tracked by hash, and
// collisions are harmless.
type contentionTracker struct {
	seed           maphash.Seed
	lastConflict   [contentionSlots]atomic.Int64 // time of the last conflict per hash slot, in Unix nanoseconds
	newestConflict atomic.Int64                  // time of the last conflict in any slot
}

func (c *contentionTracker) slot(id object.ID) *atomic.Int64 {
	return &c.lastConflict[maphash.String(c.seed, string(id))%contentionSlots]
}

// recordConflict records that an attempt hit a lock on the object.
func (c *contentionTracker) recordConflict(id object.ID, now time.Time) {
	if id == "" {
		return
	}
	c.slot(id).Store(now.UnixNano())
	c.newestConflict.Store(now.UnixNano())
}

// expectsConflict reports whether an attempt to commit t would probably hit a lock.
func (c *contentionTracker) expectsConflict(t *command.Transaction, now time.Time) bool {
	since := now.Add(-contentionWindow).UnixNano()
	if c.newestConflict.Load() < since {
		return false
	}
	room := maxContentionChecks
	met := func(id object.ID) bool {
		room--
		return room >= 0 && c.slot(id).Load() >= since
	}
	for i := range t.Parts {
		part := &t.Parts[i].Part
		for j := 0; j < len(part.Effects) && room > 0; j++ {
			if met(part.Effects[j].ID) {
				return true
			}
		}
		for _, w := range part.Writes {
			for j := 0; j < len(w.Targets) && room > 0; j++ {
				if met(w.Targets[j].ID) {
					return true
				}
			}
		}
	}
	return false
}

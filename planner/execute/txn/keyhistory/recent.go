package keyhistory

import (
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// recentSlots bounds the memory of Recent. Tables that share a slot count as one.
const recentSlots = 1021

// Recent records when the transactions of a node have last committed a change of a table's primary keys. If no node has done so, a
// row that is gone was deleted. It is safe for concurrent use.
type Recent struct {
	started time.Time // an earlier process may have changed any key until then

	mu    sync.Mutex
	slots [recentSlots]struct {
		committing int
		ended      time.Duration // of the latest commit, since started
	}
}

// NewRecent returns the record of a process that has just started.
func NewRecent() *Recent { return &Recent{started: time.Now()} }

// BeginCommit must be called before the commit of key changes is sent, so that no reader sees them earlier than Age does. The caller
// calls end after the commit.
func (r *Recent) BeginCommit(table object.OID) (end func()) {
	slot := &r.slots[table%recentSlots]
	r.mu.Lock()
	defer r.mu.Unlock()
	slot.committing++
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		slot.committing--
		slot.ended = time.Since(r.started)
	}
}

// Age returns a time for which this node has committed no change of the table's keys. It is a duration, so that the caller's clock
// need not agree with this one.
func (r *Recent) Age(table object.OID) time.Duration {
	slot := &r.slots[table%recentSlots]
	r.mu.Lock()
	defer r.mu.Unlock()
	if slot.committing > 0 {
		return 0
	}
	return time.Since(r.started) - slot.ended
}

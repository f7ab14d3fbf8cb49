package txn

import (
	"slices"
	"sync"
)

// Owner tracks the open transactions of a session, so that none outlives it. The zero value is ready to use. It is safe
// for concurrent use.
type Owner struct {
	mu   sync.Mutex
	open []owned
}

// owned is the part of a Transaction that its Owner needs.
type owned interface{ rollBackLeaked() }

func (t *Transaction) rollBackLeaked() {
	t.mgr.leaked.Add(1)
	t.Rollback()
}

// register counts a new transaction and adds it to its owner.
func (t *Transaction) register() {
	t.mgr.open.Add(1)
	if o := t.opts.Owner; o != nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.open = append(o.open, t)
	}
}

// unregister undoes register.
func (t *Transaction) unregister() {
	t.mgr.open.Add(-1)
	if o := t.opts.Owner; o != nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.open = slices.DeleteFunc(o.open, func(other owned) bool { return other == t })
	}
}

// Close rolls back the transactions that are still open, and returns their number. Each one is a bug in the code that began
// it. No goroutine may be using them.
func (o *Owner) Close() (leaked int) {
	o.mu.Lock()
	left := o.open
	o.open = nil
	o.mu.Unlock()
	for _, t := range left {
		t.rollBackLeaked()
	}
	return len(left)
}

// Open returns the number of transactions that have begun on this node and have not ended.
func (mgr *Manager) Open() int64 { return mgr.open.Load() }

// Leaked returns the number of transactions that Owner.Close has rolled back.
func (mgr *Manager) Leaked() int64 { return mgr.leaked.Load() }

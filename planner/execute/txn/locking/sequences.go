package locking

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
)

// As in PostgreSQL, a change of a sequence waits for the transactions that have used it, and then blocks nextval and setval
// until its own transaction ends. Each node checks the lock in its memory before it takes a value from its cached block, and
// refreshes its catalog before it drops the lock.

// UseSequence waits while another transaction is changing a sequence. If tl is not nil, later changes wait for it.
func (mgr *Manager) UseSequence(ctx context.Context, tl *Tables, timeout time.Duration, sequence object.OID) error {
	if tl != nil && tl.state.Borrowed {
		return tl.noteRelated(ctx, tablelocks.OnObject(sequence, lockmode.RowExclusive))
	}
	if !mgr.tableLocks.HasClaims() && (tl == nil || tl.state.SingleStatement() || tl.lastSequence == sequence) {
		return nil
	}
	ctx, stop := routing.WithLockTimeout(ctx, timeout)
	defer stop()
	r := tl.lockRequest(tablelocks.OnObject(sequence, lockmode.RowExclusive))
	r.Queues = true
	err := mgr.tableLocks.Use(ctx, r)
	if err == nil && tl != nil {
		tl.lastSequence = sequence
	}
	return err
}

// sequencesToLock returns the locks for those definitions that are sequences which other sessions can use at present.
func (mgr *Manager) sequencesToLock(tl *Tables, definitions ...object.OID) (locks []tablelocks.Lock) {
	snap := mgr.deps.Catalog.Catalog()
	for _, oid := range definitions {
		d, l := snap.Definitions.Get(oid), tablelocks.OnObject(oid, lockmode.AccessExclusive)
		if d != nil && d.Sequence != nil && !snap.TemporarySchema(d.Schema) && (tl == nil || !tl.holds(l)) {
			locks = append(locks, l)
		}
	}
	return locks
}

// PauseSequence blocks nextval on all nodes until resume is called, unless tl already does. tl may be nil.
func (mgr *Manager) PauseSequence(tl *Tables, sequence object.OID) (resume func()) {
	pause := mgr.newHolder()
	pause.retain(mgr.sequencesToLock(tl, sequence))
	return pause.UnlockAll
}

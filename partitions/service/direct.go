package service

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
)

// A direct request comes from this node and addresses one object. It never waits for another transaction, so it needs no
// deadlock detection and no lock timeout. If anything is in its way, the service declines it, and the caller sends an
// ordinary request.

// ReadDirect reports whether it has answered d. from is the node of the SQL client.
func (s *Service) ReadDirect(ctx context.Context, from object.NodeID, p object.PartitionID, d *command.DirectRead) bool {
	r, err := s.replica(p)
	if err != nil || !r.group.IsLeader() {
		return false
	}
	if d.Mode != 0 {
		var usable bool
		if d.Grant, usable = r.lockIfFree(ctx, d.Owner, d.Mode, d.Target[0].ID); !usable {
			return false
		}
	}
	if r.linearizableRead(ctx, false, func() error { return r.machine.ReadDirect(d) }) != nil || r.checkOpen() != nil {
		return false
	}
	r.origins.Record(from)
	r.answered.Add(1)
	r.tableLoad.record(d.Table, false, 0)
	return true
}

// EvaluateDirect is Evaluate for a request that locks one target. The result is nil if it declines. grant is not zero if the
// lock was granted, whatever the result.
func (s *Service) EvaluateDirect(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (_ *command.EvaluateResult, grant command.LockGrant) {
	r, err := s.replica(p)
	if err != nil {
		return nil, grant
	}
	l := e.View.Lock
	grant, usable := r.lockIfFree(ctx, l.Owner, l.Mode, e.Write.Targets[0].ID)
	if !usable {
		return nil, grant
	}
	held := r.cfg.openMemoryHold()
	defer closeMemoryHold(&held)
	answer, err := r.evaluateForProposal(ctx, e, &held, true, false)
	if err != nil || answer.Rejection != nil {
		return nil, grant
	}
	if answer.Grant, err = r.currentGrant(l.Owner, grant); err != nil {
		return nil, grant
	}
	r.tableLoad.recordWrite(e.Write)
	return answer, answer.Grant
}

// lockIfFree makes the checks of replica.lock for one object, but gives up instead of waiting. It may return a grant although
// usable is false.
func (r *replica) lockIfFree(ctx context.Context, owner object.TransactionID, mode command.RowLockMode, id object.ID) (_ command.LockGrant, usable bool) {
	table, err := r.rowLocks()
	if err != nil {
		return command.LockGrant{}, false
	}
	q := lockRequestPool.Get().(*rowlocks.Request)
	defer recycleLockRequest(q)
	*q = rowlocks.Request{Owner: owner, Mode: mode, IDs: append(q.IDs[:0], id), Partition: r.id}
	isStaged := func() bool {
		blocks, err := r.machine.BlocksRowLocks(command.RowLocks{Mode: mode, IDs: q.IDs}, false)
		return blocks || err != nil
	}
	if isStaged() || !table.AcquireIfFree(q) || r.checkLocksUsable(ctx, q) != nil {
		return command.LockGrant{}, false
	}
	return q.IssuedGrant(), !isStaged()
}

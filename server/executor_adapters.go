package server

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/advisory"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/planner/backups"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// partitionsAdapter adapts partitions.Client to the executor's interface.
type partitionsAdapter struct{ *partitions.Client }

// atomicCreator assigns locations to new objects and creates the objects in one log entry. It requires the oracle
// and the partitions to share a Raft group.
type atomicCreator struct {
	cache  *oracle.Cache
	client *partitions.Client
}

// AssignAndCreate implements execute.AtomicCreator.
func (f atomicCreator) AssignAndCreate(ctx context.Context, assignments []catalog.LocationAssignment, t *command.Transaction) (object.LocationVersion, []*command.Vote, error) {
	assignments = f.cache.Entries(assignments)
	version, votes, err := f.client.AssignAndCreate(ctx, t, oraclestate.SingleEntryAssignment(assignments, time.Now()))
	if err == partitions.ErrNotSingleEntry {
		return 0, nil, execute.ErrNoSharedLog
	}
	if err == nil && version != 0 {
		f.cache.Assigned(assignments, version)
	}
	return version, votes, err
}

// Snapshot calls partitions.Client.Snapshot and converts the result to the executor's interface.
func (c partitionsAdapter) Snapshot(ctx context.Context, parts []object.PartitionID) (routing.Snapshot, error) {
	s, err := c.Client.Snapshot(ctx, parts)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// newBackupEngine connects the engine of BACKUP and RESTORE to the node's executor and oracle cache.
func (n *Node) newBackupEngine() *backups.Engine {
	return backups.New(backups.Config{Cluster: backupSource{n}.ID(), Now: time.Now, Logger: n.log.With("part", "backup")}, backups.Dependencies{
		Executor: n.executor, Oracle: n.cache, Policies: n.policies, ClusterBackedUp: n.recordBackup,
		CheckTable: func(t *catalog.Table) error {
			_, err := schema.NewTable(t)
			return err
		},
		BeginRestore: func() backups.RestoreTxn { return n.cache.BeginRestore(n.client.NewTransaction()) },
	})
}

// recordSchemaWait records that the waiter transaction is waiting for the holder transaction, which is changing the
// schema. It returns a deadlock error if the waiter must abort.
func (n *Node) recordSchemaWait(ctx context.Context, waiter, holder object.TransactionID) error {
	fences, err := n.cache.ReportFenceWait(ctx, waiter, holder)
	if err != nil {
		return err
	}
	waits, err := n.locks.Waits(ctx)
	if err != nil {
		return err
	}
	cycle := n.checkDeadlock(ctx, waiter, fences, waits)
	if cycle == nil {
		return nil
	}
	// This transaction was chosen as the victim. It must remove its wait edge before it aborts, or another
	// transaction in the cycle would abort as well. Then check for the cycle again: if another transaction removed
	// its own edge first, the cycle is gone and this one need not abort.
	if fences, err = n.cache.ReportFenceWait(ctx, waiter, object.TransactionID{}); err != nil {
		return cycle
	}
	return n.checkDeadlock(ctx, waiter, append(fences, oracle.FenceWait{Waiter: waiter, Holder: holder}), waits)
}

// checkDeadlock returns SQLSTATE 40P01 if waiter is in a wait cycle and is chosen as the victim. It combines the
// wait edges from three sources: the partitions for row locks, the oracle for schema changes, and the advisory lock
// service.
func (n *Node) checkDeadlock(ctx context.Context, waiter object.TransactionID, fences []oracle.FenceWait, locks []advisory.Wait) error {
	waits := make(map[object.TransactionID][]object.TransactionID, len(fences)+len(locks))
	for _, w := range fences {
		waits[w.Waiter] = append(waits[w.Waiter], w.Holder)
	}
	for _, w := range locks {
		waits[w.Waiter] = append(waits[w.Waiter], w.Holder)
	}
	if cycle := n.client.CheckDeadlockWith(ctx, waiter, waits); cycle != nil {
		return cycle
	}
	return nil
}

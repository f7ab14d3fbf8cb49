package locks

import (
	"context"

	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/status"
	"github.com/ssmr/ssmr/server/rpc"
)

// Tables holds the table locks of this node's transactions. See execute.Executor.
type Tables interface {
	ClaimTables(tablelocks.Claim) []object.TransactionID
	TableLocks() []status.Lock
}

// ServeTables starts answering other nodes about this node's table locks. It must be called before ClaimTables.
func (s *Service) ServeTables(tables Tables) {
	s.tables = tables
	rpc.Serve(s.cfg.Peers, rpc.MethodClaimTables, func(ctx context.Context, claim tablelocks.Claim) ([]object.TransactionID, error) {
		if len(claim.Tables) == 0 {
			ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
			defer cancel()
			_ = s.cfg.Oracle.RefreshPlaces(ctx) // waiters must see the new schema, or their COMMIT would fail
		}
		return tables.ClaimTables(claim), nil
	})
	rpc.Provide(s.cfg.Peers, rpc.MethodTableLocks, tables.TableLocks)
}

// ClaimTables announces a table lock request to all nodes, and returns the transactions that hold conflicting locks.
// A node that does not respond in time is ignored, because it may be down.
func (s *Service) ClaimTables(ctx context.Context, claim tablelocks.Claim) []object.TransactionID {
	return rpc.CallAll(ctx, s.cfg.Peers, rpc.MethodClaimTables, claim, func() []object.TransactionID { return s.tables.ClaimTables(claim) }, nil)
}

// RecordSchemaWait records that the waiter transaction is waiting for the holder transaction, which is changing the
// schema. It returns a deadlock error if the waiter must abort.
func (s *Service) RecordSchemaWait(ctx context.Context, waiter, holder object.TransactionID) error {
	fences, err := s.cfg.Oracle.ReportFenceWait(ctx, waiter, holder)
	if err != nil {
		return err
	}
	waits, err := s.Advisory.Waits(ctx)
	if err != nil {
		return err
	}
	cycle := s.checkDeadlock(ctx, waiter, fences, waits)
	if cycle == nil {
		return nil
	}
	// This transaction was chosen as the victim. It must remove its wait edge before it aborts, or another
	// transaction in the cycle would abort as well. Then check for the cycle again: if another transaction removed
	// its own edge first, the cycle is gone and this one need not abort.
	if fences, err = s.cfg.Oracle.ReportFenceWait(ctx, waiter, object.TransactionID{}); err != nil {
		return cycle
	}
	return s.checkDeadlock(ctx, waiter, append(fences, oracle.FenceWait{Waiter: waiter, Holder: holder}), waits)
}

// checkDeadlock returns SQLSTATE 40P01 if waiter is in a wait cycle and is chosen as the victim. It combines the
// wait edges from three sources: the partitions for row locks, the oracle for schema changes, and the advisory lock
// service.
func (s *Service) checkDeadlock(ctx context.Context, waiter object.TransactionID, fences []oracle.FenceWait, locks []advisory.Wait) error {
	waits := make(map[object.TransactionID][]object.TransactionID, len(fences)+len(locks))
	for _, w := range fences {
		waits[w.Waiter] = append(waits[w.Waiter], w.Holder)
	}
	for _, w := range locks {
		waits[w.Waiter] = append(waits[w.Waiter], w.Holder)
	}
	if cycle := s.cfg.Partitions.CheckDeadlockWith(ctx, waiter, waits); cycle != nil {
		return cycle
	}
	return nil
}

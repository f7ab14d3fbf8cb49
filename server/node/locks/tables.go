package locks

import (
	"context"
	"math/rand/v2"

	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// Tables holds the table locks of this node's transactions. See execute.Executor.
type Tables interface {
	ClaimTables(tablelocks.Claim) []object.TransactionID
	TableLocks() []status.Lock
	Claims() []tablelocks.Claim
	CopyClaims([]tablelocks.Claim)
}

// ServeTables starts answering other nodes about this node's table locks. It must be called before ClaimTables.
func (s *Service) ServeTables(tables Tables) {
	s.tables = tables
	rpc.Serve(s.cfg.Peers, rpc.MethodClaimTables, func(ctx context.Context, claim tablelocks.Claim) ([]object.TransactionID, error) {
		var err error
		if len(claim.Tables) == 0 {
			ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
			defer cancel()
			err = s.cfg.Oracle.RefreshPlaces(ctx) // waiters must see the new schema, or their COMMIT would fail
		}
		return tables.ClaimTables(claim), err
	})
	rpc.Provide(s.cfg.Peers, rpc.MethodTableLocks, tables.TableLocks)
	rpc.Serve(s.cfg.Peers, rpc.MethodLockLease, s.serveLease)
	// This comes last, because LeaseNumber may then renew the lease, which needs s.tables and this node's own grantor.
	s.serving.Store(true)
}

// ClaimTables announces a table lock request to all nodes, and returns the transactions that hold conflicting locks.
// A node that does not respond counts as a holder until its lease has lapsed. For a claim without tables, so does a node that could
// not refresh its catalog.
func (s *Service) ClaimTables(ctx context.Context, claim tablelocks.Claim) []object.TransactionID {
	own := func() []object.TransactionID { return s.tables.ClaimTables(claim) }
	holders, silent := rpc.CallEach(ctx, s.cfg.Peers, rpc.MethodClaimTables, claim, own, nil)
	if claim.Held && len(claim.Tables) > 0 { // the caller ignores the holders
		return holders
	}
	// The grantors are asked only after they have the claim. A silent node that gets a new lease after their answer then copies
	// the claim from one of them.
	for _, node := range s.mayHoldLocks(ctx, silent) {
		holders = append(holders, object.TransactionID{Node: node, Sequence: 1})
	}
	return holders
}

// RecordSchemaWait records that the waiter transaction is waiting for the holders of a table lock or a schema
// change. It returns a deadlock error if the waiter must abort.
func (s *Service) RecordSchemaWait(ctx context.Context, waiter object.TransactionID, holders []object.TransactionID) error {
	if len(holders) == 1 {
		return s.checkSchemaWait(ctx, waiter, holders[0])
	}
	// The oracle keeps one holder for each waiter. A random one lets other waiters with several holders find their cycles too.
	fences, err := s.cfg.Oracle.ReportFenceWait(ctx, waiter, holders[rand.N(len(holders))])
	if err != nil {
		return err
	}
	for _, holder := range holders {
		fences = append(fences, deadlock.Wait{Waiter: waiter, Holder: holder})
	}
	sources := append(OtherWaits(s.cfg.Partitions, s.cfg.Leader), deadlock.Source{Kind: deadlock.TableLock, Known: fences})
	holder, found := deadlock.Suspect(ctx, deadlock.Waiter{ID: waiter, Kind: deadlock.TableLock}, sources)
	if !found {
		return nil
	}
	return s.checkSchemaWait(ctx, waiter, holder)
}

// checkSchemaWait is RecordSchemaWait for one holder.
func (s *Service) checkSchemaWait(ctx context.Context, waiter, holder object.TransactionID) error {
	fences, err := s.cfg.Oracle.ReportFenceWait(ctx, waiter, holder)
	if err != nil {
		return err
	}
	// A victim ends its wait in the same call that confirms the cycle. The wait would otherwise outlast the error by seconds.
	// If the cycle is gone, the next call reports the wait again.
	confirm := func(ctx context.Context) []deadlock.Wait {
		others, _ := s.cfg.Oracle.ReportFenceWait(ctx, waiter, object.TransactionID{})
		return append(others, deadlock.Wait{Waiter: waiter, Holder: holder})
	}
	sources := append(OtherWaits(s.cfg.Partitions, s.cfg.Leader), deadlock.Source{Kind: deadlock.TableLock, Known: fences, Read: confirm})
	if err := deadlock.Check(ctx, deadlock.Waiter{ID: waiter, Kind: deadlock.TableLock}, sources); err != nil {
		return err
	}
	return nil
}

// OtherWaits returns the sources of all waits except those for table locks and schema changes.
func OtherWaits(p Partitions, l Leader) []deadlock.Source {
	return []deadlock.Source{p.WaitSource(), advisory.WaitSource(l.Call)}
}

package service

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/coordination/deadlock"
	"github.com/ssmr/ssmr/internal/coordination/rowlocks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state"
)

// maxListedLocks limits the number of locks that a partition lists.
const maxListedLocks = 4096

func (r *replica) describeTransactions(transactions []state.TransactionInfo) (list []rpc.Transaction) {
	now := r.cfg.Clock.Now()
	for _, t := range transactions {
		list = append(list, rpc.Transaction{
			ID: t.ID, Partition: r.id, State: t.State, Owner: t.Owner, Participants: t.Participants,
			Waiting: t.Waiting, WaitsFor: t.WaitsFor, Age: r.age(t.ID, now),
		})
	}
	return list
}

func (r *replica) inspect(locks bool) rpc.Inspection {
	out := rpc.Inspection{Transactions: r.describeTransactions(append(r.machine.Transactions(), r.lockingTransactions()...))}
	if !locks {
		return out
	}
	for _, l := range r.machine.Locks(maxListedLocks) {
		out.Locks = append(out.Locks, rpc.WireLock{
			Lock:  rpc.Lock{Partition: r.id, Mode: l.Mode.String(), Transaction: l.Transaction, Waiting: l.Waiting},
			Start: []byte(l.Span.Start), End: []byte(l.Span.End), Object: []byte(l.Object),
		})
	}
	for _, l := range r.locks.List(maxListedLocks) {
		if l.Partition == r.id {
			out.Locks = append(out.Locks, rpc.WireLock{
				Lock:  rpc.Lock{Partition: r.id, Mode: l.Mode.String(), Transaction: l.Owner, Waiting: l.Waiting, Session: l.Session, WaitsFor: l.WaitsFor},
				Start: []byte(l.Span.Start), End: []byte(l.Span.End), Object: []byte(l.ID),
			})
		}
	}
	return out
}

// LeaderStatus implements rpc.Service.
func (s *Service) LeaderStatus(_ context.Context, p object.PartitionID, tables ...object.TableID) (rpc.Status, error) {
	r, err := s.leadingReplica(p)
	if err != nil {
		return rpc.Status{}, err
	}
	return s.statusOf(r, tables...), nil
}

// Inspect implements rpc.Service.
func (s *Service) Inspect(_ context.Context, p object.PartitionID, locks bool) (rpc.Inspection, error) {
	r, err := s.leadingReplica(p)
	if err != nil {
		return rpc.Inspection{}, err
	}
	return r.inspect(locks), nil
}

// LockWaits implements rpc.Service.
func (s *Service) LockWaits(context.Context) (list []deadlock.Wait, _ error) {
	replicas := s.localReplicas()
	listed := make(map[*rowlocks.Table]bool) // the partitions of a Raft group share a table
	for _, r := range replicas {
		table, err := r.rowLocks()
		if err != nil { // another node leads the partition
			continue
		}
		if r.machine.HasWaiters() {
			list = append(list, rpc.WaitsOf(r.describeTransactions(r.machine.Transactions()))...)
		}
		if !listed[table] {
			listed[table] = true
			list = append(list, table.Waits()...)
		}
	}
	return list, nil
}

// Installation implements rpc.Service.
func (s *Service) Installation(_ context.Context, p object.PartitionID, tables []object.TableID) (rpc.Installation, error) {
	r, err := s.leadingReplica(p)
	if err != nil {
		return rpc.Installation{}, err
	}
	var spans []command.Span
	for _, table := range tables {
		spans = append(spans, command.TableSpan(table))
	}
	id, committed := r.machine.LargeCommitIn(spans)
	return rpc.Installation{Transaction: id, Committed: committed}, nil
}

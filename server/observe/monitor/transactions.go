package monitor

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// Transactions returns the transactions that the leaders of all partitions know of.
func (m *Monitor) Transactions(ctx context.Context) ([]status.Transaction, error) {
	callCtx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
	defer cancel()
	list := m.deps.Partitions.Transactions(callCtx, m.deps.View.PartitionIDs())
	out := make([]status.Transaction, len(list))
	for i, t := range list {
		out[i] = status.Transaction{
			Transaction: t.ID, Partition: t.Partition, State: t.State, Waiting: t.Waiting, Participants: t.Participants,
			Age: t.Age, WaitsFor: t.WaitsFor,
		}
	}
	slices.SortFunc(out, func(a, b status.Transaction) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), compareTransactions(a.Transaction, b.Transaction))
	})
	return out, ctx.Err()
}

// Locks returns the row locks of all partitions and the table locks of all nodes.
func (m *Monitor) Locks(ctx context.Context) ([]status.Lock, error) {
	callCtx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
	defer cancel()
	list := m.deps.Partitions.Locks(callCtx, m.deps.View.PartitionIDs())
	out := make([]status.Lock, len(list))
	for i, l := range list {
		s := status.Lock{Partition: l.Partition, Span: l.Span, Mode: l.Mode, Transaction: l.Transaction, Granted: !l.Waiting, Session: l.Session, WaitsFor: l.WaitsFor}
		if l.Object != "" {
			s.Span = command.Span{Start: l.Object}
		}
		s.Table = s.Span.Start.Table()
		out[i] = s
	}
	tables, err := rpc.Gather[status.Lock](ctx, m.deps.Peers, rpc.MethodTableLocks, nil)
	if err != nil {
		return nil, err
	}
	out = append(out, tables...)
	slices.SortStableFunc(out, func(a, b status.Lock) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Span.Start, b.Span.Start), cmp.Compare(a.Span.End, b.Span.End))
	})
	return out, ctx.Err()
}

func compareTransactions(a, b object.TransactionID) int {
	return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Incarnation, b.Incarnation), cmp.Compare(a.Sequence, b.Sequence))
}

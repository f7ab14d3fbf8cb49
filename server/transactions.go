package server

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/status"
)

// partitionIDs returns the IDs of all partitions, or nil early during startup.
func (n *Node) partitionIDs() []object.PartitionID {
	cache := n.cacheIfReady.Load()
	if cache == nil {
		return nil
	}
	all := cache.Catalog().Partitions
	list := make([]object.PartitionID, len(all))
	for i, p := range all {
		list[i] = p.ID
	}
	return list
}

// Transactions returns the transactions that the leaders of all partitions know of.
func (m *clusterMonitor) Transactions(ctx context.Context) ([]status.Transaction, error) {
	callCtx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	list := m.node.client.Transactions(callCtx, m.node.partitionIDs())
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
func (m *clusterMonitor) Locks(ctx context.Context) ([]status.Lock, error) {
	callCtx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	list := m.node.client.Locks(callCtx, m.node.partitionIDs())
	out := make([]status.Lock, len(list))
	for i, l := range list {
		s := status.Lock{Partition: l.Partition, Span: l.Span, Mode: l.Mode, Transaction: l.Transaction, Granted: !l.Waiting}
		if l.Object != "" {
			s.Span = command.Span{Start: l.Object}
		}
		s.Table = s.Span.Start.Table()
		out[i] = s
	}
	tables, err := gatherFromNodes(ctx, m, methodTableLocks, m.node.tableLocks, func(*status.Lock, object.NodeID) {})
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

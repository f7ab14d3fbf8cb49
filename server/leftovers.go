package server

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/planner"
	"github.com/ssmr/ssmr/server/cluster/membership"
)

// Leftovers describes the transactions, locks, snapshots and temporary schemas on this node. In a cluster that has no sessions and
// has finished its background work, the list is empty. Leftovers fails if the oracle has no leader.
func (n *Node) Leftovers(ctx context.Context) (list []string, err error) {
	note := func(count int, what string, args ...any) {
		if count > 0 {
			list = append(list, fmt.Sprintf("%s: %d", fmt.Sprintf(what, args...), count))
		}
	}
	advisory, err := n.sql.locks.Advisory.List(ctx)
	if err != nil {
		return nil, err
	}
	note(len(advisory), "advisory locks")
	txns := n.sql.executor.Transactions()
	note(int(txns.Open()), "open transactions")
	note(int(txns.Leaked()), "transactions that a session did not end")
	note(len(txns.Locks.TableLocks()), "table locks")
	note(n.replicas.client.PrivatePins(), "privately pinned states")
	if g := n.replicas.host.RaftGroup(object.OracleRaftGroup); g != nil && g.Role().Leading {
		note(len(n.replicas.services.oracleMachine.Load().CatalogTxns()), "catalog transactions")
	}
	for i, status := range n.Partitions() {
		if i == 0 { // each status has the counts of the whole node
			note(status.Pins, "pinned states")
			note(status.Cursors, "cursors")
		}
		found, err := n.replicas.service.Inspect(ctx, status.Partition, true)
		if err != nil { // another node leads it
			continue
		}
		note(len(found.Locks), "locks in partition %d", status.Partition)
		undecided := 0
		for _, t := range found.Transactions {
			if t.State != command.TransactionCommitted { // a commit is remembered for its coordinator
				undecided++
			}
		}
		note(undecided, "transactions in partition %d", status.Partition)
	}
	note(n.temporarySchemas(), "temporary schemas")
	return list, nil
}

// temporarySchemas counts the temporary schemas that this node's sessions have created.
func (n *Node) temporarySchemas() (count int) {
	snap := n.Catalog()
	for schema := range snap.Schemas.All() {
		pid, _, ok := planner.ParseTemporarySchema(schema.Name)
		if !ok {
			continue
		}
		if creator := membership.MemberWithNumber(&snap.Cluster, pgwire.NodeOfPID(pid)); creator != nil && creator.Name == n.cfg.Node {
			count++
		}
	}
	return count
}

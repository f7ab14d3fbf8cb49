package server

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
)

// newRewriteEngine connects online rewrites to the oracle, the partitions and the change log.
func (n *Node) newRewriteEngine() *rewrite.Engine {
	return rewrite.New(rewrite.Dependencies{
		Executor: n.sql.executor, Changes: n.replicas.changes, Throttle: n.resources.Throttle, Logger: n.log.With("part", "rewrite"),
		BeginStaging: func() rewrite.Staging { return n.view.Cache.BeginStaging(n.replicas.client.NewTransaction()) },
		NewPreview: func(snap *catalog.Snapshot, firstOID object.OID) rewrite.Preview {
			return oracle.NewPreview(snap, firstOID)
		},
		TimestampSnapshot: n.timestampSnapshot,
	})
}

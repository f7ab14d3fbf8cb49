package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/define"
	"github.com/ssmr/ssmr/planner/plan"
)

// ClusterAdmin executes ALTER CLUSTER, ALTER NODE and MOVE DATABASE. The lists of errors are notices for the client.
type ClusterAdmin interface {
	// ChangeSettings stores the settings that derive returns for the latest catalog. It may call derive repeatedly.
	ChangeSettings(ctx context.Context, derive func(*catalog.Snapshot) (catalog.ClusterSettings, error)) ([]*pgerror.Error, error)
	// SetNodeState makes a node active, draining or decommissioning. It does not wait for replicas or leaders to move.
	SetNodeState(ctx context.Context, name object.NodeID, state catalog.NodeState) ([]*pgerror.Error, error)
	// FinalizeUpgrade raises the cluster's version to the highest one that all nodes support.
	FinalizeUpgrade(ctx context.Context) ([]*pgerror.Error, error)
	// MoveDatabase pins a database to a node, and waits until the node leads it. Database 0 is the initial database.
	MoveDatabase(ctx context.Context, database object.OID, node object.NodeID) error
	// UnpinDatabase returns a database to the allocator.
	UnpinDatabase(ctx context.Context, database object.OID) error
}

// alterCluster executes ALTER CLUSTER SET and RESET.
func (r *statementRun) alterCluster(ctx context.Context, st *ast.AlterCluster) error {
	return r.runClusterAdmin(ctx, "ALTER CLUSTER", func(a ClusterAdmin) ([]*pgerror.Error, error) {
		return a.ChangeSettings(ctx, func(snap *catalog.Snapshot) (catalog.ClusterSettings, error) { return define.ClusterSettings(snap, st) })
	})
}

// finalizeUpgrade executes ALTER CLUSTER FINALIZE UPGRADE.
func (r *statementRun) finalizeUpgrade(ctx context.Context) error {
	return r.runClusterAdmin(ctx, "ALTER CLUSTER", func(a ClusterAdmin) ([]*pgerror.Error, error) { return a.FinalizeUpgrade(ctx) })
}

// alterNode executes ALTER NODE.
func (r *statementRun) alterNode(ctx context.Context, st *ast.AlterNode) error {
	state := catalog.NodeActive
	switch st.Action {
	case "drain":
		state = catalog.NodeDraining
	case "decommission":
		state = catalog.NodeDecommissioning
	}
	return r.runClusterAdmin(ctx, "ALTER NODE", func(a ClusterAdmin) ([]*pgerror.Error, error) {
		return a.SetNodeState(ctx, object.NodeID(st.Name.Name), state)
	})
}

// clusterChange changes the cluster, and returns the notices for the client.
type clusterChange func(ClusterAdmin) ([]*pgerror.Error, error)

// runClusterAdmin runs a change that needs a superuser.
func (r *statementRun) runClusterAdmin(ctx context.Context, tag string, run clusterChange) error {
	return r.runClusterChange(ctx, tag, r.s.beginSuperuserStatement, run)
}

// runClusterChange checks with begin that the session may change the cluster, calls run, and sends its notices.
func (r *statementRun) runClusterChange(ctx context.Context, tag string, begin func(context.Context, string) error, run clusterChange) (err error) {
	s, p := r.s, &plan.Plan{Tag: tag}
	defer func() { r.audit(p, err) }()
	if s.backend.deps.Admin == nil {
		return pgerror.NotSupported("%s here", tag)
	}
	if s.tx.modes.readOnly {
		return errReadOnly(p, nil)
	}
	if err := begin(ctx, tag); err != nil {
		return err
	}
	notices, err := run(s.backend.deps.Admin)
	if err != nil {
		return err
	}
	s.batch.committed = s.batch.executed + 1
	for _, n := range notices {
		s.conn.sendNotice("NOTICE", *n)
	}
	return nil
}

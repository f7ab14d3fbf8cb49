package admin

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// ClusterControl executes ALTER CLUSTER, ALTER NODE and MOVE DATABASE. The lists of errors are notices for the client.
type ClusterControl interface {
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

// ChangeCluster executes ALTER CLUSTER, ALTER NODE or MOVE DATABASE. command is the statement's name in error messages.
func (s *Statements) ChangeCluster(ctx context.Context, command string, tree ast.Statement) error {
	if s.Control == nil {
		return pgerror.NotSupported("%s here", command)
	}
	if s.Tx.Modes.ReadOnly {
		return txnblock.ErrReadOnly(&plan.Plan{Tag: command}, nil)
	}
	begin := s.beginSuperuserStatement
	if _, moves := tree.(*ast.MoveDatabase); moves {
		begin = s.beginMoveDatabase
	}
	if err := begin(ctx, command); err != nil {
		return err
	}
	notices, err := s.applyChange(ctx, tree)
	if err != nil {
		return err
	}
	for _, n := range notices {
		s.Conn.SendNotice("NOTICE", *n)
	}
	return nil
}

// applyChange changes the cluster, and returns the notices for the client.
func (s *Statements) applyChange(ctx context.Context, tree ast.Statement) ([]*pgerror.Error, error) {
	switch st := tree.(type) {
	case *ast.AlterCluster:
		return s.Control.ChangeSettings(ctx, func(snap *catalog.Snapshot) (catalog.ClusterSettings, error) { return define.ClusterSettings(snap, st) })
	case *ast.FinalizeUpgrade:
		return s.Control.FinalizeUpgrade(ctx)
	case *ast.AlterNode:
		state := catalog.NodeActive
		switch st.Action {
		case "drain":
			state = catalog.NodeDraining
		case "decommission":
			state = catalog.NodeDecommissioning
		}
		return s.Control.SetNodeState(ctx, object.NodeID(st.Name.Name), state)
	case *ast.MoveDatabase:
		return s.moveDatabase(ctx, st)
	}
	return nil, pgerror.NotSupported("this statement").At(tree.Position())
}

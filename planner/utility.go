package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/settings"
)

// utilityColumns returns the result columns of a utility statement, or nil if it returns no rows.
func (pl *statementPlanner) utilityColumns(tree ast.Statement) []session.Column {
	switch u := tree.(type) {
	case *ast.Show:
		return showColumns(u.Name)
	case *ast.ShowPlacementAdvice:
		return adviceColumns(u)
	case *ast.Backup, *ast.Restore:
		return backupColumns()
	case *ast.Execute:
		if st := pl.statements.get(u.Name); st != nil {
			return st.description.Columns
		}
	case *ast.Explain:
		return bind.ExplainColumns(u)
	case *ast.Fetch:
		if p := pl.portals.get(u.Cursor); p != nil && !u.Move {
			return p.description.Columns
		}
	}
	return nil
}

// refreshColumns describes a prepared FETCH or EXECUTE again, because its name may refer to another cursor or statement
// by now.
func (pl *statementPlanner) refreshColumns(st *statement) {
	switch st.tree.(type) {
	case *ast.Fetch, *ast.Execute:
		st.description.Columns = pl.utilityColumns(st.tree)
	}
}

// utility executes a utility statement, which the session handles itself instead of passing it to the executor.
func (r *statementRun) utility(ctx context.Context, u *plan.Utility) error {
	s := r.s
	tag, err := "", s.identity.checkRestricted(u.Statement)
	if err != nil {
		return err
	}
	class := ast.ClassOf(u.Statement)
	if class.CountsAsQuery {
		s.tx.queried = true
	}
	if class.Replay == ast.ReplayNever || class.Replay == ast.ReplayIfFirst && s.tx.txn != nil {
		if err := s.tx.replay.guardSideEffect(); err != nil {
			return err
		}
	}
	switch st := u.Statement.(type) {
	case *ast.Set:
		tag, err = "SET", s.settings.setStatement(st)
	case *ast.SetTransaction:
		tag, err = "SET", s.setTransaction(ctx, st)
	case *ast.SetConstraints:
		tag, err = "SET CONSTRAINTS", r.setConstraints(ctx, st)
	case *ast.Reset:
		tag = "RESET"
		if st.Name == "all" {
			s.settings.resetAll()
		} else {
			err = s.settings.reset(st.Name, false)
		}
	case *ast.Show:
		return r.show(st.Name)
	case *ast.ShowPlacementAdvice:
		return r.showPlacementAdvice(ctx, st)
	case *ast.ApplyPlacementAdvice:
		tag, err = applyAdviceTag, r.applyPlacementAdvice(ctx, st)
	case *ast.Prepare:
		tag, err = "PREPARE", r.prepare(ctx, st)
	case *ast.Execute:
		return r.executePrepared(ctx, st)
	case *ast.Deallocate:
		tag, err = s.statements.deallocate(st)
	case *ast.Discard:
		tag, err = s.discard(ctx, st.What)
	case *ast.Vacuum: // ssmr has nothing to vacuum
		if tag = "ANALYZE"; !st.Analyze {
			tag, err = "VACUUM", s.tx.rejectInBlock("VACUUM")
		}
		if err == nil {
			err = newMaintenance(s).sampleTables(ctx, st)
		}
	case *ast.Reindex:
		tag, err = "REINDEX", r.reindex(ctx, st)
	case *ast.Cluster:
		tag, err = "CLUSTER", newMaintenance(s).cluster(st)
	case *ast.Backup:
		return r.backup(ctx, st)
	case *ast.Restore:
		return r.restore(ctx, st)
	case *ast.AlterCluster:
		tag, err = "ALTER CLUSTER", r.alterCluster(ctx, st)
	case *ast.FinalizeUpgrade:
		tag, err = "ALTER CLUSTER", r.finalizeUpgrade(ctx)
	case *ast.AlterNode:
		tag, err = "ALTER NODE", r.alterNode(ctx, st)
	case *ast.MoveDatabase:
		tag, err = "MOVE 1", r.moveDatabase(ctx, st) // libpq expects a count after MOVE
	case *ast.Do:
		tag, err = "DO", r.do(ctx, st)
	case *ast.DeclareCursor:
		tag, err = "DECLARE CURSOR", r.declare(ctx, st)
	case *ast.Fetch:
		return r.fetch(ctx, st)
	case *ast.CloseCursor:
		tag, err = s.portals.closeCursor(st)
	case *ast.Channel:
		tag, err = s.channels.execute(ctx, st)
	default:
		tag, err = s.executeTransactionControl(ctx, u.Statement)
	}
	if err != nil {
		return shiftErrorPosition(err, r.st.offset)
	}
	r.result, r.columns = &staticResult{tag: tag}, nil
	return nil
}

// beginSuperuserStatement prepares for a statement that only a superuser may run, and only outside a transaction block.
// It commits the preceding statements of an implicit transaction.
func (s *Session) beginSuperuserStatement(ctx context.Context, tag string) error {
	if err := s.tx.rejectInBlock(tag); err != nil {
		return err
	}
	if !s.identity.actor().Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "must be superuser to run %s", tag)
	}
	return s.commitEarly(ctx)
}

func showColumns(name string) []session.Column {
	if name == "all" {
		return []session.Column{{Name: "name", Type: datum.Text}, {Name: "setting", Type: datum.Text}, {Name: "description", Type: datum.Text}}
	}
	if known, _ := settings.Find(name); known != nil {
		name = known.Name
	}
	return []session.Column{{Name: name, Type: datum.Text}}
}

// show executes SHOW.
func (r *statementRun) show(name string) error {
	s := r.s
	k := &staticResult{tag: "SHOW"}
	if name == "all" {
		for _, known := range settings.All {
			value, _ := s.settings.displayed(known.Key)
			k.rows = append(k.rows, []datum.Datum{datum.NewText(known.Name), datum.NewText(value), datum.NewText(known.Description)})
		}
	} else {
		_, key := settings.Find(name)
		value, ok := s.settings.displayed(key)
		if !ok {
			return settings.ErrUnknown(name)
		}
		k.rows = [][]datum.Datum{{datum.NewText(value)}}
	}
	r.result, r.columns = k, showColumns(name)
	return nil
}

// discard executes DISCARD.
func (s *Session) discard(ctx context.Context, what ast.DiscardTarget) (string, error) {
	switch what {
	case ast.DiscardPlans:
		s.statements.invalidatePlans()
		s.routines.cache.clear()
		return "DISCARD PLANS", nil
	case ast.DiscardSequences:
		s.sequences.restore(sequenceValues{})
		return "DISCARD SEQUENCES", nil
	case ast.DiscardTemp:
		return "DISCARD TEMP", s.temporary.discard(ctx)
	}
	if err := s.tx.rejectInBlock("DISCARD ALL"); err != nil {
		return "", err
	}
	if err := s.settings.reset("session_authorization", false); err != nil {
		return "", err
	}
	s.settings.resetAll()
	s.sequences.restore(sequenceValues{})
	s.statements.dropNamed()
	s.statements.drop("")
	s.portals.closeAll()
	s.channels.unlistenAll()
	s.advisory.unlockSession()
	return "DISCARD ALL", s.temporary.discard(ctx)
}

package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/operations/admin"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/dml"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// utilityColumns returns the result columns of a utility statement, or nil if it returns no rows.
func (s *Session) utilityColumns(tree ast.Statement) []session.Column {
	switch u := tree.(type) {
	case *ast.Show:
		return showColumns(u.Name)
	case *ast.ShowPlacementAdvice:
		return admin.AdviceColumns(u)
	case *ast.Backup, *ast.Restore:
		return admin.BackupColumns()
	case *ast.Execute:
		if st := s.statements.Get(u.Name); st != nil {
			return st.Description.Columns
		}
	case *ast.Explain:
		return dml.ExplainColumns(u)
	case *ast.Fetch:
		if p := s.portals.Get(u.Cursor); p != nil && !u.Move {
			return p.Description.Columns
		}
	}
	return nil
}

// refreshColumns describes a prepared FETCH or EXECUTE again, because its name may refer to another cursor or statement
// by now.
func (s *Session) refreshColumns(st *prepared.Statement) {
	switch st.Tree.(type) {
	case *ast.Fetch, *ast.Execute:
		st.Description.Columns = s.utilityColumns(st.Tree)
	}
}

// utility executes a utility statement, which the session handles itself instead of passing it to the executor.
func (r *statementRun) utility(ctx context.Context, u *plan.Utility) error {
	s := r.s
	tag, err := "", s.identity.CheckRestricted(u.Statement)
	if err != nil {
		return err
	}
	class := ast.ClassOf(u.Statement)
	if class.CountsAsQuery {
		s.tx.Queried = true
	}
	if class.Replay == ast.ReplayNever || class.Replay == ast.ReplayIfFirst && s.tx.Txn != nil {
		if err := s.tx.Replay.GuardSideEffect(); err != nil {
			return err
		}
	}
	switch st := u.Statement.(type) {
	case *ast.Set:
		tag, err = "SET", s.settings.SetStatement(st)
	case *ast.SetTransaction:
		tag, err = "SET", s.setTransaction(ctx, st)
	case *ast.SetConstraints:
		tag, err = "SET CONSTRAINTS", r.setConstraints(ctx, st)
	case *ast.Reset:
		tag = "RESET"
		if st.Name == "all" {
			s.settings.ResetAll()
		} else {
			err = s.settings.Reset(st.Name, false)
		}
	case *ast.Show:
		return r.show(st.Name)
	case *ast.ShowPlacementAdvice:
		return r.showPlacementAdvice(ctx, st)
	case *ast.ApplyPlacementAdvice:
		tag, err = admin.ApplyAdviceTag, r.applyPlacementAdvice(ctx, st)
	case *ast.Prepare:
		tag, err = "PREPARE", r.prepare(ctx, st)
	case *ast.Execute:
		return r.executePrepared(ctx, st)
	case *ast.Deallocate:
		tag, err = s.statements.Deallocate(st)
	case *ast.Discard:
		tag, err = s.discard(ctx, st.What)
	case *ast.Vacuum:
		if tag = "ANALYZE"; !st.Analyze {
			tag, err = "VACUUM", s.tx.RejectInBlock("VACUUM")
		}
		if err == nil {
			err = s.admin().Vacuum(ctx, st, s.settings.Derived.Execution)
		}
	case *ast.Reindex:
		tag, err = "REINDEX", r.reindex(ctx, st)
	case *ast.Checkpoint:
		tag, err = "CHECKPOINT", s.admin().Checkpoint()
	case *ast.Cluster:
		tag, err = "CLUSTER", s.admin().Cluster(st)
	case *ast.Backup:
		result, err := s.admin().Backup(ctx, st)
		return r.endBackup("BACKUP", result, err)
	case *ast.Restore:
		return r.restore(ctx, st)
	case *ast.AlterCluster, *ast.FinalizeUpgrade:
		tag, err = "ALTER CLUSTER", r.changeCluster(ctx, "ALTER CLUSTER", st)
	case *ast.AlterNode:
		tag, err = "ALTER NODE", r.changeCluster(ctx, "ALTER NODE", st)
	case *ast.MoveDatabase:
		tag, err = "MOVE 1", r.changeCluster(ctx, "MOVE DATABASE", st) // libpq expects a count after MOVE
	case *ast.CancelJob:
		tag, err = "CANCEL JOB", r.endStandalone("CANCEL JOB", s.admin().CancelJob(ctx, st))
	case *ast.Do:
		tag, err = "DO", r.do(ctx, st)
	case *ast.DeclareCursor:
		tag, err = "DECLARE CURSOR", r.declare(ctx, st)
	case *ast.Fetch:
		result, columns, err := s.portals.Fetch(ctx, st)
		if err == nil {
			r.result, r.columns = result, columns
		}
		return err
	case *ast.CloseCursor:
		tag, err = s.portals.CloseCursor(st)
	case *ast.Channel:
		tag, err = s.channels.Execute(ctx, st)
	default:
		tag, err = s.executeTransactionControl(ctx, u.Statement)
	}
	if err != nil {
		return prepared.ShiftErrorPosition(err, r.st.Offset)
	}
	r.result, r.columns = &portals.StaticResult{CommandTag: tag}, nil
	return nil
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
	k := &portals.StaticResult{CommandTag: "SHOW"}
	if name == "all" {
		for _, known := range settings.All {
			value, _ := s.settings.Displayed(known.Key)
			k.Rows = append(k.Rows, []datum.Datum{datum.NewText(known.Name), datum.NewText(value), datum.NewText(known.Description)})
		}
	} else {
		_, key := settings.Find(name)
		value, ok := s.settings.Displayed(key)
		if !ok {
			return settings.ErrUnknown(name)
		}
		k.Rows = [][]datum.Datum{{datum.NewText(value)}}
	}
	r.result, r.columns = k, showColumns(name)
	return nil
}

// discard executes DISCARD.
func (s *Session) discard(ctx context.Context, what ast.DiscardTarget) (string, error) {
	switch what {
	case ast.DiscardPlans:
		s.statements.InvalidatePlans()
		s.routines.ClearCache()
		return "DISCARD PLANS", nil
	case ast.DiscardSequences:
		s.sequences.Restore(sessionenv.SequenceValues{})
		return "DISCARD SEQUENCES", nil
	case ast.DiscardTemp:
		return "DISCARD TEMP", s.temporary.Discard(ctx)
	}
	if err := s.tx.RejectInBlock("DISCARD ALL"); err != nil {
		return "", err
	}
	if err := s.settings.Reset("session_authorization", false); err != nil {
		return "", err
	}
	s.settings.ResetAll()
	s.sequences.Restore(sessionenv.SequenceValues{})
	s.statements.DropNamed()
	s.statements.Drop("")
	s.portals.CloseAll()
	s.channels.UnlistenAll()
	s.advisory.UnlockSession()
	return "DISCARD ALL", s.temporary.Discard(ctx)
}

// setConstraints executes SET CONSTRAINTS.
func (r *statementRun) setConstraints(ctx context.Context, st *ast.SetConstraints) error {
	s := r.s
	if s.tx.OutsideBlock() { // as in PostgreSQL, it still applies to the statements before the next Sync
		s.conn.Notice("WARNING", pgerror.NoActiveSQLTransaction, "SET CONSTRAINTS can only be used in transaction blocks")
	}
	var keys []object.OID
	for _, n := range st.Names {
		found, err := s.names.ConstraintsNamed(n)
		if err != nil {
			return err
		}
		for _, k := range found {
			if !k.Deferrable && st.Deferred {
				return pgerror.New(pgerror.WrongObjectType, "constraint \"%s\" is not deferrable", n.Name)
			}
			keys = append(keys, k.OID)
		}
	}
	return r.trackEffects(func() error { return s.tx.Ensure().SetConstraints(ctx, keys, st.Deferred) })
}

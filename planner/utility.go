package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/settings"
)

// utilityColumns returns the result columns of a utility statement, or nil if it returns no rows.
func (s *Session) utilityColumns(tree ast.Statement) []session.Column {
	switch u := tree.(type) {
	case *ast.Show:
		return showColumns(u.Name)
	case *ast.Execute:
		if st := s.statements[u.Name]; st != nil {
			return st.description.Columns
		}
	case *ast.Explain:
		return bind.ExplainColumns(u)
	case *ast.Fetch:
		if p := s.portals[u.Cursor]; p != nil && !u.Move {
			return p.description.Columns
		}
	}
	return nil
}

// rejectInTransactionBlock fails if the session is in an explicit transaction or a multi-statement simple query. It
// is for statements that must run as their own transaction.
func (s *Session) rejectInTransactionBlock(what string) error {
	if s.tx.block == explicitBlock || s.tx.block == multiStatementBlock {
		return errNotInTransaction(what)
	}
	return nil
}

// utility executes a utility statement, which the session handles itself instead of passing it to the executor.
func (r *statementRun) utility(ctx context.Context, u *plan.Utility) error {
	s := r.s
	tag, err := "", s.checkRestricted(u.Statement)
	if err != nil {
		return err
	}
	if countsAsQuery(u.Statement) {
		s.tx.queried = true
	}
	if !allowsReplay(u.Statement, s.tx.txn != nil) {
		s.disableReplay()
	}
	switch st := u.Statement.(type) {
	case *ast.Set:
		tag, err = "SET", s.setStatement(st)
	case *ast.SetTransaction:
		tag, err = "SET", s.setTransaction(st)
	case *ast.SetConstraints:
		tag, err = "SET CONSTRAINTS", s.setConstraints(ctx, st)
	case *ast.Reset:
		tag = "RESET"
		if st.Name == "all" {
			s.resetAll()
		} else {
			err = s.reset(st.Name, false)
		}
	case *ast.Show:
		return r.show(st.Name)
	case *ast.Prepare:
		tag, err = "PREPARE", s.prepare(ctx, st, r.st.text)
	case *ast.Execute:
		return r.executePrepared(ctx, st)
	case *ast.Deallocate:
		tag, err = s.deallocate(st)
	case *ast.Discard:
		tag, err = s.discard(ctx, st.What)
	case *ast.Vacuum: // ssmr has nothing to vacuum
		if tag = "ANALYZE"; !st.Analyze {
			tag, err = "VACUUM", s.rejectInTransactionBlock("VACUUM")
		}
		if err == nil {
			err = s.sampleTables(ctx, st)
		}
	case *ast.Reindex:
		tag, err = "REINDEX", s.reindex(st)
	case *ast.Cluster:
		tag, err = "CLUSTER", s.cluster(st)
	case *ast.Do:
		tag, err = "DO", s.do(ctx, st)
	case *ast.DeclareCursor:
		tag, err = "DECLARE CURSOR", s.declare(ctx, st, r.st.text)
	case *ast.Fetch:
		return r.fetch(ctx, st)
	case *ast.CloseCursor:
		tag, err = s.closeCursor(st)
	case *ast.Channel:
		tag, err = s.channelStatement(ctx, st)
	default:
		tag, err = s.executeTransactionControl(ctx, u.Statement)
	}
	if err != nil {
		return shiftErrorPosition(err, r.st.offset)
	}
	r.result, r.columns = &staticResult{tag: tag}, nil
	return nil
}

// countsAsQuery reports whether a utility statement fixes the transaction modes, as a query does. These are the
// statements that take a snapshot in PostgreSQL.
func countsAsQuery(st ast.Statement) bool {
	switch st.(type) {
	case *ast.Prepare, *ast.Execute, *ast.Deallocate, *ast.Discard, *ast.Vacuum, *ast.Reindex, *ast.Cluster, *ast.DeclareCursor, *ast.CloseCursor:
		return true
	}
	return false
}

// allowsReplay reports whether a transaction remains replayable after a utility statement. begun is true if the
// transaction has already accessed tables. Transaction control statements are recorded as steps. Settings changed
// before the first access still apply during a replay.
func allowsReplay(st ast.Statement, begun bool) bool {
	switch st.(type) {
	case *ast.Show, *ast.Begin, *ast.Commit, *ast.Rollback, *ast.Savepoint, *ast.Release, *ast.RollbackTo, *ast.Channel:
		return true
	case *ast.Execute, *ast.DeclareCursor, *ast.Fetch, *ast.SetConstraints, *ast.Do:
		return false
	}
	return !begun
}

// setStatement executes SET.
func (s *Session) setStatement(st *ast.Set) error {
	local := st.Scope == ast.LocalScope
	if local && s.tx.block == implicitBlock {
		s.notice("WARNING", pgerror.NoActiveSQLTransaction, "SET LOCAL can only be used in transaction blocks")
	}
	if st.Values == nil {
		return s.reset(st.Name, local)
	}
	known, _ := settings.Find(st.Name)
	value, err := settings.TextOf(known, st, bind.BuiltinType)
	if err != nil {
		return err
	}
	return s.set(st.Name, value, local)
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
			value, _ := s.displayedSetting(known.Key)
			k.rows = append(k.rows, []datum.Datum{datum.NewText(known.Name), datum.NewText(value), datum.NewText(known.Description)})
		}
	} else {
		_, key := settings.Find(name)
		value, ok := s.displayedSetting(key)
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
		for _, st := range s.statements {
			st.snap = nil
		}
		return "DISCARD PLANS", nil
	case ast.DiscardSequences:
		s.sequences, s.lastSequence = nil, 0
		return "DISCARD SEQUENCES", nil
	case ast.DiscardTemp:
		return "DISCARD TEMP", s.discardTemporary(ctx)
	}
	if err := s.rejectInTransactionBlock("DISCARD ALL"); err != nil {
		return "", err
	}
	if err := s.reset("session_authorization", false); err != nil {
		return "", err
	}
	s.resetAll()
	s.sequences, s.lastSequence = nil, 0
	for name := range s.statements {
		s.dropStatement(name)
	}
	s.closeAllPortals()
	if s.listener != nil {
		s.listener.Unlisten("")
	}
	s.unlockSession()
	return "DISCARD ALL", s.discardTemporary(ctx)
}

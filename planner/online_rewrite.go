package planner

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// setsOnlyOptions reports whether a statement can change nothing but the placement of tables.
func setsOnlyOptions(tree ast.Statement) bool {
	if st, ok := tree.(*ast.AlterSchema); ok {
		return st.Options != nil
	}
	st, ok := tree.(*ast.AlterTable)
	return ok && !slices.ContainsFunc(st.Actions, func(a ast.AlterAction) bool {
		_, sets := a.(*ast.SetOptions)
		return !sets
	})
}

// swapsPrimaryKey reports whether a statement only drops a constraint and makes an existing index the primary key. That index keeps
// the new key unique while a job copies the rows.
func swapsPrimaryKey(tree ast.Statement) bool {
	st, ok := tree.(*ast.AlterTable)
	if !ok || len(st.Actions) != 2 {
		return false
	}
	drop, drops := st.Actions[0].(*ast.DropConstraint)
	add, adds := st.Actions[1].(*ast.AddConstraint)
	return drops && !drop.Cascade && adds && add.Constraint.Kind == ast.PrimaryKeyConstraint && add.Constraint.Index != ""
}

// rewriteOnline runs a change of placement or of the primary key as a job, if it rewrites large tables and is a transaction of its
// own. Otherwise done is false.
func (r *statementRun) rewriteOnline(ctx context.Context, p *plan.Plan) (done bool, err error) {
	s, engine := r.s, r.s.backend.deps.Rewrites
	keepsValues := setsOnlyOptions(r.st.Tree) || swapsPrimaryKey(r.st.Tree)
	if !keepsValues || engine == nil || !s.statementIsAlone() || s.tx.InRoutine || s.tx.Modes.ReadOnly {
		return false, nil
	}
	online, err := engine.Suits(ctx, p, s.settings.Derived.Execution)
	if err == nil && !online {
		return false, nil
	}
	if err == nil {
		err = s.runRewrite(ctx, rewrite.Task{Command: p.Tag, Statements: []string{r.st.Text}})
	}
	if r.s.log.Audit(r.st, p, err); err == nil {
		r.result, r.columns = &portals.StaticResult{CommandTag: p.Tag}, nil
	}
	return true, err
}

// runRewrite runs a task with the session's role and search path. The session must have no transaction.
func (s *Session) runRewrite(ctx context.Context, task rewrite.Task) error {
	task.Role = s.identity.Role()
	task.SearchPath, _ = s.settings.Value("search_path")
	if err := s.backend.deps.Rewrites.Run(ctx, s.rewriteSession(), task); err != nil {
		return err
	}
	s.batch.committed, s.batch.tookEffect = s.batch.executed+1, true
	return nil
}

func (s *Session) rewriteSession() rewrite.Session {
	settings := s.settings.Derived.Execution
	return rewrite.Session{
		PID: int32(s.conn.PID), Settings: settings,
		Plan: func(ctx context.Context, snap *catalog.Snapshot, text string) (*plan.Plan, error) {
			tree, err := dialect.Parse(ctx, text)
			if err != nil {
				return nil, err
			}
			s.names.Snapshot() // resolves the search path
			s.frame.PlanGrowthMemory.Release()
			config := s.planner.BindConfig(ctx, &prepared.Statement{}, snap.ForDatabase(s.catalog.Database))
			config.Notice = func(plan.Notice) {} // a job plans its statements several times
			p, err := define.Statement(ctx, tree, config)
			if err != nil {
				return nil, err
			}
			return p, s.backend.deps.Executor.CheckPrivileges(ctx, p, settings)
		},
	}
}

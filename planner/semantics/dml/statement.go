package dml

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Statement binds and plans one statement other than DDL, which package define handles. It blocks only in
// bind.Config.Parse, and returns soon after ctx is canceled.
func Statement(ctx context.Context, stmt ast.Statement, c bind.Config) (*plan.Plan, error) {
	b := New(ctx, c)
	return b.Finish(b.Statement(ctx, stmt))
}

// Binder binds the statements other than DDL.
type Binder struct {
	*bind.Binder
	dml dmlBinder
}

// New returns a Binder for one statement. See bind.New.
func New(ctx context.Context, c bind.Config) *Binder {
	b := &Binder{Binder: bind.New(ctx, c)}
	b.dml = dmlBinder{ctx: ctx, config: &b.Config, budget: &b.Budget, names: &b.Names, privileges: &b.Privileges, exprs: &b.Exprs,
		columns: &b.Columns, subqueries: &b.Subqueries, queries: &b.Queries, ctes: &b.CTEs, views: &b.Views, security: &b.Security,
		builder: &b.Builder, optimizer: &b.Builder.Planner}
	b.CTEs.Changes = &b.dml
	return b
}

// Statement binds a statement other than DDL. The caller must pass the result to Finish.
func (b *Binder) Statement(ctx context.Context, stmt ast.Statement) (*plan.Plan, error) {
	b.Exprs.Inliner = &bind.Inliner{}
	if r := b.Config.Routine; r != nil && r.Stored != nil {
		var err error
		if stmt, err = b.EnterBodyStatement(r.Stored); err != nil {
			return nil, err
		}
	}
	switch s := stmt.(type) {
	case *ast.Select:
		return b.dml.selectStatement(s)
	case *ast.Insert:
		return b.dml.insert(s)
	case *ast.Update:
		if isPgDatabase(&b.Names, s.Table.Name) {
			return b.dml.updateDatabases(s)
		}
		return b.dml.update(s)
	case *ast.Delete:
		return b.dml.delete(s)
	case *ast.Merge:
		return b.dml.merge(s)
	case *ast.Move:
		return b.dml.move(s)
	case *ast.CallStatement:
		return b.callStatement(s)
	case *ast.Copy:
		return b.copy(ctx, s)
	case *ast.Explain:
		return b.explain(ctx, s)
	case *ast.LockTable:
		return b.lockTable(s)
	case *ast.ShowPlacementHistory:
		return b.placementHistory(s)
	case *ast.Unsupported:
		return nil, pgerror.NotSupported("%s", s.What)
	case nil:
		return nil, errors.New("bind: no statement")
	}
	return &plan.Plan{Cacheable: ast.ClassOf(stmt).Subject == ast.TransactionSubject, Root: &plan.Utility{Statement: stmt}}, nil
}

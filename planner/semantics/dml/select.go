package dml

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// dmlBinder binds SELECT, INSERT, UPDATE, DELETE, MERGE, MOVE and COPY FROM statements to plans. The stages of
// those plans are filled in later, by the optimize.Builder.
type dmlBinder struct {
	ctx        context.Context
	config     *bind.Config
	budget     *resolve.Budget
	names      *bind.Resolver
	privileges *resolve.Privileges
	exprs      *bind.ExprBinder
	columns    *bind.ColumnBinder
	subqueries *bind.SubqueryBinder
	queries    *bind.QueryBinder
	ctes       *bind.CTEBinder
	views      *bind.ViewBinder
	security   *bind.RowSecurityBinder
	builder    *optimize.Builder
	optimizer  *core.Planner

	cascades   []plan.Cascade   // see noteWrite
	cursorRows []plan.CursorRow // see currentOfCondition
}

// Change implements bind.Changes.
func (b *dmlBinder) Change(stmt ast.Statement) (*plan.Plan, error) {
	switch s := stmt.(type) {
	case *ast.Insert:
		return b.insert(s)
	case *ast.Update:
		return b.update(s)
	default:
		return b.delete(s.(*ast.Delete))
	}
}

// Finish implements bind.Changes.
func (b *dmlBinder) Finish(p *plan.Plan) {
	b.finishCascades(p)
	p.CursorRows = b.cursorRows
}

// selectStatement binds a top-level SELECT or VALUES statement.
func (b *dmlBinder) selectStatement(s *ast.Select) (*plan.Plan, error) {
	sel, err := b.queries.BuildSelect(s, nil)
	if err == nil {
		err = bind.ResolveItems(sel, nil)
	}
	if err != nil {
		return nil, err
	}
	b.exprs.SettingCalls.AllowLookups(s)
	q, root := sel.Query(), &plan.Query{}
	if b.config.Cursor {
		root.Positions = addCursorKeys(sel, q.Logical)
	}
	if err := b.limitForRoutine(s, q.Logical); err != nil {
		return nil, err
	}
	isSuffix := b.exprs.AvoidArrayCopies(s, q.Logical)
	b.builder.AddQuery(&root.Stage, q.Logical)
	return &plan.Plan{Tag: "SELECT", Columns: q.Columns, Domains: bind.ResultRow(sel.Items), ReturnsSuffix: isSuffix, ReadOnly: !b.ctes.HasModifying, Cacheable: true, Root: root}, nil
}

// limitForRoutine limits a query to the rows that its routine will read, if computing a row has an effect. SELECT INTO then
// locks only one row.
func (b *dmlBinder) limitForRoutine(s *ast.Select, q *logical.Select) (err error) {
	scope := b.config.Routine
	if scope == nil || scope.MaxRows == 0 || q.From == nil || s.WithTies || !normalize.HasEffect(b.optimizer, q) {
		return nil
	}
	limit := plan.Limit{Count: expr.NewConst(datum.NewInt(scope.MaxRows), datum.Int8)}
	if q.Limit != nil {
		limit.Offset = q.Limit.Offset
		if q.Limit.Count != nil {
			limit.Count, err = expr.NewMinMax(nil, false, q.Limit.Count, limit.Count)
		}
	}
	if err == nil {
		limit.Count, err = expr.Fold(limit.Count)
	}
	q.Limit = &limit
	return err
}

// returning binds a RETURNING list. The returned columns are nil if the list is empty.
func (b *dmlBinder) returning(list []ast.SelectItem, sc *bind.Scope) ([]session.Column, checked.Row, []expr.Expr, error) {
	if len(list) == 0 {
		return nil, nil, nil, nil
	}
	p := &bind.ClauseContext{Name: "RETURNING", Scope: sc}
	var items []bind.OutputColumn
	for _, it := range list {
		columns, expanded, err := b.exprs.ExpandStar(it.Expr, p)
		if err != nil {
			return nil, nil, nil, err
		}
		if expanded {
			items = append(items, columns...)
			continue
		}
		bound, err := b.queries.Item(it, p)
		if err != nil {
			return nil, nil, nil, err
		}
		if bound.X, err = expr.ResolveUnknown(bound.X); err != nil {
			return nil, nil, nil, resolve.At(err, it)
		}
		items = append(items, bound)
	}
	project := make([]expr.Expr, len(items))
	for i := range items {
		project[i] = items[i].X
	}
	return bind.ResultColumns(items), bind.ResultRow(items), project, nil
}

// defaultOf returns the default expression of a column. It returns nil for a serial column, whose value comes from
// a sequence.
func (b *dmlBinder) defaultOf(c *catalog.Column) (expr.Expr, error) {
	value := b.config.Catalog.DefaultOf(c)
	switch {
	case c.Serial:
		b.exprs.ChangesSequences = true
		return nil, nil
	case value == nil:
		return expr.NewConst(datum.Null, c.Type), nil
	}
	x, err := b.exprs.DecodeStored(value.Expr)
	if err == nil {
		b.exprs.NoteStateChanges(x)
	}
	return x, err
}

// requireSequencePrivilege records the privilege needed to use a serial column's default, which calls nextval.
func (b *dmlBinder) requireSequencePrivilege(c *catalog.Column) {
	if need, ok := plan.SerialPrivilege(c); ok {
		b.privileges.Require(need)
	}
}

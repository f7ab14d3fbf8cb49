package bind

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
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// dmlBinder binds SELECT, INSERT, UPDATE, DELETE, MERGE, MOVE and COPY FROM statements to plans. The stages of
// those plans are filled in later, by the optimize.Builder.
type dmlBinder struct {
	ctx        context.Context
	config     *Config
	budget     *Budget
	names      *Resolver
	privileges *Privileges
	exprs      *ExprBinder
	columns    *columnBinder
	subqueries *subqueryBinder
	queries    *queryBinder
	ctes       *cteBinder
	views      *viewBinder
	security   *rowSecurityBinder
	builder    *optimize.Builder
	optimizer  *core.Planner

	cascades   []plan.Cascade   // see noteWrite
	cursorRows []plan.CursorRow // see currentOfCondition
}

// selectStatement binds a top-level SELECT or VALUES statement.
func (b *dmlBinder) selectStatement(s *ast.Select) (*plan.Plan, error) {
	sel, err := b.queries.buildSelect(s, nil)
	if err == nil {
		err = resolveItems(sel, nil)
	}
	if err != nil {
		return nil, err
	}
	b.exprs.settingCalls.allowLookups(s)
	q, root := sel.query(), &plan.Query{}
	if b.config.Cursor {
		root.Positions = sel.addCursorKeys(q.logical)
	}
	if err := b.limitForRoutine(s, q.logical); err != nil {
		return nil, err
	}
	isSuffix := b.exprs.avoidArrayCopies(s, q.logical)
	b.builder.AddQuery(&root.Stage, q.logical)
	return &plan.Plan{Tag: "SELECT", Columns: q.columns, Domains: resultRow(sel.items), ReturnsSuffix: isSuffix, ReadOnly: !b.ctes.hasModifying, Cacheable: true, Root: root}, nil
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
func (b *dmlBinder) returning(list []ast.SelectItem, sc *Scope) ([]session.Column, checked.Row, []expr.Expr, error) {
	if len(list) == 0 {
		return nil, nil, nil, nil
	}
	p := &ClauseContext{Name: "RETURNING", Scope: sc}
	var items []outputColumn
	for _, it := range list {
		columns, expanded, err := b.exprs.expandStar(it.Expr, p)
		if err != nil {
			return nil, nil, nil, err
		}
		if expanded {
			items = append(items, columns...)
			continue
		}
		bound, err := b.queries.item(it, p)
		if err != nil {
			return nil, nil, nil, err
		}
		if bound.x, err = expr.ResolveUnknown(bound.x); err != nil {
			return nil, nil, nil, At(err, it)
		}
		items = append(items, bound)
	}
	project := make([]expr.Expr, len(items))
	for i := range items {
		project[i] = items[i].x
	}
	return resultColumns(items), resultRow(items), project, nil
}

// defaultOf returns the default expression of a column. It returns nil for a serial column, whose value comes from
// a sequence.
func (b *dmlBinder) defaultOf(c *catalog.Column) (expr.Expr, error) {
	value := b.config.Catalog.DefaultOf(c)
	switch {
	case c.Serial:
		b.exprs.changesSequences = true
		return nil, nil
	case value == nil:
		return expr.NewConst(datum.Null, c.Type), nil
	}
	x, err := b.exprs.decodeStored(value.Expr)
	if err == nil {
		b.exprs.noteStateChanges(x)
	}
	return x, err
}

// requireSequencePrivilege records the privilege needed to use a serial column's default, which calls nextval.
func (b *dmlBinder) requireSequencePrivilege(c *catalog.Column) {
	if need, ok := plan.SerialPrivilege(c); ok {
		b.privileges.Require(need)
	}
}

package bind

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// userAnyQuery binds left op ANY|ALL (q) if the operator is user-defined, and returns nil otherwise. q has one column,
// and known holds its outer references.
func (b *SubqueryBinder) userAnyQuery(e *ast.AnyAll, left expr.Expr, q *logical.Select, known *outerRefs) (expr.Expr, error) {
	column := expr.NewColumn(0, q.Output[0].Expr.Type(), q.Output[0].Name)
	d, types, err := b.Exprs.chooseOperator(e.Op, []expr.Expr{left, column})
	if d == nil || err != nil {
		return nil, err
	}
	if left, err = expr.Coerce(left, types[0], expr.Implicit); err != nil {
		return nil, err
	}
	operand := b.Optimizer.NewOuterParam(left.Type())
	test, err := b.Exprs.operator(e.Op, []expr.Expr{operand, column})
	if err != nil {
		return nil, err
	}
	if test.Type() != datum.Bool {
		return nil, pgerror.New(pgerror.WrongObjectType, "op ANY/ALL (array) requires operator to yield boolean")
	}
	kind := plan.AnySubquery
	if e.All {
		kind = plan.AllSubquery
	}
	operands := &outerRefs{Outer: logical.Outer{Params: []*expr.Param{operand}, Args: []expr.Expr{left}}}
	return b.SubqueryExpr(logical.SubqueryExpr{Kind: kind, Query: q, Test: test}, datum.Bool, known, operands)
}

// userAnyArray binds left op ANY|ALL (array) if the operator is user-defined, and returns nil otherwise. The comparison
// becomes a subquery over the array's elements.
func (b *SubqueryBinder) userAnyArray(e *ast.AnyAll, left, array expr.Expr, p *ClauseContext) (expr.Expr, error) {
	element, isArray := array.Type().Elem()
	if !isArray {
		if element = array.Type(); element != datum.Unknown {
			return nil, nil
		}
	}
	d, types, err := b.Exprs.chooseOperator(e.Op, []expr.Expr{left, expr.NewConst(datum.Null, element)})
	switch {
	case d == nil || err != nil:
		return nil, err
	case p.NoSubqueries != nil:
		return nil, pgerror.NotSupported("a user-defined operator with ANY or ALL in this context")
	case !isArray:
		element = types[1]
		t, err := arrayOf(element)
		if err == nil {
			array, err = expr.Coerce(array, t, expr.Implicit)
		}
		if err != nil {
			return nil, err
		}
	}
	base, param := b.Optimizer.NewColumnIDs(1), b.Optimizer.NewOuterParam(array.Type())
	q := &logical.Select{
		From:   &logical.ComputedRows{Base: base, Stage: &plan.Series{Kind: plan.Unnest, Args: []expr.Expr{param}, Type: element}},
		Output: []logical.Column{{Expr: expr.NewColumn(base, element, "unnest"), Name: "unnest"}},
	}
	x, err := b.userAnyQuery(e, left, q, &outerRefs{Outer: logical.Outer{Params: []*expr.Param{param}, Args: []expr.Expr{array}}})
	if x == nil || err != nil {
		return nil, err
	}
	b.MarkRepeated(array)
	present, err := expr.NewIsNull(array, true)
	if err != nil {
		return nil, err
	}
	return expr.NewCase(nil, []expr.When{{Cond: present, Then: x}}, nil)
}

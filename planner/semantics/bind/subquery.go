package bind

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// SubqueryBinder binds the subqueries that occur in expressions and registers them with the optimizer.
type SubqueryBinder struct {
	ctx       context.Context
	Exprs     *ExprBinder
	queries   *QueryBinder
	Optimizer *core.Planner
}

// Query binds a query that is nested in an expression. It also returns the subquery's references to outer queries.
func (b *SubqueryBinder) Query(s *ast.Select, n ast.Node, p *ClauseContext) (q BoundQuery, known *outerRefs, err error) {
	if p.NoSubqueries != nil {
		rejection := *p.NoSubqueries
		return q, nil, rejection.At(n.Position())
	}
	known = &outerRefs{}
	collations := &b.Exprs.collations
	outer := collations.inputs
	q, err = b.queries.Query(s, nil, &QueryLevel{outer: p, refs: known})
	if collations.inputs = outer; len(q.Collations) == 1 {
		collations.inputs = collations.combine(outer, q.Collations[0].AsColumn())
	}
	return q, known, err
}

// SubqueryExpr registers a bound subquery with the optimizer and returns the expression for its value.
func (b *SubqueryBinder) SubqueryExpr(e logical.SubqueryExpr, t datum.Type, known, operands *outerRefs) (expr.Expr, error) {
	e.Params = known.Params
	args := known.Args
	if operands != nil {
		e.Operands = operands.Params
		args = append(args[:len(args):len(args)], operands.Args...)
	}
	x, err := expr.NewSubquery(optimize.AddSubquery(b.Optimizer, &e), t, args...)
	x.OnDemand = e.HasEffect // set by AddSubquery
	return x, err
}

// checkSingleColumn fails unless q returns exactly one column.
func checkSingleColumn(q *BoundQuery, n ast.Node) error {
	if len(q.Columns) != 1 {
		return pgerror.New(pgerror.SyntaxError, "subquery must return only one column").At(n.Position())
	}
	return nil
}

// scalarQuery binds a scalar subquery.
func (b *SubqueryBinder) scalarQuery(e *ast.Subquery, p *ClauseContext) (expr.Expr, error) {
	q, known, err := b.Query(e.Query, e, p)
	if err != nil {
		return nil, err
	}
	if err := checkSingleColumn(&q, e); err != nil {
		return nil, err
	}
	x, err := b.SubqueryExpr(logical.SubqueryExpr{Kind: plan.ScalarSubquery, Query: q.Logical}, q.Columns[0].Type, known, nil)
	b.Exprs.Columns.NoteDomain(x, q.Domains.At(0))
	return x, resolve.At(err, e)
}

func (b *SubqueryBinder) exists(e *ast.Exists, p *ClauseContext) (expr.Expr, error) {
	q, known, err := b.Query(e.Query, e, p)
	if err != nil {
		return nil, err
	}
	x, err := b.SubqueryExpr(logical.SubqueryExpr{Kind: plan.ExistsSubquery, Query: q.Logical}, datum.Bool, known, nil)
	return x, resolve.At(err, e)
}

// arrayQuery binds ARRAY(SELECT ...).
func (b *SubqueryBinder) arrayQuery(e *ast.ArraySubquery, p *ClauseContext) (expr.Expr, error) {
	q, known, err := b.Query(e.Query, e, p)
	if err != nil {
		return nil, err
	}
	if err := checkSingleColumn(&q, e); err != nil {
		return nil, err
	}
	t, err := arrayOf(q.Columns[0].Type)
	if err != nil {
		return nil, resolve.At(err, e)
	}
	x, err := b.SubqueryExpr(logical.SubqueryExpr{Kind: plan.ArraySubquery, Query: q.Logical}, t, known, nil)
	b.Exprs.Columns.NoteDomain(x, b.Exprs.Names.ArrayDomain(q.Domains.At(0)))
	return x, resolve.At(err, e)
}

// arrayOf returns the type of ARRAY(SELECT ...) for a column of type t. If t is an array type, the result has the
// same type with one more dimension.
func arrayOf(t datum.Type) (datum.Type, error) {
	if t.IsArray() {
		return t, nil
	}
	array, ok := t.WithMod(-1).Array()
	if !ok {
		return t, pgerror.New(pgerror.UndefinedObject, "could not find array type for data type %s", t)
	}
	if t.Is(datum.Record) || t.Is(datum.Char) { // the modifier gives the fields (see rowTypeRegistry), or the padding
		array.Mod = t.Mod
	}
	return array, nil
}

// anyQuery binds left op ANY|ALL (SELECT ...). IN is bound as = ANY.
func (b *SubqueryBinder) anyQuery(kind plan.SubqueryKind, op string, left ast.Expr, s *ast.Select, n ast.Expr, p *ClauseContext) (expr.Expr, error) {
	list := []ast.Expr{left}
	var values []expr.Expr
	var err error
	if row, ok := left.(*ast.Row); ok {
		values, list, err = b.Exprs.FieldList(row.Args, p)
	} else {
		values, err = b.Exprs.list(list, p)
	}
	if err != nil {
		return nil, err
	}
	q, known, err := b.Query(s, n, p)
	if err != nil {
		return nil, err
	}
	if e, ok := n.(*ast.AnyAll); ok && len(values) == 1 && len(q.Columns) == 1 {
		if x, err := b.userAnyQuery(e, values[0], q.Logical, known); x != nil || err != nil {
			return x, resolve.At(err, n)
		}
	}
	if op == "=" && kind == plan.AnySubquery && len(known.Params) == 0 {
		if x := b.queryAsList(values, q.Logical); x != nil {
			return x, nil
		}
	}
	single := len(values) == 1 && len(q.Columns) == 1 && len(known.Params) == 0
	few := op == "=" && kind == plan.AnySubquery && (q.Logical.Limit != nil || len(s.Locking) > 0)
	if single && isInequality(op) { // anyAsArray compares bytes
		locale, _ := b.Exprs.collations.locale(b.Exprs.collations.inputs, values[0])
		single = locale == ""
	}
	if single && (p.PrefersArrays || few) { // an array allows key lookups, so no other rows are read or locked
		return b.anyAsArray(kind, op, values[0], &q, n)
	}
	test, operands, err := b.compareColumns(op, values, &q, list, n)
	if err != nil {
		return nil, err
	}
	x, err := b.SubqueryExpr(logical.SubqueryExpr{Kind: kind, Query: q.Logical, Test: test}, datum.Bool, known, operands)
	return x, resolve.At(err, n)
}

// compareColumns builds a boolean expression that compares each of the given values with the column of q at the same
// position. The expression reads each value through a parameter. The second result lists those parameters and their
// values.
func (b *SubqueryBinder) compareColumns(op string, values []expr.Expr, q *BoundQuery, list []ast.Expr, n ast.Node) (expr.Expr, *outerRefs, error) {
	switch {
	case len(q.Columns) > len(values):
		return nil, nil, pgerror.New(pgerror.SyntaxError, "subquery has too many columns").At(n.Position())
	case len(q.Columns) < len(values):
		return nil, nil, pgerror.New(pgerror.SyntaxError, "subquery has too few columns").At(n.Position())
	}
	operands := &outerRefs{}
	byKey := op == "=" && len(values) == 1 && expr.RowKey(values[0]) != nil && q.Columns[0].Type.Is(datum.TID)
	left, right := make([]expr.Expr, len(values)), make([]expr.Expr, len(values))
	for i, x := range values {
		t := q.Columns[i].Type
		if x.Type() == datum.Unknown { // an untyped value takes the type of the subquery's column
			var err error
			if x, err = expr.Coerce(x, t.WithMod(-1), expr.Implicit); err != nil {
				return nil, nil, resolve.At(err, list[i])
			}
		}
		column := expr.Expr(expr.NewColumn(i, t, q.Columns[i].Name))
		if byKey {
			var err error
			if x = expr.RowKey(x); err == nil {
				column, err = expr.RowValue(column, x.Type())
			}
			if err != nil {
				return nil, nil, resolve.At(err, n)
			}
		}
		p := b.Optimizer.NewOuterParam(x.Type())
		operands.Params, operands.Args = append(operands.Params, p), append(operands.Args, x)
		left[i], right[i] = p, column
	}
	collations := &b.Exprs.collations
	ofOperands := q.Collations // the derivations of the fields of a row on the left are not kept
	if len(left) == 1 {
		ofOperands = []*derivation{collations.inputs}
	}
	err := cmp.Or(b.Exprs.checkRowOperator(op, left, right), collations.pairwiseKeys(op, left, right, ofOperands, nil))
	if err != nil {
		return nil, nil, resolve.At(err, n)
	}
	var test expr.Expr
	if len(left) == 1 {
		test, err = expr.NewOperator(op, left[0], right[0])
	} else {
		test, err = expr.NewRowCompare(op, left, right)
	}
	if err != nil {
		return nil, nil, resolve.At(err, n)
	}
	if test.Type() != datum.Bool {
		return nil, nil, pgerror.New(pgerror.DatatypeMismatch, "row comparison operator must yield type boolean, not type %s", test.Type()).At(n.Position())
	}
	return test, operands, nil
}

// compareQuery binds (a, b) op (SELECT ...) as a scalar subquery that returns the result of the comparison.
func (b *SubqueryBinder) compareQuery(e *ast.Binary, row *ast.Row, s *ast.Subquery, p *ClauseContext) (expr.Expr, error) {
	values, list, err := b.Exprs.FieldList(row.Args, p)
	if err != nil {
		return nil, err
	}
	q, known, err := b.Query(s.Query, s, p)
	if err != nil {
		return nil, err
	}
	collated := isInequality(e.Op.Name) && slices.ContainsFunc(values, func(x expr.Expr) bool {
		locale, _ := b.Exprs.collations.locale(cmp.Or(b.Exprs.collations.inputs, cmp.Or(q.Collations...)), x)
		return locale != ""
	})
	if !collated && len(known.Params) == 0 && len(values) > 1 && len(values) == len(q.Columns) {
		x, err := b.compareUncorrelated(e.Op.Name, values, &q, known)
		return x, resolve.At(err, e)
	}
	test, operands, err := b.compareColumns(e.Op.Name, values, &q, list, e)
	if err != nil {
		return nil, err
	}
	base := b.Optimizer.NewColumnIDs(len(q.Columns))
	if test, err = expr.MapColumns(test, func(i int) int { return base + i }); err != nil {
		return nil, resolve.At(err, e)
	}
	compared := &logical.Select{From: &logical.Subquery{Base: base, Query: q.Logical}, Output: []logical.Column{{Expr: test}}}
	known.Params, known.Args = append(known.Params, operands.Params...), append(known.Args, operands.Args...)
	x, err := b.SubqueryExpr(logical.SubqueryExpr{Kind: plan.ScalarSubquery, Query: compared}, datum.Bool, known, nil)
	return x, resolve.At(err, e)
}

// compareUncorrelated is compareQuery for an uncorrelated subquery. The subquery's row is computed once as a single
// value, so its fields can be used for key lookups.
func (b *SubqueryBinder) compareUncorrelated(op string, values []expr.Expr, q *BoundQuery, known *outerRefs) (expr.Expr, error) {
	right, err := b.FieldsOfQuery(q, known)
	if err := cmp.Or(err, b.Exprs.checkRowOperator(op, values, right)); err != nil {
		return nil, err
	}
	return expr.NewRowCompare(op, values, right)
}

// FieldsOfQuery evaluates a single-row query as one composite value and returns an expression for each field.
func (b *SubqueryBinder) FieldsOfQuery(q *BoundQuery, known *outerRefs) ([]expr.Expr, error) {
	base := b.Optimizer.NewColumnIDs(len(q.Columns))
	names, fields := make([]string, len(q.Columns)), make([]expr.Expr, len(q.Columns))
	for i, c := range q.Columns {
		names[i], fields[i] = c.Name, expr.NewColumn(base+i, c.Type, c.Name)
	}
	row, err := expr.NewRow(names, fields, datum.Record)
	if err != nil {
		return nil, err
	}
	one := &logical.Select{From: &logical.Subquery{Base: base, Query: q.Logical}, Output: []logical.Column{{Expr: row}}}
	if row, err = b.SubqueryExpr(logical.SubqueryExpr{Kind: plan.ScalarSubquery, Query: one, KeepsLast: true}, datum.Record, known, nil); err != nil {
		return nil, err
	}
	b.MarkRepeated(row)
	values := make([]expr.Expr, len(q.Columns))
	for i, c := range q.Columns {
		if values[i], err = expr.NewField(row, i, c.Name, c.Type); err != nil {
			return nil, err
		}
		b.Exprs.Columns.NoteDomain(values[i], q.Domains.At(i))
	}
	return values, nil
}

// anyAsArray binds left op ANY|ALL (uncorrelated subquery) as a comparison with the array of the subquery's
// results.
func (b *SubqueryBinder) anyAsArray(kind plan.SubqueryKind, op string, left expr.Expr, q *BoundQuery, n ast.Node) (expr.Expr, error) {
	array, err := b.UncorrelatedArray(q.Logical, q.Columns[0].Type)
	if err != nil {
		return nil, resolve.At(err, n)
	}
	x, err := expr.NewAnyAll(left, op, array, kind == plan.AllSubquery)
	return x, resolve.At(err, n)
}

// UncorrelatedArray returns ARRAY(q) for a query without outer references.
func (b *SubqueryBinder) UncorrelatedArray(q *logical.Select, element datum.Type) (expr.Expr, error) {
	t, err := arrayOf(element)
	if err != nil {
		return nil, err
	}
	return b.SubqueryExpr(logical.SubqueryExpr{Kind: plan.ArraySubquery, Query: q}, t, &outerRefs{}, nil)
}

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
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// subqueryBinder binds the subqueries that occur in expressions and registers them with the optimizer.
type subqueryBinder struct {
	ctx       context.Context
	exprs     *ExprBinder
	queries   *queryBinder
	optimizer *core.Planner
}

// query binds a query that is nested in an expression. It also returns the subquery's references to outer queries.
func (b *subqueryBinder) query(s *ast.Select, n ast.Node, p *ClauseContext) (q boundQuery, known *outerRefs, err error) {
	if p.NoSubqueries != nil {
		rejection := *p.NoSubqueries
		return q, nil, rejection.At(n.Position())
	}
	known = &outerRefs{}
	collations := &b.exprs.collations
	outer := collations.inputs
	q, err = b.queries.query(s, nil, &queryLevel{outer: p, refs: known})
	if collations.inputs = outer; len(q.collations) == 1 {
		collations.inputs = collations.combine(outer, q.collations[0].asColumn())
	}
	return q, known, err
}

// subqueryExpr registers a bound subquery with the optimizer and returns the expression for its value.
func (b *subqueryBinder) subqueryExpr(e logical.SubqueryExpr, t datum.Type, known, operands *outerRefs) (expr.Expr, error) {
	e.Params = known.Params
	args := known.Args
	if operands != nil {
		e.Operands = operands.Params
		args = append(args[:len(args):len(args)], operands.Args...)
	}
	x, err := expr.NewSubquery(optimize.AddSubquery(b.optimizer, &e), t, args...)
	x.OnDemand = e.HasEffect // set by AddSubquery
	return x, err
}

// checkSingleColumn fails unless q returns exactly one column.
func checkSingleColumn(q *boundQuery, n ast.Node) error {
	if len(q.columns) != 1 {
		return pgerror.New(pgerror.SyntaxError, "subquery must return only one column").At(n.Position())
	}
	return nil
}

// scalarQuery binds a scalar subquery.
func (b *subqueryBinder) scalarQuery(e *ast.Subquery, p *ClauseContext) (expr.Expr, error) {
	q, known, err := b.query(e.Query, e, p)
	if err != nil {
		return nil, err
	}
	if err := checkSingleColumn(&q, e); err != nil {
		return nil, err
	}
	x, err := b.subqueryExpr(logical.SubqueryExpr{Kind: plan.ScalarSubquery, Query: q.logical}, q.columns[0].Type, known, nil)
	b.exprs.columns.noteDomain(x, q.domains.At(0))
	return x, At(err, e)
}

func (b *subqueryBinder) exists(e *ast.Exists, p *ClauseContext) (expr.Expr, error) {
	q, known, err := b.query(e.Query, e, p)
	if err != nil {
		return nil, err
	}
	x, err := b.subqueryExpr(logical.SubqueryExpr{Kind: plan.ExistsSubquery, Query: q.logical}, datum.Bool, known, nil)
	return x, At(err, e)
}

// arrayQuery binds ARRAY(SELECT ...).
func (b *subqueryBinder) arrayQuery(e *ast.ArraySubquery, p *ClauseContext) (expr.Expr, error) {
	q, known, err := b.query(e.Query, e, p)
	if err != nil {
		return nil, err
	}
	if err := checkSingleColumn(&q, e); err != nil {
		return nil, err
	}
	t, err := arrayOf(q.columns[0].Type)
	if err != nil {
		return nil, At(err, e)
	}
	x, err := b.subqueryExpr(logical.SubqueryExpr{Kind: plan.ArraySubquery, Query: q.logical}, t, known, nil)
	b.exprs.columns.noteDomain(x, b.exprs.names.arrayDomain(q.domains.At(0)))
	return x, At(err, e)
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
func (b *subqueryBinder) anyQuery(kind plan.SubqueryKind, op string, left ast.Expr, s *ast.Select, n ast.Expr, p *ClauseContext) (expr.Expr, error) {
	list := []ast.Expr{left}
	var values []expr.Expr
	var err error
	if row, ok := left.(*ast.Row); ok {
		values, list, err = b.exprs.fieldList(row.Args, p)
	} else {
		values, err = b.exprs.list(list, p)
	}
	if err != nil {
		return nil, err
	}
	q, known, err := b.query(s, n, p)
	if err != nil {
		return nil, err
	}
	if e, ok := n.(*ast.AnyAll); ok && len(values) == 1 && len(q.columns) == 1 {
		if x, err := b.userAnyQuery(e, values[0], q.logical, known); x != nil || err != nil {
			return x, At(err, n)
		}
	}
	if op == "=" && kind == plan.AnySubquery && len(known.Params) == 0 {
		if x := b.queryAsList(values, q.logical); x != nil {
			return x, nil
		}
	}
	single := len(values) == 1 && len(q.columns) == 1 && len(known.Params) == 0
	few := op == "=" && kind == plan.AnySubquery && (q.logical.Limit != nil || len(s.Locking) > 0)
	if single && isInequality(op) { // anyAsArray compares bytes
		locale, _ := b.exprs.collations.locale(b.exprs.collations.inputs, values[0])
		single = locale == ""
	}
	if single && (p.prefersArrays || few) { // an array allows key lookups, so no other rows are read or locked
		return b.anyAsArray(kind, op, values[0], &q, n)
	}
	test, operands, err := b.compareColumns(op, values, &q, list, n)
	if err != nil {
		return nil, err
	}
	x, err := b.subqueryExpr(logical.SubqueryExpr{Kind: kind, Query: q.logical, Test: test}, datum.Bool, known, operands)
	return x, At(err, n)
}

// compareColumns builds a boolean expression that compares each of the given values with the column of q at the same
// position. The expression reads each value through a parameter. The second result lists those parameters and their
// values.
func (b *subqueryBinder) compareColumns(op string, values []expr.Expr, q *boundQuery, list []ast.Expr, n ast.Node) (expr.Expr, *outerRefs, error) {
	switch {
	case len(q.columns) > len(values):
		return nil, nil, pgerror.New(pgerror.SyntaxError, "subquery has too many columns").At(n.Position())
	case len(q.columns) < len(values):
		return nil, nil, pgerror.New(pgerror.SyntaxError, "subquery has too few columns").At(n.Position())
	}
	operands := &outerRefs{}
	byKey := op == "=" && len(values) == 1 && expr.RowKey(values[0]) != nil && q.columns[0].Type.Is(datum.TID)
	left, right := make([]expr.Expr, len(values)), make([]expr.Expr, len(values))
	for i, x := range values {
		t := q.columns[i].Type
		if x.Type() == datum.Unknown { // an untyped value takes the type of the subquery's column
			var err error
			if x, err = expr.Coerce(x, t.WithMod(-1), expr.Implicit); err != nil {
				return nil, nil, At(err, list[i])
			}
		}
		column := expr.Expr(expr.NewColumn(i, t, q.columns[i].Name))
		if byKey {
			var err error
			if x = expr.RowKey(x); err == nil {
				column, err = expr.RowValue(column, x.Type())
			}
			if err != nil {
				return nil, nil, At(err, n)
			}
		}
		p := b.optimizer.NewOuterParam(x.Type())
		operands.Params, operands.Args = append(operands.Params, p), append(operands.Args, x)
		left[i], right[i] = p, column
	}
	collations := &b.exprs.collations
	ofOperands := q.collations // the derivations of the fields of a row on the left are not kept
	if len(left) == 1 {
		ofOperands = []*derivation{collations.inputs}
	}
	err := firstError(b.exprs.checkRowOperator(op, left, right), collations.pairwiseKeys(op, left, right, ofOperands, nil))
	if err != nil {
		return nil, nil, At(err, n)
	}
	var test expr.Expr
	if len(left) == 1 {
		test, err = expr.NewOperator(op, left[0], right[0])
	} else {
		test, err = expr.NewRowCompare(op, left, right)
	}
	if err != nil {
		return nil, nil, At(err, n)
	}
	if test.Type() != datum.Bool {
		return nil, nil, pgerror.New(pgerror.DatatypeMismatch, "row comparison operator must yield type boolean, not type %s", test.Type()).At(n.Position())
	}
	return test, operands, nil
}

// compareQuery binds (a, b) op (SELECT ...) as a scalar subquery that returns the result of the comparison.
func (b *subqueryBinder) compareQuery(e *ast.Binary, row *ast.Row, s *ast.Subquery, p *ClauseContext) (expr.Expr, error) {
	values, list, err := b.exprs.fieldList(row.Args, p)
	if err != nil {
		return nil, err
	}
	q, known, err := b.query(s.Query, s, p)
	if err != nil {
		return nil, err
	}
	collated := isInequality(e.Op.Name) && slices.ContainsFunc(values, func(x expr.Expr) bool {
		locale, _ := b.exprs.collations.locale(cmp.Or(b.exprs.collations.inputs, cmp.Or(q.collations...)), x)
		return locale != ""
	})
	if !collated && len(known.Params) == 0 && len(values) > 1 && len(values) == len(q.columns) {
		x, err := b.compareUncorrelated(e.Op.Name, values, &q, known)
		return x, At(err, e)
	}
	test, operands, err := b.compareColumns(e.Op.Name, values, &q, list, e)
	if err != nil {
		return nil, err
	}
	base := b.optimizer.NewColumnIDs(len(q.columns))
	if test, err = expr.MapColumns(test, func(i int) int { return base + i }); err != nil {
		return nil, At(err, e)
	}
	compared := &logical.Select{From: &logical.Subquery{Base: base, Query: q.logical}, Output: []logical.Column{{Expr: test}}}
	known.Params, known.Args = append(known.Params, operands.Params...), append(known.Args, operands.Args...)
	x, err := b.subqueryExpr(logical.SubqueryExpr{Kind: plan.ScalarSubquery, Query: compared}, datum.Bool, known, nil)
	return x, At(err, e)
}

// compareUncorrelated is compareQuery for an uncorrelated subquery. The subquery's row is computed once as a single
// value, so its fields can be used for key lookups.
func (b *subqueryBinder) compareUncorrelated(op string, values []expr.Expr, q *boundQuery, known *outerRefs) (expr.Expr, error) {
	right, err := b.fieldsOfQuery(q, known)
	if err := firstError(err, b.exprs.checkRowOperator(op, values, right)); err != nil {
		return nil, err
	}
	return expr.NewRowCompare(op, values, right)
}

// fieldsOfQuery evaluates a single-row query as one composite value and returns an expression for each field.
func (b *subqueryBinder) fieldsOfQuery(q *boundQuery, known *outerRefs) ([]expr.Expr, error) {
	base := b.optimizer.NewColumnIDs(len(q.columns))
	names, fields := make([]string, len(q.columns)), make([]expr.Expr, len(q.columns))
	for i, c := range q.columns {
		names[i], fields[i] = c.Name, expr.NewColumn(base+i, c.Type, c.Name)
	}
	row, err := expr.NewRow(names, fields, datum.Record)
	if err != nil {
		return nil, err
	}
	one := &logical.Select{From: &logical.Subquery{Base: base, Query: q.logical}, Output: []logical.Column{{Expr: row}}}
	if row, err = b.subqueryExpr(logical.SubqueryExpr{Kind: plan.ScalarSubquery, Query: one, KeepsLast: true}, datum.Record, known, nil); err != nil {
		return nil, err
	}
	b.markRepeated(row)
	values := make([]expr.Expr, len(q.columns))
	for i, c := range q.columns {
		if values[i], err = expr.NewField(row, i, c.Name, c.Type); err != nil {
			return nil, err
		}
		b.exprs.columns.noteDomain(values[i], q.domains.At(i))
	}
	return values, nil
}

// multiColumnSubquery binds the subquery of SET (a, b) = (SELECT ...) and returns one expression per column.
// Normally each column becomes a scalar subquery of its own, which the optimizer can turn into a join. But if two
// evaluations of the subquery could return different rows, all columns come from a single evaluation that yields a
// composite value.
func (b *subqueryBinder) multiColumnSubquery(e *ast.Subquery, count int, p *ClauseContext, target *writeTarget) ([]expr.Expr, error) {
	q, known, err := b.query(e.Query, e, p)
	if err != nil {
		return nil, err
	}
	if len(q.columns) != count {
		return nil, pgerror.New(pgerror.SyntaxError, "number of columns does not match number of values").At(e.Position())
	}
	repeatable := normalize.Repeatable(b.optimizer, q.logical)
	if !repeatable && len(known.Params) > 0 { // pass the key so that it reruns per row, even with equal arguments
		for _, k := range target.table.PrimaryKey {
			c := &target.table.Columns[k]
			known.Params, known.Args = append(known.Params, b.optimizer.NewOuterParam(c.Type)), append(known.Args, expr.NewColumn(target.base+k, c.Type, c.Name))
		}
	}
	if !repeatable || normalize.DependsOnRowOrder(q.logical) {
		values, err := b.fieldsOfQuery(&q, known)
		return values, At(err, e)
	}
	values := make([]expr.Expr, count)
	for i, c := range q.columns {
		base := b.optimizer.NewColumnIDs(count)
		one := &logical.Select{From: &logical.Subquery{Base: base, Query: q.logical}, Output: []logical.Column{{Expr: expr.NewColumn(base+i, c.Type, c.Name), Name: c.Name}}}
		if values[i], err = b.subqueryExpr(logical.SubqueryExpr{Kind: plan.ScalarSubquery, Query: one}, c.Type, known, nil); err != nil {
			return nil, At(err, e)
		}
		b.exprs.columns.noteDomain(values[i], q.domains.At(i))
	}
	return values, nil
}

// anyAsArray binds left op ANY|ALL (uncorrelated subquery) as a comparison with the array of the subquery's
// results.
func (b *subqueryBinder) anyAsArray(kind plan.SubqueryKind, op string, left expr.Expr, q *boundQuery, n ast.Node) (expr.Expr, error) {
	array, err := b.uncorrelatedArray(q.logical, q.columns[0].Type)
	if err != nil {
		return nil, At(err, n)
	}
	x, err := expr.NewAnyAll(left, op, array, kind == plan.AllSubquery)
	return x, At(err, n)
}

func (b *subqueryBinder) uncorrelatedArray(q *logical.Select, element datum.Type) (expr.Expr, error) {
	t, err := arrayOf(element)
	if err != nil {
		return nil, err
	}
	return b.subqueryExpr(logical.SubqueryExpr{Kind: plan.ArraySubquery, Query: q}, t, &outerRefs{}, nil)
}

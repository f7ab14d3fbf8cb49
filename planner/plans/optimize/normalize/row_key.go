package normalize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ctid is the encoded primary key. A condition on it becomes a condition on the key columns, which lookups and joins
// understand.

// expandRowKeys rewrites the equalities on ctid in a condition that filters rows.
func expandRowKeys(p *core.Planner, x expr.Expr) (expr.Expr, error) {
	switch x := x.(type) {
	case *expr.And:
		return mapTerms(p, x, x.Args, func(x expr.Expr) (expr.Expr, error) { return expandRowKeys(p, x) }, expr.NewAndInterruptible)
	case *expr.Or:
		return mapTerms(p, x, x.Args, func(x expr.Expr) (expr.Expr, error) { return expandRowKeys(p, x) }, expr.NewOrInterruptible)
	case *expr.In:
		if expr.RowKeyColumns(x.Left) != nil && !x.Not {
			array, err := expr.NewArrayOf(p.Folder.Interrupt, datum.TIDArray, x.List...)
			if err != nil {
				return nil, err
			}
			return anyRowKey(x, x.Left, array), nil
		}
	case *expr.AnyAll:
		if expr.RowKey(x.Left) != nil && x.Op == "=" && !x.All {
			return anyRowKey(x, x.Left, x.Array), nil
		}
	case *expr.Call:
		if x.Op == "=" && len(x.Args) == 2 {
			return expandRowKeyEquality(p, x)
		}
	}
	return x, nil
}

// anyRowKey returns "ctid = ANY (array)" in the form that finds rows by key, or else the original condition.
func anyRowKey(original, ctid, array expr.Expr) expr.Expr {
	if x, err := expr.NewAnyAll(ctid, "=", array, false); err == nil {
		return x
	}
	return original // the key's type has no array type
}

func expandRowKeyEquality(p *core.Planner, x *expr.Call) (expr.Expr, error) {
	l, r := x.Args[0], x.Args[1]
	if key := expr.RowKey(expr.DecodedRowKey(r)); key != nil && key.Type().Is(r.Type()) { // a subquery's ctid turned out to be a table's
		return expr.NewOperator("=", l, key)
	}
	if expr.RowKeyColumns(l) == nil {
		l, r = r, l
	}
	columns := expr.RowKeyColumns(l)
	if columns == nil || !IsMovable(r) {
		return x, nil
	}
	values := expr.RowKeyColumns(r)
	if !slices.EqualFunc(columns, values, func(a, b expr.Expr) bool { return a.Type().Is(b.Type()) }) {
		var err error
		if values, err = expr.RowValues(r, TypesOf(columns...)); err != nil {
			return nil, err
		}
	}
	terms := make([]expr.Expr, len(columns))
	for i := range terms {
		var err error
		if terms[i], err = expr.NewOperator("=", columns[i], values[i]); err != nil {
			return nil, err
		}
	}
	return expr.NewAnd(terms...)
}

// RowKeyAccess returns the access path for "ctid = ANY (array)" on a key of several columns, or nil if term is anything
// else. The access path enforces the term.
func RowKeyAccess(t *catalog.Table, term expr.Expr) *plan.Access {
	among, ok := term.(*expr.AnyAll)
	if !ok || among.All || among.Op != "=" || !IsRuntimeConstant(among.Array) {
		return nil
	}
	columns := expr.RowKeyColumns(among.Left)
	if len(columns) != len(t.PrimaryKey) {
		return nil
	}
	arrays, err := expr.RowValues(among.Array, TypesOf(columns...))
	if err != nil {
		return nil
	}
	prefix := make([]plan.KeyValues, len(columns))
	for i, c := range columns {
		at, ok := KeyColumn(t, c)
		if !ok || prefix[at].Array != nil {
			return nil
		}
		prefix[at] = plan.KeyValues{Array: arrays[i], Type: c.Type()}
	}
	return &plan.Access{Table: t, Alternatives: []plan.KeyCondition{{Prefix: prefix, Paired: true}}}
}

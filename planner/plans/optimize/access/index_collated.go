package access

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// servesLookups reports whether x has local entries that are worth considering for the given conditions or sort keys. A
// companion is used only for sort keys, and only if this node computes the same keys as the companion stores.
func servesLookups(t *catalog.Table, x *catalog.Index, exprs []expr.Expr) bool {
	if x.IsCompanion() && (!collatefn.Computes(x.CollationVersion) || !slices.ContainsFunc(exprs, expr.HasSortKey)) {
		return false
	}
	return index.New(t, x) != nil
}

// losesPrefix reports whether the present lookup, which may be nil, matches a prefix of a string whose sort key is in the index
// of l. The matches of LIKE 'p%' are adjacent in the collated order too, so l would read all rows before them.
func losesPrefix(l, present *plan.IndexLookup) bool {
	if present == nil || present.Or != nil || present.Terms != nil {
		return false
	}
	keyName := func(a *plan.Access, i int) string { return a.Table.Columns[a.Table.PrimaryKey[i]].Name }
	for _, alt := range present.Keys.Alternatives {
		isPrefix := slices.ContainsFunc(alt.Range.Lower, func(b plan.Bound) bool { return b.Pattern != plan.NoPattern })
		for i, k := range l.Index.Keys {
			if isPrefix && k.SortKey && keyName(l.Keys, i) == keyName(present.Keys, len(alt.Prefix)) {
				return true
			}
		}
	}
	return false
}

// collatedKey translates expressions over a string into expressions over the column of indexAsTable that stands for its
// stored sort key. The results only choose key ranges and orders, and are never evaluated for a row.
type collatedKey struct {
	expr.CollatedText
	column  expr.Expr
	version string // catalog.Index.CollationVersion
}

// declaredKeyName returns the name that indexAsTable gives to key i of the declared index of a companion.
func declaredKeyName(t *catalog.Table, companion *catalog.Index, i int) string {
	k := t.DeclaredIndex(companion).Keys[i]
	if k.Column >= 0 {
		return t.Columns[k.Column].Name
	}
	return k.Value.Text
}

// translateAll translates conditions or sort keys. It keeps those that it cannot translate.
func (k collatedKey) translateAll(stop expr.Interrupter, list []expr.Expr) []expr.Expr {
	list = slices.Clone(list)
	for i, x := range list {
		if k.isSortKey(x) {
			list[i] = k.column
		} else if translated, err := expr.RewriteInterruptible(stop, x, k.translate); err == nil {
			list[i] = translated
		}
	}
	return list
}

func (k collatedKey) translate(x expr.Expr) (expr.Expr, error) {
	switch x := x.(type) {
	case *expr.IsNull:
		if k.isText(x.Arg) || k.isSortKey(x.Arg) {
			return expr.NewIsNull(k.column, x.Not)
		}
	case *expr.Call:
		if len(x.Args) == 2 && slices.Contains([]string{"=", "<", "<=", ">", ">="}, x.Op) {
			if l, r, ok := k.operands(x.Op, x.Args[0], x.Args[1]); ok {
				return expr.NewOperator(x.Op, l, r)
			}
		}
	case *expr.Between:
		if low, high := k.bound(">=", x.Arg, x.Low), k.bound("<=", x.Arg, x.High); low != nil && high != nil {
			return expr.NewBetween(k.column, low, high, x.Not, x.Symmetric)
		}
	case *expr.In:
		if x.Not || len(x.List) > maxKeysPerAlternative {
			break
		}
		list := make([]expr.Expr, len(x.List))
		for i := range list {
			if list[i] = k.bound("=", x.Left, x.List[i]); list[i] == nil {
				return x, nil
			}
		}
		return expr.NewIn(context.Background(), k.column, list, false)
	case *expr.RowCompare:
		left, right := slices.Clone(x.Left), slices.Clone(x.Right)
		for i := range left {
			left[i], right[i], _ = k.operands(x.Op, left[i], right[i])
		}
		return expr.NewRowCompare(x.Op, left, right)
	}
	return x, nil
}

// operands translates the operands of a comparison. If it does not compare the string with a value, they are unchanged.
func (k collatedKey) operands(op string, l, r expr.Expr) (_, _ expr.Expr, translated bool) {
	if bound := k.bound(op, l, r); bound != nil {
		return k.column, bound, true
	}
	if bound := k.bound(op, r, l); bound != nil {
		return bound, k.column, true
	}
	return l, r, false
}

// bound returns the stored sort key of value if "own op value" restricts the key, and otherwise nil. All collations are
// deterministic, so equal strings have equal sort keys.
func (k collatedKey) bound(op string, own, value expr.Expr) expr.Expr {
	other, sorted := expr.OfSortKey(value)
	switch {
	case !normalize.IsRuntimeConstant(value):
		return nil
	case sorted && other.Locale == k.Locale && k.isSortKey(own):
	case op == "=" && k.isText(own) && value.Type().IsString() && own.Type().Is(datum.Char) == value.Type().Is(datum.Char):
		other = expr.CollatedText{Text: value, Locale: k.Locale}
	default:
		return nil
	}
	key, err := other.IndexKey(k.version)
	if err != nil {
		return nil
	}
	return key
}

func (k collatedKey) isSortKey(x expr.Expr) bool {
	c, ok := expr.OfSortKey(x)
	return ok && c.Locale == k.Locale && k.isText(c.Text)
}

func (k collatedKey) isText(x expr.Expr) bool {
	if column := k.Column(); column >= 0 {
		return x.Type().IsString() && expr.CollatedText{Text: x}.Column() == column
	}
	return normalize.Equivalent(x, k.Text)
}

package core

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// TableExprs returns the encoded expressions in a table's definition.
func TableExprs(t *catalog.Table) (stored [][]byte) {
	for i := range t.Columns {
		stored = append(append(stored, DefaultExprs(t.Columns[i].Default)...), DefaultExprs(t.Columns[i].Generated)...)
	}
	for i := range t.Checks {
		stored = append(stored, t.Checks[i].Expr)
	}
	for i := range t.Indexes {
		stored = append(stored, IndexExprs(&t.Indexes[i])...)
	}
	for _, p := range t.Security.Policies {
		stored = append(stored, ConditionExprs(p.Using, p.Check)...)
	}
	for i := range t.Triggers {
		stored = append(stored, ConditionExprs(t.Triggers[i].When)...)
	}
	return stored
}

// DefaultExprs returns the encoded expressions of a default, which may be nil.
func DefaultExprs(d *catalog.DefaultExpr) [][]byte {
	if d == nil {
		return nil
	}
	return [][]byte{d.Expr}
}

// ConditionExprs returns the encoded expressions of the conditions that are not nil.
func ConditionExprs(list ...*catalog.StoredExpr) (stored [][]byte) {
	for _, c := range list {
		if c != nil {
			stored = append(stored, c.Expr)
		}
	}
	return stored
}

// IndexExprs returns the encoded expressions of the keys and the predicate of an index.
func IndexExprs(x *catalog.Index) [][]byte {
	stored := ConditionExprs(x.Where)
	for _, k := range x.Keys {
		stored = append(stored, ConditionExprs(k.Value)...)
	}
	return stored
}

// AnyExprNode reports whether wanted returns true for any node of the encoded expressions. It stops at the first
// match.
func AnyExprNode(stored [][]byte, wanted func(expr.Expr) bool) bool {
	return slices.ContainsFunc(stored, func(encoded []byte) bool {
		found := false
		if x, err := expr.Decode(encoded); err == nil {
			expr.Walk(x, func(x expr.Expr) bool {
				found = found || wanted(x)
				return !found
			})
		}
		return found
	})
}

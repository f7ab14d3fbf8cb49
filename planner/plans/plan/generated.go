package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// generatedOf returns a table's generated columns with their decoded expressions.
func generatedOf(t *catalog.Table) (list []command.Assignment, err error) {
	for i := range t.Columns {
		if c := &t.Columns[i]; c.Generated != nil && !c.Dropped {
			x, err := expr.Decode(c.Generated.Expr)
			if err != nil {
				return nil, err
			}
			list = append(list, command.Assignment{Column: i, Value: x})
		}
	}
	return list, nil
}

// dependsOnSettings reports whether a generated column can get another value from the same row in another session. Such a
// column is computed again only if one of its inputs is assigned.
func dependsOnSettings(generated command.Assignment) bool {
	return expr.VolatilityOf(generated.Value) != expr.Immutable
}

// generate computes the generated columns of a row.
func generate(t *catalog.Table, list []command.Assignment, env *expr.Env, values []datum.Datum) error {
	env.Row = values
	for _, g := range list {
		v, err := expr.EvalOfTable(uint32(t.OID), g.Value, env)
		if err != nil {
			return err
		}
		values[g.Column] = v
	}
	return nil
}

// IndexValues computes the value columns of indexes (see catalog.Index.ValueColumns).
type IndexValues []command.Assignment

// UnbuiltIndexValues returns the value columns of the given indexes of t that are being built. Rows may lack them.
func UnbuiltIndexValues(t *catalog.Table, indexes []catalog.Index) (list IndexValues, err error) {
	for i := range indexes {
		if !indexes[i].Building {
			continue
		}
		for _, c := range indexes[i].ValueColumns() {
			x, err := expr.Decode(t.Columns[c].Generated.Expr)
			if err != nil {
				return nil, err
			}
			list = append(list, command.Assignment{Column: c, Value: x})
		}
	}
	return list, nil
}

// ImmutableGeneratedValues returns the generated columns of t that do not depend on settings. They include the value
// columns of its indexes.
func ImmutableGeneratedValues(t *catalog.Table) (IndexValues, error) {
	list, err := generatedOf(t)
	return slices.DeleteFunc(list, dependsOnSettings), err
}

// Compute sets the value columns in a row of t, and reports whether any of them had another value. It changes env.Row.
func (list IndexValues) Compute(env *expr.Env, t *catalog.Table, values []datum.Datum) (changed bool, err error) {
	encode := func() (b []byte) {
		for _, s := range list {
			b = datum.AppendDatum(b, values[s.Column])
		}
		return b
	}
	before := encode()
	err = generate(t, list, env, values)
	return !slices.Equal(before, encode()), err
}

// readsAny reports whether x reads any column that set assigns.
func readsAny(x expr.Expr, set []command.Assignment) bool {
	used := map[int]bool{}
	expr.Columns(x, used)
	return slices.ContainsFunc(set, func(s command.Assignment) bool { return used[s.Column] })
}

// WithGenerated returns the given assignments, plus one for each generated column that depends on an assigned
// column. The new values of the assigned columns are substituted into the generation expressions, so partitions need
// no knowledge of generated columns.
func WithGenerated(t *catalog.Table, set []command.Assignment) ([]command.Assignment, error) {
	list, err := generatedOf(t)
	if err != nil {
		return nil, err
	}
	out := slices.Clip(set)
	for _, g := range list {
		if !readsAny(g.Value, set) {
			continue
		}
		value, err := expr.Rewrite(g.Value, func(e expr.Expr) (expr.Expr, error) {
			if c, ok := e.(*expr.Column); ok {
				if at := slices.IndexFunc(set, func(s command.Assignment) bool { return s.Column == c.Index }); at >= 0 {
					return set[at].Value, nil
				}
			}
			return e, nil
		})
		if err != nil {
			return nil, err
		}
		out = append(out, command.Assignment{Column: g.Column, Value: value})
	}
	return out, nil
}

// AffectedGeneratedColumns returns the generated columns that depend on any of the assigned columns.
func AffectedGeneratedColumns(t *catalog.Table, set []command.Assignment) (columns []int, err error) {
	list, err := generatedOf(t)
	for _, g := range list {
		if readsAny(g.Value, set) {
			columns = append(columns, g.Column)
		}
	}
	return columns, err
}

// AffectsGeneratedKey reports whether a generated primary key column depends on any of the assigned columns.
func AffectsGeneratedKey(t *catalog.Table, set []command.Assignment) (bool, error) {
	columns, err := AffectedGeneratedColumns(t, set)
	return slices.ContainsFunc(columns, func(c int) bool { return slices.Contains(t.PrimaryKey, c) }), err
}

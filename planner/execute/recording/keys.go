package recording

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

const (
	// maxValueBytes limits the size of a key value. Larger ones are omitted.
	maxValueBytes = 512
	// maxAlternatives limits the alternatives of a search. It exceeds the capacity of a sample, which is then marked as
	// truncated.
	maxAlternatives = 4 * maxSampledAccesses
)

// isKeyColumn reports whether a column is part of the table's storage key, of a unique or global index, or of a foreign
// key.
func isKeyColumn(t *catalog.Table, column int) bool {
	if slices.Contains(t.PrimaryKey, column) {
		return true
	}
	for i := range t.ForeignKeys {
		if slices.Contains(t.ForeignKeys[i].Columns, column) {
			return true
		}
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Global() && slices.Contains(x.Reads, column) {
			return true
		}
	}
	return false
}

// keyList builds workload.Access.Keys. The first value of each column wins.
type keyList struct {
	table  *catalog.Table
	values []workload.ColumnValue
}

func (l *keyList) has(column int) bool {
	return slices.ContainsFunc(l.values, func(v workload.ColumnValue) bool { return v.Column == column })
}

func (l *keyList) add(column int, v datum.Datum) {
	if !l.has(column) {
		if value, ok := keyValue(l.table, column, v); ok {
			l.values = append(l.values, value)
		}
	}
}

func (l *keyList) addAll(values []workload.ColumnValue) {
	for _, v := range values {
		if !l.has(v.Column) {
			l.values = append(l.values, v)
		}
	}
}

// addWithheld lists the columns that are in no key, without their values.
func (l *keyList) addWithheld(columns []int) {
	for _, c := range columns {
		if c >= 0 && c < len(l.table.Columns) && !isKeyColumn(l.table, c) && !l.has(c) {
			l.values = append(l.values, workload.ColumnValue{Column: c})
		}
	}
}

// keyValue encodes a value in the type of its column. It returns false if the value does not belong in Access.Keys.
func keyValue(t *catalog.Table, column int, v datum.Datum) (workload.ColumnValue, bool) {
	if v.IsNull() || column < 0 || column >= len(t.Columns) || !isKeyColumn(t, column) || datum.TupleBytes([]datum.Datum{v}) > maxValueBytes {
		return workload.ColumnValue{}, false
	}
	v, exact := plan.ConvertExact(v, t.Columns[column].Type)
	if !exact {
		return workload.ColumnValue{}, false
	}
	return workload.ColumnValue{Column: column, Value: datum.AppendDatum(nil, v)}, true
}

// nextFixedValue decodes the key column that follows a prefix of span.Start, and returns the prefix that includes this
// column. An empty prefix selects the first column. ok is false unless all keys in the span have the same value.
func nextFixedValue(span command.Span, prefix object.ID, typ datum.Type) (v datum.Datum, longer object.ID, ok bool) {
	if span.Start == "" || span.End == "" {
		return v, "", false
	}
	rest := span.Start.Key()
	if prefix != "" {
		rest = string(span.Start[len(prefix):])
	}
	if rest == "" {
		return v, "", false
	}
	v, after, err := datum.DecodeKeyPart([]byte(rest), typ)
	if err != nil {
		return v, "", false
	}
	longer = span.Start[:len(span.Start)-len(after)]
	end := datum.PrefixEnd([]byte(longer))
	return v, longer, end != nil && span.End <= object.ID(end)
}

// indexValues returns the key values that all entries in a range of a local index share.
func indexValues(t *catalog.Table, span command.Span) []workload.ColumnValue {
	keys := keyList{table: t}
	eachIndexValue(t, span, keys.add)
	return keys.values
}

// indexColumns returns the columns that have the same value in all ranges of a lookup, which may be nil.
func indexColumns(t *catalog.Table, lookup *command.IndexLookup) (columns []int) {
	if lookup != nil && len(lookup.Spans) > 0 {
		whole := command.Span{Start: lookup.Spans[0].Start, End: lookup.Spans[len(lookup.Spans)-1].End}
		eachIndexValue(t, whole, func(column int, v datum.Datum) {
			if !v.IsNull() {
				columns = append(columns, column)
			}
		})
	}
	return columns
}

// eachIndexValue visits the values that all entries in a range of a local index share. The column of an expression is -1.
func eachIndexValue(t *catalog.Table, span command.Span, visit func(column int, v datum.Datum)) {
	var parts []catalog.IndexKey
	if at := slices.IndexFunc(t.Indexes, func(x catalog.Index) bool { return object.TableID(x.OID) == span.Start.Table() }); at >= 0 {
		parts = t.Indexes[at].Keys
	} else if span.Start.Table() == t.ID {
		for _, c := range t.PrimaryKey {
			parts = append(parts, catalog.IndexKey{Column: c, Type: t.Columns[c].Type})
		}
	}
	prefix := object.ID("")
	for _, part := range parts {
		v, longer, ok := nextFixedValue(span, prefix, part.Type)
		if !ok {
			break
		}
		prefix = longer
		visit(part.Column, v)
	}
}

// conditions holds the key values that a filter requires.
type conditions struct {
	fixed []workload.ColumnValue // from equalities
	oneOf []workload.ColumnValue // the alternatives of the first IN list or = ANY
	// equated lists all columns that must equal a constant, including those that are in no key.
	equated []int
}

// conditionsOf examines the conjuncts of a filter, which may be nil.
func conditionsOf(filter expr.Expr, t *catalog.Table, env *expr.Env) (c conditions) {
	terms := []expr.Expr{filter}
	if and, ok := filter.(*expr.And); ok {
		terms = and.Args
	}
	for _, term := range terms {
		switch x := term.(type) {
		case *expr.Call:
			if x.Op == "=" && len(x.Args) == 2 {
				c.fixed = append(c.fixed, comparedValues(t, x.Args[0], x.Args[1:], env)...)
				c.fixed = append(c.fixed, comparedValues(t, x.Args[1], x.Args[:1], env)...)
				for i, arg := range x.Args {
					if column, ok := columnOf(arg); ok && !expr.HasColumns(x.Args[1-i]) {
						c.equated = append(c.equated, column)
					}
				}
			}
		case *expr.In:
			if !x.Not && c.oneOf == nil {
				c.oneOf = comparedValues(t, x.Left, x.List, env)
			}
		case *expr.AnyAll:
			if x.Op != "=" || x.All || c.oneOf != nil {
				continue
			}
			if array, ok := constantValue(x.Array, env); ok && !array.IsNull() {
				elems := array.Array().Elems
				list := make([]expr.Expr, min(len(elems), maxAlternatives))
				for i := range list {
					list[i] = expr.NewConst(elems[i], x.Left.Type())
				}
				c.oneOf = comparedValues(t, x.Left, list, env)
			}
		}
	}
	return c
}

// comparedValues returns the values of a list to which a key column is compared. It returns nil unless left is a key
// column and all elements are constant.
func comparedValues(t *catalog.Table, left expr.Expr, list []expr.Expr, env *expr.Env) (values []workload.ColumnValue) {
	column, ok := columnOf(left)
	if !ok || column >= len(t.Columns) || !isKeyColumn(t, column) {
		return nil
	}
	for _, x := range list[:min(len(list), maxAlternatives)] {
		v, ok := constantValue(x, env)
		if !ok || !plan.Comparable(t.Columns[column].Type, x.Type()) {
			return nil
		}
		if value, ok := keyValue(t, column, v); ok {
			values = append(values, value)
		}
	}
	return values
}

// columnOf returns the column that an expression consists of, apart from implicit casts.
func columnOf(x expr.Expr) (column int, ok bool) {
	for {
		switch e := x.(type) {
		case *expr.Column:
			return e.Index, true
		case *expr.Cast:
			if e.Context != expr.Implicit {
				return 0, false
			}
			x = e.Arg
		default:
			return 0, false
		}
	}
}

// constantValue evaluates an expression if it does not depend on the row, is cheap and has no side effects.
func constantValue(x expr.Expr, env *expr.Env) (datum.Datum, bool) {
	inner := x
	if cast, ok := x.(*expr.Cast); ok {
		inner = cast.Arg
	}
	switch inner.(type) {
	case *expr.Const, *expr.Param:
	default:
		if _, cheap := expr.BoundedCost(x); !cheap || expr.HasColumns(x) {
			return datum.Null, false
		}
	}
	if expr.VolatilityOf(x) != expr.Immutable {
		return datum.Null, false
	}
	v, err := x.Eval(env)
	return v, err == nil
}

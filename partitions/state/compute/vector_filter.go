package compute

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// FilterConjunct is one AND term of a filter. It is evaluated for a whole batch of rows before the next term is.
type FilterConjunct struct {
	expr    expr.Expr
	columns []int
	kind    conjunctKind
	// less, equal and greater are the comparison results for which the conjunct is true.
	less, equal, greater bool
}

type conjunctKind uint8

const (
	generalConjunct  conjunctKind = iota
	singleColumnTest              // depends on the value of one column
	columnBoundTest               // tests whether a column is less or greater than a value
	columnPairTest                // compares two columns
)

// maxConjuncts limits the number of terms that a filter is split into, because splitting cannot be interrupted.
const maxConjuncts = 1024

// splitConjuncts splits a filter into its AND terms. A volatile filter is not split.
func splitConjuncts(filter expr.Expr, volatile bool) (all []FilterConjunct) {
	if filter == nil {
		return nil
	}
	parts := []expr.Expr{filter}
	if and, ok := filter.(*expr.And); ok && !volatile && len(and.Args) <= maxConjuncts {
		parts = and.Args
	}
	for _, x := range parts {
		used := make(map[int]bool)
		expr.Columns(x, used)
		c := FilterConjunct{expr: x, columns: slices.Collect(maps.Keys(used))}
		if !volatile {
			c.classify()
		}
		all = append(all, c)
	}
	return all
}

func (c *FilterConjunct) classify() {
	if len(c.columns) == 1 {
		c.kind = singleColumnTest
	}
	call, ok := c.expr.(*expr.Call)
	if !ok || len(call.Args) != 2 || call.Fn.Volatility != expr.Immutable { // local times do not sort like their instants
		return
	}
	c.less = call.Op == "<" || call.Op == "<=" || call.Op == "<>"
	c.equal = call.Op == "<=" || call.Op == "=" || call.Op == ">="
	c.greater = call.Op == ">" || call.Op == ">=" || call.Op == "<>"
	left, leftPlain := call.Args[0].(*expr.Column)
	right, rightPlain := call.Args[1].(*expr.Column)
	switch {
	case leftPlain && rightPlain && (c.less || c.equal || c.greater):
		c.kind, c.columns = columnPairTest, []int{left.Index, right.Index}
	case c.less != c.greater && (leftPlain && !expr.HasColumns(call.Args[1]) || rightPlain && !expr.HasColumns(call.Args[0])):
		c.kind = columnBoundTest
	}
}

// Select evaluates the conditions on count rows of column vectors and returns the indexes of the rows that satisfy
// all of them. The result is valid until the next call.
func (w *Evaluator) Select(conditions []FilterConjunct, columns []*datum.ColumnVector, count int) (rows []uint16, err error) {
	w.selected = slices.Grow(w.selected[:0], count)[:count]
	rows = w.selected
	for i := range rows {
		rows[i] = uint16(i)
	}
	for i := 0; i < len(conditions) && len(rows) > 0 && err == nil; i++ {
		if err = w.Env.Spend(int64(len(rows))); err == nil {
			rows, err = w.filter(&conditions[i], columns, rows)
		}
	}
	return rows, err
}

func (w *Evaluator) filter(c *FilterConjunct, columns []*datum.ColumnVector, rows []uint16) ([]uint16, error) {
	test := func() (bool, error) { return w.Holds(c.expr) }
	switch c.kind {
	case singleColumnTest:
		return columns[c.columns[0]].Filter(rows, &w.Row[c.columns[0]], test)
	case columnBoundTest:
		return columns[c.columns[0]].FilterBound(rows, &w.Row[c.columns[0]], test)
	case columnPairTest:
		if kept, ok := columns[c.columns[0]].FilterPairs(rows, columns[c.columns[1]], c.less, c.equal, c.greater); ok {
			return kept, nil
		}
	}
	kept := rows[:0]
	for _, row := range rows {
		for _, column := range c.columns {
			columns[column].Load(int(row), &w.Row[column])
		}
		if ok, err := test(); err != nil {
			return nil, err
		} else if ok {
			kept = append(kept, row)
		}
	}
	return kept, nil
}

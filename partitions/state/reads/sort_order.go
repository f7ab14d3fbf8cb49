package reads

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
)

// presortedTerms returns the number of leading ORDER BY terms that scanning in key order already satisfies. Primary
// key columns that are constant in the read may be skipped.
func (q *Query) presortedTerms() int {
	if len(q.prog.OrderBy) == 0 || q.prog.KeyOrder || len(q.prog.Joins)+len(q.prog.Aggregates)+len(q.prog.GroupBy) > 0 || len(q.spans) == 0 {
		return 0
	}
	fixed := q.rangeScan().fixedKeys()
	next := fixed
	for i, o := range q.prog.OrderBy {
		column, ok := q.prog.Project[o.Column].(*expr.Column)
		if !ok {
			return i
		}
		at := slices.Index(q.t.Desc.PrimaryKey, column.Index)
		switch {
		case at >= 0 && at < fixed:
		case at == next && o.Descending == q.read.Reverse:
			next++
		default:
			return i
		}
	}
	return len(q.prog.OrderBy)
}

package search

import (
	"slices"

	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxHashedReferenceRows limits the size of a reference table that partitions join on columns other than its primary
// key. Each partition reads its whole copy for such a join.
const maxHashedReferenceRows = 10_000

// isReferenceTable reports whether a join item is a single reference table.
func isReferenceTable(n transform.Node) bool {
	l := onlyTable(n)
	return l != nil && l.Rel.(*logical.Table).Table.Placement.Replicated
}

// referenceJoinsPay reports whether the partitions should join their copies of reference tables. If not, this node joins
// the tables, and still reads only one copy.
//
// A pushed-down join always starts from its first table. If it only joins reference tables and must scan that table
// completely, a condition on a reference table or a LIMIT may allow a much cheaper plan.
func (c *colocatedJoin) referenceJoinsPay(scan *plan.Scan, q *logical.Select) bool {
	joined := c.tables[1:]
	if slices.ContainsFunc(joined, func(t colocatedTable) bool {
		return t.table.Placement.Replicated && (len(t.join.Left) == 0 || t.join.Keys == 0 && estimate.TableRows(c.Planner, t.table) > maxHashedReferenceRows)
	}) {
		return false
	}
	a := scan.Access
	if !a.All || a.Lookup != nil || a.Entries != nil || slices.ContainsFunc(joined, func(t colocatedTable) bool { return t.table.Grouped() }) {
		return true
	}
	return q.Limit == nil && !slices.ContainsFunc(joined, func(t colocatedTable) bool { return len(t.Conds) > 0 })
}

// readsSystemColumnsOfCopy reports whether a pushed-down join would use system columns of a reference table. They differ
// between the copies.
func (c *colocatedJoin) readsSystemColumnsOfCopy(scan *plan.Scan) bool {
	return slices.ContainsFunc(c.tables, func(t colocatedTable) bool {
		return t.table.Placement.Replicated && scan.Program.ReadsSystemColumns(t.table, t.base)
	})
}

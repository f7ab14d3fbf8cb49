package command

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// PushdownExpr holds the expressions that a partition evaluates for each object of a Read or a Write: filter,
// assignments, projection, aggregates and joins. Column indexes refer to the table's columns, followed by
// catalog.SystemColumns.
//
// The encoding depends only on the statement's text, because values that vary between executions are in
// EvalContext.Params. Partitions can therefore cache the decoded form, keyed by the encoding.
type PushdownExpr struct {
	// Filter selects the objects. If it is nil, all objects qualify.
	Filter expr.Expr
	// Set computes new column values. For an Update, its input is the existing row. For a Create with
	// ConflictUpdates, its input is the existing row followed by the proposed row (EXCLUDED), which starts at index
	// len(columns)+len(catalog.SystemColumns).
	Set []Assignment
	// ConflictFilter is the WHERE clause of ON CONFLICT DO UPDATE. Its input is the same pair of rows as for Set.
	ConflictFilter expr.Expr
	// Checks holds the conditions that row-level security, views and domains impose. A check with Existing set applies to
	// the row that ON CONFLICT DO UPDATE would change. The others apply to the updated row. Rows of an INSERT are
	// checked before they are sent.
	Checks []RowCheck
	// LeaderOnly requires the leader to evaluate the expressions before it proposes the command, however cheap they
	// are. Replicas must not evaluate them while applying a log entry. It is set if they contain row-level security
	// conditions.
	LeaderOnly bool
	// Project computes the rows that a Read or a RETURNING clause returns. For RETURNING, its input is the written
	// row, or the old row for a Delete. The written row is followed by the previous row, at the same offset as
	// EXCLUDED in Set, or by NULLs if there was none. If Project is empty, a Read returns rows without columns.
	Project []expr.Expr
	// GroupBy and Aggregates make a Read return one row per GROUP BY group. The row holds the GroupBy values,
	// followed by the partial state of each aggregate (Aggregate.PartialWidth columns each). The caller merges the
	// partial states. If both are empty, the read does not aggregate.
	GroupBy    []expr.Expr
	Aggregates []*expr.Aggregate
	// OrderBy sorts the result of a Read by columns of Project. KeyOrder means that this is the primary key order,
	// or its reverse if Read.Reverse is set, so rows can be streamed without sorting. If KeyOrder is false, a
	// partition only sorts if the read has a Limit.
	OrderBy  []SortKey
	KeyOrder bool
	// Distinct removes duplicate result rows within each chunk. The caller must still remove duplicates across
	// chunks.
	Distinct bool
	// Joins makes a Read join each object that passes Filter with other tables, in order. Each table's columns are
	// appended to the row.
	Joins []Join
}

// Reads returns the columns that Filter, Project, GroupBy, Joins and Aggregates refer to.
func (p *PushdownExpr) Reads() datum.ColumnSet {
	used := make(map[int]bool)
	p.eachReadExpr(func(e expr.Expr) { expr.Columns(e, used) })
	return datum.ColumnSetOf(used)
}

// AddLabels adds the enums in all expressions of p to a set.
func (p *PushdownExpr) AddLabels(set *catalog.LabelSet) {
	p.eachReadExpr(set.AddExpr)
	set.AddExpr(p.ConflictFilter)
	for _, s := range p.Set {
		set.AddExpr(s.Value)
	}
	for _, c := range p.Checks {
		set.AddExpr(c.Cond)
	}
}

func (p *PushdownExpr) eachReadExpr(visit func(expr.Expr)) {
	refer := func(list ...expr.Expr) {
		for _, e := range list {
			if e != nil {
				visit(e)
			}
		}
	}
	refer(p.Filter)
	refer(p.Project...)
	refer(p.GroupBy...)
	for i := range p.Joins {
		j := &p.Joins[i]
		refer(j.Filter, j.Cond, j.Where)
		refer(j.Left...)
		refer(j.Right...)
	}
	for _, a := range p.Aggregates {
		refer(a.Exprs()...)
	}
}

// ReadsSystemColumns reports whether Reads includes a system column of t, whose columns start at position base.
func (p *PushdownExpr) ReadsSystemColumns(t *catalog.Table, base int) bool {
	used := p.Reads()
	for i := range catalog.SystemColumns {
		if used.Has(base + len(t.Columns) + i) {
			return true
		}
	}
	return false
}

// Assignment sets a column of the table.
type Assignment struct {
	Column int
	Value  expr.Expr
}

// SortKey is one ORDER BY key.
type SortKey struct {
	Column     int // index into PushdownExpr.Project
	Descending bool
	NullsFirst bool
}

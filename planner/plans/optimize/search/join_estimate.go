package search

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// estimateRows estimates the number of rows that a join tree node produces.
func (j *joinPlanner) estimateRows(n transform.Node) float64 {
	switch n := n.(type) {
	case *transform.Leaf:
		if n.RowsStamp != len(n.Conds)+1 { // conditions are never removed, so their count identifies them
			n.RowsStamp, n.Rows = len(n.Conds)+1, j.leafRows(n)
			if n.TopN != nil {
				n.Rows = min(n.Rows, n.TopN.Rows)
			}
		}
		return n.Rows
	case *transform.InnerJoin:
		rows := 1.0
		for _, item := range n.Items {
			rows *= j.estimateRows(item)
		}
		return max(rows*j.joinSelectivity(n.Conds), 1)
	case *transform.OuterJoin:
		return j.joinedRows(n.Kind, j.estimateRows(n.Left), j.estimateRows(n.Right), n.On)
	}
	return estimate.DefaultRelationRows
}

func (j *joinPlanner) leafRows(l *transform.Leaf) float64 {
	if normalize.CatalogOf(l.Rel) != nil {
		return j.catalogRows(l)
	}
	t, ok := l.Rel.(*logical.Table)
	if !ok {
		return max(j.relationRows(l.Rel)*estimate.DefaultSelectivity(l.Conds), 1)
	}
	e, rows := access.NewEstimator(j.Planner, t.Table), 0.0
	// The statistics say little about values from an outer row, but an access path that uses them is selective.
	correlated := slices.ContainsFunc(l.Conds, func(c normalize.Condition) bool { return normalize.HasOuterParam(c.Expr) })
	if e.Stats != nil {
		if rows = max(estimate.MatchingRows(j.Planner, t, e.Stats, l.Conds), 1); !correlated {
			return rows
		}
	}
	where, err := normalize.AllOf(j.Planner, l.Conds)
	if err != nil {
		return estimate.DefaultRelationRows
	}
	scan, err := j.scanOf(t, where)
	if err != nil {
		return estimate.DefaultRelationRows
	}
	if e.Stats == nil {
		rows, e.Optimistic = estimate.EstimateScanRows(j.Planner, scan), j.optimistic
	}
	if correlated || e.Optimistic {
		rows = min(rows, max(e.Access(scan.Access), 1))
	}
	if share := j.reportedShare(t); share < 1 {
		rows = min(rows, max(rows*share, estimate.MinReportedRows))
	}
	return rows
}

// assumeSelectiveKeys lowers the estimates for tables that have no statistics and are searched by key, so that their rows
// drive lookups. If that guess is wrong, the lookups switch to a full scan. The opposite mistake would never be corrected.
// It must follow chooseDriver, for which a high estimate is safer.
func (j *joinPlanner) assumeSelectiveKeys() {
	j.optimistic = len(j.Leaves) > 1
	for _, l := range j.Leaves {
		if t := transform.TableOf(l); j.optimistic && (t == nil || estimate.Statistics(j.Planner, t.Table) == nil) {
			l.RowsStamp = 0
		}
	}
}

// reportedShare returns the reported size of a small table without statistics, as a fraction of the estimate.MinTableRows that
// estimate.TableRows assumes. Such a table should look up its matches in a large table, although it may grow, because
// the lookups then give way to a full scan. The result is 1 for other tables, and if the query reads no large table.
func (j *joinPlanner) reportedShare(t *logical.Table) float64 {
	p := j.Planner
	if t == nil || len(j.Leaves) < 2 || estimate.Statistics(p, t.Table) != nil {
		return 1
	}
	rows, known := estimate.ReportedRows(p, t.Table)
	if !known || rows == 0 || rows >= estimate.MinTableRows { // a table that was just loaded may be reported as empty
		return 1
	}
	if !slices.ContainsFunc(j.Leaves[:min(len(j.Leaves), transform.MaxReorderedRelations)], func(l *transform.Leaf) bool { return estimate.ReadsLargeTable(p, l.Rel) }) {
		return 1
	}
	p.UsesStatistics = true
	return float64(rows) / estimate.MinTableRows
}

// relationRows estimates the number of rows of a relation that is not a table.
func (j *joinPlanner) relationRows(r logical.Relation) float64 {
	switch r := r.(type) {
	case *logical.ComputedRows:
		return estimate.ComputedRows(j.Planner, r.Stage)
	case *logical.Subquery:
		if len(r.Params) > 0 {
			return j.queryRows(r.Query)
		}
		return j.memoizedRows(r.Query, j.nestedRows)
	case *logical.SetOperation:
		return j.memoizedRows(r.Left, j.nestedRows) + j.memoizedRows(r.Right, j.nestedRows)
	case *logical.Windows:
		return j.queryRows(r.Query)
	case *logical.WithScope:
		return j.queryRows(r.Query)
	case *logical.CTEReference:
		switch w := r.With; {
		case r.Working: // a low estimate is safer, because a full scan would be repeated in each iteration
			return min(j.memoizedRows(w.Base, j.queryRows), estimate.DefaultArrayRows)
		case w.Query != nil:
			return j.memoizedRows(w.Query, j.nestedRows)
		case w.Base != nil:
			return max(j.memoizedRows(w.Base, j.queryRows), estimate.DefaultArrayRows)
		}
	}
	return estimate.DefaultRelationRows
}

// memoizedRows caches the estimate of a nested query. Without the cache, a chain of WITH queries that each reference the previous
// one twice would take exponential time, and a chain of set operations quadratic time.
func (j *joinPlanner) memoizedRows(q *logical.Select, estimate func(*logical.Select) float64) float64 {
	p := j.Planner
	rows, known := p.RowEstimates[q]
	if !known {
		rows = min(estimate(q), math.MaxInt64)
		if p.RowEstimates == nil {
			p.RowEstimates = make(map[*logical.Select]float64)
		}
		p.RowEstimates[q] = rows
	}
	return rows
}

// nestedRows is queryRows for a subquery in FROM, a WITH query or an input of a set operation. It uses plannedRows if the
// estimate may decide a join.
func (j *joinPlanner) nestedRows(q *logical.Select) float64 {
	if len(j.Leaves) < 2 {
		return j.queryRows(q)
	}
	return j.plannedRows(q)
}

// plannedRows is like queryRows, but plans a query that has joins on trial.
func (j *joinPlanner) plannedRows(q *logical.Select) float64 {
	_, joins := q.From.(*logical.Join)
	joins = joins || expr.HasSubquery(q.Where)
	if !joins || q.Grouped && len(q.Groups) == 0 || q.Limit != nil || !j.Planner.MayTryPlans() {
		return j.queryRows(q)
	}
	t, err := tryPlan(j.Planner, func() (*subplan, error) {
		stage, err := Query(j.Planner, q)
		return &subplan{stage: stage}, err
	})
	if err != nil { // the error recurs when the query is planned
		return j.queryRows(q)
	}
	return max(t.rows, 1)
}

// queryRows estimates the number of rows that a query returns.
func (j *joinPlanner) queryRows(q *logical.Select) float64 {
	var rows float64
	if t, ok := q.From.(*logical.Table); ok {
		l := &transform.Leaf{Rel: t}
		if q.Where != nil {
			l.Conds = []normalize.Condition{{Expr: q.Where}}
		}
		rows = j.leafRows(l)
	} else if rows = j.relationRows(q.From); q.Where != nil {
		rows *= plan.Selectivity(q.Where)
	}
	if q.Grouped && len(q.Groups) == 0 {
		rows = 1
	}
	if q.Limit != nil && q.Limit.Count != nil {
		rows = min(rows, estimate.LimitRows(j.Planner, &plan.Limit{Count: q.Limit.Count}))
	}
	return max(rows, 1)
}

// joinedRows estimates the number of rows that a join returns.
func (j *joinPlanner) joinedRows(kind plan.JoinKind, left, right float64, on []normalize.Condition) float64 {
	rows := left * right * j.joinSelectivity(on)
	switch kind {
	case plan.SemiJoin:
		return max(min(rows, left/2), 1)
	case plan.AntiJoin:
		return max(left-rows, left/2)
	case plan.LeftJoin:
		return max(rows, left)
	case plan.FullJoin:
		return max(rows, left, right)
	}
	return max(rows, 1)
}

// joinSelectivity estimates the fraction of row pairs that satisfy the join conditions.
func (j *joinPlanner) joinSelectivity(on []normalize.Condition) float64 {
	selectivity := 1.0
	var equal []columnEquality
	var others []expr.Expr
	for _, c := range on {
		if j.Planner.CheckCancelled() != nil { // if cancelled, the next planning step fails
			break
		}
		if c.Relations.Empty() {
			continue
		}
		e, ok := j.asColumnEquality(c)
		if !ok {
			others = append(others, c.Expr)
			continue
		}
		i := slices.IndexFunc(equal, func(o columnEquality) bool { return o.left == e.left && o.right == e.right })
		if i < 0 {
			equal = append(equal, e)
			continue
		}
		equal[i].leftColumns = append(equal[i].leftColumns, e.leftColumns...)
		equal[i].rightColumns = append(equal[i].rightColumns, e.rightColumns...)
	}
	for _, e := range equal {
		selectivity *= j.equalityJoinSelectivity(e)
	}
	return estimate.DistortShare(j.Planner, selectivity*j.otherJoinSelectivity(others))
}

// columnEquality holds equalities between the columns of two relations. The relation with the lower number is on
// the left. A column index is -1 if the operand is not a column of a stored table or a system catalog.
type columnEquality struct {
	left, right               *transform.Leaf
	leftColumns, rightColumns []int
}

func (j *joinPlanner) asColumnEquality(c normalize.Condition) (e columnEquality, ok bool) {
	call, isCall := c.Expr.(*expr.Call)
	if !isCall || call.Op != "=" || len(call.Args) != 2 {
		return e, false
	}
	side := func(x expr.Expr) (*transform.Leaf, int) {
		own := -1
		if cast, ok := x.(*expr.Cast); ok {
			x = cast.Arg
		}
		if column, ok := x.(*expr.Column); ok {
			l := j.LeafOf(column.Index)
			if l == nil {
				return nil, -1
			}
			if t, ok := l.Rel.(*logical.Table); ok && column.Index-t.Base < len(t.Table.Columns) {
				own = column.Index - t.Base
			} else if normalize.CatalogOf(l.Rel) != nil {
				own = column.Index - l.Rel.(*logical.ComputedRows).Base
			}
			return l, own
		}
		if of := j.Condition(x).Relations; !of.Empty() {
			return j.Leaves[of.First()], own
		}
		return nil, own
	}
	l, lc := side(call.Args[0])
	r, rc := side(call.Args[1])
	if l == nil || r == nil || l == r {
		return e, false
	}
	if l.Number > r.Number {
		l, lc, r, rc = r, rc, l, lc
	}
	return columnEquality{l, r, []int{lc}, []int{rc}}, true
}

// distinctValues estimates the number of distinct value combinations in the given columns of a relation.
func (j *joinPlanner) distinctValues(l *transform.Leaf, columns []int) float64 {
	if t := normalize.CatalogOf(l.Rel); t != nil {
		return catalogDistinctValues(t, columns)
	}
	t, ok := l.Rel.(*logical.Table)
	if q, sub := l.Rel.(*logical.Subquery); sub && q.Query.Grouped {
		return j.estimateRows(l)
	}
	if !ok {
		return min(j.estimateRows(l), estimate.DefaultRelationRows)
	}
	rows := estimate.TableRows(j.Planner, t.Table)
	if estimate.CoversUniqueKey(t.Table, columns) {
		return rows
	}
	s := estimate.Statistics(j.Planner, t.Table)
	values := 1.0
	for _, c := range columns {
		if s != nil && c >= 0 {
			values *= max(s.Columns[c].Distinct, 1)
		} else {
			values *= statistics.DefaultDistinct
		}
	}
	return min(values, rows)
}

// recordScanEstimate records the rows of a scan of t with the condition where, which may be nil, if t has statistics.
func recordScanEstimate(p *core.Planner, scan *plan.Scan, t *logical.Table, where expr.Expr) {
	if p.Estimates == nil {
		return
	}
	e := access.NewEstimator(p, scan.Table)
	if e.Stats == nil {
		return
	}
	var conds []normalize.Condition
	if where != nil {
		conds = []normalize.Condition{{Expr: where}}
	}
	rows := estimate.MatchingRows(p, &logical.Table{Table: t.Table, RowSecurityFilter: t.RowSecurityFilter}, e.Stats, conds)
	if normalize.HasOuterParam(where) {
		rows = min(rows, e.Access(scan.Access))
	}
	estimate.RecordEstimate(p, scan, rows)
}

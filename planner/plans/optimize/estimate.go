package optimize

import (
	"cmp"
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

const (
	// defaultRelationRows is the assumed row count of a relation about which nothing is known.
	defaultRelationRows = 1000
	// defaultArrayRows is the assumed number of elements of an array. If there are many more, a lookup join switches to
	// a full scan.
	defaultArrayRows = 100
	// defaultTimeSeriesRows is the assumed length of a generate_series over timestamps. It is low for the same reason.
	defaultTimeSeriesRows = 10
	// minTableRows is the minimum assumed row count of a table without statistics. It is high because a cached plan
	// may still be in use after the table has grown.
	minTableRows = 10_000
	// minReportedRows is the corresponding minimum if the table is joined with a large one. See reportedShare.
	minReportedRows = 10
	// lookUpCost is the cost of fetching one row by its key, in scanned rows.
	lookUpCost = 48
	// indexLookUpCost is the cost of one lookup by index or by key prefix across all partitions, in scanned rows.
	indexLookUpCost = 64
	// cachedRows is roughly the number of rows that fit in the block cache. Lookups in a larger table are costed
	// higher, because each lookup makes every partition read a block, whereas a scan reads in-memory columns.
	cachedRows = 1 << 20
)

// tableRows estimates the number of rows in a table.
func (p *Planner) tableRows(t *catalog.Table) float64 {
	rows, known := p.reportedRows(t)
	if !known {
		return minTableRows
	}
	if s := p.statistics(t); s != nil { // queries are replanned when the statistics change
		return max(float64(rows), 1)
	}
	return max(float64(rows), minTableRows)
}

// prefixLookUpCost returns the cost, in scanned rows, of finding the rows with one key prefix.
func (p *Planner) prefixLookUpCost(t *logical.Table) float64 {
	if t.Lock == nil && t.Table.Placement.Group.Columns == 0 && p.tableRows(t.Table) > cachedRows {
		return 4 * indexLookUpCost
	}
	return indexLookUpCost
}

// indexKeyLookUpCost returns the cost of finding the rows with one key of the index x, which may be nil. The declared primary key
// of a table with placement groups costs the same as any other primary key.
func indexKeyLookUpCost(t *catalog.Table, x *catalog.Index) float64 {
	if plan.UsesGroupHints(t, x) {
		return lookUpCost
	}
	return indexLookUpCost
}

// fullScanCost returns the cost of reading a whole table, in scanned rows.
func (p *Planner) fullScanCost(t *logical.Table) float64 {
	rows := p.tableRows(t.Table)
	if t.Lock != nil {
		return lockedReadCost(rows)
	}
	return rows
}

// lockedReadCost returns the cost of reading rows from a table that the query locks. The unit is the cost of
// scanning one row of an unlocked table. The cost is high because other transactions are likely to write the table
// too. Their writes can conflict with any row that the query read, even one that the join discards.
func lockedReadCost(rows float64) float64 { return (rows/2 + min(rows, 1000)) * lookUpCost }

// statistics returns the statistics of a table, or nil if there are none.
func (p *Planner) statistics(t *catalog.Table) *statistics.Table {
	if p.Statistics == nil || p.hidesStatistics(t) {
		return nil
	}
	return p.Statistics(t)
}

// recordEstimate records a stage's estimated row count for EXPLAIN.
func (p *Planner) recordEstimate(s plan.Stage, rows float64) {
	if p.Estimates != nil && s != nil {
		p.Estimates[s] = rows
	}
}

// recordScanEstimate records the rows of a scan of t with the condition where, which may be nil, if t has statistics.
func (p *Planner) recordScanEstimate(scan *plan.Scan, t *logical.Table, where expr.Expr) {
	if p.Estimates == nil {
		return
	}
	e := p.estimator(scan.Table)
	if e.stats == nil {
		return
	}
	var conds []condition
	if where != nil {
		conds = []condition{{Expr: where}}
	}
	rows := p.matchingRows(&logical.Table{Table: t.Table, RowSecurityFilter: t.RowSecurityFilter}, e.stats, conds)
	if hasOuterParam(where) {
		rows = min(rows, e.access(scan.Access))
	}
	p.recordEstimate(scan, rows)
}

// matchingRows estimates the rows of t that pass conds and its row security policies.
func (p *Planner) matchingRows(t *logical.Table, s *statistics.Table, conds []condition) float64 {
	return p.tableRows(t.Table) * p.sampleSelectivity(t, s, p.withSecurityConditions(t, conds))
}

// withSecurityConditions returns conds, followed by the terms of the row security condition of t.
func (p *Planner) withSecurityConditions(t *logical.Table, conds []condition) []condition {
	if t.RowSecurityFilter == nil {
		return conds
	}
	filter, err := expr.MapColumns(t.RowSecurityFilter, func(position int) int { return t.Base + position })
	if err != nil {
		return conds
	}
	terms, _ := p.foldedConjuncts(filter) // an error recurs when the table is planned
	conds = slices.Clip(conds)
	for _, x := range terms {
		conds = append(conds, condition{Expr: x})
	}
	return conds
}

// estimateScanRows estimates the rows that a scan returns, without using statistics.
func (p *Planner) estimateScanRows(s *plan.Scan) float64 {
	rows := s.Access.EstimateRows(p.tableRows(s.Table))
	if s.Program.Filter != nil {
		rows *= plan.Selectivity(s.Program.Filter)
	}
	return rows
}

func defaultSelectivity(conds []condition) float64 {
	selectivity := 1.0
	for _, c := range conds {
		selectivity *= plan.Selectivity(c.Expr)
	}
	return selectivity
}

// estimateRows estimates the number of rows that a join tree node produces.
func (j *joinPlanner) estimateRows(n joinNode) float64 {
	switch n := n.(type) {
	case *relationLeaf:
		if n.rowsStamp != len(n.conds)+1 { // conditions are never removed, so their count identifies them
			n.rowsStamp, n.rows = len(n.conds)+1, j.leafRows(n)
			if n.topN != nil {
				n.rows = min(n.rows, n.topN.rows)
			}
		}
		return n.rows
	case *innerJoin:
		rows := 1.0
		for _, item := range n.items {
			rows *= j.estimateRows(item)
		}
		return max(rows*j.joinSelectivity(n.conds), 1)
	case *outerJoin:
		return j.joinedRows(n.kind, j.estimateRows(n.left), j.estimateRows(n.right), n.on)
	}
	return defaultRelationRows
}

func (j *joinPlanner) leafRows(l *relationLeaf) float64 {
	if catalogOf(l.rel) != nil {
		return j.catalogRows(l)
	}
	t, ok := l.rel.(*logical.Table)
	if !ok {
		return max(j.relationRows(l.rel)*defaultSelectivity(l.conds), 1)
	}
	e, rows := j.planner.estimator(t.Table), 0.0
	// The statistics say little about values from an outer row, but an access path that uses them is selective.
	correlated := slices.ContainsFunc(l.conds, func(c condition) bool { return hasOuterParam(c.Expr) })
	if e.stats != nil {
		if rows = max(j.planner.matchingRows(t, e.stats, l.conds), 1); !correlated {
			return rows
		}
	}
	where, err := j.planner.allOf(l.conds)
	if err != nil {
		return defaultRelationRows
	}
	scan, err := j.scanOf(t, where)
	if err != nil {
		return defaultRelationRows
	}
	if e.stats == nil {
		rows, e.optimistic = j.planner.estimateScanRows(scan), j.optimistic
	}
	if correlated || e.optimistic {
		rows = min(rows, max(e.access(scan.Access), 1))
	}
	if share := j.reportedShare(t); share < 1 {
		rows = min(rows, max(rows*share, minReportedRows))
	}
	return rows
}

// assumeSelectiveKeys lowers the estimates for tables that have no statistics and are searched by key, so that their rows
// drive lookups. If that guess is wrong, the lookups switch to a full scan. The opposite mistake would never be corrected.
// It must follow chooseDriver, for which a high estimate is safer.
func (j *joinPlanner) assumeSelectiveKeys() {
	j.optimistic = len(j.leaves) > 1
	for _, l := range j.leaves {
		if t := tableOf(l); j.optimistic && (t == nil || j.planner.statistics(t.Table) == nil) {
			l.rowsStamp = 0
		}
	}
}

// reportedShare returns the reported size of a small table without statistics, as a fraction of the minTableRows that
// tableRows assumes. Such a table should look up its matches in a large table, although it may grow, because
// the lookups then give way to a full scan. The result is 1 for other tables, and if the query reads no large table.
func (j *joinPlanner) reportedShare(t *logical.Table) float64 {
	p := j.planner
	if t == nil || len(j.leaves) < 2 || p.statistics(t.Table) != nil {
		return 1
	}
	rows, known := p.reportedRows(t.Table)
	if !known || rows == 0 || rows >= minTableRows { // a table that was just loaded may be reported as empty
		return 1
	}
	if !slices.ContainsFunc(j.leaves[:min(len(j.leaves), maxReorderedRelations)], func(l *relationLeaf) bool { return p.readsLargeTable(l.rel) }) {
		return 1
	}
	p.UsesStatistics = true
	return float64(rows) / minTableRows
}

// readsLargeTable reports whether r, apart from its WITH queries, reads a table that is known to be large.
func (p *Planner) readsLargeTable(r logical.Relation) bool {
	switch r := r.(type) {
	case *logical.Table:
		rows, known := p.reportedRows(r.Table)
		return known && (rows >= minTableRows || rows >= defaultRelationRows && p.statistics(r.Table) != nil)
	case *logical.Join:
		return p.readsLargeTable(r.Left) || p.readsLargeTable(r.Right)
	case *logical.Subquery:
		return p.readsLargeTable(r.Query.From)
	case *logical.Windows:
		return p.readsLargeTable(r.Query.From)
	case *logical.SetOperation:
		return p.readsLargeTable(r.Left.From) || p.readsLargeTable(r.Right.From)
	}
	return false
}

// relationRows estimates the number of rows of a relation that is not a table.
func (j *joinPlanner) relationRows(r logical.Relation) float64 {
	switch r := r.(type) {
	case *logical.ComputedRows:
		return j.planner.computedRows(r.Stage)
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
			return min(j.memoizedRows(w.Base, j.queryRows), defaultArrayRows)
		case w.Query != nil:
			return j.memoizedRows(w.Query, j.nestedRows)
		case w.Base != nil:
			return max(j.memoizedRows(w.Base, j.queryRows), defaultArrayRows)
		}
	}
	return defaultRelationRows
}

// computedRows estimates the number of rows of a VALUES list or of functions in FROM.
func (p *Planner) computedRows(s plan.Stage) (rows float64) {
	switch s := s.(type) {
	case *plan.VirtualScan:
		return cmp.Or(s.Table.Rows, defaultRelationRows)
	case *plan.Values:
		return float64(len(s.Rows))
	case *plan.Series:
		if s.Kind == plan.Unnest {
			if c, ok := s.Args[0].(*expr.Const); ok && c.Value.Kind() == datum.KindArray {
				return float64(len(c.Value.Array().Elems))
			}
			return defaultArrayRows
		}
		if s.Kind == plan.GenerateSeries && s.Type.IsDateTime() {
			return defaultTimeSeriesRows
		}
		if rows, known := p.seriesRows(s); known {
			return rows
		}
	case *plan.RowsFrom:
		for _, series := range s.Series {
			if series.Kind != plan.EachRow {
				rows = max(rows, p.computedRows(series))
			}
		}
		return rows
	}
	return defaultRelationRows
}

// seriesRows returns the number of rows of a generate_series over integers, if its arguments are known.
func (p *Planner) seriesRows(s *plan.Series) (rows float64, known bool) {
	if s.Kind != plan.GenerateSeries || !s.Type.IsInteger() {
		return 0, false
	}
	args := [3]float64{2: 1}
	for i, x := range s.Args {
		x, known, err := p.bindToSample(&statistics.Table{}, 0, x)
		if err != nil || !known || expr.HasRoutine(x) {
			return 0, false
		}
		env := p.sampleEnv()
		v, err := x.Eval(env)
		if err != nil || v.IsNull() {
			return 0, false
		}
		args[i] = float64(v.Int())
	}
	return max(math.Floor((args[1]-args[0])/args[2])+1, 1), args[2] != 0
}

// memoizedRows caches the estimate of a nested query. Without the cache, a chain of WITH queries that each reference the previous
// one twice would take exponential time, and a chain of set operations quadratic time.
func (j *joinPlanner) memoizedRows(q *logical.Select, estimate func(*logical.Select) float64) float64 {
	p := j.planner
	rows, known := p.rowEstimates[q]
	if !known {
		rows = min(estimate(q), math.MaxInt64)
		if p.rowEstimates == nil {
			p.rowEstimates = make(map[*logical.Select]float64)
		}
		p.rowEstimates[q] = rows
	}
	return rows
}

// nestedRows is queryRows for a subquery in FROM, a WITH query or an input of a set operation. If the estimate may decide a join,
// and the query has joins of its own, it is planned on trial.
func (j *joinPlanner) nestedRows(q *logical.Select) float64 {
	_, joins := q.From.(*logical.Join)
	joins = joins || expr.HasSubquery(q.Where)
	if !joins || q.Grouped && len(q.Groups) == 0 || q.Limit != nil || len(j.leaves) < 2 || !j.planner.mayTryPlans() {
		return j.queryRows(q)
	}
	t, err := j.planner.tryPlan(func() (*subplan, error) {
		stage, err := j.planner.Query(q)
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
		l := &relationLeaf{rel: t}
		if q.Where != nil {
			l.conds = []condition{{Expr: q.Where}}
		}
		rows = j.leafRows(l)
	} else if rows = j.relationRows(q.From); q.Where != nil {
		rows *= plan.Selectivity(q.Where)
	}
	if q.Grouped && len(q.Groups) == 0 {
		rows = 1
	}
	if q.Limit != nil && q.Limit.Count != nil {
		rows = min(rows, j.planner.limitRows(q.Limit))
	}
	return max(rows, 1)
}

// joinedRows estimates the number of rows that a join returns.
func (j *joinPlanner) joinedRows(kind plan.JoinKind, left, right float64, on []condition) float64 {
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
func (j *joinPlanner) joinSelectivity(on []condition) float64 {
	selectivity := 1.0
	var equal []columnEquality
	var others []expr.Expr
	for _, c := range on {
		if j.planner.checkCancelled() != nil { // if cancelled, the next planning step fails
			break
		}
		if c.relations.empty() {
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
	return j.planner.distortShare(selectivity * j.otherJoinSelectivity(others))
}

// columnEquality holds equalities between the columns of two relations. The relation with the lower number is on
// the left. A column index is -1 if the operand is not a column of a stored table or a system catalog.
type columnEquality struct {
	left, right               *relationLeaf
	leftColumns, rightColumns []int
}

func (j *joinPlanner) asColumnEquality(c condition) (e columnEquality, ok bool) {
	call, isCall := c.Expr.(*expr.Call)
	if !isCall || call.Op != "=" || len(call.Args) != 2 {
		return e, false
	}
	side := func(x expr.Expr) (*relationLeaf, int) {
		own := -1
		if cast, ok := x.(*expr.Cast); ok {
			x = cast.Arg
		}
		if column, ok := x.(*expr.Column); ok {
			l := j.leafOf(column.Index)
			if l == nil {
				return nil, -1
			}
			if t, ok := l.rel.(*logical.Table); ok && column.Index-t.Base < len(t.Table.Columns) {
				own = column.Index - t.Base
			} else if catalogOf(l.rel) != nil {
				own = column.Index - l.rel.(*logical.ComputedRows).Base
			}
			return l, own
		}
		if of := j.condition(x).relations; !of.empty() {
			return j.leaves[of.first()], own
		}
		return nil, own
	}
	l, lc := side(call.Args[0])
	r, rc := side(call.Args[1])
	if l == nil || r == nil || l == r {
		return e, false
	}
	if l.number > r.number {
		l, lc, r, rc = r, rc, l, lc
	}
	return columnEquality{l, r, []int{lc}, []int{rc}}, true
}

// distinctValues estimates the number of distinct value combinations in the given columns of a relation.
func (j *joinPlanner) distinctValues(l *relationLeaf, columns []int) float64 {
	if t := catalogOf(l.rel); t != nil {
		return catalogDistinctValues(t, columns)
	}
	t, ok := l.rel.(*logical.Table)
	if q, sub := l.rel.(*logical.Subquery); sub && q.Query.Grouped {
		return j.estimateRows(l)
	}
	if !ok {
		return min(j.estimateRows(l), defaultRelationRows)
	}
	rows := j.planner.tableRows(t.Table)
	if coversUniqueKey(t.Table, columns) {
		return rows
	}
	s := j.planner.statistics(t.Table)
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

// coversUniqueKey reports whether columns include the whole primary key or all keys of a unique index.
func coversUniqueKey(t *catalog.Table, columns []int) bool {
	has := func(c int) bool { return slices.Contains(columns, c) }
	all := func(list []int) bool {
		return len(list) > 0 && !slices.ContainsFunc(list, func(c int) bool { return !has(c) })
	}
	if all(t.PrimaryKey) {
		return true
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.Unique || x.Where != nil {
			continue
		}
		keys := make([]int, len(x.Keys))
		for i, k := range x.Keys {
			keys[i] = k.Column
		}
		if all(keys) {
			return true
		}
	}
	return false
}

func typesOf(list ...expr.Expr) []datum.Type {
	out := make([]datum.Type, len(list))
	for i, x := range list {
		out[i] = x.Type()
	}
	return out
}

// hashable reports whether equal values of l and r have equal hashes after coercion to a common type.
func hashable(l, r expr.Expr) bool {
	if l.Type().OID == r.Type().OID {
		return true
	}
	number := func(t datum.Type) bool { return t.IsInteger() || t.Is(datum.Numeric) || t.IsFloat() }
	text := func(t datum.Type) bool { return t.Is(datum.Text) || t.Is(datum.Varchar) }
	return number(l.Type()) && number(r.Type()) || text(l.Type()) && text(r.Type())
}

// hashKeyType returns the type to which l and r must be converted to be hashed for an equality, or false if there is none.
// Unlike with hashable, the conversion may map different values of one side to the same value, as when local times
// become instants around a change of the clocks.
func hashKeyType(l, r expr.Expr) (datum.Type, bool) {
	a, b := l.Type(), r.Type()
	switch {
	case !a.Is(b) && keepsOrder(a, datum.Text) && keepsOrder(b, datum.Text) && (a.Is(datum.Name) || b.Is(datum.Name)):
		return datum.Text, true
	case plan.MixedTimeTypes(a, b) && (a.Is(datum.TimestampTZ) || b.Is(datum.TimestampTZ)):
		return datum.TimestampTZ, true
	case plan.MixedTimeTypes(a, b):
		return datum.Timestamp, true
	}
	t, err := expr.CommonType(typesOf(l, r), "=")
	return t.WithMod(-1), err == nil && hashable(l, r)
}

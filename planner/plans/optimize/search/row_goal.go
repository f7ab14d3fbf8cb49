package search

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// A query with a LIMIT passes a row goal and a desired order down to one relation, the driver. If that is cheaper, the
// driver is read lazily in that order, and the other relations are joined to it.
//
// The row goal and the order are only preferences. Each later stage asks orderingOf for the actual order of its input, and
// sorts or hashes if that order is insufficient. A poor choice of driver therefore costs time, but cannot change a result.

const (
	// batchedRowCost is the cost of one row of a batch, in scanned rows.
	batchedRowCost = 4 * estimate.TypicalPartitions
	// batchMargin and batchSlack enlarge the first batch beyond the estimate, because a lookup join reads ahead.
	batchMargin, batchSlack = 2, 32
	// minBatchedLimit is the smallest LIMIT for which each partition is first asked only for its share of the rows.
	// minLimitAcrossGroups replaces it for a scan of all placement groups, which have many more partitions.
	minBatchedLimit, minLimitAcrossGroups = 256, 8
	// maxBlindFactor is the largest number of driver rows per result row that is accepted without statistics.
	maxBlindFactor = 4
	// maxLeadingFactor is the largest number of driver rows per result row at which no other relation is a better start.
	maxLeadingFactor = 2
	// maxTightFactor and maxTightRows limit the driver rows per result row, and the rows of the result, for a plan.RowGoal that
	// is tight.
	maxTightFactor, maxTightRows = 1.05, 512
)

func extraBatchRows(p *core.Planner) float64 { return rule.Threshold(p.Rules, batchSlack, 0.0) }

// demand describes how many rows a query needs from its FROM clause, and in which order.
type demand struct {
	goal plan.RowGoal
	// order holds the leading sort keys, each in Expr. All but the first are plain columns. If partial is set, further keys
	// follow.
	order   []logical.SortKey
	partial bool
	// groups lists the expressions of GROUP BY, DISTINCT or DISTINCT ON. It is nil if the query merges no rows.
	groups []expr.Expr
	// exact means that the query returns its first rows up to its own limit, and needs no others.
	exact bool
}

// demandOf returns nil if q needs all rows of its FROM clause.
func demandOf(q *logical.Select) *demand {
	d, order := &demand{}, q.Order
	switch {
	case q.Limit != nil:
		if c, constant := q.Limit.Count.(*expr.Const); q.Limit.Count == nil || constant && c.Value.IsNull() {
			return nil
		}
		d.goal, d.exact = plan.RowGoal{Limit: q.Limit, Factor: 1}, !q.Limit.WithTies
	case q.Goal == nil:
		return nil
	default:
		if d.goal = q.Goal.Rows; len(order) == 0 {
			order = q.Goal.Order
		}
	}
	switch {
	case q.Grouped && (len(q.Groups) == 0 || q.Sets != nil):
		return nil
	case q.Grouped:
		d.groups = q.Groups
	case len(q.On) > 0:
		d.groups = q.On
	case q.Distinct:
		for _, c := range q.Output {
			d.groups = append(d.groups, c.Expr)
		}
	}
	if d.exact = d.exact && d.groups == nil && !q.Distinct; q.Having != nil {
		d.goal.Factor /= max(plan.Selectivity(q.Having), 0.1)
	}
	for _, k := range order {
		x := beforeAggregates(q, sortExpr(q, k))
		if c := normalize.UnderlyingColumn(x); c != nil {
			x = c
		} else if d.partial = d.order != nil || x == nil || !isOrderingExpr(x); d.partial {
			break
		}
		k.Column, k.Expr = -1, x
		d.order = append(d.order, k)
	}
	if d.partial && d.order == nil {
		return nil
	}
	return d
}

// beforeAggregates converts an expression over the groups of q, if it has any, into one over the rows of its FROM clause.
// It returns nil unless x uses only plain columns of GROUP BY.
func beforeAggregates(q *logical.Select, x expr.Expr) expr.Expr {
	if !q.Grouped {
		return x
	}
	possible := true
	x, err := expr.Rewrite(x, func(e expr.Expr) (expr.Expr, error) {
		if c, ok := e.(*expr.Column); ok {
			if possible = possible && c.Index < len(q.Groups) && normalize.UnderlyingColumn(q.Groups[c.Index]) != nil; possible {
				return q.Groups[c.Index], nil
			}
		}
		return e, nil
	})
	if err != nil || !possible {
		return nil
	}
	return x
}

func sortExpr(q *logical.Select, k logical.SortKey) expr.Expr {
	if k.Column >= 0 {
		return q.Output[k.Column].Expr
	}
	return k.Expr
}

// withoutConstantSortKeys returns q without the sort keys that have the same value in all rows.
func withoutConstantSortKeys(p *core.Planner, q *logical.Select) *logical.Select {
	constant := func(k logical.SortKey) bool {
		switch x := sortExpr(q, k).(type) {
		case *expr.Const, *expr.Param:
			return true
		default: // an output column is still evaluated, and so raises its errors
			return k.Column >= 0 && normalize.IsRuntimeConstant(x) && normalize.NoVolatileSubquery(p, x)
		}
	}
	if len(q.On) > 0 || q.Limit != nil && q.Limit.WithTies || !slices.ContainsFunc(q.Order, constant) || !p.Rules.Apply(rule.RemoveConstantSortKeys) {
		return q
	}
	out := *q
	out.Order = slices.DeleteFunc(slices.Clone(q.Order), constant)
	return &out
}

// needsDriver reports whether a query over one table has a row goal that the partitions cannot apply as a plain limit.
func needsDriver(q *logical.Select) bool {
	if q.Goal == nil && (q.Limit == nil || !q.Limit.WithTies && !q.Grouped && !q.Distinct && len(q.On) == 0) {
		return false
	}
	d := demandOf(q)
	return d != nil && !d.exact
}

// chooseDriver passes the demand of q down to the relation for which that is cheapest, if there is one.
func (j *joinPlanner) chooseDriver(tree transform.Node, q *logical.Select) error {
	d := demandOf(q)
	if d == nil || len(j.Leaves) > transform.MaxReorderedRelations || !j.Planner.Rules.Enabled(rule.RowGoal) {
		return nil
	}
	locks := slices.ContainsFunc(j.Leaves, func(l *transform.Leaf) bool { return lockOf(l) != nil })
	if locks && !d.exact {
		return nil
	}
	if len(d.order) > 0 {
		if c, plain := d.order[0].Expr.(*expr.Column); plain {
			if err := j.bindSingleRow(tree, j.LeafOf(c.Index)); err != nil {
				return err
			}
		}
	}
	var best *transform.TopNLimit
	bestCost, volatile := 0.0, normalize.IsVolatileQuery(q)
	for number := range transform.NonNullableRelations(tree).Each {
		l := j.Leaves[number]
		order, complete := j.orderOn(l, tree, d)
		if !j.isIndependent(l) || len(order) == 0 && !complete {
			continue
		}
		t, isTable := l.Rel.(*logical.Table)
		var first *transform.TopNLimit
		var cost float64
		switch {
		case isTable && d.exact && complete && !locks && !filteredOnCoordinator(l) && j.PreservesRows(tree, l):
			first = &transform.TopNLimit{Order: order, Limit: q.Limit, Rows: estimate.LimitRows(j.Planner, q.Limit)}
			first.Presorted = j.providesOrder(l, order, &d.goal) != noOrder
		case volatile || slices.ContainsFunc(l.Conds, func(c normalize.Condition) bool { return expr.VolatilityOf(c.Expr) == expr.Volatile }):
		case isTable && (t.RowSecurityFilter == nil || expr.VolatilityOf(t.RowSecurityFilter) != expr.Volatile):
			first, cost = j.batchesOf(l, tree, q, d, order, complete)
		case !isTable && transform.IsSingleRelation(tree) && d.groups == nil: // the relation's own query decides
			goal := d.goal
			goal.Factor /= max(estimate.DefaultSelectivity(l.Conds), 0.01)
			first = &transform.TopNLimit{Order: order, Goal: &goal, Rows: estimate.GoalRows(j.Planner, &d.goal)}
		case complete && len(order) > 0 && isMergeable(j.Planner, l.Rel):
			first, cost = j.unionAsDriver(l, tree, d, order), math.Inf(1) // a table that has the order is better
		}
		if first != nil && (best == nil || cost < bestCost) {
			j.driver, best, bestCost = l, first, cost
		}
	}
	if best != nil {
		rule.RowGoal.Record()
		j.driver.TopN, j.driver.RowsStamp = best, 0
	}
	return nil
}

// leads reports whether a set of relations includes a driver that is read lazily. Such a driver is joined first, and stays
// on the left side of each join.
func (j *joinPlanner) leads(relations normalize.RelationSet) bool {
	return j.driver != nil && j.driver.TopN.Goal != nil && relations.Has(j.driver.Number)
}

// orderOn returns the leading keys of the demanded order as columns of l, using the equalities of the join. It omits
// constant keys. complete is true if no other keys follow.
func (j *joinPlanner) orderOn(l *transform.Leaf, tree transform.Node, d *demand) (order []logical.SortKey, complete bool) {
	for _, k := range d.order {
		c, plain := k.Expr.(*expr.Column)
		if !plain { // its index shows that the expression does not fail for rows that the joins would discard
			order = []logical.SortKey{k}
			if transform.TableOf(l) == nil || !j.Condition(k.Expr).Relations.SubsetOf(l.Self) || j.providesOrder(l, order, &d.goal) != byIndex {
				return nil, false
			}
			continue
		}
		if of := j.LeafOf(c.Index); of != nil && transform.NonNullableRelations(tree).Has(of.Number) && isConstantIn(of, c.Index) {
			continue
		}
		if c = j.columnIn(l, tree, c); c == nil {
			return order, false
		}
		k.Expr = c
		order = append(order, k)
	}
	return order, !d.partial
}

func isConstantIn(l *transform.Leaf, column logical.ColumnID) bool {
	return slices.ContainsFunc(l.Conds, func(cond normalize.Condition) bool {
		c := normalize.ConstantColumn(cond.Expr)
		return c != nil && c.Index == column
	})
}

// columnIn returns c if it belongs to l, and otherwise a column of l that a join condition equates with c, or nil.
func (j *joinPlanner) columnIn(l *transform.Leaf, tree transform.Node, c *expr.Column) *expr.Column {
	if j.LeafOf(c.Index) == l {
		return c
	}
	for _, cond := range innerConditions(tree) {
		a, b := transform.EqualColumns(cond.Expr)
		if a != nil && b.Index == c.Index {
			a, b = b, a
		}
		if a != nil && a.Index == c.Index && j.LeafOf(b.Index) == l {
			return b
		}
	}
	return nil
}

// batchesOf returns how to read table l lazily, and the cost of the query if it is read that way. It returns nil if
// computing the whole result is likely to be cheaper.
func (j *joinPlanner) batchesOf(l *transform.Leaf, tree transform.Node, q *logical.Select, d *demand, order []logical.SortKey, complete bool) (*transform.TopNLimit, float64) {
	p, t, alone := j.Planner, l.Rel.(*logical.Table), transform.IsSingleRelation(tree)
	p.UsesStatistics = true
	joined, known := j.estimateRows(tree), estimate.Statistics(p, t.Table) != nil
	rows := j.estimateRows(l) / max(estimate.DefaultSelectivity(slices.DeleteFunc(slices.Clone(l.Conds), func(c normalize.Condition) bool { return normalize.CanPushDown(c.Expr) })), 1e-3)
	rowsPerValue := func(columns []int) float64 { return max(rows/j.distinctValues(l, columns), 1) }
	factor := max(rows/joined, 1)
	queue := alone && t.Lock.SkipsLocked() // a queue grows and shrinks too fast for its statistics
	if !known && factor > maxBlindFactor && !alone {
		return nil, 0
	}
	unique := true // each row belongs to a group of its own
	if d.groups != nil {
		columns := j.groupingColumns(l, tree, d.groups)
		if len(d.order) == 0 {
			order = groupingOrder(l, columns)
		}
		if len(columns) == 0 || len(order) == 0 && (q.Grouped || alone) {
			return nil, 0
		}
		factor, unique = max(factor, rowsPerValue(columns)), estimate.CoversUniqueKey(t.Table, columns)
	}
	// If the joins keep most rows of l, every plan begins with l. Its order then costs nothing, and protects against an estimate
	// that is too low, such as that for a large tenant under row security.
	comesFirst := known && !alone && d.exact && complete && len(order) > 0 && joined > 1 && factor <= maxLeadingFactor
	if comesFirst && factor <= maxTightFactor {
		if first, cost := j.pageOf(l, d, order, rows); first != nil {
			return first, cost
		}
	}
	goal := &plan.RowGoal{Limit: d.goal.Limit, Factor: batchMargin * factor * d.goal.Factor, Extra: factor*d.goal.Extra + extraBatchRows(p)}
	if len(order) > 0 && (!complete || !unique) { // the rows that tie with the last one are needed too
		var columns []int
		for _, k := range order {
			columns = append(columns, transform.StoredColumn(t, k.Expr))
		}
		goal.Extra += rowsPerValue(columns)
	}
	batch := estimate.GoalRows(p, goal)
	comesFirst = comesFirst && batch <= maxTightRows
	if 2*batch > rows && !queue && !comesFirst {
		return nil, 0
	}
	source := j.providesOrder(l, order, goal)
	if source == byLookups || !unique && (source == noOrder && alone || source != byPrimaryKey && !known) {
		return nil, 0
	}
	if source == noOrder && !alone && (!complete || d.groups != nil) && (q.Having != nil || !j.PreservesRows(tree, l)) {
		return nil, 0 // reports are like this, and their estimates are too poor to risk sorting the table several times
	}
	examined := j.rowsExamined(t, l)
	lazy, whole := batch*batchedRowCost, examined+rows*transferCost
	if !alone {
		const perRow = transferCost + 2*probeCost
		lazy, whole = batch*(estimate.LookUpCost+perRow*joined/rows), joined*perRow+min(whole+rows*probeCost, joined*estimate.LookUpCost)
	}
	if source != noOrder {
		examined *= min(estimate.TypicalPartitions*batch/rows, 1)
	}
	lazy += examined
	if cheaper := lazy < whole && 2*batch <= rows; !cheaper && !queue && (!comesFirst || source == noOrder) {
		return nil, 0
	}
	return &transform.TopNLimit{Order: order, Goal: goal, Rows: batch / batchMargin, Presorted: source != noOrder}, lazy
}

// pageOf is batchesOf for a join that is expected to keep all rows of l, as a join to their parents does. If a key or an index
// provides the order, the first batch has just the rows of the result. rows is the estimate for l.
func (j *joinPlanner) pageOf(l *transform.Leaf, d *demand, order []logical.SortKey, rows float64) (*transform.TopNLimit, float64) {
	goal := &plan.RowGoal{Limit: d.goal.Limit, Factor: 1, Tight: true}
	batch := estimate.GoalRows(j.Planner, goal)
	if batch > maxTightRows {
		return nil, 0
	}
	if source := j.providesOrder(l, order, goal); source != byPrimaryKey && source != byIndex {
		return nil, 0
	}
	examined := j.rowsExamined(l.Rel.(*logical.Table), l) * min(batch/rows, 1)
	return &transform.TopNLimit{Order: order, Goal: goal, Rows: batch, Presorted: true}, batch*estimate.LookUpCost + examined
}

// groupingColumns returns the positions of the columns of table l that are among the grouping expressions.
func (j *joinPlanner) groupingColumns(l *transform.Leaf, tree transform.Node, groups []expr.Expr) (columns []int) {
	for _, x := range groups {
		if c := normalize.UnderlyingColumn(x); c != nil {
			if c = j.columnIn(l, tree, c); c != nil {
				columns = append(columns, transform.StoredColumn(l.Rel.(*logical.Table), c))
			}
		}
	}
	return columns
}

// groupingOrder returns the longest prefix of a key of table l that consists of the given columns and of constants.
func groupingOrder(l *transform.Leaf, columns []int) (best []logical.SortKey) {
	t := l.Rel.(*logical.Table)
	keys := [][]int{t.Table.PrimaryKey}
	for i := range t.Table.Indexes {
		keys = append(keys, access.LeadingColumns(&t.Table.Indexes[i]))
	}
	for i, key := range keys {
		var order []logical.SortKey
		for _, c := range key {
			if isConstantIn(l, t.Base+c) {
				continue
			}
			if !slices.Contains(columns, c) {
				break
			}
			order = append(order, logical.SortKey{Column: -1, Expr: expr.NewColumn(t.Base+c, t.Table.Columns[c].Type, t.Table.Columns[c].Name)})
		}
		if i == 0 && len(order) > 0 && estimate.CoversUniqueKey(t.Table, columns) {
			return order
		}
		if len(order) > len(best) {
			best = order
		}
	}
	return best
}

// orderSource says how a scan finds its first rows.
type orderSource uint8

const (
	noOrder orderSource = iota // the partitions examine all rows
	byPrimaryKey
	byIndex
	byLookups // the scan addresses its rows by key
)

// trialScan returns a scan of table l without output columns. It returns nil after an error, which recurs when the table is
// planned.
func (j *joinPlanner) trialScan(l *transform.Leaf) *plan.Scan {
	scan, err := j.scanWith(l)
	if err != nil {
		return nil
	}
	return scan
}

// providesOrder reports how table l would be read in the given order.
func (j *joinPlanner) providesOrder(l *transform.Leaf, order []logical.SortKey, goal *plan.RowGoal) orderSource {
	t, scan := l.Rel.(*logical.Table), j.trialScan(l)
	if scan == nil {
		return byLookups
	}
	keys := make([]command.SortKey, len(order))
	for i, k := range order {
		var err error
		if keys[i], err = projectSortKey(scan, t, k); err != nil {
			return byLookups
		}
	}
	switch {
	case !access.ReadInBatches(j.Planner, scan, keys, goal):
		return byLookups
	case scan.Program.KeyOrder:
		return byPrimaryKey
	case scan.Presorted():
		return byIndex
	}
	if _, ok := access.MatchesKeyOrder(scan, scan.Order[:1]); ok || access.StartsWithKey(scan, scan.Order) { // the partitions stop after the last tie
		return byPrimaryKey
	}
	return noOrder
}

// projectSortKey adds a sort key over the columns of t to the output of a scan of t.
func projectSortKey(scan *plan.Scan, t *logical.Table, k logical.SortKey) (command.SortKey, error) {
	x, err := expr.MapColumns(k.Expr, func(id logical.ColumnID) int { return id - t.Base })
	scan.Program.Project, scan.Columns = append(scan.Program.Project, x), scan.Columns+1
	return command.SortKey{Column: scan.Columns - 1, Descending: k.Descending, NullsFirst: k.NullsFirst}, err
}

// applyTopN makes a subplan that scans t read only its first rows. A filter on the coordinator is applied afterwards.
func (p *subplan) applyTopN(t *logical.Table, first *transform.TopNLimit) (err error) {
	stage := &p.stage
	for filter, ok := p.stage.(*plan.Filter); ok; filter, ok = filter.Input.(*plan.Filter) {
		stage = &filter.Input
	}
	scan, ok := (*stage).(*plan.Scan)
	if !ok {
		return nil
	}
	order := make([]command.SortKey, len(first.Order))
	for i, k := range first.Order {
		if c, plain := k.Expr.(*expr.Column); plain {
			order[i] = command.SortKey{Column: p.position(c.Index), Descending: k.Descending, NullsFirst: k.NullsFirst}
			continue
		}
		if order[i], err = projectSortKey(scan, t, k); err != nil {
			return err
		}
		p.columns = append(p.columns, &expr.Column{Index: -1}) // the joins need it to keep the order
	}
	width := scan.Columns
	if first.Goal == nil {
		line := &pipelineBuilder{planner: p.planner, q: &logical.Select{Limit: first.Limit}, scan: scan, stage: scan}
		line.sort(order)
		line.shareLimit()
		*stage = line.stage
		if scan.Goal != nil {
			count, err := transform.RowsToRead(p.planner, first.Limit)
			if err != nil {
				return err
			}
			*stage = &plan.Limit{Input: scan, Count: count}
		}
	} else {
		access.ReadInBatches(p.planner, scan, order, first.Goal)
	}
	if scan.Columns > width {
		*stage = &plan.TrimColumns{Input: *stage, Columns: width}
	}
	return nil
}

// shareLimit makes an ordered scan with a large limit fetch batches, so that each partition need not return as many rows as
// the whole query. A Limit stage must follow.
func (p *pipelineBuilder) shareLimit() {
	s, ok := p.stage.(*plan.Scan)
	if !ok || s.Limit == nil || s.Lock != nil || s.Joined != nil || !s.Presorted() || s.Access.SinglePartition() {
		return
	}
	minLimit := float64(minBatchedLimit)
	if spansAllGroups(s.Access) {
		minLimit = minLimitAcrossGroups
	}
	if estimate.LimitRows(p.planner, s.Limit) < rule.Threshold(p.planner.Rules, minLimit, 2) || !transform.CanEvaluateTwice(s.Limit.Count) || !transform.CanEvaluateTwice(s.Limit.Offset) ||
		normalize.IsVolatileQuery(p.q) || expr.VolatilityOf(s.Program.Filter) == expr.Volatile {
		return
	}
	if p.planner.Rules.Enabled(rule.ShareLimit) && access.ReadInBatches(p.planner, s, s.Order, &plan.RowGoal{Limit: s.Limit, Factor: 1}) {
		rule.ShareLimit.Record()
		s.Limit = nil
	}
}

// spansAllGroups reports whether an access is likely to find rows in all placement groups of its table. The rows with one value of
// an indexed column often belong to a single one.
func spansAllGroups(a *plan.Access) bool {
	if !a.Table.Grouped() || !a.All || a.ParentKeys != nil {
		return false
	}
	l := a.Lookup
	return l == nil || l.Keys != nil && !slices.ContainsFunc(access.KeyRestrictions(l.Keys), func(r access.ColumnRestriction) bool { return r.Listed })
}

// goalFor returns the goal of a relation whose column ids start at base, or nil if it has none.
func goalFor(l *transform.Leaf, base logical.ColumnID) *logical.Goal {
	if l.TopN == nil {
		return nil
	}
	goal := &logical.Goal{Rows: *l.TopN.Goal}
	for _, k := range l.TopN.Order {
		k.Column, k.Expr = k.Expr.(*expr.Column).Index-base, nil
		goal.Order = append(goal.Order, k)
	}
	return goal
}

// withGoal returns a copy of q with the given goal. It returns q itself if the goal is nil or does not apply.
func withGoal(p *core.Planner, q *logical.Select, goal *logical.Goal) *logical.Select {
	if goal == nil || q.Limit != nil || normalize.QueryCallsVolatile(p, q) {
		return q
	}
	if len(goal.Order) > 0 && len(q.Order) > 0 {
		own, wanted := q.Order[0], goal.Order[0]
		if own.Column != wanted.Column || own.Descending != wanted.Descending || own.NullsFirst != wanted.NullsFirst {
			return q
		}
	}
	out := *q
	out.Goal = goal
	return &out
}

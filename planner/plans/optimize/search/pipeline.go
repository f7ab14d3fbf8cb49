package search

import (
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

// pipelineBuilder holds the stages built so far for one query. Work that the partitions can do is pushed into the
// scan, and the rest becomes stages above it. scan is non-nil only while no stage has been added above it.
type pipelineBuilder struct {
	planner *core.Planner
	q       *logical.Select
	stage   plan.Stage
	scan    *plan.Scan
	// aggregated is true if stage already computes the query's aggregates.
	aggregated bool
	locks      *pendingRowLocks // nil if no LockRows stage remains to be inserted
}

// build adds the stages for all clauses that are evaluated after FROM and WHERE.
func (p *pipelineBuilder) build() plan.Stage {
	q := p.q
	rows, order := projectionAndOrder(q)
	switch {
	case p.locks == nil:
	case q.Grouped || q.Distinct || len(q.On) > 0:
		p.lockAll()
	default:
		rows = p.locks.appendLockColumns(rows)
	}
	if q.Grouped && !p.aggregated {
		p.aggregate()
	}
	if q.Having != nil {
		p.stage = &plan.Filter{Input: p.stage, Cond: q.Having}
	}
	p.project(rows)
	switch {
	case len(q.On) > 0:
		p.distinctOn(order)
	case q.Distinct:
		p.distinct(order)
	case p.locks != nil:
		p.lockFirst(order)
	default:
		p.sort(order)
		if sort, ok := p.stage.(*plan.Sort); ok && p.scan != nil && sort.Input == p.scan {
			sort.BeforeLocks = p.scan.Lock != nil
		}
		p.shareLimit()
		p.skipOffset()
	}
	if q.Limit != nil {
		q.Limit.Input, q.Limit.Order = p.stage, order
		p.stage = q.Limit
	}
	if p.locks != nil {
		p.lock(nil)
	}
	if len(q.On) > 0 {
		p.cutFront(len(q.On), len(q.Output))
	} else if p.stage.Width() > len(q.Output) {
		p.stage = &plan.TrimColumns{Input: p.stage, Columns: len(q.Output)}
	}
	return p.stage
}

// projectionAndOrder returns the expressions of the rows to sort, and the order as columns of those rows. The
// DISTINCT ON expressions come first, then the output columns, then the expressions that only ORDER BY uses.
func projectionAndOrder(q *logical.Select) ([]expr.Expr, []command.SortKey) {
	on, rows := expr.IndexedList{Exprs: q.On}, expr.IndexedList{Exprs: slices.Clone(q.On)}
	for _, c := range q.Output {
		rows.Exprs = append(rows.Exprs, c.Expr)
	}
	order := make([]command.SortKey, len(q.Order))
	for i, k := range q.Order {
		column := len(q.On) + k.Column
		if k.Column < 0 {
			column = rows.FindOrAppend(k.Expr)
		} else if at := on.Find(q.Output[k.Column].Expr); at >= 0 {
			column = at
		}
		order[i] = command.SortKey{Column: column, Descending: k.Descending, NullsFirst: k.NullsFirst}
	}
	return rows.Exprs, order
}

// aggregate adds grouping and aggregation. The partitions compute partial aggregates if every aggregate can be
// merged from partial states.
func (p *pipelineBuilder) aggregate() {
	q := p.q
	stage := &plan.Aggregate{Groups: q.Groups, GroupCount: len(q.Groups), Aggregates: q.Aggregates, Sets: q.Sets}
	if p.scan != nil && (p.scan.Lock != nil || p.scan.Joined != nil || !p.optimizeMinMax(stage)) {
		if p.scan.Lock == nil && mergeable(q.Aggregates) && p.planner.Rules.Apply(rule.PushDownAggregate) { // locked rows must reach the coordinator individually
			stage.Partial, stage.Groups = true, nil
			aggregateInScan(p.scan, q.Groups, q.Aggregates)
		} else {
			p.projectAggregateInputs(stage)
		}
	}
	if union := p.partialUnion(); union != nil {
		p.stage = union
		stage.Partial, stage.Groups = true, nil
	} else if p.scan == nil && q.Sets == nil && len(q.Groups) > 0 && p.planner.Rules.Enabled(rule.UseInputOrder) {
		stage.Presorted = orderingOf(p.stage).groupingPrefix(q.Groups)
	}
	stage.Input = p.stage
	p.stage, p.scan = stage, nil
}

// aggregateInScan makes a scan return the keys of groups, and the partial states of their aggregates.
func aggregateInScan(s *plan.Scan, groups []expr.Expr, calls []*expr.Aggregate) {
	s.Program.Project, s.Program.GroupBy, s.Program.Aggregates = nil, groups, calls
	s.Columns = len(groups)
	for _, a := range calls {
		s.Columns += a.PartialWidth()
	}
}

func mergeable(calls []*expr.Aggregate) bool {
	for _, a := range calls {
		if a.PartialWidth() == 0 {
			return false
		}
	}
	return true
}

// projectAggregateInputs makes the partitions send the inputs of the grouping keys and aggregates, and rewrites
// stage to read them.
func (p *pipelineBuilder) projectAggregateInputs(stage *plan.Aggregate) {
	var send expr.IndexedList
	over := func(x expr.Expr) expr.Expr {
		if _, constant := x.(*expr.Const); constant {
			return x
		}
		return expr.NewColumn(send.FindOrAppend(x), x.Type(), expr.ColumnLabel(x))
	}
	groups := make([]expr.Expr, len(stage.Groups))
	for i, g := range stage.Groups {
		groups[i] = over(g)
	}
	calls := make([]*expr.Aggregate, len(stage.Aggregates))
	for i, a := range stage.Aggregates {
		list := a.Exprs()
		for j := range list {
			list[j] = over(list[j])
		}
		calls[i] = a.WithExprs(list)
	}
	stage.Groups, stage.Aggregates = groups, calls
	p.scan.Program.Project, p.scan.Columns = send.Exprs, len(send.Exprs)
}

// project computes the expressions in rows, in the partitions if the scan is still the top stage.
func (p *pipelineBuilder) project(rows []expr.Expr) {
	if p.scan != nil {
		p.scan.Program.Project, p.scan.Columns = rows, len(rows)
		return
	}
	if isIdentityProjection(rows, p.stage.Width()) {
		return
	}
	p.stage = &plan.Project{Input: p.stage, Exprs: rows}
}

func isIdentityProjection(rows []expr.Expr, width int) bool {
	if len(rows) != width {
		return false
	}
	for i, x := range rows {
		if c, ok := x.(*expr.Column); !ok || c.Index != i {
			return false
		}
	}
	return true
}

// distinct removes duplicate rows. If possible, the partitions remove their own duplicates first.
func (p *pipelineBuilder) distinct(order []command.SortKey) {
	if p.scan != nil {
		if atMostOneRow(p.scan) {
			p.sort(order)
			return
		}
		p.scan.Program.Distinct = p.planner.Rules.Apply(rule.PushDownDistinct)
		if a := p.scan.Access; p.scan.Program.Distinct && len(order) == 0 && p.scan.Joined == nil && !a.IsPointLookup() && a.Entries == nil {
			p.scan.Limit = p.countLimit() // of distinct rows in each partition
		}
		p.scan = nil
	}
	p.stage = distinctRows(p.planner, p.stage, len(p.q.Output))
	p.sort(order)
}

// distinctOn keeps the first of each set of rows that are equal in the leading DISTINCT ON columns.
func (p *pipelineBuilder) distinctOn(order []command.SortKey) {
	if len(order) > 0 {
		for i := range p.q.On { // make equal rows adjacent
			if !slices.ContainsFunc(order, func(o command.SortKey) bool { return o.Column == i }) {
				order = append(order, command.SortKey{Column: i})
			}
		}
		p.stage = sorted(p.planner, p.stage, order, nil)
	}
	p.stage, p.scan = distinctRows(p.planner, p.stage, len(p.q.On)), nil
}

func (p *pipelineBuilder) cutFront(from, count int) {
	exprs := make([]expr.Expr, count)
	for i := range exprs {
		exprs[i] = expr.NewColumn(from+i, p.q.Output[i].Expr.Type(), p.q.Output[i].Name)
	}
	p.stage = &plan.Project{Input: p.stage, Exprs: exprs}
}

// sort orders the rows by reading in key order, by merging rows that the partitions have sorted, or by sorting on
// the coordinator.
func (p *pipelineBuilder) sort(order []command.SortKey) {
	s := p.scan
	hasWork := len(order) > 0 || p.countLimit() != nil
	if s == nil || hasWork && s.Lock == nil && !p.planner.Rules.Apply(rule.PushDownOrder) { // the order and the limit of a locking scan select its locks
		p.stage = sorted(p.planner, p.stage, order, p.countLimit())
		return
	}
	s.Limit = p.countLimit()
	if a, l := s.Access, s.Lock; l != nil && a.Entries != nil && !a.Index.Unique && (l.Wait == command.LockSkips || s.Limit != nil && len(order) > 0) {
		// Do not use the non-unique global index. With ORDER BY and LIMIT, a scan through it would lock every row
		// that it finds instead of only the first ones. With SKIP LOCKED, it would add the skipped rows to the read
		// set.
		a.Entries, a.Index = nil, nil
	}
	if len(order) == 0 || atMostOneRow(s) {
		return
	}
	waits := s.Lock != nil && s.Lock.Wait == command.LockWaits && s.LockedBy == nil
	if s.Access.IsPointLookup() || s.Access.Entries != nil { // rows arrive in the order in which partitions answer
		if s.Lock == nil || s.LockedBy != nil {
			s.Limit = nil
		}
		if reverse, ok := access.MatchesKeyOrder(s, order); s.Limit != nil || waits && (reverse || !ok) {
			s.Order = order // lock in this order instead of key order
		}
		p.stage = &plan.Sort{Input: p.stage, Order: order, Limit: p.countLimit()}
		return
	}
	reverse, ok := false, false
	if s.Joined == nil && s.Limit == nil {
		reverse, ok = access.MatchesKeyOrder(s, order)
	}
	switch {
	case ok:
		s.Program.OrderBy, s.Program.KeyOrder, s.Reverse, s.Order = order, true, reverse, order
	case s.Limit != nil:
		if varying := access.WithoutConstantKeys(s, order); len(varying) > 0 {
			access.OrderFirstRows(p.planner, s, varying, estimate.LimitRows(p.planner, s.Limit))
		}
	default:
		if waits {
			s.Order = order // lock in this order
		}
		s.Limit = nil
		p.stage = &plan.Sort{Input: p.stage, Order: order, Limit: p.countLimit()}
	}
}

// skipOffset lets an ordered scan skip the rows of the query's OFFSET. A Limit stage must follow. PostgreSQL computes the
// output of those rows too, so it must have neither errors nor effects.
func (p *pipelineBuilder) skipOffset() {
	s, ok := p.stage.(*plan.Scan)
	l := p.countLimit()
	if !ok || l == nil || l.Offset == nil || s.Order == nil || s.Lock != nil || s.Joined != nil {
		return
	}
	if transform.CanEvaluateTwice(l.Offset) && transform.CanEvaluateTwice(l.Count) && !slices.ContainsFunc(s.Program.Project, func(x expr.Expr) bool { return normalize.MayFailOrChange(p.planner, x) }) &&
		p.planner.Rules.Apply(rule.PushDownOffset) {
		s.Offset = l
	}
}

func atMostOneRow(s *plan.Scan) bool { return s.Access.IsSingleKey() && s.Joined == nil }

// countLimit returns the query's limit if it sets a fixed maximum number of rows, and nil otherwise.
func (p *pipelineBuilder) countLimit() *plan.Limit {
	if l := p.q.Limit; l != nil && l.Count != nil && !l.WithTies {
		return l
	}
	return nil
}

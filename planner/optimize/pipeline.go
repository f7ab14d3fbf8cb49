package optimize

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
)

// pipeline is the stages built so far for one query: what partitions can do goes into
// the scan's program, the rest stands behind it. scan is the leaf as long as nothing
// stands behind it.
type pipeline struct {
	planner *Planner
	q       *logical.Select
	stage   plan.Stage
	scan    *plan.Scan
	// aggregated says that stage has computed the query's aggregates.
	aggregated bool
	locks      *rowLocking // nil: none is left to be placed
}

// build adds everything that stands behind FROM and WHERE.
func (p *pipeline) build() plan.Stage {
	q := p.q
	rows, order := sortedRows(q)
	switch {
	case p.locks == nil:
	case q.Grouped || q.Distinct || len(q.On) > 0:
		p.lockAll()
	default:
		rows = p.locks.carry(rows)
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
	} else if len(rows) > len(q.Output) {
		p.stage = &plan.Cut{Input: p.stage, Columns: len(q.Output)}
	}
	return p.stage
}

// sortedRows are the expressions of the rows that are sorted: the output, then what
// only ORDER BY names; for DISTINCT ON its expressions come first. The order is
// by columns of these rows.
func sortedRows(q *logical.Select) ([]expr.Expr, []command.Order) {
	on, rows := expr.List{Exprs: q.On}, expr.List{Exprs: slices.Clone(q.On)}
	for _, c := range q.Output {
		rows.Exprs = append(rows.Exprs, c.Expr)
	}
	order := make([]command.Order, len(q.Order))
	for i, k := range q.Order {
		column := len(q.On) + k.Column
		if k.Column < 0 {
			column = rows.Place(k.Expr)
		} else if at := on.Find(q.Output[k.Column].Expr); at >= 0 {
			column = at
		}
		order[i] = command.Order{Column: column, Descending: k.Descending, NullsFirst: k.NullsFirst}
	}
	return rows.Exprs, order
}

// aggregate computes groups and aggregates: in the partitions where all
// aggregates can be merged from partial states.
func (p *pipeline) aggregate() {
	q := p.q
	stage := &plan.Aggregate{Groups: q.Groups, GroupCount: len(q.Groups), Aggregates: q.Aggregates, Sets: q.Sets}
	if p.scan != nil && (p.scan.Lock != nil || p.scan.Joined != nil || !p.end(stage)) {
		if p.scan.Lock == nil && mergeable(q.Aggregates) { // rows that are locked come here one by one
			stage.Partial, stage.Groups = true, nil
			p.scan.Program.GroupBy, p.scan.Program.Aggregates = q.Groups, q.Aggregates
			p.scan.Columns = len(q.Groups)
			for _, a := range q.Aggregates {
				p.scan.Columns += a.PartialWidth()
			}
		} else {
			p.inputs(stage)
		}
	}
	stage.Input = p.stage
	p.stage, p.scan = stage, nil
}

func mergeable(calls []*expr.Aggregate) bool {
	for _, a := range calls {
		if a.PartialWidth() == 0 {
			return false
		}
	}
	return true
}

// inputs has the partitions send what the groups and aggregates are computed
// from, and makes the stage compute over that.
func (p *pipeline) inputs(stage *plan.Aggregate) {
	var send expr.List
	over := func(x expr.Expr) expr.Expr {
		if _, constant := x.(*expr.Const); constant {
			return x
		}
		return expr.NewColumn(send.Place(x), x.Type(), expr.ColumnLabel(x))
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

// project computes the rows: in the partitions where nothing stands between.
func (p *pipeline) project(rows []expr.Expr) {
	if p.scan != nil {
		p.scan.Program.Project, p.scan.Columns = rows, len(rows)
		return
	}
	if identity(rows, p.stage.Width()) {
		return
	}
	p.stage = &plan.Project{Input: p.stage, Exprs: rows}
}

func identity(rows []expr.Expr, width int) bool {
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

// distinct drops equal rows; the partitions begin with it.
func (p *pipeline) distinct(order []command.Order) {
	if p.scan != nil {
		if one(p.scan) {
			p.sort(order)
			return
		}
		p.scan.Program.Distinct = true
		p.scan = nil
	}
	p.stage = &plan.Distinct{Input: p.stage, Columns: len(p.q.Output)}
	p.sort(order)
}

// distinctOn keeps the first of the rows that are equal in the columns in front.
func (p *pipeline) distinctOn(order []command.Order) {
	if len(order) > 0 {
		for i := range p.q.On { // so that equal rows follow each other
			if !slices.ContainsFunc(order, func(o command.Order) bool { return o.Column == i }) {
				order = append(order, command.Order{Column: i})
			}
		}
		p.stage = &plan.Sort{Input: p.stage, Order: order}
	}
	p.stage, p.scan = &plan.Distinct{Input: p.stage, Columns: len(p.q.On)}, nil
}

func (p *pipeline) cutFront(from, count int) {
	exprs := make([]expr.Expr, count)
	for i := range exprs {
		exprs[i] = expr.NewColumn(from+i, p.q.Output[i].Expr.Type(), p.q.Output[i].Name)
	}
	p.stage = &plan.Project{Input: p.stage, Exprs: exprs}
}

// sort orders the rows: by reading in key order, by merging what partitions have
// sorted, or here.
func (p *pipeline) sort(order []command.Order) {
	s := p.scan
	if s == nil {
		if len(order) > 0 {
			p.stage = &plan.Sort{Input: p.stage, Order: order, Limit: p.bounded()}
		}
		return
	}
	s.Limit = p.bounded()
	if a, l := s.Access, s.Lock; l != nil && a.Entries != nil && !a.Index.Unique && (l.Wait == command.LockSkips || s.Limit != nil && len(order) > 0) {
		// All that the index finds would be locked, and not the first rows alone; or would count as read, also what is skipped.
		a.Entries, a.Index = nil, nil
	}
	if len(order) == 0 || one(s) {
		return
	}
	waits := s.Lock != nil && s.Lock.Wait == command.LockWaits && s.Above == nil
	if s.Access.Keys() || s.Access.Entries != nil { // rows come as partitions answer
		if reverse, ok := keyOrder(s, order); waits && (reverse || !ok) {
			s.Order = order // they are locked in it; else in that of their keys
		}
		s.Limit = nil
		p.stage = &plan.Sort{Input: p.stage, Order: order, Limit: p.bounded()}
		return
	}
	reverse, ok := false, false
	if s.Joined == nil {
		reverse, ok = keyOrder(s, order)
	}
	switch {
	case ok:
		s.Program.OrderBy, s.Program.KeyOrder, s.Reverse, s.Order = order, true, reverse, order
	case p.bounded() != nil:
		s.Program.OrderBy, s.Order = order, order
		if s.Joined == nil {
			s.Reverse = fromEnd(s, order)
			p.planner.orderLookup(s, order, p.planner.wanted(s.Limit))
		}
	default:
		if waits {
			s.Order = order // they are locked in it
		}
		s.Limit = nil
		p.stage = &plan.Sort{Input: p.stage, Order: order, Limit: p.bounded()}
	}
}

// one reports whether a scan gives one row at most.
func one(s *plan.Scan) bool { return s.Access.Single() && s.Joined == nil }

// bounded is the limit if it bounds the number of rows; nil otherwise.
func (p *pipeline) bounded() *plan.Limit {
	if l := p.q.Limit; l != nil && l.Count != nil && !l.WithTies {
		return l
	}
	return nil
}

// keyOrder reports whether an order is that of the keys, or the reverse of it.
// Columns of the key that have one value only may be left out.
func keyOrder(s *plan.Scan, order []command.Order) (reverse, ok bool) {
	fixed := s.Access.FixedColumns()
	next := 0
	for _, o := range order {
		at, isKey := keyColumn(s.Table, s.Program.Project[o.Column])
		if !isKey {
			return false, false
		}
		if at >= 0 && at < fixed {
			continue
		}
		next = max(next, fixed)
		if at != next || (next > fixed && reverse != o.Descending) {
			return false, false
		}
		reverse = o.Descending
		if next++; next == len(s.Table.PrimaryKey) {
			break // the key is unique: what follows does not matter
		}
	}
	return reverse, true
}

// fromEnd reports whether an order that is not that of the keys begins with the reverse of it.
// A partition that reads from there may stop early.
func fromEnd(s *plan.Scan, order []command.Order) bool {
	fixed := s.Access.FixedColumns()
	for _, o := range order {
		if at, isKey := keyColumn(s.Table, s.Program.Project[o.Column]); !isKey || at >= fixed {
			return isKey && at == fixed && o.Descending
		}
	}
	return false
}

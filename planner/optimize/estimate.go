package optimize

import (
	"math"

	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/logical"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/statistics"
)

const (
	// unknownRows is what a relation is taken to have of which nothing is known.
	unknownRows = 1000
	// leastRows is what a table is taken to have at least: a plan is used again when it has grown.
	leastRows = 10_000
	// lookUpCost is how many rows of a scan an object costs that is asked for by its key.
	lookUpCost = 48
	// indexLookUpCost is that of what is looked for by an index, or the beginning of a key, in all partitions.
	indexLookUpCost = 64
	// cachedRows is about how many rows the cache of blocks holds. In a larger table each partition reads a block for each
	// look-up, while a scan goes by columns that are in memory.
	cachedRows = 1 << 20
)

// tableRows is about how many rows a table has.
func (p *Planner) tableRows(t *catalog.Table) float64 {
	rows, known := int64(0), false
	if p.Rows != nil {
		rows, known = p.Rows(t)
	}
	if !known {
		return leastRows
	}
	if s := p.statistics(t); s != nil { // plans are made anew when there are other statistics
		return max(float64(rows), 1)
	}
	return max(float64(rows), leastRows)
}

// prefixLookUpCost is how many rows of a scan it costs to find those whose keys have one beginning.
func (p *Planner) prefixLookUpCost(t *logical.Table) float64 {
	if t.Lock == nil && !t.Table.Grouped() && p.tableRows(t.Table) > cachedRows {
		return 4 * indexLookUpCost
	}
	return indexLookUpCost
}

// readingAll is what it costs to read a whole table, in rows.
func (p *Planner) readingAll(t *logical.Table) float64 {
	rows := p.tableRows(t.Table)
	if t.Lock != nil {
		return locking(rows)
	}
	return rows
}

// locking is what it costs to read rows of a table that is locked, in rows of another one. Others change that table, too, and a
// transaction is in conflict with them for all that it has read, also for rows that the join leaves out.
func locking(rows float64) float64 { return (rows/2 + min(rows, 1000)) * lookUpCost }

// statistics are those of a table; nil: there are none.
func (p *Planner) statistics(t *catalog.Table) *statistics.Table {
	if p.Statistics == nil {
		return nil
	}
	return p.Statistics(t)
}

// expect notes for EXPLAIN how many rows are expected of a stage.
func (p *Planner) expect(s plan.Stage, rows float64) {
	if p.Estimates != nil && s != nil {
		p.Estimates[s] = rows
	}
}

// estimate is about how many rows a scan finds, where there are no statistics.
func (p *Planner) estimate(s *plan.Scan) float64 {
	rows := s.Access.FoundRows(p.tableRows(s.Table))
	if s.Program.Filter != nil {
		rows *= plan.Passes(s.Program.Filter)
	}
	return rows
}

func selectivity(conds []condition) float64 {
	share := 1.0
	for _, c := range conds {
		share *= plan.Passes(c.Expr)
	}
	return share
}

// size is about how many rows a node has.
func (j *joining) size(n node) float64 {
	switch n := n.(type) {
	case *leaf:
		if n.sized != len(n.conds)+1 { // conditions are only added
			n.sized, n.rows = len(n.conds)+1, j.leafRows(n)
			if n.first != nil {
				n.rows = min(n.rows, n.first.rows)
			}
		}
		return n.rows
	case *group:
		rows := 1.0
		for _, item := range n.items {
			rows *= j.size(item)
		}
		return max(rows*j.matching(n.conds), 1)
	case *outerJoin:
		return j.joinedRows(n.kind, j.size(n.left), j.size(n.right), n.on)
	}
	return unknownRows
}

func (j *joining) leafRows(l *leaf) float64 {
	t, ok := l.rel.(*logical.Table)
	if !ok {
		return max(j.relationRows(l.rel)*selectivity(l.conds), 1)
	}
	if s := j.planner.statistics(t.Table); s != nil {
		return max(j.planner.tableRows(t.Table)*j.planner.share(t, s, l.conds), 1)
	}
	where, err := j.planner.allOf(l.conds)
	if err != nil {
		return unknownRows
	}
	scan, err := j.scanOf(t, where)
	if err != nil {
		return unknownRows
	}
	return j.planner.estimate(scan)
}

// relationRows is about how many rows a relation has that is no table.
func (j *joining) relationRows(r logical.Relation) float64 {
	switch r := r.(type) {
	case *logical.Rows:
		if v, ok := r.Stage.(*plan.Values); ok {
			return float64(len(v.Rows))
		}
	case *logical.Subquery:
		return j.queryRows(r.Query)
	case *logical.SetOperation:
		return j.queryRows(r.Left) + j.queryRows(r.Right)
	case *logical.Windows:
		return j.queryRows(r.Query)
	case *logical.Reference:
		if r.Working { // each step adds about as many
			return j.namedRows(r.With.Base)
		}
		if r.With.Query != nil {
			return j.namedRows(r.With.Query)
		}
	}
	return unknownRows
}

// namedRows is queryRows of a query of WITH. That is found once: where each names the one before twice, there are more ways to the
// first one than can be gone.
func (j *joining) namedRows(q *logical.Select) float64 {
	p := j.planner
	rows, known := p.named[q]
	if !known {
		rows = min(j.queryRows(q), math.MaxInt64)
		if p.named == nil {
			p.named = make(map[*logical.Select]float64)
		}
		p.named[q] = rows
	}
	return rows
}

// queryRows is about how many rows a query has.
func (j *joining) queryRows(q *logical.Select) float64 {
	var rows float64
	if t, ok := q.From.(*logical.Table); ok {
		l := &leaf{rel: t}
		if q.Where != nil {
			l.conds = []condition{{Expr: q.Where}}
		}
		rows = j.leafRows(l)
	} else if rows = j.relationRows(q.From); q.Where != nil {
		rows *= plan.Passes(q.Where)
	}
	if q.Grouped && len(q.Groups) == 0 {
		rows = 1
	}
	if q.Limit != nil && q.Limit.Count != nil {
		rows = min(rows, j.planner.wanted(q.Limit))
	}
	return max(rows, 1)
}

// joinedRows is about how many rows a join gives.
func (j *joining) joinedRows(kind plan.JoinKind, left, right float64, on []condition) float64 {
	rows := left * right * j.matching(on)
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

// matching is about the share of all pairs of rows for which the conditions of a join hold.
func (j *joining) matching(on []condition) float64 {
	share := 1.0
	var equal []equality
	for _, c := range on {
		if j.planner.alive() != nil { // the next step fails
			break
		}
		if c.of.empty() {
			continue
		}
		e, ok := j.equality(c)
		if !ok {
			share *= plan.Passes(c.Expr)
			continue
		}
		i := slices.IndexFunc(equal, func(o equality) bool { return o.left == e.left && o.right == e.right })
		if i < 0 {
			equal = append(equal, e)
			continue
		}
		equal[i].leftColumns = append(equal[i].leftColumns, e.leftColumns...)
		equal[i].rightColumns = append(equal[i].rightColumns, e.rightColumns...)
	}
	for _, e := range equal {
		share /= max(j.values(e.left, e.leftColumns), j.values(e.right, e.rightColumns), 1)
	}
	return share
}

// equality is that of columns of two relations, the one with the lower number on the left. A column that is not a
// table's own is -1.
type equality struct {
	left, right               *leaf
	leftColumns, rightColumns []int
}

func (j *joining) equality(c condition) (e equality, ok bool) {
	call, isCall := c.Expr.(*expr.Call)
	if !isCall || call.Op != "=" || len(call.Args) != 2 {
		return e, false
	}
	side := func(x expr.Expr) (*leaf, int) {
		own := -1
		if cast, ok := x.(*expr.Cast); ok {
			x = cast.Arg
		}
		if column, ok := x.(*expr.Column); ok {
			l := j.of(column.Index)
			if l == nil {
				return nil, -1
			}
			if t, ok := l.rel.(*logical.Table); ok && column.Index-t.Base < len(t.Table.Columns) {
				own = column.Index - t.Base
			}
			return l, own
		}
		if of := j.condition(x).of; !of.empty() {
			return j.all[of.first()], own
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
	return equality{l, r, []int{lc}, []int{rc}}, true
}

// values is about how many different values some columns of a relation have together.
func (j *joining) values(l *leaf, columns []int) float64 {
	t, ok := l.rel.(*logical.Table)
	if q, sub := l.rel.(*logical.Subquery); sub && q.Query.Grouped {
		return j.size(l)
	}
	if !ok {
		return min(j.size(l), unknownRows)
	}
	rows := j.planner.tableRows(t.Table)
	if isKey(t.Table, columns) {
		return rows
	}
	s := j.planner.statistics(t.Table)
	values := 1.0
	for _, c := range columns {
		if s != nil && c >= 0 {
			values *= max(s.Columns[c].Distinct, 1)
		} else {
			values *= statistics.UnknownValues
		}
	}
	return min(values, rows)
}

// isKey reports whether columns have all of the primary key, or of a unique index.
func isKey(t *catalog.Table, columns []int) bool {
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

// hashable reports whether equal values of both sides have equal hashes once they are of one type.
func hashable(l, r expr.Expr) bool {
	if l.Type().OID == r.Type().OID {
		return true
	}
	number := func(t datum.Type) bool { return t.IsInteger() || t.Is(datum.Numeric) || t.IsFloat() }
	text := func(t datum.Type) bool { return t.Is(datum.Text) || t.Is(datum.Varchar) }
	return number(l.Type()) && number(r.Type()) || text(l.Type()) && text(r.Type())
}

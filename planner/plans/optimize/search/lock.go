package search

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A scan locks the rows that it returns. If a join, filter or LIMIT above the scan may discard some of them, or a sort
// reorders them, the scan reads without locks, and a plan.LockRows stage locks the remaining rows.

// lockOf returns the locking clause of a relation, or nil if it has none.
func lockOf(l *transform.Leaf) *plan.Lock {
	if t, ok := l.Rel.(*logical.Table); ok {
		return t.Lock
	}
	if r := l.LockedRelation(); r != nil {
		return r.Lock
	}
	return nil
}

// tablesLockedAboveJoin returns the tables that a LockRows stage above the join must read again, or nil if the scans
// can do the locking themselves.
//
// The provisional result holds the SKIP LOCKED tables and the tables that are joined to them on a unique key. Of
// these tables, only the rows that LockRows returns enter the read set (see plan.Scan.Provisional).
func (j *joinPlanner) tablesLockedAboveJoin(tree transform.Node, q *logical.Select) (tables []*transform.Leaf, provisional normalize.RelationSet) {
	var skipping normalize.RelationSet
	drops := q.Limit != nil || len(q.Order) > 0
	for number := range transform.NonNullableRelations(tree).Each {
		l := j.Leaves[number]
		if lockOf(l) == nil {
			continue
		}
		tables = append(tables, l)
		drops = drops || l.LockedRelation() != nil || !j.PreservesRows(tree, l) || filteredOnCoordinator(l)
		if lockOf(l).SkipsLocked() {
			skipping.Add(number)
		}
	}
	if len(tables) == 0 || !drops && len(tables) == 1 {
		return nil, nil
	}
	provisional = j.addUniquelyJoined(tree, skipping)
	for number := range provisional.Each {
		if l := j.Leaves[number]; lockOf(l) == nil {
			tables = append(tables, l)
		}
	}
	return tables, provisional
}

// addUniquelyJoined extends the given set with every table that is joined on one of its unique keys to relations in
// the set, and repeats until no table can be added. Each added table contributes exactly one row per row of the
// original relations.
func (j *joinPlanner) addUniquelyJoined(tree transform.Node, known normalize.RelationSet) normalize.RelationSet {
	conds := innerConditions(tree)
	for more := !known.Empty(); more; {
		more = false
		for number := range transform.NonNullableRelations(tree).Each {
			l := j.Leaves[number]
			t, ok := l.Rel.(*logical.Table)
			if !ok || known.Has(number) {
				continue
			}
			var key []int
			for _, c := range conds {
				_, own := j.equalSides(c, known, l.Self)
				if column := normalize.UnderlyingColumn(own); column != nil && !slices.Contains(key, column.Index-t.Base) {
					key = append(key, column.Index-t.Base)
				}
			}
			if _, unique := t.Table.UniqueKey(key); unique {
				known.Add(number)
				more = true
			}
		}
	}
	return known
}

// innerConditions returns the join conditions that are true for every row of a join tree.
func innerConditions(n transform.Node) (conds []normalize.Condition) {
	switch n := n.(type) {
	case *transform.OuterJoin:
		if n.Kind != plan.FullJoin {
			return innerConditions(n.Left)
		}
	case *transform.InnerJoin:
		conds = slices.Clone(n.Conds)
		for _, item := range n.Items {
			conds = append(conds, innerConditions(item)...)
		}
	}
	return conds
}

// returnsAllLookedUpRows reports whether s is a join that looks up rows of a locked table by key and returns every
// row that it finds.
func returnsAllLookedUpRows(s plan.Stage) bool {
	join, ok := s.(*plan.Join)
	if !ok || join.LookupParams == nil || join.LookupValues != nil || join.Cond != nil || join.Kind != plan.InnerJoin {
		return false
	}
	scan, ok := join.Right.(*plan.Scan)
	return ok && scan.Lock != nil && scan.Access.IsPointLookup()
}

// pendingRowLocks is a LockRows stage that has not been inserted into the plan yet.
type pendingRowLocks struct {
	stage   *plan.LockRows
	columns [][]expr.Expr // for each locked table, its columns in the joined row
}

// lockRows moves the locking of the given tables from their scans to a stage above the join.
func (j *joinPlanner) lockRows(tables []*transform.Leaf, provisional normalize.RelationSet, rows *subplan) (*pendingRowLocks, error) {
	out := &pendingRowLocks{stage: &plan.LockRows{}}
	for _, l := range tables {
		if r := l.LockedRelation(); r != nil {
			if err := j.lockByRevision(r, rows, out); err != nil {
				return nil, err
			}
			continue
		}
		t := l.Rel.(*logical.Table)
		for _, scan := range j.scans[t] {
			scan.LockedBy, scan.Provisional = out.stage, provisional.Has(l.Number)
		}
		where, err := normalize.AllOf(j.Planner, slices.DeleteFunc(slices.Clone(l.Conds), func(c normalize.Condition) bool { return !normalize.CanPushDown(c.Expr) }))
		if err != nil {
			return nil, err
		}
		scan, err := j.scanOf(t, where)
		if err != nil {
			return nil, err
		}
		columns := transform.IdentifyingColumns(t)
		for _, id := range slices.Sorted(maps.Keys(j.needed)) {
			if j.LeafOf(id) == l && !slices.ContainsFunc(columns, func(c *expr.Column) bool { return c.Index == id }) {
				columns = append(columns, j.needed[id])
			}
		}
		var joined []expr.Expr
		for _, c := range columns {
			scan.Program.Project = append(scan.Program.Project, c.At(c.Index-t.Base))
			joined = append(joined, c.At(rows.position(c.Index)))
		}
		scan.Columns = len(columns)
		out.stage.Tables, out.columns = append(out.stage.Tables, plan.LockedTable{Scan: scan}), append(out.columns, joined)
	}
	return out, nil
}

// appendLockColumns extends the projection rows with the columns that locking needs.
func (r *pendingRowLocks) appendLockColumns(rows []expr.Expr) []expr.Expr {
	places := map[int]int{}
	for at, x := range rows {
		if c, ok := x.(*expr.Column); ok {
			places[c.Index] = at
		}
	}
	for i, columns := range r.columns {
		t := &r.stage.Tables[i]
		for _, x := range columns {
			at, exists := places[x.(*expr.Column).Index]
			if !exists {
				at, rows = len(rows), append(rows, x)
			}
			t.Columns = append(t.Columns, at)
		}
	}
	return rows
}

// lockAll locks every row of the join before grouping.
func (p *pipelineBuilder) lockAll() {
	for i, columns := range p.locks.columns {
		t := &p.locks.stage.Tables[i]
		for _, x := range columns {
			t.Columns = append(t.Columns, x.(*expr.Column).Index)
		}
	}
	p.lock(nil)
}

// lockFirst sorts the rows and locks as many as the query's LIMIT needs.
func (p *pipelineBuilder) lockFirst(order []command.SortKey) {
	p.locks.stage.Ordered = len(order) > 0
	p.stage = sorted(p.planner, p.stage, order, nil) // without a limit, because locking may skip the first rows
	if l := p.q.Limit; l == nil || !l.WithTies {     // only the Limit stage knows the ties, so they are locked above it
		p.lock(p.countLimit())
	}
}

func (p *pipelineBuilder) lock(limit *plan.Limit) {
	s := p.locks.stage
	for i := range s.Tables {
		if t := &s.Tables[i]; t.Subtable { // see transform.RevisionColumns
			t.TableOID, t.Columns = t.Columns[t.Scan.Columns], t.Columns[:t.Scan.Columns]
		}
	}
	s.Input, s.Limit = p.stage, limit
	p.stage, p.locks = s, nil
}

package search

import (
	"math"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/logical"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/estimate"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/optimize/transform"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// planColocated plans a query whose tables share placement groups (catalog.PlacementGroup) and are joined on the group
// columns, or are reference tables. Each partition joins its own rows. It returns nil if the tables are not colocated in
// this way, or if the query needs work that partitions cannot do.
func (j *joinPlanner) planColocated(n transform.Node, q *logical.Select) (*pushedJoin, error) {
	c := &colocatedJoin{joinPlanner: j}
	if !j.Planner.Rules.Enabled(rule.ColocatedJoin) || normalize.HasCoordinatorExpr(q) || normalize.HasSubqueryOrCoordinatorExpr(q) || !c.add(n) || len(c.tables) < 2 {
		return nil, nil
	}
	q, err := q.RenumberColumns(c.Planner.Folder.Interrupt, c.position)
	if err != nil {
		return nil, err
	}
	scan, err := c.scan()
	if err != nil || !c.referenceJoinsPay(scan, q) {
		return nil, err
	}
	if q.Limit != nil {
		limit := *q.Limit // the fallback plan needs its own Limit
		q.Limit = &limit
	}
	rows := c.rowsRead(scan, n, q)
	line := &pipelineBuilder{planner: j.Planner, q: q, scan: scan, stage: scan}
	stage := line.build()
	if c.readsSystemColumnsOfCopy(scan) {
		return nil, nil
	}
	return &pushedJoin{stage: stage, scan: scan, rowsRead: rows}, nil
}

// colocatedJoin is a sequence of tables that a partition joins in order.
type colocatedJoin struct {
	*joinPlanner
	tables    []colocatedTable
	relations normalize.RelationSet
	width     int // number of columns in the joined row
}

// colocatedTable is one table of a colocatedJoin. The first table is scanned, and the others are joined to it.
type colocatedTable struct {
	*transform.Leaf
	table *catalog.Table
	base  int // position of its first column in the joined row
	join  command.Join
}

// maxColocatedTables is the maximum number of tables in an inner join for which addInnerJoin searches for the best
// table to scan first. Larger joins that need this search are not pushed down.
const maxColocatedTables = 8

// add appends the tables of a join tree. It returns false if the partitions cannot join them.
func (c *colocatedJoin) add(n transform.Node) bool {
	if l := onlyTable(n); l != nil {
		return c.addFirstTable(l)
	}
	switch n := n.(type) {
	case *transform.OuterJoin:
		right := onlyTable(n.Right)
		return n.Kind != plan.FullJoin && right != nil && c.add(n.Left) && c.join(n.Kind, right, n.On)
	case *transform.InnerJoin:
		return c.addInnerJoin(n)
	}
	return false
}

// addInnerJoin appends the items of an inner join, and returns false if the partitions cannot join them. At most one
// item may be something other than a plain table, and that item is added first. If all items are plain tables, it
// starts with the table that minimizes the rows examined.
func (c *colocatedJoin) addInnerJoin(g *transform.InnerJoin) bool {
	first := -1
	for i, item := range g.Items {
		if onlyTable(item) != nil {
			continue
		}
		if first >= 0 {
			return false
		}
		first = i
	}
	if first < 0 {
		if len(g.Items) > maxColocatedTables {
			return false
		}
		first = c.cheapestFirstTable(g)
	}
	if first < 0 || !c.add(g.Items[first]) {
		return false
	}
	rest := slices.Delete(slices.Clone(g.Items), first, first+1)
	conds := slices.Clone(g.Conds)
	for len(rest) > 0 {
		at := slices.IndexFunc(rest, func(item transform.Node) bool {
			l := onlyTable(item)
			var on, later []normalize.Condition
			for _, x := range conds {
				if x.Relations.Overlaps(l.Self) && x.Relations.SubsetOf(c.relationsWith(l)) {
					on = append(on, x)
				} else {
					later = append(later, x)
				}
			}
			if !c.join(plan.InnerJoin, l, on) {
				return false
			}
			conds = later
			return true
		})
		if at < 0 {
			return false
		}
		rest = slices.Delete(rest, at, at+1)
	}
	return len(conds) == 0 || c.addPostFilter(conds)
}

// relationsWith returns the relations added so far, plus l.
func (c *colocatedJoin) relationsWith(l *transform.Leaf) (all normalize.RelationSet) {
	all.AddAll(c.relations)
	all.AddAll(l.Self)
	return all
}

// cheapestFirstTable returns the index of the item to scan first, or -1 if the partitions cannot read one of the
// tables.
func (c *colocatedJoin) cheapestFirstTable(g *transform.InnerJoin) int {
	looked, found := make([]float64, len(g.Items)), make([]float64, len(g.Items))
	var avoided normalize.RelationSet
	for i, item := range g.Items {
		l := onlyTable(item)
		a := c.trialAccess(l)
		if a == nil {
			return -1
		}
		if keys := a.ParentKeys; keys != nil && keys.IsSingleKey() {
			return i // the join then reads a single placement group
		}
		looked[i] = rowsRead(c.Planner, a)
		found[i] = min(c.leafRows(l), looked[i])
		if a.All && a.Entries == nil && a.Lookup == nil && c.lookUpStaysInGroup(g.All, l, g.Conds) {
			avoided.AddAll(l.Self) // another table confines the join to one placement group
		}
	}
	best, bestRows := -1, 0.0
	for i := range looked {
		if isReferenceTable(g.Items[i]) && slices.ContainsFunc(g.Items, func(n transform.Node) bool { return !isReferenceTable(n) }) {
			continue // only other reference tables can be joined to it
		}
		if g.Items[i].Relations().Overlaps(avoided) {
			continue
		}
		cost := looked[i]
		for other := range looked {
			if other != i { // looked up by key, or hashed
				cost += min(estimate.LookUpCost*found[i], 2*looked[other])
			}
		}
		if best < 0 || cost < bestRows {
			best, bestRows = i, cost
		}
	}
	return best
}

// canInclude reports whether a table can take part in the colocated join. The tables of a schema group are joined
// like auto tables instead, because a partition would join them without their indexes.
func (c *colocatedJoin) canInclude(l *transform.Leaf) bool {
	t := l.Rel.(*logical.Table)
	return t.Lock == nil && len(l.LateralParams) == 0 && canPushDownAll(l.Conds) && (len(c.tables) == 0 || t.Table.Placement.Replicated ||
		t.Table.Grouped() && !t.Table.InSchemaGroup() && c.tables[0].table.Placement.Group.ID == t.Table.Placement.Group.ID)
}

// canPushDownAll reports whether the partitions can evaluate all the conditions in a colocated join. It rejects
// subqueries, and also volatile conditions, because the join may evaluate a condition any number of times.
func canPushDownAll(conds []normalize.Condition) bool {
	return !slices.ContainsFunc(conds, func(x normalize.Condition) bool {
		return !normalize.CanPushDown(x.Expr) || expr.HasSubquery(x.Expr) || expr.VolatilityOf(x.Expr) == expr.Volatile
	})
}

func (c *colocatedJoin) addFirstTable(l *transform.Leaf) bool {
	return c.canInclude(l) && c.appendTable(l, command.Join{})
}

func (c *colocatedJoin) appendTable(l *transform.Leaf, join command.Join) bool {
	t := l.Rel.(*logical.Table).Table
	c.tables = append(c.tables, colocatedTable{Leaf: l, table: t, base: c.width, join: join})
	c.relations.AddAll(l.Self)
	c.width += len(t.Columns) + len(catalog.SystemColumns)
	return true
}

// join appends table l, and reports whether it could. The join conditions must guarantee that a row of l matches
// only rows of its own placement group, unless l is a reference table.
func (c *colocatedJoin) join(kind plan.JoinKind, l *transform.Leaf, on []normalize.Condition) bool {
	if !c.canInclude(l) || !canPushDownAll(on) || !c.samePlacementGroup(l, on) {
		return false
	}
	t := l.Rel.(*logical.Table).Table
	type pair struct {
		left, right expr.Expr
		place       int // position of right in the table's key
	}
	var pairs []pair
	var rest []normalize.Condition
	for _, x := range on {
		if c.impliedByGroup(x, l) {
			continue
		}
		left, right := c.equalSides(x, c.relations, l.Self)
		if right == nil || !equalByKeyEncoding(left.Type()) {
			rest = append(rest, x)
			continue
		}
		place, ok := c.keyPosition(right, l)
		if !ok {
			place = math.MaxInt32
		}
		pairs = append(pairs, pair{left, right, place})
	}
	slices.SortStableFunc(pairs, func(a, b pair) int { return a.place - b.place })
	join := command.Join{Kind: kind, Table: t.ID, Schema: t.Version, Base: c.width}
	if t.Placement.Replicated {
		join.Table = t.ID.Copies()
	}
	c.appendTable(l, join)
	to := &c.tables[len(c.tables)-1].join
	for i, p := range pairs {
		left, err := expr.MapColumnsInterruptible(c.Planner.Folder.Interrupt, p.left, c.position)
		if err != nil {
			return false
		}
		right, err := expr.MapColumnsInterruptible(c.Planner.Folder.Interrupt, p.right, c.position)
		if err != nil {
			return false
		}
		to.Left, to.Right = append(to.Left, left), append(to.Right, right)
		if to.Keys == i && p.place == t.Placement.Group.Columns+i {
			to.Keys++
		}
	}
	var err error
	to.Cond, err = c.combineConditions(rest)
	return err == nil
}

// addPostFilter makes the last join discard the rows that do not satisfy conds. It reports whether that is
// possible.
func (c *colocatedJoin) addPostFilter(conds []normalize.Condition) bool {
	to := &c.tables[len(c.tables)-1].join
	if len(c.tables) < 2 || to.Where != nil || !canPushDownAll(conds) {
		return false
	}
	var err error
	to.Where, err = c.combineConditions(conds)
	return err == nil
}

func (c *colocatedJoin) combineConditions(conds []normalize.Condition) (expr.Expr, error) {
	x, err := normalize.AllOf(c.Planner, conds)
	if err != nil || x == nil {
		return nil, err
	}
	return expr.MapColumnsInterruptible(c.Planner.Folder.Interrupt, x, c.position)
}

// samePlacementGroup reports whether the conditions guarantee that a row of l is in the same placement group as the
// rows that it is joined with. Each placement group column of l must be equated with the same column of an earlier
// table, or with the same constant as that column of the first table. A join along a followed foreign key also
// qualifies.
func (c *colocatedJoin) samePlacementGroup(l *transform.Leaf, on []normalize.Condition) bool {
	if c.followsOrLeads(l, on) {
		return true
	}
	for k := range l.Rel.(*logical.Table).Table.Placement.Group.Columns {
		if !slices.ContainsFunc(on, func(x normalize.Condition) bool {
			return slices.ContainsFunc(c.tables, func(other colocatedTable) bool {
				return other.table.Grouped() && c.equatesGroupColumn(x, l, other.Leaf, k)
			})
		}) && !c.sameGroupConstant(l, k) {
			return false
		}
	}
	return true
}

// impliedByGroup reports whether x equates a placement group column of l with the same column of the first table.
// Rows of the same placement group always satisfy such a condition.
func (c *colocatedJoin) impliedByGroup(x normalize.Condition, l *transform.Leaf) bool {
	for k := range l.Rel.(*logical.Table).Table.Placement.Group.Columns {
		if c.equatesGroupColumn(x, l, c.tables[0].Leaf, k) {
			return true
		}
	}
	return false
}

// equatesGroupColumn reports whether x is an equality between the k-th placement group columns of a and b.
func (c *colocatedJoin) equatesGroupColumn(x normalize.Condition, a, b *transform.Leaf, k int) bool {
	call, ok := x.Expr.(*expr.Call)
	if !ok || call.Op != "=" || len(call.Args) != 2 || call.Args[0].Type().Kind() != call.Args[1].Type().Kind() {
		return false
	}
	is := func(x expr.Expr, l *transform.Leaf) bool {
		place, ok := c.keyPosition(x, l)
		return ok && place == k
	}
	return is(call.Args[0], a) && is(call.Args[1], b) || is(call.Args[1], a) && is(call.Args[0], b)
}

// sameGroupConstant reports whether the conditions on l and on the first table set the k-th placement group column
// to the same constant.
func (c *colocatedJoin) sameGroupConstant(l *transform.Leaf, k int) bool {
	first := c.tables[0].Leaf
	for _, x := range l.Conds {
		for _, y := range first.Conds {
			if v, w := c.groupColumnConstant(x, l, k), c.groupColumnConstant(y, first, k); v != nil && w != nil && expr.Same(v, w) {
				return true
			}
		}
	}
	return false
}

// groupColumnConstant returns the constant that x equates with the k-th placement group column of l, or nil.
func (c *colocatedJoin) groupColumnConstant(x normalize.Condition, l *transform.Leaf, k int) expr.Expr {
	call, ok := x.Expr.(*expr.Call)
	if !ok || call.Op != "=" || len(call.Args) != 2 || !normalize.IsRuntimeConstant(call.Args[1]) {
		return nil
	}
	if place, ok := c.keyPosition(call.Args[0], l); !ok || place != k {
		return nil
	}
	return call.Args[1]
}

// keyPosition returns the position in l's primary key of the column that x refers to. It returns false unless the
// values of x have the same key encoding as the column.
func (c *colocatedJoin) keyPosition(x expr.Expr, l *transform.Leaf) (int, bool) {
	if of := c.Condition(x).Relations; of.Empty() || !of.SubsetOf(l.Self) {
		return 0, false
	}
	t := l.Rel.(*logical.Table)
	own, err := expr.MapColumnsInterruptible(c.Planner.Folder.Interrupt, x, func(id logical.ColumnID) int { return id - t.Base })
	if err != nil {
		return 0, false
	}
	place, ok := normalize.KeyColumn(t.Table, own)
	return place, ok && equalByKeyEncoding(x.Type()) && t.Table.Columns[t.Table.PrimaryKey[place]].Type.Kind() == x.Type().Kind()
}

// equalByKeyEncoding reports whether values of type t are equal exactly if their key encodings (datum.AppendKey)
// are equal.
func equalByKeyEncoding(t datum.Type) bool {
	switch t.Kind() {
	case datum.KindInt, datum.KindBool, datum.KindBytes, datum.KindUUID, datum.KindDate, datum.KindTime,
		datum.KindTimestamp, datum.KindTimestampTZ, datum.KindNumeric:
		return true
	case datum.KindText:
		return !t.Is(datum.Char)
	}
	return false
}

// position returns the position of a column in the joined row.
func (c *colocatedJoin) position(id logical.ColumnID) int {
	l := c.joinPlanner.LeafOf(id)
	for i := range c.tables {
		if c.tables[i].Leaf == l {
			return c.tables[i].base + id - l.Rel.(*logical.Table).Base
		}
	}
	return -1
}

// scan returns a scan of the first table with the other tables joined to it.
func (c *colocatedJoin) scan() (*plan.Scan, error) {
	where, err := normalize.AllOf(c.Planner, c.tables[0].Conds)
	if err != nil {
		return nil, err
	}
	scan, err := c.scanOf(c.tables[0].Rel.(*logical.Table), where)
	if err != nil {
		return nil, err
	}
	for _, l := range c.tables[1:] {
		if l.join.Filter, err = c.filter(l); err != nil {
			return nil, err
		}
		scan.Joined, scan.Program.Joins = append(scan.Joined, l.table), append(scan.Program.Joins, l.join)
		scan.Aliases = append(scan.Aliases, l.Rel.(*logical.Table).Alias)
	}
	return scan, nil
}

// filter returns the condition that the rows of a joined table must satisfy, including row security.
func (c *colocatedJoin) filter(l colocatedTable) (expr.Expr, error) {
	secure := l.Rel.(*logical.Table).RowSecurityFilter
	if secure != nil {
		var err error
		if secure, err = expr.MapColumnsInterruptible(c.Planner.Folder.Interrupt, secure, func(i int) int { return l.base + i }); err != nil {
			return nil, err
		}
	}
	guards, err := normalize.FoldedConjuncts(c.Planner, secure)
	if err != nil {
		return nil, err
	}
	where, err := c.combineConditions(l.Conds)
	if err != nil {
		return nil, err
	}
	terms, err := normalize.FoldedConjuncts(c.Planner, where)
	if err != nil {
		return nil, err
	}
	return access.SecuredFilter(c.Planner, guards, terms)
}

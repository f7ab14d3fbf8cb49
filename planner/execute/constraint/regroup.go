package constraint

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// regroupKeys is the number of foreign key values that one search for a following table's rows looks for.
const regroupKeys = 512

// regrouper moves the rows of following tables into the placement groups of their parents, after a statement's writes and
// referential actions have separated them. See "Following tables" in ../DESIGN.md.
type regrouper struct {
	ce     *Enforcer
	writes pendingQueue // the writes that have stray rows
	// checked is true if the rows come from deferred checks, so that those without a parent are not deferred again.
	checked bool
}

// strayRows describes rows of one following table that may be in another placement group than their parents.
type strayRows struct {
	table *catalog.Table
	keys  []scans.ForeignKeyValue // values of the followed key, all with the same FromParent
	// groups[i] is the placement group that has the rows with keys[i].
	groups [][]datum.Datum
	// tenants[i] is the only placement group that these rows may join, or nil if they may join any. It is set for deferred checks.
	tenants [][]datum.Datum
	// unchecked is true if the rows need no parents, because triggers were disabled or the key was dropped.
	unchecked bool
	// gathered is true if the rows without a parent must move into the default placement group.
	gathered bool
}

// note queues a write if it may have separated rows of following tables from their parents.
func (g *regrouper) note(ctx context.Context, w pending) error {
	if strays, err := straysOf(ctx, w); len(strays) == 0 || err != nil {
		return err
	}
	return g.ce.enqueue(ctx, &g.writes, w)
}

// announceStrays tells the transaction if a write may have separated rows from their parents, and a routine or another part of
// the statement could look for them before they are regrouped.
func (ce *Enforcer) announceStrays(ctx context.Context, w pending) error {
	if ce.regrouping || !ce.Plan.Routines.Any() && !ce.Plan.HasModifyingCTE() {
		return nil
	}
	strays, err := straysOf(ctx, w)
	if ce.regrouping = len(strays) > 0; ce.regrouping {
		ce.Tx.Deferred.BeginRegrouping()
	}
	return err
}

// straysOf returns the rows of following tables that a write may have separated from their parents.
func straysOf(ctx context.Context, w pending) (strays []strayRows, err error) {
	t := w.of.Table
	if k := t.FollowedKey(); k != nil && slices.Contains(w.of.Keys, k) {
		strays, err = appendStrays(ctx, strays, t, w, func(c RowChange) (scans.ForeignKeyValue, []datum.Datum) {
			if c.Old == nil && c.New != nil && !c.New[t.PrimaryKey[0]].IsNull() { // inserted into its parent's group
				return scans.ForeignKeyValue{}, nil
			}
			return ReferenceOf(c, k), c.New
		})
	}
	for _, r := range w.of.Referrers {
		if err == nil && r.Followed() && !planted.Is(planted.LeftChild) {
			strays, err = appendStrays(ctx, strays, r.Table, w, func(c RowChange) (scans.ForeignKeyValue, []datum.Datum) {
				return keyLeftBehind(t, r.Key, c), c.Old
			})
		}
	}
	return strays, err
}

// keyLeftBehind returns the key of the children that a change of a parent row may have left in its old placement group.
// If the parent has lost its key, another row may have taken that key over, and with it the children.
func keyLeftBehind(parent *catalog.Table, k *catalog.ForeignKey, c RowChange) scans.ForeignKeyValue {
	old, existed := valuesOf(c.Old, k.ParentColumns)
	unchanged := func(i int) bool { return c.Old[i].IsNull() == c.New[i].IsNull() && datum.Equal(c.Old[i], c.New[i]) }
	changed := func(columns []int) bool {
		return slices.ContainsFunc(columns, func(i int) bool { return !unchanged(i) })
	}
	switch {
	case !existed:
	case c.New == nil && k.OnDelete != catalog.NoAction && k.OnDelete != catalog.SetDefault:
	case c.New == nil, changed(k.ParentColumns), changed(parent.PrimaryKey[:parent.Placement.Group.Columns]):
		return scans.ForeignKeyValue{Values: old, FromParent: true}
	}
	return scans.ForeignKeyValue{}
}

// appendStrays appends rows of a following table. For each change, stray returns their key, if any, and a row of the changed
// table that has their placement group.
func appendStrays(ctx context.Context, strays []strayRows, following *catalog.Table, w pending, stray func(RowChange) (scans.ForeignKeyValue, []datum.Datum)) ([]strayRows, error) {
	s := strayRows{table: following, unchecked: w.of.Waives(following.FollowedKey())}
	for i, c := range w.changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		if key, row := stray(c); key.Values != nil {
			s.keys, s.groups = append(s.keys, key), append(s.groups, GroupValues(w.of.Table, row))
		}
	}
	if len(s.keys) > 0 {
		strays = append(strays, s)
	}
	return strays, nil
}

// GroupValues returns the values of a row's placement group columns.
func GroupValues(t *catalog.Table, row []datum.Datum) []datum.Datum {
	values := make([]datum.Datum, t.Placement.Group.Columns)
	for i := range values {
		values[i] = row[t.PrimaryKey[i]]
	}
	return values
}

// run moves the queued rows, and then their descendants. It ends because followed keys form no cycle.
func (g *regrouper) run(ctx context.Context) error {
	defer g.writes.Clear()
	return g.ce.eachPending(ctx, g.writes, func(w pending) error { // it also reaches the writes that regroup adds
		strays, err := straysOf(ctx, w)
		for _, s := range strays {
			if _, err := g.regroup(ctx, s); err != nil {
				return g.ce.NoteError(s.table, err)
			}
		}
		for _, x := range w.of.Indexes { // the write may have made the first orphans
			if err == nil && !g.ce.Tx.Deferred.Pending(x.OID) {
				err = g.ce.rejectOrphanDuplicates(ctx, w.of.Table, x, w.changes)
			}
		}
		return err
	})
}

// regroup searches for the rows of s whose parents are in another placement group, and moves them there. It returns the indexes of
// keys that have no parent but may have rows, if such rows are possible.
func (g *regrouper) regroup(ctx context.Context, s strayRows) (orphans []int, err error) {
	ce, k := g.ce, s.table.FollowedKey()
	defer ce.Stats.Recording().ForForeignKey(k)()
	if err := ce.Tx.Tables().UseRelatedTable(ctx, s.table, lockmode.RowExclusive); err != nil {
		return nil, err
	}
	wanted, err := ce.ParentGroups(ctx, s.table, len(s.keys), func(i int) scans.ForeignKeyValue { return s.keys[i] })
	if err != nil {
		return nil, err
	}
	if err := ce.checkTenant(s.table, wanted); err != nil {
		return nil, err
	}
	for i, tenant := range s.tenants {
		if tenant == nil {
			continue
		}
		if err := plan.CheckTenant(s.table, tenant[0], wanted[i]); err != nil {
			return nil, err
		}
	}
	if s.gathered {
		UseDefaultGroup(s.table, wanted)
	} else if s.unchecked || !g.checked && ce.Tx.Deferred.Pending(k.OID) {
		if orphans, err = g.findOrphans(ctx, s, wanted); err != nil {
			return nil, err
		}
	}
	for n := 0; n < len(orphans) && !g.checked; n++ {
		if err := ce.DeferOrphans(ctx, s.table, s.keys[orphans[n]], s.groups[orphans[n]], s.unchecked); err != nil {
			return nil, err
		}
	}
	misplaced := func(i int) bool { return wanted[i] != nil && !SameGroup(s.groups[i], wanted[i]) }
	return orphans, FindStrays(ctx, s.table, ce.Catalog().TableByOID(k.Parent), s.keys, s.groups, misplaced, func(where expr.Expr) error {
		step := &Step{parent: ce, written: g.note, Declarer: s.table, GathersOrphans: s.gathered}
		if i := slices.IndexFunc(s.table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.OID == s.table.Placement.Follow }); i >= 0 {
			step.Declarer, _ = declaringTable(ce.Catalog(), s.table, s.table.ForeignKeys[i].Name)
		}
		return ce.writer.Regroup(ctx, step, s.table, where)
	})
}

// checkTenant fails if the statement is confined to a tenant, and rows of t would move to another one.
func (ce *Enforcer) checkTenant(t *catalog.Table, groups [][]datum.Datum) error {
	tenant, err := ce.Plan.TenantKey(ce.Catalog(), t, &ce.Env)
	for i := 0; i < len(groups) && err == nil; i++ {
		err = plan.CheckTenant(t, tenant, groups[i])
	}
	return err
}

// UseDefaultGroup replaces each nil in groups with the default placement group of t.
func UseDefaultGroup(t *catalog.Table, groups [][]datum.Datum) {
	for i := range groups {
		if groups[i] == nil {
			groups[i] = t.DefaultGroup()
		}
	}
}

// FindStrays calls regroup with conditions that together match the rows of a following table which must change their placement
// group. The rows with keys[i] are in groups[i], and are wanted if selected(i) is true. A condition may match other rows too.
func FindStrays(ctx context.Context, t, parent *catalog.Table, keys []scans.ForeignKeyValue, groups [][]datum.Datum, selected func(int) bool, regroup func(where expr.Expr) error) error {
	s := strayRows{table: t, keys: keys, groups: groups}
	return s.eachSource(ctx, selected, func(at []int) error {
		where, err := s.condition(ctx, parent, at)
		if err != nil {
			return err
		}
		return regroup(where)
	})
}

// eachSource calls process with the indexes of the selected keys, in batches that each have one placement group.
func (s *strayRows) eachSource(ctx context.Context, selected func(int) bool, process func(at []int) error) error {
	bySource := make(map[object.ID][]int)
	for i, group := range s.groups {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if !selected(i) {
			continue
		}
		id, err := plan.PlacementGroupID(s.table, group)
		if err != nil {
			return err
		}
		bySource[id] = append(bySource[id], i)
	}
	for _, id := range slices.Sorted(maps.Keys(bySource)) {
		for some := range slices.Chunk(bySource[id], inject.Shrink(inject.RequestTargets, regroupKeys, 4)) {
			if err := process(some); err != nil {
				return err
			}
		}
	}
	return nil
}

// SameGroup reports whether two results of GroupValues name the same placement group.
func SameGroup(a, b []datum.Datum) bool {
	return a[0].IsNull() == b[0].IsNull() && (a[0].IsNull() || slices.EqualFunc(a, b, datum.Equal))
}

// condition returns a condition that matches the rows with the keys at the given indexes, which must all be in one
// placement group. If the key has several columns, it may match other rows too.
func (s *strayRows) condition(ctx context.Context, parent *catalog.Table, at []int) (expr.Expr, error) {
	t, k := s.table, s.table.FollowedKey()
	if parent == nil {
		return nil, routing.ErrReplan
	}
	var terms []expr.Expr
	for n, c := range k.Columns {
		column, valueType := expr.NewColumn(c, t.Columns[c].Type, t.Columns[c].Name), t.Columns[c].Type
		if s.keys[0].FromParent {
			valueType = parent.Columns[k.ParentColumns[n]].Type
		}
		values := make([]expr.Expr, len(at))
		for i := range at {
			values[i] = expr.NewConst(s.keys[at[i]].Values[n], valueType.WithMod(-1))
		}
		term, err := refersToAny(ctx, column, values)
		if err != nil {
			return nil, err
		}
		terms = append(terms, term)
	}
	where, err := expr.NewAnd(terms...)
	if err != nil {
		return nil, err
	}
	return inGroupOf(where, t, s.groups[at[0]])
}

// ParentGroups returns the values of the placement group columns for n values of a following table's followed key. The
// result for a value without a parent row is nil. The parents cannot leave their placement groups until the
// transaction ends.
func (ce *Enforcer) ParentGroups(ctx context.Context, t *catalog.Table, n int, key func(int) scans.ForeignKeyValue) ([][]datum.Datum, error) {
	defer ce.Stats.Recording().ForForeignKey(t.FollowedKey())()
	tx := ce.Tx
	sub := ce.scanner.Step(ctx, stmt.Ordinary)
	defer sub.Close()
	p, err := sub.FollowedKeyResolver(t)
	if err != nil {
		return nil, err
	}
	if err := tx.Tables().UseRelatedTable(ctx, p.Table, lockmode.RowShare); err != nil {
		return nil, err
	}
	return p.Groups(ctx, n, key, func(wanted []object.ID) (parents map[object.ID][]datum.Datum, err error) {
		if ce.Purpose == stmt.TableRewrite && tx.OwnedTable(p.Table.ID) != nil {
			return sub.ReadHeldParents(ctx, p, wanted)
		}
		since := tx.Locks.Count()
		if parents, err = sub.LockParentObjects(ctx, p, wanted); err == nil {
			err = ce.unlockMissingParents(ctx, since, wanted, parents)
		}
		return parents, err
	})
}

// inGroupOf restricts a condition on the rows of t to the placement group with the given values.
func inGroupOf(where expr.Expr, t *catalog.Table, group []datum.Datum) (expr.Expr, error) {
	terms := []expr.Expr{where}
	for i, v := range group {
		c := &t.Columns[t.PrimaryKey[i]]
		column := expr.NewColumn(t.PrimaryKey[i], c.Type, c.Name)
		same, err := expr.NewIsNull(column, false)
		if !v.IsNull() {
			same, err = expr.NewOperator("=", column, expr.NewConst(v, c.Type))
		}
		if err != nil {
			return nil, err
		}
		terms = append(terms, same)
	}
	return expr.NewAnd(terms...)
}

package execute

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/planted"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/optimize"
	"github.com/ssmr/ssmr/planner/plan"
)

// regroupKeys is the number of foreign key values that one search for a follower's rows looks for.
const regroupKeys = 512

// regrouper moves the rows of followers into the placement groups of their parents, after a statement's writes and
// referential actions have separated them. See "Followers" in DESIGN.md.
type regrouper struct {
	e       *Execution
	pending []strayRows
}

// strayRows describes rows of one follower that may be in another placement group than their parents.
type strayRows struct {
	table *catalog.Table
	keys  []foreignKeyValue // values of the followed key, all with the same fromParent
	// groups[i] is the placement group that has the rows with keys[i]. If a value is NULL, the rows had no parent.
	groups [][]datum.Datum
}

// note records the followers' rows that the given changes may have separated from their parents.
func (g *regrouper) note(ctx context.Context, writes []pendingForeignKeyCheck) error {
	for _, w := range writes {
		t := w.of.table
		if k := t.FollowedKey(); k != nil && slices.Contains(w.of.keys, k) {
			err := g.add(ctx, t, w, func(c rowChange) (foreignKeyValue, []datum.Datum) {
				if c.old == nil && c.new != nil && !c.new[t.PrimaryKey[0]].IsNull() { // inserted into its parent's group
					return foreignKeyValue{}, nil
				}
				return referenceOf(c, k), c.new
			})
			if err != nil {
				return err
			}
		}
		for _, r := range w.of.referrers {
			if !r.Followed() || planted.Is(planted.LeftChild) {
				continue
			}
			err := g.add(ctx, r.Table, w, func(c rowChange) (foreignKeyValue, []datum.Datum) {
				return keyLeftBehind(t, r.Key, c), c.old
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// keyLeftBehind returns the key of the children that a change of a parent row may have left in its old placement group.
// If the parent has lost its key, another row may have taken that key over, and with it the children.
func keyLeftBehind(parent *catalog.Table, k *catalog.ForeignKey, c rowChange) foreignKeyValue {
	old, existed := valuesOf(c.old, k.ParentColumns)
	unchanged := func(i int) bool { return c.old[i].IsNull() == c.new[i].IsNull() && datum.Equal(c.old[i], c.new[i]) }
	changed := func(columns []int) bool {
		return slices.ContainsFunc(columns, func(i int) bool { return !unchanged(i) })
	}
	switch {
	case !existed:
	case c.new == nil && k.OnDelete != catalog.NoAction && k.OnDelete != catalog.SetDefault:
	case c.new == nil, changed(k.ParentColumns), changed(parent.PrimaryKey[:parent.Placement.Group.Columns]):
		return foreignKeyValue{values: old, fromParent: true}
	}
	return foreignKeyValue{}
}

// add queues rows of a follower. For each change, stray returns their key, if any, and a row of the changed table that
// has their placement group.
func (g *regrouper) add(ctx context.Context, follower *catalog.Table, w pendingForeignKeyCheck, stray func(rowChange) (foreignKeyValue, []datum.Datum)) error {
	s := strayRows{table: follower}
	for i, c := range w.changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		key, row := stray(c)
		if key.values == nil {
			continue
		}
		group := groupValues(w.of.table, row)
		if err := g.e.held.Add(ctx, operator.RowBytes(key.values)+operator.RowBytes(group)); err != nil {
			return err
		}
		s.keys, s.groups = append(s.keys, key), append(s.groups, group)
	}
	if len(s.keys) > 0 {
		g.pending = append(g.pending, s)
	}
	return nil
}

// groupValues returns the values of a row's placement group columns.
func groupValues(t *catalog.Table, row []datum.Datum) []datum.Datum {
	values := make([]datum.Datum, t.Placement.Group.Columns)
	for i := range values {
		values[i] = row[t.PrimaryKey[i]]
	}
	return values
}

// run moves the queued rows, and then their descendants. It ends because followed keys form no cycle.
func (g *regrouper) run(ctx context.Context) error {
	for len(g.pending) > 0 {
		s := g.pending[0]
		g.pending = g.pending[1:]
		if err := g.regroup(ctx, s); err != nil {
			return g.e.writer.noteError(s.table, err)
		}
	}
	return nil
}

// regroup searches for the rows of s whose parents are in another placement group, and moves them there.
func (g *regrouper) regroup(ctx context.Context, s strayRows) error {
	defer g.e.stats.Recording().ForForeignKey(s.table.FollowedKey())()
	if err := g.e.tx.useRelatedTable(ctx, s.table); err != nil {
		return err
	}
	wanted, err := g.e.constraints.parentGroups(ctx, s.table, len(s.keys), func(i int) foreignKeyValue { return s.keys[i] })
	if err != nil {
		return err
	}
	bySource := make(map[object.ID][]int)
	for i, group := range s.groups {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if wanted[i] == nil || sameGroup(group, wanted[i]) {
			continue
		}
		id, err := plan.PlacementGroupID(s.table, group)
		if err != nil {
			return err
		}
		bySource[id] = append(bySource[id], i)
	}
	for _, id := range slices.Sorted(maps.Keys(bySource)) {
		for some := range slices.Chunk(bySource[id], regroupKeys) {
			where, err := s.condition(ctx, g.e.catalog().TableByOID(s.table.FollowedKey().Parent), some)
			if err == nil {
				err = g.moveRows(ctx, s.table, where)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func sameGroup(a, b []datum.Datum) bool {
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
		if s.keys[0].fromParent {
			valueType = parent.Columns[k.ParentColumns[n]].Type
		}
		values := make([]expr.Expr, len(at))
		for i := range at {
			values[i] = expr.NewConst(s.keys[at[i]].values[n], valueType.WithMod(-1))
		}
		term, err := refersToAny(ctx, column, values)
		if err != nil {
			return nil, err
		}
		terms = append(terms, term)
	}
	where, err := expr.NewAnd(terms...)
	if group := s.groups[at[0]]; err == nil && !group[0].IsNull() {
		return inGroupOf(where, t, group)
	}
	return where, err
}

// refersToAny returns the condition that a foreign key column references one of the keys, which must have one type.
func refersToAny(ctx context.Context, column expr.Expr, keys []expr.Expr) (_ expr.Expr, err error) {
	if from, to := column.Type(), keys[0].Type(); from.Is(to) || from.IsInteger() && to.IsInteger() {
		return expr.NewIn(ctx, column, keys, false)
	}
	terms := make([]expr.Expr, len(keys))
	for i, key := range keys {
		if terms[i], err = plan.RefersTo(column, key); err != nil {
			return nil, err
		}
	}
	return expr.NewOr(terms...)
}

// moveRows moves the rows that match a condition into their parents' placement groups, and queues their children. The
// rows keep their values, so no constraint is checked again.
func (g *regrouper) moveRows(ctx context.Context, t *catalog.Table, where expr.Expr) error {
	sub := g.e.subExecution(ctx, g.e.tx)
	defer sub.Close()
	defer sub.callAsOwner(t.OID, t)()
	sub.constraints.inReferentialAction = true
	rows, err := lockAllRows(ctx, sub, t, where)
	if err != nil {
		return err
	}
	k := t.FollowedKey()
	groups, err := sub.constraints.parentGroups(ctx, t, len(rows), func(i int) foreignKeyValue { return referenceOf(rowChange{new: rows[i]}, k) })
	if err != nil {
		return err
	}
	unbuilt, err := plan.UnbuiltIndexValues(t, t.Indexes)
	if err != nil {
		return err
	}
	var moved rekeyedRows
	for i, old := range rows {
		if groups[i] == nil || sameGroup(groupValues(t, old), groups[i]) {
			continue
		}
		from, err := plan.IDOf(t, old)
		if err != nil {
			return err
		}
		values := slices.Clone(old)
		if _, err := unbuilt.Compute(&sub.env, values); err != nil { // the index build will not find the row under its new id
			return err
		}
		row, err := rowInGroup(ctx, t, values, groups[i])
		if err != nil {
			return err
		}
		if err := sub.held.Add(ctx, insertRowOverhead+int64(len(from)+len(row.ID)+len(row.Row))+operator.RowBytes(old)); err != nil {
			return err
		}
		moved.gone, moved.made = append(moved.gone, from), append(moved.made, row)
		moved.changes = append(moved.changes, rowChange{old: old, new: row.Values})
	}
	if err := sub.writer.rekeyUnchanged(ctx, t, &moved); err != nil {
		return err
	}
	g.e.x.regroupedRows.Add(int64(len(moved.made)))
	c := sub.constraints.affectedBy(t, command.Update, []command.Assignment{{Column: t.PrimaryKey[0]}})
	if c == nil {
		return nil
	}
	if err := sub.constraints.afterWrite(ctx, c, moved.changes); err != nil {
		return err
	}
	return g.note(ctx, sub.constraints.unchecked)
}

// rekeyUnchanged is like rekey, for rows whose values do not change. Such a row may violate a NOT VALID constraint, and
// a partition would reject its creation. The new ids are then only claimed, and the rows are buffered directly.
func (wr *writer) rekeyUnchanged(ctx context.Context, t *catalog.Table, r *rekeyedRows) error {
	e := wr.e
	constraints, err := command.NewRowConstraints(t)
	if err != nil {
		return err
	}
	violates := func(row plan.InsertedRow) bool { e.env.Row = row.Values; return constraints.Test(&e.env) != nil }
	if !slices.ContainsFunc(r.made, violates) {
		return wr.rekey(ctx, t, r)
	}
	defer e.tx.keys.noteRekeyed(t, r)()
	ids := slices.Clone(r.gone)
	for i := range r.made {
		ids = append(ids, r.made[i].ID)
	}
	w := &writeOperation{}
	if err := w.prepare(ctx, e, t, command.Delete, &plan.PushdownExpr{}, ids); err != nil {
		return err
	}
	w.evaluation.blocksCreates = true
	if err := w.run(ctx); err != nil {
		return err
	}
	for i := range r.made {
		row := &r.made[i]
		if _, claimed := e.tx.readWriteSet.OwnWrite(row.ID); !claimed { // the placement group has lost its location
			return errRegrouped(t)
		}
		e.tx.readWriteSet.Write(row.ID, command.EffectPut, row.Row)
	}
	return e.tx.chargeMemory(ctx)
}

// lockAllRows locks and returns the rows that match a condition. Their memory is charged to e.
func lockAllRows(ctx context.Context, e *Execution, t *catalog.Table, where expr.Expr) (rows [][]datum.Datum, err error) {
	scan := &plan.Scan{Table: t, Columns: len(t.Columns), Lock: &plan.Lock{Mode: command.ForUpdate, Implied: true}}
	planner := optimize.Planner{Folder: &expr.ConstantFolder{Interrupt: ctx}}
	if scan.Access, err = planner.ChooseAccess(&scan.Program, t, nil, where); err != nil {
		return nil, err
	}
	scan.Program.Project = allColumns(t)
	scan.Program.Encoded = command.EncodePushdownExpr(&scan.Program.PushdownExpr)
	source, err := e.scanner.openScan(scan)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	for {
		row, ok, err := source.Next(ctx)
		if !ok {
			return rows, err
		}
		if err := e.held.Add(ctx, operator.RowBytes(row)); err != nil {
			return nil, err
		}
		rows = append(rows, operator.Clone(row))
	}
}

// watchesRegrouping reports whether the statement must notice rows of t that change their placement group after it has
// found them. Such a row gets another id, and READ COMMITTED would take it for deleted.
func (e *Execution) watchesRegrouping(t *catalog.Table) bool {
	return e.tx != nil && e.tx.opts.ReadCommitted && (t.Follows() || hasGuessableGroups(t))
}

// errRegrouped restarts a statement that has found a row, but could not lock it under the same id.
func errRegrouped(t *catalog.Table) error {
	return routing.MarkRestartable(errConflict(t, &command.Conflict{}))
}

// restartIfGone returns errRegrouped if another transaction has removed one of the ids, which the caller has locked.
func (sc *scanner) restartIfGone(ctx context.Context, t *catalog.Table, ids []object.ID) error {
	ids = slices.DeleteFunc(ids, func(id object.ID) bool { _, own := sc.e.tx.readWriteSet.OwnWrite(id); return own })
	existing, err := sc.readByIDs(ctx, t, nil, ids, 0)
	if err == nil && slices.ContainsFunc(ids, func(id object.ID) bool { return existing[id] == nil }) {
		return errRegrouped(t)
	}
	return err
}

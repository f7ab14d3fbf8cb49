package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plan"
)

// constraintEnforcer maintains global indexes and enforces foreign keys after a statement's writes.
type constraintEnforcer struct {
	e                   *Execution
	unchecked           []pendingForeignKeyCheck // foreign key checks queued by writes and referential actions
	inReferentialAction bool                     // true if the statement is a foreign key's action
	reassigned          bool                     // true once a referential action has assigned values other than NULL
	postponedUnique     bool                     // true if a deferrable unique constraint must be checked after the last write
	inTableRewrite      bool                     // true if the statement rewrites a table, which suspends all enforcement (see rewriteTable)
}

// multiRowConstraints lists the global indexes and foreign keys that a write to a table affects. Such a write runs
// in a transaction. Index entries are maintained and foreign keys enforced after the rows are written, like
// PostgreSQL's triggers.
type multiRowConstraints struct {
	table     *catalog.Table
	indexes   []*catalog.Index
	keys      []*catalog.ForeignKey
	referrers []catalog.ReferencingKey
	// columns are the columns whose old and new values partitions return for each row, in ascending order.
	columns []int
	sink    rowSink // receives the rows for AFTER triggers; may be nil
}

// rowChange holds a row before and after a statement. old is nil for an insert and new is nil for a delete. The
// slices may end after the last column that the constraints need.
type rowChange struct{ old, new []datum.Datum }

// hadValues reports whether the old row already had the given values in the given columns.
func (c rowChange) hadValues(columns []int, values []datum.Datum) bool {
	before, had := valuesOf(c.old, columns)
	return had && slices.EqualFunc(before, values, datum.Equal)
}

// anyAffected reports whether the write that the plan performs affects a global index or a foreign key.
func (ce *constraintEnforcer) anyAffected() bool {
	return ce.affectedByRoot(ce.e.plan.ExecutedPlan().Root) != nil
}

// affectedByRoot calls affectedBy for the table that a statement writes.
func (ce *constraintEnforcer) affectedByRoot(root plan.Root) *multiRowConstraints {
	switch r := root.(type) {
	case *plan.Insert:
		return ce.affectedBy(r.Table, command.Create, r.Program.Set)
	case *plan.Modify:
		return ce.affectedBy(r.Table, r.Kind, r.Program.Set)
	case *plan.ModifyRows:
		return ce.affectedBy(r.Table, r.Kind, r.Program.Set)
	}
	return nil
}

// affectedBy returns the multi-row constraints that a write affects, or nil if there are none. For an update,
// the result depends on the assigned columns.
func (ce *constraintEnforcer) affectedBy(t *catalog.Table, kind command.WriteKind, set []command.Assignment) *multiRowConstraints {
	if len(t.ForeignKeys)+len(t.Referrers) == 0 && !hasGlobalIndex(t) || ce.inTableRewrite {
		return nil
	}
	// Index entries contain the row's primary key, so changing it affects every index.
	rekeys := slices.ContainsFunc(set, func(s command.Assignment) bool { return slices.Contains(t.PrimaryKey, s.Column) })
	used := make(map[int]bool)
	touches := func(columns []int, always bool) bool {
		hit := always || kind != command.Update || slices.ContainsFunc(set, func(s command.Assignment) bool { return slices.Contains(columns, s.Column) })
		for _, c := range columns {
			used[c] = used[c] || hit
		}
		return hit
	}
	c := &multiRowConstraints{table: t}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Entries != 0 && touches(x.Reads, rekeys) {
			c.indexes = append(c.indexes, x)
		}
	}
	triggers := !t.TriggersDisabled && !ce.e.settings.NoTriggers
	for i := range t.ForeignKeys {
		// An update normally checks a foreign key only if it assigns one of the key's columns. A MATCH FULL key that
		// has not been validated is always checked, because existing rows may mix NULLs and values. As in
		// PostgreSQL, any update that leaves such a mix fails.
		if k := &t.ForeignKeys[i]; (triggers || k.OID == t.Placement.Follow) && kind != command.Delete && touches(k.Columns, k.MatchFull && !k.Valid()) {
			c.keys = append(c.keys, k)
		}
	}
	if (triggers || t.Grouped()) && len(t.Referrers) > 0 && (kind != command.Create || len(set) > 0) {
		for _, r := range ce.e.catalog().ReferencingKeys(t) {
			if !triggers && r.Followed() { // a follower's rows need their parents, so the key is checked, but has no action
				k := *r.Key
				k.OnDelete, k.OnUpdate, r.Key = catalog.NoAction, catalog.NoAction, &k
			}
			if (triggers || r.Followed()) && touches(r.Key.ParentColumns, rekeys && r.Followed()) {
				c.referrers = append(c.referrers, r)
			}
		}
	}
	if len(c.indexes)+len(c.keys)+len(c.referrers) == 0 {
		return nil
	}
	for _, k := range t.PrimaryKey {
		used[k] = true
	}
	for i := range t.Columns {
		if used[i] {
			c.columns = append(c.columns, i)
		}
	}
	return c
}

// requestColumns extends the write's projection, so that partitions also return the columns that the constraints
// need.
func (c *multiRowConstraints) requestColumns(w *writeOperation, p command.PushdownExpr) {
	p.Project = slices.Clone(p.Project)
	behind := len(c.table.Columns) + len(catalog.SystemColumns)
	for _, first := range []int{0, behind} {
		for _, i := range c.columns {
			if first == 0 || w.cmd.Kind != command.Delete {
				w.output.constraintColumns++
				p.Project = append(p.Project, expr.NewColumn(first+i, c.table.Columns[i].Type, c.table.Columns[i].Name))
			}
		}
	}
	w.cmd.PushdownExpr = command.EncodePushdownExpr(&p)
}

// changes decodes the old and new rows that partitions returned because of requestColumns.
func (c *multiRowConstraints) changes(ctx context.Context, w *writeOperation) ([]rowChange, error) {
	list := make([]rowChange, len(w.output.rows))
	row := func(returned []datum.Datum) []datum.Datum {
		out := make([]datum.Datum, c.columns[len(c.columns)-1]+1)
		for n, i := range c.columns {
			out[i] = returned[n]
		}
		if out[c.table.OwnKey()[0]].IsNull() { // the row did not exist
			return nil
		}
		return out
	}
	for i := range w.output.rows {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		values, err := datum.DecodeTupleCancelable(ctx, w.output.rows[i].row, nil)
		if err != nil || len(values) < w.output.constraintColumns {
			return nil, interrupt.Cause(ctx, internalError("invalid row from partition: %v", err))
		}
		values = values[len(values)-w.output.constraintColumns:]
		if w.cmd.Kind == command.Delete {
			list[i].old = row(values)
		} else {
			list[i] = rowChange{new: row(values), old: row(values[len(c.columns):])}
		}
		if err := w.output.held.Add(ctx, int64(len(list[i].old)+len(list[i].new))*datum.SlotBytes); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// afterWrite maintains global indexes after a write and fails on a unique violation. Only the final state
// of the rows is checked. Foreign key checks are queued for enforceForeignKeys, because another write of the same
// statement may still insert the parent or delete the children.
func (ce *constraintEnforcer) afterWrite(ctx context.Context, c *multiRowConstraints, changes []rowChange) error {
	if len(changes) == 0 {
		return nil
	}
	for _, x := range c.indexes {
		keep := ce.maintainIndexEntries
		if ce.e.tx.deferred.defers(x.OID, x.Deferrable, x.Deferred) {
			keep = ce.deferEntries
		} else if x.Deferrable && (ce.e.plan.HasModifyingCTE() || ce.e.plan.Routines.MayWrite()) { // more writes may follow
			keep, ce.postponedUnique = ce.deferEntries, true
		}
		if err := keep(ctx, c.table, x, changes); err != nil {
			return err
		}
	}
	if len(c.keys)+len(c.referrers) > 0 {
		ce.unchecked = append(ce.unchecked, pendingForeignKeyCheck{c, changes})
	}
	return nil
}

// pendingForeignKeyCheck is a set of row changes whose foreign keys have not been enforced yet.
type pendingForeignKeyCheck struct {
	of      *multiRowConstraints
	changes []rowChange
}

// enforceForeignKeys enforces the foreign keys from and to the modified tables. It works breadth first, like
// PostgreSQL's trigger queue. At each level, actions that modify rows run before NO ACTION and RESTRICT checks, so
// that rows deleted by a cascade cause no violation. Finally, the rows of followers join their new parents.
func (ce *constraintEnforcer) enforceForeignKeys(ctx context.Context) error {
	changed, followed := false, ce.e.plan.Routines.MayWrite() // a routine may have deleted rows, as a cascade can
	strays := regrouper{e: ce.e}
	for len(ce.unchecked) > 0 {
		level := ce.unchecked
		ce.unchecked = nil
		if err := strays.note(ctx, level); err != nil {
			return err
		}
		for _, restricting := range []bool{false, true} {
			for _, rows := range level {
				if err := ce.applyReferentialActions(ctx, rows, restricting); err != nil {
					return err
				}
			}
		}
		changed = changed || len(ce.unchecked) > 0
		for _, rows := range level {
			for _, k := range rows.of.keys {
				if err := ce.enforceForeignKey(ctx, rows, k, changed || followed); err != nil {
					return err
				}
			}
			followed = followed || len(rows.of.referrers) > 0 // cascades may have deleted rows of later writes
		}
	}
	if err := strays.run(ctx); err != nil {
		return err
	}
	if changed && ce.e.tx.singleStatement {
		return ce.e.tx.deferred.check(ctx, false)
	}
	return nil
}

// defersKey reports whether the check of a foreign key is deferred. In a statement that is its own transaction, an
// INITIALLY DEFERRED key counts as deferred only while other row changes, such as those of cascades, still await
// enforcement.
func (ce *constraintEnforcer) defersKey(k *catalog.ForeignKey) bool {
	return ce.e.tx.deferred.defers(k.OID, k.Deferrable, k.Deferred) || ce.e.tx.singleStatement && k.Deferred && len(ce.unchecked) > 0
}

// enforceForeignKey checks that the rows have parent rows, or queues the check if the key is deferred. changed is
// true if referential actions may have modified the rows since they were written.
func (ce *constraintEnforcer) enforceForeignKey(ctx context.Context, rows pendingForeignKeyCheck, k *catalog.ForeignKey, changed bool) error {
	t, defers := rows.of.table, ce.defersKey(k)
	if !defers {
		if err := ce.findParents(ctx, t, k, rows.changes); !changed || !isForeignKeyViolation(err) {
			return err
		}
	}
	for i, change := range rows.changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		var err error
		switch key := referenceOf(change, k); {
		case key.values == nil:
		case defers:
			err = ce.deferKey(ctx, t, k, key)
		default:
			err = ce.rejectOrphans(ctx, t, k, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

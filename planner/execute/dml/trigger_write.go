package dml

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// withTriggers executes a write between its statement triggers.
func (wr *Writer) withTriggers(ctx context.Context, t *catalog.Table, operation catalog.TriggerEvents, assigned []int, write func(*trigger.Write) error) error {
	triggers, err := wr.beginTriggers(ctx, t, operation, assigned)
	if err == nil {
		err = write(triggers)
	}
	if err != nil {
		return err
	}
	return triggers.End(ctx)
}

// mergesWithTriggers reports whether the statement is a MERGE that may fire triggers.
func (wr *Writer) mergesWithTriggers() bool {
	return wr.Plan.Routines.MayWrite() && wr.CommandTag() == "MERGE"
}

// beginMerge fires the BEFORE STATEMENT triggers of all actions of a MERGE, in PostgreSQL's order. It ignores other statements.
func (wr *Writer) beginMerge(ctx context.Context) error {
	if !wr.mergesWithTriggers() {
		return nil
	}
	wr.guardMergeCalls()
	for _, operation := range []catalog.TriggerEvents{catalog.InsertEvent, catalog.UpdateEvent, catalog.DeleteEvent} {
		for _, s := range wr.Plan.Shared {
			action, ok := s.(*plan.ModifyingCTE)
			if !ok {
				continue
			}
			var err error
			if n, ok := action.Root.(*plan.Insert); ok && operation == catalog.InsertEvent {
				_, err = wr.beginTriggers(ctx, n.Table, operation, nil)
			} else if m, ok := action.Root.(*plan.ModifyRows); ok && operation == plan.TriggerEventOf(m.Kind) {
				_, err = wr.beginTriggers(ctx, m.Table, operation, m.Assigned)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// rowSink receives the rows that a write has changed, in the order of the statement.
type rowSink func(ctx context.Context, changes []constraint.RowChange) error

// afterRowSink returns the sink that queues the AFTER ROW triggers, or nil if there are none.
func afterRowSink(triggers *trigger.Write) rowSink {
	if !triggers.HasAfterRow() {
		return nil
	}
	return func(ctx context.Context, changes []constraint.RowChange) error {
		for i, c := range changes {
			if err := interrupt.Poll(ctx, i); err != nil {
				return err
			}
			if err := triggers.AfterRow(ctx, c.Old, c.New); err != nil {
				return err
			}
		}
		return nil
	}
}

// inStatementOrder sorts the changes that belong to the returned rows. Rows that partitions have found by a search have no
// position in the statement, and are sorted by key.
func inStatementOrder(ctx context.Context, t *catalog.Table, changes []constraint.RowChange, returned []returnedRow) ([]constraint.RowChange, error) {
	if len(changes) < 2 {
		return changes, nil
	}
	type ranked struct {
		constraint.RowChange
		rank int
	}
	list := make([]ranked, len(changes))
	for i := range changes {
		list[i] = ranked{changes[i], returned[i].rank}
	}
	list, err := interrupt.Sorted(ctx, slices.Values(list), func(a, b ranked) int {
		x, y, order := a.New, b.New, cmp.Compare(a.rank, b.rank)
		if x == nil {
			x, y = a.Old, b.Old
		}
		for _, c := range t.OwnKey() {
			if order == 0 {
				order = datum.Compare(x[c], y[c])
			}
		}
		return order
	})
	for i := range list {
		changes[i] = list[i].RowChange
	}
	return changes, err
}

// lockedRow is a row that an UPDATE or DELETE has found and locked, but not passed to its BEFORE ROW triggers yet.
type lockedRow struct {
	id     object.ID
	values []datum.Datum // a row of plan.ModifyRows.Source
	// lastWrite identifies the transaction's latest write of the row at the time when the row was read.
	lastWrite uint64
}

// postpone keeps a row for fireLocked. No trigger fires until all rows of the batch are locked, because the statement is restarted if
// one of them has changed.
func (f *rowsToModify) postpone(ctx context.Context, id object.ID, row []datum.Datum) error {
	f.locked = append(f.locked, lockedRow{id, operator.Clone(row), f.wr.Tx.ReadWriteSet().LastWrite(id)})
	size := stmt.RowOverhead + operator.RowBytes(row)
	f.lockedBytes += size
	return f.wr.Held.Add(ctx, size)
}

// forgetLocked empties f.locked.
func (f *rowsToModify) forgetLocked() {
	f.wr.release(f.lockedBytes)
	f.locked, f.lockedBytes = f.locked[:0], 0
}

// fireLocked fires the BEFORE ROW triggers of the postponed rows. It writes each row at once if a later trigger may see it.
func (f *rowsToModify) fireLocked(ctx context.Context) error {
	wr := f.wr
	oneByOne := len(f.locked) > 1 && f.triggers.SeesEarlierRows(ctx, wr.Catalog())
	for _, row := range f.locked {
		if oneByOne && f.pending() > 0 {
			if err := f.flush(ctx); err != nil {
				return err
			}
		}
		wr.Settings.Values.Release()
		if err := f.fire(ctx, row); err != nil {
			return err
		}
	}
	f.forgetLocked()
	return nil
}

// addAndFire is like add, but fires the BEFORE ROW triggers at once. An upsert has locked all of its rows already.
func (f *rowsToModify) addAndFire(ctx context.Context, row []datum.Datum) error {
	if err := f.add(ctx, row); err != nil || len(f.locked) == 0 {
		return err
	}
	locked := f.locked[0]
	f.forgetLocked()
	return f.fire(ctx, locked)
}

// pending returns the number of rows that the next call of write changes.
func (f *rowsToModify) pending() int { return len(f.ids) + len(f.rekeyed.made) }

// fire passes a row to the BEFORE ROW triggers, and adds their result to the rows to write.
func (f *rowsToModify) fire(ctx context.Context, row lockedRow) error {
	if f.wr.Tx.ReadWriteSet().LastWrite(row.id) != row.lastWrite {
		return errModifiedByTrigger(command.Update) // PostgreSQL says "updated" for a DELETE too
	}
	oldRow, newRow := f.m.OldAndNew(row.values)
	if keep, err := f.triggers.BeforeRow(ctx, oldRow, newRow); !keep || err != nil {
		return err
	}
	if f.wr.Tx.ReadWriteSet().LastWrite(row.id) != row.lastWrite {
		return errModifiedByTrigger(f.m.Kind)
	}
	if err := f.compute(ctx, row.id, row.values); err != nil {
		return err
	}
	f.assignChanged(oldRow, newRow)
	return nil
}

// assignChanged adds an assignment for each column that triggers have changed, directly or through a generation
// expression. The other columns stay unassigned, so their indexes and foreign keys cost nothing.
func (f *rowsToModify) assignChanged(oldRow, newRow []datum.Datum) {
	t := f.m.Table
	var x, y []byte
	for i := range newRow {
		assigns := func(s command.Assignment) bool { return s.Column == i }
		c := &t.Columns[i]
		if c.Dropped || slices.ContainsFunc(f.m.Program.Set, assigns) || slices.ContainsFunc(f.changed, assigns) {
			continue
		}
		if x, y = datum.AppendDatum(x[:0], oldRow[i]), datum.AppendDatum(y[:0], newRow[i]); !bytes.Equal(x, y) {
			f.changed = append(f.changed, command.Assignment{Column: i, Value: expr.NewColumn(len(t.Columns)+len(catalog.SystemColumns)+i, c.Type, c.Name)})
		}
	}
}

// program returns the pushed-down expressions of the write, including the assignments of triggers.
func (f *rowsToModify) program() *plan.PushdownExpr {
	if len(f.changed) == 0 {
		return &f.m.Program
	}
	p := f.m.Program
	p.Set = slices.Concat(p.Set, f.changed)
	p.Encoded = command.EncodePushdownExpr(&p.PushdownExpr)
	return &p
}

func errModifiedByTrigger(kind command.WriteKind) error {
	verb := "updated"
	if kind == command.Delete {
		verb = "deleted"
	}
	return pgerror.New("27000", "tuple to be %s was already modified by an operation triggered by the current command", verb).
		WithHint("Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.")
}

// WithTruncateTriggers calls truncate between the TRUNCATE triggers of the tables.
func (wr *Writer) WithTruncateTriggers(ctx context.Context, tables []*catalog.Table, truncate func() error) error {
	if err := wr.RejectPendingEvents("TRUNCATE", tables); err != nil {
		return err
	}
	var writes []*trigger.Write
	for _, t := range tables {
		if t == nil { // truncate reports that the plan is outdated
			continue
		}
		w, err := wr.beginTriggers(ctx, t, catalog.TruncateEvent, nil)
		if err != nil {
			return err
		}
		writes = append(writes, w)
	}
	if err := truncate(); err != nil {
		return err
	}
	for _, w := range writes {
		if err := w.End(ctx); err != nil {
			return err
		}
	}
	return nil
}

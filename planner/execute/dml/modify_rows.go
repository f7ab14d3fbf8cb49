package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// modifyRows executes an UPDATE or DELETE of the rows that a query returns. It runs in a transaction, which detects
// whether the query's result has changed by the time the rows are written.
func (wr *Writer) modifyRows(ctx context.Context, m *plan.ModifyRows) error {
	return wr.withTriggers(ctx, m.Table, plan.TriggerEventOf(m.Kind), m.Assigned, func(triggers *trigger.Write) error {
		rowByRow := wr.writesRowByRow(ctx)
		if rowByRow {
			wr.Scanner.WriteRowByRow()
		}
		if m.Table.IsView() {
			return wr.modifyView(ctx, m, triggers)
		}
		if m.Subtables != nil {
			return wr.modifySubtables(ctx, m, triggers, rowByRow)
		}
		found := &rowsToModify{wr: wr, m: m, seen: map[object.ID]struct{}{}, triggers: triggers, sink: afterRowSink(triggers), rowByRow: rowByRow}
		return found.execute(ctx, func(fn func([]datum.Datum) error) error { return wr.eachRow(ctx, m.Source, fn) })
	})
}

// execute writes the rows that eachRow passes to its callback.
func (found *rowsToModify) execute(ctx context.Context, eachRow func(func([]datum.Datum) error) error) error {
	wr, m := found.wr, found.m
	add := found.addToBatch
	defer func() {
		if found.show != nil {
			found.show()
		}
	}()
	if found.rowByRow {
		add = found.addAndWrite
	}
	if err := eachRow(func(row []datum.Datum) error { return add(ctx, row) }); err != nil {
		return err
	}
	if err := wr.restartIfOutdated(m.Table); err != nil {
		return err
	}
	if err := found.fireLocked(ctx); err != nil {
		return err
	}
	if !found.batches.begun {
		return found.writeLatest(ctx)
	}
	defer found.batches.finish(wr)
	if found.unkeyed == nil {
		return found.flush(ctx)
	}
	if err := found.writeBatch(ctx); err != nil {
		return err
	}
	return found.createUnkeyed(ctx)
}

// restartIfOutdated fails if a row of t has changed between the statement's read and its lock.
func (wr *Writer) restartIfOutdated(t *catalog.Table) error {
	if !wr.Scanner.Outdated() {
		return nil
	}
	wr.Tx.Locks.KeepPastSavepoint() // so that the rows cannot change again before the next attempt
	return routing.MarkRestartable(txn.ErrConflict(t, &command.Conflict{}))
}

// addToBatch adds a row, and writes the pending rows if they fill a batch.
func (f *rowsToModify) addToBatch(ctx context.Context, row []datum.Datum) error {
	if f.wr.Scanner.Outdated() { // the statement will be restarted
		return nil
	}
	if err := f.add(ctx, row); err != nil || !f.wr.fillsBatch(f.m.Table, f.size+f.lockedBytes) {
		return err
	}
	if f.show == nil {
		f.show = f.wr.hideOwnWrites()
	}
	if err := f.fireLocked(ctx); err != nil {
		return err
	}
	return f.writeBatch(ctx)
}

// writeBatch is like flush, but leaves the creation of the rows whose primary key changes to createUnkeyed. A row of a later
// batch may still have such a key.
func (f *rowsToModify) writeBatch(ctx context.Context) error {
	if err := f.removeKeys(ctx); err != nil {
		return err
	}
	return f.flush(ctx)
}

// addAndWrite writes a row at once, so that the functions in its RETURNING list and in later rows see it.
func (f *rowsToModify) addAndWrite(ctx context.Context, row []datum.Datum) error {
	if f.wr.Scanner.Outdated() { // the statement will be restarted
		return nil
	}
	if err := f.addAndFire(ctx, row); err != nil || f.pending() == 0 {
		return err
	}
	if err := f.flush(ctx); err != nil {
		return err
	}
	return f.addReturned(ctx, f.latest)
}

// maxSeen limits rowsToModify.seen. The statement snapshot also knows the rows that were written.
const maxSeen = 1 << 14

// flush writes the pending rows as one of several batches.
func (f *rowsToModify) flush(ctx context.Context) error {
	err := f.batches.write(ctx, f.wr, func() error { return f.writeLatest(ctx) })
	f.wr.release(f.size)
	f.ids, f.rows, f.rekeyed, f.returned, f.size = nil, nil, rekeyedRows{}, nil, 0
	if len(f.seen) > inject.Shrink(inject.BulkLoad, maxSeen, 16) {
		clear(f.seen)
	}
	return err
}

// writeLatest applies the pending rows to the latest state of the transaction.
func (f *rowsToModify) writeLatest(ctx context.Context) error {
	wr := f.wr
	if wr.Plan.Routines.MayWrite() && slices.ContainsFunc(f.ids, wr.Tx.ReadWriteSet().WrittenByRoutine) { // its change would be lost
		return errModifiedByTrigger(f.m.Kind)
	}
	defer wr.ReadLatest()()
	return f.write(ctx)
}

// write updates or deletes the collected rows.
func (found *rowsToModify) write(ctx context.Context) error {
	wr, m, w, program := found.wr, found.m, &writeOperation{}, found.program()
	if err := w.prepare(ctx, wr, m.Table, m.Kind, program, found.ids); err != nil {
		return err
	}
	if m.Kind == command.Update { // sent as an upsert: the row exists, so it is updated from the new values
		w.cmd.Kind, w.cmd.Conflict, w.isUpdate = command.Create, command.ConflictUpdates, true
		w.evaluation.lockedEarlier = true
		w.updates.enabled = wr.svc.deps.Moves.TriggersRelocation(m.Table, program.Set)
		for i := range w.Items {
			w.Items[i].Row = found.rows[i]
		}
	}
	c := w.observedBy(found.sink, wr, m.Table, m.Kind, program.Set)
	if w.output.wanted = c != nil; c != nil {
		w.requestColumns(c, program.PushdownExpr)
	}
	wr.Stats.Resolved(len(found.ids)+len(found.rekeyed.made), 0)
	if err := w.admit(ctx, wr, &plan.ResolvedKeys{IDs: found.ids}, nil); err != nil {
		return err
	}
	if len(found.ids) > 0 {
		if err := w.run(ctx); err != nil {
			return err
		}
	}
	if err := wr.rekey(ctx, m.Table, &found.rekeyed); err != nil {
		return err
	}
	if err := w.finish(ctx, wr, c, found.rekeyed.changes); err != nil {
		return err
	}
	if m.Returning != nil {
		wr.Rows = &operator.BufferedRows{Rows: found.returned}
	}
	return nil
}

// rowsToModify collects the rows that a query has selected for an UPDATE or DELETE.
type rowsToModify struct {
	wr       *Writer
	m        *plan.ModifyRows
	seen     map[object.ID]struct{}
	ids      []object.ID
	rows     [][]byte
	rekeyed  rekeyedRows // rows whose primary key changes; they are not in ids
	returned [][]datum.Datum
	size     int64 // memory of the above, except seen

	batches writeBatches
	show    func() // ends hideOwnWrites; nil until a batch is full
	// unkeyed holds the rows that earlier batches have removed from their old keys. It is nil if there are none.
	unkeyed *operator.Buffer

	rowByRow bool          // see Writer.writesRowByRow
	latest   []datum.Datum // the row that was computed last, if rowByRow is true

	triggers    *trigger.Write
	sink        rowSink
	locked      []lockedRow // rows that await their BEFORE ROW triggers
	lockedBytes int64
	changed     []command.Assignment // see assignChanged
	// divert, if not nil, sees each new row after its BEFORE ROW triggers. It returns true if it takes over the row.
	divert func(ctx context.Context, row []datum.Datum) (bool, error)
}

func (f *rowsToModify) add(ctx context.Context, row []datum.Datum) error {
	if err := f.m.CheckTarget(row); err != nil {
		return err
	}
	id, err := f.m.ID(row)
	if err != nil {
		return err
	}
	_, twice := f.seen[id]
	if set := f.wr.Tx.ReadWriteSet(); twice || f.wr.Purpose != stmt.ReferentialAction && set.WrittenByStatement(set.Object(id)) { // a referential action must reach all rows
		if !twice && set.WrittenByRoutine(id) {
			return errModifiedByTrigger(f.m.Kind)
		}
		if f.m.Once {
			return pgerror.New(pgerror.CardinalityViolation, "MERGE command cannot affect row a second time").
				WithHint("Ensure that not more than one source row matches any one target row.")
		}
		return nil
	}
	f.seen[id] = struct{}{}
	for _, c := range f.m.Serial {
		if err := f.wr.AuthorizeSerial(f.m.SerialColumn(c)); err != nil {
			return err
		}
		v, err := f.wr.NextValues(ctx, f.m.SerialColumn(c).Sequence, 1)
		if err != nil {
			return err
		}
		f.wr.Settings.NoteGenerated(f.m.SerialColumn(c).Sequence, v.First)
		row[c] = datum.NewInt(v.First)
	}
	if err := f.m.CheckBeforeTriggers(&f.wr.Env, row); err != nil {
		return err
	}
	if f.triggers.HasBeforeRow() {
		return f.postpone(ctx, id, row)
	}
	return f.compute(ctx, id, row)
}

// compute checks and encodes the new version of a row, and computes its RETURNING values.
func (f *rowsToModify) compute(ctx context.Context, id object.ID, row []datum.Datum) error {
	if f.divert != nil {
		if taken, err := f.divert(ctx, row); taken || err != nil {
			return err
		}
	}
	encoded, err := f.newRow(row)
	if err != nil {
		return err
	}
	size := stmt.RowOverhead + int64(len(id)+len(encoded))
	if other, err := f.m.NewID(row); err != nil {
		return err
	} else if other == id {
		f.ids, f.rows = append(f.ids, id), append(f.rows, encoded)
	} else {
		f.rekeyed.add(f.m, id, other, row, encoded)
		size += operator.RowBytes(row)
	}
	if err := f.charge(ctx, size); err != nil {
		return err
	}
	if f.rowByRow {
		f.latest = row
		return nil
	}
	return f.addReturned(ctx, row)
}

// addReturned computes the RETURNING values of a row.
func (f *rowsToModify) addReturned(ctx context.Context, row []datum.Datum) (err error) {
	if f.m.Returning == nil {
		return nil
	}
	if revision := f.wr.OwnRevision(); revision != 0 && f.m.NewRevision != 0 {
		row[f.m.NewRevision] = datum.NewInt(int64(revision))
	}
	values := make([]datum.Datum, len(f.m.Returning))
	f.wr.Env.Row = row
	for i, x := range f.m.Returning {
		if values[i], err = x.Eval(&f.wr.Env); err != nil {
			return err
		}
	}
	f.returned = append(f.returned, values)
	return f.charge(ctx, operator.RowBytes(values))
}

func (f *rowsToModify) charge(ctx context.Context, size int64) error {
	if f.size += size; f.size > f.wr.svc.cfg.TransactionBytes {
		return txnstate.ErrTooLarge("the statement", f.wr.svc.cfg.TransactionBytes)
	}
	return f.wr.Held.Add(ctx, size)
}

// newRow calls plan.ModifyRows.NewRow. The subqueries of its checks do not see the statement's own writes.
func (f *rowsToModify) newRow(row []datum.Datum) ([]byte, error) {
	if f.m.Checks != nil {
		defer f.wr.Tx.ReadWriteSet().ReadStatementSnapshot()()
	}
	return f.m.NewRow(&f.wr.Env, row)
}

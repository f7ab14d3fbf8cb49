package trigger

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/queue"
	"github.com/ssmr/ssmr/planner/routines/routine"
)

// Write holds the triggers that apply to one INSERT, UPDATE, DELETE or TRUNCATE of a table. A nil Write has no triggers.
type Write struct {
	statement *Statement
	target    *target
	table     *catalog.Table
	operation catalog.TriggerEvents
	assigned  []int
	rowType   *datum.RowType
	visible   []int // the table column of each field of rowType

	// The triggers, each list in order of their names. beforeRows holds the INSTEAD OF triggers of a view.
	beforeStatements, beforeRows, afterRows, afterStatements []boundTrigger
	// keepsOld and keepsNew are true if a trigger has the respective transition table.
	keepsOld, keepsNew bool
	// named is the write to the table that the statement names, if this one is to a subtable. namedColumns has the column of the
	// subtable for each of that table's.
	named        *Write
	namedColumns []int
}

// boundTrigger is a trigger with its decoded WHEN condition.
type boundTrigger struct {
	*catalog.Trigger
	when expr.Expr
}

// newWrite returns nil if no trigger applies, unless always is true.
func newWrite(s *Statement, t *catalog.Table, operation catalog.TriggerEvents, assigned []int, always bool) (*Write, error) {
	w := &Write{statement: s, table: t, operation: operation, assigned: assigned, rowType: &datum.RowType{}}
	found := false
	for i := range t.Triggers {
		g := boundTrigger{Trigger: &t.Triggers[i]}
		if g.Events&operation == 0 || !g.Mode.Fires(s.replica) {
			continue
		}
		// Another write of the statement may assign the trigger's columns, and the transition tables hold all rows.
		found, w.keepsOld, w.keepsNew = true, w.keepsOld || g.OldTable != "", w.keepsNew || g.NewTable != ""
		isAssigned := func(c int) bool { return slices.Contains(assigned, c) }
		if operation == catalog.UpdateEvent && len(g.Columns) > 0 && !slices.ContainsFunc(g.Columns, isAssigned) {
			continue
		}
		if g.When != nil {
			var err error
			if g.when, err = expr.Decode(g.When.Expr); err != nil {
				return nil, err
			}
		}
		switch after := g.Timing == catalog.AfterTrigger; {
		case after && g.Row:
			w.afterRows = append(w.afterRows, g)
		case after:
			w.afterStatements = append(w.afterStatements, g)
		case g.Row:
			w.beforeRows = append(w.beforeRows, g)
		default:
			w.beforeStatements = append(w.beforeStatements, g)
		}
	}
	if !found && !always {
		return nil, nil
	}
	for i := range t.Columns {
		if c := &t.Columns[i]; !c.Dropped && !c.Hidden {
			w.rowType.Names, w.rowType.Types, w.visible = append(w.rowType.Names, c.Name), append(w.rowType.Types, c.Type), append(w.visible, i)
		}
	}
	return w, nil
}

// HasBeforeRow reports whether BeforeRow may call a function.
func (w *Write) HasBeforeRow() bool { return w != nil && len(w.beforeRows) > 0 }

// HasAfterRow reports whether the written rows must be passed to AfterRow.
func (w *Write) HasAfterRow() bool {
	return w != nil && (len(w.afterRows) > 0 || w.HasTransitionTables() || w.named.HasTransitionTables())
}

// HasTransitionTables reports whether a trigger needs all written rows.
func (w *Write) HasTransitionTables() bool { return w != nil && (w.keepsOld || w.keepsNew) }

func (w *Write) beforeStatement(ctx context.Context) error {
	for _, g := range w.beforeStatements {
		ev, err := w.event(g, &rowImages{})
		if err == nil && ev != nil {
			_, err = w.statement.host.Call(ctx, ev)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// BeforeRow fires the BEFORE ROW or INSTEAD OF triggers, which may change the values in newRow. oldRow is nil for an
// insert, and newRow is nil for a delete. keep is false if a trigger has skipped the row. The caller must compute the
// generated columns afterwards.
func (w *Write) BeforeRow(ctx context.Context, oldRow, newRow []datum.Datum) (keep bool, err error) {
	if !w.HasBeforeRow() {
		return true, nil
	}
	rows := &rowImages{old: oldRow, new: newRow}
	for _, g := range w.beforeRows {
		for i := range newRow {
			if w.table.Columns[i].Generated != nil {
				newRow[i] = datum.Null
			}
		}
		ev, err := w.event(g, rows)
		if err != nil {
			return false, err
		}
		if ev == nil {
			continue
		}
		result, err := w.statement.host.Call(ctx, ev)
		if err != nil || result.IsNull() {
			return false, err
		}
		if newRow != nil {
			if err := w.store(result, newRow); err != nil {
				return false, err
			}
			rows.newRecord = datum.Null
		}
	}
	return true, nil
}

// store copies the result of a trigger function into a row. Partitions rely on the types of the values, so they are
// checked here for every language.
func (w *Write) store(result datum.Datum, row []datum.Datum) error {
	mismatch := func(format string, args ...any) error {
		return pgerror.New(pgerror.DatatypeMismatch, "returned row structure does not match the structure of the triggering table").WithDetail(format, args...)
	}
	returned, fields := result.Record()
	if returned == nil || len(fields) != len(w.visible) {
		return mismatch("Number of returned columns (%d) does not match expected column count (%d).", len(fields), len(w.visible))
	}
	for n, want := range w.rowType.Types {
		if got := returned.Types[n]; got.OID != want.OID || want.Mod >= 0 && got.Mod != want.Mod {
			return mismatch("Returned type %s does not match expected type %s in column %d.", got, want, n+1)
		}
		row[w.visible[n]] = fields[n]
	}
	return nil
}

// AfterRow queues the AFTER ROW triggers for a row that has been written, and adds it to the transition tables. The
// rows may end after their last visible column.
func (w *Write) AfterRow(ctx context.Context, oldRow, newRow []datum.Datum) error {
	rows := &rowImages{old: oldRow, new: newRow}
	if err := w.enqueue(ctx, w.afterRows, rows); err != nil {
		return err
	}
	if w.named.HasTransitionTables() {
		return w.named.keepRows(ctx, &rowImages{old: w.namedRow(oldRow), new: w.namedRow(newRow)})
	}
	return w.keepRows(ctx, rows)
}

// namedRow converts a row, which may be nil, to the columns of w.named.
func (w *Write) namedRow(row []datum.Datum) []datum.Datum {
	if row == nil {
		return nil
	}
	converted := make([]datum.Datum, len(w.namedColumns))
	for _, i := range w.named.visible {
		converted[i] = row[w.namedColumns[i]]
	}
	return converted
}

// keepRows adds the rows to the transition tables, if there are any.
func (w *Write) keepRows(ctx context.Context, rows *rowImages) (err error) {
	if w.HasTransitionTables() {
		err = w.makeRecords(rows)
	}
	if err == nil && w.keepsOld && rows.old != nil {
		err = w.keep(ctx, &w.target.oldRows, rows.oldRecord)
	}
	if err == nil && w.keepsNew && rows.new != nil {
		err = w.keep(ctx, &w.target.newRows, rows.newRecord)
	}
	return err
}

// keep adds a row value to a transition table.
func (w *Write) keep(ctx context.Context, table **queue.Queue[datum.Datum], record datum.Datum) error {
	if *table == nil {
		*table = queue.New(w.statement.store, recordCodec{w.rowType})
	}
	return (*table).Add(ctx, record)
}

// End queues the AFTER STATEMENT triggers. They replace those that an earlier write of the same kind has queued.
func (w *Write) End(ctx context.Context) error {
	if w == nil || len(w.afterStatements) == 0 {
		return nil
	}
	w.target.ends++
	return w.enqueue(ctx, w.afterStatements, &rowImages{})
}

// enqueue queues the events of those triggers whose conditions are true.
func (w *Write) enqueue(ctx context.Context, triggers []boundTrigger, rows *rowImages) error {
	for _, g := range triggers {
		ev, err := w.event(g, rows)
		if ev != nil {
			ev.number = w.target.ends
			err = w.statement.add(ctx, ev)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// rowImages holds the rows of an event. The row values are made on demand, and are NULL until then.
type rowImages struct {
	old, new             []datum.Datum
	oldRecord, newRecord datum.Datum
}

func (w *Write) makeRecords(rows *rowImages) (err error) {
	if rows.old != nil && rows.oldRecord.IsNull() {
		rows.oldRecord, err = w.record(rows.old)
	}
	if rows.new != nil && rows.newRecord.IsNull() && err == nil {
		rows.newRecord, err = w.record(rows.new)
	}
	return err
}

func (w *Write) record(row []datum.Datum) (datum.Datum, error) {
	fields := make([]datum.Datum, len(w.visible))
	for n, i := range w.visible {
		fields[n] = row[i]
		if t := w.rowType.Types[n]; t.IsComposite() {
			var err error
			if fields[n], err = w.statement.host.Catalog().Extend(row[i], t); err != nil {
				return datum.Null, err
			}
		}
	}
	return datum.NewRecord(w.rowType, fields)
}

// event returns the event of a trigger, or nil if its WHEN condition is not true.
func (w *Write) event(g boundTrigger, rows *rowImages) (*Event, error) {
	if err := w.makeRecords(rows); err != nil {
		return nil, err
	}
	if g.when != nil {
		if ok, err := w.statement.host.Test(g.when, w.conditionRow(rows)); !ok || err != nil {
			return nil, err
		}
	}
	ev := &Event{Trigger: g.Trigger, write: w, TriggerEvent: routine.TriggerEvent{
		Name: g.Name, Table: w.table, When: string(g.Timing), Level: g.Level(), Operation: w.operation.String(), Args: g.Args,
		RowType: w.rowType, Old: rows.oldRecord, New: rows.newRecord,
	}}
	add := func(name string, table **queue.Queue[datum.Datum]) {
		if name != "" {
			open := func() (routine.Rows, error) { return &transitionRows{(*table).Reader(queue.Position{})}, nil }
			ev.Transitions = append(ev.Transitions, routine.TransitionTable{Name: name, Open: open})
		}
	}
	add(g.OldTable, &w.target.oldRows)
	add(g.NewTable, &w.target.newRows)
	return ev, nil
}

// conditionRow returns the input of a WHEN condition. See catalog.TriggerSlot.
func (w *Write) conditionRow(rows *rowImages) []datum.Datum {
	input := make([]datum.Datum, catalog.TriggerSlot(len(w.table.Columns), false))
	input[catalog.TriggerSlot(catalog.WholeRow, false)], input[catalog.TriggerSlot(catalog.WholeRow, true)] = rows.oldRecord, rows.newRecord
	_, oldFields := rows.oldRecord.Record() // unlike the rows, they have the current fields of composite values
	_, newFields := rows.newRecord.Record()
	for n, i := range w.visible {
		if rows.old != nil {
			input[catalog.TriggerSlot(i, false)] = oldFields[n]
		}
		if rows.new != nil {
			input[catalog.TriggerSlot(i, true)] = newFields[n]
		}
	}
	return input
}

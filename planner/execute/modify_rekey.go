package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plan"
)

// A row's primary key determines its id and its location. A row whose primary key changes is therefore deleted and
// created again in the same transaction. If the row has its own directory entry, the placement policy receives its
// current partition, and the oracle transfers the old id's history and pin to the new id.

// previousRowLocation is a row's id and partition before its primary key changed.
type previousRowLocation struct {
	id   object.ID
	part object.PartitionID
}

// rekeyedIDOverhead is the memory that a transaction needs to remember a row's new id, excluding the id itself.
const rekeyedIDOverhead = 32

// rekeyedRows collects the rows whose primary key an UPDATE changes.
type rekeyedRows struct {
	gone    []object.ID
	made    []plan.InsertedRow
	changes []rowChange
}

// add checks and adds a row from the statement's query, with its old and new ids.
func (r *rekeyedRows) add(f *rowsToModify, from, to object.ID, row []datum.Datum, encoded []byte) error {
	t, env := f.m.Table, &f.e.env
	row = slices.Clone(row)
	values, old := row[:len(t.Columns):len(t.Columns)], row[f.m.OldRow:]
	outer := env.Row
	env.Row = values
	err := command.CheckRowSecurity(f.m.Program.Checks, false, env, t.Name)
	if err == nil {
		err = command.CheckViewOptions(f.m.Program.Checks, env, t)
	}
	env.Row = outer
	if err != nil {
		return err
	}
	r.gone = append(r.gone, from)
	r.made = append(r.made, plan.InsertedRow{ID: to, Row: encoded, Values: values})
	r.changes = append(r.changes, rowChange{old: old, new: values})
	return nil
}

// rekey deletes all rows under their old keys before it creates them under the new ones, so that one row can take
// over another's key.
func (wr *writer) rekey(ctx context.Context, t *catalog.Table, r *rekeyedRows) error {
	e := wr.e
	if len(r.made) == 0 {
		return nil
	}
	made := make(map[object.ID]bool, len(r.made))
	var twice *plan.InsertedRow // the smallest duplicate, so that the error does not depend on response order
	for i := range r.made {
		row := &r.made[i]
		if made[row.ID] && (twice == nil || row.ID < twice.ID) {
			twice = row
		}
		made[row.ID] = true
	}
	if twice != nil {
		return command.DuplicateKey(t, twice.Values, e.env.Format)
	}
	defer e.tx.keys.noteRekeyed(t, r)()
	w := &writeOperation{}
	if err := w.prepare(ctx, e, t, command.Delete, &plan.PushdownExpr{}, r.gone); err != nil {
		return err
	}
	if err := w.run(ctx); err != nil {
		return err
	}
	in := &insertExecution{e: e, n: &plan.Insert{Table: t}, newRows: r.made}
	if !t.Placement.Static && !t.Grouped() {
		in.former = make([]previousRowLocation, len(r.made))
		for i := range w.Items {
			it := &w.Items[i]
			newID := r.made[it.Rank].ID
			in.former[it.Rank] = previousRowLocation{it.ID, it.Partition}
			e.tx.rekeyedIDs, e.tx.rekeyedBytes = append(e.tx.rekeyedIDs, newID), e.tx.rekeyedBytes+rekeyedIDOverhead+int64(len(newID))
		}
	}
	return in.create(ctx, nil)
}

// updateOnNode executes an update or delete that cannot be pushed down, because it sets primary key columns, takes new
// values for serial columns or has BEFORE ROW triggers. A scan returns the new and the old version of each row.
func (wr *writer) updateOnNode(ctx context.Context, m *plan.Modify, serial []int) error {
	t := m.Table
	old := allColumns(t)
	scan := &plan.Scan{Table: t, Access: m.Access, Program: m.Program, Columns: 2 * len(old), Lock: &plan.Lock{Mode: command.ForUpdate, Implied: true}}
	scan.Program.Set, scan.Program.Project = nil, slices.Concat(old, old)
	rows := &plan.ModifyRows{Kind: m.Kind, Table: t, Source: scan, OldRow: len(old), Serial: serial, Assigned: m.Assigned}
	for _, s := range m.Program.Set {
		c := &t.Columns[s.Column]
		if c.Generated == nil || !expr.HasRoutine(s.Value) { // ModifyRows.NewRow computes it
			scan.Program.Project[s.Column] = s.Value
		}
		s.Value = expr.NewColumn(len(old)+len(catalog.SystemColumns)+s.Column, c.Type, c.Name)
		rows.Program.Set = append(rows.Program.Set, s)
	}
	scan.Program.Encoded, rows.Program.Encoded = command.EncodePushdownExpr(&scan.Program.PushdownExpr), command.EncodePushdownExpr(&rows.Program.PushdownExpr)
	if err := rows.DecodeRules(); err != nil {
		return err
	}
	return wr.modifyRows(ctx, rows)
}

// allColumns returns the projection of a whole row. Dropped columns are NULL.
func allColumns(t *catalog.Table) []expr.Expr {
	row := make([]expr.Expr, len(t.Columns))
	for i := range row {
		if c := &t.Columns[i]; c.Dropped {
			row[i] = expr.NewConst(datum.Null, c.Type)
		} else {
			row[i] = expr.NewColumn(i, c.Type, c.Name)
		}
	}
	return row
}

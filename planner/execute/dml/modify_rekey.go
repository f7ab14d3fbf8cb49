package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// A row's primary key determines its id and its location. A row whose primary key changes is therefore deleted and
// created again in the same transaction. If the row has its own directory entry, the placement policy receives its
// current partition, and the oracle transfers the old id's history and pin to the new id.

// previousRowLocation is a row's id and partition before its primary key changed.
type previousRowLocation struct {
	id   object.ID
	part object.PartitionID
}

// rekeyedRows collects the rows whose primary key an UPDATE changes.
type rekeyedRows struct {
	gone    []object.ID
	made    []plan.InsertedRow
	changes []constraint.RowChange
	removed bool // the rows have been deleted under their old keys
}

// add adds a row from the statement's query, with its old and new ids.
func (r *rekeyedRows) add(m *plan.ModifyRows, from, to object.ID, row []datum.Datum, encoded []byte) {
	row = slices.Clone(row)
	values, old := slices.Clip(row[:len(m.Table.Columns)]), row[m.OldRow:]
	r.gone = append(r.gone, from)
	r.made = append(r.made, plan.InsertedRow{ID: to, Row: encoded, Values: values})
	r.changes = append(r.changes, constraint.RowChange{Old: old, New: values})
}

// rekey deletes all rows under their old keys before it creates them under the new ones, so that one row can take
// over another's key.
func (wr *Writer) rekey(ctx context.Context, t *catalog.Table, r *rekeyedRows) error {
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
		return command.DuplicateKey(t, twice.Values, wr.Env.Format)
	}
	if err := wr.removeOldKeys(ctx, t, r); err != nil {
		return err
	}
	in := &insertExecution{wr: wr, n: &plan.Insert{Table: t}, newRows: r.made}
	if !t.Placement.Static && !t.Grouped() {
		in.former = make([]previousRowLocation, len(r.made))
		for i, id := range r.gone {
			in.former[i].id = id
			if o := wr.Tx.ReadWriteSet().Object(id); o != nil {
				in.former[i].part = o.Partition
			}
			wr.Tx.Buffer.NoteRekeyed(r.made[i].ID)
		}
	}
	return in.create(ctx, nil)
}

func (wr *Writer) removeOldKeys(ctx context.Context, t *catalog.Table, r *rekeyedRows) error {
	if r.removed {
		return nil
	}
	if !t.Follows() && !stmt.HasGuessableGroups(t) { // otherwise a cursor that misses the row fails; see WatchesRegrouping
		wr.Tx.NoteKeyChange(t.OID)
	}
	defer wr.Tx.Keys.NoteRekeyed(t, r.gone, r.made)()
	return wr.DeleteByIDs(ctx, t, r.gone)
}

// removeKeys deletes the pending rows whose primary key changes, and moves them to f.unkeyed. Each is stored as its new values
// followed by its old ones.
func (f *rowsToModify) removeKeys(ctx context.Context) error {
	wr, r := f.wr, f.rekeyed
	cascades := func(k catalog.ReferencingKey) bool { return k.Key.OnUpdate == catalog.Cascade }
	if len(r.made) == 0 || slices.ContainsFunc(subtable.ReferencingKeys(wr.Catalog(), f.m.Table), cascades) { // see ExpectSeveralWrites
		return nil
	}
	if f.rekeyed = (rekeyedRows{}); f.unkeyed == nil {
		f.unkeyed = wr.Run.NewBuffer()
	}
	for _, c := range r.changes {
		if err := f.unkeyed.Add(ctx, slices.Concat(c.New, c.Old)); err != nil {
			return err
		}
	}
	defer wr.ReadLatest()()
	return wr.removeOldKeys(ctx, f.m.Table, &r)
}

// createUnkeyed creates the rows of f.unkeyed under their new keys, in batches.
func (f *rowsToModify) createUnkeyed(ctx context.Context) error {
	defer f.unkeyed.Close()
	for {
		row, ok, err := f.unkeyed.Next(ctx)
		if ok {
			err = f.addUnkeyed(ctx, row)
		}
		if err == nil && (!ok || f.wr.fillsBatch(f.m.Table, f.size)) {
			err = f.flush(ctx)
		}
		if err != nil || !ok {
			return err
		}
	}
}

func (f *rowsToModify) addUnkeyed(ctx context.Context, row []datum.Datum) error {
	t, r := f.m.Table, &f.rekeyed
	c := constraint.RowChange{New: slices.Clip(row[:len(t.Columns)]), Old: row[len(t.Columns):]}
	from, err := plan.IDOf(t, c.Old)
	if err != nil {
		return err
	}
	made := plan.InsertedRow{Values: c.New, Row: datum.AppendRow(nil, c.New)}
	if made.ID, err = plan.IDOf(t, c.New); err != nil {
		return err
	}
	r.gone, r.made, r.changes, r.removed = append(r.gone, from), append(r.made, made), append(r.changes, c), true
	return f.charge(ctx, stmt.RowOverhead+operator.RowBytes(row)+int64(len(made.Row)))
}

// updateOnNode executes an update or delete that cannot be pushed down, because it sets primary key columns, takes new
// values from the session or has BEFORE ROW triggers. A scan returns the new and the old version of each row.
func (wr *Writer) updateOnNode(ctx context.Context, m *plan.Modify, serial []int) error {
	rows, err := asModifyRows(wr.Catalog(), m, serial)
	if err != nil {
		return err
	}
	return wr.modifyRows(ctx, rows)
}

// asModifyRows returns the plan for updateOnNode. Its source has the new values of all columns, and then the old ones.
func asModifyRows(snap *catalog.Snapshot, m *plan.Modify, serial []int) (*plan.ModifyRows, error) {
	t := m.Table
	old := projection.AllColumns(t)
	scan := &plan.Scan{Table: t, Access: m.Access, Program: m.Program, Columns: 2 * len(old), Lock: &plan.Lock{Mode: command.ForUpdate, Implied: true}}
	scan.Program.Set, scan.Program.Checks = nil, nil // ModifyRows assigns the values and checks their domains
	scan.Program.Project = slices.Concat(old, old)
	rows := &plan.ModifyRows{Kind: m.Kind, Table: t, Source: scan, OldRow: len(old), Serial: serial, Assigned: m.Assigned}
	onNode := &plan.Project{Input: scan}
	for i, x := range scan.Program.Project {
		onNode.Exprs = append(onNode.Exprs, expr.NewColumn(i, x.Type(), ""))
	}
	for _, s := range m.Program.Set {
		c := &t.Columns[s.Column]
		switch {
		case !needsNode(s.Value):
			scan.Program.Project[s.Column] = s.Value
		case c.Generated == nil: // otherwise ModifyRows.NewRow computes it
			onNode.Exprs[s.Column], rows.Source = s.Value, onNode
		}
		s.Value = expr.NewColumn(len(old)+len(catalog.SystemColumns)+s.Column, c.Type, c.Name)
		rows.Program.Set = append(rows.Program.Set, s)
	}
	scan.Program.Encoded, rows.Program.Encoded = command.EncodePushdownExpr(&scan.Program.PushdownExpr), command.EncodePushdownExpr(&rows.Program.PushdownExpr)
	for i := range t.Columns {
		if !slices.ContainsFunc(m.Program.Set, func(s command.Assignment) bool { return s.Column == i }) {
			rows.Domains.Set(i, checked.OfColumn(t.Columns[i].Domain))
		}
	}
	err := rows.DecodeRules(snap, m.Program.Set)
	return rows, err
}

// needsNode reports whether partitions cannot evaluate a stored expression.
func needsNode(x expr.Expr) bool { return expr.NeedsSession(x) || expr.HasRoutine(x) }

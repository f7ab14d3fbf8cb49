package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/trigger"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/subtable"
)

// subtableModify executes an UPDATE or DELETE whose rows are in subtables.
type subtableModify struct {
	wr     *Writer
	m      *plan.ModifyRows
	named  *trigger.Write // the triggers of m.Table
	result writeBatches
	source operator.Rows
	next   []datum.Datum // the next row of source, or nil after the last
	writes map[subtableWriteID]*subtableWrite
	// moving holds the Source rows that must move to another subtable, with the values that triggers have given them. It is nil
	// if there are none.
	moving *operator.Buffer

	rowByRow bool // see Writer.writesRowByRow
}

type subtableWriteID struct {
	table object.OID
	kind  command.WriteKind
}

// subtableWrite is the write of one kind to one subtable.
type subtableWrite struct {
	plan.StoredIn
	m        *plan.ModifyRows
	columns  []int // see subtable.Columns
	triggers *trigger.Write
}

// modifySubtables finds and locks all rows before it writes any, so that no trigger fires before a restart. The
// exception is a statement whose functions must see the rows that it has written.
func (wr *Writer) modifySubtables(ctx context.Context, m *plan.ModifyRows, named *trigger.Write, rowByRow bool) error {
	defer wr.hideOwnWrites()()
	s := &subtableModify{wr: wr, m: m, named: named, writes: make(map[subtableWriteID]*subtableWrite), rowByRow: rowByRow}
	var err error
	if s.source, err = wr.Run.Open(m.Source); err == nil && !rowByRow {
		s.source, err = wr.Run.Materialize(ctx, s.source)
	}
	if err != nil {
		return err
	}
	defer s.source.Close()
	if err := wr.restartIfOutdated(m.Table); err != nil {
		return err
	}
	for err = s.advance(ctx); s.next != nil && err == nil; {
		err = s.writeRun(ctx)
	}
	if s.moving != nil {
		defer s.moving.Close()
		if err == nil {
			err = s.moveRows(ctx)
		}
	}
	if wr.Rows = nil; m.Returning != nil {
		wr.Rows = operator.EmptyRows{}
	}
	s.result.finish(wr)
	return err
}

func (s *subtableModify) advance(ctx context.Context) error {
	row, ok, err := s.source.Next(ctx)
	if s.next = nil; ok {
		s.next = row
	}
	return err
}

func (s *subtableModify) tableOf(row []datum.Datum) object.OID {
	return object.OID(row[s.m.Subtables.TableOID].Int())
}

// writeOf returns the write that applies m to the table of a Source row.
func (s *subtableModify) writeOf(m *plan.ModifyRows, row []datum.Datum) (w *subtableWrite, err error) {
	id := subtableWriteID{s.tableOf(row), m.Kind}
	if w = s.writes[id]; w != nil {
		return w, nil
	}
	w = &subtableWrite{StoredIn: s.m.Subtables.Tables[id.table]}
	w.columns, s.writes[id] = subtable.Columns(m.Table, w.Table), w
	if w.m, err = m.ForSubtable(s.wr.Catalog(), w.Table); err != nil {
		return nil, err
	}
	w.triggers, err = s.wr.beginSubtableTriggers(w.Table, plan.TriggerEventOf(m.Kind), w.m.Assigned, s.named)
	return w, err
}

// rowFor converts a Source row to a row of w.m. set lists the columns that get new values.
func (w *subtableWrite) rowFor(source []datum.Datum, set []int) []datum.Datum {
	n := len(w.Positions)
	row := append(make([]datum.Datum, 2*n, 2*n+len(source)), source...)
	for i, at := range w.Positions {
		if at >= 0 {
			row[i], row[n+i] = source[at], source[at]
		}
	}
	for _, c := range set {
		row[w.columns[c]] = source[c]
	}
	return row
}

func (s *subtableModify) newRows(w *subtableWrite) *rowsToModify {
	return &rowsToModify{wr: s.wr, m: w.m, seen: map[object.ID]struct{}{}, triggers: w.triggers, sink: afterRowSink(w.triggers), rowByRow: s.rowByRow}
}

// writeRun writes the next row of the source, and the following ones that are in the same table.
func (s *subtableModify) writeRun(ctx context.Context) error {
	w, err := s.writeOf(s.m, s.next)
	if err != nil {
		return err
	}
	rows := s.newRows(w)
	if s.m.Subtables.Tree != nil {
		rows.divert = func(ctx context.Context, row []datum.Datum) (bool, error) { return s.divert(ctx, w, row) }
	}
	eachRow := func(add func([]datum.Datum) error) (err error) {
		for err == nil && s.next != nil && s.tableOf(s.next) == w.Table.OID {
			if err := s.m.CheckTarget(s.next); err != nil {
				return err
			}
			if err = add(w.rowFor(s.next, s.m.Subtables.Set)); err == nil {
				err = s.advance(ctx)
			}
		}
		return err
	}
	return s.wr.NoteError(w.Table, s.result.write(ctx, s.wr, func() error { return rows.execute(ctx, eachRow) }))
}

// divert implements rowsToModify.divert.
func (s *subtableModify) divert(ctx context.Context, w *subtableWrite, row []datum.Datum) (bool, error) {
	values := namedRow(row, w.columns)
	if stays, err := s.wr.belongsIn(s.m.Subtables.Tree, w.Table, values); stays || err != nil {
		return false, err
	}
	if s.m.Subtables.ChainedCascade {
		return false, pgerror.NotSupported("moving a row out of partition %q by a cascade to a key that the same statement frees", w.Table.Name).
			WithHint("Update the referenced rows in separate statements.")
	}
	if err := s.wr.checkMovable(w.Table); err != nil {
		return false, err
	}
	if s.moving == nil {
		s.moving = s.wr.Run.NewBuffer()
	}
	return true, s.moving.Add(ctx, append(values, row[2*len(w.Positions)+len(values):]...))
}

// moveRows deletes each row of s.moving from its subtable, and inserts it into another one. A BEFORE DELETE trigger can prevent both.
func (s *subtableModify) moveRows(ctx context.Context) error {
	wr, m := s.wr, s.m
	deletion := &plan.ModifyRows{Kind: command.Delete, Table: m.Table, Once: m.Once, Subtables: &plan.SubtableRows{}}
	insert := &plan.Insert{Table: m.Table, Tree: m.Subtables.Tree, Tenants: m.Subtables.Tenants, Security: m.Checks, Domains: m.Domains}
	router := &rowRouter{wr: wr, n: insert, named: insertTriggers{insert: s.named}, result: &s.result}
	var row []datum.Datum
	if m.Returning != nil {
		insert.Program.Project = append(projection.AllColumns(m.Table), expr.NewColumn(plan.TableOIDColumn(m.Table), datum.OID, "tableoid"))
		insert.Returning, router.rowByRow = true, true
		router.finishRows = func(ctx context.Context) error { return s.returnMoved(ctx, row) }
	}
	for {
		var ok bool
		var err error
		if row, ok, err = s.moving.Next(ctx); !ok {
			if err != nil {
				return err
			}
			return router.flush(ctx)
		}
		w, err := s.writeOf(deletion, row)
		if err != nil {
			return err
		}
		var deleted writeBatches
		eachRow := func(add func([]datum.Datum) error) error { return add(w.rowFor(row, nil)) }
		if err := deleted.write(ctx, wr, func() error { return s.newRows(w).execute(ctx, eachRow) }); err != nil {
			return wr.NoteError(w.Table, err)
		}
		if deleted.affected == 0 {
			continue
		}
		if err := router.add(ctx, operator.Clone(row[:len(m.Table.Columns)])); err != nil {
			return err
		}
	}
}

// returnMoved replaces the result of inserting a moved row with the RETURNING values of the UPDATE. source is its Source row.
func (s *subtableModify) returnMoved(ctx context.Context, source []datum.Datum) error {
	wr, m := s.wr, s.m
	inserted := wr.Rows
	defer inserted.Close()
	wr.Rows = nil
	values, ok, err := inserted.Next(ctx)
	if !ok {
		return err
	}
	row, n := slices.Clone(source), len(m.Table.Columns)
	copy(row, values[:n])
	if at := m.Subtables.ReturnedOID; at != 0 {
		row[at] = values[n]
	}
	if revision := wr.OwnRevision(); revision != 0 && m.NewRevision != 0 {
		row[m.NewRevision] = datum.NewInt(int64(revision))
	}
	returned, err := wr.appendValues(row, m.Returning)
	if err == nil {
		wr.Rows = &operator.BufferedRows{Rows: [][]datum.Datum{operator.Clone(returned[len(row):])}}
	}
	return err
}

func (wr *Writer) referencesDivided(k *catalog.ForeignKey) bool {
	parent := wr.Catalog().TableByOID(k.Parent)
	return parent != nil && parent.Division != nil
}

// checkMovable fails if deleting a row from t and inserting it elsewhere would run other referential actions than updating it.
func (wr *Writer) checkMovable(t *catalog.Table) error {
	for _, r := range subtable.InheritedReferences(wr.Catalog(), t) {
		if max(r.Key.OnDelete, r.Key.OnUpdate) > catalog.Restrict {
			return pgerror.NotSupported("moving a row out of partition %q while foreign key %q has a referential action", t.Name, r.Key.Name).
				WithHint("Insert the new row, update the rows that reference the old one, and then delete it.")
		}
	}
	return nil
}

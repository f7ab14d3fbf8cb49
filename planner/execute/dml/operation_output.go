package dml

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// writeOutput collects the rows that partitions return from a write. Each row holds the RETURNING columns, followed
// by the placement policy columns, the primary key columns and the columns needed for constraints.
type writeOutput struct {
	wanted            bool
	placementColumns  int             // number of placement policy columns (see relocationCandidates.asPlaced)
	keyColumns        int             // number of primary key columns, which identify the changed objects
	constraintColumns int             // number of columns requested for constraints
	constraints       *constraint.Set // the argument of requestColumns, or nil

	rows        []returnedRow
	held        *memory.Reservation // the statement's memory, which is charged for rows
	bytes       int64               // total size of rows; counted only in a transaction
	maxElements int                 // largest number of array elements in one row; also charged
}

// returnedRow is an encoded output row with its position in the statement.
type returnedRow struct {
	rank int
	row  []byte
}

// collectOutput records the affected count and the rows that a partition returned. It also records each row's
// position in the statement, if every object returned a row or the rows include their keys. Otherwise the rows stay
// in the partition's order.
//
// The memory limit applies only in a transaction. Outside a transaction the write has already taken effect, so
// collectOutput must not fail. The memory is still bounded, because partitions limit the size of their results.
func (w *writeOperation) collectOutput(ctx context.Context, batch routing.Batch, result *command.Result) error {
	w.affected += result.Affected
	w.existing += int64(len(batch.Items) - len(result.Absent))
	o := &w.output
	if !o.wanted {
		return nil
	}
	exact := len(result.Rows) == len(batch.Items)
	size, limit, left := int64(0), o.maxElements, batch.Items
	for n, row := range result.Rows {
		rank := 1 << 30
		if exact {
			rank = w.Items[batch.Items[n]].Rank
		} else if o.keyColumns > 0 && len(left) > 0 {
			id, _, _ := o.idOf(w.Table, row) // a decoding error is reported when the row is decoded for the client
			for len(left) > 1 && w.Items[left[0]].ID != id {
				left = left[1:]
			}
			rank = w.Items[left[0]].Rank
		}
		o.rows = append(o.rows, returnedRow{rank, row})
		size += int64(len(row)) + 48
		o.maxElements = max(o.maxElements, datum.TupleElements(row))
	}
	arrays := int64(o.maxElements-limit) * datum.SlotBytes
	if w.tx == nil {
		o.held.ForceAdd(size + arrays)
		return nil
	}
	if o.bytes += size; o.bytes > w.svc.cfg.TransactionBytes {
		return txnstate.ErrTooLarge("the result of RETURNING", w.svc.cfg.TransactionBytes)
	}
	return o.held.Add(ctx, size+arrays)
}

// returning returns the RETURNING rows in statement order, cut to the given number of columns.
func (o *writeOutput) returning(columns int) operator.Rows {
	slices.SortStableFunc(o.rows, func(a, b returnedRow) int { return a.rank - b.rank })
	r := &encodedRows{width: columns + o.placementColumns + o.keyColumns + o.constraintColumns, rows: make([][]byte, len(o.rows))}
	for i := range o.rows {
		r.rows[i] = o.rows[i].row
	}
	if r.width > columns {
		return operator.TrimColumns(r, columns)
	}
	return r
}

// release notifies the oracle of deleted objects that have directory entries. The oracle keeps an entry if its
// object exists after all.
func (w *writeOperation) release(batch routing.Batch, result *command.Result) {
	if w.cmd.Kind != command.Delete || result.Affected == 0 || w.Table.Grouped() {
		return
	}
	var ids []object.ID
	if w.output.keyColumns > 0 {
		for _, row := range result.Rows {
			if id, _, err := w.output.idOf(w.Table, row); err == nil {
				ids = append(ids, id)
			}
		}
	}
	for n, i := range batch.Items {
		if it := &w.Items[i]; it.Version != 0 && !slices.Contains(result.Absent, n) {
			ids = append(ids, it.ID)
		}
	}
	if len(ids) > 0 {
		w.svc.deps.Directory.Release(ids)
	}
}

// relocationCandidates tracks the objects that a write has updated, if the table's placement policy must be asked
// about them again.
type relocationCandidates struct {
	// enabled is true if the write sets a column that can trigger relocation.
	enabled bool
	// ids lists the updated objects. In a transaction they are tracked by the read/write set instead.
	ids []object.ID
	// asPlaced, if not nil, reports whether an object still matches the placement that the policy has just chosen
	// for it, and so needs no relocation. The values argument holds the object's placement policy columns.
	asPlaced func(id object.ID, values []datum.Datum) bool
}

// noteUpdates records the objects that a partition has updated, for relocation.
func (w *writeOperation) noteUpdates(batch routing.Batch, result *command.Result) {
	u := &w.updates
	switch {
	case !u.enabled || w.tx != nil || result.Affected == 0:
	case w.output.keyColumns > 0:
		for _, row := range result.Rows {
			id, values, err := w.output.idOf(w.Table, row)
			if err == nil && (u.asPlaced == nil || !u.asPlaced(id, values[len(values)-w.output.placementColumns:])) {
				u.ids = append(u.ids, id)
			}
		}
	default:
		for n, i := range batch.Items {
			if !slices.Contains(result.Absent, n) {
				u.ids = append(u.ids, w.Items[i].ID)
			}
		}
	}
}

// idOf decodes an output row that includes the primary key. It returns the object id and the columns before the
// key.
func (o *writeOutput) idOf(t *catalog.Table, row []byte) (object.ID, []datum.Datum, error) {
	values, err := datum.DecodeTuple(row, nil)
	if err != nil {
		return "", nil, fmt.Errorf("dml: invalid row from partition: %w", err)
	}
	n := len(values) - o.keyColumns - o.constraintColumns
	if n < 0 {
		return "", nil, errors.New("dml: row from partition is too short")
	}
	id, err := plan.KeyOf(t, values[n:n+o.keyColumns])
	return id, values[:n], err
}

// encodedRows decodes a list of rows in the encoding that partitions send.
type encodedRows struct {
	rows  [][]byte
	width int
	row   []datum.Datum
}

func (r *encodedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if len(r.rows) == 0 {
		return nil, false, nil
	}
	var err error
	r.row, err = projection.Decode(ctx, r.rows[0], r.row, r.width, false)
	r.rows = r.rows[1:]
	return r.row, err == nil, err
}

func (r *encodedRows) Close() { r.rows = nil }

// requestColumns extends the write's projection, so that partitions also return the columns that the constraints
// need.
func (w *writeOperation) requestColumns(c *constraint.Set, p command.PushdownExpr) {
	p.Project, w.output.constraints = slices.Clone(p.Project), c
	behind := len(c.Table.Columns) + len(catalog.SystemColumns)
	for _, first := range []int{0, behind} {
		for _, i := range c.Columns {
			if first == 0 || w.cmd.Kind != command.Delete {
				w.output.constraintColumns++
				p.Project = append(p.Project, expr.NewColumn(first+i, c.Table.Columns[i].Type, c.Table.Columns[i].Name))
			}
		}
	}
	w.cmd.PushdownExpr = command.EncodePushdownExpr(&p)
}

// changes decodes the old and new rows that partitions returned because of requestColumns.
func (w *writeOperation) changes(ctx context.Context, c *constraint.Set) ([]constraint.RowChange, error) {
	list := make([]constraint.RowChange, len(w.output.rows))
	for i := range w.output.rows {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		var err error
		if list[i], err = w.decodeChange(ctx, c, w.output.rows[i].row); err != nil {
			return nil, err
		}
		if err := w.output.held.Add(ctx, int64(len(list[i].Old)+len(list[i].New))*datum.SlotBytes); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (w *writeOperation) decodeChange(ctx context.Context, c *constraint.Set, encoded []byte) (constraint.RowChange, error) {
	row := func(returned []datum.Datum) []datum.Datum {
		out := make([]datum.Datum, c.Columns[len(c.Columns)-1]+1)
		for n, i := range c.Columns {
			out[i] = returned[n]
		}
		if out[c.Table.OwnKey()[0]].IsNull() { // the row did not exist
			return nil
		}
		return out
	}
	values, err := datum.DecodeTupleCancelable(ctx, encoded, nil)
	if err != nil || len(values) < w.output.constraintColumns {
		return constraint.RowChange{}, interrupt.Cause(ctx, fmt.Errorf("dml: invalid row from partition: %v", err))
	}
	values = values[len(values)-w.output.constraintColumns:]
	if w.cmd.Kind == command.Delete {
		return constraint.RowChange{Old: row(values)}, nil
	}
	return constraint.RowChange{New: row(values), Old: row(values[len(c.Columns):])}, nil
}

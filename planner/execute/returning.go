package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
)

// output are the rows that partitions return of a write. Behind the columns of RETURNING come others, in the
// order of the fields that count them.
type output struct {
	wanted bool
	placed int // columns that the policy was asked by (updates.asPlaced)
	key    int // those of the primary key: which objects were changed
	told   int // for constraints

	rows  []returned
	held  *memory.Hold // the execution's, for the rows
	bytes int64        // of the rows, within a transaction
	most  int          // elements of one row's arrays, which are held too
}

// returned is a row of the output, with its place in the statement.
type returned struct {
	rank int
	row  []byte
}

// keep takes what a partition has changed and returned. Where each object gave a row, or the rows have their keys, the
// places of these are known; otherwise the rows stay in the partition's order. Their memory is bounded within a
// transaction. Outside, the statement has taken effect, and partitions bound what one returns.
func (w *writing) keep(ctx context.Context, g group, result *command.Result) error {
	w.affected += result.Affected
	o := &w.output
	if !o.wanted {
		return nil
	}
	exact := len(result.Rows) == len(g.at)
	size, most, left := int64(0), o.most, g.at
	for n, row := range result.Rows {
		rank := 1 << 30
		if exact {
			rank = w.items[g.at[n]].rank
		} else if o.key > 0 && len(left) > 0 {
			id, _, _ := o.idOf(w.table, row) // who decodes the row for the client tells what is wrong with it
			for len(left) > 1 && w.items[left[0]].ID != id {
				left = left[1:]
			}
			rank = w.items[left[0]].rank
		}
		o.rows = append(o.rows, returned{rank, row})
		size += int64(len(row)) + 48
		o.most = max(o.most, datum.TupleElements(row))
	}
	arrays := int64(o.most-most) * datum.SlotBytes
	if w.tx == nil {
		o.held.Count(size + arrays)
		return nil
	}
	if o.bytes += size; o.bytes > w.x.cfg.TransactionBytes {
		return errTooLarge("what RETURNING returns", w.x.cfg.TransactionBytes)
	}
	return o.held.Add(ctx, size+arrays)
}

// returning are the rows of RETURNING, of so many columns.
func (o *output) returning(columns int) operator.Rows {
	slices.SortStableFunc(o.rows, func(a, b returned) int { return a.rank - b.rank })
	r := &encodedRows{width: columns + o.placed + o.key + o.told, rows: make([][]byte, len(o.rows))}
	for i := range o.rows {
		r.rows[i] = o.rows[i].row
	}
	if r.width > columns {
		return operator.Cut(r, columns)
	}
	return r
}

// release tells the oracle of ids that are given up by a delete: those that the
// directory has an entry for. The oracle keeps what exists after all.
func (w *writing) release(g group, result *command.Result) {
	if w.cmd.Kind != command.Delete || result.Affected == 0 || w.table.Grouped() {
		return
	}
	var ids []object.ID
	if w.output.key > 0 {
		for _, row := range result.Rows {
			if id, _, err := w.output.idOf(w.table, row); err == nil {
				ids = append(ids, id)
			}
		}
	}
	for n, i := range g.at {
		if it := &w.items[i]; it.Version != 0 && !slices.Contains(result.Absent, n) {
			ids = append(ids, it.ID)
		}
	}
	if len(ids) > 0 {
		w.x.deps.Directory.Release(ids)
	}
}

// updates are the objects that a write has updated, where the policy of their table is to be asked again.
type updates struct {
	// matter says that columns are set whose update makes the policy be asked again.
	matter bool
	// ids are the objects; within a transaction its footprint has them.
	ids []object.ID
	// asPlaced reports whether an object is as the policy was told just now, and where it wanted it. values are
	// the columns output.placed. nil: none is.
	asPlaced func(id object.ID, values []datum.Datum) bool
}

// noteUpdates notes which objects a partition has updated.
func (w *writing) noteUpdates(g group, result *command.Result) {
	u := &w.updates
	switch {
	case !u.matter || w.tx != nil || result.Affected == 0:
	case w.output.key > 0:
		for _, row := range result.Rows {
			id, values, err := w.output.idOf(w.table, row)
			if err == nil && (u.asPlaced == nil || !u.asPlaced(id, values[len(values)-w.output.placed:])) {
				u.ids = append(u.ids, id)
			}
		}
	default:
		for n, i := range g.at {
			if !slices.Contains(result.Absent, n) {
				u.ids = append(u.ids, w.items[i].ID)
			}
		}
	}
}

// idOf makes the id of an object from a row that has its key, and returns the columns before that.
func (o *output) idOf(t *catalog.Table, row []byte) (object.ID, []datum.Datum, error) {
	values, err := datum.DecodeTuple(row, nil)
	if err != nil {
		return "", nil, internalError("a partition's row: %w", err)
	}
	n := len(values) - o.key - o.told
	if n < 0 {
		return "", nil, internalError("a partition's row is too short")
	}
	id, err := plan.KeyOf(t, values[n:n+o.key])
	return id, values[:n], err
}

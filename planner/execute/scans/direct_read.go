package scans

import (
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// directRead reads one object from a leader on this node.
type directRead struct {
	command.DirectRead
	table *catalog.Table
	item  [1]routing.Item
}

var directReadPool = sync.Pool{New: func() any { return new(directRead) }}

// newDirectRead returns a read that the caller must free.
func newDirectRead() *directRead { return directReadPool.Get().(*directRead) }

func (r *directRead) free() {
	row := r.Row
	clear(row)
	*r = directRead{}
	r.Row = row[:0]
	directReadPool.Put(r)
}

// mayReadDirectly reports whether direct reads of t's latest state suit the statement. They record no read set.
func (sc *Scanner) mayReadDirectly(t *catalog.Table) bool {
	return sc.Settings.Rules.Enabled(rule.DirectExecution) && !sc.Tx.ValidatesReads() && !t.Placement.Replicated && !t.ID.HoldsCopies()
}

// run locks an object, unless mode is 0, and reads the given columns. The transaction may hold the lock even after command.ErrDeclined.
func (r *directRead) run(ctx context.Context, sc *Scanner, t *catalog.Table, id object.ID, columns datum.ColumnSet, mode command.RowLockMode) error {
	tx, it := sc.Tx, &r.item[0]
	if tx.Spilled(t) || ctx.Err() != nil {
		return command.ErrDeclined
	}
	if *it = sc.svc.router.LocateCached(tx.ReadWriteSet(), t, id); it.Partition == 0 {
		return command.ErrDeclined
	}
	width := len(t.Columns) + len(catalog.SystemColumns)
	r.table = t
	r.DirectRead = command.DirectRead{
		Table: t.ID, Schema: t.Version, Target: [1]command.Target{it.Target}, Mode: mode, Columns: columns, Row: slices.Grow(r.Row[:0], width)[:width],
	}
	batch := routing.FirstItemBatch(it.Partition)
	if tx != nil {
		view, err := tx.Reads.ViewOf(ctx, batch, r.Target[:])
		if err != nil {
			return err
		}
		r.Overlay = view.Overlay
	}
	if mode != 0 {
		r.Owner = tx.Locks.Owner()
	}
	answered := sc.svc.router.ReadDirect(ctx, it.Partition, &r.DirectRead)
	if mode != 0 {
		if err := tx.Locks.Record(batch, r.item[:], mode, r.Grant); err != nil {
			return err
		}
	}
	if !answered || !r.Found && !it.AbsenceIsFinal() {
		return command.ErrDeclined
	}
	return nil
}

// record adds a read whose result is used to the statistics and the workload sample. program is its pushed-down expression, or nil.
func (r *directRead) record(sc *Scanner, program *plan.PushdownExpr) {
	rule.DirectExecution.Record()
	it := &r.item[0]
	sc.Stats.RecordRound(r.table, r.item[:], []routing.Batch{routing.FirstItemBatch(it.Partition)})
	if r.Found {
		sc.Stats.RecordRow()
	}
	if st := sc.Stats.Recording(); st != nil {
		c := recording.Command{Table: r.table, Unbound: r.Mode == 0}
		if program != nil {
			if params, err := sc.ParamsOf(program); err == nil { // otherwise the sample merely lacks the condition
				c.PushdownExpr, c.Params = program.Encoded, params
			}
		}
		st.Begin(c).Object(it.ID, nil, it.Partition)
	}
}

// readOneDirectly is LockAndRead for one object. The error may be command.ErrDeclined.
func (sc *Scanner) readOneDirectly(ctx context.Context, t *catalog.Table, columns []int, id object.ID, mode command.RowLockMode) (map[object.ID][]datum.Datum, error) {
	columns = slices.Concat(t.PrimaryKey, columns)
	r := newDirectRead()
	defer r.free()
	if err := r.run(ctx, sc, t, id, columnSetOf(columns), mode); err != nil {
		return nil, err
	}
	r.record(sc, nil)
	if !r.Found {
		return map[object.ID][]datum.Datum{}, nil
	}
	row := pick(r.Row, columns)
	return map[object.ID][]datum.Datum{id: row}, sc.Held.Add(ctx, operator.RowBytes(row))
}

func columnSetOf(columns []int) datum.ColumnSet {
	set := datum.ColumnSet{}
	for _, c := range columns {
		set = set.With(c)
	}
	return set
}

// pick returns the given columns of a row in a new slice.
func pick(row []datum.Datum, columns []int) []datum.Datum {
	values := make([]datum.Datum, len(columns))
	for i, c := range columns {
		values[i] = row[c]
	}
	return values
}

package scans

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// directScan is a plan.Plan.SingleKeyScan that is prepared for direct execution. It is immutable.
type directScan struct {
	*plan.Scan
	columns datum.ColumnSet    // those that the scan's expressions read
	index   *globalindex.Index // nil for an access by the storage key
}

func prepareDirect(s *plan.Scan) (_ *directScan, err error) {
	if d, ok := s.Direct.Load().(*directScan); ok {
		return d, nil
	}
	d := &directScan{Scan: s, columns: s.Program.Reads()}
	if s.Access.Entries != nil {
		if d.index, err = globalindex.New(s.Table, s.Access.Index); err != nil {
			return nil, err
		}
	}
	s.Direct.Store(d)
	return d, nil
}

// TryDirect opens a query that reads one key at a leader on this node. If done is false, the attempt has had no effect, and the
// statement must still be executed.
func (sc *Scanner) TryDirect(ctx context.Context) (done bool, err error) {
	s := sc.Plan.SingleKeyScan()
	if s == nil || !sc.suitsDirect(s) || sc.isLedElsewhere(s.Table) {
		return false, nil
	}
	d, err := prepareDirect(s)
	if err != nil {
		return true, err
	}
	if s.Lock == nil {
		err = sc.readDirectly(ctx, d, 0)
	} else {
		err = sc.lockDirectly(ctx, d)
	}
	if errors.Is(err, command.ErrDeclined) {
		return false, nil
	} else if err != nil {
		return true, err
	}
	sc.direct.scan = s
	if stage := sc.Plan.Root.(*plan.Query).Stage; stage != s {
		sc.Rows, err = sc.Run.Open(stage)
		return true, err
	}
	sc.Rows = &sc.direct
	return true, nil
}

// suitsDirect reports whether the statement may run directly.
func (sc *Scanner) suitsDirect(s *plan.Scan) bool {
	if !sc.mayReadDirectly(s.Table) || !sc.readsLatestAtOnce() || sc.Plan.ReadsXmin {
		return false
	}
	return s.Lock == nil || sc.Tx != nil && !sc.Tx.ReadOnly() && sc.Tx.Locks.Retained() == 0
}

// readsLatestAtOnce reports whether the statement reads the latest state, and may do so before its first row is requested.
func (sc *Scanner) readsLatestAtOnce() bool {
	switch tx := sc.Tx; {
	case sc.Settings.Cursor:
		return false
	case tx == nil:
		return sc.Settings.MaxStaleness == 0
	default:
		return tx.Isolation() == txn.ReadCommitted && tx.Snapshot() == nil && !tx.InheritsView() && !tx.ChangesSchema()
	}
}

// isLedElsewhere reports whether t has one home partition, which another node leads. The key then need not be computed.
func (sc *Scanner) isLedElsewhere(t *catalog.Table) bool {
	deps := &sc.svc.deps
	return t.Placement.IsAuto() && !deps.Partitions.LeadsLocally(deps.Catalog.Catalog().SlotPartition(t.Placement.Slot))
}

// lockDirectly is readDirectly for a scan that locks its row. It keeps the lock only if it has a row to return.
func (sc *Scanner) lockDirectly(ctx context.Context, d *directScan) error {
	for stage := sc.Plan.Root.(*plan.Query).Stage; stage != d.Scan; stage = plan.Inputs(stage)[0] {
		if limit, ok := stage.(*plan.Limit); ok {
			if _, count, err := limit.Rows(&sc.Env); err != nil || count == 0 {
				return command.ErrDeclined
			}
		}
	}
	locks := &sc.Tx.Locks
	since := locks.Count()
	err := sc.readDirectly(ctx, d, locks.ModeOf(d.Lock))
	if !errors.Is(err, command.ErrDeclined) {
		locks.RelyOn(d.Lock)
	}
	if err == nil && sc.direct.pending {
		return locks.Escalate(ctx)
	}
	if failure := locks.UnlockOthers(ctx, since, nil); failure != nil {
		return failure
	}
	return err
}

// readDirectly computes the result of a scan into sc.direct. It declines if an expression fails, so that the general path
// reports the error.
func (sc *Scanner) readDirectly(ctx context.Context, d *directScan, mode command.RowLockMode) error {
	access := d.Access
	if d.index != nil {
		access = access.Entries
	}
	keys, err := access.Resolve(&sc.Env)
	if err != nil || len(keys.IDs) != 1 {
		return command.ErrDeclined
	}
	key := keys.IDs[0]
	var entry *directRead
	switch {
	case d.index == nil:
	case d.Access.ByHintedKey():
		keys.IDs[0] = idLookup{sc, d.Table, d.Access.Index}.rowIn(sc.svc.hints.Get(key), key)
	case sc.usesRowHint(d.Access):
		keys.IDs[0] = sc.hintedRow(d.Access, key)
	default:
		entry = newDirectRead()
		defer entry.free()
		if err := entry.run(ctx, sc, d.index.EntryTable, key, nil, 0); err != nil {
			return err
		}
		if !entry.Found {
			entry.record(sc, nil)
			sc.CountScan(d.Access, &d.Program)
			return nil
		}
		if keys.IDs[0], err = d.index.RowOf(entry.Row); err != nil {
			return err
		}
	}
	if err := sc.Meter.Admit(ctx, d.Table, &keys); err != nil {
		return err
	}
	r := newDirectRead()
	defer r.free()
	if err := sc.computeDirectRow(ctx, d, r, keys.IDs[0], mode); err != nil {
		return err
	}
	if entry != nil {
		entry.record(sc, nil)
	} else if d.Access.ByHintedKey() {
		idLookup{sc, d.Table, d.Access.Index}.confirmed(rowsByKey{key: keys.IDs[0]})
	}
	r.record(sc, &d.Program)
	sc.NoteAccess(d.Table, &keys)
	if examined := sc.CountScan(d.Access, &d.Program); r.Found {
		examined.Add(1)
	}
	return sc.Held.Add(ctx, operator.RowBytes(sc.direct.row))
}

// computeDirectRow reads an object with r, and evaluates the scan's expressions. id is empty if the key has no hint.
func (sc *Scanner) computeDirectRow(ctx context.Context, d *directScan, r *directRead, id object.ID, mode command.RowLockMode) (err error) {
	if id == "" {
		return command.ErrDeclined
	}
	if err := r.run(ctx, sc, d.Table, id, d.columns, mode); err != nil {
		return err
	}
	env, matches := &sc.Env, r.Found
	env.Row = r.Row
	if matches && d.Program.Filter != nil {
		matches, err = expr.EvalFilter(d.Program.Filter, env)
	}
	var row []datum.Datum
	if matches && err == nil {
		row, err = env.AppendValues(make([]datum.Datum, 0, d.Columns), d.Program.Project)
	}
	env.Row = nil
	env.Yield()
	sc.Settings.Values.Release()
	// The filter includes the key of an index. If the row does not match, another row may have that key now.
	if err != nil || !matches && d.index != nil {
		return command.ErrDeclined
	}
	sc.direct = directRows{row: row, pending: matches}
	return nil
}

// directRows is the result of a scan that has run directly.
type directRows struct {
	scan    *plan.Scan
	row     []datum.Datum
	pending bool // row has yet to be returned
}

// Next implements operator.Rows.
func (r *directRows) Next(context.Context) ([]datum.Datum, bool, error) {
	row, ok := r.row, r.pending
	r.Close()
	return row, ok, nil
}

// Close implements operator.Rows.
func (r *directRows) Close() { r.row, r.pending = nil, false }

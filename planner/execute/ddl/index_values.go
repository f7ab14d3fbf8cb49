package ddl

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// fillValueColumns reads the current version of the rows, and computes the value columns of the indexes that are being
// built. It buffers the new rows directly, because this is not an UPDATE: no trigger fires, no row is relocated, and a
// row may violate a NOT VALID constraint.
func (b *constraintBuilder) fillValueColumns(ctx context.Context, dx *executor, rows []scannedRow) error {
	if len(b.values) == 0 {
		return nil
	}
	t, ids := b.Table, make([]object.ID, len(rows))
	for i := range rows {
		ids[i] = rows[i].id
	}
	slices.Sort(ids)
	var lock command.RowLockMode
	if b.concurrent || len(ids) == 1 { // conflicts may have shrunk the batch
		lock = command.ForNoKeyUpdate
	}
	dx.scanner.ReadOriginals()
	found, err := dx.scanner.ReadByIDs(ctx, t, b.columns, ids, lock)
	if err != nil {
		return err
	}
	var changed []object.ID
	var encoded [][]byte
	for _, id := range ids {
		if found[id] == nil {
			continue
		}
		row, err := b.filledRow(ctx, dx, projection.Expand(t, b.columns, found[id]))
		if err != nil {
			return err
		}
		if row != nil {
			changed, encoded = append(changed, id), append(encoded, row)
		}
	}
	if dx.Tx.BelowSerializable() && len(changed) > 0 { // the reads were not tracked, so claim the rows by deleting them
		if err := dx.writer.DeleteByIDs(ctx, t, changed); err != nil {
			return err
		}
	}
	for i, id := range changed {
		dx.Tx.ReadWriteSet().Write(id, command.EffectPut, encoded[i])
	}
	return dx.Tx.Memory.Charge(ctx)
}

// filledRow computes the value columns in values, and returns the encoded row. It returns nil if they were correct already.
func (b *constraintBuilder) filledRow(ctx context.Context, dx *executor, values []datum.Datum) ([]byte, error) {
	differs, err := b.values.Compute(&dx.Env, b.Table, values)
	if err != nil || !differs {
		return nil, err
	}
	if b.encoded, err = command.AppendRow(ctx, b.encoded[:0], values); err != nil {
		return nil, err
	}
	if len(b.encoded) > command.MaxRowBytes {
		return nil, command.RowTooBig(len(b.encoded))
	}
	return slices.Clone(b.encoded), nil
}

// scanReuse decides which batches are written from their scanned rows. A conflict wastes a log entry, so a build of a busy table
// backs off exponentially.
type scanReuse struct {
	allowed bool
	backoff int // batches to skip after the next conflict
	skip    int // batches to skip now
}

// mayReuseScan reports whether fillFromScan can build c.
func (dx *executor) mayReuseScan(c *constraint.Set) bool {
	switch t := c.Table; {
	case len(c.Indexes)+len(c.Keys) > 0:
		return false
	case t.Placement.Replicated: // the scan may read a copy, which has its own revisions
		return false
	case t.IndexRoutines() != nil: // a function could change the rows
		return false
	default: // a client's transaction cannot retry its commit, so its scan must return the latest stored rows
		return dx.Tx == nil || dx.Tx.BelowSerializable() && dx.Tx.Snapshot() == nil && !dx.Tx.Wrote(t)
	}
}

// fillFromScan is like fillValueColumns, but does not read the rows again. The commit verifies that they still have the scanned
// revisions. If it returns false without an error, it has had no effect.
func (b *constraintBuilder) fillFromScan(ctx context.Context, dx *executor, rows []scannedRow) (done bool, err error) {
	if !b.reuse.allowed {
		return false, nil
	}
	if b.reuse.skip > 0 {
		b.reuse.skip--
		return false, nil
	}
	b.writing.Lock()
	defer b.writing.Unlock()
	sub := b.begin(ctx, dx, b.batchLockTimeout(dx, len(rows)))
	defer sub.Close()
	if dx.Tx != nil { // its table lock excludes all writers
		if err := b.bufferFilledRows(ctx, sub, rows); err != nil {
			return false, err
		}
		return true, dx.Tx.Buffer.SpillIfLarge(ctx)
	}
	defer sub.Tx.Rollback()
	// The expression may fail for a value that has since been replaced. fillValueColumns reports any error that persists.
	if b.bufferFilledRows(ctx, sub, rows) == nil {
		if err := b.commit(ctx, sub); !routing.Restartable(err) {
			b.reuse.backoff = 0
			return err == nil, err
		}
	}
	b.reuse.skip = b.reuse.backoff
	b.reuse.backoff = 2*b.reuse.backoff + 1
	return false, context.Cause(ctx)
}

// bufferFilledRows adds the scanned rows, with their value columns, to the writes of the transaction of dx.
func (b *constraintBuilder) bufferFilledRows(ctx context.Context, dx *executor, rows []scannedRow) error {
	if err := dx.Tx.Buffer.TrackTable(b.Table); err != nil {
		return err
	}
	slices.SortFunc(rows, func(x, y scannedRow) int { return cmp.Compare(x.id, y.id) })
	set, ids := dx.Tx.ReadWriteSet(), make([]object.ID, 0, len(rows))
	for _, r := range rows {
		row, err := b.filledRow(ctx, dx, r.values)
		if err != nil {
			return err
		}
		if row != nil {
			set.Reread(r.id, rwset.Place{Location: r.at}, r.revision)
			set.Write(r.id, command.EffectPut, row)
			ids = append(ids, r.id)
		}
	}
	if b.concurrent || dx.Tx.BelowSerializable() { // otherwise the commit waits for the locks
		if _, err := dx.Tx.Locks.LockIDs(ctx, dx.Stats, b.Table, ids, nil, command.ForNoKeyUpdate, command.LockWaits); err != nil {
			return err
		}
	}
	return dx.Tx.Memory.Charge(ctx)
}

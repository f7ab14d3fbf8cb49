package txn

import (
	"cmp"
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// A transaction spills once its read/write set has grown by maxBufferBytes, or by a quarter of Options.MaxBytes. If the session
// is short of memory, it spills after MinSpillBytes.
const (
	maxBufferBytes = 32 << 20
	MinSpillBytes  = 1 << 20
)

func bufferBytes(limit int64) int64 {
	return min(inject.Shrink(inject.BulkLoad, maxBufferBytes, int64(32<<10)), limit/4)
}

// BatchBytes returns the approximate memory for the rows that a statement processes at a time.
func (mgr *Manager) BatchBytes() int64 { return bufferBytes(mgr.cfg.TransactionBytes) / 4 }

// CanSpill reports whether the transaction may use temporary files.
func (t *Transaction) CanSpill() bool { return t.opts.Disk != nil }

// Spilled reports whether some writes to a table are on disk. t may be nil.
func (t *Transaction) Spilled(table *catalog.Table) bool {
	return t != nil && t.readWriteSet.Spilled(table.ID)
}

// SpillIfLarge keeps the memory of the transaction's writes and locks bounded. Call it between statements, and between the
// batches of a large statement. It fails with 53400 or 53100 if there is no space for temporary files.
func (t *Transaction) SpillIfLarge(ctx context.Context) error {
	if err := t.EvictIfLarge(ctx); err != nil {
		return err
	}
	return t.Locks.Escalate(ctx)
}

// EvictIfLarge is like SpillIfLarge, but leaves the locks as they are. A read of a spilled table calls it before it loads writes.
// The caller must not hold entries or overlays of the read/write set.
func (t *Transaction) EvictIfLarge(ctx context.Context) error {
	set := t.readWriteSet
	if t.mustEvict() {
		err := set.Spill(ctx, rwset.SpillOptions{File: t.TempFile(), KeepReads: t.ValidatesReads(), Inserted: t.Locks.markInserted})
		if err != nil {
			return err
		}
		t.residentBytes = set.Bytes()
		t.mgr.spills.Add(1)
	} else if !set.AnySpilled() {
		return t.checkIntact()
	}
	if err := set.Maintain(ctx, bufferBytes(set.Max())); err != nil {
		return err
	}
	return t.ChargeMemory(ctx)
}

func (t *Transaction) mustEvict() bool {
	set := t.readWriteSet
	t.residentBytes = min(t.residentBytes, set.Bytes())
	switch grown := set.Bytes() - t.residentBytes; {
	case !t.CanSpill() || grown < t.residentBytes/8: // an eviction visits all entries
		return false
	case grown >= bufferBytes(set.Max()):
		return true
	case grown < MinSpillBytes:
		return false
	}
	nextBatch := memory.Reservation{Account: t.opts.Memory}
	defer nextBatch.Release()
	return !nextBatch.TrySpillable(2 * t.mgr.BatchBytes())
}

// checkIntact fails the transaction if its read/write set is incomplete.
func (t *Transaction) checkIntact() error {
	err := t.readWriteSet.Err()
	if errors.Is(err, rwset.ErrTooManyReads) {
		err = txnstate.ErrTooLarge("the transaction", t.readWriteSet.Max()).
			WithDetail("A serializable transaction must remember the rows whose writes it has rolled back to a savepoint.")
	}
	if err != nil {
		t.failed = cmp.Or(t.failed, err)
	}
	return err
}

// WrittenSince is like rwset.ReadWriteSet.WrittenSince, for a caller that asks about any number of objects.
func (t *Transaction) WrittenSince(ctx context.Context, seq uint64, id object.ID) (bool, error) {
	if t.readWriteSet.WriteSeq() == seq {
		return false, nil
	}
	return t.readWriteSet.WrittenSince(seq, id), t.EvictIfLarge(ctx)
}

package txn

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/rwset"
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

// SpillIfLarge keeps the memory of the transaction's writes and locks bounded. Call it between statements, and between the
// batches of a large statement. It fails with 53400 or 53100 if there is no space for temporary files.
func (buf *Buffer) SpillIfLarge(ctx context.Context) error {
	if err := buf.EvictIfLarge(ctx); err != nil {
		return err
	}
	return buf.locks.Escalate(ctx)
}

// EvictIfLarge is like SpillIfLarge, but leaves the locks as they are. A read of a spilled table calls it before it loads writes.
// The caller must not hold entries or overlays of the read/write set.
func (buf *Buffer) EvictIfLarge(ctx context.Context) error {
	set := buf.state.Set
	if buf.mustEvict() {
		err := set.Spill(ctx, rwset.SpillOptions{File: buf.memory.TempFile(), KeepReads: buf.state.Serializable, Inserted: buf.noteEvictedInsert})
		if err != nil {
			return err
		}
		buf.residentBytes = set.Bytes()
		buf.mgr.spills.Add(1)
	} else if !set.AnySpilled() {
		return buf.state.CheckIntact()
	}
	if err := set.Maintain(ctx, bufferBytes(set.Max())); err != nil {
		return err
	}
	return buf.memory.Charge(ctx)
}

func (buf *Buffer) mustEvict() bool {
	set := buf.state.Set
	buf.residentBytes = min(buf.residentBytes, set.Bytes())
	switch grown := set.Bytes() - buf.residentBytes; {
	case !buf.memory.CanSpill() || grown < buf.residentBytes/8: // an eviction visits all entries
		return false
	case grown >= bufferBytes(set.Max()):
		return true
	case grown < MinSpillBytes:
		return false
	}
	nextBatch := memory.Reservation{Account: buf.memory.Account()}
	defer nextBatch.Release()
	return !nextBatch.TrySpillable(2 * buf.mgr.BatchBytes())
}

// WrittenSince is like rwset.ReadWriteSet.WrittenSince, for a caller that asks about any number of objects.
func (buf *Buffer) WrittenSince(ctx context.Context, seq uint64, id object.ID) (bool, error) {
	if buf.state.Set.WriteSeq() == seq {
		return false, nil
	}
	return buf.state.Set.WrittenSince(seq, id), buf.EvictIfLarge(ctx)
}

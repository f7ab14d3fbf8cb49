package scans

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

const (
	// maxLockBatchBytes limits the size of the rows that a scan locks together.
	maxLockBatchBytes = 8 << 20
	// minLockBatchRows keeps a few large rows from being searched for again and copied.
	minLockBatchRows = 16
)

// fillsLockBatch reports whether a scan must lock the rows that it has collected before it reads more.
func fillsLockBatch(tx *txn.Transaction, rows int, bytes int64) bool {
	return rows >= tx.Locks.BatchSize() || rows >= minLockBatchRows && bytes >= maxLockBatchBytes
}

// lockedResult collects the rows of a lockingScan. Only the latest batch must fit into memory.
type lockedResult struct {
	batch   operator.BufferedRows
	ids     []object.ID // of the rows in batch
	bytes   int64       // of the rows in batch
	memory  operator.Memory
	earlier *operator.Buffer // the other batches; nil if there are none
	count   int64            // of all rows
}

// add takes ownership of row.
func (b *lockedResult) add(ctx context.Context, id object.ID, row []datum.Datum) error {
	bytes := operator.RowBytes(row)
	b.batch.Rows, b.ids, b.bytes = append(b.batch.Rows, row), append(b.ids, id), b.bytes+bytes
	b.count++
	return b.memory.Reserve(ctx, bytes)
}

// store moves the batch to a buffer that can spill.
func (b *lockedResult) store(ctx context.Context, run *operator.Runtime) error {
	if b.earlier == nil {
		b.earlier = run.NewBuffer()
	}
	for _, row := range b.batch.Rows {
		if err := b.earlier.Add(ctx, row); err != nil {
			return err
		}
	}
	b.dropBatch()
	return nil
}

func (b *lockedResult) dropBatch() {
	b.batch, b.ids, b.bytes = operator.BufferedRows{}, nil, 0
	b.memory.Release()
}

// discard drops all rows.
func (b *lockedResult) discard() {
	if b.dropBatch(); b.earlier != nil {
		b.earlier.Close()
	}
	b.earlier, b.count = nil, 0
}

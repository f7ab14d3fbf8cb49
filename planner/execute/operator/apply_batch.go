package operator

import (
	"context"
	"errors"
	"math"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

const (
	// comparisonsPerRun is the number of evaluations of a join condition that cost as much as running the right side.
	comparisonsPerRun = 512
	// maxBatchMatches limits the right rows that are buffered for a batch of left rows.
	maxBatchMatches = 4 * comparisonsPerRun
)

// applyBatch supplies the left rows of a plan.Apply that has BatchRows. It reads ahead, and runs the right side once for
// the whole batch. Each left row is then compared with all those right rows, so the batches shrink as the matches per row
// grow. For a batch of one row, the lateralMatcher streams the right side as usual.
type applyBatch struct {
	matcher *lateralMatcher
	input   Rows
	memory  Memory // charged for rows and matches
	ended   bool   // input has no more rows
	stopped bool   // no more batches are formed

	rows     [][]datum.Datum // left rows of the batch that have not been returned yet
	size     int             // number of left rows in the batch
	found    int             // number of right rows that the batch has found
	buffered bool            // matches holds the right rows of the batch
	matches  [][]datum.Datum
}

// Next implements Rows.
func (b *applyBatch) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if len(b.rows) == 0 {
		size := b.nextSize()
		b.memory.Release()
		b.size, b.found, b.buffered, b.matches = 1, 0, false, nil
		if b.ended {
			return nil, false, nil
		}
		if size == 1 {
			return b.input.Next(ctx)
		}
		if err := b.fill(ctx, size); err != nil || len(b.rows) == 0 {
			return nil, false, err
		}
	}
	row := b.rows[0]
	b.rows = b.rows[1:]
	return row, true, nil
}

// nextSize returns the batch size that minimizes the cost per left row, given the matches of the last batch.
func (b *applyBatch) nextSize() int {
	if b.size == 0 || b.stopped {
		return 1
	}
	best := math.Sqrt(float64(comparisonsPerRun*b.size) / float64(b.found+1))
	return min(max(int(best), 1), b.matcher.plan.BatchRows)
}

// fill reads up to size left rows and loads the right rows that may match them.
func (b *applyBatch) fill(ctx context.Context, size int) error {
	for len(b.rows) < size {
		row, ok, err := b.input.Next(ctx)
		if err != nil {
			return err
		}
		if b.ended = !ok; b.ended {
			break
		}
		if err := b.memory.Reserve(ctx, RowBytes(row)); err != nil {
			return err
		}
		b.rows = append(b.rows, Clone(row))
	}
	if b.size = len(b.rows); b.size == 0 {
		return nil
	}
	a := b.matcher
	a.closeRight()
	defer a.closeRight()
	if err := a.openRight(ctx, b.rows...); errors.Is(err, errUseFallback) { // the error recurs when that row is looked up alone
		return nil
	} else if err != nil {
		return err
	}
	for len(b.matches) < maxBatchMatches {
		row, ok, err := a.next(ctx)
		if !ok {
			b.buffered = err == nil
			return err
		}
		if err := b.memory.Reserve(ctx, RowBytes(row)); err != nil {
			return err
		}
		if b.matches = append(b.matches, Clone(row)); b.memory.used > batchBytes {
			break
		}
	}
	b.matches = nil // too many; look up the rows one by one
	return nil
}

// Close implements Rows.
func (b *applyBatch) Close() {
	b.input.Close()
	b.rows, b.matches = nil, nil
	b.memory.Release()
}

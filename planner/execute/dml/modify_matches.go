package dml

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/spilled"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// matchedWrite executes a pushed-down UPDATE or DELETE in two steps. It finds the ids of all matching rows, and then writes
// them by id, which locks each row and checks the filter again. Many rows are written in batches.
type matchedWrite struct {
	pushedDownWrite
	matches []spilled.Row // those that are not in sorted
	bytes   int64         // memory of matches
	sorted  *spilled.Rows // nil if there are few matches

	batches writeBatches
	limit   int // number of rows in the next batch
}

const (
	// matchOverhead is the approximate memory of a match, excluding its id.
	matchOverhead = 128
	// The first batch is small, because the size of the rows is unknown. Each one is at most batchGrowth times as large as the
	// previous one.
	firstBatchRows, batchGrowth = 16, 4
)

// modifyMatches writes the rows among objects that match.
func (p pushedDownWrite) modifyMatches(ctx context.Context, objects plan.ResolvedKeys) error {
	wr, w := p.wr, &matchedWrite{pushedDownWrite: p, limit: firstBatchRows}
	w.matched = true
	defer w.forgetMatches()
	since := wr.Tx.ReadWriteSet().WriteSeq()
	if err := w.match(ctx, objects, since); err != nil {
		return err
	}
	// A row that is gone when it is locked may only have a new id. Without a snapshot, another search can find it.
	w.searchesAgain = wr.Scanner.SnapshotOf(p.m.Table) == nil && objects.Spans != nil &&
		(wr.Purpose == stmt.ReferentialAction || wr.WatchesRegrouping(p.m.Table))
	if w.sorted == nil && !w.searchesAgain && (len(w.matches) <= firstBatchRows || !wr.Tx.Spilled(p.m.Table)) {
		if err := w.write(ctx, w.matches); !errors.Is(err, errLargeWrite) {
			return err
		}
	}
	w.inBatches = true
	return wr.Tx.WithSavepoint(func() error {
		for {
			if err := w.writeAll(ctx); err != nil {
				return err
			}
			if w.batches.finish(wr); !w.missedRows {
				return wr.Scanner.ConfirmGuess(p.m.Access, w.found)
			}
			w.missedRows = false
			w.forgetMatches()
			if err := w.match(ctx, objects, since); err != nil {
				return err
			}
		}
	})
}

// match finds the rows to write, except those that were written after WriteSeq returned since.
func (w *matchedWrite) match(ctx context.Context, objects plan.ResolvedKeys, since uint64) error {
	wr := w.wr
	err := wr.Scanner.EachMatch(ctx, w.m, objects, func(id object.ID, revision object.Revision) error {
		if written, err := wr.Tx.Buffer.WrittenSince(ctx, since, id); written || err != nil {
			return err
		}
		size := matchOverhead + int64(len(id))
		if err := wr.Held.Add(ctx, size); err != nil {
			return err
		}
		if w.matches, w.bytes = append(w.matches, spilled.Row{ID: id, Revision: revision}), w.bytes+size; wr.fillsBatch(w.m.Table, w.bytes) {
			return w.spillMatches(ctx)
		}
		return nil
	})
	switch {
	case err != nil:
	case w.sorted != nil:
		err = w.spillMatches(ctx)
		w.matches = nil
	default:
		w.matches, err = interrupt.Sorted(ctx, slices.Values(w.matches), spilled.Compare)
	}
	return err
}

func (w *matchedWrite) spillMatches(ctx context.Context) error {
	if w.sorted == nil {
		w.sorted = spilled.New(w.wr.Tx.Memory.TempFile())
	}
	err := w.sorted.Add(ctx, w.matches)
	w.wr.release(w.bytes)
	w.matches, w.bytes = w.matches[:0], 0
	return err
}

func (w *matchedWrite) forgetMatches() {
	if w.sorted != nil {
		w.sorted.Release()
	}
	w.wr.release(w.bytes)
	w.matches, w.bytes, w.sorted = nil, 0, nil
}

// writeAll writes all matches in batches, whose size follows that of the rows.
func (w *matchedWrite) writeAll(ctx context.Context) error {
	wanted := w.wr.svc.deps.Txns.BatchBytes() / 2
	writeSome := func(rest []spilled.Row) error {
		for len(rest) > 0 {
			n := min(w.limit, len(rest))
			switch err := w.batches.write(ctx, w.wr, func() error { return w.write(ctx, rest[:n]) }); {
			case errors.Is(err, errLargeWrite):
				w.limit = max(n/batchGrowth, 1)
			case err != nil:
				return err
			default:
				fitting := int64(n) * wanted / max(w.batches.lastBytes, int64(n)*matchOverhead)
				rest, w.limit = rest[n:], min(max(int(fitting), 1), batchGrowth*w.limit)
			}
		}
		return nil
	}
	if w.sorted != nil {
		return w.sorted.Each(ctx, writeSome)
	}
	return writeSome(w.matches)
}

func (w *matchedWrite) write(ctx context.Context, matches []spilled.Row) error {
	ids := make([]object.ID, len(matches))
	for i := range matches {
		ids[i] = matches[i].ID
	}
	if err := w.wr.Scanner.ExpectRevisions(ctx, w.m, ids, func(i int) object.Revision { return matches[i].Revision }); err != nil {
		return err
	}
	return w.modifyObjects(ctx, plan.ResolvedKeys{IDs: ids})
}

package operator

import (
	"context"
	"fmt"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// newRun starts a new run, which is a sequence of rows in a temporary file.
func (r *Runtime) newRun() *spill.Run {
	if r.space == nil {
		r.space = r.Disk.NewTempFile(r.Held)
		r.space.Interrupt = func() error { return r.Context().Err() }
	}
	return r.space.Run()
}

// fanIn returns how many runs may be read at once. Each open run needs a read buffer and memory for one row. The
// buffers together should fit into work_mem.
func (r *Runtime) fanIn() int {
	const rowsBytes = 4 << 20 // limit for those rows, which are not charged
	n := min(max(r.WorkMem/spill.BufferBytes, 8), 256)
	if r.widest > 0 {
		n = min(n, max(rowsBytes/r.widest, 2))
	}
	return int(n)
}

// encode encodes a row as a tuple, which is valid until the next call. The execution reserves memory for three
// copies of the largest row until it ends: one for the tuple and two for rows being merged.
func (r *Runtime) encode(row []datum.Datum) (_ []byte, err error) {
	const copies = 3
	if bytes := datum.TupleBytes(row); bytes > spill.BufferBytes {
		if err := r.Env.Spend(bytes); err != nil {
			return nil, err
		}
		if size := bytes + int64(datum.Elements(row))*datum.SlotBytes/2; size > r.widest { // decoded elements need slots, which the tuple lacks
			if err := r.Held.Add(r.Context(), copies*(size-r.widest)); err != nil {
				return nil, err
			}
			r.widest = size
		}
	}
	r.encoded, err = datum.AppendTupleCancelable(r.Env.Interrupt, r.encoded[:0], row)
	return r.encoded, err
}

// write appends a row to a run.
func (r *Runtime) write(to *spill.Run, row []datum.Datum) error {
	encoded, err := r.encode(row)
	if err != nil {
		return err
	}
	return to.Append(encoded)
}

// reduceRuns merges sorted runs until at most limit of them remain. The caller must release the returned runs, even
// after an error.
func (r *Runtime) reduceRuns(ctx context.Context, runs []*spill.Run, order []command.SortKey, limit int) ([]*spill.Run, error) {
	for len(runs) > limit {
		var fewer []*spill.Run
		for len(runs) > 0 {
			n := min(limit, len(runs))
			to := r.newRun()
			fewer = append(fewer, to)
			some := r.mergeRuns(runs[:n], order, -1)
			runs = runs[n:]
			err := r.copy(ctx, to, some)
			some.Close()
			if err != nil {
				return append(fewer, runs...), err
			}
		}
		runs = fewer
	}
	return runs, nil
}

// copy writes all rows of a stream to a run and finishes the run.
func (r *Runtime) copy(ctx context.Context, to *spill.Run, from Rows) error {
	for {
		row, ok, err := from.Next(ctx)
		if err != nil {
			return err
		}
		if !ok {
			return to.Finish()
		}
		if err := r.write(to, row); err != nil {
			return err
		}
	}
}

// mergeRuns merges sorted runs into one stream. The argument first limits the number of rows, and -1 means no limit.
func (r *Runtime) mergeRuns(runs []*spill.Run, order []command.SortKey, first int64) *mergeRows {
	inputs := make([]Rows, len(runs))
	for i, run := range runs {
		inputs[i] = &runRows{run: run}
	}
	return r.merge(inputs, order, first)
}

// runRows reads a run and releases it after the last row.
type runRows struct {
	run    *spill.Run
	reader *spill.Reader // nil before the first row
	row    []datum.Datum
}

// Next implements Rows.
func (r *runRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.run == nil {
		return nil, false, nil
	}
	if r.reader == nil {
		r.reader = r.run.Reader()
	}
	ok, err := decodeNext(ctx, r.reader, &r.row)
	if !ok {
		r.Close()
	}
	return r.row, ok, err
}

// decodeNext decodes the next row of a run into *row, reusing its capacity.
func decodeNext(ctx context.Context, reader *spill.Reader, row *[]datum.Datum) (bool, error) {
	record, ok, err := reader.Next()
	if !ok {
		return false, err
	}
	if *row, err = datum.DecodeTupleCancelable(ctx, record, (*row)[:0]); err != nil {
		return false, fmt.Errorf("operator: could not decode spilled row: %w", err)
	}
	return true, nil
}

// Close implements Rows.
func (r *runRows) Close() {
	if r.reader != nil {
		r.reader.Close()
	}
	if r.run != nil {
		r.run.Release()
	}
	r.run, r.reader = nil, nil
}

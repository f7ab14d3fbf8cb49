package spilled

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// A batch ends as soon as it reaches either of these limits.
const (
	batchRows  = 4096
	batchBytes = 1 << 20
)

// Each passes all rows to use, in batches and in ascending id order. The callback may modify the slice and retain the rows in it.
func (s *Rows) Each(ctx context.Context, use func([]Row) error) error {
	return merge(ctx, s.runs, false, use)
}

// EachNewest is like Each, but passes only the newest version of each id.
func (s *Rows) EachNewest(ctx context.Context, use func([]Row) error) error {
	return merge(ctx, s.runs, true, use)
}

// EachAfter calls use for each row whose Row.Seq is above seq.
func (s *Rows) EachAfter(ctx context.Context, seq uint64, use func(*Row) error) error {
	runs := slices.DeleteFunc(slices.Clone(s.runs), func(r *sortedRun) bool { return r.maxSeq <= seq })
	return merge(ctx, runs, false, func(rows []Row) (err error) {
		for i := 0; i < len(rows) && err == nil; i++ {
			if rows[i].Seq > seq {
				err = use(&rows[i])
			}
		}
		return err
	})
}

func merge(ctx context.Context, runs []*sortedRun, onlyNewest bool, use func([]Row) error) error {
	inputs := make([]*runReader, len(runs))
	for i, r := range runs {
		inputs[i] = r.newReader()
		defer inputs[i].records.Close()
	}
	var batch []Row
	var buf []byte // holds the data of the latest rows
	bytes := 0
	flush := func() error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		err := use(batch)
		batch, buf, bytes = batch[:0], nil, 0
		return err
	}
	err := extsort.Merge(ctx, inputs, func(in *runReader) error {
		r, visible, err := in.row()
		switch last := len(batch) - 1; {
		case !visible:
			return err
		case onlyNewest && last >= 0 && batch[last].ID == r.ID:
			if r.Seq <= batch[last].Seq {
				return nil
			}
			batch = batch[:last]
		case len(batch) >= inject.Shrink(inject.BulkLoad, batchRows, 32) || bytes >= batchBytes:
			err = flush()
		}
		if len(r.Row) > cap(buf)-len(buf) {
			buf = make([]byte, 0, max(len(r.Row), spill.BufferBytes))
		}
		if buf = append(buf, r.Row...); r.Row != nil {
			r.Row = slices.Clip(buf[len(buf)-len(r.Row):])
		}
		batch, bytes = append(batch, r), bytes+len(r.ID)+len(r.Row)
		return err
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return flush()
}

package spilled

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
)

// Find calls use for each row that has one of the given ids, which must be ascending and distinct. The row's data is
// valid until use returns. Find may read all rows, so pass many ids at once.
func (s *Rows) Find(ctx context.Context, ids []object.ID, use func(id object.ID, row []byte) error) error {
	for _, r := range s.runs {
		end, last := slices.BinarySearch(ids, r.last)
		if last {
			end++
		}
		if err := r.find(ctx, ids[:end], use); err != nil {
			return err
		}
	}
	return nil
}

func (r *sortedRun) find(ctx context.Context, ids []object.ID, use func(object.ID, []byte) error) error {
	reader := r.Reader()
	defer reader.Close()
	for n := 0; len(ids) > 0; n++ {
		if n%batchRows == 0 && ctx.Err() != nil {
			return context.Cause(ctx)
		}
		_, id, ok, err := readHead(reader)
		if !ok {
			return err
		}
		for len(ids) > 0 && string(ids[0]) < string(id) {
			ids = ids[1:]
		}
		wanted := len(ids) > 0 && string(ids[0]) == string(id)
		row, err := readData(reader)
		if err == nil && wanted {
			err = use(ids[0], row)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

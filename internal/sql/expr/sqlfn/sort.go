package sqlfn

import (
	"slices"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
)

// sortBatchSize is the number of values that are sorted or merged between two polls of Env.Interrupt.
const sortBatchSize = 4096

// Sort sorts list and returns the result, which may be a different slice. If Env.Interrupt fails, Sort returns its
// error and leaves the elements of list in an unspecified order. Sorting does not count against LimitWork.
func Sort[T any](env *Env, list []T, compare func(a, b T) int) ([]T, error) {
	for run := range slices.Chunk(list, sortBatchSize) {
		slices.SortFunc(run, compare)
		if err := env.Interrupted(); err != nil {
			return nil, err
		}
	}
	var merged []T
	for width := sortBatchSize; width < len(list); width *= 2 {
		var err error
		if merged, err = timeslice.Grow(env.Interrupt, merged[:0], len(list)); err != nil {
			return nil, err
		}
		for from := 0; from < len(list); from += 2 * width {
			middle, end := min(from+width, len(list)), min(from+2*width, len(list))
			a, b := list[from:middle], list[middle:end]
			for len(a)+len(b) > 0 {
				if len(b) == 0 || len(a) > 0 && compare(a[0], b[0]) <= 0 {
					merged, a = append(merged, a[0]), a[1:]
				} else {
					merged, b = append(merged, b[0]), b[1:]
				}
				if len(merged)%sortBatchSize == 0 {
					if err := env.Interrupted(); err != nil {
						return nil, err
					}
				}
			}
		}
		list, merged = merged, list
	}
	return list, nil
}

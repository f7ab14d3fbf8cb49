package rewrite

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/planner/execute/stmt"
)

// sortBytes limits the buffer of each sort.
const sortBytes = 4 << 20

// window collects the changes between two timestamps, and returns their net effect.
type window struct {
	sorter  *extsort.Sorter
	changes int
	key     []byte
}

func newSorter(s *stmt.Settings) *extsort.Sorter { return extsort.New(s.Memory, s.Disk, sortBytes) }

func addSorted(ctx context.Context, s *extsort.Sorter, key, value []byte) error {
	if s.Add(key, value) {
		return nil
	}
	return s.Spill(ctx)
}

// A sort key consists of the step, the object's ID and the version. The step is the position of the table, and is complemented for
// old rows. The version is complemented for new rows, so the one that counts always sorts first.
const (
	insertStep   = 1 << 31
	versionBytes = 9
)

// add adds a change of the table at the given position.
func (w *window) add(ctx context.Context, position int, c *changelog.Change) error {
	w.changes++
	add := func(step uint32, time uint64, later bool, row []byte) error {
		w.key = wire.AppendBytes(binary.BigEndian.AppendUint32(w.key[:0], step), c.ID)
		w.key = wire.AppendBool(binary.BigEndian.AppendUint64(w.key, time), later)
		return addSorted(ctx, w.sorter, w.key, row)
	}
	// One transaction can delete an object in one partition and then create it in another.
	step, exists := insertStep|uint32(position), c.New != nil
	if err := add(^step, uint64(c.Timestamp), exists, c.Old); err != nil {
		return err
	}
	return add(step, ^uint64(c.Timestamp), !exists, c.New)
}

// drain first passes the changed rows to use as they were at the window's start, by descending position. It then passes them as they
// are at its end, by ascending position. It omits the rows that did not exist.
func (w *window) drain(ctx context.Context, use func(position int, isNew bool, row []byte) error) error {
	var previous []byte
	return w.sorter.Drain(ctx, func(key, row []byte) error {
		if key = key[:len(key)-versionBytes]; bytes.Equal(key, previous) {
			return nil
		}
		if previous = append(previous[:0], key...); len(row) == 0 {
			return nil
		}
		step := binary.BigEndian.Uint32(key)
		return use(int(max(step, ^step)-insertStep), step >= insertStep, row)
	})
}

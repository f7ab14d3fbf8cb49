package spilled

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// A batch ends as soon as it reaches either of these limits.
const (
	batchRows  = 4096
	batchBytes = 1 << 20
)

// Each merges the rows of all sets in ascending id order, and calls the use callback for each batch. The callback
// may modify the slice and retain the rows in it.
func Each(ctx context.Context, sets []*Rows, use func([]Row) error) error {
	var runs []*sortedRun
	for _, s := range sets {
		runs = append(runs, s.runs...)
	}
	return merge(ctx, runs, use)
}

func merge(ctx context.Context, runs []*sortedRun, use func([]Row) error) error {
	inputs := make([]*mergeInput, len(runs))
	for i, r := range runs {
		inputs[i] = &mergeInput{reader: r.Reader()}
		defer inputs[i].reader.Close()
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
	err := extsort.Merge(ctx, inputs, func(in *mergeInput) error {
		id := object.ID(in.id)
		row, err := readData(in.reader)
		if err != nil {
			return err
		}
		if len(row) > cap(buf)-len(buf) {
			buf = make([]byte, 0, max(len(row), spill.BufferBytes))
		}
		buf = append(buf, row...)
		batch = append(batch, Row{ID: id, At: in.at, Row: slices.Clip(buf[len(buf)-len(row):])})
		if bytes += len(id) + len(row); len(batch) < inject.Shrink(inject.BulkLoad, batchRows, 32) && bytes < batchBytes {
			return nil
		}
		return flush()
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return flush()
}

// mergeInput is a run that is being read. The data of its current row is the reader's next record.
type mergeInput struct {
	reader *spill.Reader
	id     []byte // valid until the next read
	at     object.Location
}

// Next implements extsort.Input.
func (in *mergeInput) Next() (id []byte, ok bool, err error) {
	in.at, in.id, ok, err = readHead(in.reader)
	return in.id, ok, err
}

var errDamaged = errors.New("spilled: temporary file is corrupt")

// readHead reads the first record of a row. The id is valid until the next read. ok is false at the end of the run.
func readHead(reader *spill.Reader) (at object.Location, id []byte, ok bool, err error) {
	head, ok, err := reader.Next()
	if !ok {
		return at, nil, false, err
	}
	partition, n := binary.Uvarint(head)
	version, m := binary.Uvarint(head[max(n, 0):])
	if n <= 0 || m <= 0 {
		return at, nil, false, errDamaged
	}
	return object.Location{Partition: object.PartitionID(partition), Version: object.LocationVersion(version)}, head[n+m:], true, nil
}

// readData reads the second record of a row.
func readData(reader *spill.Reader) ([]byte, error) {
	row, ok, err := reader.Next()
	if err == nil && !ok {
		err = errDamaged
	}
	return row, err
}

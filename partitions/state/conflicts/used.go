package conflicts

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/schema"
)

const (
	// maxChecksumRowBytes limits the size of a row for which a read computes a column checksum. MaxChecksumBytes
	// limits the row bytes that one Prepare validates by checksum, which takes a millisecond or two. Beyond these
	// limits only revisions are compared.
	maxUsedBytes    = 64 << 10
	MaxUsedCompared = 1 << 20
)

// ChecksumUsedColumns returns the columns of a row that prog reads, with their checksum. It returns the zero value
// if the row is too large, or if prog reads all columns or a system column.
func Use(t *schema.Table, w *compute.Worker, prog *compute.Program, row []byte) (command.Used, error) {
	if len(row) > maxUsedBytes {
		return command.Used{}, nil
	}
	all := true
	for c := range t.Columns {
		all = all && prog.Needed.Has(c)
	}
	for c := t.Columns; c < t.Width; c++ {
		all = all || prog.Needed.Has(c)
	}
	if all {
		return command.Used{}, nil
	}
	sum, err := sumOf(t, w, row, prog.Needed)
	return command.Used{Columns: prog.Needed, Sum: sum}, err
}

// columnChecksum returns the checksum of the given columns of a row.
func sumOf(t *schema.Table, w *compute.Worker, row []byte, columns datum.Columns) (uint64, error) {
	w.Double = compute.Resize(w.Double, t.Columns)
	if err := datum.DecodeRowBy(w, row, w.Double, columns, t.Missing); err != nil {
		return 0, err
	}
	sum, room, err := command.UsedSum(w.Env.Interrupt, w.Double, w.Out)
	w.Out = room
	return sum, err
}

// UsedColumnsUnchanged reports whether the columns that a transaction read from an object are unchanged, even
// though the object has a new revision.
func SameUse(t *schema.Table, w *compute.Worker, row []byte, used command.Used) (bool, error) {
	if used.Sum == 0 || t == nil {
		return false, nil
	}
	sum, err := sumOf(t, w, row, used.Columns)
	return sum == used.Sum, err
}

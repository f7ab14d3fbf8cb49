package conflicts

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/schema"
)

const (
	// maxChecksumRowBytes limits the size of a row for which a read computes a column checksum. MaxChecksumBytes
	// limits the row bytes that one Prepare validates by checksum, which takes a millisecond or two. Beyond these
	// limits only revisions are compared.
	maxChecksumRowBytes = 64 << 10
	MaxChecksumBytes    = 1 << 20
)

// ChecksumUsedColumns returns the columns of a row that prog reads, with their checksum. It returns the zero value
// if the row is too large, or if prog reads all columns or a system column.
func ChecksumUsedColumns(t *schema.Table, w *compute.Evaluator, prog *compute.DecodedPushdownExpr, row []byte) (command.UsedColumns, error) {
	if len(row) > maxChecksumRowBytes {
		return command.UsedColumns{}, nil
	}
	all := true
	for c := range t.Columns {
		all = all && prog.Needed.Has(c)
	}
	for c := t.Columns; c < t.Width; c++ {
		all = all || prog.Needed.Has(c)
	}
	if all {
		return command.UsedColumns{}, nil
	}
	sum, err := columnChecksum(t, w, row, prog.Needed)
	return command.UsedColumns{Columns: prog.Needed, Sum: sum}, err
}

// columnChecksum returns the checksum of the given columns of a row.
func columnChecksum(t *schema.Table, w *compute.Evaluator, row []byte, columns datum.ColumnSet) (uint64, error) {
	w.ConflictRow = compute.Resize(w.ConflictRow, t.Columns)
	if err := datum.DecodeRowWith(w, row, w.ConflictRow, columns, t.Missing); err != nil {
		return 0, err
	}
	sum, buf, err := command.UsedSum(w.Env.Interrupt, w.ConflictRow, w.Out)
	w.Out = buf
	return sum, err
}

// UsedColumnsUnchanged reports whether the columns that a transaction read from an object are unchanged, even
// though the object has a new revision.
func UsedColumnsUnchanged(t *schema.Table, w *compute.Evaluator, row []byte, used command.UsedColumns) (bool, error) {
	if used.Sum == 0 || t == nil {
		return false, nil
	}
	sum, err := columnChecksum(t, w, row, used.Columns)
	return sum == used.Sum, err
}

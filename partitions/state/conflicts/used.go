package conflicts

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/schema"
)

const (
	// maxUsedBytes bounds a row whose columns are summed up for a transaction that reads it, and
	// maxUsedCompared what one Prepare compares so: a millisecond or two. Beyond that revisions count.
	maxUsedBytes    = 64 << 10
	MaxUsedCompared = 1 << 20
)

// Use returns what a program uses of a row; zero where that is all of it, or more than its columns.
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

// sumOf is the sum of some columns of a row.
func sumOf(t *schema.Table, w *compute.Worker, row []byte, columns datum.Columns) (uint64, error) {
	w.Double = compute.Resize(w.Double, t.Columns)
	if err := datum.DecodeRowBy(w, row, w.Double, columns, t.Missing); err != nil {
		return 0, err
	}
	sum, room, err := command.UsedSum(w.Env.Interrupt, w.Double, w.Out)
	w.Out = room
	return sum, err
}

// SameUse reports whether what a transaction has used of an object is as it was, though that has
// another revision.
func SameUse(t *schema.Table, w *compute.Worker, row []byte, used command.Used) (bool, error) {
	if used.Sum == 0 || t == nil {
		return false, nil
	}
	sum, err := sumOf(t, w, row, used.Columns)
	return sum == used.Sum, err
}

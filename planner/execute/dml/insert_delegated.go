package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// DrawSerials allocates the sequence values of an INSERT that is about to be delegated to partition p, and adds them to
// wr.Serials. It returns false if their number is not known yet, or if the rows may draw values in between.
func (wr *Writer) DrawSerials(ctx context.Context, n *plan.Insert, p object.PartitionID) (ok bool, err error) {
	var drawn []delegation.Serials
	in := insertExecution{wr: wr, n: n}
	for column := range n.Table.Columns {
		c := &n.Table.Columns[column]
		if !c.Serial || c.Dropped {
			continue
		}
		count := in.remainingSerials(column)
		if count > 0 && (n.Source != nil || slices.ContainsFunc(n.Rows, in.mayCallNextval)) {
			return false, nil
		}
		for skips := wr.keySkipper(n, column, p); count > 0; {
			values, err := wr.NextValues(ctx, c.Sequence, min(count, maxReservedValues))
			if err != nil {
				return false, err
			}
			for values.N > 0 {
				if one := values.Cut(1); !skips(one.First) {
					drawn = append(drawn, delegation.Serials{Sequence: c.Sequence, Values: one})
					count--
				}
			}
		}
	}
	wr.Serials = drawn
	return true, nil
}

// keySkipper returns a function that reports whether a localKeyChooser would skip a column's next value, for a row in p.
func (wr *Writer) keySkipper(n *plan.Insert, column int, p object.PartitionID) func(int64) bool {
	snap, t, never := wr.Catalog(), n.Table, func(int64) bool { return false }
	key, sequence := localKeyColumn(snap, n)
	if sequence == nil || key != column || !t.Grouped() || !slices.ContainsFunc(snap.Slots, func(slot object.Location) bool { return slot.Partition == p }) {
		return never
	}
	entries, tries := t.EntryTable(t.PrimaryKeyIndex()), keyTriesPerPartition*len(snap.Partitions)*len(n.Rows)
	if len(entries.PrimaryKey) != 1 {
		return never
	}
	return func(v int64) bool {
		entry, err := plan.KeyOf(entries, []datum.Datum{datum.NewInt(v)})
		tries--
		return err == nil && tries > 0 && snap.Home(entries, entry).Partition != p && sequence.MaySkip(v, &t.Columns[column])
	}
}

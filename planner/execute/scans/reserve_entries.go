package scans

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// PredictedEntry is an index entry that an INSERT will probably create.
type PredictedEntry struct {
	Table     *catalog.Table // the entry table
	ID        object.ID
	Partition object.PartitionID
}

// EntriesOutside predicts the unique index entries that an INSERT into placement groups creates in other partitions than p. The
// statement must not have started, and sc.Serials must have one element for each of its sequence values.
func (sc *Scanner) EntriesOutside(n *plan.Insert, p object.PartitionID) (list []PredictedEntry) {
	t := n.Table
	if !t.Grouped() || n.Source != nil || n.Conflict != command.ConflictFails || n.Updates != nil || sc.Plan.ExecutedPlan().ReadsAndWrites() {
		return nil
	}
	defer sc.beginPeeking()()
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.Unique || x.InGroup || x.Building || x.Deferrable || x.Where != nil || x.Columns() == nil {
			continue
		}
		entries := t.EntryTable(x)
		for _, key := range sc.peekKeys(n, x.Columns()) {
			if slices.ContainsFunc(key, func(v datum.Datum) bool { return v.IsNull() }) {
				continue
			}
			id, err := plan.KeyOf(entries, key)
			if err != nil || plan.CheckKeyLength(id, x.Name) != nil || sc.Tx != nil && sc.isOwnWrite(id) {
				continue
			}
			if home := sc.Catalog().Home(entries, id).Partition; home != p {
				list = append(list, PredictedEntry{entries, id, home})
			}
		}
	}
	return list
}

// peekKeys returns the values of some columns for each row of n. A value that is not known yet is NULL.
func (sc *Scanner) peekKeys(n *plan.Insert, columns []int) [][]datum.Datum {
	keys := make([][]datum.Datum, len(n.Rows))
	for _, c := range columns {
		var serials []int64
		for _, s := range sc.Serials {
			if s.Sequence == n.Table.Columns[c].Sequence {
				serials = append(serials, s.Values.First)
			}
		}
		for i, row := range n.Rows {
			v := sc.peek(row[c])
			if row[c] == nil && len(serials) > 0 {
				v, serials = datum.NewInt(serials[0]), serials[1:]
			}
			keys[i] = append(keys[i], v)
		}
	}
	return keys
}

// Reserve locks entries for their creation, without waiting. It reports whether it has locked all of them and none exists. The
// entries of one table must be adjacent.
func (sc *Scanner) Reserve(ctx context.Context, entries []PredictedEntry) bool {
	defer sc.svc.router.RecoverPanic(new(error))
	defer sc.Tx.ReadWriteSet().Forget(sc.Tx.ReadWriteSet().Mark())
	for len(entries) > 0 {
		var ids []object.ID
		t := entries[0].Table
		for ; len(entries) > 0 && entries[0].Table == t; entries = entries[1:] {
			ids = append(ids, entries[0].ID)
		}
		if existing, err := sc.readUnderLocks(ctx, t, nil, ids, command.Create.WriteLock(), command.LockFails); err != nil || len(existing) > 0 {
			return false
		}
	}
	return true
}

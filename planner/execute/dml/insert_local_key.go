package dml

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// keyTriesPerPartition, multiplied by the number of partitions, limits the sequence values that one row skips.
const keyTriesPerPartition = 32

// localKeyCounters counts the keys that localKeyChooser and redrawUUIDs have handled, by whether the index entry belongs to the row's
// partition.
type localKeyCounters struct {
	local, remote atomic.Int64
}

func (c *localKeyCounters) list() []status.Counter {
	return []status.Counter{{Name: "generated_keys_local", Value: c.local.Load()}, {Name: "generated_keys_remote", Value: c.remote.Load()}}
}

// localKeyChooser implements catalog.Sequence.LocalToGroup for one INSERT. It replaces the generated keys of the rows
// with later values of the sequence, whose primary key index entries belong to the rows' partitions. See "Generated
// keys" in ../DESIGN.md.
type localKeyChooser struct {
	in       *insertExecution
	column   int
	sequence *catalog.Sequence
	uses     int // SessionSequences.Uses at the start of the statement
}

// localKeyColumn returns the column whose values an INSERT chooses, and its sequence. The sequence is nil if the option
// does not apply, or if any row has an explicit value.
func localKeyColumn(snap *catalog.Snapshot, n *plan.Insert) (int, *catalog.Sequence) {
	column, sequence := snap.LocalKeyColumn(n.Table)
	if sequence == nil || slices.ContainsFunc(n.Rows, func(row []expr.Expr) bool { return row[column] != nil }) {
		return 0, nil
	}
	return column, sequence
}

// ChoosesLocalKeys reports whether root is an INSERT that keeps its entries of index x with their rows.
func ChoosesLocalKeys(snap *catalog.Snapshot, root plan.Root, x *catalog.Index) bool {
	n, inserts := root.(*plan.Insert)
	if !inserts {
		return false
	}
	x = n.Table.PlacingIndex(x)
	if drawn := localUUIDColumn(snap, n, x) >= 0; drawn || !x.Primary {
		return drawn
	}
	column, sequence := localKeyColumn(snap, n)
	return sequence != nil && sequence.MaySkip(sequence.Start, &n.Table.Columns[column])
}

// newLocalKeyChooser returns nil if the INSERT uses its sequence values as they come. It must be called before the
// first row is computed.
func newLocalKeyChooser(in *insertExecution) *localKeyChooser {
	if !in.n.Table.Grouped() || !in.keepsValues || in.triggers.insert.HasBeforeRow() { // a trigger would see the replaced values
		return nil
	}
	column, sequence := localKeyColumn(in.wr.Catalog(), in.n)
	if sequence == nil {
		return nil
	}
	k := &localKeyChooser{in: in, column: column, sequence: sequence}
	k.uses = k.sessionUses()
	return k
}

func (k *localKeyChooser) keyColumn() *catalog.Column { return &k.in.n.Table.Columns[k.column] }

func (k *localKeyChooser) sessionUses() int {
	if s := k.in.wr.Settings.Sequences; s != nil {
		return s.Uses(k.keyColumn().Sequence)
	}
	return 0
}

// replaceKeys gives the rows in newRows their final keys. Their placement group columns must be set. k may be nil.
func (k *localKeyChooser) replaceKeys(ctx context.Context) error {
	if k == nil || len(k.in.newRows) == 0 {
		return nil
	}
	wr, rows := k.in.wr, k.in.newRows
	keys, local, err := k.chooseKeys(ctx)
	if err != nil {
		return err
	}
	wr.svc.localKeys.local.Add(int64(local))
	wr.svc.localKeys.remote.Add(int64(len(rows) - local))
	for i, key := range keys {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if rows[i].Values[k.column].Int() == key {
			continue
		}
		if k.in.n.Source == nil {
			wr.Settings.Values.Release()
		}
		rows[i].Values[k.column] = datum.NewInt(key)
		if rows[i], err = k.in.n.Complete(&wr.Env, rows[i].Values); err != nil {
			return err
		}
	}
	if s := wr.Settings.Sequences; s != nil && keys != nil {
		s.SetCurrval(k.keyColumn().Sequence, keys[len(keys)-1])
	}
	return nil
}

// chooseKeys returns a key for each row in newRows, and the number of local ones. The candidates are the rows' present
// keys, followed by new values of the sequence. The result is nil if the rows must keep their keys: an expression may
// have seen them through currval, or the sequence was reset concurrently.
func (k *localKeyChooser) chooseKeys(ctx context.Context) (keys []int64, local int, err error) {
	if k.sessionUses() != k.uses {
		return nil, 0, nil
	}
	wr, t, rows := k.in.wr, k.in.n.Table, k.in.newRows
	snap := wr.svc.deps.Catalog.Catalog()
	index, err := globalindex.New(t, t.PrimaryKeyIndex())
	if err != nil {
		return nil, 0, err
	}
	partitions, err := k.in.partitionsOf(ctx, snap, rows)
	if err != nil {
		return nil, 0, err
	}
	candidates := keyCandidates{chooser: k}
	keys, values := make([]int64, len(rows)), make([]datum.Datum, len(t.Columns))
	for i := range rows {
		copy(values, rows[i].Values)
		for tries := keyTriesPerPartition * len(snap.Partitions); ; tries-- {
			var ok bool
			if keys[i], ok, err = candidates.next(ctx); !ok {
				return nil, 0, err
			}
			values[k.column] = datum.NewInt(keys[i])
			entry, _, err := index.Entry(&wr.Env, values)
			if err != nil {
				return nil, 0, err
			}
			if snap.Home(index.EntryTable, entry).Partition == partitions[i] {
				local++
				break
			}
			if partitions[i] == 0 || tries <= 0 || !k.sequence.MaySkip(keys[i], k.keyColumn()) {
				break
			}
		}
	}
	return keys, local, nil
}

// partitionsOf returns the partition of each row, as far as this node knows it. It is 0 if the row's placement
// group has no location yet, or if its partition owns no hash slot and therefore no index entry.
func (in *insertExecution) partitionsOf(ctx context.Context, snap *catalog.Snapshot, rows []plan.InsertedRow) ([]object.PartitionID, error) {
	svc, t, ids := in.wr.svc, in.n.Table, idsOf(rows)
	var located []catalog.LocationInfo
	if !t.Placement.Static {
		var err error
		if located, err = svc.deps.Directory.Locate(ctx, ids); err != nil {
			return nil, svc.router.OracleError(ctx, err)
		}
	}
	list, ownsSlots := make([]object.PartitionID, len(ids)), make(map[object.PartitionID]bool)
	for i, id := range ids {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		var p object.PartitionID
		if located != nil {
			p = located[i].Partition
		} else {
			p, _ = svc.router.LocatePlacementGroup(ctx, t, id)
		}
		if _, known := ownsSlots[p]; !known {
			ownsSlots[p] = slices.ContainsFunc(snap.Slots, func(slot object.Location) bool { return slot.Partition == p })
		}
		if ownsSlots[p] {
			list[i] = p
		}
	}
	return list, nil
}

// keyCandidates yields the keys that the rows in newRows have, and then new values of the sequence.
type keyCandidates struct {
	chooser *localKeyChooser
	count   int
	last    int64
}

// next returns the next candidate. ok is false if it does not continue the order of the earlier ones or does not fit
// the column, which happens only if the sequence was reset or has cycled.
func (c *keyCandidates) next(ctx context.Context) (v int64, ok bool, err error) {
	k := c.chooser
	if err := interrupt.Poll(ctx, c.count); err != nil {
		return 0, false, err
	}
	if c.count < len(k.in.newRows) {
		v = k.in.newRows[c.count].Values[k.column].Int()
	} else if v, err = k.in.nextSerial(ctx, k.column); err != nil {
		return 0, false, err
	}
	limit := catalog.MaxOf(k.keyColumn().Type)
	ordered := c.count == 0 || v != c.last && (v > c.last) == (k.sequence.Increment > 0)
	c.count, c.last = c.count+1, v
	return v, ordered && v <= limit && v >= -limit-1, nil
}

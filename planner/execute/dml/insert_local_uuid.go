package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// uuidTail is the offset of the bytes that redrawUUIDs replaces. They are random in every version that the server generates.
const uuidTail = 12

// generatesUUID reports whether x returns a new UUID with a random tail.
func generatesUUID(x expr.Expr) bool {
	call, ok := x.(*expr.Call)
	if !ok || expr.HasRoutine(x) {
		return false
	}
	return expr.GeneratesUniqueValue(x) || call.Fn.Name == "uuid_generate_v1" || call.Fn.Name == "uuid_generate_v1mc"
}

// localUUIDColumn returns the column whose generated UUIDs an INSERT can choose so that its entries of x are local, or -1. A column
// serves only the first index that it affects. User-defined functions must not see a value that is replaced.
func localUUIDColumn(snap *catalog.Snapshot, n *plan.Insert, x *catalog.Index) int {
	t := n.Table
	if !slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Type.Is(datum.UUID) }) ||
		t.HasRowTriggers(catalog.BeforeTrigger, catalog.InsertEvent) || snap.RowRoutines(t) != nil || x.Routines() != nil {
		return -1
	}
	for _, c := range t.FreeKeyColumns(x) {
		first := slices.IndexFunc(t.Indexes, func(o catalog.Index) bool { return slices.Contains(t.FreeKeyColumns(&o), c) })
		if t.PlacingIndex(&t.Indexes[first]).OID == x.OID && !slices.ContainsFunc(n.Rows, func(row []expr.Expr) bool { return !generatesUUID(row[c]) }) {
			return c
		}
	}
	return -1
}

// chooseUUIDs gives rows their final UUID keys. Their placement group columns must be set. See "Generated keys" in ../DESIGN.md.
// With four Raft groups, three of four inserts would otherwise need two-phase commit, which doubles the mean latency and CPU time.
func (in *insertExecution) chooseUUIDs(ctx context.Context, rows []plan.InsertedRow) error {
	t := in.n.Table
	if !t.Grouped() || !in.keepsValues || len(rows) == 0 {
		return nil
	}
	for i := range t.Indexes {
		if column := localUUIDColumn(in.wr.Catalog(), in.n, &t.Indexes[i]); column >= 0 {
			if err := in.redrawUUIDs(ctx, &t.Indexes[i], column, rows); err != nil {
				return err
			}
		}
	}
	return nil
}

// redrawUUIDs draws the tail of each row's UUID again until the row's entry in x belongs to the row's partition.
func (in *insertExecution) redrawUUIDs(ctx context.Context, x *catalog.Index, column int, rows []plan.InsertedRow) error {
	wr := in.wr
	snap := wr.svc.deps.Catalog.Catalog()
	index, err := globalindex.New(in.n.Table, x)
	if err != nil {
		return err
	}
	partitions, err := in.partitionsOf(ctx, snap, rows)
	if err != nil {
		return err
	}
	for i := range rows {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		values := rows[i].Values
		for tries := keyTriesPerPartition * len(snap.Partitions); ; tries-- {
			entry, _, err := index.Entry(&wr.Env, values)
			if err != nil {
				return err
			}
			if entry == "" || snap.Home(index.EntryTable, entry).Partition == partitions[i] {
				wr.svc.localKeys.local.Add(1)
				break
			}
			if partitions[i] == 0 || tries == 0 {
				wr.svc.localKeys.remote.Add(1)
				break
			}
			values[column] = wr.redrawTail(values[column])
		}
		if in.n.Source == nil {
			wr.Settings.Values.Release()
		}
		if rows[i], err = in.n.Complete(&wr.Env, values); err != nil {
			return err
		}
	}
	return nil
}

// redrawTail returns a UUID whose last bytes are drawn again.
func (wr *Writer) redrawTail(uuid datum.Datum) datum.Datum {
	key, random := uuid.UUID(), wr.Env.Rand.UUID()
	copy(key[uuidTail:], random[uuidTail:])
	return datum.NewUUID(key)
}

package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/queue"
	"github.com/ssmr/ssmr/planner/execute/recording"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/spilled"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

// An INSERT spills its rows to disk once they exceed bulkLoadBytes or a quarter of the transaction size limit. If
// the session is short of memory, the INSERT spills as soon as its rows reach txn.MinSpillBytes.
const bulkLoadBytes = 16 << 20

// entryRunBytes limits the total key size of the index entries in one sorted run. Index keys can be much longer
// than their rows.
const entryRunBytes = 2 << 20

// bulkLoader spills the rows of a large INSERT to disk and turns them into bulk loads of the transaction.
type bulkLoader struct {
	in *insertExecution
	// loads has one bulk load for the rows, followed by one for each global index. It is nil until the first spill.
	loads  []*txn.BulkLoad
	rows   []spilled.Row      // reusable buffer for the rows to spill next
	held   memory.Reservation // memory of in.newRows
	disk   memory.Reservation // buffer memory of loads
	ownTxn bool               // true if the loader started the statement's transaction
	// published is true if the rows are in the transaction's change list, after listedFrom, although it has not adopted them yet.
	published  bool
	listedFrom queue.Position
}

// enableBulkLoad allows the rows to become a bulk load, unless the statement must see or return each row that it writes.
func (in *insertExecution) enableBulkLoad(c *constraint.Set) {
	wr, n := in.wr, in.n
	switch {
	case n.Source == nil || !wr.canSpill(n.Table) || wr.Tx.ReadOnly() || wr.Tx.NeverWrites():
	case n.Returning || n.Conflict != command.ConflictFails || n.Updates != nil || wr.Plan.HasModifyingCTE():
	case in.only != nil || in.triggers.insert.HasAfterRow():
	case wr.Plan.Routines.Has(expr.Volatile):
	case c != nil && n.Table.HasExclusion():
	case c != nil && slices.ContainsFunc(c.Keys, func(k *catalog.ForeignKey) bool {
		return k.Parent == n.Table.OID || n.Table.HasBound() && wr.referencesDivided(k)
	}):
	case c != nil && slices.ContainsFunc(c.Indexes, func(x *catalog.Index) bool { return wr.Tx.Deferred.Defers(x.OID, x.Deferrable, x.Deferred) }):
	default:
		in.keepsValues = in.keepsValues || globalindex.Any(n.Table)
		in.loader = &bulkLoader{in: in, held: memory.Reservation{Account: wr.Settings.Memory}, disk: memory.Reservation{Account: wr.Settings.Memory}}
	}
}

// used reports whether rows have spilled.
func (l *bulkLoader) used() bool { return l != nil && l.loads != nil }

// minFillRows is the number of rows from which a bulk load into an empty key range is worth its fixed cost.
const minFillRows = 8192

// fillsEmptyRange reports whether rows that fit into memory should become a bulk load anyway. Partitions write a bulk
// load into an empty key range in place, which is several times cheaper, and such a range rarely has other writers that the
// range lock would block. A transaction block is left alone, because its next statement may read the rows.
func (l *bulkLoader) fillsEmptyRange(ctx context.Context) bool {
	if l == nil || len(l.in.newRows) < inject.Shrink(inject.BulkLoad, minFillRows, 16) {
		return false
	}
	wr, t := l.in.wr, l.in.n.Table
	if wr.Tx.OfClient() || t.Grouped() || !t.Placement.Static {
		return false
	}
	sizes, _ := wr.svc.deps.TableSizes(ctx, t.ID)
	size, known := sizes[t.ID] // a table that the transaction has created has no stored rows
	if size.Objects == 0 {
		return known || sizes != nil && wr.Tx.OwnedTable(t.ID) != nil
	}
	rows := l.in.newRows
	if l.in.ascending < len(rows) {
		return false
	}
	occupied, err := wr.svc.deps.Txns.MayHaveObjects(ctx, t, command.Span{Start: rows[0].ID, End: rows[len(rows)-1].ID + "\x00"}, wr.Stats)
	return !occupied && err == nil
}

// defersDuplicateCheck reports whether the INSERT may leave the detection of duplicate keys to l.check. That is
// allowed once rows have spilled to disk, provided that no placement policy or constraint needs the rows' decoded
// values.
func (l *bulkLoader) defersDuplicateCheck() bool {
	return l != nil && l.loads != nil && !l.in.keepsValues
}

// chargeRow charges the memory of the latest row, or spills the buffered rows.
func (l *bulkLoader) chargeRow(ctx context.Context, bytes int64) error {
	switch size := l.in.size; {
	case size >= min(inject.Shrink(inject.BulkLoad, bulkLoadBytes, int64(8<<10)), l.in.wr.svc.cfg.TransactionBytes/4):
	case l.held.TrySpillable(bytes):
		return nil
	case size < txn.MinSpillBytes:
		return l.held.Add(ctx, bytes)
	}
	return l.spill(ctx)
}

// begin creates the bulk loads, and starts a transaction if there is none.
func (l *bulkLoader) begin() error {
	wr, t := l.in.wr, l.in.n.Table
	if l.ownTxn = wr.Tx == nil; l.ownTxn {
		wr.BeginOwnTxn(txn.Serializable)
	}
	l.published = wr.publishes(t)
	l.listedFrom = wr.Tx.Changes.End()
	l.loads = []*txn.BulkLoad{wr.Tx.Buffer.BeginBulkLoad(t, nil)}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.CreatesEntries() {
			n, err := globalindex.New(t, x)
			if err != nil {
				return err
			}
			l.loads = append(l.loads, wr.Tx.Buffer.BeginBulkLoad(t, n))
		}
	}
	return nil
}

// spill writes the buffered rows and their index entries to disk. It also checks their foreign keys.
func (l *bulkLoader) spill(ctx context.Context) error {
	in := l.in
	defer in.wr.ReadLatest()()
	if l.loads == nil {
		if err := l.begin(); err != nil {
			return err
		}
	}
	if err := in.joinParents(ctx, l.in.constraints, in.newRows); err != nil {
		return err
	}
	if err := l.spillRows(ctx); err != nil {
		return err
	}
	for _, one := range l.loads[1:] {
		if err := l.spillEntries(ctx, one.Index, one); err != nil {
			return err
		}
	}
	in.Items = nil
	if err := l.findParents(ctx); err != nil {
		return err
	}
	in.affected += int64(len(in.newRows))
	in.wr.reportBatch(int64(len(in.newRows)))
	clear(l.rows[:cap(l.rows)])
	in.forgetRows()
	l.held.Release()
	bytes := int64(0)
	for _, one := range l.loads {
		bytes += one.Rows.Memory()
	}
	return l.disk.Set(ctx, bytes)
}

func (l *bulkLoader) spillRows(ctx context.Context) error {
	in := l.in
	if err := in.keys.replaceKeys(ctx); err != nil {
		return err
	}
	if err := in.chooseUUIDs(ctx, in.newRows); err != nil {
		return err
	}
	if err := in.prepareCreate(ctx); err != nil {
		return err
	}
	if err := in.place(ctx); err != nil {
		return err
	}
	in.record()
	l.rows = l.rows[:0]
	for i := range in.Items {
		it := &in.Items[i]
		l.rows = append(l.rows, spilled.Row{ID: it.ID, At: it.Place().Location, Row: it.Row})
		if l.published {
			if err := in.wr.publish(ctx, txn.RowChange{Table: in.n.Table, Partition: it.Partition, New: it.Row}); err != nil {
				return err
			}
		}
	}
	return l.loads[0].Add(ctx, l.rows)
}

func (l *bulkLoader) spillEntries(ctx context.Context, n *globalindex.Index, to *txn.BulkLoad) error {
	wr := l.in.wr
	snap := wr.svc.deps.Catalog.Catalog()
	l.rows = l.rows[:0]
	bytes := 0
	recorded := wr.Stats.Recording().Begin(recording.Command{Table: n.EntryTable, Kind: workload.Create})
	for i := range l.in.newRows {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		id, values, err := n.Entry(&wr.Env, l.in.newRows[i].Values)
		if err != nil {
			return err
		}
		if id != "" {
			at := l.in.Items[i].Place().Location
			if !n.Def.InGroup {
				at = object.Location{Partition: snap.Home(n.EntryTable, id).Partition}
			}
			l.rows = append(l.rows, spilled.Row{ID: id, At: at, Row: datum.AppendRow(nil, values)})
			wr.Scanner.RememberGroup(n, id, values)
			recorded.Object(id, l.rows[len(l.rows)-1].Row, at.Partition)
		}
		if bytes += len(id); bytes >= entryRunBytes {
			if err := to.Add(ctx, l.rows); err != nil {
				return err
			}
			l.rows, bytes = l.rows[:0], 0
		}
	}
	return to.Add(ctx, l.rows)
}

func (l *bulkLoader) findParents(ctx context.Context) error {
	if !l.in.constraints.ChecksKeys() {
		return nil
	}
	sub := l.in.wr.step(ctx, stmt.NoUserCode, stmt.Ordinary)
	defer sub.Close()
	changes := make([]constraint.RowChange, len(l.in.newRows))
	for i := range changes {
		changes[i].New = l.in.newRows[i].Values
	}
	if err := sub.Constraints.CheckInserted(ctx, l.in.constraints, changes); err != nil {
		return err
	}
	return sub.Tx.Buffer.SpillIfLarge(ctx)
}

// finish checks for duplicate keys and hands the bulk loads to the transaction. It commits the transaction if the
// loader started it.
func (l *bulkLoader) finish(ctx context.Context) error {
	if err := l.spill(ctx); err != nil {
		return err
	}
	l.in.newRows, l.rows = nil, nil
	if err := l.disk.Add(ctx, txn.StreamBytes); err != nil {
		return err
	}
	wr := l.in.wr
	defer wr.ReadLatest()()
	err := wr.Tx.WithSavepoint(func() error {
		for i := range l.loads {
			if err := l.check(ctx, i); err != nil {
				return err
			}
		}
		l.disk.Release()
		wr.Tx.Buffer.YieldDuringCommit()
		return wr.Tx.Buffer.Adopt(l.loads...)
	})
	l.published = l.published && err != nil
	if err == nil && l.ownTxn {
		err = routing.RestartOnDeadlock(wr.Tx.Commit(ctx))
	}
	if wr.Affected = l.in.affected; err == nil {
		wr.CountersOf(l.in.n.Table).Add(counters.Inserted, wr.Affected)
		wr.CountChanges(l.in.n.Table, wr.Affected)
	}
	return err
}

// close releases everything that was not handed to the transaction.
func (l *bulkLoader) close() {
	if l.published {
		l.in.wr.Tx.Changes.Truncate(l.listedFrom)
	}
	for _, one := range l.loads {
		one.Rows.Release()
	}
	l.disk.Release()
	l.held.Release()
	if l.ownTxn {
		l.in.wr.EndOwnTxn()
	}
}

// check fails if an id in bulk load i occurs twice or belongs to an existing
// object. It adds nothing to the read set, because partitions check again when they stage the bulk load.
func (l *bulkLoader) check(ctx context.Context, i int) error {
	one, tx := l.loads[i], l.in.wr.Tx
	if one.Rows.Count() == 0 {
		return nil
	}
	if err := one.Finish(ctx, l.in.wr.Env.Format); err != nil {
		return err
	}
	if i == 0 && l.in.n.NewKeys() {
		return nil
	}
	occupied, err := one.MayOverlapStored(ctx, l.in.wr.Stats)
	hasRead := tx.ValidatesReads() &&
		slices.ContainsFunc(tx.ReadWriteSet().Objects(), func(o *rwset.TrackedObject) bool { return o.ID.Table() == one.ObjectTable.ID })
	if err != nil || !occupied && !hasRead && !tx.ReadWriteSet().Wrote(one.ObjectTable.ID) {
		return err
	}
	return one.Rows.Each(ctx, func(rows []spilled.Row) error {
		if err := l.createConflicting(ctx, i, rows, occupied); err != nil {
			return err
		}
		return tx.Buffer.SpillIfLarge(ctx)
	})
}

// duplicate returns the unique violation error for a row of bulk load i.
func (l *bulkLoader) duplicate(i int, row *spilled.Row) error {
	return l.loads[i].Duplicate(row.Row, l.in.wr.Env.Format)
}

// createConflicting handles the rows of bulk load i whose id exists, or which the transaction has read or written. It
// sends them through the ordinary INSERT path, which fails unless the existing row was deleted. If the argument
// occupied is false, the key range is known to have no stored objects, so the partitions are not asked which ids
// exist.
func (l *bulkLoader) createConflicting(ctx context.Context, i int, rows []spilled.Row, occupied bool) error {
	wr, t := l.in.wr.step(ctx, stmt.NoUserCode, stmt.Ordinary), l.loads[i].ObjectTable
	defer wr.Close()
	var exist map[object.ID]bool
	if occupied {
		ids := make([]object.ID, len(rows))
		for n := range rows {
			ids[n] = rows[n].ID
		}
		var err error
		if exist, err = wr.svc.deps.Scans.Existing(ctx, wr.Stats, nil, t, ids); err != nil {
			return err
		}
	}
	var ids []object.ID
	var taken []spilled.Row
	for n, row := range rows {
		o, own := wr.Tx.ReadWriteSet().OwnWrite(row.ID)
		if own && o.Kind == command.EffectPut {
			return l.duplicate(i, &rows[n])
		}
		if own || exist[row.ID] || wr.Tx.ValidatesReads() && wr.Tx.ReadWriteSet().Existed(row.ID) {
			ids, taken = append(ids, row.ID), append(taken, row)
		}
	}
	if len(taken) == 0 {
		return nil
	}
	if n := l.loads[i].Index; n != nil && n.HasClaims() {
		return replaceClaims(ctx, wr, n, taken)
	}
	w := &writeOperation{}
	if err := w.prepare(ctx, wr, t, command.Create, &plan.PushdownExpr{}, ids); err != nil {
		return err
	}
	for n, row := range taken {
		w.Items[n].Row = row.Row
	}
	err := w.run(ctx)
	if first := slices.IndexFunc(taken, func(r spilled.Row) bool { _, own := wr.Tx.ReadWriteSet().OwnWrite(r.ID); return !own }); constraint.IsUniqueViolation(err) && first >= 0 {
		return l.duplicate(i, &taken[first])
	}
	return err
}

// replaceClaims creates entries whose keys may have claims.
func replaceClaims(ctx context.Context, wr *Writer, n *globalindex.Index, entries []spilled.Row) error {
	values := make(map[object.ID][]datum.Datum, len(entries))
	for _, entry := range entries {
		values[entry.ID] = make([]datum.Datum, len(n.EntryTable.Columns))
		if err := datum.DecodeRow(entry.Row, values[entry.ID], nil, nil); err != nil {
			return err
		}
	}
	return wr.Constraints.CreateEntries(ctx, n, values)
}

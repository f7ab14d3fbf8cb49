package execute

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/index"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

// bulkLoad is a set of objects that a statement has created and that are kept on disk until COMMIT. An id occurs in
// at most one bulk load. If the read/write set has a write for the same id, that write takes precedence. Code that
// reads or writes the table must call readBackBulkLoads first.
type bulkLoad struct {
	table       object.TableID
	objectTable *catalog.Table // the table itself, or the entry table of one of its indexes
	index       *globalIndex   // the index whose entries are loaded; nil for table rows
	rows        *spilled.Rows
	savepoints  int // number of savepoints that were created before this bulk load
}

// duplicate returns the unique violation error for one of the bulk load's objects.
func (l *bulkLoad) duplicate(row []byte, f *datum.Format) error {
	values := make([]datum.Datum, len(l.objectTable.Columns))
	if err := datum.DecodeRow(row, values, nil, nil); err != nil {
		return err
	}
	if l.index != nil {
		return l.index.duplicate(values)
	}
	return command.DuplicateKey(l.objectTable, values, f)
}

// bulkLoadSet holds the bulk loads of a transaction.
type bulkLoadSet struct {
	tx    *Transaction
	space *spill.TempFile // nil until the first bulk load
	list  []*bulkLoad
	bytes int64 // memory used by the bulk loads
}

// begin returns an empty bulk load, without adding it to the list.
func (l *bulkLoadSet) begin(disk *spill.Account, table, of *catalog.Table) *bulkLoad {
	if l.space == nil {
		l.space = disk.NewTempFile(nil) // its buffers are charged together with the rows
	}
	return &bulkLoad{table: table.ID, objectTable: of, rows: spilled.New(l.space)}
}

func (l *bulkLoadSet) none() bool { return len(l.list) == 0 }

// drop removes the bulk loads for which the predicate returns true.
func (l *bulkLoadSet) drop(which func(*bulkLoad) bool) {
	l.list = slices.DeleteFunc(l.list, func(one *bulkLoad) bool {
		if !which(one) {
			return false
		}
		l.bytes -= one.rows.Memory()
		one.rows.Release()
		return true
	})
}

// rollbackTo drops the bulk loads that were created after the savepoint with the given number. Savepoints are
// numbered from 1.
func (l *bulkLoadSet) rollbackTo(savepoints int) {
	l.drop(func(one *bulkLoad) bool { return one.savepoints >= savepoints })
}

// release is called after RELEASE SAVEPOINT, with the number of savepoints that remain. A bulk load that was created
// after a released savepoint then belongs to the newest remaining one.
func (l *bulkLoadSet) release(savepoints int) {
	for _, one := range l.list {
		one.savepoints = min(one.savepoints, savepoints)
	}
}

func (l *bulkLoadSet) close() {
	l.space.Close()
	*l = bulkLoadSet{tx: l.tx}
}

// byTable returns the rows of the bulk loads, grouped by the table that stores them.
func (l *bulkLoadSet) byTable() map[object.TableID][]*spilled.Rows {
	sets := make(map[object.TableID][]*spilled.Rows)
	for _, one := range l.list {
		if one.rows.Count() > 0 {
			sets[one.objectTable.ID] = append(sets[one.objectTable.ID], one.rows)
		}
	}
	return sets
}

// spans returns one key range for each table, covering all of that table's bulk loads. The ranges are in ascending
// order.
func (l *bulkLoadSet) spans() (spans []command.Span) {
	byTable := make(map[object.TableID]command.Span)
	for _, one := range l.list {
		if one.rows.Count() > 0 {
			byTable[one.objectTable.ID] = spilled.CoveringSpan(byTable[one.objectTable.ID], one.span())
		}
	}
	for _, table := range slices.Sorted(maps.Keys(byTable)) {
		spans = append(spans, byTable[table])
	}
	return spans
}

// span returns the key range to lock for a bulk load that is not empty. All partitions log it. If the table requires a
// region, the range therefore consists of whole placement groups, whose keys are stored in all regions anyway.
func (l *bulkLoad) span() command.Span {
	t, s := l.objectTable, l.rows.Span()
	if !t.Grouped() || !t.Rules.RequiresRegion() {
		return s
	}
	return command.Span{Start: t.GroupPrefix(s.Start), End: command.GroupSpan(t.ID, t.GroupPrefix(s.End)).End}
}

// adopt takes ownership of a statement's bulk loads.
func (l *bulkLoadSet) adopt(ctx context.Context, list []*bulkLoad) error {
	t := l.tx
	for _, one := range list {
		one.savepoints = t.readWriteSet.Savepoints()
		l.list, l.bytes = append(l.list, one), l.bytes+one.rows.Memory()
	}
	for _, one := range list {
		if !t.readWriteSet.UseTable(one.objectTable) {
			return t.fail(errTableChanged(one.objectTable.Name))
		}
	}
	if list[0].rows.Count() == 0 {
		l.drop(func(one *bulkLoad) bool { return slices.Contains(list, one) })
	}
	return t.chargeMemory(ctx)
}

// hasBulkLoad reports whether the transaction has a bulk load for a table. t may be nil.
func (t *Transaction) hasBulkLoad(table object.TableID) bool {
	return t != nil && slices.ContainsFunc(t.bulkLoads.list, func(one *bulkLoad) bool { return one.objectTable.ID == table })
}

// maxSmallBulkLoads limits the bulk loads of one table, because each has its own buffers. Once a table has this
// many, a small INSERT reads them back into memory, if they fit, instead of adding another.
const maxSmallBulkLoads = 16

// prefersBulkLoad reports whether a small INSERT into a table should add another bulk load instead of reading the
// existing ones back. t may be nil.
func (t *Transaction) prefersBulkLoad(table *catalog.Table) bool {
	if !t.hasBulkLoad(table.ID) {
		return false
	}
	count, bytes := t.bulkLoads.sizeOf(table)
	return count < maxSmallBulkLoads || t.bytes()+bytes > t.readWriteSet.Max()/2
}

// belongsTo reports whether the bulk load is for a table or for one of its indexes.
func (l *bulkLoad) belongsTo(table *catalog.Table) bool {
	return l.table == table.ID || l.objectTable.ID == table.ID
}

// sizeOf returns the number of bulk loads that belong to a table, and the memory needed to read them back.
func (l *bulkLoadSet) sizeOf(table *catalog.Table) (count int, bytes int64) {
	for _, one := range l.list {
		if one.belongsTo(table) {
			count, bytes = count+1, bytes+one.rows.Size()+one.rows.Count()*rwset.CreatedBytes
		}
	}
	return count, bytes
}

// wrote reports whether the transaction may have written objects of a table.
func (t *Transaction) wrote(table *catalog.Table) bool {
	return t.readWriteSet.Wrote(table.ID) || t.hasBulkLoad(table.ID)
}

// readBackBulkLoads moves the bulk loads of a table and its indexes into the read/write set, which makes them
// visible to statements. t may be nil.
func (t *Transaction) readBackBulkLoads(ctx context.Context, table *catalog.Table) error {
	if t == nil || t.bulkLoads.none() {
		return nil
	}
	wanted := func(one *bulkLoad) bool { return one.belongsTo(table) }
	count, bytes := t.bulkLoads.sizeOf(table)
	if bytes += t.bytes(); count == 0 {
		return nil
	}
	why := "The rows that were bulk loaded into table \"" + table.Name + "\" have to be in memory when the transaction uses the table again. Commit first."
	if bytes > t.readWriteSet.Max() {
		return addMemoryDetail(errTooLarge("the transaction", t.readWriteSet.Max()), why)
	}
	if err := t.held.Set(ctx, bytes); err != nil {
		return addMemoryDetail(err, why)
	}
	for _, one := range t.bulkLoads.list {
		if !wanted(one) {
			continue
		}
		var last object.ID
		err := spilled.Each(ctx, []*spilled.Rows{one.rows}, func(rows []spilled.Row) error {
			if r := repeatedRow(rows, &last); r != nil {
				return t.bulkLoads.errDuplicateKey(r.ID, r.Row)
			}
			t.readWriteSet.CreateAtSavepoint(one.savepoints, rows)
			return nil
		})
		if err != nil {
			return err
		}
	}
	t.bulkLoads.drop(wanted)
	return nil
}

// find is like scanner.readByIDs for the objects in the bulk loads of t, which stay on disk. ids must be ascending and
// distinct.
func (l *bulkLoadSet) find(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
	found, row := make(map[object.ID][]datum.Datum), make([]datum.Datum, len(t.Columns))
	columns = slices.Concat(t.PrimaryKey, columns)
	for _, rows := range l.byTable()[t.ID] {
		before := rows.Memory()
		err := rows.Find(ctx, ids, func(id object.ID, encoded []byte) error {
			if _, overwritten := l.tx.readWriteSet.OwnWrite(id); overwritten {
				return nil
			}
			if err := datum.DecodeRow(encoded, row, nil, nil); err != nil {
				return err
			}
			values := make([]datum.Datum, len(columns))
			for i, c := range columns {
				values[i] = row[c]
			}
			found[id] = values
			return nil
		})
		if l.bytes += rows.Memory() - before; err != nil {
			return nil, err
		}
	}
	return found, nil
}

// lock locks the key ranges of the bulk loads, as LOCK TABLE would, and reserves the memory for sending
// them.
func (l *bulkLoadSet) lock(ctx context.Context) error {
	t := l.tx
	var parts []object.PartitionID
	for _, p := range t.x.deps.Catalog.Catalog().Partitions {
		parts = append(parts, p.ID)
	}
	slices.Sort(parts)
	if err := t.locks.lockRanges(ctx, parts, l.spans(), command.Create.WriteLock()); err != nil {
		return err
	}
	return t.held.Set(ctx, t.bytes()+t.locks.bytes()+batchBytes)
}

// errPartitionAdded ends an attempt to commit a bulk load whose rows belong to a partition that is not a participant.
var errPartitionAdded = errors.New("execute: a partition was added during a bulk load")

// attach adds the bulk loads to a commit request, and makes every partition a participant. The rows are staged
// later, during the commit. If that fails, the error is stored in *failed, unless it came from the call to the
// partitions, for example because one did not respond.
func (l *bulkLoadSet) attach(ctx context.Context, whole *command.Transaction, failed *error) {
	snap := l.tx.x.deps.Catalog.Catalog()
	for _, p := range snap.Partitions {
		if !slices.ContainsFunc(whole.Parts, func(s command.ParticipantPart) bool { return s.Partition == p.ID }) {
			whole.Parts = append(whole.Parts, command.ParticipantPart{Partition: p.ID})
		}
	}
	for table := range l.byTable() { // a descriptor cannot be installed once the range is locked
		version := command.TableVersion{Table: table, Schema: l.tx.readWriteSet.Table(table).Version}
		for i := range whole.Parts {
			if part := &whole.Parts[i].Part; !slices.Contains(part.Tables, version) {
				part.Tables = append(part.Tables, version)
			}
		}
	}
	whole.BulkLoad = &command.BulkLoad{Spans: l.spans(), DefersIndexes: snap.Cluster.Version >= 10, Stream: func(stage command.StageFunc) error {
		var lost error
		err := l.stream(ctx, func(parts []command.ParticipantPart) (votes []*command.Vote, _ error) {
			for i := range parts {
				if parts[i].Partition > snap.Layout() {
					return nil, errPartitionAdded
				}
			}
			votes, lost = stage(parts)
			return votes, lost
		})
		if lost == nil {
			*failed = err
		}
		return err
	}}
}

// repeatedRow returns the first of the sorted rows that has the same id as its predecessor, or nil. last carries
// the previous id from one call to the next.
func repeatedRow(rows []spilled.Row, last *object.ID) *spilled.Row {
	for i := range rows {
		if rows[i].ID == *last {
			return &rows[i]
		}
		*last = rows[i].ID
	}
	return nil
}

// await waits until the partitions have applied the committed bulk loads. It probes each partition with a read, and
// gives up if a probe fails. The wait is needed because reads by key block until the bulk loads are applied, and a
// client that has altered a table expects to use it immediately.
func (l *bulkLoadSet) await(ctx context.Context) {
	for _, one := range l.list {
		if one.rows.Count() == 0 {
			continue
		}
		for _, p := range l.tx.x.deps.Catalog.Catalog().Partitions {
			if _, err := l.tx.x.readFirstKey(ctx, p.ID, one, nil); err != nil {
				return
			}
		}
	}
}

// buildIndexes is called after the commit. It releases the transaction's locks, and waits for the local indexes that
// partitions have not maintained during the bulk loads (see command.Prepare.DefersIndexes).
func (l *bulkLoadSet) buildIndexes(ctx context.Context) {
	x := l.tx.x
	var parts []object.PartitionID
	for id := range l.byTable() {
		t := l.tx.readWriteSet.Table(id)
		for i := range t.Indexes {
			if t.Grouped() || index.New(t, &t.Indexes[i]) == nil {
				continue
			}
			if parts == nil {
				l.tx.Unlock()
				l.await(ctx)
				for _, p := range x.deps.Catalog.Catalog().Partitions {
					parts = append(parts, p.ID)
				}
			}
			x.buildLocalIndex(ctx, parts, t, t.Indexes[i].OID, &buildProgress{})
		}
	}
}

// readFirstKey reads the first key that a partition has in the range of a bulk load. It closes the chunk's cursor.
func (x *Executor) readFirstKey(ctx context.Context, p object.PartitionID, one *bulkLoad, stats *routing.Stats) (*command.ReadChunk, error) {
	program := projectKeyAndColumns(one.objectTable, nil)
	chunk, err := x.router.Read(ctx, nil, p, one.objectTable, &command.Read{
		Table: one.objectTable.ID, Schema: one.objectTable.Version, Spans: []command.Span{one.rows.Span()}, PushdownExpr: command.EncodePushdownExpr(&program), Limit: 1,
	}, stats)
	if err == nil && !chunk.Cursor.IsZero() {
		x.deps.Partitions.CloseCursor(p, chunk.Cursor)
	}
	return chunk, err
}

// errDuplicateKey returns the error for a bulk-loaded object that occurs twice or that another transaction has
// created concurrently. The transaction's reads have already been validated at this point.
func (l *bulkLoadSet) errDuplicateKey(id object.ID, row []byte) error {
	one := l.list[slices.IndexFunc(l.list, func(one *bulkLoad) bool { return one.objectTable.ID == id.Table() })]
	table := l.tx.readWriteSet.Table(one.table)
	err := one.duplicate(row, nil)
	if failed := pgerror.As(err); failed != nil {
		failed.Schema = l.tx.Catalog().SchemaName(table.Schema)
		if !mayRead(l.tx.opts.Actor, table, shownColumns(table, failed)) {
			failed.Detail = ""
		}
	}
	return err
}

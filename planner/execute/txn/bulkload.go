package txn

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

// BulkLoad is a set of objects that a statement has created and that are kept on disk until COMMIT. An id occurs in
// at most one bulk load. If the read/write set has a write for the same id, that write takes precedence. Code that
// reads or writes the table must call ReadBackBulkLoads first.
type BulkLoad struct {
	table       object.TableID
	ObjectTable *catalog.Table     // the table itself, or the entry table of one of its indexes
	Index       *globalindex.Index // the index whose entries are loaded; nil for table rows
	Rows        *spilled.Rows
	savepoints  int // number of savepoints that were created before this bulk load
}

// Duplicate returns the unique violation error for one of the bulk load's objects.
func (l *BulkLoad) Duplicate(row []byte, f *datum.Format) error {
	values := make([]datum.Datum, len(l.ObjectTable.Columns))
	if err := datum.DecodeRow(row, values, nil, nil); err != nil {
		return err
	}
	if l.Index != nil {
		return l.Index.Duplicate(values)
	}
	return command.DuplicateKey(l.ObjectTable, values, f)
}

// BulkLoads holds the bulk loads of a transaction.
type BulkLoads struct {
	tx    *Transaction
	space *spill.TempFile // nil until the first bulk load
	list  []*BulkLoad
	bytes int64 // memory used by the bulk loads
}

// Begin returns an empty bulk load, which Adopt can add to the transaction later. It is for the entries of index n of a
// table, or for the table's rows if n is nil.
func (l *BulkLoads) Begin(disk *spill.Account, table *catalog.Table, n *globalindex.Index) *BulkLoad {
	if l.space == nil {
		l.space = disk.NewTempFile(nil) // its buffers are charged together with the rows
	}
	one := &BulkLoad{table: table.ID, ObjectTable: table, Index: n, Rows: spilled.New(l.space)}
	if n != nil {
		one.ObjectTable = n.EntryTable
	}
	return one
}

// Overlapping returns the rows of the transaction's bulk loads that may share an id with other.
func (l *BulkLoads) Overlapping(other *BulkLoad) (sets []*spilled.Rows) {
	for _, one := range l.list {
		if one.ObjectTable.ID == other.ObjectTable.ID && one.Rows.Span().Overlaps(other.Rows.Span()) {
			sets = append(sets, one.Rows)
		}
	}
	return sets
}

// RejectDuplicates fails with a unique violation if an id occurs twice among the bulk load's rows and the other rows.
func (l *BulkLoad) RejectDuplicates(ctx context.Context, f *datum.Format, others ...*spilled.Rows) error {
	if len(others) == 0 && l.Rows.Ascending() {
		return nil
	}
	var last object.ID
	return spilled.Each(ctx, append([]*spilled.Rows{l.Rows}, others...), func(rows []spilled.Row) error {
		if r := repeatedRow(rows, &last); r != nil {
			return l.Duplicate(r.Row, f)
		}
		return nil
	})
}

func (l *BulkLoads) none() bool { return len(l.list) == 0 }

// drop removes the bulk loads for which the predicate returns true.
func (l *BulkLoads) drop(which func(*BulkLoad) bool) {
	l.list = slices.DeleteFunc(l.list, func(one *BulkLoad) bool {
		if !which(one) {
			return false
		}
		l.bytes -= one.Rows.Memory()
		one.Rows.Release()
		return true
	})
}

// rollbackTo drops the bulk loads that were created after the savepoint with the given number. Savepoints are
// numbered from 1.
func (l *BulkLoads) rollbackTo(savepoints int) {
	l.drop(func(one *BulkLoad) bool { return one.savepoints >= savepoints })
}

// release is called after RELEASE SAVEPOINT, with the number of savepoints that remain. A bulk load that was created
// after a released savepoint then belongs to the newest remaining one.
func (l *BulkLoads) release(savepoints int) {
	for _, one := range l.list {
		one.savepoints = min(one.savepoints, savepoints)
	}
}

func (l *BulkLoads) close() {
	l.space.Close()
	*l = BulkLoads{tx: l.tx}
}

// byTable returns the rows of the bulk loads, grouped by the table that stores them.
func (l *BulkLoads) byTable() map[object.TableID][]*spilled.Rows {
	sets := make(map[object.TableID][]*spilled.Rows)
	for _, one := range l.list {
		if one.Rows.Count() > 0 {
			sets[one.ObjectTable.ID] = append(sets[one.ObjectTable.ID], one.Rows)
		}
	}
	return sets
}

// spans returns one key range for each table, covering all of that table's bulk loads. The ranges are in ascending
// order.
func (l *BulkLoads) spans() (spans []command.Span) {
	byTable := make(map[object.TableID]command.Span)
	for _, one := range l.list {
		if one.Rows.Count() > 0 {
			byTable[one.ObjectTable.ID] = spilled.CoveringSpan(byTable[one.ObjectTable.ID], one.span())
		}
	}
	for _, table := range slices.Sorted(maps.Keys(byTable)) {
		spans = append(spans, byTable[table])
	}
	return spans
}

// span returns the key range to lock for a bulk load that is not empty. All partitions log it. If the table requires a
// region, the range therefore consists of whole placement groups, whose keys are stored in all regions anyway.
func (l *BulkLoad) span() command.Span {
	t, s := l.ObjectTable, l.Rows.Span()
	if !t.Grouped() || !t.Rules.RequiresRegion() {
		return s
	}
	return command.Span{Start: t.GroupPrefix(s.Start), End: command.GroupSpan(t.ID, t.GroupPrefix(s.End)).End}
}

// Adopt takes ownership of a statement's bulk loads.
func (l *BulkLoads) Adopt(ctx context.Context, list []*BulkLoad) error {
	t := l.tx
	for _, one := range list {
		one.savepoints = t.readWriteSet.Savepoints()
		l.list, l.bytes = append(l.list, one), l.bytes+one.Rows.Memory()
	}
	for _, one := range list {
		if !t.readWriteSet.UseTable(one.ObjectTable) {
			return t.fail(ErrTableChanged(one.ObjectTable.Name))
		}
	}
	if list[0].Rows.Count() == 0 {
		l.drop(func(one *BulkLoad) bool { return slices.Contains(list, one) })
	}
	return t.ChargeMemory(ctx)
}

// HasBulkLoad reports whether the transaction has a bulk load for a table. t may be nil.
func (t *Transaction) HasBulkLoad(table object.TableID) bool {
	return t != nil && slices.ContainsFunc(t.BulkLoads.list, func(one *BulkLoad) bool { return one.ObjectTable.ID == table })
}

// maxSmallBulkLoads limits the bulk loads of one table, because each has its own buffers. Once a table has this
// many, a small INSERT reads them back into memory, if they fit, instead of adding another.
const maxSmallBulkLoads = 16

// PrefersBulkLoad reports whether a small INSERT into a table should add another bulk load instead of reading the
// existing ones back. t may be nil.
func (t *Transaction) PrefersBulkLoad(table *catalog.Table) bool {
	if !t.HasBulkLoad(table.ID) {
		return false
	}
	count, bytes := t.BulkLoads.sizeOf(table)
	return count < maxSmallBulkLoads || t.bytes()+bytes > t.readWriteSet.Max()/2
}

// belongsTo reports whether the bulk load is for a table or for one of its indexes.
func (l *BulkLoad) belongsTo(table *catalog.Table) bool {
	return l.table == table.ID || l.ObjectTable.ID == table.ID
}

// sizeOf returns the number of bulk loads that belong to a table, and the memory needed to read them back.
func (l *BulkLoads) sizeOf(table *catalog.Table) (count int, bytes int64) {
	for _, one := range l.list {
		if one.belongsTo(table) {
			count, bytes = count+1, bytes+one.Rows.Size()+one.Rows.Count()*rwset.CreatedBytes
		}
	}
	return count, bytes
}

// ReadBackBulkLoads moves the bulk loads of a table and its indexes into the read/write set, which makes them
// visible to statements. t may be nil.
func (t *Transaction) ReadBackBulkLoads(ctx context.Context, table *catalog.Table) error {
	if t == nil || t.BulkLoads.none() {
		return nil
	}
	wanted := func(one *BulkLoad) bool { return one.belongsTo(table) }
	count, bytes := t.BulkLoads.sizeOf(table)
	if bytes += t.bytes(); count == 0 {
		return nil
	}
	why := "The rows that were bulk loaded into table \"" + table.Name + "\" have to be in memory when the transaction uses the table again. Commit first."
	if bytes > t.readWriteSet.Max() {
		return AddMemoryDetail(ErrTooLarge("the transaction", t.readWriteSet.Max()), why)
	}
	if err := t.held.Set(ctx, bytes); err != nil {
		return AddMemoryDetail(err, why)
	}
	for _, one := range t.BulkLoads.list {
		if !wanted(one) {
			continue
		}
		var last object.ID
		err := spilled.Each(ctx, []*spilled.Rows{one.Rows}, func(rows []spilled.Row) error {
			if r := repeatedRow(rows, &last); r != nil {
				return t.BulkLoads.errDuplicateKey(r.ID, r.Row)
			}
			t.readWriteSet.CreateAtSavepoint(one.savepoints, rows)
			return nil
		})
		if err != nil {
			return err
		}
	}
	t.BulkLoads.drop(wanted)
	return nil
}

// Find is like scans.Scanner.ReadByIDs for the objects in the bulk loads of t, which stay on disk. ids must be ascending and
// distinct.
func (l *BulkLoads) Find(ctx context.Context, t *catalog.Table, columns []int, ids []object.ID) (map[object.ID][]datum.Datum, error) {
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
func (l *BulkLoads) lock(ctx context.Context) error {
	t := l.tx
	var parts []object.PartitionID
	for _, p := range t.mgr.deps.Catalog.Catalog().Partitions {
		parts = append(parts, p.ID)
	}
	slices.Sort(parts)
	if err := t.Locks.LockRanges(ctx, parts, l.spans(), command.ForUpdate); err != nil {
		return err
	}
	return t.held.Set(ctx, t.bytes()+t.Locks.bytes()+StreamBytes)
}

// errParticipantsChanged ends an attempt to commit a bulk load whose rows belong to a partition that is not a participant,
// or whose locks a split has copied to another Raft group.
var errParticipantsChanged = errors.New("txn: the participants changed during a bulk load")

// attach adds the bulk loads to a commit request, and makes every partition a participant. The rows are staged
// later, during the commit. If that fails, the error is stored in *failed, unless it came from the call to the
// partitions, for example because one did not respond.
func (l *BulkLoads) attach(ctx context.Context, whole *command.Transaction, failed *error) {
	snap := l.tx.mgr.deps.Catalog.Catalog()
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
	whole.BulkLoad = &command.BulkLoad{Spans: l.spans(), DefersIndexes: snap.Cluster.Has(format.IndexLoads), Stream: func(stage command.StageFunc) error {
		var lost error
		err := l.stream(ctx, func(parts []command.ParticipantPart) (votes []*command.Vote, _ error) {
			for i := range parts {
				if parts[i].Partition > snap.Layout() {
					return nil, errParticipantsChanged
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
func (l *BulkLoads) await(ctx context.Context) {
	for _, one := range l.list {
		if one.Rows.Count() == 0 {
			continue
		}
		for _, p := range l.tx.mgr.deps.Catalog.Catalog().Partitions {
			if _, err := l.tx.mgr.readFirstKey(ctx, p.ID, one, nil); err != nil {
				return
			}
		}
	}
}

// buildIndexes is called after the commit. It releases the transaction's locks, and waits for the local indexes that
// partitions have not maintained during the bulk loads (see command.Prepare.DefersIndexes).
func (l *BulkLoads) buildIndexes(ctx context.Context) {
	mgr := l.tx.mgr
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
				for _, p := range mgr.deps.Catalog.Catalog().Partitions {
					parts = append(parts, p.ID)
				}
			}
			mgr.BuildLocalIndex(ctx, parts, t, t.Indexes[i].OID, nil)
		}
	}
}

// readFirstKey reads the first key that a partition has in the range of a bulk load. It closes the chunk's cursor.
func (mgr *Manager) readFirstKey(ctx context.Context, p object.PartitionID, one *BulkLoad, stats *routing.Stats) (*command.ReadChunk, error) {
	program := projection.KeyAndColumns(one.ObjectTable, nil)
	chunk, err := mgr.router.Read(ctx, nil, p, one.ObjectTable, &command.Read{
		Table: one.ObjectTable.ID, Schema: one.ObjectTable.Version, Spans: []command.Span{one.Rows.Span()}, PushdownExpr: command.EncodePushdownExpr(&program), Limit: 1,
	}, stats)
	if err == nil && !chunk.Cursor.IsZero() {
		mgr.deps.Partitions.CloseCursor(p, chunk.Cursor)
	}
	return chunk, err
}

// errDuplicateKey returns the error for a bulk-loaded object that occurs twice or that another transaction has
// created concurrently. The transaction's reads have already been validated at this point.
func (l *BulkLoads) errDuplicateKey(id object.ID, row []byte) error {
	one := l.list[slices.IndexFunc(l.list, func(one *BulkLoad) bool { return one.ObjectTable.ID == id.Table() })]
	table := l.tx.readWriteSet.Table(one.table)
	err := one.Duplicate(row, nil)
	if failed := pgerror.As(err); failed != nil {
		failed.Schema = l.tx.Catalog().SchemaName(table.Schema)
		if !MayRead(l.tx.opts.Actor, table, ShownColumns(table, failed)) {
			failed.Detail = ""
		}
	}
	return err
}

// MayOverlapStored reports whether objects may already exist in the key range of a bulk load.
func (l *BulkLoads) MayOverlapStored(ctx context.Context, one *BulkLoad, stats *routing.Stats) (bool, error) {
	parts, err := l.tx.mgr.router.AllPartitions(stats)
	if err != nil {
		return false, err
	}
	for _, p := range parts {
		chunk, err := l.tx.mgr.readFirstKey(ctx, p, one, stats)
		if err != nil {
			return false, err
		}
		if len(chunk.Rows) > 0 || !chunk.Cursor.IsZero() || chunk.Rejection != nil || chunk.Err != nil {
			return true, nil
		}
	}
	return false, nil
}

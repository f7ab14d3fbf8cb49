package execute

import (
	"context"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/planner/execute/footprint"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

// bulkLoad is a set of objects that a statement has created and that wait on disk for COMMIT. No id is in two bulk
// loads. A write of the same id in the read/write set takes precedence. Code that reads or writes the table must
// call readBackBulkLoads first.
type load struct {
	table      object.TableID
	of         *catalog.Table // the table itself, or the entry table of one of its indexes
	index      *entries       // the index whose entries are loaded; nil for table rows
	rows       *spilled.Rows
	savepoints int // number of savepoints that were created before this bulk load
}

// duplicate returns the unique violation error for one of the bulk load's objects.
func (l *load) duplicate(row []byte, f *datum.Format) error {
	values := make([]datum.Datum, len(l.of.Columns))
	if err := datum.DecodeRow(row, values, nil, nil); err != nil {
		return err
	}
	if l.index != nil {
		return l.index.duplicate(values)
	}
	return command.DuplicateKey(l.of, values, f)
}

// bulkLoadSet holds the bulk loads of a transaction.
type loads struct {
	space *spill.Space // nil until the first bulk load
	list  []*load
	bytes int64 // memory used by the bulk loads
}

// begin returns an empty bulk load, without adding it to the list.
func (l *loads) begin(disk *spill.Account, table, of *catalog.Table) *load {
	if l.space == nil {
		l.space = disk.Space(nil) // its buffers are charged together with the rows
	}
	return &load{table: table.ID, of: of, rows: spilled.New(l.space)}
}

func (l *loads) none() bool { return len(l.list) == 0 }

// drop removes the bulk loads that satisfy which.
func (l *loads) drop(which func(*load) bool) {
	l.list = slices.DeleteFunc(l.list, func(one *load) bool {
		if !which(one) {
			return false
		}
		l.bytes -= one.rows.Memory()
		one.rows.Release()
		return true
	})
}

// rollbackTo drops the bulk loads that were created after the given savepoint.
func (l *loads) rollbackTo(savepoints int) {
	l.drop(func(one *load) bool { return one.savepoints >= savepoints })
}

// release adjusts the bulk loads to the number of remaining savepoints.
func (l *loads) release(savepoints int) {
	for _, one := range l.list {
		one.savepoints = min(one.savepoints, savepoints)
	}
}

func (l *loads) close() {
	l.space.Close()
	*l = loads{}
}

// byTable returns the rows of the bulk loads, grouped by the table that stores them.
func (l *loads) byTable() map[object.TableID][]*spilled.Rows {
	sets := make(map[object.TableID][]*spilled.Rows)
	for _, one := range l.list {
		if one.rows.Count() > 0 {
			sets[one.of.ID] = append(sets[one.of.ID], one.rows)
		}
	}
	return sets
}

// spans returns one key range per table that covers its bulk loads, in ascending order.
func (l *loads) spans() (spans []command.Span) {
	sets := l.byTable()
	for _, table := range slices.Sorted(maps.Keys(sets)) {
		var span command.Span
		for _, rows := range sets[table] {
			span = spilled.Cover(span, rows.Span())
		}
		spans = append(spans, span)
	}
	return spans
}

// adoptBulkLoads takes ownership of a statement's bulk loads.
func (t *Transaction) addLoaded(ctx context.Context, list []*load) error {
	for _, one := range list {
		one.savepoints = t.print.Savepoints()
		t.loads.list, t.loads.bytes = append(t.loads.list, one), t.loads.bytes+one.rows.Memory()
	}
	for _, one := range list {
		if !t.print.Use(one.of) {
			return t.fail(errTableChanged(one.of.Name))
		}
	}
	if list[0].rows.Count() == 0 {
		t.loads.drop(func(one *load) bool { return slices.Contains(list, one) })
	}
	return t.keep(ctx)
}

// hasBulkLoad reports whether the transaction has a bulk load for a table. t may be nil.
func (t *Transaction) loaded(table object.TableID) bool {
	return t != nil && slices.ContainsFunc(t.loads.list, func(one *load) bool { return one.of.ID == table })
}

// maxSmallBulkLoads is the number of bulk loads of one table from which a small INSERT reads them back into memory,
// if they fit, instead of adding another. Each bulk load has its own buffers.
const manyLoads = 16

// prefersBulkLoad reports whether a small INSERT into a table should add another bulk load instead of reading the
// existing ones back. t may be nil.
func (t *Transaction) staysLoaded(table *catalog.Table) bool {
	if !t.loaded(table.ID) {
		return false
	}
	count, bytes := t.loads.sizeOf(table)
	return count < manyLoads || t.bytes()+bytes > t.print.Max()/2
}

// belongsTo reports whether the bulk load is for a table or for one of its indexes.
func (l *load) belongsTo(table *catalog.Table) bool {
	return l.table == table.ID || l.of.ID == table.ID
}

// sizeOf returns the number of bulk loads that belong to a table, and the memory needed to read them back.
func (l *loads) sizeOf(table *catalog.Table) (count int, bytes int64) {
	for _, one := range l.list {
		if one.belongsTo(table) {
			count, bytes = count+1, bytes+one.rows.Size()+one.rows.Count()*footprint.CreatedBytes
		}
	}
	return count, bytes
}

// wrote reports whether the transaction may have written objects of a table.
func (t *Transaction) wrote(table *catalog.Table) bool {
	return t.print.Wrote(table.ID) || t.loaded(table.ID)
}

// readBackBulkLoads moves the bulk loads of a table and its indexes into the read/write set, which makes them
// visible to statements. t may be nil.
func (t *Transaction) readBack(ctx context.Context, table *catalog.Table) error {
	if t == nil || t.loads.none() {
		return nil
	}
	wanted := func(one *load) bool { return one.belongsTo(table) }
	count, bytes := t.loads.sizeOf(table)
	if bytes += t.bytes(); count == 0 {
		return nil
	}
	why := "The rows that were bulk loaded into table \"" + table.Name + "\" have to be in memory when the transaction uses the table again. Commit first."
	if bytes > t.print.Max() {
		return whyMemory(errTooLarge("the transaction", t.print.Max()), why)
	}
	if err := t.held.Set(ctx, bytes); err != nil {
		return whyMemory(err, why)
	}
	for _, one := range t.loads.list {
		if !wanted(one) {
			continue
		}
		var last object.ID
		err := spilled.Each(ctx, []*spilled.Rows{one.rows}, func(rows []spilled.Row) error {
			if r := repeatedRow(rows, &last); r != nil {
				return t.keyTaken(r.ID, r.Row)
			}
			t.print.Backdate(one.savepoints, rows)
			return nil
		})
		if err != nil {
			return err
		}
	}
	t.loads.drop(wanted)
	return nil
}

// lockBulkLoads locks the key ranges of the bulk loads, as LOCK TABLE would, and reserves the memory for sending
// them.
func (t *Transaction) lockLoads(ctx context.Context) error {
	var parts []object.PartitionID
	for _, p := range t.x.deps.Catalog.Catalog().Partitions {
		parts = append(parts, p.ID)
	}
	slices.Sort(parts)
	if err := t.lockRanges(ctx, parts, t.loads.spans(), command.Create.WriteLock()); err != nil {
		return err
	}
	return t.held.Set(ctx, t.bytes()+t.locks.bytes()+batchBytes)
}

// attachBulkLoads adds the bulk loads to a commit request, which makes every partition a participant. If staging
// fails for any reason other than an unresponsive partition, the error is stored in failed.
func (t *Transaction) addLoads(ctx context.Context, whole *command.Transaction, failed *error) {
	for _, p := range t.x.deps.Catalog.Catalog().Partitions {
		if !slices.ContainsFunc(whole.Parts, func(s command.Share) bool { return s.Partition == p.ID }) {
			whole.Parts = append(whole.Parts, command.Share{Partition: p.ID})
		}
	}
	for table := range t.loads.byTable() { // a descriptor cannot be installed once the range is locked
		version := command.TableVersion{Table: table, Schema: t.print.Table(table).Version}
		for i := range whole.Parts {
			if part := &whole.Parts[i].Part; !slices.Contains(part.Tables, version) {
				part.Tables = append(part.Tables, version)
			}
		}
	}
	whole.Load = &command.Load{Spans: t.loads.spans(), Stream: func(stage command.Stage) error {
		var lost error
		err := t.stream(ctx, func(parts []command.Share) (votes []*command.Vote, _ error) {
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

// awaitBulkLoads waits until the partitions have applied the committed bulk loads, or until a probe fails. Reads by
// key block until then, and a client that has altered a table expects to be able to use it immediately.
func (t *Transaction) awaitLoads(ctx context.Context) {
	for _, one := range t.loads.list {
		if one.rows.Count() == 0 {
			continue
		}
		for _, p := range t.x.deps.Catalog.Catalog().Partitions {
			if _, err := t.x.firstOf(ctx, p.ID, one, nil); err != nil {
				return
			}
		}
	}
}

// readFirstKey reads the first key that a partition has in the range of a bulk load. It closes the chunk's cursor.
func (x *Executor) firstOf(ctx context.Context, p object.PartitionID, one *load, f *facts) (*command.Chunk, error) {
	program := keyAnd(one.of, nil)
	chunk, err := x.read(ctx, nil, p, one.of, &command.Read{
		Table: one.of.ID, Schema: one.of.Version, Spans: []command.Span{one.rows.Span()}, Program: command.EncodeProgram(&program), Limit: 1,
	}, f)
	if err == nil && !chunk.Cursor.IsZero() {
		x.deps.Partitions.CloseCursor(p, chunk.Cursor)
	}
	return chunk, err
}

// errDuplicateKey returns the error for a bulk-loaded object that occurs twice or that another transaction has
// created concurrently. The transaction's reads have already been validated at this point.
func (t *Transaction) keyTaken(id object.ID, row []byte) error {
	one := t.loads.list[slices.IndexFunc(t.loads.list, func(one *load) bool { return one.of.ID == id.Table() })]
	table := t.print.Table(one.table)
	err := one.duplicate(row, nil)
	if failed := pgerror.As(err); failed != nil {
		failed.Schema = t.Catalog().SchemaName(table.Schema)
		if !mayRead(t.opts.Actor, table, shownColumns(table, failed)) {
			failed.Detail = ""
		}
	}
	return err
}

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

// load is objects that a statement has created, and that wait on disk for COMMIT. No id is in two loads. Where the footprint
// has written one of them, that counts. Whatever reads or writes the table calls readBack first.
type load struct {
	table      object.TableID
	of         *catalog.Table // of the objects: table, or the entries of one of its indexes
	index      *entries       // that index; nil for rows
	rows       *spilled.Rows
	savepoints int // that it lies behind
}

// duplicate is the error about one of its objects whose key another one has.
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

// loads are those of a transaction.
type loads struct {
	space *spill.Space // nil before the first
	list  []*load
	bytes int64 // of memory
}

// begin makes a load that is empty, and not in the list.
func (l *loads) begin(disk *spill.Account, table, of *catalog.Table) *load {
	if l.space == nil {
		l.space = disk.Space(nil) // its buffers are counted with the rows
	}
	return &load{table: table.ID, of: of, rows: spilled.New(l.space)}
}

func (l *loads) none() bool { return len(l.list) == 0 }

// drop removes some loads.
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

// rollbackTo drops the loads behind the newest of so many savepoints.
func (l *loads) rollbackTo(savepoints int) {
	l.drop(func(one *load) bool { return one.savepoints >= savepoints })
}

// release notes that so many savepoints are left.
func (l *loads) release(savepoints int) {
	for _, one := range l.list {
		one.savepoints = min(one.savepoints, savepoints)
	}
}

func (l *loads) close() {
	l.space.Close()
	*l = loads{}
}

// byTable are the rows of the loads, by the table of their objects.
func (l *loads) byTable() map[object.TableID][]*spilled.Rows {
	sets := make(map[object.TableID][]*spilled.Rows)
	for _, one := range l.list {
		if one.rows.Count() > 0 {
			sets[one.of.ID] = append(sets[one.of.ID], one.rows)
		}
	}
	return sets
}

// spans has a range for each table, which contains its loads; ascending.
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

// addLoaded takes over the loads of a statement.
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

// loaded reports whether there is a load of the objects of a table. t may be nil.
func (t *Transaction) loaded(table object.TableID) bool {
	return t != nil && slices.ContainsFunc(t.loads.list, func(one *load) bool { return one.of.ID == table })
}

// manyLoads of a table are read back, if they fit, where a statement has a few rows more: each load has buffers of its own.
const manyLoads = 16

// staysLoaded reports whether a few new rows of a table are better one more load. t may be nil.
func (t *Transaction) staysLoaded(table *catalog.Table) bool {
	if !t.loaded(table.ID) {
		return false
	}
	count, bytes := t.loads.sizeOf(table)
	return count < manyLoads || t.bytes()+bytes > t.print.Max()/2
}

// belongsTo reports whether the load is of a table, or of one of its indexes.
func (l *load) belongsTo(table *catalog.Table) bool {
	return l.table == table.ID || l.of.ID == table.ID
}

// sizeOf counts the loads that belong to a table, and the memory that they take when they are read back.
func (l *loads) sizeOf(table *catalog.Table) (count int, bytes int64) {
	for _, one := range l.list {
		if one.belongsTo(table) {
			count, bytes = count+1, bytes+one.rows.Size()+one.rows.Count()*footprint.CreatedBytes
		}
	}
	return count, bytes
}

// wrote reports whether objects of a table may have been written.
func (t *Transaction) wrote(table *catalog.Table) bool {
	return t.print.Wrote(table.ID) || t.loaded(table.ID)
}

// readBack moves the loads of a table and of its indexes into the footprint, where statements see them. t may be nil.
func (t *Transaction) readBack(ctx context.Context, table *catalog.Table) error {
	if t == nil || t.loads.none() {
		return nil
	}
	wanted := func(one *load) bool { return one.belongsTo(table) }
	count, bytes := t.loads.sizeOf(table)
	if bytes += t.bytes(); count == 0 {
		return nil
	}
	why := "The rows that were loaded into table \"" + table.Name + "\" have to be in memory when the transaction uses it again: commit before."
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

// lockLoads locks the ranges of the loads, as LOCK TABLE would, and takes the memory to send them.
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

// addLoads adds the loads to what is committed: all partitions take part. Where they cannot be staged for
// another reason than that a partition does not answer, failed is set.
func (t *Transaction) addLoads(ctx context.Context, whole *command.Transaction, failed *error) {
	for _, p := range t.x.deps.Catalog.Catalog().Partitions {
		if !slices.ContainsFunc(whole.Parts, func(s command.Share) bool { return s.Partition == p.ID }) {
			whole.Parts = append(whole.Parts, command.Share{Partition: p.ID})
		}
	}
	for table := range t.loads.byTable() { // a partition cannot be given a descriptor once the load's range is locked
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

// repeatedRow returns the first of ascending rows that has the id of the one before it. last is the id before the first, and becomes the last.
func repeatedRow(rows []spilled.Row, last *object.ID) *spilled.Row {
	for i := range rows {
		if rows[i].ID == *last {
			return &rows[i]
		}
		*last = rows[i].ID
	}
	return nil
}

// awaitLoads returns when the partitions have put the rows of the committed loads in their places, or when that cannot be told. Until
// then reads by keys wait, and who has changed a table expects to be able to use it.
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

// firstOf reads the key of the first object that a partition has in the range of a load. The chunk's cursor is closed.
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

// keyTaken is the error about an object of a load that comes twice, or that another transaction has created meanwhile. All that this one has
// read was found unchanged before.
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

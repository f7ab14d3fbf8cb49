package dml

import (
	"bytes"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/spilled"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

const (
	// loaderBufferBytes limits the memory of the rows that a TableLoader has not spilled yet.
	loaderBufferBytes = 4 << 20
	// loaderRowOverhead is the approximate memory that a buffered object needs in addition to its id and values.
	loaderRowOverhead = 256
	// A TableLoader commits after this many bytes, which bounds its temporary files. The limit is lower if the table is
	// not static, so that the rows are committed before the oracle's sweep finds their directory entries unused.
	loaderCommitBytes         = 1 << 30
	loaderAssignedCommitBytes = 64 << 20
)

// TableLoader fills a table that no session uses, through a series of bulk loads. Each bulk load commits separately.
//
// It creates the entries of global indexes, except for CopiedIndexes, and rejects duplicate keys. It checks no other
// constraint, computes no default or generated column, and calls no placement policy and no user-defined function.
type TableLoader struct {
	svc      *Service
	table    *catalog.Table
	settings *stmt.Settings
	origin   catalog.PlacementOrigin
	env      expr.Env
	indexes  []*globalindex.Index
	copied   []*catalog.Index

	// buffers holds the rows that are not spilled yet, followed by their entries in each of the indexes.
	buffers     [][]spilled.Row
	bufferBytes int64
	// tx is nil until the first spill after a commit. loads then has one bulk load for each buffer.
	tx          *txn.Transaction
	loads       []*txn.BulkLoad
	uncommitted int64 // bytes
	held        memory.Reservation
}

// CopiedIndexes returns the global indexes of t that call user-defined functions. A TableLoader cannot compute their
// entries, so the caller must pass them to AddEntry.
func CopiedIndexes(t *catalog.Table) (list []*catalog.Index) {
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Entries != 0 && x.Routines() != nil {
			list = append(list, x)
		}
	}
	return list
}

// NewTableLoader returns a loader for t, which the caller must close. settings.Disk is required. origin is recorded in
// the directory entries that the loader creates.
func (svc *Service) NewTableLoader(t *catalog.Table, settings *stmt.Settings, origin catalog.PlacementOrigin) (*TableLoader, error) {
	l := &TableLoader{svc: svc, table: t, settings: settings, origin: origin, copied: CopiedIndexes(t), held: memory.Reservation{Account: settings.Memory}}
	l.env.Format, l.env.Reserve, l.env.TimeSlices = settings.Format, settings.Reserve, settings.TimeSlices
	for i := range t.Indexes {
		if !t.Indexes[i].HasGlobalEntries() {
			continue
		}
		n, err := globalindex.New(t, &t.Indexes[i])
		if err != nil {
			return nil, err
		}
		l.indexes = append(l.indexes, n)
	}
	l.buffers = make([][]spilled.Row, 1+len(l.indexes))
	return l, nil
}

// Add adds a row, which has one value for each column. It does not retain the values. The row goes to its home
// partition if the table is static. Otherwise it goes to partition p, unless its placement group already exists.
func (l *TableLoader) Add(ctx context.Context, row []datum.Datum, p object.PartitionID) error {
	var keyBuf [4]datum.Datum
	key := keyBuf[:0]
	for _, c := range l.table.PrimaryKey {
		key = append(key, row[c])
	}
	id, err := plan.KeyOf(l.table, key)
	if err != nil {
		return err
	}
	l.buffer(0, id, l.encodeRow(row), p)
	l.env.Interrupt = ctx
	for i, n := range l.indexes {
		if slices.Contains(l.copied, n.Def) {
			continue
		}
		l.settings.Values.Release()
		id, values, err := n.Entry(&l.env, row)
		if err != nil {
			return err
		}
		if id != "" {
			l.buffer(1+i, id, datum.AppendRow(nil, values), p)
		}
	}
	return l.flushIfFull(ctx)
}

// AddEntry is like Add, for a row of the entry table of one of the CopiedIndexes.
func (l *TableLoader) AddEntry(ctx context.Context, x *catalog.Index, entry []datum.Datum, p object.PartitionID) error {
	i := slices.IndexFunc(l.indexes, func(n *globalindex.Index) bool { return n.Def == x })
	id, err := plan.KeyOf(l.indexes[i].EntryTable, entry)
	if err != nil {
		return err
	}
	l.buffer(1+i, id, datum.AppendRow(nil, entry), p)
	return l.flushIfFull(ctx)
}

func (l *TableLoader) flushIfFull(ctx context.Context) error {
	if l.bufferBytes < loaderBufferBytes {
		return nil
	}
	if err := l.spill(ctx); err != nil {
		return err
	}
	if l.table.Placement.Replicated || l.uncommitted >= loaderCommitBytes || l.uncommitted >= loaderAssignedCommitBytes && !l.table.Placement.Static {
		return l.Commit(ctx)
	}
	return nil
}

// encodeRow returns the stored form of a row. ADD COLUMN with a default can take a row over the size limit, because it
// does not store the value. Such a row omits its last columns again, if they equal catalog.Column.Missing.
func (l *TableLoader) encodeRow(row []datum.Datum) []byte {
	encoded := datum.AppendRow(nil, row)
	if len(encoded) <= command.MaxRowBytes {
		return encoded
	}
	n := len(row)
	for ; n > 0; n-- {
		v, missing := row[n-1], l.table.Columns[n-1].Missing
		if missing == nil && !v.IsNull() || missing != nil && !bytes.Equal(datum.AppendDatum(encoded[:0], v), missing) {
			break
		}
	}
	return datum.AppendRow(encoded[:0], row[:n])
}

func (l *TableLoader) buffer(i int, id object.ID, row []byte, p object.PartitionID) {
	r := spilled.Row{ID: id, At: object.Location{Partition: p}, Row: row}
	l.buffers[i] = append(l.buffers[i], r)
	size := int64(len(r.ID) + len(r.Row))
	l.bufferBytes += size + loaderRowOverhead
	l.uncommitted += size
}

// spill gives the buffered objects their locations and writes them to temporary files.
func (l *TableLoader) spill(ctx context.Context) error {
	if l.tx == nil {
		l.tx = l.svc.deps.Txns.Begin(txn.Options{Memory: l.settings.Memory, Disk: l.settings.Disk, UnlimitedReference: true})
		l.loads = []*txn.BulkLoad{l.tx.Buffer.BeginBulkLoad(l.table, nil)}
		for _, n := range l.indexes {
			l.loads = append(l.loads, l.tx.Buffer.BeginBulkLoad(l.table, n))
		}
	}
	used := int64(loaderBufferBytes)
	for i, one := range l.loads {
		if err := l.locate(ctx, one.ObjectTable, l.buffers[i]); err != nil {
			return err
		}
		if err := one.Add(ctx, l.buffers[i]); err != nil {
			return err
		}
		clear(l.buffers[i])
		l.buffers[i], used = l.buffers[i][:0], used+one.Rows.Memory()
	}
	l.bufferBytes = 0
	return l.held.Set(ctx, used)
}

// locate replaces the requested partition of each object of t with its location.
func (l *TableLoader) locate(ctx context.Context, t *catalog.Table, rows []spilled.Row) error {
	if t.Placement.Static || len(rows) == 0 {
		snap := l.svc.deps.Catalog.Catalog()
		for i := range rows {
			rows[i].At.Partition = snap.Home(t, rows[i].ID).Partition
		}
		return nil
	}
	assignments := make([]catalog.LocationAssignment, len(rows))
	for i := range rows {
		assignments[i] = catalog.LocationAssignment{ID: rows[i].ID, Partition: rows[i].At.Partition, Origin: l.origin}
	}
	locations, err := l.svc.deps.Directory.Assign(ctx, assignments)
	if err != nil {
		return l.svc.router.OracleError(ctx, err)
	}
	for i := range rows {
		rows[i].At = locations[i]
	}
	return nil
}

// Commit commits the rows that are not committed yet. Its errors are those of txn.Transaction.Commit.
func (l *TableLoader) Commit(ctx context.Context) error {
	if l.uncommitted == 0 {
		return nil
	}
	if err := l.spill(ctx); err != nil {
		return err
	}
	defer l.Close()
	for _, one := range l.loads {
		if err := one.Finish(ctx, l.env.Format); err != nil {
			return err
		}
		if err := l.adopt(ctx, one); err != nil {
			return err
		}
	}
	l.held.Release() // the transaction takes over the charge for the bulk loads
	if err := l.tx.Memory.Charge(ctx); err != nil {
		return err
	}
	return l.tx.Commit(ctx)
}

// adopt adds a bulk load to the transaction. The writes of a reference table must be in memory.
func (l *TableLoader) adopt(ctx context.Context, one *txn.BulkLoad) error {
	if !l.table.Placement.Replicated {
		return l.tx.Buffer.Adopt(one)
	}
	return one.Rows.Each(ctx, func(rows []spilled.Row) error {
		for _, r := range rows {
			l.tx.ReadWriteSet().Create(r.ID, rwset.Place{Location: r.At}, r.Row)
		}
		return l.tx.Buffer.TrackTable(one.ObjectTable)
	})
}

// Close discards the rows that were spilled but not committed.
func (l *TableLoader) Close() {
	if l.tx != nil {
		l.tx.Rollback()
	}
	l.tx, l.loads, l.uncommitted = nil, nil, 0
	l.held.Release()
}

package txn

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/changelist"
	"github.com/ssmr/ssmr/planner/execute/queue"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ChangeList collects every change of the transaction's published tables, for replication streams. A write calls Track before it
// starts. If the result is true, it must pass all its changes to Add. See "Change lists" in ../../operations/publication/DESIGN.md.
type ChangeList struct {
	mgr      *Manager
	opts     *Options
	state    *txnstate.State
	catalogs *txnstate.Catalogs
	memory   *txnstate.Memory

	// A table is in tracked or in skipped from its first write. Neither is rolled back to a savepoint.
	tracked map[object.OID]*trackedTable
	skipped []skippedTable
	first   [2]skippedTable // backs skipped, so that most transactions allocate nothing

	entries *queue.Queue[listEntry] // nil until the first one
	marks   []queue.Position        // one for each savepoint since the first entry
	earlier int                     // the number of savepoints before the first entry
	sources []changelist.Source
	own     *changelist.Publications // of the latest catalog with the transaction's changes; may be nil
}

// trackedTable is a table whose changes are in the list.
type trackedTable struct {
	// source is the index in ChangeList.sources of the latest change. It is valid for describedIn.
	source      int
	describedIn *changelist.Publications
	oldColumns  []int

	statement *Statement // of the latest change
	step      uint64
}

// skippedTable is a table that no publication covered when the transaction first wrote it.
type skippedTable struct {
	table object.OID
	since *changelist.Publications
}

// Statement identifies a statement by its address.
type Statement struct{ _ byte }

// RowChange is the change of a row of a tracked table.
type RowChange struct {
	Table     *catalog.Table
	Partition object.PartitionID // of the row; it receives the change
	Old, New  []byte             // as in changelist.Entry
	Values    []changelist.IndexValue
}

// listEntry is an encoded changelist.Entry.
type listEntry struct {
	partition object.PartitionID
	seq       uint64
	encoded   []byte
}

// publications returns the publications of a committed catalog.
func (mgr *Manager) publications(snap *catalog.Snapshot) *changelist.Publications {
	cached := mgr.latestPublications.Load()
	if cached != nil && cached.Catalog() == snap {
		return cached
	}
	p := changelist.NewPublications(snap)
	if cached == nil || cached.Catalog().Version <= snap.Version {
		mgr.latestPublications.Store(p)
	}
	return p
}

// HasChangeList reports whether a new transaction would keep a change list for a table of the given database.
func (mgr *Manager) HasChangeList(database object.OID, t *catalog.Table) bool {
	snap := mgr.deps.Catalog.Catalog()
	return snap.Cluster.Has(format.EveryChange) && mgr.publications(snap).Relation(database, t).IsPublished()
}

func (l *ChangeList) committed() *changelist.Publications {
	return l.mgr.publications(l.catalogs.Node.Catalog())
}

// visible returns the publications with the transaction's own changes.
func (l *ChangeList) visible() *changelist.Publications {
	if !l.catalogs.Changed() {
		return l.committed()
	}
	if snap := l.catalogs.Visible(); l.own == nil || l.own.Catalog() != snap {
		l.own = changelist.NewPublications(snap)
	}
	return l.own
}

func (l *ChangeList) publishes(p *changelist.Publications, t *catalog.Table) bool {
	return p.Relation(l.opts.Database, t).IsPublished()
}

// Tracks reports whether Track has returned true for a table.
func (l *ChangeList) Tracks(t *catalog.Table) bool { return l.tracked[t.OID] != nil && !t.IndexEntries }

// Track reports whether the changes of a table belong in the list.
func (l *ChangeList) Track(t *catalog.Table) bool {
	if t.IndexEntries || l.Tracks(t) {
		return !t.IndexEntries
	}
	committed := l.committed()
	if i := l.findSkipped(t.OID); i >= 0 {
		if !l.isOwnAddition(t, l.skipped[i].since) {
			return false
		}
	} else if !committed.Catalog().Cluster.Has(format.EveryChange) || !l.publishes(committed, t) && !l.publishes(l.visible(), t) {
		l.skip(t.OID, committed)
		return false
	}
	if l.tracked == nil {
		l.tracked = make(map[object.OID]*trackedTable)
	}
	l.tracked[t.OID] = &trackedTable{}
	return true
}

// findSkipped returns an index into skipped, or -1.
func (l *ChangeList) findSkipped(table object.OID) int {
	return slices.IndexFunc(l.skipped, func(s skippedTable) bool { return s.table == table })
}

func (l *ChangeList) skip(table object.OID, since *changelist.Publications) {
	if l.skipped == nil {
		l.skipped = l.first[:0]
	}
	l.skipped = append(l.skipped, skippedTable{table, since})
}

// isOwnAddition reports whether a skipped table is published only because of the transaction's own schema changes. Streams must
// then omit its earlier writes. If another transaction has published it, they need them, because a subscriber may have copied
// the table since it was published.
func (l *ChangeList) isOwnAddition(t *catalog.Table, since *changelist.Publications) bool {
	if !l.catalogs.Changed() || !since.Catalog().Cluster.Has(format.EveryChange) || !l.publishes(l.visible(), t) {
		return false
	}
	return l.publishes(since, t) || !l.publishes(l.committed(), t) // the former holds if the transaction has attached t
}

// describe returns the state of a tracked table, whose source describes t as of now.
func (l *ChangeList) describe(t *catalog.Table) *trackedTable {
	tracked, visible := l.tracked[t.OID], l.visible()
	if tracked.describedIn == visible && l.sources[tracked.source].Table == t {
		return tracked
	}
	s := changelist.Source{Relation: visible.Relation(l.opts.Database, t), Table: t}
	s.Withdrawn = l.catalogs.Changed() && l.committed().Relation(l.opts.Database, t).HasPublicationBeyond(s.Relation)
	if tracked.describedIn == nil || !sameSource(l.sources[tracked.source], s) {
		tracked.source = len(l.sources)
		tracked.oldColumns = s.OldColumns(t)
		tracked.statement = nil // a step has one source
		l.sources = append(l.sources, s)
	}
	tracked.describedIn = visible
	return tracked
}

func sameSource(a, b changelist.Source) bool {
	if a.Table != b.Table {
		return false
	}
	a.Table, b.Table = nil, nil
	return slices.Equal(changelist.AppendSource(nil, &a), changelist.AppendSource(nil, &b))
}

// Encode prepares a change of a tracked table that the transaction has just buffered. before is nil for an insert, and after is
// nil for a delete. Values beyond the table's columns are ignored.
func (l *ChangeList) Encode(t *catalog.Table, before, after []datum.Datum) (RowChange, error) {
	c, latest := RowChange{Table: t}, after
	if after != nil {
		c.New = datum.AppendRow(nil, after[:min(len(after), len(t.Columns))])
	} else {
		latest = before
	}
	if before != nil {
		c.Old = datum.AppendRow(nil, keepColumns(before[:min(len(before), len(t.Columns))], l.describe(t).oldColumns))
	}
	id, err := plan.IDOf(t, latest)
	if err != nil {
		return c, err
	}
	if o := l.state.Set.Object(id); o != nil {
		c.Partition = o.Partition
	}
	return c, nil
}

// keepColumns returns row with NULLs outside the given columns. nil stands for all columns.
func keepColumns(row []datum.Datum, columns []int) []datum.Datum {
	if columns == nil {
		return row
	}
	kept := make([]datum.Datum, len(row))
	for _, c := range columns {
		if c < len(row) {
			kept[c] = row[c]
		}
	}
	return kept
}

// Add appends a change that the given statement has made. After an error, the caller must roll back the write.
func (l *ChangeList) Add(ctx context.Context, by *Statement, c RowChange) error {
	tracked, seq := l.describe(c.Table), l.state.Set.NextWriteSeq()
	if tracked.statement != by {
		tracked.statement = by
		tracked.step = seq
	}
	return l.add(ctx, c.Partition, seq, &changelist.Entry{Source: tracked.source, Step: tracked.step, Old: c.Old, New: c.New, Values: c.Values})
}

// AddTruncation appends a TRUNCATE of the given tables, unless none of them is tracked. It calls Track itself.
func (l *ChangeList) AddTruncation(ctx context.Context, tables []*catalog.Table, cascade, restartIdentity bool) error {
	truncation := &changelist.Truncation{Cascade: cascade, RestartIdentity: restartIdentity}
	for _, t := range tables {
		truncation.Tables = append(truncation.Tables, t.OID)
		if l.Track(t) {
			tracked := l.describe(t)
			tracked.statement = nil
			truncation.Sources = append(truncation.Sources, tracked.source)
		}
	}
	if truncation.Sources == nil {
		return nil
	}
	return l.add(ctx, 0, l.state.Set.NextWriteSeq(), &changelist.Entry{Truncation: truncation})
}

// add appends an entry. p is 0 if any partition may store it.
func (l *ChangeList) add(ctx context.Context, p object.PartitionID, seq uint64, e *changelist.Entry) error {
	if l.entries == nil {
		l.entries = queue.New(l.memory.QueueStore(), listEntryCodec{})
	}
	encoded := changelist.AppendEntry(make([]byte, 0, 24+len(e.Old)+len(e.New)), e)
	return l.entries.Add(ctx, listEntry{partition: p, seq: seq, encoded: encoded})
}

// End returns the position after the last entry.
func (l *ChangeList) End() queue.Position { return l.entries.End() }

// Truncate removes the entries after a result of End. No savepoint may follow that position.
func (l *ChangeList) Truncate(to queue.Position) { l.entries.Truncate(to) }

func (l *ChangeList) savepoint() {
	if l.entries == nil {
		l.earlier++
	} else {
		l.marks = append(l.marks, l.End())
	}
}

// rollbackTo removes the entries since the last of the given number of savepoints.
func (l *ChangeList) rollbackTo(savepoints int) {
	l.release(savepoints)
	if len(l.marks) == 0 {
		l.entries.Clear()
	} else {
		l.Truncate(l.marks[len(l.marks)-1])
	}
}

// release keeps only the given number of savepoints.
func (l *ChangeList) release(savepoints int) {
	l.earlier = min(l.earlier, savepoints)
	l.marks = l.marks[:savepoints-l.earlier]
}

// clear ends the list's use of the transaction's queues.
func (l *ChangeList) clear() {
	*l = ChangeList{mgr: l.mgr, opts: l.opts, state: l.state, catalogs: l.catalogs, memory: l.memory}
}

// listEntryCodec implements queue.Codec.
type listEntryCodec struct{}

// listEntryOverhead is the approximate memory of a listEntry, excluding its encoding.
const listEntryOverhead = 80

func (listEntryCodec) Bytes(e listEntry) int64 { return listEntryOverhead + int64(len(e.encoded)) }

func (listEntryCodec) Encode(to *queue.Encoder, e listEntry) {
	to.Int(int(e.partition))
	to.Int(int(e.seq))
	to.Text(string(e.encoded))
}

func (listEntryCodec) Decode(from *queue.Decoder) listEntry {
	return listEntry{partition: object.PartitionID(from.Int()), seq: uint64(from.Int()), encoded: []byte(from.Text())}
}

package txn

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

// BulkLoad is a set of new objects that a statement writes directly to disk, without reading or locking them. The transaction
// sees them after Adopt.
type BulkLoad struct {
	ObjectTable *catalog.Table     // the table itself, or the entry table of one of its indexes
	Index       *globalindex.Index // the index whose entries are loaded; nil for table rows
	Rows        *spilled.Rows      // use Add to add rows

	mgr       *Manager
	seq       uint64
	partition object.PartitionID // of one of the objects
}

// BeginBulkLoad returns an empty bulk load for the entries of index n of a table, or for the table's rows if n is nil. CanSpill
// must be true. The caller must release its Rows.
func (buf *Buffer) BeginBulkLoad(table *catalog.Table, n *globalindex.Index) *BulkLoad {
	if n != nil {
		table = n.EntryTable
	}
	return &BulkLoad{ObjectTable: table, Index: n, Rows: spilled.New(buf.memory.TempFile()), mgr: buf.mgr, seq: buf.state.Set.NextWriteSeq()}
}

// Add adds objects, of which only ID, At and Row must be set. It modifies the slice.
func (l *BulkLoad) Add(ctx context.Context, rows []spilled.Row) error {
	for i := range rows {
		rows[i].Seq = l.seq
		l.partition = rows[i].At.Partition
	}
	return l.Rows.Add(ctx, rows)
}

// Duplicate returns the unique violation error for one of the bulk load's objects.
func (l *BulkLoad) Duplicate(row []byte, f *datum.Format) error {
	return errDuplicate(l.ObjectTable, l.Index, row, f)
}

// errDuplicate returns the unique violation error for a row of t, which is the entry table of n unless n is nil.
func errDuplicate(t *catalog.Table, n *globalindex.Index, row []byte, f *datum.Format) error {
	values := make([]datum.Datum, len(t.Columns))
	if err := datum.DecodeRow(row, values, nil, nil); err != nil {
		return err
	}
	if n != nil {
		return n.Duplicate(values, f)
	}
	return command.DuplicateKey(t, values, f)
}

// Finish must be called after the last Add. It fails with a unique violation if an id occurs twice.
func (l *BulkLoad) Finish(ctx context.Context, f *datum.Format) error {
	if err := l.Rows.Finish(); err != nil || l.Rows.Ascending() {
		return err
	}
	var last object.ID
	return l.Rows.Each(ctx, func(rows []spilled.Row) error {
		for i := range rows {
			if rows[i].ID == last {
				return l.Duplicate(rows[i].Row, f)
			}
			last = rows[i].ID
		}
		return nil
	})
}

// MayOverlapStored reports whether committed objects may exist in the key range of the bulk load.
func (l *BulkLoad) MayOverlapStored(ctx context.Context, stats *routing.Stats) (bool, error) {
	return l.mgr.MayHaveObjects(ctx, l.ObjectTable, l.Rows.Span(), stats)
}

// MayHaveObjects reports whether committed objects may exist in a span of t.
func (mgr *Manager) MayHaveObjects(ctx context.Context, t *catalog.Table, span command.Span, stats *routing.Stats) (bool, error) {
	parts, _, err := mgr.router.TablePartitions(t, stats)
	if err != nil {
		return false, err
	}
	for _, p := range parts {
		chunk, err := mgr.readFirstKey(ctx, p, t, span, stats)
		if err != nil {
			return false, err
		}
		if len(chunk.Rows) > 0 || !chunk.Cursor.IsZero() || chunk.Rejection != nil || chunk.Err != nil {
			return true, nil
		}
	}
	return false, nil
}

// readFirstKey reads the first key that a partition has in a span. It closes the chunk's cursor.
func (mgr *Manager) readFirstKey(ctx context.Context, p object.PartitionID, t *catalog.Table, span command.Span, stats *routing.Stats) (*command.ReadChunk, error) {
	program := projection.KeyAndColumns(t, nil)
	chunk, err := mgr.router.Read(ctx, nil, p, t, &command.Read{
		Table: t.ID, Schema: t.Version, Spans: []command.Span{span}, PushdownExpr: command.EncodePushdownExpr(&program), Limit: 1,
	}, stats)
	if err == nil && !chunk.Cursor.IsZero() {
		mgr.deps.Partitions.CloseCursor(p, chunk.Cursor)
	}
	return chunk, err
}

// Adopt moves the rows of finished bulk loads to the transaction's spilled writes. After an error it has moved none. If the
// transaction has written one of the objects before, the caller must have written it again since BeginBulkLoad.
func (buf *Buffer) Adopt(loads ...*BulkLoad) error {
	for _, l := range loads {
		if err := buf.TrackTable(l.ObjectTable); err != nil {
			return err
		}
	}
	for _, l := range loads {
		if l.Rows.Count() > 0 {
			buf.loadedPartition = cmp.Or(buf.loadedPartition, l.partition)
			buf.state.Set.AdoptBulkLoad(buf.memory.TempFile(), l.Rows)
		}
	}
	return nil
}

// YieldDuringCommit makes the commit of spilled writes leave capacity for other clients.
func (buf *Buffer) YieldDuringCommit() { buf.yields = true }

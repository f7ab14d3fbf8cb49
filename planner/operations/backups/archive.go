package backups

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/planner/execute/dml"
)

// ArchiveName is the name of the cluster's only consumer of kind changelog.Archive.
const ArchiveName = "backup"

// ArchiveConsumer returns the archive's consumer, or nil if there is none.
func ArchiveConsumer(status *changelog.Status) *changelog.Consumer {
	if i := slices.IndexFunc(status.Consumers, func(c changelog.Consumer) bool { return c.Kind == changelog.Archive && c.Name == ArchiveName }); i >= 0 {
		return &status.Consumers[i]
	}
	return nil
}

// ArchiveID returns the ID of the archive that holds the changes of a consumer.
func (e *Engine) ArchiveID(c *changelog.Consumer) string {
	return backup.ArchiveID(e.cfg.Cluster, fmt.Sprint(e.cfg.Epoch, " ", uint64(c.Start)))
}

// ArchiveWriter copies the change log to the segments of an archive. It is not safe for concurrent use.
type ArchiveWriter struct {
	*Engine
	reader *changelog.Reader
	out    *backup.SegmentWriter
	// The reader and each part have their own account, because together they may exceed the limit of a session.
	account *memory.Account
	held    [2]memory.Reservation

	stored  hlc.Timestamp          // the end of the last segment
	pending *changelog.Transaction // has been read, but belongs to a later segment
	// retired lists the sequence states that have ended during the current segment.
	retired []object.OID
	// skipped is set if the current segment omits changes. They take space in the change log until a segment is stored.
	skipped bool
	// needed caches the results of isNeeded for the catalog neededIn.
	needed   map[object.TableID]bool
	neededIn *catalog.Snapshot
	buffer   []byte
}

// NewArchiveWriter returns a writer whose first segment starts at the consumer's position. The caller must close it.
func (e *Engine) NewArchiveWriter(dest *backup.Destination, lease *changelog.Lease, budget *memory.Budget) (*ArchiveWriter, error) {
	c := lease.Consumer()
	out, err := dest.NewSegmentWriter(e.ArchiveID(&c))
	if err != nil {
		return nil, err
	}
	w := &ArchiveWriter{Engine: e, out: out, account: budget.Open(), stored: c.Position}
	w.reader, w.held[backup.Rows].Account, w.held[backup.Schema].Account = lease.NewReader(c.Position, w.account), budget.Open(), budget.Open()
	return w, nil
}

// Close discards an unfinished segment.
func (w *ArchiveWriter) Close() {
	w.out.Abort()
	w.reader.Close()
	w.account.Close()
	for p := range w.held {
		w.held[p].Account.Close()
	}
}

// Stored returns the end of the last segment.
func (w *ArchiveWriter) Stored() hlc.Timestamp { return w.stored }

// WriteSegment stores the changes from Stored to until, which must be later, by at most backup.MaxSegmentTime. If there are none,
// it stores a segment only if evenIfEmpty is set. An error is final.
func (w *ArchiveWriter) WriteSegment(ctx context.Context, until hlc.Timestamp, evenIfEmpty bool) (changed bool, err error) {
	defer w.held[backup.Rows].Release()
	defer w.held[backup.Schema].Release()
	w.out.Begin(backup.Interval{From: w.stored, Until: until})
	w.retired = nil
	w.skipped = false
	for w.pending == nil && w.reader.Position() < until || w.pending != nil && w.pending.Timestamp <= until {
		if w.pending == nil {
			w.pending, err = w.reader.Next(ctx)
		} else {
			err, w.pending = w.writeTransaction(ctx, w.pending), nil
		}
		if err != nil {
			return false, err
		}
	}
	if changed = w.out.Has(backup.Rows) || w.out.Has(backup.Schema) || w.skipped; !changed && !evenIfEmpty {
		return false, nil
	}
	if err := w.writeSequences(ctx, until); err != nil {
		return false, err
	}
	if err := w.out.Commit(ctx); err != nil {
		return false, err
	}
	w.stored = until
	return changed, nil
}

func (w *ArchiveWriter) writeTransaction(ctx context.Context, tx *changelog.Transaction) error {
	if tx.Before != tx.After {
		if err := w.writeCatalogChange(ctx, tx); err != nil {
			return err
		}
	}
	for {
		c, err := w.reader.Change(ctx)
		if c == nil {
			return err
		}
		if !w.isNeeded(tx.After, c.ID.Table()) {
			w.skipped = true
			continue
		}
		kind := byte(rowRecord)
		if c.New == nil {
			kind = deleteRecord
		}
		w.buffer = appendChangeHead(w.buffer[:0], c.Partition, c.ID)
		if err := w.write(ctx, backup.Rows, kind, tx.Timestamp, w.buffer, c.New); err != nil {
			return err
		}
	}
}

// isNeeded reports whether a restore may need the objects of a table. It needs no temporary tables, and computes most index entries.
func (w *ArchiveWriter) isNeeded(snap *catalog.Snapshot, id object.TableID) bool {
	if snap != w.neededIn {
		w.needed, w.neededIn = make(map[object.TableID]bool), snap
	}
	needed, known := w.needed[id]
	if t := snap.RowTable(id); !known && t == nil {
		return id != catalog.MessageTableID // a later catalog may have any other
	} else if !known {
		needed = !snap.Temporary(t) && (t.ID == id || slices.ContainsFunc(dml.CopiedIndexes(t), func(x *catalog.Index) bool { return x.Entries == id }))
		w.needed[id] = needed
	}
	return needed
}

func (w *ArchiveWriter) writeCatalogChange(ctx context.Context, tx *changelog.Transaction) error {
	c := diffCatalogs(tx.Before, tx.After)
	if c == nil {
		return nil
	}
	for id := range c.Definitions {
		if was := tx.Before.Definitions.Get(id); was != nil && was.Sequence != nil {
			w.retired = append(w.retired, was.Sequence.State)
		}
	}
	c.Summary = c.summarize(tx.Before, tx.After, w.cfg.InitialDatabase)
	return w.writeJSON(ctx, backup.Schema, catalogRecord, tx.Timestamp, c)
}

// writeSequences records the positions of all sequences that have existed during the segment.
func (w *ArchiveWriter) writeSequences(ctx context.Context, until hlc.Timestamp) error {
	snap := w.reader.Catalog()
	if w.pending != nil {
		snap = w.pending.Before
	}
	states := w.retired
	for d := range snap.Definitions.Values() {
		if d.Sequence != nil {
			states = append(states, d.Sequence.State)
		}
	}
	slices.Sort(states)
	versions, err := w.deps.Oracle.SequenceHistory(ctx, changelog.SequenceRequest{States: slices.Compact(states), After: w.stored, Until: until})
	if err != nil {
		return err
	}
	return w.writeJSON(ctx, backup.Rows, sequencesRecord, until, versions)
}

func (w *ArchiveWriter) writeJSON(ctx context.Context, p backup.Part, kind byte, at hlc.Timestamp, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return w.write(ctx, p, kind, at, text, nil)
}

// write appends a record whose payload is head followed by tail. It starts the part if necessary.
func (w *ArchiveWriter) write(ctx context.Context, p backup.Part, kind byte, at hlc.Timestamp, head, tail []byte) error {
	if !w.out.Has(p) && kind != versionRecord {
		if err := w.deps.Oracle.Refresh(ctx); err != nil { // for a version that is not older than the segment's end
			return err
		}
		if err := w.writeJSON(ctx, p, versionRecord, 0, contents{Format: w.deps.Oracle.Catalog().Cluster.Version}); err != nil {
			return err
		}
	}
	if needed := w.out.Memory(p, len(head)+len(tail)); needed > w.held[p].Bytes() {
		if err := w.held[p].Set(ctx, needed); err != nil {
			return err
		}
	}
	var header [recordHeaderBytes]byte
	for _, data := range [][]byte{appendRecordHeader(header[:0], kind, at, len(head)+len(tail)), head, tail} {
		if err := w.out.Write(ctx, p, data); err != nil {
			return err
		}
	}
	return nil
}

// beginBase returns the first fields of the backup's relation to the archive. The result is nil unless the backup is of the whole
// cluster and dest has its archive. It must be called before the snapshot is taken.
func (b *backupRun) beginBase(ctx context.Context, dest *backup.Destination) (*backup.Base, error) {
	if b.database != "" {
		return nil, nil
	}
	status, err := b.deps.Changes.Status(ctx)
	c := ArchiveConsumer(&status)
	// All transactions up to a confirmed position have been applied. That is not certain of the first position.
	if c == nil || c.Lost != "" || c.Position == c.Start {
		return nil, err
	}
	if found, err := dest.HasArchive(ctx, b.ArchiveID(c)); !found {
		return nil, err
	}
	return &backup.Base{Archive: b.ArchiveID(c), After: c.Position}, nil
}

// lastingTables returns all tables but the temporary ones, with their unfinished builds, sorted by OID. A base needs their rows,
// because the archive has only the later changes of a table or an index that appears in an image after the backup.
func lastingTables(snap *catalog.Snapshot) (list []*catalog.Table) {
	for _, id := range slices.Sorted(snap.TablesByOID.Keys()) {
		if t := snap.TableByOID(id); !snap.Temporary(t) {
			list = append(list, t)
		}
	}
	return list
}

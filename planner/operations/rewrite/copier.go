package rewrite

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/extsort"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/snapshots"
)

// collectInterval is how often a copier reads the change log while it writes. The change log also records those writes, and would
// otherwise have to retain a copy of all tables.
const collectInterval = 2 * time.Second

// copier keeps shadow tables equal to their sources as of a timestamp, and advances that timestamp.
type copier struct {
	*job
	tables    []*table               // parents come before their following tables
	positions map[object.TableID]int // in tables, by the ID of the source
	planned   []*catalog.Table       // the descriptors that must not change
	checked   uint64                 // a catalog version that has them

	// The shadow tables match the snapshot start. The window has the later changes. end is nil unless they lead exactly to it.
	start, end *snapshots.Snapshot
	window     *window

	reader    *changelog.Reader
	unread    *changelog.Transaction // has been returned by the reader, but belongs to a later window
	collected time.Time
}

// table is a table whose changes a copier reads.
type table struct {
	source *catalog.Table
	// shadow is nil if the table is not rewritten, but is the parent of one that is.
	shadow  *catalog.Table
	decoder *changelog.RowDecoder

	parent   *table // nil unless shadow is a following table
	children []*table
	// strays holds the placement groups and keys that parents have had. See copier.regroup.
	strays *extsort.Sorter
	// orphans is true once the shadow table has had a row whose parent was missing.
	orphans bool
}

func newCopier(j *job, ch *change, shadows []*catalog.Table) (*copier, error) {
	c := &copier{job: j, positions: make(map[object.TableID]int), planned: append(ch.currentTables(), shadows...)}
	for _, t := range ch.tables {
		if t.before.ID != t.after.ID {
			if _, err := c.addTable(ch, shadows, t.before.OID); err != nil {
				return nil, err
			}
		}
	}
	c.window = &window{sorter: newSorter(j.session.Settings)}
	return c, nil
}

// addTable adds a table of the change after its parent, unless it is there already.
func (c *copier) addTable(ch *change, shadows []*catalog.Table, oid object.OID) (t *table, err error) {
	at := slices.IndexFunc(ch.tables, func(t replacement[catalog.Table]) bool { return t.before.OID == oid })
	if at < 0 {
		return nil, pgerror.New(pgerror.InternalError, "the parent of a rewritten table is not part of the change")
	}
	before, after := ch.tables[at].before, ch.tables[at].after
	if position, added := c.positions[before.ID]; added {
		return c.tables[position], nil
	}
	t = &table{source: before}
	if at := slices.IndexFunc(shadows, func(s *catalog.Table) bool { return s.ID == after.ID }); at >= 0 {
		t.shadow = shadows[at]
	}
	if k := after.FollowedKey(); k != nil && t.shadow != nil {
		if t.parent, err = c.addTable(ch, shadows, k.Parent); err != nil {
			return nil, err
		}
		t.parent.children, t.strays = append(t.parent.children, t), newSorter(c.session.Settings)
	}
	c.positions[before.ID], c.tables = len(c.tables), append(c.tables, t)
	t.decoder, err = changelog.NewRowDecoder(before)
	return t, err
}

func (c *copier) close() {
	release(&c.start)
	release(&c.end)
	if c.window.sorter.Close(); c.reader != nil {
		c.reader.Close()
	}
	for _, t := range c.tables {
		if t.strays != nil {
			t.strays.Close()
		}
	}
}

func release(s **snapshots.Snapshot) {
	if *s != nil {
		(*s).Release()
		*s = nil
	}
}

// takeSnapshot returns a snapshot that has exactly the transactions up to a timestamp.
func (c *copier) takeSnapshot(ctx context.Context) (s *snapshots.Snapshot, at hlc.Timestamp, err error) {
	s, err = c.Executor.Transactions().Snapshots.TakeWith(ctx, c.session.Settings.Database,
		func(ctx context.Context, parts []object.PartitionID) (pinned routing.Snapshot, err error) {
			pinned, at, err = c.TimestampSnapshot(ctx, parts)
			return pinned, err
		})
	if err == nil {
		if err = c.checkDescriptors(); err != nil {
			release(&s)
		}
	}
	return s, at, err
}

func (c *copier) checkDescriptors() error {
	snap := c.catalog()
	if snap.Version != c.checked && !areCurrent(snap, c.planned) {
		return routing.ErrReplan
	}
	c.checked = snap.Version
	return nil
}

// copyRows fills the shadow tables from a snapshot.
func (c *copier) copyRows(ctx context.Context) error {
	rewritten := slices.DeleteFunc(slices.Clone(c.tables), func(t *table) bool { return t.shadow == nil })
	sizes, _ := c.Executor.TableSizes(ctx) // only an estimate
	total := int64(0)
	for _, t := range rewritten {
		total += sizes[t.source.ID].Objects
	}
	c.beginPhase("copying rows", max(total, 1))
	snapshot, at, err := c.takeSnapshot(ctx)
	if err != nil {
		return err
	}
	c.start, c.reader, c.collected = snapshot, c.lease.NewReader(at, c.session.Settings.Memory), time.Now()
	export := c.Executor.Scans().ExportOf(snapshot)
	for _, t := range rewritten {
		c.progress.ID = t.source.Name
		if schema := c.catalog().SchemaName(t.source.Schema); schema != "public" { // the schemas of tenants have the same table names
			c.progress.ID = schema + "." + t.source.Name
		}
		b := c.newBatch(func(rows [][]datum.Datum) error {
			began := time.Now()
			err := c.insert(ctx, t, snapshot, rows)
			backoff.Sleep(ctx, c.Throttle.Pause(time.Since(began)/2))
			return err
		})
		err := scanTable(ctx, export, c.catalog(), t.source, func(tuple []byte) error {
			row, err := datum.DecodeTuple(tuple, nil)
			if err != nil {
				return err
			}
			return b.add(ctx, row)
		})
		if err := b.finish(err); err != nil {
			return err
		}
	}
	return nil
}

// collect adds the changes up to a timestamp to the window.
func (c *copier) collect(ctx context.Context, until hlc.Timestamp) (err error) {
	c.reader.Advance(until)
	for c.unread == nil && c.reader.Position() < until || c.unread != nil && c.unread.Timestamp <= until {
		if c.unread == nil {
			c.unread, err = c.reader.Next(ctx)
		} else {
			c.unread, err = nil, c.collectTransaction(ctx)
		}
		if err != nil {
			return err
		}
	}
	c.lease.Confirm(c.reader.Position())
	c.collected = time.Now()
	return nil
}

func (c *copier) collectTransaction(ctx context.Context) error {
	for {
		change, err := c.reader.Change(ctx)
		if change == nil {
			return err
		}
		if position, wanted := c.positions[change.ID.Table()]; wanted {
			if err := c.window.add(ctx, position, change); err != nil {
				return err
			}
		}
	}
}

// hasOrphans returns catalog.ForeignKey.Orphans for the replacement of a table.
func (c *copier) hasOrphans(source object.TableID) bool { return c.tables[c.positions[source]].orphans }

// backlog returns the number of collected changes that have not been applied.
func (c *copier) backlog() int { return c.window.changes }

// endWindow collects the changes up to a new snapshot.
func (c *copier) endWindow(ctx context.Context) (err error) {
	release(&c.end)
	var at hlc.Timestamp
	if c.end, at, err = c.takeSnapshot(ctx); err != nil {
		return err
	}
	return c.collect(ctx, at)
}

// applyWindow brings the shadow tables to the snapshot of the preceding endWindow. All deletions precede all insertions, so no
// unique index is violated in between.
func (c *copier) applyWindow(ctx context.Context) error {
	w := c.window
	defer w.sorter.Close()
	c.window = &window{sorter: newSorter(c.session.Settings)}
	var current *table
	var inserts bool
	b := c.newBatch(func(rows [][]datum.Datum) error {
		if inserts {
			return c.insert(ctx, current, c.end, rows)
		}
		return c.delete(ctx, current, c.start, rows)
	})
	err := b.finish(w.drain(ctx, func(position int, isNew bool, stored []byte) error {
		t := c.tables[position]
		if t != current || isNew != inserts {
			if err := b.flush(); err != nil {
				return err
			}
			current, inserts = t, isNew
		}
		row, err := t.decoder.Decode(stored)
		if err != nil {
			return err
		}
		return b.add(ctx, row)
	}))
	for _, t := range c.tables {
		if err == nil && t.parent != nil {
			err = c.regroup(ctx, t, c.end)
		}
	}
	release(&c.start)
	c.start, c.end = c.end, nil
	return err
}

// checkComplete fails if a source has changed since the last window. The sources must be fenced.
func (c *copier) checkComplete(ctx context.Context) error {
	now, err := c.Changes.Now(ctx)
	if err != nil {
		return err
	}
	if err := c.collect(ctx, now); err != nil || c.backlog() > 0 {
		return cmp.Or(err, error(pgerror.New(pgerror.SerializationFailure, "rows were written while the tables were locked")))
	}
	return nil
}

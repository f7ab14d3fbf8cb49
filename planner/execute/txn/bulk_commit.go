package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

// bulkCommit commits the spilled writes of a transaction as a command.BulkLoad.
type bulkCommit struct {
	buffer *Buffer
	// spans has one key range for each table to write, in ascending order.
	spans []command.Span
	// concernsOracle is true if a write must be reported to the oracle after the commit.
	concernsOracle bool
	tables         []*catalog.Table // the tables of spans, except catalog.MessageTable
	// redirectedTo lists the partitions to which an earlier attempt would have sent rows, although they were not participants.
	redirectedTo []object.PartitionID
}

// newBulkCommit returns nil if the transaction has no spilled writes, except to tables that it has dropped or replaced.
func (buf *Buffer) newBulkCommit() *bulkCommit {
	if !buf.state.Set.AnySpilled() {
		return nil
	}
	c := &bulkCommit{buffer: buf}
	for _, s := range buf.state.Set.SpilledSpans() {
		table := c.tableOf(s)
		if buf.catalogs.OwnedTable(table.ID) != nil && buf.catalogs.Visible().Tables.Get(table.ID) == nil && !table.IndexEntries {
			continue
		}
		if table.Grouped() && table.Rules.RequiresRegion() { // all partitions log the span, and only group keys may leave the region
			s = command.Span{Start: table.GroupPrefix(s.Start), End: command.GroupSpan(table.ID, table.GroupPrefix(s.End)).End}
		}
		c.spans = append(c.spans, s)
		if table.ID != catalog.MessageTableID {
			c.tables = append(c.tables, table)
		}
	}
	if c.spans == nil {
		return nil
	}
	return c
}

func (c *bulkCommit) tableOf(s command.Span) *catalog.Table {
	return c.buffer.state.Set.Table(s.Start.Table())
}

// lockSpilled reserves the memory for sending the writes. A transaction that changes the schema also locks all its writes,
// because it must not wait for row locks during its commit.
func (c *committer) lockSpilled(ctx context.Context) (err error) {
	if err := c.memory.Reserve(ctx, StreamBytes); err != nil {
		return err
	}
	if !c.catalogs.Changed() || c.schema.catalogTxn.CancelsOut() {
		return c.lockForLeases(ctx)
	}
	// Otherwise the escalations below would release the locks of new rows instead of replacing them by ranges.
	c.locks.UnmarkInserted()
	for i, span := range c.bulk.spans {
		switch table := c.bulk.tableOf(span); {
		case table.ID == catalog.MessageTableID: // no other transaction knows these ids
		case c.tables.HasSoleAccess(table):
			err = c.locks.LockEverywhere(ctx, c.bulk.spans[i:i+1], command.ForUpdate, table)
		default:
			err = c.lockInserted(ctx, table)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lockForLeases gets a lock grant, so that a leader verifies the client's table locks and advisory locks. Only the rows of a bulk
// load are written without locks. The commit needs a stronger lock on the chosen key anyway.
func (c *committer) lockForLeases(ctx context.Context) error {
	if !c.locks.HasExplicitLeases() || len(c.bulk.tables) == 0 {
		return nil
	}
	table := c.bulk.tables[0]
	i := slices.IndexFunc(c.bulk.spans, func(s command.Span) bool { return s.Start.Table() == table.ID })
	key := []command.Span{command.ObjectSpan(c.bulk.spans[i].Start)}
	return c.locks.LockRanges(ctx, c.mgr.Locks.LatestPartitions(table), key, command.ForKeyShare)
}

// lockInserted locks the new objects of a spilled table. The transaction holds the locks on its other writes already. A lock
// on their key range would be quicker, but could deadlock with a transaction that holds an unrelated row in it.
func (c *committer) lockInserted(ctx context.Context, table *catalog.Table) error {
	lock := func(rows []spilled.Row) error {
		rows = slices.DeleteFunc(rows, func(r spilled.Row) bool { return r.Revision != 0 })
		for some := range slices.Chunk(rows, c.locks.BatchSize()) {
			if err := c.locks.LockSpilled(ctx, table, some); err != nil {
				return err
			}
			if err := c.locks.Escalate(ctx); err != nil {
				return err
			}
		}
		return nil
	}
	var inMemory []spilled.Row // some may have been spilled and released before
	for _, o := range c.state.Set.InMemory(c.state.Set.Written()) {
		if o.ID.Table() == table.ID {
			inMemory = append(inMemory, spilled.Row{ID: o.ID, At: o.Location, Revision: o.Revision})
		}
	}
	if err := lock(inMemory); err != nil {
		return err
	}
	return c.state.Set.EachSpilled(ctx, table.ID, lock)
}

// errParticipantsChanged ends an attempt to commit a bulk load whose rows belong to a partition that is not a participant,
// or whose locks a split has copied to another Raft group.
var errParticipantsChanged = errors.New("txn: the participants changed during a bulk load")

// attach adds the spilled writes to a commit request, and makes every partition of their tables a participant. The rows are staged
// later, during the commit. If that fails, the error is stored in *failed, unless it came from the call to the
// partitions, for example because one did not respond.
func (c *bulkCommit) attach(ctx context.Context, whole *command.Transaction, failed *error) {
	snap := c.buffer.mgr.deps.Catalog.Catalog()
	// The participants are fixed before the first row is staged, and the rows' partitions are known only as they are read
	// from disk. If a row belongs elsewhere, the attempt is aborted and the next one includes that partition.
	participants := slices.Concat(c.buffer.mgr.Locks.LatestPartitions(c.tables...), c.buffer.piecePartitions, c.redirectedTo)
	for _, p := range participants {
		if !slices.ContainsFunc(whole.Parts, func(s command.ParticipantPart) bool { return s.Partition == p }) {
			whole.Parts = append(whole.Parts, command.ParticipantPart{Partition: p})
		}
	}
	for _, span := range c.spans { // a descriptor cannot be installed once the range is locked
		version := command.TableVersion{Table: span.Start.Table(), Schema: c.tableOf(span).Version}
		for i := range whole.Parts {
			if part := &whole.Parts[i].Part; !slices.Contains(part.Tables, version) {
				part.Tables = append(part.Tables, version)
			}
		}
	}
	whole.BulkLoad = &command.BulkLoad{Spans: c.spans, DefersIndexes: true, Sparse: true, Stream: func(stage command.StageFunc) error {
		var lost error
		err := c.stream(ctx, func(parts []command.ParticipantPart) (votes []*command.Vote, _ error) {
			for i := range parts {
				if p := parts[i].Partition; !slices.Contains(participants, p) {
					if p <= snap.Layout() {
						c.redirectedTo = append(c.redirectedTo, p)
					}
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
	// A row that is written in place loses its Effect.Order, so a stream would send it in addition to the change list.
	whole.BulkLoad.ReservesRanges = len(c.buffer.state.InChangeList) == 0
}

// await waits until the partitions know of the commit. It probes each partition with a read, and gives up if a
// probe fails. c may be nil.
func (c *bulkCommit) await(ctx context.Context) {
	if c == nil {
		return
	}
	for _, span := range c.spans {
		if span.Start.Table() == catalog.MessageTableID {
			continue
		}
		for _, p := range c.buffer.mgr.Locks.LatestPartitions(c.tableOf(span)) {
			if _, err := c.buffer.mgr.readFirstKey(ctx, p, c.tableOf(span), span, nil); err != nil {
				return
			}
		}
	}
}

// finish is called after the commit and the release of the locks. It waits for the local indexes that partitions have
// not maintained (see command.BulkPart.DefersIndexes).
func (c *bulkCommit) finish(ctx context.Context) {
	mgr := c.buffer.mgr
	mgr.bulkCommits.Add(1)
	awaited := false
	for _, t := range c.tables {
		if c.concernsOracle {
			c.notifyOracle(ctx, t)
		}
		for i := range t.Indexes {
			if t.Grouped() || index.New(t, &t.Indexes[i]) == nil {
				continue
			}
			if !awaited {
				c.await(ctx)
				awaited = true
			}
			_ = mgr.BuildLocalIndex(ctx, mgr.Locks.LatestPartitions(t), t, t.Indexes[i].OID, nil) // the leaders continue later
		}
	}
}

// freesDirectoryEntry reports whether a write deletes an object that has a directory entry of its own.
func freesDirectoryEntry(t *catalog.Table, r *spilled.Row) bool {
	return r.Row == nil && !t.Grouped() && (r.At.Version != 0 || !t.Placement.Static)
}

func needsRelocation(r *spilled.Row) bool { return r.Row != nil && r.Flags&rwset.FlagRelocate != 0 }

// notifyOracle reports the deleted objects of a table, and those whose placement policy must be asked again. Both are only hints.
func (c *bulkCommit) notifyOracle(ctx context.Context, t *catalog.Table) {
	deps := &c.buffer.mgr.deps
	_ = c.buffer.state.Set.EachSpilled(ctx, t.ID, func(rows []spilled.Row) error {
		var deleted, updated []object.ID
		for i := range rows {
			if r := &rows[i]; freesDirectoryEntry(t, r) {
				deleted = append(deleted, r.ID)
			} else if needsRelocation(r) {
				updated = append(updated, r.ID)
			}
		}
		if len(deleted) > 0 {
			deps.Directory.Release(deleted)
		}
		deps.Relocate(updated)
		return nil
	})
}

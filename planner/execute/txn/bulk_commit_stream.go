package txn

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/throttle"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

// A piece is the set of rows that EachSpilled passes to one call of its callback. A bulk load batch normally holds
// one piece. If partitions write the rows in place, they process a piece in less time than the round trip takes, so
// a batch then combines several pieces, up to these limits.
const (
	maxPieces     = 4
	maxBatchBytes = 2 << 20
	maxPartBytes  = 640 << 10
	// rowOverhead is the size of a row in a command, excluding its id and values.
	rowOverhead = 16
)

// StreamBytes is the approximate memory needed to stream a bulk load to the partitions.
const StreamBytes = 8 << 20

// stream stages all spilled writes in the partitions.
func (c *bulkCommit) stream(ctx context.Context, stage command.StageFunc) error {
	if c.buffer.yields && !c.buffer.catalogs.Changed() { // a schema change blocks the clients of its tables
		stage = withPauses(ctx, c.buffer.mgr.deps.Throttle, stage)
	}
	for _, span := range c.spans {
		if err := c.streamTable(ctx, c.tableOf(span), stage); err != nil {
			return err
		}
	}
	return nil
}

// While the cluster has foreground work, a batch of new rows is followed by a pause of loadPause times its duration, but at most
// maxLoadPause. The pause also covers the work of followers and compactions, for which the batch does not wait.
const (
	loadPause    = 3
	maxLoadPause = time.Second
)

// withPauses adds pauses between the calls of stage. Batches that change existing rows cause none, because other clients may be
// waiting for those rows.
func withPauses(ctx context.Context, t *throttle.Throttle, stage command.StageFunc) command.StageFunc {
	overwrites := func(p command.ParticipantPart) bool {
		return slices.ContainsFunc(p.Part.Effects, func(e command.Effect) bool { return e.Revision != 0 })
	}
	var pause time.Duration
	return func(parts []command.ParticipantPart) ([]*command.Vote, error) {
		if d := t.Pause(pause); d > 0 {
			backoff.Sleep(ctx, d) // stage reports a cancellation
		}
		began := time.Now()
		votes, err := stage(parts)
		pause = min(loadPause*time.Since(began), maxLoadPause)
		if slices.ContainsFunc(parts, overwrites) {
			pause = 0
		}
		return votes, err
	}
}

// streamTable stages the writes of one table. It prepares the next batch while the previous one is being staged.
func (c *bulkCommit) streamTable(ctx context.Context, table *catalog.Table, stage command.StageFunc) error {
	next, sent := &bulkLoadBatch{buffer: c.buffer, table: table}, &bulkLoadBatch{buffer: c.buffer, table: table}
	// Even after an error, no batch may be in flight when the caller commits or aborts.
	defer func() { sent.staging.Wait() }()
	inPlace := false
	flush := func() (err error) {
		// The previous batch must be staged completely, with its redirected rows, before its buffers are reused.
		if inPlace, err = sent.finish(ctx, stage); err == nil {
			next, sent = sent, next
			sent.send(stage)
		}
		return err
	}
	err := c.buffer.state.Set.EachSpilled(ctx, table.ID, func(rows []spilled.Row) error {
		for i := range rows {
			c.concernsOracle = c.concernsOracle || freesDirectoryEntry(table, &rows[i]) || needsRelocation(&rows[i])
		}
		if err := next.add(ctx, rows); err != nil || inPlace && next.hasCapacity() {
			return err
		}
		return flush()
	})
	if err == nil {
		err = flush()
	}
	if err == nil {
		_, err = sent.finish(ctx, stage)
	}
	return err
}

// bulkLoadBatch is a batch of writes of one table that is being sent to the partitions. It is reused for later
// batches.
type bulkLoadBatch struct {
	buffer *Buffer
	table  *catalog.Table
	// direct holds the objects of a table with static placement, keyed by the partition in which they
	// were written. The field pieces counts the calls of b.add that have added objects to that map.
	direct map[object.PartitionID]*partitionEffects
	pieces int
	// rwsetRouter locates the objects of other tables, and objects that were rejected.
	*rwsetRouter
	parts []command.ParticipantPart

	staging sync.WaitGroup // the staging goroutine owns the fields below while it runs
	votes   []*command.Vote
	err     error
}

type partitionEffects struct {
	effects []command.Effect
	bytes   int
}

// add appends rows to the batch.
func (b *bulkLoadBatch) add(ctx context.Context, rows []spilled.Row) error {
	if !b.table.Placement.Static {
		return b.route(ctx, rows)
	}
	b.pieces++
	if b.direct == nil {
		b.direct = make(map[object.PartitionID]*partitionEffects)
	}
	for i := range rows {
		r := &rows[i]
		part := b.direct[r.At.Partition]
		if part == nil {
			part = new(partitionEffects)
			b.direct[r.At.Partition] = part
		}
		o := rwset.ObjectOf(r)
		part.effects = append(part.effects, b.buffer.state.Effect(&o, command.Target{ID: r.ID, Version: r.At.Version}, true))
		part.bytes += len(r.ID) + len(r.Row) + rowOverhead
	}
	return nil
}

// hasCapacity reports whether another piece of average size fits in the batch.
func (b *bulkLoadBatch) hasCapacity() bool {
	all, largest := 0, 0
	for _, part := range b.direct {
		all, largest = all+part.bytes, max(largest, part.bytes)
	}
	n := b.pieces
	return n > 0 && n < maxPieces && all+all/n <= maxBatchBytes && largest+largest/n <= maxPartBytes
}

// buildDirectParts converts the objects in direct to transaction parts.
func (b *bulkLoadBatch) buildDirectParts() {
	tables := []command.TableVersion{{Table: b.table.ID, Schema: b.table.Version}}
	for _, p := range slices.Sorted(maps.Keys(b.direct)) {
		part := b.direct[p]
		if len(part.effects) == 0 { // free the buffer, since rows may arrive one partition at a time
			delete(b.direct, p)
			continue
		}
		b.parts = append(b.parts, command.ParticipantPart{Partition: p, Part: command.TransactionPart{Tables: tables, Effects: part.effects}})
		*part = partitionEffects{effects: part.effects[:0]}
	}
	b.pieces = 0
}

// route locates rows with a rwsetRouter and builds their transaction parts.
func (b *bulkLoadBatch) route(ctx context.Context, rows []spilled.Row) (err error) {
	storage, objects := make([]rwset.TrackedObject, len(rows)), make([]*rwset.TrackedObject, len(rows))
	for i := range rows {
		storage[i] = rwset.ObjectOf(&rows[i])
		objects[i] = &storage[i]
	}
	if b.rwsetRouter, err = b.buffer.newRouter(ctx, nil, objects, nil, true); err != nil {
		return err
	}
	return b.buildRoutedParts(ctx)
}

func (b *bulkLoadBatch) buildRoutedParts(ctx context.Context) (err error) {
	if err = b.place(ctx); err == nil {
		b.parts, err = b.buildParts(ctx)
	}
	return err
}

// send starts staging the batch in the background.
func (b *bulkLoadBatch) send(stage command.StageFunc) {
	if b.pieces > 0 {
		b.buildDirectParts()
	}
	if len(b.parts) > 0 {
		b.staging.Go(func() {
			defer b.buffer.mgr.router.RecoverPanic(&b.err)
			b.votes, b.err = stage(b.parts)
		})
	}
}

// finish waits until the whole batch is staged, resending objects that partitions rejected. It reports whether the
// batch was written in place.
func (b *bulkLoadBatch) finish(ctx context.Context, stage command.StageFunc) (inPlace bool, err error) {
	for len(b.parts) > 0 {
		b.staging.Wait()
		if b.err != nil || !slices.ContainsFunc(b.votes, func(v *command.Vote) bool { return !v.Yes() }) {
			b.parts, b.rwsetRouter = nil, nil
			return !slices.ContainsFunc(b.votes, func(v *command.Vote) bool { return !v.InPlace }), b.err
		}
		if err := b.requeueRejected(ctx); err != nil {
			return false, err
		}
		b.send(stage)
	}
	return false, nil
}

// requeueRejected builds new transaction parts from the objects that were not staged.
func (b *bulkLoadBatch) requeueRejected(ctx context.Context) error {
	var rows []spilled.Row
	for i, v := range b.votes {
		part := &b.parts[i]
		if v.Yes() {
			if b.rwsetRouter != nil {
				b.tables[0].removePartition(part.Partition)
			}
			continue
		}
		if v.Rejection != nil && v.Rejection.Reason == command.LocksLost { // only a new attempt can present other grants
			return cmp.Or(b.buffer.locks.Verify(ctx), errParticipantsChanged)
		}
		for _, e := range part.Part.Effects {
			if v.Rejection == nil && v.Conflict != nil && v.Conflict.ID == e.ID {
				return b.buffer.errStreamConflict(b.table, &e)
			}
			rows = append(rows, rowOfEffect(part.Partition, &e))
		}
	}
	if b.rwsetRouter == nil { // the new router will receive the same rejections again
		slices.SortFunc(rows, spilled.Compare)
		return b.route(ctx, rows)
	}
	if _, err := b.processVotes(ctx, b.parts, b.votes); err != nil {
		return err
	}
	return b.buildRoutedParts(ctx)
}

// rowOfEffect returns the spilled write from which an effect for partition p was built. It keeps the write's position among
// the changes of its transaction.
func rowOfEffect(p object.PartitionID, e *command.Effect) spilled.Row {
	return spilled.Row{ID: e.ID, At: object.Location{Partition: p, Version: e.Version}, Row: e.Row, Revision: e.Revision, Seq: uint64(e.Order)}
}

// removePartition removes the objects that are located in partition p.
func (b *tableRouter) removePartition(p object.PartitionID) {
	n := 0
	for i := range b.Items {
		if b.Items[i].Partition != p {
			b.Items[n], b.objects[n] = b.Items[i], b.objects[i]
			n++
		}
	}
	b.Items, b.objects = b.Items[:n], b.objects[:n]
}

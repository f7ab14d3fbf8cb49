package changelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

const (
	// A reader that has caught up polls every minPause, and slows down to maxPause while nothing changes.
	minPause = 50 * time.Millisecond
	maxPause = 200 * time.Millisecond
	// heartbeatInterval is how often the position advances while nothing changes. Each time costs every Raft group a log entry.
	heartbeatInterval = time.Second
	// bufferBytes is divided among the pages of all partitions, within minPageBytes and maxPageBytes.
	bufferBytes  = 8 << 20
	minPageBytes = 32 << 10
	maxPageBytes = 1 << 20
	// changeOverhead is the memory of a decoded change in addition to its ID and rows.
	changeOverhead = 96
	// heldBackAfter is the lag of a partition or of the oracle from which it is reported in Consumer.HeldBack.
	heldBackAfter = 3 * heartbeatInterval
)

// Transaction is the unit that a Reader returns. Independent transactions with the same timestamp are returned as one.
type Transaction struct {
	Timestamp hlc.Timestamp
	// Before and After are the catalog without and with the transaction. They are the same pointer unless it has changed the
	// catalog. After describes the rows of its changes. See also CatalogChange.
	Before, After *catalog.Snapshot
}

// Change is a changed object and the partition that had it at the time.
//
// Its table is absent from Transaction.After.Tables if the object is an entry of a global index or a logical decoding message,
// or if no committed catalog has the table. Copies of reference tables are omitted.
type Change struct {
	command.Change
	Partition object.PartitionID
}

// Reader merges the change logs of all partitions and the history of the catalog. It waits out elections and outages. It may omit
// the rows of databases that its consumer does not cover. It is not safe for concurrent use.
type Reader struct {
	log   *Log
	lease *Lease
	held  memory.Reservation

	position hlc.Timestamp
	current  hlc.Timestamp // of the transaction whose changes are being returned, or 0
	next     int           // the first cursor that may have more changes of that transaction

	catalogs catalogCursor
	cursors  []*partitionCursor

	// target is the timestamp to which idle Raft groups must advance: the latest change that was seen, or a heartbeat.
	target              hlc.Timestamp
	lastPoll, heartbeat time.Time
	pause               backoff.Exponential
}

// catalogCursor is the reader's position in the history of the catalog.
type catalogCursor struct {
	catalog  *catalog.Snapshot // as of the last transaction that was returned; nil before the first poll
	changes  []CatalogChange
	resolved hlc.Timestamp // changes has everything up to here
	err      error         // of the last request
}

// partitionCursor is the reader's position in the change log of one partition.
type partitionCursor struct {
	id      object.PartitionID
	changes []command.Change
	bytes   int64 // memory of the last page
	// after and afterID identify the end of the last page, as in command.ChangeRequest.
	after   hlc.Timestamp
	afterID object.ID
	blocker object.TransactionID
	err     error // of the last request
}

// complete returns the timestamp up to which the cursor has fetched all changes.
func (c *partitionCursor) complete() hlc.Timestamp {
	if c.afterID != "" {
		return c.after - hlc.Tick
	}
	return c.after
}

// Position returns the timestamp up to which the reader has returned all transactions and their changes. It also advances while
// nothing changes.
func (r *Reader) Position() hlc.Timestamp { return r.position }

// Catalog returns the catalog as of the last transaction that Next has returned, or as of Position. It is nil until Next has
// reached the oracle.
func (r *Reader) Catalog() *catalog.Snapshot { return r.catalogs.catalog }

// Advance makes the position reach a timestamp as soon as possible, even if nothing changes. The timestamp must not be in the future.
func (r *Reader) Advance(to hlc.Timestamp) {
	r.target, r.lastPoll = max(r.target, to), time.Time{}
	r.pause.Reset()
}

// Close releases the reader's memory.
func (r *Reader) Close() { r.held.Release() }

// Next returns the next transaction, and skips the unread changes of the previous one. If there is none yet, it polls once, which
// may include a pause of a fraction of a second, and may return nil.
//
// An error is final. It wraps ErrDiscarded, or is the cause of ctx or of the lease's context, or reports a lack of memory.
func (r *Reader) Next(ctx context.Context) (*Transaction, error) {
	for r.current != 0 {
		if _, err := r.Change(ctx); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(context.Cause(r.lease.ctx), context.Cause(ctx)); err != nil {
		return nil, err
	}
	if tx := r.begin(); tx != nil {
		return tx, nil
	}
	if err := r.poll(ctx); err != nil {
		return nil, err
	}
	return r.begin(), nil
}

// begin starts the next transaction if no earlier one can appear. In either case it advances the position.
func (r *Reader) begin() *Transaction {
	history := &r.catalogs
	if history.catalog == nil {
		return nil
	}
	first, complete := hlc.Max, hlc.Max
	if len(history.changes) > 0 {
		first = history.changes[0].Timestamp
	} else {
		complete = history.resolved
	}
	for _, c := range r.cursors {
		if len(c.changes) > 0 {
			first = min(first, c.changes[0].Timestamp)
		} else {
			complete = min(complete, c.complete())
		}
	}
	if r.position = max(r.position, min(complete, first-hlc.Tick)); first > complete {
		return nil
	}
	tx := &Transaction{Timestamp: first, Before: history.catalog, After: history.catalog}
	if len(history.changes) > 0 && history.changes[0].Timestamp == first {
		tx.After, history.changes = history.changes[0].Catalog, history.changes[1:]
		r.setCatalog(tx.After, first)
	}
	r.current, r.next = first, 0
	return tx
}

// setCatalog also adds the cursors of new partitions. No node writes to a partition before it is in the catalog.
func (r *Reader) setCatalog(snap *catalog.Snapshot, at hlc.Timestamp) {
	r.catalogs.catalog = snap
	for _, p := range snap.Partitions[min(len(r.cursors), len(snap.Partitions)):] {
		r.cursors = append(r.cursors, &partitionCursor{id: p.ID, after: at})
	}
}

// Change returns the next change of the current transaction, or nil at its end. The changes of each partition are in the order of
// their IDs. The caller may keep the rows, but they are then no longer charged to the reader's account. The errors are those of Next.
func (r *Reader) Change(ctx context.Context) (*Change, error) {
	for r.current != 0 && r.next < len(r.cursors) {
		c := r.cursors[r.next]
		switch {
		case len(c.changes) > 0 && c.changes[0].Timestamp == r.current:
			change := &Change{c.changes[0], c.id}
			c.changes = c.changes[1:]
			return change, nil
		case len(c.changes) > 0 || c.complete() >= r.current:
			r.next++
		default:
			if err := r.poll(ctx); err != nil {
				return nil, err
			}
		}
	}
	r.position, r.current = max(r.position, r.current), 0
	return nil, nil
}

// poll fetches the next page for each cursor that has none. It pauses first, unless more changes are known to be waiting.
func (r *Reader) poll(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(r.lease.ctx, func() { cancel(context.Cause(r.lease.ctx)) })()
	empty := slices.DeleteFunc(slices.Clone(r.cursors), func(c *partitionCursor) bool { return len(c.changes) > 0 })
	behind := slices.ContainsFunc(empty, func(c *partitionCursor) bool { return c.afterID != "" && c.err == nil && c.blocker.IsZero() })
	if !behind && !backoff.Sleep(ctx, r.pause.Next(minPause, maxPause)-time.Since(r.lastPoll)) {
		return context.Cause(ctx)
	}
	if r.lastPoll = time.Now(); r.lastPoll.Sub(r.heartbeat) >= heartbeatInterval || r.catalogs.catalog == nil {
		r.heartbeat, r.target = r.lastPoll, max(r.target, r.log.clock.Now())
	}
	pageBytes := inject.Shrink(inject.ReadChunks, min(max(bufferBytes/max(len(r.cursors), 1), minPageBytes), maxPageBytes), 256)
	request := command.ChangeRequest{MaxBytes: pageBytes, Advance: r.target}
	if c := r.lease.Consumer(); c.Kind != Archive {
		request.Database = catalog.DatabaseOrInitial(c.Database)
	}
	inRound(ctx, len(empty)+1, func(ctx context.Context, i int) {
		if i < len(empty) {
			empty[i].err = empty[i].fetch(ctx, r.log.partitions, request)
		} else if len(r.catalogs.changes) == 0 {
			r.catalogs.err = r.catalogs.fetch(ctx, r.log.oracle, r.position, r.target)
		}
	})
	if len(r.cursors) == 0 && r.catalogs.catalog != nil {
		r.setCatalog(r.catalogs.catalog, r.position)
		r.lastPoll = time.Time{}
	}
	if err := cmp.Or(context.Cause(ctx), r.checkRetained(ctx)); err != nil {
		return err
	}
	return r.account(ctx)
}

func (c *catalogCursor) fetch(ctx context.Context, oracle Oracle, start, advance hlc.Timestamp) (err error) {
	if c.catalog == nil {
		if start > advance { // a client's position in the future must not advance the clocks
			return nil
		}
		c.resolved = start
		c.catalog, err = oracle.CatalogAt(ctx, start)
		return err
	}
	changes, resolved, err := oracle.CatalogChanges(ctx, c.catalog, c.resolved, advance)
	if err == nil {
		c.changes, c.resolved = changes, max(c.resolved, resolved)
	}
	return err
}

func (c *partitionCursor) fetch(ctx context.Context, from Partitions, q command.ChangeRequest) error {
	q.After, q.AfterID = c.after, c.afterID
	page, err := from.ReadChanges(ctx, c.id, &q)
	switch {
	case err != nil:
		return err
	case !page.Capturing || page.Floor > c.complete():
		return Discarded(c.complete())
	case page.More:
		last := &page.Changes[len(page.Changes)-1]
		c.after, c.afterID, c.blocker = last.Timestamp, last.ID, object.TransactionID{}
	case page.Resolved >= c.after:
		c.after, c.afterID, c.blocker = page.Resolved, "", page.Blocker
	default:
		c.blocker = page.Blocker
	}
	c.changes, c.bytes = page.Changes, 0
	for i := range c.changes {
		c.bytes += int64(changeOverhead + len(c.changes[i].ID) + len(c.changes[i].Old) + len(c.changes[i].New))
	}
	return nil
}

// checkRetained fails if a cursor has found that its changes were discarded. It prefers the oracle's explanation.
func (r *Reader) checkRetained(ctx context.Context) error {
	err := r.catalogs.err
	for _, c := range r.cursors {
		if errors.Is(c.err, ErrDiscarded) {
			err = c.err
		}
	}
	if !errors.Is(err, ErrDiscarded) {
		return nil
	}
	if _ = r.lease.Flush(ctx); r.lease.ctx.Err() != nil {
		return errors.Join(context.Cause(r.lease.ctx), ErrDiscarded)
	}
	return err
}

// account updates the memory reservation, the target and the lease's report after a poll.
func (r *Reader) account(ctx context.Context) error {
	bytes, newest, heldBack := int64(0), hlc.Timestamp(0), ""
	lags := func(t hlc.Timestamp) bool { return r.target.Sub(t) > heldBackAfter }
	if history := &r.catalogs; len(history.changes) > 0 {
		newest = history.changes[len(history.changes)-1].Timestamp
	} else if history.err != nil {
		heldBack = fmt.Sprintf("the oracle: %v", history.err)
	}
	for _, c := range r.cursors {
		switch bytes += c.bytes; {
		case len(c.changes) > 0:
			newest = max(newest, c.changes[len(c.changes)-1].Timestamp)
		case c.err != nil:
			heldBack = fmt.Sprintf("partition %d: %v", c.id, c.err)
		case !c.blocker.IsZero() && lags(c.after):
			heldBack = fmt.Sprintf("transaction %s in partition %d", c.blocker, c.id)
		}
	}
	if newest != 0 {
		r.target = max(r.target, newest)
		r.pause.Reset()
	}
	r.lease.setHeldBack(heldBack)
	return r.held.Set(ctx, bytes)
}

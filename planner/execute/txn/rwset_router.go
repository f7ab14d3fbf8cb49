package txn

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// rwsetRouter routes a transaction's read set, and its writes if write is true, to the partitions that currently
// store the objects. It works in rounds, with one routing.Tracker per table.
type rwsetRouter struct {
	mgr    *Manager
	stats  *routing.Stats
	buffer *Buffer
	write  bool
	ranges []*rwset.TrackedRange

	tables   []*tableRouter
	wait     routing.Backoff
	round    int
	awaited  int
	assigned []object.ID // ids given a temporary location so that their absence can be checked
	// stoppedAt lists the partitions whose rejections have ended a round before all participants were asked.
	stoppedAt []object.PartitionID
}

// tableRouter holds a rwsetRouter's objects of one table. objects[i] corresponds to items[i].
type tableRouter struct {
	routing.Tracker
	objects []*rwset.TrackedObject
}

// newRouter returns a rwsetRouter for the given objects and ranges.
func (buf *Buffer) newRouter(ctx context.Context, stats *routing.Stats, objects []*rwset.TrackedObject, ranges []*rwset.TrackedRange, write bool) (*rwsetRouter, error) {
	p := &rwsetRouter{mgr: buf.mgr, stats: stats, buffer: buf, write: write, ranges: ranges}
	p.wait = buf.mgr.router.NewBackoff()
	byTable := make(map[object.TableID]*tableRouter)
	for i, o := range objects {
		if err := interrupt.Poll(ctx, i); err != nil {
			return nil, err
		}
		b := byTable[o.ID.Table()]
		if b == nil {
			b = &tableRouter{}
			byTable[o.ID.Table()] = b
			p.tables = append(p.tables, b)
		}
		b.objects = append(b.objects, o)
	}
	for _, b := range p.tables {
		if err := b.Begin(ctx, buf.mgr.router, stats, nil, buf.state.Set.Table(b.objects[0].ID.Table()), nil); err != nil {
			return nil, err
		}
		if err := b.MakeItems(ctx, len(b.objects)); err != nil {
			return nil, err
		}
		for i, o := range b.objects {
			if err := interrupt.Poll(ctx, i); err != nil {
				return nil, err
			}
			b.Items[i] = routing.Item{Target: command.Target{ID: o.ID}, Rank: i}
			b.initLocation(buf.mgr.deps.Directory, &b.Items[i], o)
		}
	}
	return p, nil
}

// initLocation starts with the location at which the object was read, unless the cache has a newer one.
func (b *tableRouter) initLocation(cache routing.Directory, it *routing.Item, o *rwset.TrackedObject) {
	switch l, ok := cache.Lookup(it.ID); {
	case ok && l.Partition != 0 && l.Version >= o.Version:
		it.SetLocation(l.Location, plan.FromCache, l.Arriving)
	case o.Version != 0:
		it.SetLocation(o.Location, plan.FromCache, o.Arriving)
		it.NeedsConfirm = o.InDoubt
	case !b.Table.Placement.Static:
		it.NeedsConfirm = true // it had no location when it was read
	}
}

// place locates all objects. If an object did not exist when it was read and still has no location, it counts as
// unchanged. At commit, however, a missing object is assigned a location, so that the transaction can write it or
// prevent others from creating it concurrently.
func (p *rwsetRouter) place(ctx context.Context) error {
	for _, b := range p.tables {
		if p.write && !b.Table.Placement.Static {
			if err := p.assign(ctx, b); err != nil {
				return err
			}
		}
		if err := b.Locate(ctx); err != nil {
			return p.failed(err)
		}
		for i := range b.Items {
			if o := b.objects[i]; b.Items[i].NoLocation && (o.Revision != 0 || p.write) {
				return p.buffer.FailWithConflict(&command.Conflict{ID: o.ID, Table: b.Table.ID})
			}
		}
	}
	return nil
}

// assign gives locations to objects that did not exist when they were read.
func (p *rwsetRouter) assign(ctx context.Context, b *tableRouter) error {
	at, rejected, err := b.Assign(ctx, p.buffer.catalogs.OwnedTable(b.Table.ID), func(int) ([]catalog.LocationAssignment, []int, error) { return b.assignments() })
	p.wait.ShouldWait = p.wait.ShouldWait || rejected
	for _, i := range at {
		if b.objects[i].Kind != command.EffectPut {
			p.assigned = append(p.assigned, b.Items[i].ID)
		}
	}
	return p.failed(err)
}

// assignments returns locations for the items that did not exist when they were read and have no location, together
// with their indexes. It keeps the policy's original choice if that partition may still receive the object.
func (b *tableRouter) assignments() (out []catalog.LocationAssignment, at []int, err error) {
	for i := range b.Items {
		it, o := &b.Items[i], b.objects[i]
		if o.Revision != 0 || it.Partition != 0 && !it.NeedsConfirm {
			continue
		}
		a, err := routing.Reassignment(b.Catalog, b.Table, o.ID, o)
		if err != nil {
			return nil, nil, err
		}
		out, at = append(out, a), append(at, i)
	}
	return out, at, nil
}

// failed fails the transaction if err is ErrReplan, which means that a table was altered. It returns other errors
// unchanged.
func (p *rwsetRouter) failed(err error) error {
	if err == routing.ErrReplan {
		return p.buffer.state.Fail(txnstate.ErrTableChanged(p.tables[0].Table.Name))
	}
	return err
}

// buildParts builds the request for each participating partition in this round.
func (p *rwsetRouter) buildParts(ctx context.Context) ([]command.ParticipantPart, error) {
	parts := p.buffer.state.Set.Parts(p.ranges)
	for _, b := range p.tables {
		for i := range b.Items {
			if err := interrupt.Poll(ctx, i); err != nil {
				return nil, err
			}
			it, o := &b.Items[i], b.objects[i]
			if it.NoLocation {
				continue
			}
			t := it.Target
			// The partition must verify a cached location. That of a new object only needs a directory entry.
			t.MaybeStale = it.From == plan.FromCache
			if p.write && o.Revision == 0 && o.Kind == command.EffectPut {
				t.MaybeStale = b.MayLackEntry(i)
			}
			parts.Add(it.Partition, p.buffer.state.Effect(o, t, p.write))
		}
	}
	return parts.Build(), nil
}

// processVotes handles the partitions' votes. done is true if all are yes. If done is false and there is no error,
// another round is needed.
func (p *rwsetRouter) processVotes(ctx context.Context, parts []command.ParticipantPart, votes []*command.Vote) (done bool, err error) {
	if len(votes) != len(parts) {
		return false, fmt.Errorf("txn: got %d votes for %d parts", len(votes), len(parts))
	}
	done = true
	others, waits := false, true // waits: every rejection is a wait for an operation in flight
	for i, v := range votes {
		switch {
		case v.Yes():
			continue
		case rejectedFor(v, command.Aborted):
			done = false // usually caused by another partition's vote
			continue
		case v.Rejection == nil && v.Conflict != nil:
			return false, p.buffer.errVoteConflict(v.Conflict)
		case v.Rejection == nil:
			return false, p.buffer.state.Fail(v.Err)
		}
		done, others = false, true
		waits = waits && v.Rejection.Reason == command.NotArrived
		if err := p.handleRejection(ctx, &parts[i], v); err != nil {
			return false, err
		}
	}
	if done {
		p.rememberLocations()
		return true, nil
	}
	if err := p.installMissing(ctx, parts, votes); err != nil {
		return false, err
	}
	p.wait.ShouldWait = p.wait.ShouldWait || !others
	p.stats.RecordRetry()
	if p.advanced(parts, votes) && p.wait.Retry(ctx, retry.Progress) {
		p.wait.ShouldWait = false
		return false, context.Cause(ctx)
	}
	// A large part reveals the redirects of only one command in each round. And the second commit phase of a large
	// transaction may take a minute.
	if p.takeProgress() || others && waits {
		return false, p.wait.Next(ctx, retry.Progress, "it is waiting for an object")
	}
	if p.awaitsSplit() {
		return false, p.wait.Pause(ctx, "it is being split")
	}
	p.round++
	if !p.wait.Retry(ctx, retry.Doubtful) {
		return false, p.buffer.state.Fail(routing.ErrCannotLocate("an object of the transaction"))
	}
	if p.round > 3 {
		p.wait.ShouldWait = true
	}
	return false, p.wait.Sleep(ctx)
}

func rejectedFor(v *command.Vote, reason command.RejectionReason) bool {
	return v.Rejection != nil && v.Rejection.Reason == reason
}

// advanced reports whether a round has stopped at a partition that had not stopped one before. A commit that prepares
// its participants in order learns of only one rejection in each round, so it may need a round for each of them.
func (p *rwsetRouter) advanced(parts []command.ParticipantPart, votes []*command.Vote) bool {
	if !slices.ContainsFunc(votes, func(v *command.Vote) bool { return rejectedFor(v, command.Aborted) }) {
		return false
	}
	before := len(p.stoppedAt)
	for i, v := range votes {
		if !v.Yes() && !rejectedFor(v, command.Aborted) && !slices.Contains(p.stoppedAt, parts[i].Partition) {
			p.stoppedAt = append(p.stoppedAt, parts[i].Partition)
		}
	}
	return len(p.stoppedAt) > before
}

// installMissing sends descriptors to the participants that lack one. The participants that were not asked probably
// lack it too, so they also get theirs.
func (p *rwsetRouter) installMissing(ctx context.Context, parts []command.ParticipantPart, votes []*command.Vote) error {
	if !slices.ContainsFunc(votes, func(v *command.Vote) bool { return rejectedFor(v, command.SchemaNew) }) {
		return nil
	}
	errs := make([]error, len(parts))
	var installing sync.WaitGroup
	slots := make(chan struct{}, p.mgr.cfg.Parallelism)
	for i, v := range votes {
		if !rejectedFor(v, command.SchemaNew) && !rejectedFor(v, command.Aborted) {
			continue
		}
		slots <- struct{}{}
		installing.Go(func() {
			defer func() { <-slots }()
			defer p.mgr.router.RecoverPanic(&errs[i])
			for _, tv := range parts[i].Part.Tables {
				if t := p.buffer.state.Set.Table(tv.Table); t != nil && errs[i] == nil {
					errs[i] = p.mgr.router.InstallDescriptor(ctx, parts[i].Partition, t)
				}
			}
		})
	}
	installing.Wait()
	return cmp.Or(errs...)
}

// takeProgress is routing.Tracker.TakeProgress for all tables.
func (p *rwsetRouter) takeProgress() (progress bool) {
	for _, b := range p.tables {
		progress = b.TakeProgress() || progress
	}
	return progress
}

// awaitsSplit returns and clears routing.Tracker.AwaitsSplit of all tables.
func (p *rwsetRouter) awaitsSplit() (awaits bool) {
	for _, b := range p.tables {
		awaits = awaits || b.AwaitsSplit
		b.AwaitsSplit = false
	}
	return awaits
}

// rememberLocations stores the objects' locations in the read/write set. An object for which no location was found
// is marked as in doubt, but keeps its intended partition. If the transaction has written the object or is about to,
// later reads need that partition, which returns the object from the overlay of buffered writes.
func (p *rwsetRouter) rememberLocations() {
	for _, b := range p.tables {
		for i, o := range b.objects {
			if it := &b.Items[i]; it.NoLocation {
				p.buffer.state.Set.MarkInDoubt(o)
			} else {
				p.buffer.state.Set.ConfirmLocation(o, it.Place())
			}
		}
	}
}

// handleRejection handles a partition's rejection. The request has had no effect.
func (p *rwsetRouter) handleRejection(ctx context.Context, s *command.ParticipantPart, v *command.Vote) error {
	switch r := v.Rejection; r.Reason {
	case command.WrongPartition:
		p.handleRedirects(s, r.Objects)
		return nil
	case command.SchemaOld:
		return p.buffer.state.Fail(txnstate.ErrTableChanged(p.name(s)))
	case command.SchemaNew: // see installMissing
		p.wait.ShouldWait = true
		return nil
	case command.LayoutOld:
		return p.mgr.router.AwaitLayout(ctx, r.Layout)
	case command.Expired:
		return routing.ErrExpired()
	case command.LocksLost: // a split or a leadership transfer may only have outdated the grant
		return p.buffer.locks.Verify(ctx)
	case command.Locked, command.RowLocked:
		p.wait.ShouldWait = true
		return nil
	case command.NotArrived:
		p.awaited++
		if p.awaited > routing.MaxArrivalWaits {
			p.awaited = 0
			p.handleRedirects(s, nil)
		}
		p.wait.ShouldWait = true
		return nil
	case command.Busy, command.Cancelled, command.EvaluationStale:
		p.wait.ShouldWait = true
		return nil
	default:
		return fmt.Errorf("txn: partition %d rejected the request with unexpected reason %d", s.Partition, r.Reason)
	}
}

// name returns the table name to use in an error about participant s. It prefers a table whose descriptor version
// has changed.
func (p *rwsetRouter) name(s *command.ParticipantPart) string {
	snap := p.mgr.deps.Catalog.Catalog()
	name := ""
	for _, tv := range s.Part.Tables {
		mine := p.buffer.state.Set.Table(tv.Table)
		if mine == nil {
			continue
		}
		if now := snap.Tables.Get(tv.Table); now == nil || now.Version != tv.Schema {
			return mine.Name
		}
		name = mine.Name
	}
	return name
}

// handleRedirects applies a partition's redirects for objects that it does not own.
func (p *rwsetRouter) handleRedirects(s *command.ParticipantPart, redirects []command.Redirect) {
	p.buffer.state.Set.Learn(redirects)
	// Only the locations change. A move preserves revisions, so the new owner validates the same reads.
	for _, b := range p.tables {
		batch := routing.Batch{Partition: s.Partition}
		for i := range b.Items {
			if !b.Items[i].NoLocation && b.Items[i].Partition == s.Partition {
				batch.Items = append(batch.Items, i)
			}
		}
		mine := redirects
		if len(redirects) > 0 {
			mine = slices.DeleteFunc(slices.Clone(redirects), func(r command.Redirect) bool { return r.ID.Table() != b.Table.ID })
			if len(mine) == 0 {
				continue
			}
		}
		b.HandleRedirects(batch, mine)
	}
}

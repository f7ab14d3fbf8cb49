package execute

import (
	"context"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/footprint"
	"github.com/ssmr/ssmr/planner/plan"
)

// txnRouter routes a transaction's read set, and its writes if write is true, to the partitions that currently
// store the objects. It works in rounds, with one objectRouter per table.
type proposal struct {
	x      *Executor
	f      *facts
	t      *Transaction
	write  bool
	ranges []*footprint.Range

	tables   []*proposed
	wait     waiter
	round    int
	awaited  int
	spared   int         // rounds that do not count towards Config.MaxRounds
	assigned []object.ID // ids given a temporary location so that their absence can be checked
}

// txnTableRouter holds a txnRouter's objects of one table. objects[i] corresponds to items[i].
type proposed struct {
	job
	objects []*footprint.Object
}

// newRouter returns a txnRouter for the given objects and ranges.
func (t *Transaction) propose(ctx context.Context, f *facts, objects []*footprint.Object, ranges []*footprint.Range, write bool) (*proposal, error) {
	p := &proposal{x: t.x, f: f, t: t, write: write, ranges: ranges}
	p.wait = waiter{patience: t.x.cfg.Patience, rand: t.x.cfg.Rand}
	byTable := make(map[object.TableID]*proposed)
	for i, o := range objects {
		if err := look(ctx, i); err != nil {
			return nil, err
		}
		b := byTable[o.ID.Table()]
		if b == nil {
			b = &proposed{}
			byTable[o.ID.Table()] = b
			p.tables = append(p.tables, b)
		}
		b.objects = append(b.objects, o)
	}
	for _, b := range p.tables {
		if err := b.begin(ctx, t.x, f, nil, t.print.Table(b.objects[0].ID.Table()), nil); err != nil {
			return nil, err
		}
		if err := b.makeItems(ctx, len(b.objects)); err != nil {
			return nil, err
		}
		for i, o := range b.objects {
			if err := look(ctx, i); err != nil {
				return nil, err
			}
			b.items[i] = item{Target: command.Target{ID: o.ID}, rank: i}
			b.recall(&b.items[i], o)
		}
	}
	return p, nil
}

// initLocation starts with the location at which the object was read, unless the cache has a newer one.
func (b *proposed) recall(it *item, o *footprint.Object) {
	switch l, ok := b.x.deps.Directory.Lookup(it.ID); {
	case ok && l.Partition != 0 && l.Version >= o.Version:
		it.follow(l.Location, plan.FromCache, l.Arriving)
	case o.Version != 0:
		it.follow(o.Location, plan.FromCache, o.Arriving)
		it.doubt = o.Doubt
	case !b.table.Placement.Static:
		it.doubt = true // it had no location when it was read
	}
}

// place locates all objects. An object that did not exist when it was read, and still has no location, is
// unchanged. At commit such an object is assigned a location, either to write it or to prevent others from creating
// it concurrently.
func (p *proposal) place(ctx context.Context) error {
	for _, b := range p.tables {
		if p.write && !b.table.Placement.Static {
			if err := p.assign(ctx, b); err != nil {
				return err
			}
		}
		if err := b.locate(ctx); err != nil {
			return p.failed(err)
		}
		for i := range b.items {
			if o := b.objects[i]; b.items[i].nowhere && (o.Revision != 0 || p.write) {
				return p.t.conflict(&command.Conflict{ID: o.ID, Table: b.table.ID})
			}
		}
	}
	return nil
}

// assign gives locations to objects that did not exist when they were read.
func (p *proposal) assign(ctx context.Context, b *proposed) error {
	at, refused, err := b.assign(ctx, p.t, func(int) ([]catalog.Assignment, []int, error) { return b.assignments() })
	p.wait.wanted = p.wait.wanted || refused
	for _, i := range at {
		if b.objects[i].Kind != command.EffectPut {
			p.assigned = append(p.assigned, b.items[i].ID)
		}
	}
	return p.failed(err)
}

// assignments returns locations for the items that did not exist when they were read and have no location, together
// with their indexes. It keeps the policy's original choice if that partition may still receive the object.
func (b *proposed) assignments() (out []catalog.Assignment, at []int, err error) {
	for i := range b.items {
		it, o := &b.items[i], b.objects[i]
		if o.Revision != 0 || it.part != 0 && !it.doubt {
			continue
		}
		a, err := reassignment(b.snap, b.table, o.ID, o)
		if err != nil {
			return nil, nil, err
		}
		out, at = append(out, a), append(at, i)
	}
	return out, at, nil
}

// reassignment assigns id to the partition that was chosen for o, or to a substitute if that partition may no
// longer receive it.
func reassignment(snap *catalog.Snapshot, t *catalog.Table, id object.ID, o *footprint.Object) (catalog.Assignment, error) {
	wanted := catalog.Assignment{ID: id, Partition: o.Partition}
	if o.Origin != nil {
		wanted.Origin = *o.Origin
	}
	to := snap.Partition(o.Partition)
	if to != nil && allows(snap, t, to) {
		return wanted, nil
	}
	a, err := shelter(snap, t, id)
	if a.Origin.User = wanted.Origin.User; to != nil && o.Kind == command.EffectPut {
		a.Origin.Reason = fmt.Sprintf("partition %d may not get it any more", to.ID)
	}
	return a, err
}

func allows(snap *catalog.Snapshot, t *catalog.Table, p *catalog.Partition) bool {
	_, ok := snap.Allows(t, p)
	return ok
}

// failed fails the transaction if err is ErrReplan, which means that a table was altered. It returns other errors
// unchanged.
func (p *proposal) failed(err error) error {
	if err == ErrReplan {
		return p.t.fail(errTableChanged(p.tables[0].table.Name))
	}
	return err
}

// buildParts builds the request for each participating partition in this round.
func (p *proposal) shares(ctx context.Context) ([]command.Share, error) {
	parts := p.t.print.Parts(p.ranges)
	for _, b := range p.tables {
		for i := range b.items {
			if err := look(ctx, i); err != nil {
				return nil, err
			}
			it, o := &b.items[i], b.objects[i]
			if it.nowhere {
				continue
			}
			t := it.Target
			// A cached location must be verified by the partition, unless the transaction creates the object.
			t.Unsure = it.from == plan.FromCache && !(p.write && o.Revision == 0 && o.Kind == command.EffectPut)
			parts.Add(it.part, o.Effect(t, p.write))
		}
	}
	return parts.Shares(), nil
}

// processVotes handles the partitions' votes. done is true if all are yes. If done is false and there is no error,
// another round is needed.
func (p *proposal) take(ctx context.Context, shares []command.Share, votes []*command.Vote) (done bool, err error) {
	if len(votes) != len(shares) {
		return false, internalError("got %d votes for %d parts", len(votes), len(shares))
	}
	done = true
	others, waits := false, true // waits: every rejection is a wait for an operation in flight
	for i, v := range votes {
		switch {
		case v.Yes():
			continue
		case v.Refusal != nil && v.Refusal.Reason == command.Aborted:
			done = false // usually caused by another partition's vote
			continue
		case v.Refusal == nil && v.Conflict != nil:
			return false, p.t.conflict(v.Conflict)
		case v.Refusal == nil:
			return false, p.t.fail(v.Err)
		}
		done, others = false, true
		waits = waits && v.Refusal.Reason == command.Awaited
		if err := p.refused(ctx, &shares[i], v); err != nil {
			return false, err
		}
	}
	if done {
		p.remember()
		return true, nil
	}
	p.wait.wanted = p.wait.wanted || !others
	p.f.retried()
	if others && waits && p.spared < maxSpared*p.x.cfg.MaxRounds { // the second commit phase of a large transaction may take a minute
		p.spared++
		return false, p.wait.pause(ctx, "it is waiting for an object")
	}
	if p.round++; p.round > p.x.cfg.MaxRounds {
		return false, p.t.fail(errChased("an object of the transaction"))
	}
	if p.round > 3 {
		p.wait.wanted = true
	}
	return false, p.wait.pause(ctx, "it is waiting for an object")
}

// rememberLocations stores the objects' locations in the read/write set. An object without a location keeps its
// intended one, marked as unconfirmed. The transaction has written it or is about to, so some partition must be
// able to return it.
func (p *proposal) remember() {
	for _, b := range p.tables {
		for i, o := range b.objects {
			if it := &b.items[i]; it.nowhere {
				p.t.print.Doubt(o)
			} else {
				p.t.print.Found(o, it.place())
			}
		}
	}
}

// handleRejection handles a partition's rejection. The request has had no effect.
func (p *proposal) refused(ctx context.Context, s *command.Share, v *command.Vote) error {
	switch r := v.Refusal; r.Reason {
	case command.Elsewhere:
		p.elsewhere(s, r.Objects)
		return nil
	case command.SchemaOld:
		return p.t.fail(errTableChanged(p.name(s)))
	case command.SchemaNew:
		for _, tv := range s.Part.Tables {
			if t := p.t.print.Table(tv.Table); t != nil {
				if err := p.x.install(ctx, s.Partition, t); err != nil {
					return err
				}
			}
		}
		p.wait.wanted = true
		return nil
	case command.Expired:
		return errExpired()
	case command.Unlocked:
		return p.t.LocksLost()
	case command.Locked, command.RowLocked:
		p.wait.wanted = true
		return nil
	case command.Awaited:
		if p.awaited++; p.awaited > awaits {
			p.awaited = 0
			p.elsewhere(s, nil)
		}
		p.wait.wanted = true
		return nil
	case command.Busy, command.Withdrawn, command.Outdated:
		p.wait.wanted = true
		return nil
	default:
		return internalError("partition %d rejected the request with unexpected reason %d", s.Partition, r.Reason)
	}
}

// name returns a table name for an error about a part, preferring a table whose version has changed.
func (p *proposal) name(s *command.Share) string {
	snap := p.x.deps.Catalog.Catalog()
	name := ""
	for _, tv := range s.Part.Tables {
		mine := p.t.print.Table(tv.Table)
		if mine == nil {
			continue
		}
		if now := snap.Tables[tv.Table]; now == nil || now.Version != tv.Schema {
			return mine.Name
		}
		name = mine.Name
	}
	return name
}

// handleRedirects applies a partition's redirects for objects that it does not own.
func (p *proposal) elsewhere(s *command.Share, redirects []command.Redirect) {
	p.t.learn(redirects)
	for _, b := range p.tables {
		g := group{part: s.Partition}
		for i := range b.items {
			if !b.items[i].nowhere && b.items[i].part == s.Partition {
				g.at = append(g.at, i)
			}
		}
		mine := redirects
		if len(redirects) > 0 {
			mine = slices.DeleteFunc(slices.Clone(redirects), func(r command.Redirect) bool { return r.ID.Table() != b.table.ID })
			if len(mine) == 0 {
				continue
			}
		}
		b.elsewhere(g, mine)
	}
}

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

// proposal is what a transaction has read, and with write what it has written, on its
// way to where the objects live now. It goes in rounds as a job does, with a job for
// each table.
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
	spared   int         // rounds that do not count
	assigned []object.ID // ids that were given a location so that their absence can be checked
}

// proposed is a proposal's objects of one table; objects[i] goes with job.items[i].
type proposed struct {
	job
	objects []*footprint.Object
}

// propose makes a proposal of these objects and ranges.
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

// recall begins with where an object was when it was read, unless the cache knows
// better.
func (b *proposed) recall(it *item, o *footprint.Object) {
	switch l, ok := b.x.deps.Directory.Lookup(it.ID); {
	case ok && l.Partition != 0 && l.Version >= o.Version:
		it.follow(l.Location, plan.FromCache, l.Arriving)
	case o.Version != 0:
		it.follow(o.Location, plan.FromCache, o.Arriving)
		it.doubt = o.Doubt
	case !b.table.Placement.Static:
		it.doubt = true // it lived nowhere
	}
}

// place finds out where all objects live. An object that lives nowhere, and did not
// exist when it was read, is as it was; to write, or to keep others from creating it
// while others are written, it is given a location.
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

// assignments are where the items (by index) are to be that did not exist when they were
// read, and live nowhere: where the policy wanted them when they were created, as long as
// they may be there.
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

// reassignment puts an id where an object was to be, as long as it may be there.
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

// failed is the error of a proposal whose tables have changed, or err itself.
func (p *proposal) failed(err error) error {
	if err == ErrReplan {
		return p.t.fail(errTableChanged(p.tables[0].table.Name))
	}
	return err
}

// shares makes the parts of this round.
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
			// Who creates it says so; of any other the partition has to be sure.
			t.Unsure = it.from == plan.FromCache && !(p.write && o.Revision == 0 && o.Kind == command.EffectPut)
			parts.Add(it.part, o.Effect(t, p.write))
		}
	}
	return parts.Shares(), nil
}

// take goes through the votes on the parts. done says that all are yes; otherwise,
// without an error, there is to be another round.
func (p *proposal) take(ctx context.Context, shares []command.Share, votes []*command.Vote) (done bool, err error) {
	if len(votes) != len(shares) {
		return false, internalError("%d votes on %d parts", len(votes), len(shares))
	}
	done = true
	others, waits := false, true // waits: all who refuse it wait for what is under way there
	for i, v := range votes {
		switch {
		case v.Yes():
			continue
		case v.Refusal != nil && v.Refusal.Reason == command.Aborted:
			done = false // because of another one's vote, as a rule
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
	if others && waits && p.spared < maxSpared*p.x.cfg.MaxRounds { // a large transaction may take a minute to be concluded
		p.spared++
		return false, p.wait.pause(ctx, "it waits for an object")
	}
	if p.round++; p.round > p.x.cfg.MaxRounds {
		return false, p.t.fail(errChased("an object of the transaction"))
	}
	if p.round > 3 {
		p.wait.wanted = true
	}
	return false, p.wait.pause(ctx, "it waits for an object")
}

// remember keeps where the objects were found. One that lives nowhere stays where it was
// to be, in doubt: the transaction has written it, or is about to, and some partition has
// to show it then.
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

// refused deals with a refusal: nothing took effect.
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
		return internalError("partition %d refuses for reason %d", s.Partition, r.Reason)
	}
}

// name names a table of a share, in an error.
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

// elsewhere takes what a partition said of objects that it does not own.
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

package txn

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// Statements write only the originals of a reference table's objects. The commit repeats those writes in every partition.

// prepareCopies finds the changes to reference tables among the objects of a commit, and checks the tables' sizes.
func (c *committer) prepareCopies(ctx context.Context, objects []*rwset.TrackedObject) error {
	set := c.state.Set
	var changes map[object.TableID]*sizeChange
	for t := range set.Tables() {
		if t.Placement.Replicated && set.Wrote(t.ID) {
			if changes == nil {
				changes = make(map[object.TableID]*sizeChange)
			}
			changes[t.ID] = &sizeChange{}
		}
	}
	if changes == nil {
		return nil
	}
	for _, o := range objects {
		if change := changes[o.ID.Table()]; change != nil && (o.Kind == command.EffectPut || o.Kind == command.EffectDelete && o.Revision != 0) {
			change.add(o)
			c.originals = append(c.originals, o)
		}
	}
	for id, change := range changes {
		t := set.Table(id)
		if !set.UseTable(t.CopyTable()) {
			return c.state.Fail(txnstate.ErrTableChanged(t.Name))
		}
		if t.IndexEntries || c.opts.UnlimitedReference {
			continue
		}
		if err := c.checkLimits(ctx, t, change); errors.Is(err, routing.ErrReplan) {
			return c.state.Fail(txnstate.ErrTableChanged(t.Name))
		} else if err != nil {
			return err
		}
	}
	return nil
}

// attachCopies adds the writes to all copies to the parts of a commit, and thus makes every partition a participant. A
// partition rejects its part if the participants lack a partition that has been split off it.
func (c *committer) attachCopies(ctx context.Context, parts []command.ParticipantPart) ([]command.ParticipantPart, error) {
	if len(c.originals) == 0 && c.locks.LockedLayout() == 0 {
		return parts, nil
	}
	for i := range parts { // a redirect may name a partition before the catalog does
		if err := c.mgr.router.AwaitLayout(ctx, parts[i].Partition); err != nil {
			return nil, err
		}
	}
	snap := c.mgr.deps.Catalog.Catalog()
	if c.locks.LockedLayout() != 0 && c.locks.LockedLayout() != snap.Layout() {
		return nil, c.state.Fail(pgerror.New(pgerror.SerializationFailure, "could not serialize access due to the addition of a partition").
			WithDetail("The transaction has deleted or locked rows of a replicated table, and has not locked the new partition's copy.").WithHint(txnstate.RetryHint))
	}
	if len(c.originals) == 0 {
		return parts, nil
	}
	bytes := int64(0)
	for _, o := range c.originals {
		bytes += EffectBytes + int64(len(o.ID))
	}
	if err := c.memory.ChargeWith(ctx, bytes*int64(len(snap.Partitions))); err != nil {
		return nil, err
	}
	for n := range snap.Partitions {
		p := snap.Partitions[n].ID
		i := slices.IndexFunc(parts, func(s command.ParticipantPart) bool { return s.Partition == p })
		if i < 0 {
			i = len(parts)
			parts = append(parts, command.ParticipantPart{Partition: p})
		}
		if err := c.addCopies(ctx, &parts[i].Part, p); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(parts, func(a, b command.ParticipantPart) int { return cmp.Compare(a.Partition, b.Partition) })
	return parts, nil
}

// addCopies adds the writes to the copies in partition p. They need no validation of their own, even if the transaction
// has read a copy, because a copy changes only together with its original.
func (c *committer) addCopies(ctx context.Context, part *command.TransactionPart, p object.PartitionID) error {
	set := c.state.Set
	part.Effects = slices.DeleteFunc(part.Effects, func(e command.Effect) bool {
		if !e.ID.Table().HoldsCopies() {
			return false
		}
		_, written := set.OwnWrite(e.ID.Original())
		return written
	})
	part.Effects = slices.Grow(part.Effects, len(c.originals))
	for i, o := range c.originals {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		e := command.Effect{Target: command.Target{ID: o.ID.CopyIn(p)}, Kind: o.Kind, Revision: object.AnyRevision}
		if o.Kind == command.EffectPut {
			e.Row = o.Row
		}
		part.Effects = append(part.Effects, e)
		if version := (command.TableVersion{Table: e.ID.Table(), Schema: set.Table(o.ID.Table()).Version}); !slices.Contains(part.Tables, version) {
			part.Tables = append(part.Tables, version)
		}
	}
	return nil
}

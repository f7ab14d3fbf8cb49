package constraint

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file finds the writes that may separate a row from the parent of a colocated key. See "Colocated foreign keys" in
// ../DESIGN.md.

// watchedKey is a colocated key whose rows a write may separate from their parents without a check of the key.
type watchedKey struct {
	catalog.ReferencingKey
	fromParent bool // the write is to the parent table
	unchecked  bool // triggers are disabled
}

// columns returns the key's columns in the written table.
func (w *watchedKey) columns() []int {
	if w.fromParent {
		return w.Key.ParentColumns
	}
	return w.Key.Columns
}

// ChecksKeys reports whether new rows must be passed to CheckInserted. c may be nil.
func (c *Set) ChecksKeys() bool { return c != nil && len(c.Keys)+len(c.watched)+len(c.adopted) > 0 }

// watchColocatedKeys records the separations that no foreign key check will reveal.
func (ce *Enforcer) watchColocatedKeys(ctx context.Context, c *Set, changes []RowChange) error {
	for _, w := range c.watched {
		for i, change := range changes {
			if err := interrupt.Poll(ctx, i); err != nil {
				return err
			}
			if w.fromParent { // losing a key is to a parent what gaining one is to a child
				change.Old, change.New = change.New, change.Old
			}
			switch values, whole := valuesOf(change.New, w.columns()); {
			case !whole:
			case !change.hadValues(w.columns(), values):
				if w.unchecked {
					ce.Tx.Separations.Assume(w.ReferencingKey)
				}
			case !SameGroup(GroupValues(c.Table, change.Old), GroupValues(c.Table, change.New)):
				key := scans.ForeignKeyValue{Values: values, FromParent: w.fromParent, Group: GroupValues(c.Table, change.New)}
				if err := ce.noteSeparation(ctx, w.ReferencingKey, key); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// watchedGroup returns the scans.ForeignKeyValue.Group for a row of t, which is the child or the parent table of k.
func watchedGroup(t *catalog.Table, k *catalog.ForeignKey, row []datum.Datum) []datum.Datum {
	if !k.Colocated || !t.Grouped() || row == nil {
		return nil
	}
	return GroupValues(t, row)
}

// watchedReference is ReferenceOf, with the row's placement group if k is colocated.
func watchedReference(t *catalog.Table, k *catalog.ForeignKey, c RowChange) scans.ForeignKeyValue {
	key := ReferenceOf(c, k)
	key.Group = watchedGroup(t, k, c.New)
	return key
}

func (ce *Enforcer) noteSeparation(ctx context.Context, r catalog.ReferencingKey, key scans.ForeignKeyValue) error {
	c, err := SeparationOf(ctx, r.Table, key)
	if err == nil {
		ce.Tx.Separations.Note(r, c, ce.writer.DeferredChecker)
	}
	return err
}

// SeparationOf encodes a value of a foreign key of t, which must have a Group.
func SeparationOf(ctx context.Context, t *catalog.Table, key scans.ForeignKeyValue) (deferred.Separation, error) {
	tuple, err := datum.AppendTupleCancelable(ctx, nil, key.Values)
	if err != nil {
		return deferred.Separation{}, interrupt.Cause(ctx, err)
	}
	group, err := plan.PlacementGroupID(t, key.Group)
	return deferred.Separation{Values: string(tuple), FromParent: key.FromParent, Group: group}, err
}

// decodeGroup is the inverse of plan.PlacementGroupID. It returns nil if id is not a placement group of t, as after a rewrite.
func decodeGroup(t *catalog.Table, id object.ID) ([]datum.Datum, error) {
	if id == "" || id.Table() != t.Placement.Group.ID {
		return nil, nil
	}
	return datum.DecodeKey([]byte(id.Key()), t.KeyTypes()[:t.Placement.Group.Columns])
}

// AnySeparated reports whether one of a batch of separations has rows in the latest state, and no parent in the same placement group.
// It takes no locks.
func (ce *Enforcer) AnySeparated(ctx context.Context, r catalog.ReferencingKey, list []deferred.Separation) (bool, error) {
	p, err := ce.scanner.NewParentKeyResolver(r.Table, r.Key)
	if err != nil {
		return false, err
	}
	if p == nil || !r.Table.CanColocate(r.Key, p.Table) { // the catalog is newer than r.Table
		return false, routing.ErrReplan
	}
	keys, ids := make([]removedParentKey, len(list)), make([]object.ID, len(list))
	for i, c := range list {
		key := &keys[i]
		key.neverExisted = !c.FromParent
		if key.old, err = datum.DecodeTupleCancelable(ctx, []byte(c.Values), nil); err != nil {
			return false, interrupt.Cause(ctx, err)
		}
		if key.group, err = decodeGroup(r.Table, c.Group); err != nil || key.group == nil {
			return true, err
		}
		if ids[i], err = p.ID(key.value()); err != nil {
			return false, err
		}
	}
	parents, err := ce.scanner.ReadHeldParents(ctx, p, slices.DeleteFunc(slices.Clone(ids), func(id object.ID) bool { return id == "" }))
	if err != nil {
		return false, err
	}
	apart := make(map[deferred.Separation][]removedParentKey) // by kind and placement group
	for i, c := range list {
		if parent := parents[ids[i]]; parent == nil || !SameGroup(keys[i].group, p.GroupOf(parent)) {
			c.Values = ""
			apart[c] = append(apart[c], keys[i])
		}
	}
	for _, some := range apart {
		for b := range ce.keyBatches(p.Table, r, some) {
			search, err := b.searchInGroup(ctx)
			if err != nil {
				return false, err
			}
			if found, err := ce.findsRow(ctx, search, b.params()); found || err != nil {
				return found, err
			}
		}
	}
	return false, nil
}

// searchInGroup returns a scan of the child rows in the placement group of the batch's first key.
func (b keyBatch) searchInGroup(ctx context.Context) (*plan.Scan, error) {
	where, err := b.condition(ctx, false)
	if err == nil {
		where, err = inGroupOf(where, b.Table, b.keys[0].group)
	}
	if err != nil {
		return nil, err
	}
	return searchFor(ctx, b.Table, where)
}

// staysInGroup reports whether a colocated key shows that searchInGroup finds all child rows of a batch.
func (ce *Enforcer) staysInGroup(b keyBatch) bool {
	first := &b.keys[0]
	if first.neverExisted || !b.Key.RoutesSearches() || b.Table.Fenced || ce.Tx.ChangesSchema() ||
		slices.ContainsFunc(b.keys, func(k removedParentKey) bool { return k.group == nil }) {
		return false
	}
	group, err := plan.PlacementGroupID(b.Table, first.group)
	return err == nil && ce.Tx.WroteOnlyIn(group, b.Table, b.parent) &&
		!slices.ContainsFunc(b.keys, func(k removedParentKey) bool { return !SameGroup(k.group, first.group) })
}

package scans

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// inJoinedGroup resolves an access within its plan.JoinedGroup. If confined is false, the caller must resolve the access as
// if it had none.
func (sc *Scanner) inJoinedGroup(ctx context.Context, a *plan.Access) (o plan.ResolvedKeys, confined bool, err error) {
	key := a.JoinedGroup.ColocatedKey
	if !sc.seesRowsWithParents() {
		return o, false, nil
	}
	group, err := sc.groupOfAnchor(ctx, a.JoinedGroup.Anchor)
	if group == "" || err != nil || key != 0 && !sc.mayRelyOnColocatedKey(a.Table, key, group) {
		return o, false, err
	}
	if a.Entries != nil {
		return sc.hintedKeysIn(a, group)
	}
	o = a.ResolveInGroup(&sc.Env, group)
	o.ColocatedKey = key
	return o, true, nil
}

// hintedKeysIn is inJoinedGroup for an access by the declared primary key. It needs neither hints nor the global index.
func (sc *Scanner) hintedKeysIn(a *plan.Access, group object.ID) (o plan.ResolvedKeys, confined bool, err error) {
	keys, err := a.Entries.Resolve(&sc.Env)
	if err != nil {
		return o, false, err
	}
	l := idLookup{sc, a.Table, a.Index}
	for i, key := range keys.IDs {
		if keys.IDs[i] = l.rowIn(group, key); keys.IDs[i] == "" {
			return o, false, nil
		}
	}
	return plan.ResolvedKeys{IDs: keys.IDs}, true, nil
}

// seesRowsWithParents reports whether each row of a following table is in its parent's placement group in the state that the
// statement reads.
func (sc *Scanner) seesRowsWithParents() bool {
	snapshot := sc.Tx.Snapshot()
	altered := func(t *catalog.Table) bool { return t.Fenced || snapshot != nil && snapshot.Predates(t) }
	return !sc.Tx.ChangesSchema() && !sc.Tx.HasStrays() && !slices.ContainsFunc(sc.Plan.Tables, altered)
}

// groupOfAnchor returns the directory ID of the placement group that a plan.JoinedGroup names, or "" if it is unknown. It
// ignores errors in expressions, because the scan of the anchor's table has the same ones.
func (sc *Scanner) groupOfAnchor(ctx context.Context, anchor *plan.Access) (object.ID, error) {
	if anchor.ParentKeys != nil {
		if group := sc.knownGroupOfParents(anchor); group != "" {
			return group, nil
		}
		p, keys := sc.parentKeys(anchor)
		group, err := sc.groupOfParents(ctx, anchor, p, keys)
		sc.rememberGroupOfParents(anchor, group)
		return group, err
	}
	if first, err := sc.firstNamedObject(anchor); first != "" && err == nil {
		return anchor.Table.DirectoryID(first), nil
	}
	return "", nil
}

// firstNamedObject returns the lowest ID that the key conditions of an access allow, or "" if they allow none.
func (sc *Scanner) firstNamedObject(a *plan.Access) (object.ID, error) {
	named, err := a.Resolve(&sc.Env)
	switch {
	case len(named.Spans) > 0:
		return named.Spans[0].Start, err
	case len(named.IDs) > 0:
		return named.IDs[0], err
	}
	return "", err
}

// readsNamedGroups reports whether the statement has several reads, each of which is confined to one placement
// group or to a reference table. These are almost always the same placement group.
func (sc *Scanner) readsNamedGroups() bool {
	p := sc.Plan.ExecutedPlan()
	hasGroupColumns := func(t *catalog.Table) bool { return t.Placement.Group.Columns > 0 }
	if !slices.ContainsFunc(sc.Plan.Tables, hasGroupColumns) || !p.HasMultipleReads() {
		return false
	}
	accesses := p.Accesses()
	return slices.ContainsFunc(accesses, (*plan.Access).InOneGroup) &&
		!slices.ContainsFunc(accesses, func(a *plan.Access) bool { return !a.InOneGroup() && !a.Table.Placement.Replicated })
}

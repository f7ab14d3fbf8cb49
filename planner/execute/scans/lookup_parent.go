package scans

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// maxParentKeys limits the parents whose placement groups a scan looks up. With more, it asks all partitions.
const maxParentKeys = 1024

// maxNamedGroups limits the placement groups to which a scan is narrowed. A partition compares each index entry with each of them.
const maxNamedGroups = 64

// childrenOf resolves an access that fixes a followed or colocated key (plan.Access.ParentKeys). If the parents are in one
// placement group, or their keys name a few, it returns the table's key ranges in those. Otherwise it returns the whole table.
func (sc *Scanner) childrenOf(ctx context.Context, a *plan.Access) (plan.ResolvedKeys, error) {
	if a.ColocatedKey != 0 && sc.attempt.access == a && sc.attempt.locks && sc.Tx.Wrote(a.Table) {
		return plan.ResolvedKeys{}, errNotAtHome // an uncommitted child does not show where its parent is
	}
	if group := sc.knownGroupOfParents(a); group != "" {
		return sc.childrenIn(a, group)
	}
	p, keys := sc.parentKeys(a)
	if len(keys) > 1 && a.ColocatedKey == 0 && p.keyContainsGroup() {
		if groups := groupsOf(p.LookupTable, keys); len(groups) > 1 && len(groups) <= maxNamedGroups {
			return a.ResolveInGroups(&sc.Env, groups), nil
		}
	}
	group, err := sc.groupOfParents(ctx, a, p, keys)
	if err != nil {
		return plan.ResolvedKeys{}, err
	}
	sc.rememberGroupOfParents(a, group)
	return sc.childrenIn(a, group)
}

// parentGroup is the placement group of the parents that some values of a foreign key name.
type parentGroup struct {
	key    object.OID
	values []object.ID // a result of plan.Access.ParentKeys
	group  object.ID
}

// namedParents returns the parents that an access names, without their placement group.
func (sc *Scanner) namedParents(a *plan.Access) parentGroup {
	named, _ := a.ParentKeys.Resolve(&sc.Env) // see parentKeys
	return parentGroup{key: cmp.Or(a.ColocatedKey, a.Table.Placement.Follow), values: named.IDs}
}

// knownGroupOfParents returns the result of groupOfParents if a program has already found it for the same parents, and otherwise "".
// All tables of a tenant's query usually name one parent, and a program reads a single state.
func (sc *Scanner) knownGroupOfParents(a *plan.Access) object.ID {
	if sc.local == nil || sc.local.tenant.group == "" {
		return ""
	}
	if known, named := &sc.local.tenant, sc.namedParents(a); known.key == named.key && slices.Equal(known.values, named.values) {
		return known.group
	}
	return ""
}

func (sc *Scanner) rememberGroupOfParents(a *plan.Access, group object.ID) {
	if sc.local != nil && sc.local.tenant.group == "" {
		sc.local.tenant = sc.namedParents(a)
		sc.local.tenant.group = group
	}
}

// childrenIn is childrenOf for a result of groupOfParents.
func (sc *Scanner) childrenIn(a *plan.Access, group object.ID) (plan.ResolvedKeys, error) {
	if group == "" || a.ColocatedKey != 0 && !sc.mayRelyOnColocatedKey(a.Table, a.ColocatedKey, group) {
		return a.Resolve(&sc.Env)
	}
	o := a.ResolveInGroup(&sc.Env, group)
	o.ColocatedKey = a.ColocatedKey
	return o, nil
}

// mayRelyOnColocatedKey reports whether the statement sees no children outside the placement group of their parents. The mark
// says nothing about the transaction's own writes, and a transaction's snapshot may be older than the mark. The partitions of a
// fenced table may have lost the mark already.
func (sc *Scanner) mayRelyOnColocatedKey(t *catalog.Table, key object.OID, group object.ID) bool {
	parent := sc.Catalog().TableByOID(t.ForeignKeyByOID(key).Parent)
	return parent != nil && !t.Fenced && sc.Tx.Snapshot() == nil && sc.Tx.WroteOnlyIn(group, t, parent)
}

// groupOfParents returns the directory ID of the placement group that holds all children of the parents of an access, or "" if there
// is none or it cannot be determined cheaply. p and keys are the results of parentKeys.
func (sc *Scanner) groupOfParents(ctx context.Context, a *plan.Access, p *ParentKeyResolver, keys []object.ID) (object.ID, error) {
	if len(keys) == 0 {
		return "", nil
	}
	if p.keyContainsGroup() {
		return commonGroup(p.LookupTable, keys), nil
	}
	l := idLookup{sc, p.Table, p.Index}
	if !plan.UsesGroupHints(l.table, l.index) {
		return "", nil
	}
	var rows rowsByKey
	var err error
	switch read := sc.consistentReader(l.table); {
	case sc.Snapshot != nil && !sc.Snapshot.PerStatement: // the parent table may have been altered since the snapshot
	case read != nil:
		if len(keys) > 1 {
			if rows, err = l.guessOrSample(ctx, keys, read); err != nil || commonGroup(l.table, rows.ids()) == "" {
				return "", err
			}
		}
		rows, err = l.find(ctx, keys, read)
		if err == nil && p.Key.Orphans { // the claim of a deleted parent names the wrong group
			err = l.keepExisting(ctx, rows, read)
		}
		// A row without its parent is in the default placement group, unless a running statement has just deleted that parent.
		if len(rows) == 0 && err == nil && a.ColocatedKey == 0 && !sc.Tx.Wrote(l.table) {
			return defaultGroupID(l.table)
		}
	case sc.attempt.access == a && len(keys) == 1:
		rows, err = sc.attempt.guess(ctx, l, keys)
		sc.attempt.expected = len(rows) // one child proves that its parent is in the group
	}
	if err != nil || len(rows) < len(keys) {
		return "", err
	}
	return commonGroup(l.table, rows.ids()), nil
}

// defaultGroupID returns the directory ID of the default placement group of t.
func defaultGroupID(t *catalog.Table) (_ object.ID, err error) {
	var key []byte
	types := t.KeyTypes()
	for i, value := range t.DefaultGroup() {
		if key, err = datum.AppendKey(key, value, types[i]); err != nil {
			return "", err
		}
	}
	return object.NewID(t.Placement.Group.ID, key), nil
}

// parentKeys returns the IDs of the objects through which the foreign key finds the parents of an access. It
// returns none if the lookup should not be tried. It ignores errors, because the filter has the same expressions.
func (sc *Scanner) parentKeys(a *plan.Access) (*ParentKeyResolver, []object.ID) {
	if sc.Tx.ChangesSchema() || sc.Tx.HasStrays() {
		return nil, nil
	}
	named, err := a.ParentKeys.Resolve(&sc.Env)
	if err != nil || len(named.IDs) > maxParentKeys {
		return nil, nil
	}
	p, err := sc.NewParentKeyResolver(a.Table, a.Table.ForeignKeyByOID(cmp.Or(a.ColocatedKey, a.Table.Placement.Follow)))
	if p == nil || err != nil || p.Table.Placement.Group != a.Table.Placement.Group || p.Table.Fenced {
		return nil, nil
	}
	if p.Key.Orphans && (p.keyContainsGroup() || p.PlacedByParent()) { // the lookup would not notice that the parent is missing
		return nil, nil
	}
	keys, types := make([]object.ID, len(named.IDs)), a.ParentKeys.Table.KeyTypes()
	if !plan.ReferencesSameTypes(a.Table, p.Key, p.Table) {
		return nil, nil
	}
	for i, id := range named.IDs {
		values, err := datum.DecodeKey([]byte(id.Key()), types)
		if err == nil {
			keys[i], err = p.ID(ForeignKeyValue{Values: values})
		}
		if err != nil || keys[i] == "" {
			return nil, nil
		}
	}
	if p, keys, err = sc.placingAncestors(p, keys); p == nil || err != nil || slices.Contains(keys, "") {
		return nil, nil
	}
	slices.Sort(keys)
	return p, slices.Compact(keys)
}

// groupsOf returns the directory IDs of the placement groups of some objects. Both lists are in ascending order.
func groupsOf(t *catalog.Table, ids []object.ID) []object.ID {
	groups := make([]object.ID, len(ids))
	for i, id := range ids {
		groups[i] = t.DirectoryID(id)
	}
	return slices.Compact(groups)
}

// commonGroup returns the directory ID of the placement group that all objects belong to, or "" if there is none.
func commonGroup(t *catalog.Table, ids []object.ID) object.ID {
	if len(ids) == 0 {
		return ""
	}
	group := t.DirectoryID(ids[0])
	if slices.ContainsFunc(ids[1:], func(id object.ID) bool { return t.DirectoryID(id) != group }) {
		return ""
	}
	return group
}

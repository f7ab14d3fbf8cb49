package oracle

import (
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

// catalogTxnStep is one change in a catalog transaction: either a schema change or new versions for tables.
type catalogTxnStep struct {
	command state.Command    // nil if the step only sets table versions
	from    state.IDCounters // the first OID and version that the step may use
	// versions maps each changed table to its version after the step.
	versions map[object.TableID]object.SchemaVersion
	// keeps limits the access of earlier versions, in a step without a command. See tightenFences.
	keeps map[object.TableID]catalog.Access
	items *itemChange // set if the command replaces roles or entries
}

// apply returns the catalog that results from applying the step to snap. answer.busy is set if another schema
// change blocks the step.
func (s *catalogTxnStep) apply(snap *catalog.Snapshot) (next *catalog.Snapshot, answer state.SchemaChangeResult, to state.IDCounters, err error) {
	if s.command == nil {
		return s.applyVersions(snap), answer, s.from, nil
	}
	c := s.command
	if s.items != nil {
		if c, err = s.items.commandFor(snap); err != nil {
			return nil, answer, s.from, err
		}
	}
	return state.Preview(snap, c, s.from)
}

// itemChange is a request that replaces whole roles or entries, although it may change only some items of their lists. It has the
// versions that the request was derived from, so that a replay can keep the items that other transactions have changed.
type itemChange struct {
	request state.SchemaRequest
	roles   []*catalog.Role  // for each element of request.Roles.Set; nil for a new role
	entries []*catalog.Entry // for each element of request.Entries.Set
}

// newItemChange returns nil for any other request. The request must be valid in snap.
func newItemChange(m *state.SchemaRequest, snap *catalog.Snapshot) *itemChange {
	c := &itemChange{request: *m}
	switch {
	case m.Roles != nil:
		for i := range m.Roles.Set {
			var base *catalog.Role
			if r := snap.RoleByID(m.Roles.Set[i].ID); r != nil {
				base = new(*r) // a pointer into the list would keep all roles in memory
			}
			c.roles = append(c.roles, base)
		}
	case m.Entries != nil:
		for i := range m.Entries.Set {
			c.entries = append(c.entries, snap.SharedEntry(m.Entries.Set[i].OID, m.Entries.Set[i].Class))
		}
	default:
		return nil
	}
	return c
}

// commandFor returns the command that makes the change in snap. It compares contents instead of versions, because the replay of an
// earlier step gives the same version to a result that may have more items.
func (c *itemChange) commandFor(snap *catalog.Snapshot) (state.Command, error) {
	m := c.request
	if m.Roles != nil {
		m.Roles = &catalog.RoleChange{Set: slices.Clone(m.Roles.Set), Drop: m.Roles.Drop, Settings: m.Roles.Settings}
	} else {
		m.Entries = &catalog.EntryChange{Set: slices.Clone(m.Entries.Set)}
	}
	var ok bool
	for i, base := range c.roles {
		if now := snap.RoleByID(m.Roles.Set[i].ID); base != nil && now != nil && !reflect.DeepEqual(base, now) {
			if m.Roles.Set[i], ok = catalog.MergeRole(*base, m.Roles.Set[i], *now); !ok {
				return nil, errConcurrentSchemaChange()
			}
		}
	}
	for i, base := range c.entries {
		if now := snap.SharedEntry(base.OID, base.Class); !reflect.DeepEqual(base, now) {
			if m.Entries.Set[i], ok = catalog.MergeEntry(*base, m.Entries.Set[i], *now); !ok {
				return nil, errConcurrentSchemaChange()
			}
		}
	}
	return m.Command()
}

func (s *catalogTxnStep) applyVersions(snap *catalog.Snapshot) *catalog.Snapshot {
	next := *snap
	for id, version := range s.versions {
		if old := snap.Tables.Get(id); old != nil {
			t := *old
			t.Version = version
			if keeps, limited := s.keeps[id]; limited {
				t.Compatible = old.Successor(keeps)
			}
			next.PutTableVersion(&t)
		}
	}
	return &next
}

// accessIn returns the access that a catalog allows to statements that were planned with t.
func accessIn(snap *catalog.Snapshot, t *catalog.Table) catalog.Access {
	if now := snap.Tables.Get(t.ID); now != nil {
		return now.Allows(t.Version)
	}
	return catalog.NoAccess
}

// tightenFences prepares for a step from the catalog now to next. If the step takes away access that other transactions
// still have to held tables, it gives those tables new versions without that access, and returns their old versions. The
// oracle cannot fence the tables again, because the earlier steps are based on the published versions.
func (d *CatalogTxn) tightenFences(now, next *catalog.Snapshot) (tightened []catalog.TableRef) {
	s := catalogTxnStep{versions: make(map[object.TableID]object.SchemaVersion), keeps: make(map[object.TableID]catalog.Access)}
	for old := range persistent.Diff(now.Tables, next.Tables) {
		if old == nil {
			continue
		}
		held, keeps := d.published.Tables.Get(old.ID), accessIn(next, old)
		if held != nil && keeps < min(held.Keeps(), old.Allows(held.Version)) {
			d.next.Clock++ // the step has reserved at least one version for the table
			s.versions[old.ID], s.keeps[old.ID] = object.SchemaVersion(d.next.Clock), keeps
			tightened = append(tightened, catalog.TableRef{ID: old.ID, Version: old.Version, Name: old.Name})
		}
	}
	if len(tightened) == 0 {
		return nil
	}
	d.steps = append(d.steps, s)
	d.changes += len(tightened)
	d.setSnapshot(s.applyVersions(now))
	for _, ref := range tightened {
		fence := *d.ownTables[ref.ID]
		fence.Fenced, fence.Holder = true, d.id
		d.fences = append(d.fences, &fence)
	}
	return tightened
}

// TakeFences returns the descriptors that the caller must install in all partitions after a change, and forgets them.
func (d *CatalogTxn) TakeFences() []*catalog.Table {
	fences := d.fences
	d.fences = nil
	return fences
}

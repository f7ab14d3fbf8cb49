package catalog

import (
	"maps"
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// Roles and entries have lists whose items PostgreSQL stores as separate rows, or that separate tenants extend. The functions in this file
// combine two changes of the same role or entry. Their arguments are the common ancestor, the change that is being committed,
// and the change that was committed first.

// MergeRole combines two changes of different memberships or default privileges. ok is false if they conflict.
//
// theirs must have kept all other attributes, because those decided whether the author of ours could change the role.
func MergeRole(base, ours, theirs Role) (merged Role, ok bool) {
	attributes := func(r Role) Role {
		r.Version, r.MemberOf, r.DefaultPrivileges = 0, nil, nil
		return r
	}
	type defaultsKey struct {
		class ObjectClass
		scope PrivilegeScope
	}
	m := merger{conflict: !reflect.DeepEqual(attributes(base), attributes(theirs))}
	ours.Version = theirs.Version
	ours.MemberOf = mergeList(&m, base.MemberOf, ours.MemberOf, theirs.MemberOf, func(x Membership) object.RoleID { return x.Role })
	ours.DefaultPrivileges = mergeList(&m, base.DefaultPrivileges, ours.DefaultPrivileges, theirs.DefaultPrivileges,
		func(x DefaultPrivileges) defaultsKey { return defaultsKey{x.Class, x.PrivilegeScope} })
	return ours, !m.conflict
}

// MergeEntry combines two changes of different grants or comments. ok is false if they conflict. A new owner conflicts with any change.
func MergeEntry(base, ours, theirs Entry) (merged Entry, ok bool) {
	m := merger{conflict: ours.Owner != base.Owner || theirs.Owner != base.Owner}
	merged = theirs
	if !reflect.DeepEqual(base.ACL, ours.ACL) {
		merged.ACL = m.mergeACL(base.Privileges(), ours.Privileges(), theirs.Privileges())
	}
	merged.Columns = m.mergeColumns(&base, &ours, &theirs)
	merged.Comments = mergeList(&m, base.Comments, ours.Comments, theirs.Comments, func(c Comment) Comment {
		c.Text = ""
		return c
	})
	merged.Limits = mergeValue(&m, base.Limits, ours.Limits, theirs.Limits)
	bothGrant := !sameGrants(&base, &ours) && !sameGrants(&base, &theirs)
	delegated := hasNewDelegatedGrant(&base, &ours) || hasNewDelegatedGrant(&base, &theirs)
	if bothGrant && delegated {
		return merged, false
	}
	return merged, !m.conflict
}

func sameGrants(a, b *Entry) bool {
	return slices.Equal(a.Privileges(), b.Privileges()) && maps.EqualFunc(a.Columns, b.Columns, slices.Equal)
}

// hasNewDelegatedGrant reports whether a role other than the owner has granted something since base. A concurrent change may
// have revoked the grant option for it.
func hasNewDelegatedGrant(base, e *Entry) bool {
	hasNew := func(before, after privilege.ACL) bool {
		return slices.ContainsFunc(after, func(x privilege.ACLItem) bool { return x.Grantor != base.Owner && !slices.Contains(before, x) })
	}
	for column, list := range e.Columns {
		if hasNew(base.Columns[column], list) {
			return true
		}
	}
	return hasNew(base.Privileges(), e.Privileges())
}

// merger records whether any part of a merge has failed.
type merger struct{ conflict bool }

// mergeACL does not return nil, which would stand for the default privileges.
func (m *merger) mergeACL(base, ours, theirs privilege.ACL) privilege.ACL {
	key := func(x privilege.ACLItem) [2]object.RoleID { return [2]object.RoleID{x.Grantee, x.Grantor} }
	return append(privilege.ACL{}, mergeList(m, base, ours, theirs, key)...)
}

func (m *merger) mergeColumns(base, ours, theirs *Entry) map[int]privilege.ACL {
	// The lists of a database replace the defaults of the system schemas, so a missing list is not an empty one.
	if base.Class == DatabaseClass || maps.EqualFunc(base.Columns, ours.Columns, slices.Equal) {
		return mergeValue(m, base.Columns, ours.Columns, theirs.Columns)
	}
	merged := make(map[int]privilege.ACL)
	for _, columns := range []map[int]privilege.ACL{ours.Columns, theirs.Columns} {
		for c := range columns {
			if list := m.mergeACL(base.Columns[c], ours.Columns[c], theirs.Columns[c]); len(list) > 0 {
				merged[c] = list
			}
		}
	}
	return merged
}

// mergeValue returns the version that differs from base. It records a conflict if both do, unless they are equal.
func mergeValue[T any](m *merger, base, ours, theirs T) T {
	if reflect.DeepEqual(base, ours) {
		return theirs
	}
	if !reflect.DeepEqual(base, theirs) && !reflect.DeepEqual(ours, theirs) {
		m.conflict = true
	}
	return ours
}

// mergeList merges the items that have the same key. It keeps the order of theirs, and appends the items that only ours has.
func mergeList[T any, K comparable](m *merger, base, ours, theirs []T, key func(T) K) (merged []T) {
	versions := make(map[K][3]*T)
	var order []K
	for side, list := range [][]T{theirs, ours, base} {
		for i := range list {
			k := key(list[i])
			v, known := versions[k]
			if !known {
				order = append(order, k)
			}
			v[side] = &list[i]
			versions[k] = v
		}
	}
	for _, k := range order {
		v := versions[k]
		if item := mergeValue(m, v[2], v[1], v[0]); item != nil {
			merged = append(merged, *item)
		}
	}
	return merged
}

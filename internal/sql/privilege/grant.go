package privilege

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ACLEditor applies GRANT and REVOKE to the ACLs of one catalog object, following PostgreSQL's rules.
type ACLEditor struct {
	// Owner is the role that owns the object. The owner implicitly holds all grant options.
	Owner object.RoleID
	// HasPrivilegesOf reports whether the first role has the privileges of the second.
	HasPrivilegesOf func(role, of object.RoleID) bool
	// Cascade makes a REVOKE also remove the privileges that the grantee passed on using a revoked grant option.
	// Without it, the REVOKE fails with SQLSTATE 2BP01 if there are any.
	Cascade bool
}

// Apply returns a copy of l with the item's privileges granted or revoked. option stands for WITH GRANT OPTION in a
// grant, and for GRANT OPTION FOR in a revoke.
func (c *ACLEditor) Apply(l ACL, it ACLItem, revoke, option bool) (ACL, *pgerror.Error) {
	if revoke || option {
		it.Grantable = it.Rights
	}
	if !revoke {
		return c.Grant(l, it)
	}
	if option {
		it.Rights = 0
	}
	return c.Revoke(l, it)
}

// Grant returns a copy of l with the item's privileges and grant options added.
func (c *ACLEditor) Grant(l ACL, it ACLItem) (ACL, *pgerror.Error) {
	if it.Grantable != 0 {
		if it.Grantee == Public {
			return nil, pgerror.New(pgerror.InvalidGrant, "grant options can only be granted to roles")
		}
		if c.isCircularGrant(l, it) {
			return nil, pgerror.New(pgerror.InvalidGrant, "grant options cannot be granted back to your own grantor")
		}
	}
	return slices.Clone(l).With(it), nil
}

// With adds the item's privileges to l and returns the result. It modifies l, so l must not be shared.
func (l ACL) With(it ACLItem) ACL {
	i := l.find(it.Grantee, it.Grantor)
	if i < 0 {
		return append(l, it)
	}
	l[i].Rights |= it.Rights
	l[i].Grantable |= it.Grantable
	return l
}

// Revoke returns a copy of l with the item's privileges and grant options removed.
func (c *ACLEditor) Revoke(l ACL, it ACLItem) (ACL, *pgerror.Error) {
	return c.revokeInPlace(slices.Clone(l), it)
}

// revokeInPlace is like Revoke, but modifies l.
func (c *ACLEditor) revokeInPlace(l ACL, it ACLItem) (ACL, *pgerror.Error) {
	i := l.find(it.Grantee, it.Grantor)
	if i < 0 {
		return l, nil
	}
	lost := l[i].Grantable & it.Grantable
	l[i].Rights &^= it.Rights
	l[i].Grantable &^= it.Grantable
	if l[i].Rights == 0 {
		l = slices.Delete(l, i, i+1)
	}
	if lost &^= c.effectiveGrantOptions(l, it.Grantee); lost == 0 {
		return l, nil
	}
	for {
		i = slices.IndexFunc(l, func(given ACLItem) bool { return given.Grantor == it.Grantee && given.Rights&lost != 0 })
		if i < 0 {
			return l, nil
		}
		if !c.Cascade {
			return nil, pgerror.New(pgerror.DependentObjectsStillExist, "dependent privileges exist").WithHint("Use CASCADE to revoke them too.")
		}
		var err *pgerror.Error
		if l, err = c.revokeInPlace(l, ACLItem{Grantee: l[i].Grantee, Grantor: it.Grantee, Rights: lost, Grantable: lost}); err != nil {
			return nil, err
		}
	}
}

// effectiveGrantOptions returns the privileges that a role may grant to others, including through ownership and
// role membership.
func (c *ACLEditor) effectiveGrantOptions(l ACL, role object.RoleID) (all Set) {
	if c.HasPrivilegesOf(role, c.Owner) {
		return ^Set(0)
	}
	for i := range l {
		if it := &l[i]; it.Grantable != 0 && c.HasPrivilegesOf(role, it.Grantee) {
			all |= it.Grantable
		}
	}
	return all
}

// isCircularGrant reports whether the grantor holds the item's grant options only through the grantee.
func (c *ACLEditor) isCircularGrant(l ACL, it ACLItem) bool {
	if it.Grantor == c.Owner {
		return false
	}
	without := ACLEditor{Owner: c.Owner, HasPrivilegesOf: c.HasPrivilegesOf, Cascade: true}
	l = slices.Clone(l)
	for {
		i := slices.IndexFunc(l, func(have ACLItem) bool { return have.Grantee == it.Grantee && have.Grantable != 0 })
		if i < 0 {
			return it.Grantable&^c.effectiveGrantOptions(l, it.Grantor) != 0
		}
		l, _ = without.revokeInPlace(l, l[i])
	}
}

// find returns the index of the item for a grantee and grantor, or -1 if there is none.
func (l ACL) find(grantee, grantor object.RoleID) int {
	return slices.IndexFunc(l, func(it ACLItem) bool { return it.Grantee == grantee && it.Grantor == grantor })
}

// GrantOptions returns the privileges that were granted directly to a role WITH GRANT OPTION.
func (l ACL) GrantOptions(role object.RoleID) (all Set) {
	for i := range l {
		if l[i].Grantee == role && role != Public {
			all |= l[i].Grantable
		}
	}
	return all
}

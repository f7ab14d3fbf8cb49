package privilege

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// ACLEditor applies GRANT and REVOKE to the ACLs of one catalog object, following PostgreSQL's rules.
type Change struct {
	// Owner is the role that owns the object. The owner implicitly holds all grant options.
	Owner object.RoleID
	// HasPrivilegesOf reports whether the first role has the privileges of the second.
	Has func(role, of object.RoleID) bool
	// Cascade makes a REVOKE also remove the privileges that the grantee passed on using a revoked grant option.
	// Without it, the REVOKE fails with SQLSTATE 2BP01 if there are any.
	Cascade bool
}

// Apply returns a copy of l with the item's privileges granted or revoked. option stands for WITH GRANT OPTION in a
// grant, and for GRANT OPTION FOR in a revoke.
func (c *Change) Apply(l List, it Item, revoke, option bool) (List, *pgerror.Error) {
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
func (c *Change) Grant(l List, it Item) (List, *pgerror.Error) {
	if it.Grantable != 0 {
		if it.Grantee == Public {
			return nil, pgerror.New(pgerror.InvalidGrant, "grant options can only be granted to roles")
		}
		if c.circular(l, it) {
			return nil, pgerror.New(pgerror.InvalidGrant, "grant options cannot be granted back to your own grantor")
		}
	}
	return slices.Clone(l).With(it), nil
}

// With adds the item's privileges to l and returns the result. It modifies l, so l must not be shared.
func (l List) With(it Item) List {
	i := l.find(it.Grantee, it.Grantor)
	if i < 0 {
		return append(l, it)
	}
	l[i].Rights |= it.Rights
	l[i].Grantable |= it.Grantable
	return l
}

// Revoke returns a copy of l with the item's privileges and grant options removed.
func (c *Change) Revoke(l List, it Item) (List, *pgerror.Error) {
	return c.take(slices.Clone(l), it)
}

// revokeInPlace is like Revoke, but modifies l.
func (c *Change) take(l List, it Item) (List, *pgerror.Error) {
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
	if lost &^= c.options(l, it.Grantee); lost == 0 {
		return l, nil
	}
	for {
		i = slices.IndexFunc(l, func(given Item) bool { return given.Grantor == it.Grantee && given.Rights&lost != 0 })
		if i < 0 {
			return l, nil
		}
		if !c.Cascade {
			return nil, pgerror.New(pgerror.DependentObjectsStillExist, "dependent privileges exist").WithHint("Use CASCADE to revoke them too.")
		}
		var err *pgerror.Error
		if l, err = c.take(l, Item{Grantee: l[i].Grantee, Grantor: it.Grantee, Rights: lost, Grantable: lost}); err != nil {
			return nil, err
		}
	}
}

// effectiveGrantOptions returns the privileges that a role may grant to others, including through ownership and
// role membership.
func (c *Change) options(l List, role object.RoleID) (all Set) {
	if c.Has(role, c.Owner) {
		return ^Set(0)
	}
	for i := range l {
		if it := &l[i]; it.Grantable != 0 && c.Has(role, it.Grantee) {
			all |= it.Grantable
		}
	}
	return all
}

// isCircularGrant reports whether the grantor holds the item's grant options only through the grantee.
func (c *Change) circular(l List, it Item) bool {
	if it.Grantor == c.Owner {
		return false
	}
	without := Change{Owner: c.Owner, Has: c.Has, Cascade: true}
	l = slices.Clone(l)
	for {
		i := slices.IndexFunc(l, func(have Item) bool { return have.Grantee == it.Grantee && have.Grantable != 0 })
		if i < 0 {
			return it.Grantable&^c.options(l, it.Grantor) != 0
		}
		l, _ = without.take(l, l[i])
	}
}

// find returns the index of the item for a grantee and grantor, or -1 if there is none.
func (l List) find(grantee, grantor object.RoleID) int {
	return slices.IndexFunc(l, func(it Item) bool { return it.Grantee == grantee && it.Grantor == grantor })
}

// GrantOptions returns the privileges that were granted directly to a role WITH GRANT OPTION.
func (l List) Options(role object.RoleID) (all Set) {
	for i := range l {
		if l[i].Grantee == role && role != Public {
			all |= l[i].Grantable
		}
	}
	return all
}

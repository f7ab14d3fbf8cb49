package catalog

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// Actor is a role together with the privileges that it inherits from other roles, in one catalog snapshot. It makes
// the privilege checks for the statements that the role executes.
type Actor struct {
	*Role
	// Database is the name under which the client connected to the database.
	Database  string
	snapshot  *Snapshot
	inherited map[object.RoleID]bool // roles whose privileges it inherits; nil if there are none
}

// Actor returns the Actor for a role. If the role was dropped, the Actor has no attributes or memberships.
func (s *Snapshot) Actor(id object.RoleID) *Actor {
	a := &Actor{Role: s.RoleByID(id), snapshot: s}
	if a.Role == nil {
		a.Role = &Role{ID: id}
	}
	a.inherit(a.Role)
	if a.HasPrivilegesOf(s.Entry(s.DatabaseOID(), DatabaseClass).Owner) {
		a.add(DatabaseOwner)
	}
	return a
}

// Is reports whether a was created for the role id from the snapshot s.
func (a *Actor) Is(id object.RoleID, s *Snapshot) bool { return a.ID == id && a.snapshot == s }

// inherit gives the actor the privileges of each role that r is a member of, and recursively of the roles that they
// are members of. It does not follow the memberships of a NOINHERIT role.
func (a *Actor) inherit(r *Role) {
	if r.NoInherit {
		return
	}
	for _, m := range r.MemberOf {
		of := a.snapshot.RoleByID(m.Role)
		if of == nil || a.inherited[of.ID] {
			continue
		}
		a.add(of.ID)
		a.inherit(of)
	}
}

func (a *Actor) add(role object.RoleID) {
	if a.inherited == nil {
		a.inherited = make(map[object.RoleID]bool)
	}
	a.inherited[role] = true
}

// HasPrivilegesOf reports whether the actor is the given role or inherits its privileges.
func (a *Actor) HasPrivilegesOf(role object.RoleID) bool { return role == a.ID || a.inherited[role] }

// Owns reports whether the actor has the privileges of the object's owner. A superuser owns every object.
func (a *Actor) Owns(e *Entry) bool { return a.Superuser || a.HasPrivilegesOf(e.Owner) }

// RequiredPrivilege describes the privileges on one catalog object that a statement requires.
type RequiredPrivilege struct {
	OID    object.OID
	Class  ObjectClass
	Rights privilege.Set
	// Any means that one of Rights is sufficient. If the object is a role, it means that membership is sufficient,
	// even without inheritance.
	Any bool
	// Columns lists the table columns that the statement refers to. Rights that were not granted on the table may
	// instead be granted on all of these columns. If Columns is empty, a grant on any one column is sufficient.
	Columns []int
	// Owner requires the actor to own the object. If the object is a role, the actor must be a member of it.
	Owner bool
	// View, if not 0, is the OID of a view. The privileges are then checked for the view's owner instead of the
	// current role.
	View object.OID
	// OwningSchema, if not 0, is a schema whose owner also satisfies the Owner requirement.
	OwningSchema object.OID
	// System, if set, names an object that only superusers may use, such as "table pg_authid". The object need not
	// have an Entry.
	System string
}

// CheckPrivilege returns an insufficient privilege error (42501) if the actor does not meet the requirement n, and
// nil otherwise. If the actor has been dropped and n would let it create an object, the error is 42704.
func (a *Actor) CheckPrivilege(n *RequiredPrivilege) *pgerror.Error {
	if n.View != 0 {
		if owner, ok := a.snapshot.OwnerOf(n.View, TableClass); ok && owner != a.ID {
			a = a.snapshot.Actor(owner)
		}
	}
	if a.Superuser {
		return nil
	}
	if n.System != "" {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for %s", n.System)
	}
	if n.Class == RoleClass {
		if role := a.snapshot.RoleByID(object.RoleID(n.OID)); role != nil && !a.HasPrivilegesOf(role.ID) && !(n.Any && a.snapshot.IsMember(a.ID, role.ID)) {
			return pgerror.New(pgerror.InsufficientPrivilege, "must be member of role \"%s\"", role.Name)
		}
		return nil
	}
	e := a.snapshot.Entry(n.OID, n.Class)
	why := "permission denied for %s %s"
	switch {
	case n.Owner && !a.Owns(e) && (n.OwningSchema == 0 || !a.Owns(a.snapshot.Entry(n.OwningSchema, SchemaClass))):
		why = "must be owner of %s %s"
	case !a.hasRights(e, n):
	case n.Rights&(privilege.Create|privilege.Temporary) != 0 && a.snapshot.RoleByID(a.ID) == nil:
		// The role still has the privileges of PUBLIC, but it cannot own the new object.
		return pgerror.New(pgerror.UndefinedObject, "role %d was concurrently dropped", a.ID)
	default:
		return nil
	}
	what, name := n.Class.String(), a.Database
	if n.Class != DatabaseClass {
		name = a.snapshot.NameOf(e) // may scan the catalog, so it is only called on failure
	} else if d := a.snapshot.Definitions.Get(e.OID); d != nil {
		name = d.Name
	}
	if n.Rights == privilege.Temporary {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to create temporary tables in database \"%s\"", name)
	}
	if t := a.snapshot.TableByOID(n.OID); t != nil && n.Class == TableClass {
		what = t.Kind()
	}
	if d := a.snapshot.Definitions.Get(n.OID); d != nil && d.Routine != nil {
		what = d.Routine.Kind.String()
	}
	return pgerror.New(pgerror.InsufficientPrivilege, why, what, name)
}

// Rights returns the privileges that the actor has on the object as a whole, ignoring column privileges.
func (a *Actor) Rights(e *Entry) privilege.Set {
	if a.Superuser {
		return e.Class.AllPrivileges()
	}
	return a.rights(e, e.ACL)
}

// rights returns the privileges that the actor has on the object as a whole, from the access control list l and from
// predefined roles. A nil list stands for defaultACL.
func (a *Actor) rights(e *Entry, l privilege.ACL) privilege.Set {
	if l == nil && (e.Class.isPublicByDefault() || a.HasPrivilegesOf(e.Owner)) {
		return e.Class.AllPrivileges()
	}
	return l.PrivilegesOf(a.HasPrivilegesOf) | a.predefinedRights(e.Class)
}

func (a *Actor) hasRights(e *Entry, n *RequiredPrivilege) bool {
	missing := n.Rights &^ a.rights(e, e.ACL)
	if n.Any {
		return missing != n.Rights
	}
	if missing == 0 || len(e.Columns) == 0 {
		return missing == 0
	}
	if len(n.Columns) == 0 {
		t := a.snapshot.TableByOID(e.OID)
		for c, l := range e.Columns {
			if missing&^l.PrivilegesOf(a.HasPrivilegesOf) == 0 && t != nil && c >= 0 && !t.Columns[c].Dropped {
				return true
			}
		}
		return false
	}
	for _, c := range n.Columns {
		if missing&^e.Columns[c].PrivilegesOf(a.HasPrivilegesOf) != 0 {
			return false
		}
	}
	return true
}

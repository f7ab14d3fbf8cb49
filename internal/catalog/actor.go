package catalog

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
)

// Actor is a role as it executes statements: with the privileges of the roles that it is a
// member of, in one snapshot of the catalog. What an actor may do is decided here, and nowhere
// else.
type Actor struct {
	*Role
	// Database is what its client calls the database.
	Database string
	in       *Snapshot
	has      map[object.RoleID]bool // whose privileges it has; nil: its own alone
}

// Actor makes an actor of a role. A role that was dropped may do nothing any more.
func (s *Snapshot) Actor(id object.RoleID) *Actor {
	a := &Actor{Role: s.RoleByID(id), in: s}
	if a.Role == nil {
		a.Role = &Role{ID: id}
	}
	a.inherit(a.Role)
	if a.Has(s.Entry(s.DatabaseOID(), DatabaseClass).Owner) {
		a.add(DatabaseOwner)
	}
	return a
}

// Is reports whether it is this role in this snapshot.
func (a *Actor) Is(id object.RoleID, s *Snapshot) bool { return a.ID == id && a.in == s }

// inherit adds the roles that a role is a member of, unless it does not inherit from them.
func (a *Actor) inherit(r *Role) {
	if r.NoInherit {
		return
	}
	for _, m := range r.MemberOf {
		of := a.in.RoleByID(m.Role)
		if of == nil || a.has[of.ID] {
			continue
		}
		a.add(of.ID)
		a.inherit(of)
	}
}

func (a *Actor) add(role object.RoleID) {
	if a.has == nil {
		a.has = make(map[object.RoleID]bool)
	}
	a.has[role] = true
}

// Has reports whether the actor has the privileges of a role.
func (a *Actor) Has(role object.RoleID) bool { return role == a.ID || a.has[role] }

// Owns reports whether an entry is the actor's own, as all are a superuser's.
func (a *Actor) Owns(e *Entry) bool { return a.Superuser || a.Has(e.Owner) }

// Need is a condition of a statement: rights on an entry.
type Need struct {
	OID    object.OID
	Class  Class
	Rights privilege.Set
	// Any says that one of the rights is enough; of a role, that the actor need not inherit from it.
	Any bool
	// Columns are those of a table that the statement names: where the rights are not given on
	// the table, they may be given on all of these, or on any column where there are none.
	Columns []int
	// Owner says that it has to be the actor's own; a role, that the actor has to be a member.
	Owner bool
	// View is one whose owner needs it, and not who executes; 0: none.
	View object.OID
	// Within is a schema whose owner does as well; 0: none.
	Within object.OID
	// System, if set, names a system relation that only superusers may read, such as "table pg_authid". It has no entry.
	System string
}

// Refuse returns why the actor may not do what a statement needs; nil if it may (42501).
func (a *Actor) Refuse(n *Need) *pgerror.Error {
	if n.View != 0 {
		if owner := a.in.Entry(n.View, TableClass).Owner; owner != a.ID {
			a = a.in.Actor(owner)
		}
	}
	if a.Superuser {
		return nil
	}
	if n.System != "" {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for %s", n.System)
	}
	if n.Class == RoleClass {
		if role := a.in.RoleByID(object.RoleID(n.OID)); role != nil && !a.Has(role.ID) && !(n.Any && a.in.Member(a.ID, role.ID)) {
			return pgerror.New(pgerror.InsufficientPrivilege, "must be member of role \"%s\"", role.Name)
		}
		return nil
	}
	e := a.in.Entry(n.OID, n.Class)
	why := "permission denied for %s %s"
	switch {
	case n.Owner && !a.Owns(e) && (n.Within == 0 || !a.Owns(a.in.Entry(n.Within, SchemaClass))):
		why = "must be owner of %s %s"
	case a.may(e, n):
		return nil
	}
	what, name := n.Class.String(), a.Database
	if n.Class != DatabaseClass {
		name = a.in.NameOf(e) // looks through the catalog
	} else if d := a.in.Definitions[e.OID]; d != nil {
		name = d.Name
	}
	if n.Rights == privilege.Temporary {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to create temporary tables in database \"%s\"", name)
	}
	if t := a.in.TableByOID(n.OID); t != nil && n.Class == TableClass {
		what = t.Kind()
	}
	return pgerror.New(pgerror.InsufficientPrivilege, why, what, name)
}

// Rights are what the actor may do with all of an entry's object.
func (a *Actor) Rights(e *Entry) privilege.Set {
	if a.Superuser {
		return e.Class.All()
	}
	return a.rights(e, e.ACL)
}

// rights are what the actor may do with all of an entry's object by a list of grants; a nil one
// says what follows from the owner.
func (a *Actor) rights(e *Entry, l privilege.List) privilege.Set {
	if l == nil && a.Has(e.Owner) {
		return e.Class.All()
	}
	return l.Of(a.Has) | a.predefined(e.Class)
}

func (a *Actor) may(e *Entry, n *Need) bool {
	missing := n.Rights &^ a.rights(e, e.ACL)
	if n.Any {
		return missing != n.Rights
	}
	if missing == 0 || len(e.Columns) == 0 {
		return missing == 0
	}
	if len(n.Columns) == 0 {
		t := a.in.TableByOID(e.OID)
		for c, l := range e.Columns {
			if missing&^l.Of(a.Has) == 0 && t != nil && c >= 0 && !t.Columns[c].Dropped {
				return true
			}
		}
		return false
	}
	for _, c := range n.Columns {
		if missing&^e.Columns[c].Of(a.Has) != 0 {
			return false
		}
	}
	return true
}

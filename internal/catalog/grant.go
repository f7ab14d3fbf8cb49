package catalog

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// Grant describes a GRANT or REVOKE statement for one catalog object.
type Grant struct {
	Revoke bool
	// Name is the object's name, for use in messages.
	Name string
	// Roles lists the grantees. privilege.Public stands for every role.
	Roles []object.RoleID
	// Rights holds the privileges on the object as a whole. All is set for ALL PRIVILEGES, which suppresses the
	// warning if the actor can grant only some of them.
	Rights privilege.Set
	All    bool
	// Columns holds the privileges on individual columns, keyed by Table.PrivilegeColumn.
	Columns map[int]privilege.Set
	Table   *Table
	// Option is set for WITH GRANT OPTION and for REVOKE GRANT OPTION FOR.
	Option  bool
	Cascade bool
}

// grantExecutor holds the state of an Actor while it executes a Grant.
type grantExecutor struct {
	*Actor
	*Grant
	change   privilege.ACLEditor
	entry    Entry
	warnings []*pgerror.Error
}

// Grant executes a GRANT or REVOKE as the actor. It returns the updated copy of e and the warnings for the client.
// Both match PostgreSQL's behavior.
func (a *Actor) Grant(e *Entry, g *Grant) (Entry, []*pgerror.Error, *pgerror.Error) {
	w := &grantExecutor{Actor: a, Grant: g, entry: *e, change: privilege.ACLEditor{Owner: e.Owner, HasPrivilegesOf: a.snapshot.HasPrivileges(), Cascade: g.Cascade}}
	whole := e.Privileges()
	if g.Rights != 0 {
		next, err := w.applyToACL(whole, whole, g.Rights, NoColumn)
		if err != nil {
			return *e, nil, err
		}
		w.entry.ACL = next
	}
	columns := maps.Clone(g.Columns)
	if g.Revoke && g.Rights&ColumnPrivileges != 0 { // revoking on a table also revokes on its columns
		for c := range e.Columns {
			if columns == nil {
				columns = make(map[int]privilege.Set)
			}
			columns[c] |= g.Rights & ColumnPrivileges
		}
	}
	if len(columns) == 0 {
		return w.entry, w.warnings, nil
	}
	if w.entry.Columns = maps.Clone(e.Columns); w.entry.Columns == nil {
		w.entry.Columns = make(map[int]privilege.ACL)
	}
	for _, c := range slices.Sorted(maps.Keys(columns)) {
		next, err := w.applyToACL(e.Columns[c], slices.Concat(whole, e.Columns[c]), columns[c], c)
		if err != nil {
			return *e, nil, err
		}
		if w.entry.Columns[c] = next; len(next) == 0 {
			delete(w.entry.Columns, c)
		}
	}
	return w.entry, w.warnings, nil
}

// applyToACL applies the GRANT or REVOKE to the access control list l. That list belongs to the given column, or to
// the whole object if column is NoColumn.
//
// The second list determines which privileges the actor may grant. For a column, it must include both the grants on
// the column and those on the whole object.
func (w *grantExecutor) applyToACL(l, valid privilege.ACL, rights privilege.Set, column int) (privilege.ACL, *pgerror.Error) {
	as, may := w.grantor(valid, rights)
	held := w.rights(&w.entry, valid)
	if column != NoColumn {
		held &= ColumnPrivileges
	}
	if may == 0 && held == 0 {
		if column != NoColumn {
			return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied for column \"%s\" of relation \"%s\"", w.Table.PrivilegeColumnName(column), w.Name)
		}
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied for %s %s", w.entry.Class, w.Name)
	}
	if _, named := w.Columns[column]; named || column == NoColumn {
		w.warn(rights, may, column)
	}
	if may == 0 {
		return l, nil
	}
	for _, role := range w.Roles {
		next, err := w.change.Apply(l, privilege.ACLItem{Grantee: role, Grantor: as, Rights: may}, w.Revoke, w.Option)
		if err != nil {
			return nil, err
		}
		l = next
	}
	return l, nil
}

// grantor returns the role on whose behalf the actor grants or revokes, and which of the requested privileges this
// role can grant. If the actor is the owner or a superuser, the grantor is the owner. Otherwise it is whichever of
// the actor's roles can grant the largest number of the requested privileges.
func (w *grantExecutor) grantor(valid privilege.ACL, rights privilege.Set) (as object.RoleID, may privilege.Set) {
	if w.Superuser || w.ID == w.entry.Owner {
		return w.entry.Owner, rights
	}
	as = w.ID
	for _, role := range append([]object.RoleID{w.ID}, slices.Sorted(maps.Keys(w.inherited))...) {
		can := rights & valid.GrantOptions(role)
		if role == w.entry.Owner {
			can = rights
		}
		if bits.OnesCount32(uint32(can)) > bits.OnesCount32(uint32(may)) {
			as, may = role, can
		}
	}
	return as, may
}

// CanGrant reports whether the actor can grant right to others, either on the object or on one of the given
// columns.
func (a *Actor) CanGrant(e *Entry, right privilege.Set, columns []int) bool {
	w := grantExecutor{Actor: a, entry: *e}
	l := e.Privileges()
	for _, c := range columns {
		l = slices.Concat(l, e.Columns[c])
	}
	_, may := w.grantor(l, right)
	return may != 0
}

// warn records a warning if some of the requested privileges could not be granted or revoked.
func (w *grantExecutor) warn(rights, may privilege.Set, column int) {
	all := column == NoColumn && w.All || column != NoColumn && rights == ColumnPrivileges
	if may == rights || may != 0 && all {
		return
	}
	code, some, done := pgerror.PrivilegeNotGranted, "no", "were granted"
	if may != 0 {
		some = "not all"
	}
	if w.Revoke {
		code, done = pgerror.PrivilegeNotRevoked, "could be revoked"
	}
	what := "\"" + w.Name + "\""
	if column != NoColumn {
		what = "column \"" + w.Table.PrivilegeColumnName(column) + "\" of relation " + what
	}
	w.warnings = append(w.warnings, pgerror.New(code, "%s privileges %s for %s", some, done, what))
}

// HasPrivileges returns a function that reports whether one role has the privileges of another.
func (s *Snapshot) HasPrivileges() func(role, of object.RoleID) bool {
	actors := make(map[object.RoleID]*Actor)
	return func(role, of object.RoleID) bool {
		if role == of {
			return true
		}
		a := actors[role]
		if a == nil {
			a = s.Actor(role)
			actors[role] = a
		}
		return a.Superuser || a.HasPrivilegesOf(of)
	}
}

package catalog

import (
	"maps"
	"math/bits"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
)

// Grant is what GRANT or REVOKE says of an object of the catalog.
type Grant struct {
	Revoke bool
	// Name is the object's, for messages.
	Name string
	// Roles are given something, or lose it; privilege.Public is every role.
	Roles []object.RoleID
	// Rights are those on the whole of it. All says that they are all that there are, so that
	// nobody is warned of those that the actor cannot give.
	Rights privilege.Set
	All    bool
	// Columns are those on single columns of a table, by Table.PrivilegeColumn.
	Columns map[int]privilege.Set
	Table   *Table
	// Option is WITH GRANT OPTION, or GRANT OPTION FOR.
	Option  bool
	Cascade bool
}

// granting is an actor that carries out a Grant.
type granting struct {
	*Actor
	*Grant
	change   privilege.Change
	entry    Entry
	warnings []*pgerror.Error
}

// Grant returns what an entry becomes by a GRANT or REVOKE of the actor's, and the warnings that
// it gets, as PostgreSQL has both.
func (a *Actor) Grant(e *Entry, g *Grant) (Entry, []*pgerror.Error, *pgerror.Error) {
	w := &granting{Actor: a, Grant: g, entry: *e, change: privilege.Change{Owner: e.Owner, Has: a.in.HasPrivileges(), Cascade: g.Cascade}}
	whole := e.Privileges()
	if g.Rights != 0 {
		next, err := w.list(whole, whole, g.Rights, NoColumn)
		if err != nil {
			return *e, nil, err
		}
		w.entry.ACL = next
	}
	columns := maps.Clone(g.Columns)
	if g.Revoke && g.Rights&OfColumns != 0 { // what is revoked on a table is so on its columns
		for c := range e.Columns {
			if columns == nil {
				columns = make(map[int]privilege.Set)
			}
			columns[c] |= g.Rights & OfColumns
		}
	}
	if len(columns) == 0 {
		return w.entry, w.warnings, nil
	}
	if w.entry.Columns = maps.Clone(e.Columns); w.entry.Columns == nil {
		w.entry.Columns = make(map[int]privilege.List)
	}
	for _, c := range slices.Sorted(maps.Keys(columns)) {
		next, err := w.list(e.Columns[c], slices.Concat(whole, e.Columns[c]), columns[c], c)
		if err != nil {
			return *e, nil, err
		}
		if w.entry.Columns[c] = next; len(next) == 0 {
			delete(w.entry.Columns, c)
		}
	}
	return w.entry, w.warnings, nil
}

// list changes one access control list; column is NoColumn where it is that of the whole. valid are the
// grants that hold there, of the whole too.
func (w *granting) list(l, valid privilege.List, rights privilege.Set, column int) (privilege.List, *pgerror.Error) {
	as, may := w.grantor(valid, rights)
	held := w.rights(&w.entry, valid)
	if column != NoColumn {
		held &= OfColumns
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
		next, err := w.change.Apply(l, privilege.Item{Grantee: role, Grantor: as, Rights: may}, w.Revoke, w.Option)
		if err != nil {
			return nil, err
		}
		l = next
	}
	return l, nil
}

// grantor returns the role as which the actor gives or takes rights, and those of them that it can:
// the owner, where the actor is that or a superuser, or else the one of its roles that may give most.
func (w *granting) grantor(valid privilege.List, rights privilege.Set) (as object.RoleID, may privilege.Set) {
	if w.Superuser || w.ID == w.entry.Owner {
		return w.entry.Owner, rights
	}
	as = w.ID
	for _, role := range append([]object.RoleID{w.ID}, slices.Sorted(maps.Keys(w.has))...) {
		can := rights & valid.Options(role)
		if role == w.entry.Owner {
			can = rights
		}
		if bits.OnesCount32(uint32(can)) > bits.OnesCount32(uint32(may)) {
			as, may = role, can
		}
	}
	return as, may
}

// Gives reports whether the actor may give a right on an entry's object to others, or on one of the
// columns of it.
func (a *Actor) Gives(e *Entry, right privilege.Set, columns []int) bool {
	w := granting{Actor: a, entry: *e}
	l := e.Privileges()
	for _, c := range columns {
		l = slices.Concat(l, e.Columns[c])
	}
	_, may := w.grantor(l, right)
	return may != 0
}

// warn says what was asked for and could not be done.
func (w *granting) warn(rights, may privilege.Set, column int) {
	all := column == NoColumn && w.All || column != NoColumn && rights == OfColumns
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

// HasPrivileges returns a function that says whether one role has the privileges of another.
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
		return a.Superuser || a.Has(of)
	}
}

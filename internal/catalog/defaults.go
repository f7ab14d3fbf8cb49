package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/privilege"
)

// Defaults are the privileges on what a role makes from now on, as ALTER DEFAULT PRIVILEGES has
// set them.
type Defaults struct {
	Class Class `json:"class"`
	Scope
	// ACL is added, for a schema, to the list that holds in the whole database.
	ACL privilege.List `json:"acl"`
}

// Scope is where default privileges hold.
type Scope struct {
	Database object.OID `json:"database,omitempty"` // 0: the first one
	Schema   object.OID `json:"schema,omitempty"`   // 0: all of the database
}

// Scope is that of what is in the schema, which may be nil.
func (s *Schema) Scope() Scope {
	if s == nil {
		return Scope{}
	}
	return Scope{Database: s.Database, Schema: s.ID}
}

// ownerList is the list of what nobody was given anything of.
func ownerList(owner object.RoleID, c Class) privilege.List {
	return privilege.List{{Grantee: owner, Grantor: owner, Rights: c.All()}}
}

// DefaultsOf returns what ALTER DEFAULT PRIVILEGES begins with for a class and a scope.
func (r *Role) DefaultsOf(c Class, in Scope) privilege.List {
	for _, d := range r.Defaults {
		if d.Class == c && d.Scope == in {
			return d.ACL
		}
	}
	if in.Schema != 0 {
		return nil
	}
	return ownerList(r.ID, c)
}

// SetDefaults replaces the list of a class and a scope. One that says what holds anyway is left out.
func (r *Role) SetDefaults(c Class, in Scope, l privilege.List) {
	r.Defaults = slices.DeleteFunc(slices.Clone(r.Defaults), func(d Defaults) bool { return d.Class == c && d.Scope == in })
	if in.Schema != 0 && len(l) == 0 || in.Schema == 0 && slices.Equal(l, ownerList(r.ID, c)) {
		return
	}
	r.Defaults = append(r.Defaults, Defaults{Class: c, Scope: in, ACL: l})
}

// DenyDefaults takes from another role what it would have on what the role will make in a database.
func (r *Role) DenyDefaults(role object.RoleID, database object.OID) {
	for _, d := range r.Defaults {
		if d.Database == database && d.ACL.Mentions(role) {
			r.SetDefaults(d.Class, d.Scope, d.ACL.Without(role))
		}
	}
}

// DefaultsMention reports whether the role has set default privileges that name a role. Its own
// always do.
func (r *Role) DefaultsMention(role object.RoleID) bool {
	return slices.ContainsFunc(r.Defaults, func(d Defaults) bool { return r.ID == role || d.ACL.Mentions(role) })
}

// NewEntry is the entry of something that a role makes in a scope.
func (r *Role) NewEntry(id object.OID, c Class, in Scope) *Entry {
	e := &Entry{OID: id, Class: c, Owner: r.ID}
	if c == DatabaseClass {
		e.ACL = systemEntry(Database, c).ACL.Replace(BootstrapRole, r.ID)
		return e
	}
	whole := Scope{Database: in.Database}
	if !slices.ContainsFunc(r.Defaults, func(d Defaults) bool { return d.Class == c && (d.Scope == whole || d.Scope == in) }) {
		return e
	}
	e.ACL = slices.Clone(r.DefaultsOf(c, whole))
	if in == whole {
		return e
	}
	for _, it := range r.DefaultsOf(c, in) {
		e.ACL = e.ACL.With(it)
	}
	return e
}

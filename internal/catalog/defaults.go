package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/privilege"
)

// DefaultPrivileges holds the privileges that ALTER DEFAULT PRIVILEGES has set for one class of objects that a role
// creates in the future.
type Defaults struct {
	Class Class `json:"class"`
	Scope
	// ACL is the access control list for new objects. If the scope is a schema, ACL is added to the database-wide
	// list.
	ACL privilege.List `json:"acl"`
}

// PrivilegeScope is the database or schema in which default privileges apply.
type Scope struct {
	Database object.OID `json:"database,omitempty"` // 0 for the initial database
	Schema   object.OID `json:"schema,omitempty"`   // 0 for the whole database
}

// Scope returns the scope of the objects in the schema. s may be nil.
func (s *Schema) Scope() Scope {
	if s == nil {
		return Scope{}
	}
	return Scope{Database: s.Database, Schema: s.ID}
}

// ownerList returns the access control list that gives the owner all privileges and other roles none.
func ownerList(owner object.RoleID, c Class) privilege.List {
	return privilege.List{{Grantee: owner, Grantor: owner, Rights: c.All()}}
}

// DefaultsOf returns the role's current default privileges for an object class and scope.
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

// SetDefaults replaces the role's default privileges for an object class and scope. A list that equals the built-in
// default is not stored.
func (r *Role) SetDefaults(c Class, in Scope, l privilege.List) {
	r.Defaults = slices.DeleteFunc(slices.Clone(r.Defaults), func(d Defaults) bool { return d.Class == c && d.Scope == in })
	if in.Schema != 0 && len(l) == 0 || in.Schema == 0 && slices.Equal(l, ownerList(r.ID, c)) {
		return
	}
	r.Defaults = append(r.Defaults, Defaults{Class: c, Scope: in, ACL: l})
}

// RevokeDefaults removes the given role from r's default privileges in a database.
func (r *Role) DenyDefaults(role object.RoleID, database object.OID) {
	for _, d := range r.Defaults {
		if d.Database == database && d.ACL.Mentions(role) {
			r.SetDefaults(d.Class, d.Scope, d.ACL.Without(role))
		}
	}
}

// DefaultsMention reports whether r has default privileges that refer to the given role. All of r's default
// privileges count as referring to r itself.
func (r *Role) DefaultsMention(role object.RoleID) bool {
	return slices.ContainsFunc(r.Defaults, func(d Defaults) bool { return r.ID == role || d.ACL.Mentions(role) })
}

// NewEntry returns the catalog entry for an object that r creates in the given scope, with r's default privileges
// applied.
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

package catalog

import (
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// DefaultPrivileges holds the privileges that ALTER DEFAULT PRIVILEGES has set for one class of objects that a role
// creates in the future.
type DefaultPrivileges struct {
	Class ObjectClass `json:"class"`
	PrivilegeScope
	// ACL is the access control list for new objects. If the scope is a schema, new objects get these privileges in
	// addition to the database-wide defaults.
	ACL privilege.ACL `json:"acl"`
}

// PrivilegeScope is the database or schema in which default privileges apply.
type PrivilegeScope struct {
	Database object.OID `json:"database,omitempty"` // 0 for the initial database
	Schema   object.OID `json:"schema,omitempty"`   // 0 for the whole database
}

// Scope returns the scope of the objects in the schema. s may be nil.
func (s *Schema) Scope() PrivilegeScope {
	if s == nil {
		return PrivilegeScope{}
	}
	return PrivilegeScope{Database: s.Database, Schema: s.ID}
}

// defaultACL returns the access control list that gives the owner all privileges. Other roles have none, except that
// they can use a routine or a type.
func defaultACL(owner object.RoleID, c ObjectClass) privilege.ACL {
	all := privilege.ACLItem{Grantee: owner, Grantor: owner, Rights: c.AllPrivileges()}
	if c.isPublicByDefault() {
		return privilege.ACL{{Grantee: privilege.Public, Grantor: owner, Rights: all.Rights}, all}
	}
	return privilege.ACL{all}
}

// DefaultsOf returns the role's current default privileges for an object class and scope.
func (r *Role) DefaultsOf(c ObjectClass, in PrivilegeScope) privilege.ACL {
	for _, d := range r.DefaultPrivileges {
		if d.Class == c && d.PrivilegeScope == in {
			return d.ACL
		}
	}
	if in.Schema != 0 {
		return nil
	}
	return defaultACL(r.ID, c)
}

// SetDefaults replaces the role's default privileges for an object class and scope. A list that equals the built-in
// default is not stored.
func (r *Role) SetDefaults(c ObjectClass, in PrivilegeScope, l privilege.ACL) {
	r.DefaultPrivileges = slices.DeleteFunc(slices.Clone(r.DefaultPrivileges), func(d DefaultPrivileges) bool { return d.Class == c && d.PrivilegeScope == in })
	if in.Schema != 0 && len(l) == 0 || in.Schema == 0 && slices.Equal(l, defaultACL(r.ID, c)) {
		return
	}
	r.DefaultPrivileges = append(r.DefaultPrivileges, DefaultPrivileges{Class: c, PrivilegeScope: in, ACL: l})
}

// RevokeDefaults removes the given role from r's default privileges in a database.
func (r *Role) RevokeDefaults(role object.RoleID, database object.OID) {
	for _, d := range r.DefaultPrivileges {
		if d.Database == database && d.ACL.Mentions(role) {
			r.SetDefaults(d.Class, d.PrivilegeScope, d.ACL.WithoutRole(role))
		}
	}
}

// DefaultsMention reports whether r has default privileges that refer to the given role. If that role is r itself,
// it reports whether r has any default privileges at all.
func (r *Role) DefaultsMention(role object.RoleID) bool {
	return slices.ContainsFunc(r.DefaultPrivileges, func(d DefaultPrivileges) bool { return r.ID == role || d.ACL.Mentions(role) })
}

// NewEntry returns the catalog entry for an object that r creates in the given scope, with r's default privileges
// applied.
func (r *Role) NewEntry(id object.OID, c ObjectClass, in PrivilegeScope) *Entry {
	e := &Entry{OID: id, Class: c, Owner: r.ID}
	if c == DatabaseClass {
		e.ACL = systemEntry(Database, c).ACL.ReplaceRole(BootstrapRole, r.ID)
		return e
	}
	whole := PrivilegeScope{Database: in.Database}
	if !slices.ContainsFunc(r.DefaultPrivileges, func(d DefaultPrivileges) bool {
		return d.Class == c && (d.PrivilegeScope == whole || d.PrivilegeScope == in)
	}) {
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

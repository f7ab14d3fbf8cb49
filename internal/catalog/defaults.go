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
	// Schema is where it holds; 0: everywhere.
	Schema object.OID `json:"schema,omitempty"`
	// ACL is added, for a schema, to the list that holds everywhere.
	ACL privilege.List `json:"acl"`
}

// ownerList is the list of what nobody was given anything of.
func ownerList(owner object.RoleID, c Class) privilege.List {
	return privilege.List{{Grantee: owner, Grantor: owner, Rights: c.All()}}
}

// DefaultsOf returns what ALTER DEFAULT PRIVILEGES begins with for a class and a schema, or 0.
func (r *Role) DefaultsOf(c Class, schema object.OID) privilege.List {
	for _, d := range r.Defaults {
		if d.Class == c && d.Schema == schema {
			return d.ACL
		}
	}
	if schema != 0 {
		return nil
	}
	return ownerList(r.ID, c)
}

// SetDefaults replaces the list of a class and a schema. One that says what holds anyway is left out.
func (r *Role) SetDefaults(c Class, schema object.OID, l privilege.List) {
	r.Defaults = slices.DeleteFunc(slices.Clone(r.Defaults), func(d Defaults) bool { return d.Class == c && d.Schema == schema })
	if schema != 0 && len(l) == 0 || schema == 0 && slices.Equal(l, ownerList(r.ID, c)) {
		return
	}
	r.Defaults = append(r.Defaults, Defaults{Class: c, Schema: schema, ACL: l})
}

// DenyDefaults takes from another role what it would have on what the role will make.
func (r *Role) DenyDefaults(role object.RoleID) {
	for _, d := range r.Defaults {
		if d.ACL.Mentions(role) {
			r.SetDefaults(d.Class, d.Schema, d.ACL.Without(role))
		}
	}
}

// DefaultsMention reports whether the role has set default privileges that name a role. Its own
// always do.
func (r *Role) DefaultsMention(role object.RoleID) bool {
	return slices.ContainsFunc(r.Defaults, func(d Defaults) bool { return r.ID == role || d.ACL.Mentions(role) })
}

// NewEntry is the entry of something that a role makes in a schema; 0: in none.
func (r *Role) NewEntry(id object.OID, c Class, schema object.OID) *Entry {
	e := &Entry{OID: id, Class: c, Owner: r.ID}
	if c == DatabaseClass {
		e.ACL = systemEntry(Database, c).ACL.Replace(BootstrapRole, r.ID)
		return e
	}
	if !slices.ContainsFunc(r.Defaults, func(d Defaults) bool { return d.Class == c && (d.Schema == 0 || d.Schema == schema) }) {
		return e
	}
	e.ACL = slices.Clone(r.DefaultsOf(c, 0))
	if schema == 0 {
		return e
	}
	for _, it := range r.DefaultsOf(c, schema) {
		e.ACL = e.ACL.With(it)
	}
	return e
}

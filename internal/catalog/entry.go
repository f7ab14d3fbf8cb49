package catalog

import (
	"maps"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// Entry holds the attributes that all catalog objects have in common: owner, privileges and comments. Everything
// else, including the name and schema, is in the object's descriptor (Table, Schema, PlacementPolicy). The two
// change independently. GRANT and ALTER ... OWNER do not touch the descriptor, so they involve no partition and
// invalidate no plan.
//
// Roles belong to the whole cluster and have no Entry.
type Entry struct {
	OID   object.OID  `json:"oid"`
	Class ObjectClass `json:"class"`
	// Version is the oracle's logical clock at the time the entry was created or last changed.
	Version uint64        `json:"version"`
	Owner   object.RoleID `json:"owner"`
	// ACL is the access control list. A nil list, unlike an empty one, means the default privileges of the class
	// (see Privileges).
	ACL privilege.ACL `json:"acl,omitzero"`
	// Columns holds the access control lists of a table's columns, keyed by index in Table.Columns. For a database, it
	// holds those of the system schemas, keyed by their OIDs (see Snapshot.Entry).
	Columns map[int]privilege.ACL `json:"columns,omitempty"`
	// Comments holds the comments on the object and on its parts.
	Comments []Comment `json:"comments,omitempty"`
	// Limits holds the limits of placement groups.
	Limits LimitSet `json:"limits,omitzero"`
}

// ObjectClass is the kind of a catalog object. It determines which type of descriptor the object has. The values
// are stored on disk, so only append new ones.
type ObjectClass uint8

// The object classes.
const (
	TableClass ObjectClass = iota + 1
	SchemaClass
	PlacementPolicyClass
	DatabaseClass
	RoleClass // only used in RequiredPrivilege; roles have no Entry
	SequenceClass
	TypeClass
	ExtensionClass
	RoutineClass
	OperatorClass
	CollationClass
	PublicationClass
	StatisticsClass
)

// Database is the OID of the initial database, regardless of the name under which clients connect to it.
const Database object.OID = 5

// String returns the name of the class as used in error messages.
func (c ObjectClass) String() string {
	switch c {
	case TableClass:
		return "table"
	case SchemaClass:
		return "schema"
	case PlacementPolicyClass:
		return "policy"
	case DatabaseClass:
		return "database"
	case RoleClass:
		return "role"
	case SequenceClass:
		return "sequence"
	case TypeClass:
		return "type"
	case ExtensionClass:
		return "extension"
	case RoutineClass:
		return "function"
	case OperatorClass:
		return "operator"
	case CollationClass:
		return "collation"
	case PublicationClass:
		return "publication"
	case StatisticsClass:
		return "statistics object"
	}
	return "unknown object"
}

// AllPrivileges returns all privileges that can be granted on an object of the class.
func (c ObjectClass) AllPrivileges() privilege.Set {
	switch c {
	case TableClass:
		return privilege.Insert | privilege.Select | privilege.Update | privilege.Delete | privilege.Truncate |
			privilege.References | privilege.Trigger | privilege.Move
	case SchemaClass:
		return privilege.Usage | privilege.Create
	case RoutineClass:
		return privilege.Execute
	case TypeClass:
		return privilege.Usage
	case SequenceClass:
		return privilege.Usage | privilege.Select | privilege.Update
	case DatabaseClass:
		return privilege.Create | privilege.Temporary | privilege.Connect
	}
	return 0
}

// isPublicByDefault reports whether every role has all privileges on a new object of the class.
func (c ObjectClass) isPublicByDefault() bool { return c == RoutineClass || c == TypeClass }

// ColumnPrivileges is the set of privileges that can be granted on individual columns.
const ColumnPrivileges = privilege.Insert | privilege.Select | privilege.Update | privilege.References

// Privileges returns the object's access control list. If no privilege was ever granted or revoked, it returns the
// default list, which gives the owner all privileges, and lets every role use a routine or a type.
func (e *Entry) Privileges() privilege.ACL {
	if e.ACL != nil || e.Class.AllPrivileges() == 0 {
		return e.ACL
	}
	return defaultACL(e.Owner, e.Class)
}

// MentionsRole reports whether any of the entry's access control lists refers to the role.
func (e *Entry) MentionsRole(role object.RoleID) bool {
	if e.ACL.Mentions(role) {
		return true
	}
	for _, l := range e.Columns {
		if l.Mentions(role) {
			return true
		}
	}
	return false
}

// ChangeOwner transfers the object to another role. The new owner replaces the old one in all access control lists,
// both as grantee and as grantor.
func (e *Entry) ChangeOwner(to object.RoleID) {
	e.ACL = e.ACL.ReplaceRole(e.Owner, to)
	if e.Class != DatabaseClass { // the system schemas keep their owner
		columns := make(map[int]privilege.ACL, len(e.Columns))
		for i, l := range e.Columns {
			columns[i] = l.ReplaceRole(e.Owner, to)
		}
		e.Columns = columns
	}
	e.Owner = to
}

// RevokeAll removes all privileges on the object that were granted to or by the role.
func (e *Entry) RevokeAll(role object.RoleID) {
	e.ACL = e.ACL.WithoutRole(role)
	columns := make(map[int]privilege.ACL, len(e.Columns))
	for i, l := range e.Columns {
		columns[i] = l.WithoutRole(role)
	}
	e.Columns = columns
}

// PublicSchemaACL returns the privileges on schema public in a new database.
func PublicSchemaACL() privilege.ACL {
	return privilege.ACL{
		{Grantee: DatabaseOwner, Grantor: DatabaseOwner, Rights: SchemaClass.AllPrivileges()},
		{Grantee: privilege.Public, Grantor: DatabaseOwner, Rights: privilege.Usage},
	}
}

// systemEntry returns the implicit entry of a built-in object, or of an object created before the catalog recorded
// owners. The owner is the bootstrap role, except that DatabaseOwner owns the public schema.
func systemEntry(id object.OID, c ObjectClass) *Entry {
	e := &Entry{OID: id, Class: c, Owner: BootstrapRole}
	all := privilege.ACLItem{Grantee: BootstrapRole, Grantor: BootstrapRole, Rights: c.AllPrivileges()}
	switch id {
	case PublicSchema:
		e.Owner, e.ACL = DatabaseOwner, PublicSchemaACL()
	case CatalogSchema, InformationSchema, ServerSchema:
		e.ACL = privilege.ACL{all, {Grantee: privilege.Public, Grantor: BootstrapRole, Rights: privilege.Usage}}
	case Database:
		e.ACL = privilege.ACL{all, {Grantee: privilege.Public, Grantor: BootstrapRole, Rights: privilege.Temporary | privilege.Connect}}
	}
	return e
}

// Entry returns the catalog entry of an object, or its implicit entry if none is stored. It never returns nil.
//
// All databases share the entry of a system schema, but each can replace its privileges. The result has those of the snapshot's
// database, so it must be stored with SetSystemSchemaACL.
func (s *Snapshot) Entry(id object.OID, c ObjectClass) *Entry {
	e := s.SharedEntry(id, c)
	if !IsSystemSchema(id) {
		return e
	}
	if database := s.Entries.Get(s.DatabaseOID()); database != nil {
		if own, ok := database.Columns[int(id)]; ok {
			e = new(*e)
			e.ACL = own
		}
	}
	return e
}

// SharedEntry is like Snapshot.Entry, but ignores the privileges that a database has on a system schema.
func (o *Objects) SharedEntry(id object.OID, c ObjectClass) *Entry {
	if e := o.Entries.Get(id); e != nil {
		return e
	}
	return systemEntry(id, c)
}

// IsSystemSchema reports whether id is a schema that all databases have, and in which nothing can be created or changed.
func IsSystemSchema(id object.OID) bool {
	return id == CatalogSchema || id == InformationSchema || id == ServerSchema
}

// SetSystemSchemaACL sets the privileges on a system schema within the database e. It needs format.SystemSchemaGrants.
func (e *Entry) SetSystemSchemaACL(schema object.OID, l privilege.ACL) {
	own := map[int]privilege.ACL{}
	maps.Copy(own, e.Columns)
	own[int(schema)] = l
	e.Columns = own
}

// OwnerOf returns the owner of a table or a definition. ok is false if the object was dropped. Use it instead of Entry
// to act as the owner, because the implicit entry of a dropped object belongs to a superuser.
func (s *Snapshot) OwnerOf(id object.OID, c ObjectClass) (owner object.RoleID, ok bool) {
	if s.Definitions.Get(id) == nil && s.TableByOID(id) == nil {
		return 0, false
	}
	return s.Entry(id, c).Owner, true
}

// SchemaOf returns the schema that contains the entry's object, or 0 if the object is not in a schema. For a schema
// it returns the schema itself.
func (s *Snapshot) SchemaOf(e *Entry) object.OID {
	if e.Class == SchemaClass {
		return e.OID
	}
	if d := s.Definitions.Get(e.OID); d != nil {
		return d.Schema
	}
	if t := s.TableByOID(e.OID); t != nil {
		return t.Schema
	}
	return 0
}

// NameOf returns the unqualified name of the entry's object, or "" if the object was dropped.
func (s *Snapshot) NameOf(e *Entry) string {
	if d := s.Definitions.Get(e.OID); d != nil {
		return d.SQLName()
	}
	switch e.Class {
	case TableClass:
		if t := s.TableByOID(e.OID); t != nil {
			return t.Name
		}
	case SchemaClass:
		if found := s.SchemaByID(e.OID); found != nil {
			return found.Name
		}
	case PlacementPolicyClass:
		for i := range s.Policies {
			if s.Policies[i].OID == e.OID {
				return s.Policies[i].Name
			}
		}
	}
	return ""
}

package catalog

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/privilege"
)

// Entry is what all that the catalog describes has in common, whatever it is: whose it is, and
// who may do what with it. What it is beside that, its name and its schema too, is in the
// description of its class (Table, Schema, Policy). The two change independently: GRANT and
// ALTER .. OWNER leave the description alone, so that no partition has to know of them, and
// nothing that is planned becomes old.
//
// Roles are the cluster's, and have no entry.
type Entry struct {
	OID   object.OID `json:"oid"`
	Class Class      `json:"class"`
	// Version is the oracle's clock when the entry was made, or changed last.
	Version uint64        `json:"version"`
	Owner   object.RoleID `json:"owner"`
	// ACL says who may do what; nil, which an empty one is not: what the class has by default
	// (Privileges).
	ACL privilege.List `json:"acl,omitzero"`
	// Columns are those of single columns of a table, by their indexes in Table.Columns.
	Columns map[int]privilege.List `json:"columns,omitempty"`
	// Comments are those on the object and its parts.
	Comments []Comment `json:"comments,omitempty"`
}

// Class says what an entry is, and so where it is described. On disk: append only.
type Class uint8

// The classes.
const (
	TableClass Class = iota + 1
	SchemaClass
	PolicyClass
	DatabaseClass
	RoleClass // a role has no entry: see Need
	SequenceClass
	TypeClass
	ExtensionClass
)

// Database is the oid of the one database that there is, whatever name clients give it.
const Database object.OID = 5

// String names the class as messages do.
func (c Class) String() string {
	switch c {
	case TableClass:
		return "table"
	case SchemaClass:
		return "schema"
	case PolicyClass:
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
	}
	return "unknown object"
}

// All are the privileges that there are on an object of the class.
func (c Class) All() privilege.Set {
	switch c {
	case TableClass:
		return privilege.Insert | privilege.Select | privilege.Update | privilege.Delete | privilege.Truncate |
			privilege.References | privilege.Trigger | privilege.Move
	case SchemaClass:
		return privilege.Usage | privilege.Create
	case SequenceClass:
		return privilege.Usage | privilege.Select | privilege.Update
	case DatabaseClass:
		return privilege.Create | privilege.Temporary | privilege.Connect
	}
	return 0
}

// OfColumns are the privileges that there are on single columns of a table.
const OfColumns = privilege.Insert | privilege.Select | privilege.Update | privilege.References

// Privileges are the entry's, with what follows from its owner where nobody was given or denied
// anything.
func (e *Entry) Privileges() privilege.List {
	if e.ACL != nil || e.Class.All() == 0 {
		return e.ACL
	}
	return ownerList(e.Owner, e.Class)
}

// Grants reports whether the entry's access control lists name a role.
func (e *Entry) Grants(role object.RoleID) bool {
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

// Give makes the entry another role's. What the owner had, and has given, its successor has, and
// has given.
func (e *Entry) Give(to object.RoleID) {
	e.ACL = e.ACL.Replace(e.Owner, to)
	columns := make(map[int]privilege.List, len(e.Columns))
	for i, l := range e.Columns {
		columns[i] = l.Replace(e.Owner, to)
	}
	e.Columns, e.Owner = columns, to
}

// Deny takes from a role all privileges that it has, and those that it has given.
func (e *Entry) Deny(role object.RoleID) {
	e.ACL = e.ACL.Without(role)
	columns := make(map[int]privilege.List, len(e.Columns))
	for i, l := range e.Columns {
		columns[i] = l.Without(role)
	}
	e.Columns = columns
}

// systemEntry is the entry of what PostgreSQL has from the beginning, or of what was made before
// the catalog had owners: the bootstrap role's.
func systemEntry(id object.OID, c Class) *Entry {
	e := &Entry{OID: id, Class: c, Owner: BootstrapRole}
	all := privilege.Item{Grantee: BootstrapRole, Grantor: BootstrapRole, Rights: c.All()}
	switch id {
	case PublicSchema:
		e.Owner = DatabaseOwner
		all.Grantee, all.Grantor = DatabaseOwner, DatabaseOwner
		e.ACL = privilege.List{all, {Grantee: privilege.Public, Grantor: DatabaseOwner, Rights: privilege.Usage}}
	case CatalogSchema, InformationSchema, ServerSchema:
		e.ACL = privilege.List{all, {Grantee: privilege.Public, Grantor: BootstrapRole, Rights: privilege.Usage}}
	case Database:
		e.ACL = privilege.List{all, {Grantee: privilege.Public, Grantor: BootstrapRole, Rights: privilege.Temporary | privilege.Connect}}
	}
	return e
}

// Entry returns the entry of an object of a class. It is never nil.
func (s *Snapshot) Entry(id object.OID, c Class) *Entry {
	if e := s.Entries[id]; e != nil {
		return e
	}
	return systemEntry(id, c)
}

// SchemaOf is the schema that an entry is about, or that this is in; 0 for what is in none.
func (s *Snapshot) SchemaOf(e *Entry) object.OID {
	if e.Class == SchemaClass {
		return e.OID
	}
	if d := s.Definitions[e.OID]; d != nil {
		return d.Schema
	}
	if t := s.TableByOID(e.OID); t != nil {
		return t.Schema
	}
	return 0
}

// NameOf is the name of what an entry is about, without its schema; empty if it is gone.
func (s *Snapshot) NameOf(e *Entry) string {
	if d := s.Definitions[e.OID]; d != nil {
		return d.Name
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
	case PolicyClass:
		for i := range s.Policies {
			if s.Policies[i].OID == e.OID {
				return s.Policies[i].Name
			}
		}
	}
	return ""
}

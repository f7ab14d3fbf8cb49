package catalog

import (
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/privilege"
)

// The predefined roles, other than the bootstrap role. Those that also exist in PostgreSQL have the same OIDs as
// there. Actor determines the privileges of their members.
const (
	// Monitor is pg_monitor, whose members can see the activity of other roles.
	Monitor object.RoleID = 3373
	// DatabaseOwner is pg_database_owner, whose only member is the owner of the database. It owns
	// schema public.
	DatabaseOwner object.RoleID = 6171
	// ReadAllData and WriteAllData are pg_read_all_data and pg_write_all_data.
	ReadAllData  object.RoleID = 6181
	WriteAllData object.RoleID = 6182
	// SignalBackend is pg_signal_backend, whose members can cancel and terminate other roles' sessions.
	SignalBackend object.RoleID = 4200
	// Admin is ssmr_admin, whose members can control the placement of all tables.
	Admin object.RoleID = 13100
)

// firstUserRole is the lowest ID of a user-created role.
const firstUserRole object.RoleID = 16384

// PredefinedRoles returns the roles that every cluster starts with, sorted by name.
func PredefinedRoles() []Role {
	return []Role{
		{ID: DatabaseOwner, Name: "pg_database_owner", ConnectionLimit: -1},
		{ID: Monitor, Name: "pg_monitor", ConnectionLimit: -1},
		{ID: ReadAllData, Name: "pg_read_all_data", ConnectionLimit: -1},
		{ID: SignalBackend, Name: "pg_signal_backend", ConnectionLimit: -1},
		{ID: WriteAllData, Name: "pg_write_all_data", ConnectionLimit: -1},
		Bootstrap(),
		{ID: Admin, Name: "ssmr_admin", ConnectionLimit: -1},
	}
}

// Predefined reports whether r is one of the PredefinedRoles.
func (r *Role) Predefined() bool { return r.ID != 0 && r.ID < firstUserRole }

// predefinedRights returns the privileges that the actor has on every object of class c, because it is a
// predefined role or inherits from one.
func (a *Actor) predefinedRights(c ObjectClass) (all privilege.Set) {
	reads, writes := a.HasPrivilegesOf(ReadAllData), a.HasPrivilegesOf(WriteAllData)
	switch {
	case c == TableClass:
		if reads {
			all |= privilege.Select
		}
		if writes {
			all |= privilege.Insert | privilege.Update | privilege.Delete
		}
		if a.HasPrivilegesOf(Admin) {
			all |= privilege.Move
		}
	case c == SequenceClass:
		if reads {
			all |= privilege.Select
		}
		if writes {
			all |= privilege.Update
		}
	case c == SchemaClass && (reads || writes):
		all = privilege.Usage
	}
	return all
}

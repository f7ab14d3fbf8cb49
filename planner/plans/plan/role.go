package plan

import "github.com/ssmr/ssmr/internal/catalog"

// ChangeRoles creates, alters or drops roles, or changes their memberships. The plan's tag distinguishes CREATE,
// ALTER, DROP, GRANT and REVOKE ROLE.
type ChangeRoles struct {
	Change catalog.RoleChange
	// Notices report missing roles that IF EXISTS skips, and changes that are already in effect.
	Notices []Notice
}

// Grant grants or revokes privileges.
type Grant struct {
	Change catalog.EntryChange
	// Defaults updates the roles whose default privileges change.
	Defaults catalog.RoleChange
	// Notices are warnings about privileges that the current role could not grant or revoke.
	Notices []Notice
}

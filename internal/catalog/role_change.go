package catalog

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// CheckRoleChange returns an error if the acting role, given as the first argument, is not allowed to make the
// change. Only a superuser can change a superuser role. Changing any other role requires CREATEROLE, with these
// exceptions: the ADMIN OPTION is sufficient to change memberships, and every role can change its own password and
// its own settings.
func (s *Snapshot) CheckRoleChange(by *Role, change *RoleChange) error {
	if by.Superuser {
		return nil
	}
	denied := func(format string, args ...any) error {
		return pgerror.New(pgerror.InsufficientPrivilege, format, args...)
	}
	for i := range change.Drop {
		switch r := &change.Drop[i]; {
		case r.Superuser:
			return denied("must be superuser to drop superusers")
		case !by.CreateRole:
			return denied("permission denied to drop role")
		}
	}
	for i := range change.Settings {
		switch of := &change.Settings[i]; {
		case of.Role == by.ID:
		case of.Role == 0 && s.DatabaseNamed(of.Database) != nil && s.Actor(by.ID).Owns(s.Entry(s.DatabaseNamed(of.Database).OID, DatabaseClass)):
		case of.Role == 0 && of.Database != "":
			return denied("must be owner of database %s", of.Database)
		case of.Role == 0:
			return denied("must be superuser to alter settings globally")
		case !by.CreateRole:
			return denied("permission denied")
		case s.RoleByID(of.Role) != nil && s.RoleByID(of.Role).Superuser:
			return denied("must be superuser to alter superusers")
		}
	}
	for i := range change.Set {
		next := &change.Set[i]
		was := s.RoleByID(next.ID)
		switch {
		case next.ID == 0 && (next.Superuser || next.Replication || next.BypassRLS):
			return denied("must be superuser to create superusers, and roles with REPLICATION or BYPASSRLS")
		case next.ID == 0 && !by.CreateRole:
			return denied("permission denied to create role")
		case next.ID == 0:
			if err := checkMembershipChange(s, by, nil, next); err != nil {
				return err
			}
		case was == nil:
			// The role no longer exists, so the oracle will reject the change.
		case was.Superuser || next.Superuser || was.Replication != next.Replication || was.BypassRLS != next.BypassRLS:
			return denied("must be superuser to alter superuser roles or change superuser attribute")
		default:
			if err := checkAlterRole(s, by, was, next); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkAlterRole returns an error if the acting role is not allowed to alter another role or itself. The altered
// role must not be a superuser. The three role arguments are, in order, the acting role, the old version of the
// altered role, and its new version.
func checkAlterRole(snap *Snapshot, by, was, next *Role) error {
	if err := checkMembershipChange(snap, by, was, next); err != nil || by.CreateRole {
		return err
	}
	same := *next
	same.MemberOf = was.MemberOf
	if by.ID == was.ID {
		same.Secret = was.Secret
	}
	if !sameAttributes(&same, was) {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied")
	}
	return nil
}

// checkMembershipChange returns an error if the acting role is not allowed to grant or revoke the memberships that
// differ between the old and new versions of a role. The roles are passed as for checkAlterRole. Only superusers can
// change membership in a superuser role, because a member can switch to that role.
func checkMembershipChange(snap *Snapshot, by, was, next *Role) error {
	memberships := make(map[object.RoleID]Membership)
	if was != nil {
		for _, m := range was.MemberOf {
			memberships[m.Role] = m
		}
	}
	changed := make(map[object.RoleID]bool)
	for _, m := range next.MemberOf {
		if old, had := memberships[m.Role]; !had || old != m {
			changed[m.Role] = true
		}
		delete(memberships, m.Role)
	}
	for id := range memberships {
		changed[id] = true
	}
	for _, id := range slices.Sorted(maps.Keys(changed)) {
		switch role := snap.RoleByID(id); {
		case role == nil: // the role was dropped
		case role.Superuser:
			return pgerror.New(pgerror.InsufficientPrivilege, "must be superuser to alter superusers")
		case !by.CreateRole && !snap.HasAdminOption(by.ID, id):
			return pgerror.New(pgerror.InsufficientPrivilege, "must have admin option on role \"%s\"", role.Name)
		}
	}
	return nil
}

// sameAttributes reports whether two roles have the same attributes. It ignores memberships and the attributes that
// only a superuser can change.
func sameAttributes(a, b *Role) bool {
	x, y := *a, *b
	x.MemberOf, y.MemberOf = nil, nil
	return x.Name == y.Name && x.CreateRole == y.CreateRole && x.CreateDB == y.CreateDB && x.Login == y.Login && x.NoInherit == y.NoInherit &&
		x.ConnectionLimit == y.ConnectionLimit && x.ValidUntil.Equal(y.ValidUntil) && x.Secret == y.Secret && x.Comment == y.Comment
}

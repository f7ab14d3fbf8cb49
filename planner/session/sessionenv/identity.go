package sessionenv

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/session/settings"
)

// Identity owns the roles of a session: the role that logged in, the session user and the current role.
type Identity struct {
	Audit   func(parameter, value string, err error) // records an attempt to change a role
	Conn    *Connection
	Frame   *Frame
	Catalog *Catalog
	Values  *settings.Values

	Login object.RoleID // role that logged in; 0 in an internal session, which acts as the bootstrap role
	// AssumedRoles maps each role name used in SET ROLE or SET SESSION AUTHORIZATION to the ID that the name
	// referred to when that statement ran.
	AssumedRoles  map[string]object.RoleID
	Security      SecurityContext // overrides the current role during Roles.RunAs
	Owner, Acting NamedRole       // the session user and the current role, as computed by refresh
	cachedActor   *catalog.Actor  // cached result of Actor
}

// Role returns the ID of the current role.
func (ident *Identity) Role() object.RoleID { return ident.Acting.ID }

// Actor returns the current role with its privileges according to the node's latest catalog. Every execution calls
// it, so the result is cached until the catalog or the role changes.
func (ident *Identity) Actor() *catalog.Actor {
	snap, id := ident.Catalog.Current(), ident.Role()
	if ident.cachedActor == nil || !ident.cachedActor.Is(id, snap) {
		ident.cachedActor = snap.Actor(id)
		ident.cachedActor.Database = ident.Conn.Database
	}
	return ident.cachedActor
}

// RoleOf returns a role. A role that has been dropped has no name and no attributes.
func (ident *Identity) RoleOf(id object.RoleID) *catalog.Role {
	if r := ident.Catalog.Current().RoleByID(id); r != nil {
		return r
	}
	return &catalog.Role{ID: id}
}

// CurrentUser returns the present name of the current role, or "" if that role has been dropped.
func (ident *Identity) CurrentUser() string { return ident.RoleOf(ident.Acting.ID).Name }

// SessionUser is like CurrentUser, for the session user.
func (ident *Identity) SessionUser() string { return ident.RoleOf(ident.Owner.ID).Name }

// NamedRole is a role ID together with the name under which the session assumed the role. That name may belong to
// another role by now, so it must not decide what the session may do.
type NamedRole struct {
	Name string
	ID   object.RoleID
}

// authenticated returns the role that logged in.
func (ident *Identity) authenticated() NamedRole {
	if ident.Login == 0 {
		return NamedRole{ident.Conn.User, catalog.BootstrapRole}
	}
	return NamedRole{ident.Conn.User, ident.Login}
}

// LoginIsSuperuser reports whether the role that logged in is a superuser.
func (ident *Identity) LoginIsSuperuser() bool {
	return ident.Catalog.Current().Actor(ident.authenticated().ID).Superuser
}

// refresh recomputes the session user and the current role. The current role is that of the innermost RunAs call, if
// there is one, and otherwise the role that the session's settings select.
func (ident *Identity) refresh() {
	ident.Owner, ident.Acting = ident.identities()
	if ident.Security.Active() {
		ident.Acting = ident.Security.role
	}
}

// identities returns the session user (owner) and the role selected by SET ROLE (acting), which defaults to the
// session user.
func (ident *Identity) identities() (owner, acting NamedRole) {
	owner = ident.authenticated()
	if name := ident.Values.Get("session_authorization"); name != owner.Name {
		owner = NamedRole{name, ident.AssumedRoles[name]}
	}
	acting = owner
	if name := ident.Values.Get("role"); name != settings.NoRole {
		acting = NamedRole{name, ident.AssumedRoles[name]}
	}
	return owner, acting
}

// checkChange validates a new value for the parameter role or session_authorization. Only superusers may
// change session_authorization. SET ROLE requires membership in the target role.
func (ident *Identity) checkChange(key, name string) error {
	login := ident.authenticated()
	if key == "role" && name == settings.NoRole || key == "session_authorization" && name == login.Name {
		return nil
	}
	role := ident.Catalog.Current().Role(name)
	if role == nil && ident.Frame.Ctx != nil { // the role may have just been created
		_ = ident.Catalog.Node.Refresh(ident.Frame.Ctx)
		role = ident.Catalog.Current().Role(name)
	}
	if role == nil {
		return pgerror.New(pgerror.InvalidParameterValue, "role \"%s\" does not exist", name)
	}
	if key == "role" {
		if owner := ident.RoleOf(ident.Owner.ID); !owner.Superuser && !ident.Catalog.Current().IsMember(owner.ID, role.ID) {
			return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set role \"%s\"", name)
		}
	} else if role.ID != login.ID && !ident.RoleOf(login.ID).Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set session authorization")
	}
	if ident.AssumedRoles == nil {
		ident.AssumedRoles = make(map[string]object.RoleID)
	}
	ident.AssumedRoles[name] = role.ID
	return nil
}

// QuotaRole returns the role whose quota of shared resources the session is charged to. It returns 0 if no quota
// applies, as for superusers.
func (ident *Identity) QuotaRole() object.RoleID {
	if role := ident.Catalog.Current().RoleByID(ident.Login); role != nil && !role.Superuser {
		return role.ID
	}
	return 0
}

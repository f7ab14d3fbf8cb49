package planner

import (
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/privilege"
	"github.com/ssmr/ssmr/planner/settings"
)

// loginCounts counts the sessions of each role on this node.
type loginCounts struct {
	mu       sync.Mutex
	sessions map[object.RoleID]int // guarded by mu
}

// logIn logs the client in as the requested role, if that role may log in. If the client did not have to
// authenticate and the role does not exist, the session gets the privileges of the bootstrap role. That is safe
// because the client could have requested the bootstrap role directly.
func (s *Session) logIn(ctx context.Context) error {
	known := s.backend.deps.Catalog
	role := known.Catalog().Role(s.startup.User)
	if role == nil && s.startup.Authenticated { // the role may have just been created
		_ = known.Refresh(ctx)
		role = known.Catalog().Role(s.startup.User)
	}
	switch {
	case role == nil && s.startup.Authenticated:
		return pgerror.New(pgerror.InvalidAuthorization, "role \"%s\" does not exist", s.startup.User)
	case role != nil && !role.Login:
		return pgerror.New(pgerror.InvalidAuthorization, "role \"%s\" is not permitted to log in", s.startup.User)
	}
	if err := s.findDatabase(ctx); err != nil {
		return err
	}
	switch {
	case s.startup.Reserved && (role == nil || !role.Superuser):
		return pgerror.New(pgerror.TooManyConnections, "sorry, too many clients already").
			WithDetail("The remaining connection slots are reserved for superusers.").
			WithHint("Use a connection pool, limit individual roles with ALTER ROLE ... CONNECTION LIMIT, or raise limits.connections in the server's configuration.")
	case role == nil:
		return nil
	}
	if !s.mayConnect(role.ID) && (known.Refresh(ctx) != nil || !s.mayConnect(role.ID)) {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for database \"%s\"", s.startup.Database).
			WithDetail("User does not have CONNECT privilege.")
	}
	e := &s.backend.logins
	e.mu.Lock()
	defer e.mu.Unlock()
	if role.ConnectionLimit >= 0 && !role.Superuser && e.sessions[role.ID] >= role.ConnectionLimit {
		return pgerror.New(pgerror.TooManyConnections, "too many connections for role \"%s\"", s.startup.User)
	}
	if e.sessions == nil {
		e.sessions = make(map[object.RoleID]int)
	}
	e.sessions[role.ID]++
	s.login = role.ID
	if !role.Superuser {
		s.startup.Memory.SetOwner(memory.Owner(role.ID))
	}
	return nil
}

// mayConnect reports whether a role has the CONNECT privilege on the database, according to the node's catalog.
func (s *Session) mayConnect(role object.RoleID) bool {
	need := catalog.RequiredPrivilege{OID: s.currentCatalog().DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Connect}
	return s.currentCatalog().Actor(role).CheckPrivilege(&need) == nil
}

// logOut removes the session from its role's connection count.
func (s *Session) logOut() {
	if s.login == 0 {
		return
	}
	e := &s.backend.logins
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.sessions[s.login]--; e.sessions[s.login] == 0 {
		delete(e.sessions, s.login)
	}
	s.login = 0
}

// role returns the ID of the current role.
func (s *Session) role() object.RoleID { return s.derived.acting.id }

// actor returns the current role with its privileges according to the node's latest catalog. Every execution calls
// it, so the result is cached until the catalog or the role changes.
func (s *Session) actor() *catalog.Actor {
	snap, id := s.currentCatalog(), s.role()
	if s.cachedActor == nil || !s.cachedActor.Is(id, snap) {
		s.cachedActor = snap.Actor(id)
		s.cachedActor.Database = s.startup.Database
	}
	return s.cachedActor
}

func (s *Session) roleOf(id object.RoleID) *catalog.Role {
	if r := s.currentCatalog().RoleByID(id); r != nil {
		return r
	}
	return &catalog.Role{ID: id}
}

// roleIdentity is a role ID together with the name under which the session assumed the role.
type roleIdentity struct {
	name string
	id   object.RoleID
}

// authenticated returns the role that logged in.
func (s *Session) authenticated() roleIdentity {
	if s.login == 0 {
		return roleIdentity{s.startup.User, catalog.BootstrapRole}
	}
	return roleIdentity{s.startup.User, s.login}
}

// identities returns the session user (owner) and the role selected by SET ROLE (acting), which defaults to the
// session user.
func (s *Session) identities() (owner, acting roleIdentity) {
	owner = s.authenticated()
	if name, _ := s.settingValue("session_authorization"); name != owner.name {
		owner = roleIdentity{name, s.assumedRoles[name]}
	}
	acting = owner
	if name, _ := s.settingValue("role"); name != settings.NoRole {
		acting = roleIdentity{name, s.assumedRoles[name]}
	}
	return owner, acting
}

// resetRoleOnAuthChange undoes SET ROLE if the changed parameter is session_authorization.
func (s *Session) resetRoleOnAuthChange(key string, local bool) {
	if key == "session_authorization" {
		s.assign(settings.ByKey("role"), "role", settings.NoRole, local)
	}
}

// checkIdentityChange validates a new value for the parameter role or session_authorization. Only superusers may
// change session_authorization. SET ROLE requires membership in the target role.
func (s *Session) checkIdentityChange(key, name string) error {
	login := s.authenticated()
	if key == "role" && name == settings.NoRole || key == "session_authorization" && name == login.name {
		return nil
	}
	role := s.currentCatalog().Role(name)
	if role == nil && name == login.name && s.login == 0 { // the client logged in under a name that has no role
		role = s.roleOf(login.id)
	}
	if role == nil && s.ctx != nil { // the role may have just been created
		_ = s.backend.deps.Catalog.Refresh(s.ctx)
		role = s.currentCatalog().Role(name)
	}
	if role == nil {
		return pgerror.New(pgerror.InvalidParameterValue, "role \"%s\" does not exist", name)
	}
	if key == "role" {
		if owner := s.roleOf(s.derived.owner.id); !owner.Superuser && !s.currentCatalog().IsMember(owner.ID, role.ID) {
			return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set role \"%s\"", name)
		}
	} else if role.ID != login.id && !s.roleOf(login.id).Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set session authorization")
	}
	if s.assumedRoles == nil {
		s.assumedRoles = make(map[string]object.RoleID)
	}
	s.assumedRoles[name] = role.ID
	return nil
}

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
type logins struct {
	mu       sync.Mutex
	sessions map[object.RoleID]int // guarded by mu
}

// logIn logs the client in as the requested role, if that role may log in. If the client did not have to
// authenticate and the role does not exist, the session gets the privileges of the bootstrap role. That is safe
// because the client could have requested the bootstrap role directly.
func (s *Session) logIn(ctx context.Context) error {
	known := s.backend.deps.Catalog
	role := known.Catalog().Role(s.start.User)
	if role == nil && s.start.Proved { // the role may have just been created
		_ = known.Refresh(ctx)
		role = known.Catalog().Role(s.start.User)
	}
	switch {
	case role == nil && s.start.Proved:
		return pgerror.New(pgerror.InvalidAuthorization, "role \"%s\" does not exist", s.start.User)
	case role != nil && !role.Login:
		return pgerror.New(pgerror.InvalidAuthorization, "role \"%s\" is not permitted to log in", s.start.User)
	}
	if err := s.findDatabase(ctx); err != nil {
		return err
	}
	switch {
	case s.start.Reserved && (role == nil || !role.Superuser):
		return pgerror.New(pgerror.TooManyConnections, "sorry, too many clients already").
			WithDetail("The remaining connection slots are reserved for superusers.").
			WithHint("Use a connection pool, limit individual roles with ALTER ROLE ... CONNECTION LIMIT, or raise limits.connections in the server's configuration.")
	case role == nil:
		return nil
	}
	if !s.mayConnect(role.ID) && (known.Refresh(ctx) != nil || !s.mayConnect(role.ID)) {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for database \"%s\"", s.start.Database).
			WithDetail("User does not have CONNECT privilege.")
	}
	e := &s.backend.logins
	e.mu.Lock()
	defer e.mu.Unlock()
	if role.Connections >= 0 && !role.Superuser && e.sessions[role.ID] >= role.Connections {
		return pgerror.New(pgerror.TooManyConnections, "too many connections for role \"%s\"", s.start.User)
	}
	if e.sessions == nil {
		e.sessions = make(map[object.RoleID]int)
	}
	e.sessions[role.ID]++
	s.login = role.ID
	if !role.Superuser {
		s.start.Memory.BelongsTo(memory.Owner(role.ID))
	}
	return nil
}

// mayConnect reports whether a role has the CONNECT privilege on the database, according to the node's catalog.
func (s *Session) mayConnect(role object.RoleID) bool {
	need := catalog.Need{OID: s.known().DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Connect}
	return s.known().Actor(role).Refuse(&need) == nil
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
func (s *Session) role() object.RoleID { return s.now.acting.id }

// actor returns the current role with its privileges according to the node's latest catalog. Every execution calls
// it, so the result is cached until the catalog or the role changes.
func (s *Session) actor() *catalog.Actor {
	snap, id := s.known(), s.role()
	if s.acting == nil || !s.acting.Is(id, snap) {
		s.acting = snap.Actor(id)
		s.acting.Database = s.start.Database
	}
	return s.acting
}

func (s *Session) roleOf(id object.RoleID) *catalog.Role {
	if r := s.known().RoleByID(id); r != nil {
		return r
	}
	return &catalog.Role{ID: id}
}

// roleIdentity is a role ID together with the name under which the session assumed the role.
type identity struct {
	name string
	id   object.RoleID
}

// authenticated returns the role that logged in.
func (s *Session) authenticated() identity {
	if s.login == 0 {
		return identity{s.start.User, catalog.BootstrapRole}
	}
	return identity{s.start.User, s.login}
}

// identities returns the session user (owner) and the role selected by SET ROLE (acting), which defaults to the
// session user.
func (s *Session) identities() (owner, acting identity) {
	owner = s.authenticated()
	if name, _ := s.value("session_authorization"); name != owner.name {
		owner = identity{name, s.named[name]}
	}
	acting = owner
	if name, _ := s.value("role"); name != settings.NoRole {
		acting = identity{name, s.named[name]}
	}
	return owner, acting
}

// resetRoleOnAuthChange undoes SET ROLE if the changed parameter is session_authorization.
func (s *Session) leaveRole(key string, local bool) {
	if key == "session_authorization" {
		s.assign(settings.Of("role"), "role", settings.NoRole, local)
	}
}

// checkIdentityChange validates a new value for the parameter role or session_authorization. Only superusers may
// change session_authorization. SET ROLE requires membership in the target role.
func (s *Session) mayBecome(key, name string) error {
	login := s.authenticated()
	if key == "role" && name == settings.NoRole || key == "session_authorization" && name == login.name {
		return nil
	}
	role := s.known().Role(name)
	if role == nil && name == login.name && s.login == 0 { // the client logged in under a name that has no role
		role = s.roleOf(login.id)
	}
	if role == nil && s.ctx != nil { // the role may have just been created
		_ = s.backend.deps.Catalog.Refresh(s.ctx)
		role = s.known().Role(name)
	}
	if role == nil {
		return pgerror.New(pgerror.InvalidParameterValue, "role \"%s\" does not exist", name)
	}
	if key == "role" {
		if owner := s.roleOf(s.now.owner.id); !owner.Superuser && !s.known().Member(owner.ID, role.ID) {
			return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set role \"%s\"", name)
		}
	} else if role.ID != login.id && !s.roleOf(login.id).Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set session authorization")
	}
	if s.named == nil {
		s.named = make(map[string]object.RoleID)
	}
	s.named[name] = role.ID
	return nil
}

package planner

import (
	"context"
	"sync"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/settings"
)

// loginCounts counts the sessions of each role on this node.
type loginCounts struct {
	mu       sync.Mutex
	sessions map[object.RoleID]int // guarded by mu
}

// checkQuota fails if another session of a role would leave too few connections for other roles. The reserve is small, because many
// clusters have only one ordinary role. The caller must hold mu.
func (e *loginCounts) checkQuota(role *catalog.Role, capacity int) error {
	if role.Superuser || capacity == 0 {
		return nil
	}
	own, total := e.sessions[role.ID], 0
	for _, n := range e.sessions {
		total += n
	}
	allowed := quota.Limit{Capacity: int64(capacity), ReserveDivisor: 20}.Quota(int64(total - own))
	if int64(own) < allowed || total >= capacity { // the client port enforces the capacity itself
		return nil
	}
	return pgerror.New(pgerror.TooManyConnections, "too many connections for role \"%s\"", role.Name).
		WithDetail("The role can have %d connections to this node. The remaining ones are reserved for other roles.", allowed).
		WithHint("Use a connection pool, or raise limits.connections in the server's configuration.")
}

// identity owns the roles of a session: the role that logged in, the session user and the current role.
type identity struct {
	backend *Backend
	conn    *connection
	frame   *statementFrame
	catalog *catalogView
	values  *settings.Values

	login object.RoleID // role that logged in; 0 for a client without a role, which has all privileges
	// assumedRoles maps each role name used in SET ROLE or SET SESSION AUTHORIZATION to the ID that the name
	// referred to when that statement ran.
	assumedRoles  map[string]object.RoleID
	security      securityContext // overrides the current role during Session.runAs
	owner, acting roleIdentity    // the session user and the current role, as computed by refresh
	cachedActor   *catalog.Actor  // cached result of actor
}

// logIn logs the client in as the requested role, if that role may log in. If the client did not have to
// authenticate and the role does not exist, the session gets the privileges of the bootstrap role. That is safe
// because the client could have requested the bootstrap role directly.
func (ident *identity) logIn(ctx context.Context) error {
	known := ident.backend.deps.Catalog
	role := known.Catalog().Role(ident.conn.User)
	if role == nil && ident.conn.Authenticated { // the role may have just been created
		_ = known.Refresh(ctx)
		role = known.Catalog().Role(ident.conn.User)
	}
	switch {
	case role == nil && ident.conn.Authenticated:
		return pgerror.New(pgerror.InvalidAuthorization, "role \"%s\" does not exist", ident.conn.User)
	case role != nil && !role.Login:
		return pgerror.New(pgerror.InvalidAuthorization, "role \"%s\" is not permitted to log in", ident.conn.User)
	}
	if err := ident.catalog.findDatabase(ctx, ident.conn.Database); err != nil {
		return err
	}
	ident.conn.realDatabase = ident.conn.Database
	if ident.catalog.database == 0 {
		ident.conn.realDatabase = ident.backend.firstDatabase()
	}
	if check := ident.conn.CheckDatabase; check != nil {
		if err := check(ident.conn.realDatabase); err != nil {
			return err
		}
	}
	if c := ident.catalog.current().DefaultCollation(); c.Tag != "" && !c.ICU {
		ident.values.SetInitial("lc_collate", c.Locale)
	}
	switch {
	case ident.conn.Reserved && (role == nil || !role.Superuser):
		return pgerror.New(pgerror.TooManyConnections, "sorry, too many clients already").
			WithDetail("The remaining connection slots are reserved for superusers.").
			WithHint("Use a connection pool, limit individual roles with ALTER ROLE ... CONNECTION LIMIT, or raise limits.connections in the server's configuration.")
	case role == nil:
		return nil
	}
	if !ident.mayConnect(role.ID) && (known.Refresh(ctx) != nil || !ident.mayConnect(role.ID)) {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for database \"%s\"", ident.conn.Database).
			WithDetail("User does not have CONNECT privilege.")
	}
	e := &ident.backend.logins
	e.mu.Lock()
	defer e.mu.Unlock()
	if role.ConnectionLimit >= 0 && !role.Superuser && e.sessions[role.ID] >= role.ConnectionLimit {
		return pgerror.New(pgerror.TooManyConnections, "too many connections for role \"%s\"", ident.conn.User)
	}
	if err := e.checkQuota(role, ident.backend.cfg.Connections); err != nil {
		return err
	}
	if e.sessions == nil {
		e.sessions = make(map[object.RoleID]int)
	}
	e.sessions[role.ID]++
	ident.login = role.ID
	if !role.Superuser {
		ident.conn.chargeTo(role.ID)
	}
	return nil
}

// mayConnect reports whether a role has the CONNECT privilege on the database, according to the node's catalog.
func (ident *identity) mayConnect(role object.RoleID) bool {
	need := catalog.RequiredPrivilege{OID: ident.catalog.current().DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Connect}
	return ident.catalog.current().Actor(role).CheckPrivilege(&need) == nil
}

// logOut removes the session from its role's connection count.
func (ident *identity) logOut() {
	if ident.login == 0 {
		return
	}
	e := &ident.backend.logins
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.sessions[ident.login]--; e.sessions[ident.login] == 0 {
		delete(e.sessions, ident.login)
	}
	ident.login = 0
}

// role returns the ID of the current role.
func (ident *identity) role() object.RoleID { return ident.acting.id }

// actor returns the current role with its privileges according to the node's latest catalog. Every execution calls
// it, so the result is cached until the catalog or the role changes.
func (ident *identity) actor() *catalog.Actor {
	snap, id := ident.catalog.current(), ident.role()
	if ident.cachedActor == nil || !ident.cachedActor.Is(id, snap) {
		ident.cachedActor = snap.Actor(id)
		ident.cachedActor.Database = ident.conn.Database
	}
	return ident.cachedActor
}

func (ident *identity) roleOf(id object.RoleID) *catalog.Role {
	if r := ident.catalog.current().RoleByID(id); r != nil {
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
func (ident *identity) authenticated() roleIdentity {
	if ident.login == 0 {
		return roleIdentity{ident.conn.User, catalog.BootstrapRole}
	}
	return roleIdentity{ident.conn.User, ident.login}
}

// loginIsSuperuser reports whether the role that logged in is a superuser.
func (ident *identity) loginIsSuperuser() bool {
	return ident.catalog.current().Actor(ident.authenticated().id).Superuser
}

// refresh recomputes the session user and the current role. The current role is that of the innermost runAs call, if
// there is one, and otherwise the role that the session's settings select.
func (ident *identity) refresh() {
	ident.owner, ident.acting = ident.identities()
	if ident.security.active() {
		ident.acting = ident.security.role
	}
}

// identities returns the session user (owner) and the role selected by SET ROLE (acting), which defaults to the
// session user.
func (ident *identity) identities() (owner, acting roleIdentity) {
	owner = ident.authenticated()
	if name := ident.values.Get("session_authorization"); name != owner.name {
		owner = roleIdentity{name, ident.assumedRoles[name]}
	}
	acting = owner
	if name := ident.values.Get("role"); name != settings.NoRole {
		acting = roleIdentity{name, ident.assumedRoles[name]}
	}
	return owner, acting
}

// checkChange validates a new value for the parameter role or session_authorization. Only superusers may
// change session_authorization. SET ROLE requires membership in the target role.
func (ident *identity) checkChange(key, name string) error {
	login := ident.authenticated()
	if key == "role" && name == settings.NoRole || key == "session_authorization" && name == login.name {
		return nil
	}
	role := ident.catalog.current().Role(name)
	if role == nil && name == login.name && ident.login == 0 { // the client logged in under a name that has no role
		role = ident.roleOf(login.id)
	}
	if role == nil && ident.frame.ctx != nil { // the role may have just been created
		_ = ident.backend.deps.Catalog.Refresh(ident.frame.ctx)
		role = ident.catalog.current().Role(name)
	}
	if role == nil {
		return pgerror.New(pgerror.InvalidParameterValue, "role \"%s\" does not exist", name)
	}
	if key == "role" {
		if owner := ident.roleOf(ident.owner.id); !owner.Superuser && !ident.catalog.current().IsMember(owner.ID, role.ID) {
			return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set role \"%s\"", name)
		}
	} else if role.ID != login.id && !ident.roleOf(login.id).Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set session authorization")
	}
	if ident.assumedRoles == nil {
		ident.assumedRoles = make(map[string]object.RoleID)
	}
	ident.assumedRoles[name] = role.ID
	return nil
}

// quotaRole returns the role whose quota of shared resources the session is charged to. It returns 0 if no quota
// applies, as for superusers.
func (ident *identity) quotaRole() object.RoleID {
	if role := ident.catalog.current().RoleByID(ident.login); role != nil && !role.Superuser {
		return role.ID
	}
	return 0
}

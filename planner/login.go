package planner

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
)

// Open starts a session.
func (b *Backend) Open(ctx context.Context, start session.Startup) (session.Session, error) {
	s, err := newSession(b, start)
	if err != nil {
		return nil, err
	}
	if err := s.logIn(ctx); err != nil {
		return nil, err
	}
	if start.Replication {
		if err := s.replication.CheckLogin(ctx); err != nil {
			s.logOut()
			return nil, err
		}
	}
	s.register()
	for name, value := range b.deps.Catalog.Catalog().SettingsOf(s.identity.Login, s.conn.Database) {
		if name == catalog.QuotaSetting {
			s.settings.Values.SetInitial(name, value) // only for display
			continue
		}
		// Ignore a stored setting that is no longer valid. An error here would prevent the login that is needed to
		// fix it.
		_ = s.settings.ApplyStartupOption(name, value)
	}
	for name, value := range start.Options {
		err := s.settings.ApplyStartupOption(name, value)
		if known, _ := settings.Find(name); known != nil && known.SuperuserOnly() && !s.identity.LoginIsSuperuser() {
			err = pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set parameter \"%s\"", name)
		}
		if err != nil {
			s.logOut()
			b.activities.Unregister(s.conn.Activity)
			return nil, err
		}
	}
	s.refreshSettings()
	s.count(counters.Sessions)
	return s, nil
}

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

// logIn logs the client in as the requested role, if that role may connect to the requested database.
func (s *Session) logIn(ctx context.Context) error {
	if err := s.adoptFirstClient(ctx); err != nil {
		return err
	}
	known := s.backend.deps.Catalog
	if known.Catalog().Role(s.conn.User) == nil { // the role may have just been created
		lookup, cancel := s.backend.lookupContext(ctx)
		_ = known.Refresh(lookup)
		cancel()
	}
	role := known.Catalog().Role(s.conn.User)
	switch {
	case role == nil:
		return pgerror.New(pgerror.InvalidAuthorization, "role \"%s\" does not exist", s.conn.User)
	case !role.Login:
		return pgerror.New(pgerror.InvalidAuthorization, "role \"%s\" is not permitted to log in", s.conn.User)
	}
	if err := s.findDatabase(ctx, s.conn.Database); err != nil {
		return err
	}
	if c := s.catalog.Current().DefaultCollation().Effective(); c.Tag != "" && !c.ICU {
		s.settings.Values.SetInitial("lc_collate", c.Locale)
	}
	if c := s.catalog.Current().DefaultCollation(); c.CType != "" && !c.ICU {
		s.settings.Values.SetInitial("lc_ctype", c.CType)
	}
	if s.conn.Reserved && !role.Superuser {
		return pgerror.New(pgerror.TooManyConnections, "sorry, too many clients already").
			WithDetail("The remaining connection slots are reserved for superusers.").
			WithHint("Use a connection pool, limit individual roles with ALTER ROLE ... CONNECTION LIMIT, or raise limits.connections in the server's configuration.")
	}
	if !s.mayConnect(role.ID) && (known.Refresh(ctx) != nil || !s.mayConnect(role.ID)) {
		return pgerror.New(pgerror.InsufficientPrivilege, "permission denied for database \"%s\"", s.conn.Database).
			WithDetail("User does not have CONNECT privilege.")
	}
	e := &s.backend.logins
	e.mu.Lock()
	defer e.mu.Unlock()
	if role.ConnectionLimit >= 0 && !role.Superuser && e.sessions[role.ID] >= role.ConnectionLimit {
		return pgerror.New(pgerror.TooManyConnections, "too many connections for role \"%s\"", s.conn.User)
	}
	if err := e.checkQuota(role, s.backend.cfg.Connections); err != nil {
		return err
	}
	if e.sessions == nil {
		e.sessions = make(map[object.RoleID]int)
	}
	e.sessions[role.ID]++
	s.identity.Login = role.ID
	if !role.Superuser {
		s.conn.ChargeTo(role.ID)
	}
	return nil
}

// mayConnect reports whether a role has the CONNECT privilege on the database, according to the node's catalog.
func (s *Session) mayConnect(role object.RoleID) bool {
	need := catalog.RequiredPrivilege{OID: s.catalog.Current().DatabaseOID(), Class: catalog.DatabaseClass, Rights: privilege.Connect}
	return s.catalog.Current().Actor(role).CheckPrivilege(&need) == nil
}

// logOut removes the session from its role's connection count.
func (s *Session) logOut() {
	if s.identity.Login == 0 {
		return
	}
	e := &s.backend.logins
	e.mu.Lock()
	defer e.mu.Unlock()
	e.sessions[s.identity.Login]--
	if e.sessions[s.identity.Login] == 0 {
		delete(e.sessions, s.identity.Login)
	}
	s.identity.Login = 0
}

// lookupContext limits how long a login waits for the oracle. After that, the node's own catalog decides.
func (b *Backend) lookupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, time.Second+4*b.deps.Executor.RoundTrip())
}

// findDatabase resolves the database that the client requested. The maintenance and template databases, which tools
// rely on, are created on first use.
func (s *Session) findDatabase(ctx context.Context, name string) error {
	known := s.backend.deps.Catalog
	first := s.backend.cfg.Database
	lookup, cancel := s.backend.lookupContext(ctx)
	defer cancel()
	if known.Catalog().DatabaseNamed(name) != nil {
		known.TryRefresh(lookup) // the database may have just been altered, or replaced by a new copy of its template
	} else if name != first {
		_ = known.Refresh(lookup) // the database may have just been created
	}
	switch d := known.Catalog().DatabaseNamed(name); {
	case d != nil && d.NoConnections:
		return errNoConnections(name)
	case d != nil:
		s.catalog.Database = d.OID
	case name == first:
	case name == catalog.MaintenanceDatabase || name == catalog.TemplateDatabase:
		return s.makeDatabase(ctx, name)
	case name == catalog.EmptyDatabase:
		return errNoConnections(name)
	default:
		return errNoDatabase(name)
	}
	return nil
}

func errNoDatabase(name string) error {
	return pgerror.New(pgerror.InvalidCatalogName, "database \"%s\" does not exist", name)
}

func errNoConnections(name string) error {
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "database \"%s\" is not currently accepting connections", name)
}

// makeDatabase creates the database that the client requested, owned by the bootstrap role. It also succeeds if
// another client creates the database concurrently.
func (s *Session) makeDatabase(ctx context.Context, name string) error {
	b := s.backend
	err := b.withInternalSession(0, 0, func(creator *Session) error {
		return creator.executeUnchecked(ctx, define.NewDatabase(name, catalog.BootstrapRole))
	})
	_ = b.deps.Catalog.Refresh(ctx)
	if d := b.deps.Catalog.Catalog().DatabaseNamed(name); d != nil {
		s.catalog.Database = d.OID
		return nil
	}
	return cmp.Or(err, errNoDatabase(name))
}

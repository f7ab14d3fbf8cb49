package planner

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/activity"
	"github.com/ssmr/ssmr/planner/backups"
	"github.com/ssmr/ssmr/planner/bind"
	"github.com/ssmr/ssmr/planner/counters"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plancache"
	"github.com/ssmr/ssmr/planner/rewrite"
	"github.com/ssmr/ssmr/planner/settings"
	"github.com/ssmr/ssmr/planner/usage"
)

// Config holds the settings and resource limits of a Backend. Zero values select the defaults.
type Config struct {
	// Version is the ssmr version that version() reports.
	Version string
	// Database is the name that clients must use for the cluster's first database. If it is empty, any name is
	// accepted.
	Database string
	// DefaultPlacement is bind.Config.DefaultPlacement.
	DefaultPlacement string
	// Access holds the node's client authentication rules. This package only displays them and does not enforce
	// them.
	Access auth.Rules
	// Plans and PlanBytes limit the node's plan cache by number of plans and by estimated memory. The defaults are
	// 4096 and 64 MiB.
	Plans     int
	PlanBytes int
	// Statements is the maximum number of prepared statements per session. The default is 4096. Exceeding it fails
	// with 53400.
	Statements int
	// Portals is the maximum number of portals per session. The default is 1024. Exceeding it fails with 53400.
	Portals int
	// Connections is the node's limit of client connections, and Snapshots is a partition's limit of open snapshots. The roles'
	// quotas of connections and of cursors derive from them. Zero means no quota.
	Connections, Snapshots int
	// MaxWorkMem caps the effective work_mem of every session, in bytes. Zero means no cap.
	MaxWorkMem int64
	// Disk stores temporary files for data that does not fit in work_mem. If it is nil, statements that exceed
	// work_mem fail with 53200.
	Disk *spill.Store
	// Memory is charged for the statements that other nodes delegate to this one. If it is nil, they have no limit.
	Memory *memory.Budget
	// Settings overrides the built-in defaults of run-time parameters.
	Settings map[string]string
	Logger   *slog.Logger // nil discards log output
	// Audit logs changes to the schema and to roles. If it is nil, auditing is off.
	Audit *slog.Logger
	// SlowStatements receives the statements that log_min_duration_statement or log_statement selects. The default
	// is Logger.
	SlowStatements *slog.Logger
	// TimeSlices schedules the time slices of CPU-intensive statements. If it is nil, statements never wait for a time
	// slice.
	TimeSlices *timeslice.Scheduler
}

func (c Config) withDefaults() (Config, error) {
	if c.Plans < 0 || c.PlanBytes < 0 || c.Statements < 0 || c.Portals < 0 {
		return c, errors.New("planner: a limit is negative")
	}
	c.Plans = cmp.Or(c.Plans, 4096)
	c.PlanBytes = cmp.Or(c.PlanBytes, 64<<20)
	c.Statements = cmp.Or(c.Statements, 4096)
	c.Portals = cmp.Or(c.Portals, 1024)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.SlowStatements = cmp.Or(c.SlowStatements, c.Logger)
	c.Version = cmp.Or(c.Version, "development")
	return c, nil
}

// capWorkMem limits a session's work_mem to MaxWorkMem.
func (c Config) capWorkMem(bytes int64) int64 {
	if c.MaxWorkMem > 0 {
		return min(bytes, c.MaxWorkMem)
	}
	return bytes
}

// Dependencies holds the components that sessions use.
type Dependencies struct {
	Executor *execute.Executor
	Catalog  txn.Catalog
	// Policies validates the placement options of CREATE TABLE and ALTER TABLE.
	Policies bind.PlacementPolicies
	Clock    execute.Clock // nil means the system clock
	// Locks provides advisory locks. If it is nil, the advisory lock functions are rejected.
	Locks *advisory.Manager
	// Channels provides LISTEN and NOTIFY. If it is nil, those statements are rejected.
	Channels *notify.Broker
	// Peers provides access to the sessions of all nodes. If it is nil, only this node's sessions are visible, and
	// no session can be signaled.
	Peers ClusterSessions
	// Counters sends a request to all nodes, and returns the reports of those that respond. If it is nil, the statistics
	// views show only this node.
	Counters func(context.Context, counters.Request) []counters.Report
	// Backups executes BACKUP and RESTORE. If it is nil, those statements are rejected.
	Backups *backups.Engine
	// Rewrites changes the placement of tables online. If it is nil, such changes block their tables.
	Rewrites *rewrite.Engine
	// Admin executes ALTER CLUSTER and ALTER NODE. If it is nil, those statements are rejected.
	Admin ClusterAdmin
	// Replication provides replication slots. If it is nil, they are rejected.
	Replication *Replication
}

// Backend opens sessions. It implements session.Backend.
type Backend struct {
	cfg     Config
	deps    Dependencies
	plans   *plancache.Cache
	logins  loginCounts
	cursors quota.Pool // see portalSet.takeQuota

	activities activity.Registry
	usage      usage.StatementStats
	workload   usage.Workload
	indexes    pgcatalog.SnapshotIndexCache
	databases  databaseCatalogCache
	sizes      tableSizeCache
	proxies    proxyPool
	started    time.Time

	lastNumbered atomic.Int64 // the time in the latest result of Session.transactionNumber
}

type systemClock struct{}

// Now returns the system time.
func (systemClock) Now() time.Time { return time.Now() }

// New creates a Backend. deps.Executor, deps.Catalog and deps.Policies are required.
func New(cfg Config, deps Dependencies) (*Backend, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if deps.Executor == nil || deps.Catalog == nil || deps.Policies == nil {
		return nil, errors.New("planner: a dependency is missing")
	}
	if deps.Clock == nil {
		deps.Clock = systemClock{}
	}
	b := &Backend{cfg: cfg, deps: deps, plans: plancache.New(cfg.Plans, cfg.PlanBytes), started: deps.Clock.Now()}
	b.usage.Reset(usage.Key{}, b.started)
	for name, value := range cfg.Settings {
		s, _ := settings.Find(name)
		if s == nil {
			return nil, settings.ErrUnknown(name)
		}
		if _, err := s.Normalize(value); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// Workload returns the counts and latencies of the statements that clients have run on this node.
func (b *Backend) Workload() usage.WorkloadTotals { return b.workload.Totals() }

// openInternal starts a session for the node's background work in a database. The session acts as the bootstrap
// role without logging in, so per-role and per-database settings do not apply to it.
func (b *Backend) openInternal(database object.OID, pid uint32) (*Session, error) {
	start := session.Startup{User: catalog.Bootstrap().Name, Database: b.firstDatabase(), PID: pid}
	if d := b.deps.Catalog.Catalog().Definitions.Get(database); d != nil {
		start.Database = d.Name
	}
	s, err := newSession(b, start)
	if err != nil {
		return nil, err
	}
	s.catalog.database, s.frame.alone = database, true
	s.register()
	return s, nil
}

// Open starts a session.
func (b *Backend) Open(ctx context.Context, start session.Startup) (session.Session, error) {
	s, err := newSession(b, start)
	if err != nil {
		return nil, err
	}
	if err := s.identity.logIn(ctx); err != nil {
		return nil, err
	}
	if start.Replication {
		if err := s.checkReplicationLogin(ctx); err != nil {
			s.identity.logOut()
			return nil, err
		}
	}
	s.register()
	for name, value := range s.storedSettings() {
		if name == catalog.QuotaSetting {
			s.settings.values.SetInitial(name, value) // only for display
			continue
		}
		// Ignore a stored setting that is no longer valid. An error here would prevent the login that is needed to
		// fix it.
		_ = s.settings.applyStartupOption(name, value)
	}
	for name, value := range start.Options {
		err := s.settings.applyStartupOption(name, value)
		if known, _ := settings.Find(name); known != nil && known.SuperuserOnly() && !s.identity.loginIsSuperuser() {
			err = pgerror.New(pgerror.InsufficientPrivilege, "permission denied to set parameter \"%s\"", name)
		}
		if err != nil {
			s.identity.logOut()
			b.activities.Unregister(s.conn.activity)
			return nil, err
		}
	}
	s.refreshSettings()
	s.count(counters.Sessions)
	return s, nil
}

// storedSettings returns the values that ALTER ROLE and ALTER DATABASE have stored for a new session. A client cannot
// escape them by opening the first database under an alias: the values of the real name apply too, and so do the
// logging parameters and temp_file_limit of all other aliases.
func (s *Session) storedSettings() map[string]string {
	snap := s.backend.deps.Catalog.Catalog()
	if s.catalog.database != 0 || s.backend.cfg.Database != "" {
		return snap.SettingsOf(s.identity.login, s.conn.Database)
	}
	var inherited []catalog.Setting
	for _, set := range snap.Settings {
		isAlias := set.Database != "" && snap.DatabaseNamed(set.Database) == nil
		if set.Database == s.conn.realDatabase || isAlias && (strings.HasPrefix(set.Name, "log_") || set.Name == settings.TempFileLimit) {
			set.Database = s.conn.Database
			inherited = append(inherited, set)
		}
	}
	merged := catalog.Snapshot{Settings: append(inherited, snap.Settings...)} // a later value overrides an earlier one
	return merged.SettingsOf(s.identity.login, s.conn.Database)
}

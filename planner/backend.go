package planner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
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
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/operations/admin"
	"github.com/ssmr/ssmr/planner/operations/backups"
	"github.com/ssmr/ssmr/planner/operations/jobs"
	"github.com/ssmr/ssmr/planner/operations/publication"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
	"github.com/ssmr/ssmr/planner/plans/plancache"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/session/planning"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/sysviews/activity"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// Config holds the settings and resource limits of a Backend. Zero values select the defaults.
type Config struct {
	// Version is the ssmr version that version() reports.
	Version string
	// Database is the name of the cluster's first database. The default is postgres.
	Database string
	// AdoptsFirstClient creates a superuser for the first client of a new cluster. Set it only if every client that
	// needs no password could also log in as the bootstrap role.
	AdoptsFirstClient bool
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
	c.Database = cmp.Or(c.Database, catalog.MaintenanceDatabase)
	c.Plans = cmp.Or(c.Plans, 4096)
	c.PlanBytes = cmp.Or(c.PlanBytes, 64<<20)
	c.Statements = cmp.Or(c.Statements, 4096)
	c.Portals = cmp.Or(c.Portals, 1024)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.SlowStatements = cmp.Or(c.SlowStatements, c.Logger)
	c.Version = cmp.Or(c.Version, "development")
	return c, nil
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
	Peers admin.ClusterSessions
	// Counters sends a request to all nodes, and returns the reports of those that respond. If it is nil, the statistics
	// views show only this node.
	Counters func(context.Context, counters.Request) []counters.Report
	// Backups executes BACKUP and RESTORE. If it is nil, those statements are rejected.
	Backups *backups.Engine
	// Rewrites changes the placement of tables online. If it is nil, such changes block their tables.
	Rewrites *rewrite.Engine
	// JobKinds lists the kinds of job that other components provide.
	JobKinds []jobs.Kind
	// Admin executes ALTER CLUSTER and ALTER NODE. If it is nil, those statements are rejected.
	Admin admin.ClusterControl
	// Replication provides replication slots. If it is nil, they are rejected.
	Replication *publication.Services
}

// Backend opens sessions. It implements session.Backend.
type Backend struct {
	cfg     Config
	deps    Dependencies
	plans   *plancache.Cache
	jobs    *jobs.Registry
	logins  loginCounts
	cursors quota.Pool // see portals.Set.takeQuota

	activities activity.Registry
	usage      usage.StatementStats
	workload   usage.Workload
	indexes    pgcatalog.SnapshotIndexCache
	databases  sessionenv.CatalogCache
	sizes      planning.TableSizes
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
	b.sizes = planning.TableSizes{Executor: deps.Executor, Catalog: deps.Catalog, Clock: deps.Clock}
	b.jobs = b.newJobRegistry()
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
	start := session.Startup{User: catalog.Bootstrap().Name, Database: b.cfg.Database, PID: pid}
	if d := b.deps.Catalog.Catalog().Definitions.Get(database); d != nil {
		start.Database = d.Name
	}
	s, err := newSession(b, start)
	if err != nil {
		return nil, err
	}
	s.catalog.Database, s.frame.Alone = database, true
	s.register()
	return s, nil
}

// temporarySchema returns the name of a session's temporary schema. The name includes the node's start time,
// because process IDs are reused after a restart.
func (b *Backend) temporarySchema(pid uint32) string {
	return fmt.Sprint(catalog.TemporaryPrefix, pid, "_", b.incarnation())
}

// ParseTemporarySchema returns the process ID of the session that has created a schema, and the incarnation of its node. ok is false
// if the schema is not temporary.
func ParseTemporarySchema(name string) (pid uint32, incarnation string, ok bool) {
	rest, found := strings.CutPrefix(name, catalog.TemporaryPrefix)
	number, incarnation, _ := strings.Cut(rest, "_")
	parsed, err := strconv.ParseUint(number, 10, 32)
	return uint32(parsed), incarnation, found && err == nil
}

func (b *Backend) incarnation() string { return strconv.FormatInt(b.started.UnixMilli(), 36) }

// DropTemporary drops orphaned temporary tables. A table is orphaned if its node crashed while the session was open,
// or if the session could not drop it in time when closing. The callback reports whether a process ID belongs to
// this node. A schema that cannot be dropped does not keep the others from being dropped.
func (b *Backend) DropTemporary(ctx context.Context, own func(pid uint32) bool) error {
	schemas := b.deps.Catalog.Catalog().Schemas
	open := b.activities.PIDs() // read after schemas, so a schema's session is listed unless it has ended
	var failures []error
	for schema := range schemas.All() {
		if pid, since, ok := ParseTemporarySchema(schema.Name); !ok || !own(pid) || since == b.incarnation() && open[pid] {
			continue
		}
		if err := b.withInternalSession(schema.Database, 0, func(s *Session) error { return s.temporary.DropSchema(ctx, schema.Name) }); err != nil {
			failures = append(failures, fmt.Errorf("schema %s: %w", schema.Name, err))
		}
	}
	return errors.Join(failures...)
}

// Activity returns the current activity of this node's sessions, with passwords redacted from the queries.
func (b *Backend) Activity() []pgcatalog.Activity { return b.activities.List(b.deps.Catalog.Catalog()) }

// allActivity returns the activity of the sessions on all nodes.
func (b *Backend) allActivity(ctx context.Context) ([]pgcatalog.Activity, error) {
	if b.deps.Peers == nil {
		return b.Activity(), nil
	}
	return b.deps.Peers.Activity(ctx)
}

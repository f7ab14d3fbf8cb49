package execute

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/internal/timeslice"
	"github.com/ssmr/ssmr/internal/workload"
	"github.com/ssmr/ssmr/planner/execute/grouphints"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/routine"
	"github.com/ssmr/ssmr/planner/statistics"
	"github.com/ssmr/ssmr/planner/status"
)

// Config holds the executor's limits. Zero values select the defaults.
type Config struct {
	// MaxRounds limits how often a command is resent because an object has moved. Default 12.
	MaxRounds int
	// RetryBudget limits the total time that a command waits for an object that is being moved or for a busy
	// partition. Default 10 s.
	RetryBudget time.Duration
	// Parallelism limits the number of partitions that a statement calls concurrently. Default 16.
	Parallelism int
	// ChunkBytes limits the size of a chunk of rows from a partition. Default 128 KiB.
	ChunkBytes int
	// RelocateQueue limits the number of updated objects that are waiting for their placement policy to be asked
	// again. Default 16384.
	RelocateQueue int
	// TransactionBytes limits the size of the read/write set that a transaction or standalone statement keeps on
	// this node. Exceeding it gives SQLSTATE 54000. Default 512 MiB.
	TransactionBytes int64
	// LookUpRows limits the rows that one global index lookup may find. If there are more, the table is read
	// without the index, which is cheaper than validating that many individual objects. Default 10,000.
	LookUpRows int
	// ReferenceRows limits the rows of a reference table. Exceeding it gives SQLSTATE 54000. Default 200,000.
	ReferenceRows int
	// ReferenceBytes limits the size of a reference table's rows in the same way. Default 128 MiB.
	ReferenceBytes int64
	// SnapshotAge is how long a READ ONLY transaction may read its snapshot. Default 4 h.
	SnapshotAge time.Duration
	// StatisticsDir is the directory in which table statistics are saved across restarts. If it is empty, they are
	// not saved.
	StatisticsDir string
	Logger        *slog.Logger // nil discards log output
	// Rand is the source for random(), UUIDs, seeds and backoff jitter. It must be safe for concurrent use. If it
	// is nil, the system's generator is used.
	Rand func() uint64
}

func (c Config) withDefaults() (Config, error) {
	if c.MaxRounds < 0 || c.RetryBudget < 0 || c.Parallelism < 0 || c.ChunkBytes < 0 ||
		c.RelocateQueue < 0 || c.LookUpRows < 0 || c.SnapshotAge < 0 || c.TransactionBytes < 0 || c.ReferenceRows < 0 || c.ReferenceBytes < 0 {
		return c, errors.New("execute: a limit is negative")
	}
	c.MaxRounds = cmp.Or(c.MaxRounds, 12)
	c.RetryBudget = cmp.Or(c.RetryBudget, 10*time.Second)
	c.Parallelism = cmp.Or(c.Parallelism, 16)
	c.ChunkBytes = cmp.Or(c.ChunkBytes, 128<<10)
	c.RelocateQueue = cmp.Or(c.RelocateQueue, 16384)
	c.LookUpRows = cmp.Or(c.LookUpRows, 10_000)
	c.ReferenceRows = cmp.Or(c.ReferenceRows, 200_000)
	c.ReferenceBytes = cmp.Or(c.ReferenceBytes, 128<<20)
	c.SnapshotAge = cmp.Or(c.SnapshotAge, 4*time.Hour)
	c.TransactionBytes = cmp.Or(c.TransactionBytes, 512<<20)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Rand == nil {
		c.Rand = rand.Uint64
	}
	return c, nil
}

// Executor runs the plans of all sessions on a node. It is safe for concurrent use.
type Executor struct {
	cfg    Config
	deps   Dependencies
	router *routing.Router
	moves  *move.Service
	// statistics caches the planner's column statistics.
	statistics *statistics.Cache
	traffic    *traffic.Counter
	hints      groupHints
	tableLocks tablelocks.Locks
	background backgroundTasks

	triggerCalls  atomic.Int64 // number of calls of trigger functions
	regroupedRows atomic.Int64 // number of rows of followers that statements have moved to another placement group
	locksLost     atomic.Int64 // number of transactions that failed because they lost their locks
	reference     referenceCounters
	localKeys     localKeyCounters
}

// New returns an executor, which the caller must close. The dependencies Catalog, Directory, Schema, Mover,
// Sequences, Partitions and Policies are required.
func New(cfg Config, deps Dependencies) (*Executor, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if deps.Catalog == nil || deps.Directory == nil || deps.Schema == nil || deps.Mover == nil ||
		deps.Sequences == nil || deps.Partitions == nil || deps.Policies == nil {
		return nil, errors.New("execute: a dependency is missing")
	}
	if deps.Clock == nil {
		deps.Clock = systemClock{}
	}
	x := &Executor{cfg: cfg, deps: deps, traffic: traffic.New(deps.Clock.Now)}
	x.hints.Cache, x.hints.maxLoadBytes = grouphints.New(groupHintBytes), maxHintLoadBytes
	x.router = routing.New(routing.Config{MaxRounds: cfg.MaxRounds, RetryBudget: cfg.RetryBudget, Logger: cfg.Logger, Rand: cfg.Rand},
		deps.Catalog, deps.Directory, deps.Partitions)
	x.moves = move.New(move.Config{RelocateQueue: cfg.RelocateQueue, Logger: cfg.Logger, Now: deps.Clock.Now}, move.Dependencies{
		Router: x.router, Catalog: deps.Catalog, Directory: deps.Directory, Mover: deps.Mover, Policies: deps.Policies,
		Background: x.relocationStatement,
	})
	x.background.ctx, x.background.stop = context.WithCancel(context.Background())
	x.statistics = statistics.NewCache(statistics.Config{
		Sample: x.statisticsOf, Dir: cfg.StatisticsDir, Now: deps.Clock.Now, Logger: cfg.Logger,
		Exists: func(table object.OID) bool { return deps.Catalog.Catalog().TableByOID(table) != nil },
		MemoryOnly: func(table object.OID) bool {
			t := deps.Catalog.Catalog().TableByOID(table)
			return t != nil && t.Rules.RequiresRegion()
		},
	})
	return x, nil
}

// PurgeStatistics removes the saved statistics of tables that were dropped or have come to require a region.
func (x *Executor) PurgeStatistics() { x.statistics.Purge() }

// GroupTraffic returns the placement groups that this node's clients access most often, in no particular order.
// Each access of a statement to a table counts as one command.
func (x *Executor) GroupTraffic() []traffic.Group { return x.traffic.Groups() }

// ReferenceRows returns the number of rows that a reference table may have.
func (x *Executor) ReferenceRows() int { return x.cfg.ReferenceRows }

type systemClock struct{}

// Now returns the system time.
func (systemClock) Now() time.Time { return time.Now() }

// Settings are the session settings that an execution depends on. They must not change while it runs.
type Settings struct {
	Format     *datum.Format
	FormatText string // Format in the form that is sent to partitions
	// Actor returns the current role according to the latest catalog. If it is nil, privileges are not checked.
	Actor func() *catalog.Actor
	// RunAs calls fn with another role as the current role, and then restores the role. If it is nil, the role is
	// not changed.
	RunAs func(role object.RoleID, fn func() error) error
	// Catalog returns the source from which pg_catalog is computed. If it is nil, pg_catalog is empty.
	Catalog func() *pgcatalog.Source
	// TableRows returns the estimated row count of a table, if it is known. It may be nil.
	TableRows func(context.Context, *catalog.Table) (int64, bool)
	// Session provides the values of session functions in expressions.
	Session *sqlfn.Session
	// Routines runs user-defined routines. If it is nil, calling one fails.
	Routines routine.Caller
	// OpenTransition starts a scan of a transition table of the running trigger function.
	OpenTransition func(name string) (routine.Rows, error)
	// MaxStaleness, if positive, lets replicas serve reads from a state that is at most this old.
	MaxStaleness time.Duration
	// OrderedSequences takes sequence values from the oracle instead of the node's blocks, so that they increase
	// across nodes.
	OrderedSequences bool
	// WorkMem limits the bytes that each sort, join, DISTINCT or aggregation may use. 0 means 64 MiB.
	WorkMem int64
	// Disk receives the data that exceeds WorkMem. If it is nil, exceeding WorkMem is an error.
	Disk *spill.Account
	// Memory is the session's account, which is charged for all memory that an execution holds. If it is nil, there
	// is no limit.
	Memory *memory.Account
	// Reserve charges Memory for values that expressions create (expr.Env.Reserve). The charges accumulate in
	// Values, which is released before each row. An operator that keeps a value longer must charge for it
	// separately.
	Reserve func(bytes int64) error
	Values  *memory.Reservation
	// TimeSlices schedules long-running expression evaluation (expr.Env.TimeSlices).
	TimeSlices *timeslice.Scheduler
	// LockTimeout limits how long the statement waits for locks. 0 means no limit.
	LockTimeout time.Duration
	// Restarts is the number of times that the statement or its transaction has been restarted.
	Restarts int
	// ReadCommitted selects READ COMMITTED for a statement that runs outside a transaction. It matters only if the
	// rows that the statement writes or locks depend on other rows that it reads (plan.Plan.ReadsAndWrites). All
	// other statements are linearizable at every isolation level.
	ReadCommitted bool
	// SnapshotAtStart makes a READ COMMITTED query take its snapshot when it starts, even if it has only one scan.
	// Cursors need this, because their scan may begin long after they were declared.
	SnapshotAtStart bool
	// Cursor is true if the statement belongs to a cursor. No row is then computed or locked before it is fetched.
	Cursor bool
	// MoveRate limits MOVE to this many objects per second. 0 means no limit.
	MoveRate int64
	// Statement identifies the statement that is starting. It is called only for sampled and traced statements, and may
	// be nil.
	Statement func() workload.Statement
	// Untracked excludes the statement from the samples and the trace.
	Untracked bool
	// Hint is passed to placement policies.
	Hint string
	// NoTriggers means session_replication_role = replica. It disables foreign key checks, referential actions and the
	// triggers that are not enabled for replicas.
	NoTriggers bool
	// Internal marks a statement that the client did not send, such as an ON COMMIT action. It fires no triggers.
	Internal bool
	// Input opens the rows that the client sends for COPY. Each call starts at the first row.
	Input func() operator.Rows
	// Planning is the planning time, for EXPLAIN ANALYZE.
	Planning time.Duration
	// Notice sends a notice to the client, or a warning if its Code is in class 01. If it is nil, notices are
	// dropped.
	Notice func(plan.Notice)
	// Generated is called with each sequence value that is assigned to a row. It may be nil.
	Generated func(sequence object.OID, value int64)
	// Sequences lets an INSERT replace values that it has passed to Generated. It may be nil.
	Sequences SessionSequences
	// BuildProgress is called with the progress of an index build or constraint validation, and with nil at the
	// end. Its argument is immutable. It may be called concurrently, and may be nil.
	BuildProgress func(*pgcatalog.BuildProgress)
}

const defaultWorkMem = 64 << 20

func (s *Settings) workMem() int64 {
	if s.WorkMem > 0 {
		return s.WorkMem
	}
	return defaultWorkMem
}

// user returns the name of the current user, or "" if it is unknown.
func (s *Settings) user() string {
	if s.Session == nil {
		return ""
	}
	return s.Session.User
}

func (s *Settings) notice(n plan.Notice) {
	if s.Notice != nil {
		s.Notice(n)
	}
}

// backgroundTasks runs work that outlives its statement, until the executor is closed.
type backgroundTasks struct {
	ctx     context.Context
	stop    context.CancelFunc
	mu      sync.Mutex // serializes start and close
	running sync.WaitGroup
}

func (b *backgroundTasks) start(run func(context.Context)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() == nil {
		b.running.Go(func() { run(b.ctx) })
	}
}

func (b *backgroundTasks) close() {
	b.mu.Lock()
	b.stop()
	b.mu.Unlock()
	b.running.Wait()
}

// Counters returns the executor's counters since it was created: those of move.Service.Counters and of the
// placement group hints, rows_regrouped, trigger_calls, and transactions_locks_lost, the number of transactions that failed because
// they lost their locks, usually through a leader change. The caller fills in Node.
func (x *Executor) Counters() []status.Counter {
	return slices.Concat([]status.Counter{{Name: "transactions_locks_lost", Value: x.locksLost.Load()}, {Name: "rows_regrouped", Value: x.regroupedRows.Load()},
		{Name: "trigger_calls", Value: x.triggerCalls.Load()}}, x.hints.counters(), x.reference.counters(), x.localKeys.list(), x.moves.Counters())
}

// Close stops the executor's background work and waits for it. Objects that are queued for relocation stay in
// place. No statement may be started afterwards. Close is idempotent.
func (x *Executor) Close() {
	x.statistics.Close()
	x.moves.Close()
	x.background.close()
}

package execute

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/internal/turns"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/statistics"
)

// ErrReplan is returned where a partition has a newer descriptor of a table than
// the plan was made against. Nothing took effect and no row was given out: make
// the plan anew from a fresh catalog (Catalog.Refresh) and start again.
var ErrReplan = errors.New("the plan is older than the schema")

// ErrRestart is returned where a read was interrupted before it gave out a row:
// start it again.
var ErrRestart = errors.New("the read was interrupted")

// Config bounds what the executor does. Zero values mean the defaults.
type Config struct {
	// MaxRounds bounds how often a command is sent after an object that turns out
	// to live elsewhere. Default 12.
	MaxRounds int
	// Patience bounds how long a command waits for an object that is on its way,
	// or for a partition that has no room, in all. Default 10 s.
	Patience time.Duration
	// Parallelism bounds how many partitions a statement asks at the same time.
	// Default 16.
	Parallelism int
	// ChunkBytes bounds a chunk of rows from a partition. Default 128 KiB.
	ChunkBytes int
	// ReplaceQueue bounds the objects that wait for their policy to be asked again, because
	// they have changed. Default 16384.
	ReplaceQueue int
	// TransactionBytes bounds what a transaction, or a statement outside of one, keeps on
	// this node of what it reads and writes. Default 512 MiB; beyond it the error is 54000.
	TransactionBytes int64
	// LookUpRows bounds the rows that one look-up by a global index finds. Where there are more the table is read as
	// without it: what a transaction would have to check of so many objects costs more. Default 10,000.
	LookUpRows int
	// SnapshotAge is how long a READ ONLY transaction may read its snapshot. Default 4 h.
	SnapshotAge time.Duration
	// StatisticsDir is where statistics are kept for the next start; empty: nowhere.
	StatisticsDir string
	Logger        *slog.Logger // nil: discarded
	// Rand gives random(), UUIDs, seeds and the jitter of waiting, from several
	// goroutines; nil is the system's.
	Rand func() uint64
}

func (c Config) withDefaults() (Config, error) {
	if c.MaxRounds < 0 || c.Patience < 0 || c.Parallelism < 0 || c.ChunkBytes < 0 ||
		c.ReplaceQueue < 0 || c.LookUpRows < 0 || c.SnapshotAge < 0 || c.TransactionBytes < 0 {
		return c, errors.New("execute: a limit is negative")
	}
	setDefault(&c.MaxRounds, 12)
	setDefault(&c.Patience, 10*time.Second)
	setDefault(&c.Parallelism, 16)
	setDefault(&c.ChunkBytes, 128<<10)
	setDefault(&c.ReplaceQueue, 16384)
	setDefault(&c.LookUpRows, 10_000)
	setDefault(&c.SnapshotAge, 4*time.Hour)
	setDefault(&c.TransactionBytes, 512<<20)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Rand == nil {
		c.Rand = rand.Uint64
	}
	return c, nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// Executor runs the plans of all sessions of a node. It is safe for use from
// several goroutines.
type Executor struct {
	cfg      Config
	deps     Dependencies
	replacer *replacer
	// statistics are of the values in tables.
	statistics *statistics.Cache
	traffic    *traffic.Counter
	uses       tablelocks.Locks
	behind     background

	locksLost atomic.Int64 // transactions that failed for it
}

// New makes an executor, which is to be closed. All dependencies but Trace,
// Status and Clock are needed.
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
	x.replacer = newReplacer(x)
	x.behind.ctx, x.behind.stop = context.WithCancel(context.Background())
	x.statistics = statistics.NewCache(statistics.Config{
		Sample: x.statisticsOf, Dir: cfg.StatisticsDir, Now: deps.Clock.Now, Logger: cfg.Logger,
		Exists: func(table object.OID) bool { return deps.Catalog.Catalog().TableByOID(table) != nil },
	})
	return x, nil
}

// GroupTraffic tells of the groups that get the most commands of this node's clients, in no order. A
// command is a statement's access to one table.
func (x *Executor) GroupTraffic() []traffic.Group { return x.traffic.Groups() }

type systemClock struct{}

// Now is the system's time.
func (systemClock) Now() time.Time { return time.Now() }

// Settings are the settings of a session that an execution depends on. They must
// not change while it runs.
type Settings struct {
	Format     *datum.Format
	FormatText string // of Format, for partitions
	// Actor is who executes, as the newest catalog has it; nil: who may do anything.
	Actor func() *catalog.Actor
	// RunAs calls fn with another role as the current role, and then restores the role. If it is nil, the role is not changed.
	RunAs func(role object.RoleID, fn func() error) error
	// Catalog is what pg_catalog is computed from; nil: it is empty.
	Catalog func() *pgcatalog.Source
	// TableRows is about how many rows a table has, where that is known; nil: of none.
	TableRows func(context.Context, *catalog.Table) (int64, bool)
	// Session answers the session functions of expressions.
	Session *expr.Session
	// MaxStaleness above 0 lets replicas answer reads from a state at most that old.
	MaxStaleness time.Duration
	// WorkMem bounds the bytes that a sort, a join, a DISTINCT or the groups of an aggregate may
	// take, each. 0 means 64 MiB.
	WorkMem int64
	// Disk takes what is beyond WorkMem; nil: that is an error.
	Disk *spill.Account
	// Memory is the session's account, which all that an execution holds is taken from; nil:
	// no bound.
	Memory *memory.Account
	// Reserve takes from it for values that expressions make (expr.Env.Reserve). It counts in
	// Values, which is released before each row: what is kept of the last one is counted by
	// who keeps it.
	Reserve func(bytes int64) error
	Values  *memory.Hold
	// Turns are what an execution waits for where its expressions take long (expr.Env.Turns).
	Turns *turns.Turns
	// LockTimeout bounds what the statement waits for locks; 0 means no bound.
	LockTimeout time.Duration
	// Restarts is how often the statement, or its transaction, was started over.
	Restarts int
	// ReadCommitted runs a statement outside of a transaction at READ COMMITTED. It matters only if the statement writes or locks
	// rows depending on other rows that it reads (plan.Plan.ReadsAndWrites); all other statements are linearizable at every level.
	ReadCommitted bool
	// SnapshotAtStart makes a READ COMMITTED query take its snapshot when it starts, even if it has only one scan. Cursors need this,
	// because their scan may begin long after they were declared.
	SnapshotAtStart bool
	// MoveRate bounds MOVE to that many objects a second; 0 means no bound.
	MoveRate int64
	// Hint is what placement policies are told.
	Hint string
	// NoTriggers says that writes neither check foreign keys nor take their actions (session_replication_role).
	NoTriggers bool
	// Input opens the rows that the client of COPY sends, each time from the first.
	Input func() operator.Rows
	// Planning is how long the plan took to make, for EXPLAIN ANALYZE.
	Planning time.Duration
	// Notice tells the client something: a warning where its Code is of class 01. nil
	// drops it.
	Notice func(plan.Notice)
	// Generated hears of values of sequences that are given to rows; may be nil.
	Generated func(sequence object.OID, value int64)
	// Builds hears how far the execution is with an index or a constraint over rows that there are, and in the end nil.
	// What it is given does not change. It may be called from several goroutines, and may be nil.
	Builds func(*pgcatalog.Building)
}

const defaultWorkMem = 64 << 20

func (s *Settings) workMem() int64 {
	if s.WorkMem > 0 {
		return s.WorkMem
	}
	return defaultWorkMem
}

// user is who executes; empty where that is not known.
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

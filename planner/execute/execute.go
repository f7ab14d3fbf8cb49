package execute

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/planner/execute/ddl"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// Config holds the executor's limits. Zero values select the defaults.
type Config struct {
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
	// RowLocks is the number of row locks above which a transaction replaces them by range locks. Default 65,536.
	RowLocks int
	// ReferenceRows limits the rows of a reference table. Exceeding it gives SQLSTATE 54000. Default 200,000.
	ReferenceRows int
	// ReferenceBytes limits the size of a reference table's rows in the same way. Default 128 MiB.
	ReferenceBytes int64
	// HintLoadBytes limits the placement group hints of a table that are loaded all at once. A negative value disables
	// these loads. Default 4 MiB.
	HintLoadBytes int64
	// SnapshotAge is how long a transaction or cursor may read its snapshot. Default 4 h.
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
	if c.Parallelism < 0 || c.ChunkBytes < 0 || c.RowLocks < 0 ||
		c.RelocateQueue < 0 || c.LookUpRows < 0 || c.SnapshotAge < 0 || c.TransactionBytes < 0 || c.ReferenceRows < 0 || c.ReferenceBytes < 0 {
		return c, errors.New("execute: a limit is negative")
	}
	c.Parallelism = cmp.Or(c.Parallelism, 16)
	c.ChunkBytes = cmp.Or(c.ChunkBytes, inject.Shrink(inject.ReadChunks, 128<<10, 256))
	c.RelocateQueue = cmp.Or(c.RelocateQueue, 16384)
	c.LookUpRows = cmp.Or(c.LookUpRows, 10_000)
	c.RowLocks = cmp.Or(c.RowLocks, inject.Shrink(inject.LockCounts, locking.MaxLocks, 64))
	c.ReferenceRows = cmp.Or(c.ReferenceRows, 200_000)
	c.ReferenceBytes = cmp.Or(c.ReferenceBytes, 128<<20)
	c.HintLoadBytes = cmp.Or(c.HintLoadBytes, 4<<20)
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
	txns   *txn.Manager
	scans  *scans.Service
	moves  *move.Service
	dml    *dml.Service
	ddl    *ddl.Service

	statistics *statistics.Cache // the planner's column statistics
	cumulative counters.Set
	groupWork  *traffic.Ledger
	limiter    *traffic.Limiter
	background backgroundTasks
	delegated  delegationStats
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
	x := &Executor{cfg: cfg, deps: deps, limiter: traffic.NewLimiter(deps.Catalog.Catalog, deps.GroupSizes)}
	x.router = routing.New(routing.Config{Logger: cfg.Logger, Rand: cfg.Rand},
		deps.Catalog, deps.Directory, deps.Partitions)
	x.statistics = statistics.NewCache(statistics.Config{
		Sample: x.sample, Catalog: deps.Catalog.Catalog, Peers: deps.StatisticsPeers, Dir: cfg.StatisticsDir, Now: deps.Clock.Now, Logger: cfg.Logger,
	})
	x.txns = txn.NewManager(txn.Config{
		Parallelism: cfg.Parallelism, TransactionBytes: cfg.TransactionBytes,
		ReferenceRows: cfg.ReferenceRows, ReferenceBytes: cfg.ReferenceBytes, SnapshotAge: cfg.SnapshotAge, RowLocks: cfg.RowLocks,
	}, x.router, txn.Dependencies{
		Catalog: deps.Catalog, Directory: deps.Directory, Partitions: deps.Partitions, Sequences: deps.Sequences, BeginTentative: deps.BeginTentative,
		BeginCatalogTxn: deps.BeginCatalogTxn, Await: deps.Await, ClaimTables: deps.ClaimTables, LockLease: deps.LockLease,
		KeyChangeAge: deps.KeyChangeAge, Sampler: deps.Sampler, Trace: deps.Trace,
		Throttle: deps.Throttle, TableSizes: x.TableSizes, Relocate: func(ids []object.ID) { x.moves.Relocate(ids) },
		CountChanges: x.statistics.CountChanges,
		RemoveClaim: func(ctx context.Context, n *globalindex.Index, id object.ID) (bool, error) {
			return x.dml.RemoveClaim(ctx, n, id)
		},
	})
	x.scans = scans.NewService(scans.Config{
		Parallelism: cfg.Parallelism, ChunkBytes: cfg.ChunkBytes, LookUpRows: cfg.LookUpRows,
		HintLoadBytes: cfg.HintLoadBytes, Logger: cfg.Logger, Rand: cfg.Rand,
	}, x.router, scans.Dependencies{
		Txns: x.txns, Catalog: deps.Catalog, Directory: deps.Directory, Partitions: deps.Partitions,
		Status: deps.Status, Samples: deps.Samples, Now: deps.Clock.Now, Background: x.background.start,
	})
	x.groupWork = traffic.NewLedger(x.scans.Traffic())
	x.moves = move.New(move.Config{RelocateQueue: cfg.RelocateQueue, Logger: cfg.Logger, Now: deps.Clock.Now}, move.Dependencies{
		Router: x.router, Catalog: deps.Catalog, Directory: deps.Directory, Mover: deps.Mover, Policies: deps.Policies,
		MoveToNode: deps.MoveToNode, ChangeEntries: deps.Schema.ChangeEntries, Background: x.relocationStatement,
	})
	x.dml = dml.NewService(dml.Config{Parallelism: cfg.Parallelism, TransactionBytes: cfg.TransactionBytes, ReferenceRows: cfg.ReferenceRows},
		x.router, dml.Dependencies{
			Txns: x.txns, Scans: x.scans, Moves: x.moves, Catalog: deps.Catalog, Directory: deps.Directory, Partitions: deps.Partitions,
			Policies: deps.Policies, AtomicCreator: deps.AtomicCreator, TableSizes: x.TableSizes,
		})
	x.ddl = ddl.NewService(ddl.Config{Logger: cfg.Logger}, x.router, ddl.Dependencies{
		Txns: x.txns, Scans: x.scans, DML: x.dml, Catalog: deps.Catalog, Schema: deps.Schema, CheckPolicy: deps.Policies.Check,
		Throttle: deps.Throttle, TableSizes: x.TableSizes, Background: x.background.start,
	})
	x.background.ctx, x.background.stop = context.WithCancel(context.Background())
	return x, nil
}

type systemClock struct{}

// Now returns the system time.
func (systemClock) Now() time.Time { return time.Now() }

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

// Counters returns the counters of all layers since the executor was created. The caller fills in Node.
func (x *Executor) Counters() []status.Counter {
	own := []status.Counter{
		{Name: "statistics_renewed", Value: x.statistics.Renewals()}, {Name: "direct_requests", Value: x.router.DirectRequests()},
		{Name: "group_work_evictions", Value: x.groupWork.Evicted()}, {Name: "statements_queued", Value: x.deps.Admission.Queued()},
	}
	return slices.Concat(own, x.txns.Counters(), x.scans.Counters(), x.dml.Counters(), x.moves.Counters(), x.delegated.counters(), x.limiter.Counters())
}

// Close stops the executor's background work and waits for it. Objects that are queued for relocation stay in
// place. No statement may be started afterwards. Close is idempotent.
func (x *Executor) Close() {
	x.statistics.Close()
	x.moves.Close()
	x.background.close()
}

package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// config holds the options of a run.
type config struct {
	clusterConfig
	combination *combination // nil unless the seed has chosen the other options
	soak        time.Duration
	traffic     []trafficKind
	failures    []failure
	background  []backgroundTask
	duration    time.Duration
	seed        uint64
	scale       []scaleStep
	clients     int    // per workload
	plant       string // name of the bug to plant, if any
	history     string // path of the history file
	keep        bool   // keep the data directories after a violation
}

// IDs of the run's random number streams. Workload clients use their client IDs as stream IDs.
const (
	streamPlacement  = 1 << 32
	streamFailures   = 2 << 32
	streamBackground = 3 << 32
	streamFinish     = 4 << 32
	streamHolders    = 5 << 32
)

// activeWorkload is a workload that takes part in a run, together with its outcome counts.
type activeWorkload struct {
	trafficKind
	traffic
	tally *outcomeCounts
}

// testRun holds the state of one run.
type testRun struct {
	cfg              config
	report           harness.Reporter
	logf             func(format string, args ...any)
	log              *history
	verdict          *verdict
	cluster          *testCluster
	injector         *injector
	subscriber       *subscriber // nil unless the combination has one
	dir              string      // for plugins, backups and control files
	workloads        []activeWorkload
	backgroundCounts map[string]*outcomeCounts
	grouped          map[string]bool // see workloadEnv.grouped
	// transactions is true if the server supports BEGIN and COMMIT.
	transactions bool
}

// newTestRun starts a cluster and creates the workloads' tables. The caller must close the run's log.
func newTestRun(cfg config, report harness.Reporter, logf func(string, ...any)) (*testRun, error) {
	log, err := newHistory(cfg.history)
	if err != nil {
		return nil, err
	}
	r := &testRun{cfg: cfg, report: report, logf: logf, log: log, verdict: &verdict{}, backgroundCounts: make(map[string]*outcomeCounts), grouped: make(map[string]bool)}
	if cfg.combination != nil {
		logf("%s", cfg.combination)
	} else {
		logf("seed %d, %s, %d nodes, %d Raft groups, %d clients per workload; history: %s",
			cfg.seed, cfg.duration, cfg.nodes, cfg.groups, cfg.clients, cfg.history)
	}
	if err := r.prepare(); err != nil {
		_ = log.close()
		return nil, err
	}
	return r, nil
}

// start performs a complete run and returns its verdict. It prints progress through logf.
func start(cfg config, report harness.Reporter, logf func(string, ...any)) (*verdict, error) {
	r, err := newTestRun(cfg, report, logf)
	if err != nil {
		return nil, err
	}
	watching, stop := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	watcher.Go(func() { r.cluster.watchElections(watching) })
	r.drive()
	r.finish()
	stop()
	watcher.Wait()
	if cfg.combination == nil { // injected errors and schema changes in transactions also cause 40001
		r.verdict.add(r.cluster.losses.check()...)
	}
	for _, l := range r.workloads {
		l.check(r.verdict)
	}
	if cfg.keep && r.verdict.code() != exitOK {
		r.cluster.dumpGoroutines()
	}
	return r.verdict, r.log.close()
}

// rand returns one of the run's streams of random numbers.
func (r *testRun) rand(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(r.cfg.seed, stream)) }

// prepare starts the cluster and creates the tables.
func (r *testRun) prepare() error {
	sc := r.cfg.clusterConfig
	r.dir = r.report.TempDir()
	if sc.program == "" && sc.virtual == nil {
		sc.program = harness.FaultBinary(r.report)
	}
	if r.cfg.plant != "" {
		sc.env = append(sc.env, "FAULT_PLANT="+r.cfg.plant)
	}
	possible := r.cfg.failures
	if c := r.cfg.combination; c != nil {
		possible = c.sequence
		sc.env, sc.settings = append(sc.env, "FAULT_INJECT="+r.injectionFile()), append(sc.settings, "--plugins-dir", r.dir)
		if c.archive {
			sc.settings = append(sc.settings, "--backup-archive", "--backup-url", r.archiveURL())
		}
		if c.encrypted {
			if err := backup.CreateKeyFile(r.archiveKeyFile()); err != nil {
				return err
			}
		}
		if c.ledger.plugin {
			if out, err := exec.Command("go", "build", "-o", r.dir, "github.com/ssmr/ssmr/tests/fault/testdata/scatter").CombinedOutput(); err != nil {
				return fmt.Errorf("could not build the plugin: %w\n%s", err, out)
			}
		}
	}
	for _, f := range possible {
		sc.hooks = sc.hooks || f.needsHooks
		sc.clocks = sc.clocks || f.name == "clock" && sc.virtual == nil
	}
	r.cluster = newTestCluster(r.report, sc, r.log, r.verdict, r.logf)
	ctx, cancel := context.WithTimeout(context.Background(), maxWarmUp)
	defer cancel()
	conn, err := r.cluster.nodes[0].Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if _, err := conn.Exec(ctx, "CREATE TABLE probe (id uuid PRIMARY KEY) WITH (placement = 'hash')"); err != nil {
		return err
	}
	return r.makeTables(ctx, conn)
}

func (r *testRun) injectionFile() string { return filepath.Join(r.dir, "injected-errors") }

func (r *testRun) makeTables(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "BEGIN")
	if r.transactions = err == nil; err == nil {
		if _, err := conn.Exec(ctx, "ROLLBACK"); err != nil {
			return err
		}
	}
	rnd := r.rand(streamPlacement)
	w := &workloadEnv{history: r.log, logf: r.logf, grouped: r.grouped, placement: func() string {
		if r.cfg.hasAutoTables() && rnd.IntN(100) < r.cfg.combination.autoPercent {
			return "'auto'"
		}
		return [...]string{"'hash'", "'hash'", "'least_loaded'", "'hash', 'placement.group' = 'id'", "'least_loaded', 'placement.group' = 'id'"}[rnd.IntN(5)]
	}}
	w.expectsRebalancing = r.cfg.combination == nil && r.cfg.groups > 1 && len(r.cfg.traffic) < len(trafficKinds)
	for _, k := range r.cfg.traffic {
		if k.transactions && !r.transactions {
			r.logf("%s: running without transactions, which this server does not support", k.name)
		}
		t := k.make()
		if err := t.setup(ctx, conn, w); err != nil {
			return fmt.Errorf("%s: %w", k.name, err)
		}
		r.workloads = append(r.workloads, activeWorkload{trafficKind: k, traffic: t, tally: &outcomeCounts{}})
	}
	return nil
}

func (r *testRun) client(who string, id int, stream uint64, t *outcomeCounts) *client {
	return &client{
		id: id, traffic: who, nodes: r.cluster.all, rnd: r.rand(stream), log: r.log, tally: t, verdict: r.verdict,
		transactions: r.transactions, timeout: operationTimeout,
	}
}

// tables returns the tables of all workloads.
func (r *testRun) tables() []table {
	var out []table
	for _, l := range r.workloads {
		out = append(out, l.tables()...)
	}
	for i := range out {
		out[i].grouped, out[i].partitions = r.grouped[out[i].name], &r.cluster.partitions
	}
	return out
}

// drive runs the clients, the background tasks and the failures concurrently until the run ends.
func (r *testRun) drive() {
	stop, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	r.cluster.healNetwork(false) // starts the delay between nodes
	for i, l := range r.workloads {
		clients := r.cfg.clients
		if r.cfg.combination != nil && i > 0 {
			clients = min(clients, 2) // leaves most of the machine to the ledger
		}
		for j := range clients {
			id := i*r.cfg.clients + j
			c := r.client(l.name, id, uint64(id), l.tally)
			running.Go(func() {
				defer c.close()
				for stop.Err() == nil {
					if !c.ensureConnected(stop) {
						time.Sleep(20 * time.Millisecond)
						continue
					}
					l.step(c)
				}
			})
		}
	}
	r.awaitWarmUp()
	scaled := make(chan struct{})
	running.Go(func() {
		defer cancel()
		r.awaitEnd(scaled)
	})
	for i, b := range r.cfg.background {
		t := &outcomeCounts{}
		r.backgroundCounts[b.name] = t
		c := r.client(b.name, 0, streamBackground+uint64(i), t)
		running.Go(func() { b.run(stop, c, r.tables(), r.cfg.hasAutoTables()) })
	}
	operators := &outcomeCounts{}
	r.injector = &injector{
		testCluster: r.cluster, chosen: r.cfg.failures, counts: make(map[string]int), splitsByNodes: len(r.cfg.scale) > 0,
		rnd: r.rand(streamFailures), stop: stop, tables: r.tables(), maxGap: min(r.cfg.duration/8, maxFailureGap),
		newOperator: func(stream uint64) *client { return r.client("operator", 0, stream, operators) },
	}
	r.injector.victim = r.injector.randomNode()
	if r.cfg.combination == nil {
		r.injector.run(r.cfg.scale, func() { close(scaled) })
	} else {
		r.backgroundCounts["operator"] = operators
		r.driveCombination(stop, &running)
		close(scaled)
	}
	running.Wait()
	r.summary(r.injector.counts)
}

// driveCombination starts the long transactions, and performs the sequence while errors are injected.
func (r *testRun) driveCombination(stop context.Context, running *sync.WaitGroup) {
	l := r.workloads[0].traffic.(*ledger)
	r.injector.ledger, r.injector.backups.url = l, "file://"+filepath.Join(r.dir, "backups")
	if r.cfg.combination.subscribes {
		r.subscriber = r.startSubscriber(l)
	}
	if l.longTransactions {
		counts := &outcomeCounts{}
		r.backgroundCounts["long transactions"] = counts
		for id := range ledgerHolders {
			running.Go(func() { l.holdLocks(stop, r.client("holder", id, streamHolders+uint64(id), counts)) })
		}
	}
	if r.cfg.combination.autoSpread { // comes first, because frequent injected errors can restart a job forever
		r.injector.perform(r.autoSpreading())
	}
	if r.cfg.combination.autoBalance {
		r.injector.perform(r.autoBalancing())
	}
	if err := os.WriteFile(r.injectionFile(), []byte(r.cfg.combination.injected), 0o600); err != nil {
		r.verdict.markInconclusive("could not inject errors: %v", err)
	}
	defer os.Remove(r.injectionFile())
	defer r.choosePauses(false)
	r.injector.runSequence(r.cfg.combination.sequence, r.choosePauses)
}

// choosePauses selects new points at which goroutines pause, or ends all pauses.
func (r *testRun) choosePauses(enabled bool) {
	switch s := r.cfg.schedule; {
	case s == nil:
	case enabled:
		s.Choose(pick(r.injector.rnd, 0.03, 0.1, 0.2), r.cfg.combination.longestPause)
	default:
		s.Stop()
	}
}

const (
	minSuccesses = 10 // per workload; with fewer, the run is inconclusive
	// maxOvertime is how long a run may continue beyond its configured duration.
	maxOvertime = 2 * time.Minute
	// maxWarmUp limits the creation of the tables, and then awaitWarmUp.
	maxWarmUp = 5 * time.Minute
)

// awaitEnd returns when the run should end. It extends the run until scaled is closed, and until every workload has
// minSuccesses successful operations, which can take longer on a slow machine or with frequent failures.
func (r *testRun) awaitEnd(scaled <-chan struct{}) {
	time.Sleep(r.cfg.duration)
	<-scaled
	for end := time.Now().Add(maxOvertime); time.Now().Before(end) && r.verdict.code() != exitViolation; time.Sleep(100 * time.Millisecond) {
		if !slices.ContainsFunc(r.workloads, func(l activeWorkload) bool { return l.tally.done() < minSuccesses }) {
			return
		}
	}
}

// awaitWarmUp delays the background tasks and the failures until each workload has reached the state that it is meant to
// test, or there is a violation.
func (r *testRun) awaitWarmUp() {
	warmingUp := func(l activeWorkload) bool {
		t, ok := l.traffic.(interface{ warmingUp() bool })
		return ok && t.warmingUp()
	}
	for end := time.Now().Add(maxWarmUp); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		if !slices.ContainsFunc(r.workloads, warmingUp) || r.verdict.code() == exitViolation {
			return
		}
	}
}

// summary prints the outcome counts and the number of failures of each kind.
func (r *testRun) summary(injected map[string]int) {
	for _, l := range r.workloads {
		r.logf("%s: %s", l.name, l.tally)
		if l.tally.done() < minSuccesses {
			r.verdict.markInconclusive("%s: too few operations succeeded", l.name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.backgroundCounts)) {
		r.logf("%s: %s", name, r.backgroundCounts[name])
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(injected)) {
		parts = append(parts, fmt.Sprintf("%d %s", injected[name], name))
	}
	if len(parts) > 0 {
		r.logf("failures: %s", strings.Join(parts, ", "))
	}
}

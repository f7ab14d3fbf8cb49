package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/harness"
)

// config holds the options of a run.
type config struct {
	traffic    []trafficKind
	failures   []failure
	background []backgroundTask
	duration   time.Duration
	seed       uint64
	nodes      int
	scale      []scaleStep
	groups     int    // number of Raft groups for the partitions
	clients    int    // per workload
	program    string // path of a prebuilt ssmr-server; empty to build one
	oldProgram string // path of an older ssmr-server for every second node, if any
	tags       string // build tags in addition to fault
	plant      string // name of the bug to plant, if any
	history    string // path of the history file
	keep       bool   // keep the data directories after a violation
}

// IDs of the run's random number streams. Workload clients use their client IDs as stream IDs.
const (
	streamPlacement  = 1 << 32
	streamFailures   = 2 << 32
	streamBackground = 3 << 32
	streamFinish     = 4 << 32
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
	logf("seed %d, %s, %d nodes, %d Raft groups, %d clients per workload; history: %s",
		cfg.seed, cfg.duration, cfg.nodes, cfg.groups, cfg.clients, cfg.history)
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
	r.verdict.add(r.cluster.losses.check()...)
	for _, l := range r.workloads {
		l.check(r.verdict)
	}
	return r.verdict, r.log.close()
}

// rand returns one of the run's streams of random numbers.
func (r *testRun) rand(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(r.cfg.seed, stream)) }

// prepare starts the cluster and creates the tables.
func (r *testRun) prepare() error {
	program := r.cfg.program
	if program == "" {
		program = filepath.Join(r.report.TempDir(), "ssmr-server")
		tags := strings.Trim("fault,"+r.cfg.tags, ",")
		r.logf("building ssmr-server with -tags %s", tags)
		if err := harness.Build(program, tags); err != nil {
			return err
		}
	}
	sc := clusterConfig{nodes: r.cfg.nodes, spare: joiningNodes(r.cfg.scale, r.cfg.nodes), groups: r.cfg.groups, program: program, oldProgram: r.cfg.oldProgram}
	if r.cfg.plant != "" {
		sc.env = append(sc.env, "FAULT_PLANT="+r.cfg.plant)
	}
	for _, f := range r.cfg.failures {
		sc.hooks = sc.hooks || f.needsHooks
		sc.clocks = sc.clocks || f.name == "clock"
	}
	r.cluster = newTestCluster(r.report, sc, r.log, r.verdict, r.logf)
	ctx, cancel := context.WithTimeout(context.Background(), maxWarmUp)
	defer cancel()
	conn, err := r.cluster.nodes[0].Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	if len(r.cfg.scale) > 0 {
		if _, err := conn.Exec(ctx, "ALTER CLUSTER SET (auto_split_delay = '1s')"); err != nil {
			return err
		}
	}
	return r.makeTables(ctx, conn)
}

func (r *testRun) makeTables(ctx context.Context, conn *pgx.Conn) error {
	_, err := conn.Exec(ctx, "BEGIN")
	if r.transactions = err == nil; err == nil {
		if _, err := conn.Exec(ctx, "ROLLBACK"); err != nil {
			return err
		}
	}
	rnd := r.rand(streamPlacement)
	w := &workloadEnv{history: r.log, logf: r.logf, grouped: r.grouped, placement: func() string {
		return [...]string{"'hash'", "'hash'", "'least_loaded'", "'hash', 'placement.group' = 'id'", "'least_loaded', 'placement.group' = 'id'"}[rnd.IntN(5)]
	}}
	w.expectsRebalancing = r.cfg.groups > 1 && len(r.cfg.traffic) < len(trafficKinds)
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
		transactions: r.transactions,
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
	for i, l := range r.workloads {
		for j := range r.cfg.clients {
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
		running.Go(func() { b.run(stop, c, r.tables()) })
	}
	failures := &injector{
		testCluster: r.cluster, chosen: r.cfg.failures, counts: make(map[string]int),
		rnd: r.rand(streamFailures), stop: stop, tables: r.tables(), maxGap: min(r.cfg.duration/8, maxFailureGap),
	}
	running.Go(func() { failures.run(r.cfg.scale, func() { close(scaled) }) })
	running.Wait()
	r.summary(failures.counts)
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
	for end := time.Now().Add(maxOvertime); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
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
	for _, b := range r.cfg.background {
		r.logf("%s: %s", b.name, r.backgroundCounts[b.name])
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(injected)) {
		parts = append(parts, fmt.Sprintf("%d %s", injected[name], name))
	}
	if len(parts) > 0 {
		r.logf("failures: %s", strings.Join(parts, ", "))
	}
}

// finishLimit bounds how long a final read is retried after all failures have ended.
const finishLimit = 30 * time.Second

// finish undoes all failures, reads all data through every node, and runs the final checks of the cluster's state.
func (r *testRun) finish() {
	r.logf("undoing all failures and reading the final state through every node")
	r.cluster.nodes = staying(r.cluster.nodes) // a violation may have interrupted a decommission
	r.cluster.heal()
	for j, l := range r.workloads {
		for i, n := range r.cluster.nodes {
			c := r.client(l.name, 1000+i, streamFinish+uint64(i*100+j), &outcomeCounts{})
			c.nodes = []*node{n}
			if !r.checkProgress(c, l) {
				break
			}
		}
		for i, n := range r.cluster.nodes {
			c := r.client(l.name, 1000+i, streamFinish+uint64(i*100+j+1<<16), &outcomeCounts{})
			c.nodes = []*node{n}
			if !r.finalRead(c, l) {
				break
			}
		}
	}
	r.checkTransactions()
	r.checkDuplicateRows()
	r.checkTables()
	r.checkReplicas()
	for _, n := range r.cluster.all {
		if text, err := os.ReadFile(n.LogFile()); err == nil {
			checkLog(r.verdict, n.Name, string(text))
		}
	}
}

// finalRead runs a workload's final read through one node and reports whether it succeeded. All failures have
// ended, so a read that keeps failing is a violation.
func (r *testRun) finalRead(c *client, l activeWorkload) bool {
	defer c.close()
	var err error
	for deadline := time.Now().Add(finishLimit); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if !c.ensureConnected(context.Background()) {
			continue
		}
		if err = l.finish(c); err == nil {
			return true
		}
		if violationOf(err, false) != "" {
			return false // the violation is already recorded
		}
	}
	r.verdict.add(violation{where: l.name, what: fmt.Sprintf("nothing can be read through %s after all failures have ended", c.nodes[0].Name), text: fmt.Sprint(err)})
	return false
}

// checkProgress runs a few more operations. It records a violation and returns false if one of them times out.
func (r *testRun) checkProgress(c *client, l activeWorkload) bool {
	defer c.close()
	for range 10 {
		if c.ensureConnected(context.Background()) {
			l.step(c)
		}
		if c.tally.code("timeout") > 0 {
			r.verdict.addf(l.name, "an operation through %s was not answered within %s after all failures have ended", c.nodes[0].Name, operationTimeout)
			return false
		}
	}
	return true
}

// checkTransactions reports transactions and locks that remain after all clients have disconnected.
func (r *testRun) checkTransactions() {
	var left []string
	limit := finishLimit
	if r.verdict.code() == exitViolation {
		limit = time.Second // the run has already failed, so only collect more detail
	}
	for deadline := time.Now().Add(limit); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		found, err := listTransactionsAndLocks(ctx, r.cluster.nodes[0])
		cancel()
		if err == nil && len(found) == 0 {
			return
		}
		left = found
		if err != nil {
			left = []string{err.Error()}
		}
	}
	r.verdict.add(violation{where: "transactions", text: explain(left...),
		what: fmt.Sprintf("%d transactions or locks remain %s after all clients disconnected", len(left), limit)})
}

// listTransactionsAndLocks describes all unfinished transactions and all locks.
func listTransactionsAndLocks(ctx context.Context, n *node) ([]string, error) {
	conn, err := n.Connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	rows, err := conn.Query(ctx, `SELECT transaction || ' in partition ' || partition || ': ' || state || ', waits for ' || coalesce(waits_for::text, 'nobody') FROM ssmr.transactions
		WHERE state IN ('preparing', 'prepared', 'locking', 'waiting')`)
	if err != nil {
		return nil, err
	}
	found, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return nil, err
	}
	rows, err = conn.Query(ctx, `SELECT 'lock of ' || coalesce(table_name, '') || ' ' || coalesce(key, '') || ' in partition ' || partition || ' by ' || coalesce(transaction, 'a statement') || ', ' || mode || CASE WHEN granted THEN '' ELSE ', waited for' END
		FROM ssmr.locks`)
	if err != nil {
		return nil, err
	}
	locks, err := pgx.CollectRows(rows, pgx.RowTo[string])
	return append(found, locks...), err
}

// checkDuplicateRows reports rows that exist in two partitions.
func (r *testRun) checkDuplicateRows() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	conn, err := r.cluster.nodes[0].Connect(ctx)
	if err != nil {
		r.verdict.markInconclusive("could not check for duplicate rows: %v", err)
		return
	}
	defer conn.Close(ctx)
	for _, t := range r.tables() {
		if t.compositeKey && !t.grouped { // rows with the same id may be in different partitions
			continue
		}
		where := make(map[int64]int64)
		rows, err := conn.Query(ctx, fmt.Sprintf("SELECT DISTINCT id, _partition::bigint FROM %s", t.name))
		if err == nil {
			var id, partition int64
			_, err = pgx.ForEachRow(rows, []any{&id, &partition}, func() error {
				if other, twice := where[id]; twice {
					r.verdict.addf(t.name, "row %d is in partition %d and in partition %d", id, other, partition)
				}
				where[id] = partition
				return nil
			})
		}
		if err != nil {
			r.verdict.markInconclusive("could not check %s for duplicate rows: %v", t.name, err)
		}
	}
}

// checkTables runs ssmr.check_table, which verifies each table against its indexes and foreign keys.
func (r *testRun) checkTables() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	conn, err := r.cluster.nodes[0].Connect(ctx)
	if err != nil {
		r.verdict.markInconclusive("could not check the tables: %v", err)
		return
	}
	defer conn.Close(ctx)
	for _, t := range r.tables() {
		rows, err := conn.Query(ctx, "SELECT * FROM ssmr.check_table($1::regclass)", t.name)
		var found []string
		if err == nil {
			found, err = pgx.CollectRows(rows, pgx.RowTo[string])
		}
		if err != nil {
			r.verdict.markInconclusive("could not check table %s: %v", t.name, err)
		}
		if len(found) > 0 {
			r.verdict.add(violation{where: t.name, what: "the table's rows are inconsistent with its indexes or constraints", text: explain(found...)})
		}
	}
}

// checkReplicas checks that all replicas of each partition are identical.
func (r *testRun) checkReplicas() {
	var found []replicaStatus
	var err error
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		found, err = replicas(ctx, r.cluster.nodes[0])
		cancel()
		if err == nil && allResponded(found) {
			for _, d := range differences(found) {
				r.verdict.addf("replicas", "%s", d)
			}
			return
		}
	}
	var silent []string
	for _, s := range found {
		if s.Applied == nil || s.Checksum == nil {
			silent = append(silent, fmt.Sprintf("partition %d on %s %s", s.Partition, s.Node, s.Error))
		}
	}
	if err != nil {
		silent = append(silent, err.Error())
	}
	r.verdict.add(violation{where: "replicas", what: "not all replicas responded", text: explain(silent...)})
}

// checkLog reports the first panic, fatal error or data race in a node's log.
func checkLog(v *verdict, name, text string) {
	lines := strings.SplitAfter(text, "\n")
	for i, l := range lines {
		if strings.HasPrefix(l, "panic:") || strings.Contains(l, "panicked") || strings.HasPrefix(l, "fatal error:") || strings.Contains(l, "DATA RACE") {
			v.add(violation{where: name, what: "the log contains: " + strings.TrimSpace(l), text: strings.Join(lines[i:min(i+40, len(lines))], "")})
			return
		}
	}
}

//go:build cluster

package operations

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var (
	duration = flag.Duration("duration", 0, "how long hostile clients send random statements; 0: until each has sent a fixed number of scripts. From 10m on, the latency of others is judged, too")
	nodes    = flag.Int("nodes", 1, "nodes of the cluster that random statements and floods are sent to")
	hostile  = flag.Int("hostile", 4, "clients that send random statements")
	history  = flag.String("history", "", "file that records all random statements and their results")
)

const (
	// hostileTimeout is the statement_timeout of the hostile clients. hostileGrace is how much longer a statement
	// may take, to allow for a busy machine.
	hostileTimeout = time.Second
	hostileGrace   = 30 * time.Second
	hostileMemory  = 512 << 20
	// honestLatency is the maximum p99 latency of the well-behaved client's point updates.
	honestLatency = 100 * time.Millisecond
	// suiteScripts is the number of scripts that each client sends if no duration is given. A fixed count makes the
	// test suite run the same statements on fast and slow machines. suiteDuration is a generous time limit for
	// them.
	suiteScripts  = 400
	suiteDuration = 4 * time.Minute
	// cancelAfter is the delay between sending a request and cancelling it.
	cancelAfter = 20 * time.Millisecond
)

// TestRandomStatements calls every function and operator with huge and edge-case arguments, in every position that
// allows an expression. The server must keep running, respect its time and memory limits, keep serving a
// well-behaved client, and never return an internal error.
func TestRandomStatements(t *testing.T) {
	cluster := harness.Start(t, *nodes, harness.Hash, "--limits-memory", fmt.Sprint(hostileMemory>>20)+"MiB", "--storage-cache", "32MiB")
	limit, scripts := *duration, math.MaxInt
	if limit == 0 {
		limit, scripts = suiteDuration, suiteScripts
	}
	ctx, stop := context.WithTimeout(context.Background(), limit)
	defer stop()
	r := &randomRun{t: t, cluster: cluster, stop: stop, states: map[string]int{}, found: map[string]bool{}, sent: make([]string, *hostile), history: io.Discard}
	if *history != "" {
		file, err := os.Create(*history)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		r.history = file
	}
	conn := harness.Connect(t, cluster.Nodes[0])
	harness.MustExec(t, conn, "CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION ltree; CREATE EXTENSION vector")
	for _, sql := range newGenerator(testrand.Seed(t), 0).begin("victim0") { // a failed setup would silently weaken the test
		harness.MustExec(t, conn, sql)
	}
	wellBehavedClient := startWellBehavedClient(t, cluster.Nodes[0])
	var all, attacks sync.WaitGroup
	for i := range *hostile {
		attacks.Go(func() { r.attack(ctx, i, scripts) })
	}
	all.Go(func() {
		attacks.Wait()
		stop()
	})
	all.Go(func() { r.watch(ctx) })
	<-ctx.Done()
	latencies := wellBehavedClient.stop()
	all.Wait()
	r.report(latencies)
	r.compareReplicas()
	for _, node := range cluster.Nodes { // the log must be replayable
		node.Kill()
		node.Start()
	}
	for _, node := range cluster.Nodes {
		node.WaitReady(startLimit)
		checkHealth(t, node)
	}
}

// randomRun collects the results of all hostile clients in one run.
type randomRun struct {
	t       *testing.T
	cluster *harness.Cluster
	stop    func()

	mu     sync.Mutex // guards the fields below
	sent   []string   // the last message that each client sent
	states map[string]int
	found  map[string]bool // kinds of error that have already been reported
	late   time.Duration   // longest time by which a statement exceeded its timeout
	// history receives a record of every message, with its client, duration and error.
	history io.Writer
}

// attack runs one hostile client.
func (r *randomRun) attack(ctx context.Context, number, scripts int) {
	g := newGenerator(testrand.Seed(r.t), uint64(number))
	node := r.cluster.Nodes[number%len(r.cluster.Nodes)]
	name := fmt.Sprintf("victim%d", number/2) // each pair of clients shares its tables
	for scripts > 0 && ctx.Err() == nil {
		conn, err := node.Connect(ctx)
		if err != nil {
			r.complain(ctx, "", fmt.Errorf("a client could not connect: %w", err))
			return
		}
		r.send(ctx, number, conn.PgConn(), g.simple(append(g.begin(name), hostileSettings...)...))
		for n := 0; n < 300 && scripts > 0 && ctx.Err() == nil && r.send(ctx, number, conn.PgConn(), g.script()); n++ {
			scripts--
		}
		_ = conn.PgConn().Conn().Close()
	}
}

var hostileSettings = []string{fmt.Sprintf("SET statement_timeout = %d", hostileTimeout.Milliseconds()), "SET client_min_messages = error"}

// send sends the messages and reports whether the connection is still usable.
func (r *randomRun) send(ctx context.Context, number int, conn *pgconn.PgConn, messages []message) bool {
	failed := false
	for i, m := range messages {
		if failed && i < len(messages)-1 && strings.HasPrefix(messages[0].sql, "BEGIN") && m.sql != "ROLLBACK" {
			continue // skip to the end of the failed transaction
		}
		r.mu.Lock()
		r.sent[number] = m.String()
		r.mu.Unlock()
		started := time.Now()
		err := m.send(ctx, conn)
		took := time.Since(started)
		state := harness.SQLState(err)
		failed = failed || err != nil
		r.mu.Lock()
		r.states[state]++
		r.late = max(r.late, took-hostileTimeout)
		fmt.Fprintf(r.history, "%d %s %s\n%s\n\n", number, took.Round(time.Millisecond), cut(fmt.Sprint(err)), &m)
		r.mu.Unlock()
		switch {
		case took > hostileTimeout+hostileGrace: // even if only the end of the run stopped it
			r.complain(context.WithoutCancel(ctx), m.String(), fmt.Errorf("took %s: %w", took, err))
			return !conn.IsClosed()
		case m.kind == raw && state == "08P01" && conn.IsClosed():
			return false // PostgreSQL also disconnects on unexpected messages during COPY
		case conn.IsClosed():
			r.complain(ctx, m.String(), fmt.Errorf("the connection was closed: %w", err))
			return false
		case err != nil && state == "" || strings.HasPrefix(state, "XX"):
			r.complain(ctx, m.String(), err)
		}
	}
	return true
}

var digits = regexp.MustCompile(`[0-9]+`)

// complain reports a test failure, at most once for each kind of error.
func (r *randomRun) complain(ctx context.Context, sql string, err error) {
	if ctx.Err() != nil {
		return
	}
	kind := digits.ReplaceAllString(err.Error(), "0")
	kind = kind[:min(len(kind), 60)]
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.found[kind] {
		r.found[kind] = true
		r.t.Errorf("%s\n%s", cut(err.Error()), sql)
	}
}

// watch stops the run if a node exits or uses too much memory.
func (r *randomRun) watch(ctx context.Context) {
	for ctx.Err() == nil {
		for _, node := range r.cluster.Nodes {
			var what string
			select {
			case <-node.Exited():
				what = "has ended"
			default:
				if peak := node.PeakMemory(); peak > hostilePeak {
					what = fmt.Sprintf("used %d MiB, the limit is %d", peak>>20, hostilePeak>>20)
				}
			}
			if what != "" {
				r.mu.Lock()
				r.t.Errorf("%s %s. Its clients sent\n%s", node.Name, what, strings.Join(r.sent, "\n"))
				r.mu.Unlock()
				r.stop()
			}
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// hostilePeak is the maximum memory that a node may use: its limit, plus an allowance for uncollected garbage.
const hostilePeak = hostileMemory * 3 / 2

// compareReplicas checks that the replicas of each partition have the same checksum, and that none has stopped.
func (r *randomRun) compareReplicas() {
	conn := harness.Connect(r.t, r.cluster.Nodes[0])
	rows, err := conn.Query(harness.StepContext(r.t), "SELECT partition, node, checksum::text, coalesce(error, '') FROM ssmr.replicas")
	if err != nil {
		r.t.Fatal(err)
	}
	defer rows.Close()
	sums := map[int]string{}
	for rows.Next() {
		var partition int
		var node, problem string
		var sum *string
		if err := rows.Scan(&partition, &node, &sum, &problem); err != nil {
			r.t.Fatal(err)
		}
		switch {
		case problem != "":
			r.t.Errorf("partition %d at %s: %s", partition, node, problem)
		case sum == nil:
			r.t.Logf("partition %d at %s reports no checksum", partition, node)
		case sums[partition] == "":
			sums[partition] = *sum
		case sums[partition] != *sum:
			r.t.Errorf("partition %d at %s differs from its other replicas", partition, node)
		}
	}
	if err := rows.Err(); err != nil || len(sums) == 0 {
		r.t.Errorf("%d partitions have checksums, %v", len(sums), err)
	}
}

// judge logs the latencies of the well-behaved client. In runs of ten minutes or more, it also enforces
// honestLatency.
func judge(t *testing.T, latencies []time.Duration) {
	slices.Sort(latencies)
	if len(latencies) == 0 {
		return
	}
	p99 := latencies[len(latencies)*99/100]
	if *duration >= 10*time.Minute && p99 > honestLatency {
		t.Errorf("the well-behaved client's p99 is %s", p99)
	}
	t.Logf("well-behaved client: %d updates, p50 %s, p99 %s, at most %s", len(latencies), latencies[len(latencies)/2], p99, latencies[len(latencies)-1])
}

func (r *randomRun) report(latencies []time.Duration) {
	judge(r.t, latencies)
	sum := 0
	for _, n := range r.states {
		sum += n
	}
	r.t.Logf("%d hostile messages, at most %s beyond their timeout; SQLSTATEs %v", sum, r.late, r.states)
	for _, node := range r.cluster.Nodes {
		r.t.Logf("%s used %d MiB", node.Name, node.PeakMemory()>>20)
		for line := range strings.Lines(node.Log(1000)) {
			if strings.Contains(line, "slow log entry") {
				r.t.Log(line)
			}
		}
	}
}

// send sends the message and discards the results.
func (m *message) send(ctx context.Context, conn *pgconn.PgConn) error {
	if m.cancel {
		soon := time.AfterFunc(cancelAfter, func() { _ = conn.CancelRequest(ctx) })
		defer soon.Stop()
	}
	switch m.kind {
	case simpleQuery:
		return launch(ctx, conn, attack{sql: m.sql})
	case copyFrom:
		_, err := conn.CopyFrom(ctx, bytes.NewReader(m.data), m.sql)
		return err
	case copyTo:
		_, err := conn.CopyTo(ctx, io.Discard, m.sql)
		return err
	case raw:
		return m.sendRaw(ctx, conn)
	}
	format := []int16{0}
	if m.binary {
		format[0] = 1
	}
	rows := conn.ExecParams(ctx, m.sql, m.args, nil, nil, format)
	for rows.NextRow() {
	}
	_, err := rows.Close()
	return err
}

func (m *message) String() string {
	s := cut(m.sql)
	for i, a := range m.args {
		s += fmt.Sprintf("\n$%d = %s", i+1, cut(string(a)))
	}
	return s
}

// cut truncates a long string for display.
func cut(s string) string {
	const maximum = 3000
	if len(s) <= maximum {
		return s
	}
	return fmt.Sprintf("%s... (%d bytes)", s[:maximum], len(s))
}

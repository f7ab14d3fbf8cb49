package main

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/cluster/placement"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

//go:embed requests.sql
var requestTables string

// request is one kind of request of an application.
type request struct {
	name     string
	text     string // a pgbench script; empty for COPY, whose requests are rows
	protocol string // as for pgbench -M
	alone    bool   // a single client sends it
	variant  bool   // it counts toward neither geometric mean
	database string // one of the reference application's databases, or empty
}

const (
	pageScript = `\set u random(1, 5000)
\set t random(1, 4001)
SELECT u.id, u.email, u.name, u.country FROM users u WHERE u.id = :u LIMIT 1;
SELECT p.id, p.title, p.score, p.created_at FROM posts p WHERE p.user_id = :u ORDER BY p.created_at DESC LIMIT 20;
SELECT p.id, p.title, u.name FROM posts p JOIN users u ON u.id = p.user_id WHERE p.topic_id = :t ORDER BY p.id LIMIT 20;
SELECT count(*) FROM posts p WHERE p.user_id = :u;
`
	tpcbScript = `\set a random(1, 200000)
\set b random(1, 10)
\set t random(1, 100)
\set d random(-5000, 5000)
BEGIN;
UPDATE accounts SET balance = balance + :d WHERE aid = :a;
SELECT balance FROM accounts WHERE aid = :a;
UPDATE tellers SET balance = balance + :d WHERE tid = :t;
UPDATE branches SET balance = balance + :d WHERE bid = :b;
INSERT INTO history (tid, bid, aid, delta, mtime) VALUES (:t, :b, :a, :d, CURRENT_TIMESTAMP);
END;
`
	functionScript = `\set d random(1, 100)
\set i random(1, 5000)
SELECT new_order(:d, :i);
`
	queueScript = `INSERT INTO jobs (state, payload) VALUES ('ready', 'a new job');
BEGIN;
SELECT id AS job FROM jobs WHERE state = 'ready' ORDER BY run_at LIMIT 1 FOR UPDATE SKIP LOCKED \gset
UPDATE jobs SET state = 'done' WHERE id = :job;
END;
`
	sumScript = "SELECT count(*), sum(score) FROM posts WHERE score > 100;\n"
	// changeScript changes 100 scattered rows.
	changeScript = "\\set t random(1, 4000)\nUPDATE posts SET score = score + 1 WHERE topic_id BETWEEN :t AND :t + 1;\n"

	chooseCustomer = "\\set c random(1, 20000)\n"
	customerID     = "md5(CAST(:c AS text))::uuid"
	invoiceScript  = chooseCustomer + `BEGIN;
UPDATE customers SET balance = balance + 5 WHERE id = ` + customerID + `;
INSERT INTO invoices (customer_id, total) VALUES (` + customerID + `, 5);
END;
`
)

var requests = []request{
	{name: "read", text: "\\set a random(1, 200000)\nSELECT balance FROM accounts WHERE aid = :a;\n", protocol: "prepared"},
	{name: "page-simple", text: pageScript, protocol: "simple"},
	{name: "page-unnamed", text: pageScript, protocol: "extended"},
	{name: "page-prepared", text: pageScript, protocol: "prepared"},
	{name: "tpcb", text: tpcbScript, protocol: "prepared"},
	{name: "function", text: functionScript, protocol: "prepared"},
	{name: "queue", text: queueScript, protocol: "prepared"},
	{name: "sum", text: sumScript, protocol: "simple", alone: true},
	{name: "group-by", text: "SELECT score, count(*), max(created_at) FROM posts GROUP BY score ORDER BY 2 DESC, 1 LIMIT 10;\n", protocol: "simple", alone: true},
	{name: "hash-join", text: "SELECT u.country, sum(p.score) FROM posts p JOIN users u ON u.id = p.user_id GROUP BY 1;\n", protocol: "simple", alone: true},
	{name: "sum-written", text: changeScript + sumScript, protocol: "simple", alone: true},
	{name: "copy-row"},
	{name: "read-uuid", text: chooseCustomer + "SELECT * FROM customers WHERE id = " + customerID + ";\n", protocol: "prepared", variant: true},
	{name: "read-unique", text: chooseCustomer + "SELECT * FROM customers WHERE email = 'customer' || :c;\n", protocol: "prepared", variant: true},
	{name: "write-keys", text: invoiceScript, protocol: "prepared", variant: true},
	{name: "orm-page", text: placement.PageScript, protocol: "prepared", variant: true, database: unplacedDatabase},
	{name: "placed-page", text: placement.PageScript, protocol: "prepared", variant: true, database: placedDatabase},
	{name: "orm-write", text: placement.TransactionScript, protocol: "prepared", variant: true, database: unplacedDatabase},
	{name: "placed-write", text: placement.TransactionScript, protocol: "prepared", variant: true, database: placedDatabase},
}

// Both databases have the reference application. In ssmr, the tables of the second one are placed by tenant.
const unplacedDatabase, placedDatabase = "unplaced", "placed"

// isScan reports whether the request reads or writes a whole table.
func (q request) isScan() bool { return q.alone || q.text == "" }

// loadRequestTables creates the database of the given name, unless it is empty, and fills it.
func loadRequestTables(r *reporter, s system, database string, isSSMR bool) {
	script := requestTables
	if database != "" {
		connectTimed(r, s, queryTimeout)("CREATE DATABASE " + database)
		s.database, script = database, placement.Schema
	}
	run := connectTimed(r, s, queryTimeout)
	if database == placedDatabase && isSSMR {
		script += "\n\n" + strings.ReplaceAll(placement.Statements, ";\n", ";\n\n")
	}
	for sql := range strings.SplitSeq(strings.TrimSpace(script), "\n\n") {
		run(sql)
	}
	run("VACUUM ANALYZE")
}

// requestCost is the outcome of one or more rounds on one system.
type requestCost struct {
	requests float64
	cpu      time.Duration // of the servers, including the background work that the requests caused
	elapsed  time.Duration
}

func (c requestCost) microsEach() float64 { return float64(c.cpu.Microseconds()) / c.requests }
func (c requestCost) perSecond() float64  { return c.requests / c.elapsed.Seconds() }

// requestBench sends requests to a baseline and to ssmr.
type requestBench struct {
	r       *reporter
	o       options
	systems [2]system
	copies  [2]int // the number of loads into each system so far
}

// runRequests prints the CPU time per request of ssmr and of PostgreSQL, or of another version of ssmr.
func runRequests(r *reporter, o options) {
	if !o.leadsNothing {
		o.nodes = 1
	}
	b := &requestBench{r: r, o: o}
	if o.against != "" {
		b.systems[0] = startCluster(r, o, o.against)
	} else {
		b.systems[0] = startPostgres(r, o)
	}
	b.systems[1] = startCluster(r, o, "")
	selected := slices.DeleteFunc(slices.Clone(requests), func(q request) bool {
		return !slices.ContainsFunc(strings.Split(o.variants, ","), func(part string) bool { return strings.Contains(q.name, part) })
	})
	for _, database := range []string{"", unplacedDatabase, placedDatabase} {
		if slices.ContainsFunc(selected, func(q request) bool { return q.database == database }) {
			loadRequestTables(r, b.systems[0], database, o.against != "")
			loadRequestTables(r, b.systems[1], database, true)
		}
	}
	fmt.Printf("# servers of each system: %d; %d clients, %d alternating rounds of %s; a ratio above 1 is better for ssmr\n", o.nodes, o.clients[0], o.rounds, o.time)
	base := b.systems[0].name
	fmt.Printf("%-14s %14s %12s %7s %12s %14s %12s\n", "request", base+" µs", "ssmr µs", "ratio", "ratio range", base+" per s", "ssmr per s")
	var short, scans []float64
	for _, q := range selected {
		switch ratio := b.compare(q); {
		case q.variant:
		case q.isScan():
			scans = append(scans, ratio)
		default:
			short = append(short, ratio)
		}
	}
	printGeometricMean("short requests", short)
	printGeometricMean("scans", scans)
}

func printGeometricMean(what string, ratios []float64) {
	if len(ratios) > 0 {
		fmt.Printf("geometric mean of %d %s: %.2f\n", len(ratios), what, geometricMean(ratios))
	}
}

// compare prints one line, and returns the ratio of the CPU times.
func (b *requestBench) compare(q request) float64 {
	for i := range b.systems { // warms up
		b.round(q, i)
	}
	var total [2]requestCost
	var ratios []float64
	for range b.o.rounds {
		var costs [2]requestCost
		for i := range costs {
			c := b.round(q, i)
			costs[i] = c
			total[i] = requestCost{total[i].requests + c.requests, total[i].cpu + c.cpu, total[i].elapsed + c.elapsed}
		}
		ratios = append(ratios, costs[0].microsEach()/costs[1].microsEach())
	}
	ratio := total[0].microsEach() / total[1].microsEach()
	fmt.Printf("%-14s %14.1f %12.1f %7.2f %12s %14.0f %12.0f\n", q.name, total[0].microsEach(), total[1].microsEach(), ratio,
		fmt.Sprintf("%.2f-%.2f", slices.Min(ratios), slices.Max(ratios)), total[0].perSecond(), total[1].perSecond())
	return ratio
}

// round measures one round on the system with the given index.
func (b *requestBench) round(q request, index int) (c requestCost) {
	s, clients := b.systems[index], b.o.clients[0]
	s.protocol, s.database = q.protocol, cmp.Or(q.database, s.database)
	if q.alone {
		clients = 1
	}
	before := harness.ProcessorTime(s.pids)
	awaitProfiles := startProfiles(b.o, s.nodes, q.name+"."+s.name)
	var err error
	if q.text == "" {
		b.copies[index]++
		c, err = copyEvents(s, b.copies[index])
	} else {
		var got result
		got, err = pgbench(b.r, s, script{name: q.name, text: q.text}, clients, b.o.time)
		c = requestCost{requests: got.done, elapsed: time.Duration(got.done / got.tps * float64(time.Second))}
	}
	if err := errors.Join(err, awaitProfiles()); err != nil || c.requests == 0 {
		b.r.Fatalf("%s, %s: %.0f requests: %v", s.name, q.name, c.requests, err)
	}
	c.cpu = settledProcessorTime(s) - before
	return c
}

// settledProcessorTime waits a few seconds at most for flushes and other background work, and returns a system's CPU time.
func settledProcessorTime(s system) time.Duration {
	const interval, idle, maxIntervals = 150 * time.Millisecond, 10 * time.Millisecond, 33
	used := harness.ProcessorTime(s.pids)
	for range maxIntervals {
		before := used
		time.Sleep(interval)
		if used = harness.ProcessorTime(s.pids); used >= before && used-before <= idle {
			break
		}
	}
	return used
}

// copyEvents loads rows with ascending keys. Their keys follow those of the loads with lower numbers.
func copyEvents(s system, load int) (c requestCost, err error) {
	const rows = 100_000
	var data bytes.Buffer
	random := rand.New(rand.NewPCG(uint64(load), 0))
	for i := range rows {
		fmt.Fprintf(&data, "%d\t%d\t%016x\tsome text of about fifty bytes for row number %d\n", load*rows+i, random.IntN(1e6), random.Uint64(), i)
	}
	err = withConnection(s, func(ctx context.Context, conn *pgx.Conn) error {
		begun := time.Now()
		_, err := conn.PgConn().CopyFrom(ctx, &data, "COPY events FROM STDIN")
		c = requestCost{requests: rows, elapsed: time.Since(begun)}
		return err
	})
	return c, err
}

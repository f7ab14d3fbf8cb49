package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/tests/harness"
)

// script is one kind of traffic.
type script struct {
	name    string
	text    string
	builtin string // the name of one of pgbench's own, in place of text
	// sysbench is the name of one of sysbench's, which runs it then.
	sysbench string
	simple   bool // it has several statements in a message, which takes the simple protocol
}

const (
	rows   = 100_000
	warmUp = 10 * time.Second
)

var scripts = []script{
	{name: "read", text: "\\set id random(1, 100000)\nSELECT payload FROM bench WHERE id = :id;\n"},
	{name: "update", text: "\\set id random(1, 100000)\nUPDATE bench SET n = n + 1 WHERE id = :id;\n"},
	{name: "hot", text: "UPDATE bench SET n = n + 1 WHERE id = 1;\n"},
	{name: "insert", text: "INSERT INTO bench_insert (payload) VALUES ('" + strings.Repeat("x", 100) + "');\n"},
}

type options struct {
	clients []int
	time    time.Duration
	rounds  int
	only    []string
	nodes   int
	groups  int
	size    int // of the group that groupmove moves, in megabytes
	// protocol is how statements are sent.
	protocol string
	// isolation is the default isolation level of every server that is started.
	isolation string
	// against is another ssmr-server, which is compared with in place of PostgreSQL.
	against string
	scale   float64 // of TPC-H's tables
	query   int     // the only one of TPC-H's; 0: all
}

func main() {
	if startedAsPolicy() {
		placement.Serve(home{})
		return
	}
	var clients, only string
	var o options
	flag.StringVar(&clients, "clients", "", "numbers of clients; by default 1,16,64,256, for tpcb 1,8,64")
	flag.DurationVar(&o.time, "time", 5*time.Second, "length of one measurement")
	flag.IntVar(&o.rounds, "rounds", 2, "measurements of each system, in turns")
	flag.StringVar(&only, "only", "read,update,hot,insert", "kinds of traffic; also read_only, read_write (sysbench's OLTP), tpcc (TPC-C's transactions), tpcb (pgbench's tpcb-like, scales 1 and 10), transfer1, transfer2 (transactions within one partition, and over two), transfer1s, transfer2s (the same as one statement), contended, contendeds (10 accounts), shares (of transfers over two partitions), tls (reads with TLS and without, for each system), copy (by itself: COPY of 1,000,000 rows, in and out), scans (by itself: statements that read 500,000 rows), and, without PostgreSQL, policyinserts (inserts by placement) tenants and tenantsnear (transactions over five objects of a tenant, by placement, with all clients at one node, and near their tenants), rooms (a chat, by placement), joins (orders and their lines, by placement), indexes (what a local index costs), indexbuilds (by itself: indexes on 1,000,000 rows beside traffic), and groupmove (a large group moves beside traffic)")
	flag.IntVar(&o.size, "size", 64, "megabytes of the group that groupmove moves")
	flag.IntVar(&o.nodes, "nodes", 3, "nodes of ssmr, and PostgreSQL servers")
	flag.IntVar(&o.groups, "raft-groups", 0, "Raft groups that the partitions of ssmr share; 0 for as few as can be")
	flag.StringVar(&o.protocol, "protocol", "prepared", "how statements are sent, as pgbench -M: prepared, or simple, with their values in their texts")
	flag.StringVar(&o.isolation, "isolation", "read committed", "isolation level of both systems: 'read committed' or 'serializable'")
	flag.StringVar(&o.against, "against", "", "the program of another version of ssmr-server, to compare with in place of PostgreSQL")
	flag.Float64Var(&o.scale, "scale", 0.1, "of the tables for -only tpch, the queries of TPC-H on one server each: 1 has 6,000,000 lines of orders")
	flag.IntVar(&o.query, "query", 0, "the number of the only query of TPC-H; 0 for all")
	flag.Parse()
	o.only = strings.Split(only, ",")
	if clients == "" {
		if clients = "1,16,64,256"; slices.Equal(o.only, []string{"tpcb"}) {
			clients = "1,8,64"
		}
	}
	for c := range strings.SplitSeq(clients, ",") {
		n, err := strconv.Atoi(c)
		if err != nil || n < 1 {
			fmt.Fprintf(os.Stderr, "bench: %q is not a number of clients\n", c)
			os.Exit(2)
		}
		o.clients = append(o.clients, n)
	}
	// REPEATABLE READ is left out because the two systems give it different guarantees.
	if o.isolation != "read committed" && o.isolation != "serializable" {
		fmt.Fprintf(os.Stderr, "bench: -isolation must be 'read committed' or 'serializable', not %q\n", o.isolation)
		os.Exit(2)
	}
	fmt.Printf("# isolation level of all systems: %s\n", o.isolation)
	r := &reporter{}
	defer r.finish()
	if slices.Equal(o.only, []string{"tpch"}) {
		runTPCH(r, o)
		return
	}
	if slices.Equal(o.only, []string{"copy"}) {
		runCopy(r, o)
		return
	}
	if slices.Equal(o.only, []string{"scans"}) {
		runScans(r, o)
		return
	}
	if slices.Equal(o.only, []string{indexBuilds}) {
		runIndexBuilds(r, o)
		return
	}
	if wantsPostgres(o.only) {
		run(r, o)
	}
	if slices.Contains(o.only, "tls") {
		runEncrypted(r, o)
	}
	if wantsPlacements(o.only) {
		runPlacements(r, o)
	}
	if slices.Contains(o.only, groupMoves) {
		runGroupMove(r, o)
	}
}

func run(r *reporter, o options) {
	ssmr := startCluster(r, o, "")
	systems := []system{ssmr, ssmr}
	c := comparison{r: r, o: o, systems: systems}
	if o.against != "" {
		systems[0] = startCluster(r, o, o.against)
	} else {
		systems[0] = startPostgres(r, o)
		c.usePgbouncer(systems[0])
	}
	if slices.ContainsFunc(o.only, needsTables) {
		prepare(r, systems)
	}
	all := slices.Clone(scripts)
	var branches []int
	if wantsAccounts(o.only) {
		var err error
		if branches, err = loadAccounts(ssmr, nil); err == nil {
			_, err = loadAccounts(systems[0], branches)
		}
		if err != nil {
			r.Fatalf("loading accounts: %v", err)
		}
		all = append(all, transfers(branches)...)
	}
	if wantsSysbench(o.only) && c.loadSysbench() {
		all = append(all, sysbenchScripts...)
	}
	fmt.Printf("# %d servers each, %d rows of 100 bytes, %d CPUs, statements are %s, %s a measurement, mean of %d\n",
		o.nodes, rows, runtime.NumCPU(), o.protocol, o.time, o.rounds)
	if !slices.Equal(o.only, []string{"tpcc"}) {
		c.head()
	}
	for _, sc := range all {
		if slices.Contains(o.only, sc.name) {
			c.run(sc)
		}
	}
	if slices.Contains(o.only, "tpcb") {
		c.tpcb()
	}
	if slices.Contains(o.only, "tpcc") {
		c.tpcc()
	}
	if slices.Contains(o.only, "shares") {
		runShares(r, ssmr, branches, o)
	}
}

// needsTables reports whether a kind of traffic has no tables of its own.
func needsTables(name string) bool {
	return name != "tpcb" && name != "tpcc" && !wantsSysbench([]string{name})
}

// startPostgres starts PostgreSQL with the isolation level of the run.
func startPostgres(r *reporter, o options) system {
	host := harness.StartPostgres(r, o.nodes)
	s := system{name: "postgres", host: host, user: "postgres", database: "postgres", protocol: o.protocol}
	if err := onceConnected(s, func(ctx context.Context, conn *pgx.Conn) error {
		_, err := conn.Exec(ctx, "ALTER ROLE ALL SET default_transaction_isolation = '"+o.isolation+"'")
		return err
	}); err != nil {
		r.Fatalf("setting the isolation level of PostgreSQL: %v", err)
	}
	s.pids = harness.PostgresPids(r, host)
	return s
}

// serverFlags returns the flags that every ssmr-server of the run gets, followed by more.
func (o options) serverFlags(more ...string) []string {
	flags := []string{"--isolation", o.isolation}
	if o.groups != 0 {
		flags = append(flags, "--raft-groups", strconv.Itoa(o.groups))
	}
	return append(flags, more...)
}

// startCluster starts ssmr; an empty program is that of this checkout.
func startCluster(r *reporter, o options, program string, flags ...string) system {
	cluster := harness.Prepare(r, o.nodes, o.serverFlags(flags...)...)
	name := "ssmr"
	for _, n := range cluster.Nodes {
		if program != "" {
			n.Use(program)
			name = "other"
		}
		n.Start()
	}
	s := system{name: name, host: cluster.Nodes[0].SQL, user: "test", database: "test", protocol: o.protocol}
	for _, n := range cluster.Nodes {
		n.WaitReady(time.Minute)
		s.pids, s.hosts = append(s.pids, n.Pid()), append(s.hosts, n.SQL)
	}
	return s
}

// prepare loads all systems, and has their caches filled and leadership where the commands
// come from.
func prepare(r *reporter, systems []system) {
	for _, s := range systems {
		r.Logf("loading %d rows into %s", rows, s.name)
		if err := load(s); err != nil {
			r.Fatalf("loading %s: %v", s.name, err)
		}
	}
	for _, s := range systems {
		if _, err := pgbench(r, s, scripts[1], 16, warmUp); err != nil {
			r.Fatalf("warming up %s: %v", s.name, err)
		}
	}
}

// load makes and fills the tables.
func load(s system) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	conn, err := pgx.Connect(ctx, s.dsn())
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	for _, ddl := range []string{
		"DROP TABLE IF EXISTS bench", "DROP TABLE IF EXISTS bench_insert",
		"CREATE TABLE bench (id bigint PRIMARY KEY, n bigint NOT NULL, payload text NOT NULL)",
		"CREATE TABLE bench_insert (id bigserial PRIMARY KEY, payload text NOT NULL)",
	} {
		if _, err := conn.Exec(ctx, ddl); err != nil {
			return fmt.Errorf("%s: %w", ddl, err)
		}
	}
	payload := strings.Repeat("x", 100)
	const batch = 1000
	for first := 1; first <= rows; first += batch {
		var b strings.Builder
		b.WriteString("INSERT INTO bench VALUES ")
		for i := range batch {
			if i > 0 {
				b.WriteByte(',')
			}
			fmt.Fprintf(&b, "(%d,0,'%s')", first+i, payload)
		}
		if _, err := conn.Exec(ctx, b.String()); err != nil {
			return err
		}
	}
	return nil
}

package main

import (
	"cmp"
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
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// script defines one workload.
type script struct {
	name    string
	text    string
	builtin string // name of a built-in pgbench script, used instead of text
	// sysbench is the name of a sysbench test. If it is set, sysbench runs the workload instead of pgbench.
	sysbench string
	simple   bool     // needs the simple protocol, because a message has several statements
	setup    []string // statements that run once on each system, after the shared tables are loaded
}

const (
	rows   = 100_000
	warmUp = 10 * time.Second
)

var scripts = []script{
	{name: "read", text: "\\set id random(1, 100000)\nSELECT payload FROM bench WHERE id = :id;\n"},
	{name: "update", text: "\\set id random(1, 100000)\nUPDATE bench SET n = n + 1 WHERE id = :id;\n"},
	{name: "trigger", text: "\\set id random(1, 100000)\nUPDATE bench_trigger SET n = n + 1 WHERE id = :id;\n", setup: triggerTable("NEW.updated_at := now()")},
	{name: "trigger_if", text: "\\set id random(1, 100000)\nUPDATE bench_trigger SET n = n + 1 WHERE id = :id;\n",
		setup: triggerTable("IF NEW IS DISTINCT FROM OLD THEN NEW.updated_at := now(); END IF")},
	{name: "hot", text: "UPDATE bench SET n = n + 1 WHERE id = 1;\n"},
	{name: "insert", text: "INSERT INTO bench_insert (payload) VALUES ('" + strings.Repeat("x", 100) + "');\n"},
}

// triggerTable returns the statements that copy the table bench, and give the copy a BEFORE UPDATE trigger that executes
// a PL/pgSQL statement.
func triggerTable(statement string) []string {
	return []string{
		"DROP TABLE IF EXISTS bench_trigger",
		"CREATE TABLE bench_trigger (id bigint PRIMARY KEY, n bigint NOT NULL, payload text NOT NULL, updated_at timestamptz NOT NULL DEFAULT now())",
		"INSERT INTO bench_trigger SELECT * FROM bench",
		"CREATE OR REPLACE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN " + statement + "; RETURN NEW; END $$",
		"CREATE TRIGGER touch BEFORE UPDATE ON bench_trigger FOR EACH ROW EXECUTE FUNCTION touch()",
	}
}

type options struct {
	updatedRows     int
	backupMegabytes int
	dataMegabytes   int
	clients         []int
	time            time.Duration
	rounds          int
	vectors         int
	schemas         int
	only            []string
	nodes           int
	groups          int
	size            int // megabytes in the placement group that groupmove moves
	// protocol is the query protocol, as for pgbench -M.
	protocol string
	// isolation is the default isolation level of every server that is started.
	isolation string
	// defaultPlacement is the setting default-placement of ssmr, unless a workload overrides it.
	defaultPlacement string
	// against is the path of another ssmr-server binary to use as the baseline instead of PostgreSQL.
	against string
	// leadsNothing drains the node to which clients connect.
	leadsNothing bool
	scale        float64 // scale factor of package tpch
	graph        string  // path of the edge list for colocate; empty generates a graph
	query        int     // the only query of package tpch to run; 0 runs all
	// variants lists the parts of a workload to run, separated by commas. If it is empty, all parts run.
	variants string

	pgbenchScale int    // scale factor of singlenode and migrate
	profileDir   string // if not empty, the directory that receives CPU profiles
}

func main() {
	if startedAsPolicy() {
		placement.Serve(homePolicy{})
		return
	}
	var clients, only string
	var o options
	flag.StringVar(&clients, "clients", "", "comma-separated client counts (default 1,16,64,256; for tpcb 1,8,64)")
	flag.DurationVar(&o.time, "time", 0, "duration of one measurement (default 5s; for placement 3s; for changelog 20s; for migrate and noisytenant 30s)")
	flag.IntVar(&o.vectors, "vectors", 10_000, "number of candidates in the workload vectors, in steps of 10,000")
	flag.IntVar(&o.schemas, "schemas", 20_000, "number of schemas in the large catalog of -only catalog")
	flag.IntVar(&o.rounds, "rounds", 2, "number of measurements per system; the systems alternate")
	flag.IntVar(&o.backupMegabytes, "backup-megabytes", 1000, "size of the table in the backup benchmark")
	flag.IntVar(&o.dataMegabytes, "data-megabytes", 5000, "size of the table for -only smallmemory")
	flag.IntVar(&o.updatedRows, "updated-rows", 10_000_000, "number of rows for -only largeupdate")
	flag.StringVar(&only, "only", "read,update,hot,insert", workloadsHelp())
	flag.IntVar(&o.size, "size", 64, "size in megabytes of the placement group that groupmove moves")
	flag.IntVar(&o.nodes, "nodes", 3, "number of ssmr nodes and of PostgreSQL servers")
	flag.IntVar(&o.groups, "raft-groups", 0, "number of Raft groups that ssmr's partitions share; 0 uses as few as possible")
	flag.StringVar(&o.protocol, "protocol", "prepared", "query protocol, as for pgbench -M: prepared, or simple (values are inlined in the statement text)")
	flag.StringVar(&o.isolation, "isolation", "read committed", "isolation level of both systems: 'read committed' or 'serializable'")
	flag.StringVar(&o.defaultPlacement, "default-placement", "auto", "placement of the tables for which a workload names none: auto, which is the server's default, or hash")
	flag.StringVar(&o.against, "against", "", "path of another ssmr-server binary to compare with instead of PostgreSQL")
	flag.BoolVar(&o.leadsNothing, "leads-nothing", false, "connect to a node that leads no Raft group; -only requests then uses -nodes servers instead of one")
	flag.Float64Var(&o.scale, "scale", 0.1, "scale factor for -only tpch; scale 1 has 6,000,000 items")
	flag.IntVar(&o.pgbenchScale, "pgbench-scale", 50, "scale factor for -only singlenode and migrate; scale 1 has 100,000 accounts")
	flag.StringVar(&o.graph, "graph", "", "path of an edge list for -only colocate, with two numbers per line; the default is a generated graph with communities")
	flag.IntVar(&o.query, "query", 0, "with -only tpch, run only this query; 0 runs all")
	flag.StringVar(&o.variants, "variants", "", "comma-separated variants for -only colocate: friends, shift, posts or random; for -only changelog: postgres, stream or archive; for -only plans and requests: parts of the names")
	flag.StringVar(&o.profileDir, "profile-dir", "", "existing directory that receives a CPU profile of each node, for -only requests, and for the transaction workloads")
	flag.Parse()
	o.only = strings.Split(only, ",")
	defaultClients, defaultTime := "1,16,64,256", 5*time.Second
	switch only {
	case "tpcb":
		defaultClients = "1,8,64"
	case "singlenode", "requests":
		defaultClients = "8"
	case "migrate":
		defaultClients, defaultTime = "8", 30*time.Second
	case "colocate":
		defaultClients = "16"
	case "changelog":
		defaultClients, defaultTime = "8", 20*time.Second // several segments of the archive
	case "noisytenant":
		defaultTime = 30 * time.Second // the limited tenant starts with a burst
	case "placement":
		defaultTime = 3 * time.Second
	}
	o.time = cmp.Or(o.time, defaultTime)
	o.clients = parseClients(cmp.Or(clients, defaultClients))
	if o.isolation != "read committed" && o.isolation != "serializable" {
		fmt.Fprintf(os.Stderr, "bench: -isolation must be 'read committed' or 'serializable', not %q\n", o.isolation)
		os.Exit(2)
	}
	fmt.Printf("# isolation level of all systems: %s; default placement of ssmr: %s\n", o.isolation, o.defaultPlacement)
	r := &reporter{}
	defer r.finish()
	for _, w := range standaloneWorkloads {
		if w.name == only {
			w.run(r, o)
			return
		}
	}
	if wantsPostgres(o.only) {
		run(r, o)
	}
	if slices.Contains(o.only, "tls") {
		runTLS(r, o)
	}
	if wantsPlacements(o.only) {
		runPlacements(r, o)
	}
	if slices.Contains(o.only, groupMoves) {
		runGroupMove(r, o)
	}
}

// parseClients parses a comma-separated list of positive numbers, and exits if it is invalid.
func parseClients(list string) (counts []int) {
	for text := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			fmt.Fprintf(os.Stderr, "bench: %q is not a number of clients\n", text)
			os.Exit(2)
		}
		counts = append(counts, n)
	}
	return counts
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
	fmt.Printf("# %d servers each, %d rows of 100 bytes, %d CPUs, %s statements, %s per measurement, mean of %d\n",
		o.nodes, rows, runtime.NumCPU(), o.protocol, o.time, o.rounds)
	if slices.ContainsFunc(o.only, func(name string) bool { return name != "tpcc" && name != "neworder" }) {
		c.printHeader()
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
		c.tpcc(false)
	}
	if slices.Contains(o.only, "neworder") {
		c.tpcc(true)
	}
	if slices.Contains(o.only, "shares") {
		runShares(r, ssmr, branches, o)
	}
}

// needsTables reports whether a workload uses the shared tables that prepare creates.
func needsTables(name string) bool {
	return name != "tpcb" && name != "tpcc" && name != "neworder" && !wantsSysbench([]string{name})
}

// startPostgres starts PostgreSQL with the isolation level of the run.
func startPostgres(r *reporter, o options, settings ...string) system {
	host := harness.StartPostgres(r, o.nodes, settings...)
	s := system{name: "postgres", host: host, user: "postgres", database: "postgres", protocol: o.protocol}
	if err := withConnection(s, func(ctx context.Context, conn *pgx.Conn) error {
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
	flags := []string{"--isolation", o.isolation, "--default-placement", o.defaultPlacement}
	if o.groups != 0 {
		flags = append(flags, "--raft-groups", strconv.Itoa(o.groups))
	}
	return append(flags, more...)
}

// startCluster starts an ssmr cluster that runs the given binary. If program is empty, the binary is built from
// this checkout.
func startCluster(r *reporter, o options, program string, flags ...string) system {
	cluster := harness.Prepare(r, o.nodes, o.serverFlags(flags...)...)
	enableProfiles(r, o, cluster.Nodes)
	name := "ssmr"
	for _, n := range cluster.Nodes {
		if program != "" {
			n.UseBinary(program)
			n.Unconfigure("--http-listen") // older versions reject the flag, and also its environment variable
			name = "other"
		}
		n.Start()
	}
	s := system{name: name, host: cluster.Nodes[0].SQL, user: "postgres", database: "postgres", protocol: o.protocol, nodes: cluster.Nodes}
	for _, n := range cluster.Nodes {
		n.WaitReady(time.Minute)
		s.pids, s.hosts = append(s.pids, n.Pid()), append(s.hosts, n.SQL)
	}
	if o.leadsNothing {
		connectTimed(r, s, queryTimeout)("ALTER NODE " + cluster.Nodes[0].Name + " DRAIN")
	}
	return s
}

// prepare loads the shared tables into all systems and warms them up, so that caches are filled and leadership has
// moved to the clients' node.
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

// load creates and fills the shared tables.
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

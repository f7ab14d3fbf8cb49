package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// Names of the workloads that compare placements on a single ssmr cluster.

const (
	policyInserts = "policyinserts"
	tenantTraffic = "tenants"
	tenantsNear   = "tenantsnear"
	roomTraffic   = "rooms"
	groupMoves    = "groupmove"
	joinTraffic   = "joins"
)

// wantsPlacements reports whether any selected workload compares placement policies.
func wantsPlacements(only []string) bool {
	return slices.ContainsFunc(only, isPlacementWorkload)
}

func wantsPostgres(only []string) bool {
	return slices.ContainsFunc(only, func(name string) bool { return !isPlacementWorkload(name) && name != "tls" && name != groupMoves })
}

func isPlacementWorkload(name string) bool {
	return name == policyInserts || name == tenantTraffic || name == tenantsNear || name == roomTraffic || name == joinTraffic || name == indexTraffic
}

// homePolicy is the simplest possible placement policy. The bench binary serves it when a server starts the binary
// as a plugin.
type homePolicy struct{}

func (homePolicy) Name() string    { return "home" }
func (homePolicy) Version() string { return "1" }

// Place places each object in its home partition.
func (homePolicy) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	placed := make([]placement.Placement, len(b.Objects))
	for i := range placed {
		placed[i] = placement.Placement{Partition: b.Objects[i].Home, Reason: "its home"}
	}
	return placed, nil
}

// startedAsPolicy reports whether a server started this binary as a plugin.
func startedAsPolicy() bool {
	return os.Getenv(placement.Handshake.MagicCookieKey) == placement.Handshake.MagicCookieValue
}

// buildPolicies creates a plugin directory that holds home-policy and the example plugins, and returns its path.
func buildPolicies(r *reporter) string {
	dir := r.TempDir()
	self, err := os.Executable()
	if err != nil {
		r.Fatal(err)
	}
	text, err := os.ReadFile(self)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "home-policy"), text, 0o755)
	}
	if err != nil {
		r.Fatal(err)
	}
	for _, name := range []string{"geo", "tenant", "rooms"} {
		out, err := exec.Command("go", "build", "-o", filepath.Join(dir, name+"-policy"),
			"github.com/ssmr/ssmr/plugins/examples/"+name).CombinedOutput()
		if err != nil {
			r.Fatalf("go build: %v\n%s", err, out)
		}
	}
	return dir
}

// runPlacements runs the selected workloads that compare placement policies.
func runPlacements(r *reporter, o options) {
	// Use a long call timeout. On a busy machine a plugin could otherwise time out, and the benchmark would measure
	// the fallback instead.
	cluster := harness.Start(r, o.nodes, o.serverFlags("--plugins-dir", buildPolicies(r), "--plugins-call-timeout", "10s")...)
	var nodes []system
	for _, n := range cluster.Nodes {
		nodes = append(nodes, system{name: "ssmr", host: n.SQL, user: "postgres", database: "postgres", protocol: o.protocol})
	}
	s := nodes[0]
	conn, err := pgx.Connect(context.Background(), s.dsn())
	if err != nil {
		r.Fatal(err)
	}
	defer conn.Close(context.Background())
	p := &placementBench{reporter: r, options: o, system: s, nodes: nodes, conn: conn, cluster: cluster}
	for _, name := range []string{"home", "geo", "tenant", "rooms"} {
		p.exec(fmt.Sprintf("CREATE PLACEMENT POLICY %s FROM '%s-policy'", name, name))
	}
	if slices.Contains(o.only, policyInserts) {
		p.inserts()
	}
	if slices.Contains(o.only, tenantTraffic) {
		p.tenants(false)
	}
	if slices.Contains(o.only, tenantsNear) {
		p.tenants(true)
	}
	if slices.Contains(o.only, roomTraffic) {
		p.rooms()
	}
	if slices.Contains(o.only, joinTraffic) {
		p.joins()
	}
	if slices.Contains(o.only, indexTraffic) {
		p.indexes()
	}
}

// placementBench holds the cluster and options for the workloads that compare placement policies.
type placementBench struct {
	*reporter
	options options
	system  system // the node that clients connect to
	nodes   []system
	conn    *pgx.Conn // connected to system
	cluster *harness.Cluster
}

// processorTime returns the total CPU time that all nodes have used.
func (p *placementBench) processorTime() (sum time.Duration) {
	for _, n := range p.cluster.Nodes {
		sum += n.ProcessorTime()
	}
	return sum
}

func (p *placementBench) exec(sql string) {
	if _, err := p.conn.Exec(context.Background(), sql); err != nil {
		p.Fatalf("%s: %v", sql, err)
	}
}

// partitions returns the ids of all partitions.
func (p *placementBench) partitions() []int {
	rows, err := p.conn.Query(context.Background(), "SELECT partition FROM ssmr.partitions ORDER BY partition")
	if err != nil {
		p.Fatal(err)
	}
	ids, err := pgx.CollectRows(rows, pgx.RowTo[int])
	if err != nil {
		p.Fatal(err)
	}
	return ids
}

// pauseBeforeRun is the delay before each measurement. It keeps the flushes and compactions of the previous
// measurement out of the result.
const pauseBeforeRun = 2 * time.Second

// compare measures the tables alternately and returns the mean result for each. Every round starts with a different
// table. The around callback is called before each measurement and returns a function that is called after the
// measurement.
func (p *placementBench) compare(tables []string, measure func(at int) (result, error), around func(at int) (after func())) []result {
	rounds := make([][]result, len(tables))
	for round := range p.options.rounds {
		for n := range tables {
			i := (n + round) % len(tables)
			table := tables[i]
			time.Sleep(pauseBeforeRun)
			after := around(i)
			got, err := measure(i)
			if err != nil {
				p.Fatalf("%s: %v", table, err)
			}
			after()
			rounds[i] = append(rounds[i], got)
		}
	}
	means := make([]result, len(tables))
	for i := range means {
		means[i] = mean(rounds[i])
	}
	return means
}

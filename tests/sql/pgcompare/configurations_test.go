//go:build integration

package pgcompare

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var all = flag.Bool("all", false, "run all tests and scripts on every configuration, instead of a fixed part")

// configuration is a way to deploy ssmr. A client must get the same results from all configurations.
type configuration struct {
	name string
	// start starts the nodes, and returns the one that clients connect to.
	start func(*testing.T) *harness.Node
}

var (
	single         = configuration{"single", func(t *testing.T) *harness.Node { return harness.Start(t, 1, harness.Hash).Nodes[0] }}
	tiny           = configuration{"tiny", startTiny}
	indirect       = configuration{"indirect", single.start} // see servers.ours
	configurations = []configuration{single, indirect, {"cluster", startCluster}, {"auto", startAuto}, tiny}
)

// startCluster starts four nodes with 16 partitions in four Raft groups, and returns a node that leads none of them.
// That node has replicas of some Raft groups but not of all. It is drained, because leadership would otherwise follow
// its traffic.
func startCluster(t *testing.T) *harness.Node { return startClusterWith(t, "hash") }

// startAuto is like startCluster, but keeps each database in one partition, as a server does by default.
func startAuto(t *testing.T) *harness.Node { return startClusterWith(t, "auto") }

func startClusterWith(t *testing.T, placement string) *harness.Node {
	node := harness.Start(t, 4, "--partitions", "16", "--raft-groups", "4", "--default-placement", placement).Nodes[3]
	conn := harness.Connect(t, node)
	harness.MustExec(t, conn, "ALTER NODE "+node.Name+" DRAIN")
	check := func() error {
		var partitions, raftGroups, remote int
		err := conn.QueryRow(harness.StepContext(t), `SELECT sum(cardinality(partitions)), count(*), count(*) FILTER (WHERE leader <> $1)
			FROM ssmr.raft_groups`, node.Name).Scan(&partitions, &raftGroups, &remote)
		if err == nil && (partitions != 16 || raftGroups != 4 || remote != raftGroups) {
			err = fmt.Errorf("%d partitions are in %d Raft groups, of which other nodes than the client's lead %d; want 16, 4 and 4", partitions, raftGroups, remote)
		}
		return err
	}
	// A Raft group has no leader during a transfer, so the allocator's transfers must not coincide with the final check.
	poll.Equal(t, "the preferred leaders lead", 4, func() (n int, err error) {
		err = conn.QueryRow(harness.StepContext(t), "SELECT count(*) FROM ssmr.raft_groups WHERE leader = preferred_leader AND leader <> $1", node.Name).Scan(&n)
		return n, err
	})
	poll.NoError(t, "the client's node leads nothing", check)
	t.Cleanup(func() {
		if err := check(); err != nil {
			t.Errorf("after the test: %v", err)
		}
	})
	return node
}

// startTiny starts one node with little memory. Most tables of the scripts would fit even into the lowest limits that
// the settings allow, so the node also shrinks its internal limits until a few rows exceed them.
func startTiny(t *testing.T) *harness.Node {
	var limits []string
	for _, limit := range inject.Limits() {
		limits = append(limits, string(limit))
	}
	cluster := harness.Prepare(t, 1, harness.Hash, "--limits-memory", "256MiB", "--limits-transaction", "4MiB")
	node := cluster.Nodes[0]
	node.UseBinary(harness.FaultBinary(t))
	node.Setenv("FAULT_LIMITS=" + strings.Join(limits, ","))
	cluster.Start()
	return node
}

// TestTinyConfigurationSpills checks that statements over as few rows as the scripts have write temporary files.
func TestTinyConfigurationSpills(t *testing.T) {
	t.Parallel()
	conn := harness.Connect(t, startTiny(t))
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, note text)")
	const rows = "generate_series(1, 20)"
	for _, c := range []struct {
		sql    string
		spills bool
	}{
		{"SELECT g FROM " + rows + " g", false},
		{"SELECT g FROM " + rows + " g ORDER BY -g", true},
		{"SELECT a FROM " + rows + " a JOIN " + rows + " b ON a = b", true},
		{"SELECT g, count(*) FROM " + rows + " g GROUP BY g", true},
		{"SELECT array_agg(g ORDER BY -g) FROM " + rows + " g", true},
		{"INSERT INTO t SELECT g, repeat('x', 2000) FROM " + rows + " g", true}, // more than the write buffer
	} {
		before := counter(t, conn, "temporary_bytes_written")
		harness.MustExec(t, conn, c.sql)
		if bytes := counter(t, conn, "temporary_bytes_written") - before; bytes > 0 != c.spills {
			t.Errorf("%s wrote %d bytes to temporary files; want any: %t", c.sql, bytes, c.spills)
		}
	}
}

func counter(t *testing.T, conn *pgx.Conn, name string) (value int64) {
	t.Helper()
	if err := conn.QueryRow(t.Context(), "SELECT value FROM ssmr.counters WHERE name = $1", name).Scan(&value); err != nil {
		t.Fatal(err)
	}
	return value
}

// servers are a configuration of ssmr and a PostgreSQL server, both started for one test.
type servers struct {
	configuration string
	node          *harness.Node // the node that clients connect to
	postgres      string        // host:port
	database      string        // empty for the first database
}

func startServers(t *testing.T, c configuration) *servers {
	postgres := harness.StartPostgres(t, 1, "wal_level = logical") // otherwise CREATE PUBLICATION warns
	return &servers{configuration: c.name, node: c.start(t), postgres: postgres}
}

// forScript returns the servers with a new database for a script, unless the script names the first database. If scripts
// shared a database, a name that is taken would make the statements fail on both systems, and the test would still pass.
func (s *servers) forScript(t *testing.T, file string) *servers {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(text, []byte("DATABASE postgres")) {
		return s
	}
	own := *s
	own.database = "script_" + scriptName(file)
	for _, dsn := range []string{s.ours(), s.theirs()} {
		conn := dial(t, dsn)
		if o, err := run(conn, "CREATE DATABASE "+own.database); err != nil || o.Code != "" {
			t.Fatalf("creating the script's database: %v, %v", o, err)
		}
	}
	return &own
}

// ours returns the connection string of ssmr.
func (s *servers) ours() string {
	dsn := s.node.DSN()
	if s.database != "" {
		dsn += "&dbname=" + s.database
	}
	if s.configuration == indirect.name {
		dsn += "&options=-cssmr.direct_execution%3Doff"
	}
	return dsn
}

// theirs returns the connection string of PostgreSQL.
func (s *servers) theirs() string {
	return fmt.Sprintf("postgres://postgres@%s/%s?sslmode=disable", s.postgres, cmp.Or(s.database, "postgres"))
}

// schedule says when a test runs on the configurations other than single.
type schedule bool

const (
	always  schedule = true  // the test belongs to the fixed part
	nightly schedule = false // only with the flag -all
)

// onConfigurations runs test with new servers for each configuration, in a subtest of that name.
func onConfigurations(t *testing.T, when schedule, test func(*testing.T, *servers)) {
	for _, c := range configurations {
		if c.name == single.name || when == always || *all {
			t.Run(c.name, func(t *testing.T) {
				explainFailure(t, c.name)
				test(t, startServers(t, c))
			})
		}
	}
}

// eachScript runs test in a subtest for each file. Without the flag -all, the configurations other than single get only
// the files whose names, without directory and extension, are in fixedPart.
func (s *servers) eachScript(t *testing.T, files, fixedPart []string, test func(t *testing.T, file string)) {
	for _, name := range fixedPart {
		if !slices.ContainsFunc(files, func(file string) bool { return scriptName(file) == name }) {
			t.Errorf("the fixed part has the unknown script %s", name)
		}
	}
	for _, file := range files {
		if s.configuration == single.name || *all || slices.Contains(fixedPart, scriptName(file)) {
			t.Run(filepath.Base(file), func(t *testing.T) {
				explainFailure(t, s.configuration)
				test(t, file)
			})
		}
	}
}

func scriptName(file string) string { return strings.TrimSuffix(filepath.Base(file), ".sql") }

// scripts returns the files that match a pattern, of which there must be at least one.
func scripts(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts match %s: %v", pattern, err)
	}
	return files
}

// explainFailure arranges that, if the test fails, it logs the command that repeats it.
func explainFailure(t *testing.T, configuration string) {
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		command := fmt.Sprintf("TEST_SEED=%d go test -tags integration ./tests/sql/pgcompare -run '^%s$' -all",
			testrand.Seed(t), strings.ReplaceAll(t.Name(), "/", "$/^"))
		flag.Visit(func(f *flag.Flag) {
			if f.Name != "all" && !strings.HasPrefix(f.Name, "test.") {
				command += fmt.Sprintf(" -%s=%s", f.Name, f.Value)
			}
		})
		t.Logf("failed on the configuration %s; repeat it with:\n%s", configuration, command)
	})
}

//go:build integration

package publications

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// servers are shared by all tests, each of which has its own database in both.
type servers struct {
	cluster  *harness.Cluster
	postgres string
}

func TestPublications(t *testing.T) {
	t.Setenv("PGTZ", "UTC")
	s := servers{harness.Start(t, 3, harness.Hash, "--partitions", "4", "--raft-groups", "2"), harness.StartLogicalPostgres(t).Address}
	for _, test := range []struct {
		name string
		run  func(*testing.T, *databases)
	}{
		{"statements", testStatements}, {"messages", testMessages}, {"changes", testEveryChange}, {"restart", testRestart},
		{"snapshot", testExportedSnapshot}, {"slots", testSlots}, {"recvlogical", testRecvlogical}, {"backup", testBackup},
		{"positions", testPositions}, {"batches", testPositionsInBatches}, {"outbox", testOrder}, {"emitted", testEmittedMessages},
		{"steps", testStatementOrder}, {"concurrent", testConcurrentPublication}, {"repeated", testRepeatedWork}, {"large", testLargeRows},
		{"chain", testLongChain}, {"bookings", testManyBookings}, {"tools", testTools}, {"consumers", testConsumers},
		{"nested", testPublicationWithinWrite}, {"restarted", testRestartedMessages},
		{"subscription", testSubscription}, // the last one, because it stops nodes
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, s.open(t, test.name)) })
	}
}

// open creates a database in both servers.
func (s servers) open(t *testing.T, name string) *databases {
	d := &databases{servers: s, name: name}
	run(t, connect(t, url(s.cluster.Nodes[0].SQL, "postgres")), "CREATE DATABASE "+name)
	run(t, connect(t, url(s.postgres, "postgres")), "CREATE DATABASE "+name)
	d.ssmr, d.pg = connect(t, d.node(0)), connect(t, url(s.postgres, name))
	return d
}

// databases is a test's pair of databases, with a connection to each.
type databases struct {
	servers
	name     string
	ssmr, pg *pgconn.PgConn
}

func url(address, database string) string {
	return fmt.Sprintf("postgres://postgres@%s/%s?sslmode=disable", address, database)
}

// node returns the URL of the database through one node.
func (d *databases) node(i int) string { return url(d.cluster.Nodes[i].SQL, d.name) }

func connect(t *testing.T, url string) *pgconn.PgConn {
	t.Helper()
	conn, err := pgconn.Connect(harness.StepContext(t), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// try returns the rows of a query string, one on each line.
func try(t *testing.T, conn *pgconn.PgConn, sql string) (string, error) {
	results, err := conn.Exec(harness.StepContext(t), sql).ReadAll()
	var lines []string
	for _, result := range results {
		for _, row := range result.Rows {
			lines = append(lines, strings.Trim(fmt.Sprintf("%s", row), "[]"))
		}
	}
	return strings.Join(lines, "\n"), err
}

func run(t *testing.T, conn *pgconn.PgConn, sql string) string {
	t.Helper()
	rows, err := try(t, conn, sql)
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return rows
}

func wantRows(t *testing.T, conn *pgconn.PgConn, sql, want string) {
	t.Helper()
	if got := run(t, conn, sql); got != want {
		t.Errorf("%s:\ngot  %s\nwant %s", sql, got, want)
	}
}

func wantError(t *testing.T, conn *pgconn.PgConn, sql, code string) {
	t.Helper()
	if _, err := try(t, conn, sql); harness.SQLState(err) != code {
		t.Errorf("%s: got %v, want SQLSTATE %s", sql, err, code)
	}
}

// program runs one of PostgreSQL's client programs, and returns its output.
func program(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(harness.StepContext(t), name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", name, args, err, out)
	}
	return string(out)
}

// wantSameLines reports the first lines in which two texts differ.
func wantSameLines(t *testing.T, what, got, want string) {
	t.Helper()
	a, b := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range max(len(a), len(b)) {
		if i >= len(a) || i >= len(b) || a[i] != b[i] {
			around := func(lines []string) string { return strings.Join(lines[max(i-3, 0):min(i+6, len(lines))], "\n") }
			t.Errorf("%s differ in line %d:\ngot\n%.3000s\nwant\n%.3000s", what, i+1, around(a), around(b))
			return
		}
	}
}

// allNodes returns a connection string of libpq that tries each node in turn.
func (d *databases) allNodes() string {
	var hosts, ports []string
	for _, n := range d.cluster.Nodes {
		host, port, _ := net.SplitHostPort(n.SQL)
		hosts, ports = append(hosts, host), append(ports, port)
	}
	return fmt.Sprintf("host=%s port=%s user=postgres dbname=%s", strings.Join(hosts, ","), strings.Join(ports, ","), d.name)
}

//go:build integration

package drivers

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

var (
	postgres = flag.Bool("postgres", false, "run the tests against a PostgreSQL server instead, to see whether they are right")
	all      = flag.Bool("all", false, "also test the drivers that take long to compile")
)

// shared is the server that the tests of this package share, because starting a node takes longer than most of the
// tests. Each test uses its own tables.
var shared struct {
	sync.Once
	reporter *processLifetimeReporter
	node     *harness.Node
	address  string
}

// processLifetimeReporter is a harness.Reporter that keeps its servers running until the process exits, instead of stopping them
// when the first test ends.
type processLifetimeReporter struct {
	testing.TB
	cleanups []func()
	dir      string
}

func (o *processLifetimeReporter) Cleanup(f func()) { o.cleanups = append(o.cleanups, f) }

func (o *processLifetimeReporter) TempDir() string { return o.dir }

// Failed is called only after the last test has ended. It returns false because TestMain prints the node's log
// itself.
func (o *processLifetimeReporter) Failed() bool { return false }

func (o *processLifetimeReporter) end() {
	for i := len(o.cleanups) - 1; i >= 0; i-- {
		o.cleanups[i]()
	}
	_ = os.RemoveAll(o.dir)
}

func TestMain(m *testing.M) {
	code := m.Run()
	if code != 0 && shared.node != nil {
		fmt.Fprintf(os.Stderr, "end of the node's log:\n%s\n", shared.node.Log(40))
	}
	if shared.reporter != nil {
		shared.reporter.end()
	}
	_ = os.RemoveAll(installed.dir)
	os.Exit(code)
}

func server(t *testing.T) {
	t.Helper()
	shared.Do(func() {
		dir, err := os.MkdirTemp("", "ssmr-drivers-")
		if err != nil {
			t.Fatal(err)
		}
		shared.reporter = &processLifetimeReporter{TB: t, dir: dir}
		if *postgres {
			shared.address = harness.StartPostgres(shared.reporter, 1)
			return
		}
		shared.node = harness.Start(shared.reporter, 1).Nodes[0]
		shared.address = shared.node.SQL
	})
	if shared.address == "" {
		t.Fatal("the server did not start")
	}
}

// dsn returns the connection string of the shared server.
func dsn(t *testing.T) string {
	t.Helper()
	server(t)
	return fmt.Sprintf("postgres://postgres@%s/postgres?sslmode=disable&timezone=UTC", shared.address)
}

// environment returns the process environment plus the variables that point libpq and node-postgres at the shared
// server.
func environment(t *testing.T) []string {
	t.Helper()
	server(t)
	host, port, err := net.SplitHostPort(shared.address)
	if err != nil {
		t.Fatal(err)
	}
	return append(os.Environ(), "PGHOST="+host, "PGPORT="+port, "PGUSER=postgres", "PGDATABASE=postgres",
		"PGSSLMODE=disable", "PGTZ=UTC")
}

// limited returns a context whose timeout is far longer than any test should need.
func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

//go:build integration

package monitoring

import (
	"bytes"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// TestPostgresExporter checks that the statistics views of each node count the statements of all nodes, and that
// postgres_exporter reads them without privileges and without an error.
func TestPostgresExporter(t *testing.T) {
	t.Parallel()
	nodes := harness.Start(t, 3, "--partitions", "2").Nodes
	admin := harness.Connect(t, nodes[0])
	harness.MustExec(t, admin, "CREATE USER exporter")
	harness.MustExec(t, admin, "CREATE DATABASE app")
	var conns []*pgx.Conn
	for i, n := range nodes {
		conn := harness.Connect(t, n, func(c *pgx.ConnConfig) { c.Database = "app" })
		harness.MustExec(t, conn, "CREATE TABLE IF NOT EXISTS t (id integer PRIMARY KEY)")
		harness.MustExec(t, conn, "INSERT INTO t VALUES ($1)", i)
		conns = append(conns, conn)
	}
	inserted := func(conn *pgx.Conn) (n int, err error) {
		err = conn.QueryRow(harness.StepContext(t), "SELECT n_tup_ins FROM pg_stat_user_tables").Scan(&n)
		return n, err
	}
	for _, conn := range conns { // a view omits a node that responds slowly
		poll.Equal(t, "n_tup_ins", 3, func() (int, error) { return inserted(conn) })
	}

	var log bytes.Buffer
	exporter := &harness.Node{HTTP: harness.FreePorts(t, 1)[0]}
	cmd := exec.CommandContext(t.Context(), "prometheus-postgres-exporter", "--web.listen-address", exporter.HTTP)
	cmd.Env, cmd.Stderr = []string{"DATA_SOURCE_NAME=postgres://exporter@" + nodes[1].SQL + "/postgres?sslmode=disable"}, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if cmd.Wait(); strings.Contains(log.String(), "level=error") || t.Failed() {
			t.Errorf("the exporter logged:\n%s", &log)
		}
	})
	poll.NoError(t, "the exporter reports the counters", func() error {
		_, metrics := get(exporter, "/metrics")
		for _, line := range []string{
			`pg_up 1`, `pg_exporter_last_scrape_error 0`, `pg_scrape_collector_success.*"bgwriter".* 1`, `pg_scrape_collector_success.*"database".* 1`,
			`pg_stat_database_numbackends.*"app".* 3`, `pg_stat_database_tup_inserted.*"app".* 3`,
			`pg_stat_database_xact_commit.*"app".* [1-9]\d*`, `pg_stat_database_deadlocks.*"app".* 0`,
		} {
			if !regexp.MustCompile("(?m)^" + line + "$").MatchString(metrics) {
				return fmt.Errorf("no line matches %s", line)
			}
		}
		return nil
	})

	poll.Equal(t, "n_tup_ins after a reset on another node", 0, func() (int, error) {
		harness.MustExec(t, conns[2], "SELECT pg_stat_reset()")
		return inserted(conns[0])
	})
}

//go:build cluster || integration

package restore

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

func connect(t *testing.T, n *harness.Node, database string) *pgx.Conn {
	t.Helper()
	return harness.Connect(t, n, func(c *pgx.ConnConfig) {
		c.Database, c.DefaultQueryExecMode = database, pgx.QueryExecModeSimpleProtocol
	})
}

// runScript executes a file that has one statement on each line.
func runScript(t *testing.T, conn *pgx.Conn, name string) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		harness.MustExec(t, conn, line)
	}
}

// fillSource creates every kind of object in the databases postgres and shop, and returns n. It needs four partitions.
func fillSource(t *testing.T, n *harness.Node) *harness.Node {
	t.Helper()
	conn := connect(t, n, "postgres")
	runScript(t, conn, "roles.sql")
	harness.MustExec(t, conn, "CREATE DATABASE shop OWNER alice")
	harness.MustExec(t, conn, "ALTER DATABASE shop SET lock_timeout = '9s'")
	harness.MustExec(t, conn, "CREATE TEMPORARY TABLE scratch AS SELECT 1")
	runScript(t, conn, "objects.sql")
	runScript(t, connect(t, n, "shop"), "objects.sql")
	return n
}

// query returns the rows of a statement as text, one per line.
func query(t *testing.T, conn *pgx.Conn, format string, args ...any) string {
	t.Helper()
	sql := fmt.Sprintf(format, args...)
	results, err := conn.PgConn().Exec(harness.StepContext(t), sql).ReadAll()
	if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	var lines []string
	for _, row := range results[len(results)-1].Rows {
		lines = append(lines, fmt.Sprintf("%s", row))
	}
	return strings.Join(lines, "\n")
}

func expect(t *testing.T, conn *pgx.Conn, sql, want string) {
	t.Helper()
	if got := query(t, conn, "%s", sql); got != want {
		t.Errorf("%s\ngot:\n%s\nwant:\n%s", sql, got, want)
	}
}

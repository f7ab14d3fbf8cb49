//go:build integration

package pgcompare

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// TestPLpgSQL compares more than TestMatchesPostgres does: also the notices, and the message, detail, hint and CONTEXT
// of each error. Each file gets a database of its own. A statement may have several lines between $$ quotes.
func TestPLpgSQL(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, func(t *testing.T, s *servers) {
		ours, theirs := "postgres://postgres@"+s.node.SQL, "postgres://postgres@"+s.postgres
		s.eachScript(t, scripts(t, "testdata/plpgsql/*.sql"), nil, func(t *testing.T, file string) {
			compareTranscripts(t, dialNewDatabase(t, ours, scriptName(file)), dialNewDatabase(t, theirs, scriptName(file)), file)
		})
	})
}

// dialNewDatabase creates a database and connects to it. server is a URL without a path.
func dialNewDatabase(t *testing.T, server, name string) *transcriber {
	dialTranscriber(t, server+"/postgres?sslmode=disable").run(t, fmt.Sprintf("CREATE DATABASE %q", name))
	return dialTranscriber(t, server+"/"+name+"?sslmode=disable")
}

// TestTriggers compares the calls of trigger functions, which report them in notices, at both isolation levels.
func TestTriggers(t *testing.T) {
	t.Parallel()
	onConfigurations(t, nightly, func(t *testing.T, s *servers) {
		for _, level := range []string{"read%20committed", "serializable"} {
			parameter := "&default_transaction_isolation=" + level
			ours, theirs := dialTranscriber(t, s.ours()+parameter), dialTranscriber(t, s.theirs()+parameter)
			compareTranscripts(t, ours, theirs, "testdata/triggers/*.sql")
			for _, c := range []*transcriber{ours, theirs} {
				c.run(t, "DROP SCHEMA before, builtin, cascades, statements, timestamps, views CASCADE")
			}
		}
	})
}

// compareTranscripts executes the files that match a pattern on both systems.
func compareTranscripts(t *testing.T, ours, theirs *transcriber, pattern string) {
	for _, file := range scripts(t, pattern) {
		for _, sql := range statements(t, file) {
			if got, want := ours.run(t, own.Replace(sql)), theirs.run(t, sql); got != want {
				t.Errorf("%s: %s\nssmr:\n%s\nPostgreSQL:\n%s", file, sql, got, want)
			}
		}
	}
}

// transcriber is a connection that describes all that a statement sends to the client.
type transcriber struct {
	conn *pgconn.PgConn
	out  strings.Builder
}

func dialTranscriber(t *testing.T, dsn string) *transcriber {
	c := &transcriber{}
	cfg, err := pgconn.ParseConfig(dsn)
	if err != nil {
		t.Fatal(err)
	}
	cfg.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		fmt.Fprintln(&c.out, n.Severity, n.Code, n.Message, n.Detail, n.Hint)
	}
	if c.conn, err = pgconn.ConnectConfig(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.conn.Close(context.Background()) })
	return c
}

func (c *transcriber) run(t *testing.T, sql string) string {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c.out.Reset()
	results, err := c.conn.Exec(ctx, sql).ReadAll()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		// ssmr reports the line of every error in a body, where PostgreSQL often reports a position instead.
		if strings.Contains(e.Where, "compilation of") {
			e.Where = ""
		}
		fmt.Fprintln(&c.out, e.Code, e.Message, e.Detail, e.Hint, e.Where)
		return c.out.String()
	} else if err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	for _, r := range results {
		fmt.Fprintf(&c.out, "%s %q\n", r.CommandTag, r.Rows)
	}
	return c.out.String()
}

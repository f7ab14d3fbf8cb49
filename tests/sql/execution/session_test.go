// Package execution tests SQL on a node in the test's process. The tests check what results alone do not show, such as
// the rows that a statement examines and the log entries that it takes.
package execution

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/server"
)

// session is a client's connection to a node.
type session struct {
	*testing.T
	node *server.Node
	conn *pgconn.PgConn
}

// startNode starts a node with the given flags on free ports, and opens a session.
func startNode(t *testing.T, args ...string) session {
	cfg, err := configs.Load(append([]string{"--data-dir", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0"}, args...), nil)
	if err != nil {
		t.Fatal(err)
	}
	n, err := server.Start(t.Context(), server.Config{Config: *cfg, Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
	return session{T: t, node: n}.another()
}

// another opens another session on the same node.
func (s session) another() session { return s.in("postgres") }

// in opens a session in a database of the same node.
func (s session) in(database string) session {
	conn, err := pgconn.Connect(s.Context(), "postgres://test@"+s.node.Addr().String()+"/"+database+"?sslmode=disable")
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(func() { _ = conn.Close(context.Background()) })
	s.conn = conn
	return s
}

// query returns the rows of the last statement as "a b,c d", or the SQLSTATE of the first error.
func (s session) query(sql string) (string, error) {
	results, err := s.conn.Exec(s.Context(), sql).ReadAll()
	if failed, ok := errors.AsType[*pgconn.PgError](err); ok {
		return failed.Code, err
	} else if err != nil {
		s.Fatalf("%s: %v", sql, err)
	}
	var rows []string
	for _, row := range results[len(results)-1].Rows {
		rows = append(rows, strings.Trim(fmt.Sprintf("%s", row), "[]"))
	}
	return strings.Join(rows, ","), nil
}

func (s session) exec(sql string) string {
	s.Helper()
	got, err := s.query(sql)
	if err != nil {
		s.Fatalf("%s: %v", sql, err)
	}
	return got
}

func (s session) want(sql, want string) {
	s.Helper()
	if got, err := s.query(sql); got != want {
		s.Errorf("%s: got %q (%v), want %q", sql, got, err, want)
	}
}

// await repeats a query until it has the given result.
func (s session) await(sql, want string) {
	s.Helper()
	poll.Equal(s.T, sql+" has the result", want, func() (string, error) { return s.exec(sql), nil })
}

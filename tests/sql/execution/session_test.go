// Package execution tests SQL on a node in virtual time. The tests check what results alone do not show, such as
// the rows that a statement examines and the log entries that it takes.
package execution

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// session is a client's connection to a node.
type session struct {
	*testing.T
	node *harness.Node
	conn *pgconn.PgConn
}

// startNode starts a node with the given flags, and opens a session.
func startNode(t *testing.T, args ...string) session {
	return session{T: t, node: testcluster.Start(t, 1, args...).Nodes[0]}.another()
}

// another opens another session on the same node.
func (s session) another() session { return s.in("postgres") }

// in opens a session in a database of the same node.
func (s session) in(database string) session {
	return s.connect(func(cfg *pgx.ConnConfig) { cfg.Database = database })
}

// connect opens a session with a changed configuration on the same node.
func (s session) connect(change func(*pgx.ConnConfig)) session {
	s.conn = harness.Connect(s.T, s.node, change).PgConn()
	return s
}

// slowDownSyncs makes a log entry take longer than a client's round trip. Other sessions can then run statements
// between any two steps of a job, although its computation takes no time.
func (s session) slowDownSyncs() { s.node.SetDisk("slow 5ms") }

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

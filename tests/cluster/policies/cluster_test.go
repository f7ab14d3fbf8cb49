//go:build cluster

package policies

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const limit = time.Minute

// onNotice returns a connection option that passes the message of each notice to heard.
func onNotice(heard func(message string)) func(*pgx.ConnConfig) {
	return func(cfg *pgx.ConnConfig) {
		cfg.OnNotice = func(_ *pgconn.PgConn, notice *pgconn.Notice) { heard(notice.Message) }
	}
}

// wantError executes a statement that must fail with the SQLSTATE code and with want in its message or detail.
func wantError(t *testing.T, conn *pgx.Conn, code, want, sql string) {
	t.Helper()
	_, err := conn.Exec(harness.StepContext(t), sql)
	var e *pgconn.PgError
	if !errors.As(err, &e) || e.Code != code || !strings.Contains(e.Message+" "+e.Detail, want) {
		t.Errorf("%s: %v, want %s with %q", sql, err, code, want)
	}
}

func number(t *testing.T, conn *pgx.Conn, sql string, args ...any) int64 {
	t.Helper()
	var n int64
	if err := conn.QueryRow(harness.StepContext(t), sql, args...).Scan(&n); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return n
}

func text(t *testing.T, conn *pgx.Conn, sql string, args ...any) string {
	t.Helper()
	var s string
	if err := conn.QueryRow(harness.StepContext(t), sql, args...).Scan(&s); err != nil {
		t.Fatalf("%s: %v", sql, err)
	}
	return s
}

func counter(t *testing.T, conn *pgx.Conn, name string) int64 {
	t.Helper()
	return number(t, conn, "SELECT CAST(sum(value) AS bigint) FROM ssmr.counters WHERE name = $1", name)
}

// gone reports whether a process has exited. A zombie counts as exited.
func gone(pid int64) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return errors.Is(syscall.Kill(int(pid), 0), syscall.ESRCH) || err == nil && strings.Contains(string(b), ") Z ")
}

// running returns the number of processes whose command line contains mark.
func running(mark string) int {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	n := 0
	for _, file := range files {
		if b, err := os.ReadFile(file); err == nil && strings.Contains(string(b), mark) {
			n++
		}
	}
	return n
}

// load is a set of clients that insert, update and read rows. Each result is checked immediately, and the totals
// are checked at the end.
type load struct {
	t       *testing.T
	running sync.WaitGroup
	stop    chan struct{}
	next    *atomic.Int64 // allocates object ids
	rows    atomic.Int64  // number of rows inserted
	notices atomic.Int64  // number of notices that the placement policy was not followed
}

// begin starts two clients per node, which work on the table t (id int PRIMARY KEY, n int).
func begin(t *testing.T, nodes []*harness.Node, next *atomic.Int64) *load {
	t.Helper()
	l := &load{t: t, stop: make(chan struct{}), next: next}
	for i := range 2 * len(nodes) {
		conn := harness.Connect(t, nodes[i%len(nodes)], onNotice(func(message string) {
			if strings.Contains(message, "was not followed") {
				l.notices.Add(1)
			}
		}))
		harness.MustExec(t, conn, "SET statement_timeout = '20s'")
		l.running.Go(func() {
			for l.work(conn) {
			}
		})
	}
	return l
}

// work runs one iteration of a client. It returns false if the client should stop.
func (l *load) work(conn *pgx.Conn) bool {
	select {
	case <-l.stop:
		return false
	default:
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	id := l.next.Add(3) - 2
	// The three objects are placed by a single call to the plugin.
	if _, err := conn.Exec(ctx, "INSERT INTO t VALUES ($1, 1), ($2, 1), ($3, 1)", id, id+1, id+2); err != nil {
		l.t.Errorf("an insert failed: %v", err)
		return false
	}
	l.rows.Add(3)
	if _, err := conn.Exec(ctx, "UPDATE t SET n = n + 1 WHERE id = $1", id); err != nil {
		l.t.Errorf("an update failed: %v", err)
		return false
	}
	var n, count int64
	if err := conn.QueryRow(ctx, "SELECT sum(n), count(*) FROM t WHERE id IN ($1, $2, $3)", id, id+1, id+2).Scan(&n, &count); err != nil || n != 4 || count != 3 {
		l.t.Errorf("%d objects with the sum %d, %v; want 3 with 4", count, n, err)
		return false
	}
	return true
}

// end stops the clients.
func (l *load) end() {
	l.t.Helper()
	close(l.stop)
	l.running.Wait()
}

// await waits until the given number of additional rows has been inserted.
func (l *load) await(rows int64) {
	l.t.Helper()
	want := l.rows.Load() + rows
	poll.Until(l.t, fmt.Sprintf("%d rows are inserted", rows), func() bool { return l.t.Failed() || l.rows.Load() >= want })
}

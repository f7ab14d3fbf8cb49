package planner

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/advisory"
	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// loopback is a transport for a single-node cluster. It delivers every call to the local handler.
type loopback map[uint16]func(context.Context, object.NodeID, []byte) ([]byte, error)

func (loopback) Node() object.NodeID { return "one" }

func (l loopback) Handle(method uint16, h func(context.Context, object.NodeID, []byte) ([]byte, error)) {
	l[method] = h
}

func (l loopback) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	return l[method](ctx, to, req)
}

// withAdvisoryLocks creates a backend that supports advisory locks, creates table t, and returns two sessions.
func withAdvisoryLocks(t *testing.T, w *memcluster.Cluster) (main, other *client) {
	node := loopback{}
	locks, err := advisory.New(advisory.Config{
		Transport: node, Incarnation: 1, Lease: time.Hour, Nodes: func() []object.NodeID { return []object.NodeID{"one"} },
		Leads: func() (uint64, bool) { return 1, true }, Confirm: func(context.Context) error { return nil },
		AskLeader: func(ctx context.Context, method uint16, req []byte) ([]byte, error) {
			return node.Call(ctx, "one", method, req)
		},
		Terminate: func(uint32, *pgerror.Error) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(locks.Close)
	b := newBackend(t, w, serializable)
	b.deps.Locks = locks
	main, other = connect(t, b, nil), connect(t, b, nil)
	other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 0), (3, 0)")
	return main, other
}

// advisoryHeld lists the keys of a session's advisory locks. A session-level lock appears once per acquisition.
func advisoryHeld(c *client) string {
	var keys []uint32
	for _, lock := range c.s.(*Session).advisory.Held() {
		keys = append(keys, lock.Key.Object)
	}
	slices.Sort(keys)
	return fmt.Sprint(keys)
}

// TestReplayAdvisoryLocks checks that a replayed transaction holds the advisory locks that its statements
// requested.
func TestReplayAdvisoryLocks(t *testing.T) {
	const lock = "SELECT pg_advisory_xact_lock(n) FROM t WHERE id = 1 AND _revision > 0"
	for _, c := range []struct {
		name, before, other, after string
		fails                      bool
		held                       string
	}{
		{"the same lock", lock, "UPDATE t SET n = n", "", false, "[1]"},
		{"the same lock after a savepoint", "SAVEPOINT a; " + lock, "UPDATE t SET n = n", "ROLLBACK TO a", false, "[]"},
		{"a lock that was released", "SAVEPOINT a; " + lock + "; ROLLBACK TO a; RELEASE a", "UPDATE t SET n = n", "", true, "[]"},
		{"another lock before a savepoint", lock + "; SAVEPOINT a", "UPDATE t SET n = 7", "ROLLBACK TO a", false, "[1 7]"},
		{"a lock that was acquired later", lock + "; SAVEPOINT a; SELECT pg_advisory_xact_lock(7)", "UPDATE t SET n = 7", "ROLLBACK TO a", false, "[1 7]"},
		{"a different result", "SELECT pg_try_advisory_xact_lock(n) FROM t WHERE id = 1", "SELECT pg_advisory_lock(7); UPDATE t SET n = 7", "", true, "[]"},
		{"a session-level lock", "SELECT pg_advisory_lock(n) FROM t WHERE id = 1 AND _revision > 0", "UPDATE t SET n = n", "", true, "[1]"},
	} {
		t.Run(c.name, func(t *testing.T) {
			main, other := withAdvisoryLocks(t, memcluster.New(t, 1))
			main.do(t, "BEGIN; "+c.before)
			other.do(t, c.other)
			err := main.query(t.Context(), "SELECT n FROM t WHERE id = 2; "+c.after)
			if held := advisoryHeld(main); (err != nil) != c.fails || err != nil && !txnblock.IsConflict(err) || held != c.held {
				t.Errorf("the session holds %s: %v", held, err)
			}
		})
	}
}

// changeOnce runs sql in another session just before the next commit.
func changeOnce(t *testing.T, w *memcluster.Cluster, other *client, sql string) {
	var done atomic.Bool
	w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "transact" && !done.Swap(true) {
			other.do(t, sql)
		}
		return nil
	})
}

// TestRestartAdvisoryLocks checks that a restarted statement acquires or releases a session-level advisory lock
// only once.
func TestRestartAdvisoryLocks(t *testing.T) { bubble.Test(t, testRestartAdvisoryLocks) }

func testRestartAdvisoryLocks(t *testing.T) {
	for _, c := range []struct{ call, held string }{
		{"pg_try_advisory_lock(5)", "[5]"},
		{"pg_try_advisory_lock(n)", "[7]"},
		{"CASE WHEN pg_try_advisory_lock(5) THEN pg_advisory_unlock(5) END", "[]"},
	} {
		w := memcluster.New(t, 1)
		main, other := withAdvisoryLocks(t, w)
		changeOnce(t, w, other, "UPDATE t SET n = 7 WHERE id = 1")
		err := main.query(t.Context(), "INSERT INTO t SELECT 4, n FROM t WHERE id = 1 AND "+c.call)
		if held := advisoryHeld(main); err != nil || held != c.held {
			t.Errorf("%s: the session holds %s: %v", c.call, held, err)
		}
	}
}

// TestRestartUnlocksOnce checks that a statement is not restarted after it has released an advisory lock. Another
// session may have acquired the lock in the meantime.
func TestRestartUnlocksOnce(t *testing.T) { bubble.Test(t, testRestartUnlocksOnce) }

func testRestartUnlocksOnce(t *testing.T) {
	w := memcluster.New(t, 1)
	main, _ := withAdvisoryLocks(t, w)
	other := connect(t, newBackend(t, w, serializable), nil) // on another node, so its DDL does not wait for the statement
	main.do(t, "SELECT pg_advisory_lock(5), pg_advisory_lock(5)")
	var reads atomic.Int32
	w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "read" && reads.Add(1) == 1 {
			other.do(t, "ALTER TABLE t ADD COLUMN x int")
		}
		return nil
	})
	err := main.query(t.Context(), "SELECT n FROM t WHERE id = (SELECT pg_advisory_unlock(5)::int)")
	if held := advisoryHeld(main); sqlState(err) != pgerror.SerializationFailure || held != "[5]" {
		t.Errorf("the session holds %s: %v", held, err)
	}
}

// TestRestartNotifies checks that a restarted statement sends only the notifications of its last attempt.
func TestRestartNotifies(t *testing.T) { bubble.Test(t, testRestartNotifies) }

func testRestartNotifies(t *testing.T) {
	channels, err := notify.New(notify.Config{Transport: oneNode{}, Terminate: func(uint32, *pgerror.Error) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer channels.Close()
	for _, changes := range []int{1, 2} { // the second conflict makes the transaction replay
		w := memcluster.New(t, 1)
		b := newBackend(t, w, serializable)
		b.deps.Channels = channels
		main, other := connect(t, b, nil), connect(t, b, nil)
		listener := channels.Open(1, main.s.(*Session).catalog.Database, nil, func() {})
		listener.Listen("c")
		other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
		left, busy := changes, false
		w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "transact" && left > 0 && !busy {
				left, busy = left-1, true
				other.do(t, "UPDATE t SET n = n + 1 WHERE id = 1")
				busy = false
			}
			return nil
		})
		main.do(t, "WITH made AS (INSERT INTO t SELECT 2, n FROM t WHERE id = 1 RETURNING n) SELECT pg_notify('c', n::text) FROM made")
		var heard []string
		listener.Take(func(n notify.Notification) { heard = append(heard, n.Payload) })
		listener.Close()
		if got := strings.Join(heard, " "); got != fmt.Sprint(changes) {
			t.Errorf("after %d changes: received %q", changes, got)
		}
	}
}

// signalCount is a fake set of peers that counts the signals sent to backends.
type signalCount int

func (*signalCount) Activity(context.Context) ([]pgcatalog.Activity, error) {
	return []pgcatalog.Activity{{PID: 9}}, nil
}

func (*signalCount) CancelStatement(context.Context, *pgcatalog.Activity) error { return nil }

func (*signalCount) RunInBackground(ctx context.Context, work func(context.Context, uint32) error) error {
	return work(ctx, 0)
}

func (n *signalCount) Signal(context.Context, uint32, bool) (bool, error) {
	*n++
	return true, nil
}

// TestReplayCausesNoSideEffects checks that a transaction is not replayed if the replay would cause a non-transactional
// side effect, whether again or for the first time.
func TestReplayCausesNoSideEffects(t *testing.T) {
	for _, call := range []string{"pg_cancel_backend(9)", "pg_terminate_backend(9)", "pg_stat_statements_reset()"} {
		for _, when := range []string{"n >= 0", "n > 0"} {
			b, signals := newBackend(t, memcluster.New(t, 1), serializable), new(signalCount)
			b.deps.Peers = signals
			main, other := connect(t, b, nil), connect(t, b, nil)
			other.do(t, "CREATE EXTENSION pg_stat_statements; CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)")
			main.do(t, "BEGIN; SELECT FROM t WHERE id = 1 AND CASE WHEN "+when+" THEN "+call+" IS NULL ELSE false END; UPDATE t SET n = 1 WHERE id = 2")
			other.do(t, "UPDATE t SET n = 7 WHERE id = 1")
			*signals = 0
			if err := main.query(t.Context(), "COMMIT"); sqlState(err) != pgerror.SerializationFailure || *signals > 0 {
				t.Errorf("%s where %s: %d signals by COMMIT: %v", call, when, *signals, err)
			}
		}
	}
}

// TestRestartRestoresSessionState checks that a restarted statement does not see the settings or sequence values from
// its first attempt.
func TestRestartRestoresSessionState(t *testing.T) { bubble.Test(t, testRestartRestoresSessionState) }

func testRestartRestoresSessionState(t *testing.T) {
	for _, value := range []string{
		"set_config('my.n', current_setting('my.n') || '1', false)::int",
		"set_config('my.n', current_setting('my.n') || '1', true)::int",
		"currval('s') + 0 * nextval('s')",
		"lastval() + 0 * nextval('another')",
	} {
		w := memcluster.New(t, 1)
		b := newBackend(t, w, serializable)
		main, other := connect(t, b, nil), connect(t, b, nil)
		other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1); CREATE SEQUENCE s; CREATE SEQUENCE another START 5")
		main.do(t, "SET my.n = 0; SELECT nextval('s')")
		changeOnce(t, w, other, "UPDATE t SET n = 7 WHERE id = 1")
		main.do(t, "INSERT INTO t SELECT n + 1, "+value+" FROM t WHERE id = 1")
		if got, want := main.do(t, "SELECT n FROM t WHERE id = 8"), main.do(t, "SELECT 1 AS n"); got != want {
			t.Errorf("%s: %s", value, got)
		}
	}
}

// TestRestartSignalsOnce checks that a restarted statement does not repeat pg_cancel_backend. A second signal would
// cancel the target's next statement.
func TestRestartSignalsOnce(t *testing.T) { bubble.Test(t, testRestartSignalsOnce) }

func testRestartSignalsOnce(t *testing.T) {
	w := memcluster.New(t, 1)
	b, signals := newBackend(t, w, serializable), new(signalCount)
	b.deps.Peers = signals
	main, other := connect(t, b, nil), connect(t, b, nil)
	other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)")
	changeOnce(t, w, other, "UPDATE t SET n = 7 WHERE id = 1")
	got := main.do(t, "INSERT INTO t SELECT 2, n FROM t WHERE id = 1 AND pg_cancel_backend(9)")
	if *signals != 1 || !strings.Contains(got, "INSERT 0 1") {
		t.Errorf("%d signals: %s", *signals, got)
	}

	other.do(t, `CREATE SEQUENCE attempts; CREATE FUNCTION cancel_twice() RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
		PERFORM nextval('attempts'), pg_cancel_backend(9); RETURN pg_cancel_backend(9); END $$`)
	*signals = 0
	changeOnce(t, w, other, "UPDATE t SET n = 8 WHERE id = 1")
	got = main.do(t, "INSERT INTO t SELECT 3, n FROM t WHERE id = 1 AND cancel_twice()")
	attempts := main.do(t, "SELECT 'attempts: ' || currval('attempts')")
	if *signals != 2 || !strings.Contains(got, "INSERT 0 1") || !strings.Contains(attempts, "attempts: 2") {
		t.Errorf("a routine sent %d signals, want 2 in two attempts: %s, %s", *signals, got, attempts)
	}
}

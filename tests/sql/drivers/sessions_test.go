//go:build integration

package drivers

import (
	"errors"
	"testing"

	"github.com/jackc/pgx/v5"
)

// TestNotifications checks that a listener receives each committed notification once and in order, even while it is
// idle.
func TestNotifications(t *testing.T) {
	listener, speaker := connect(t, pgx.QueryExecModeExec), connect(t, pgx.QueryExecModeExec)
	must(t, listener, "LISTEN go_events")
	must(t, speaker, "NOTIFY go_events, 'first'")
	must(t, speaker, "BEGIN")
	must(t, speaker, "SELECT pg_notify('go_events', 'lost')")
	must(t, speaker, "ROLLBACK")
	must(t, speaker, "BEGIN")
	must(t, speaker, "SAVEPOINT s")
	must(t, speaker, "NOTIFY go_events, 'lost'")
	must(t, speaker, "ROLLBACK TO s")
	must(t, speaker, "SELECT pg_notify('go_events', $1), pg_notify('go_others', 'x'), pg_notify('go_events', $1)", "second")
	must(t, speaker, "COMMIT")
	spoken := make(chan struct{})
	go func() {
		defer close(spoken)
		_, _ = speaker.Exec(limited(t), "SELECT pg_notify('go_events', 'third')")
	}()
	defer func() { <-spoken }() // wait before speaker is closed
	for _, want := range []string{"first", "second", "third"} {
		n, err := listener.WaitForNotification(limited(t))
		if err != nil {
			t.Fatal(err)
		}
		if n.Payload != want || n.Channel != "go_events" || n.PID != speaker.PgConn().PID() {
			t.Errorf("got %+v, want %s", n, want)
		}
	}
}

// TestSignals checks that a session can see other sessions, cancel their statements and terminate them.
func TestSignals(t *testing.T) {
	victim, killer := connect(t, pgx.QueryExecModeExec), connect(t, pgx.QueryExecModeExec)
	pid := victim.PgConn().PID()
	canceled := make(chan error, 1)
	go func() {
		_, err := victim.Exec(limited(t), "SELECT pg_sleep(50)")
		canceled <- err
	}()
	for state := ""; state != "active"; {
		if err := killer.QueryRow(limited(t), "SELECT state FROM pg_stat_activity WHERE pid = $1 AND query LIKE '%pg_sleep(50)%'", pid).Scan(&state); err != nil && !errors.Is(err, pgx.ErrNoRows) {
			t.Fatal(err)
		}
	}
	must(t, killer, "SELECT pg_cancel_backend($1)", pid)
	if e := failure(t, <-canceled); e.Code != "57014" {
		t.Errorf("cancelled: %v", e)
	}
	must(t, victim, "SELECT pg_advisory_lock(77)")
	var ended bool
	if err := killer.QueryRow(limited(t), "SELECT pg_terminate_backend($1)", pid).Scan(&ended); err != nil || !ended {
		t.Fatalf("%v, %v", ended, err)
	}
	must(t, killer, "SELECT pg_advisory_lock(77)") // the terminated session's lock was released
	if _, err := victim.Exec(limited(t), "SELECT 1"); err == nil {
		t.Error("the session was not terminated")
	}
}

// TestDeadlockOverAdvisoryLock checks that a deadlock between an advisory lock and a row lock is detected.
func TestDeadlockOverAdvisoryLock(t *testing.T) {
	a, b := connect(t, pgx.QueryExecModeExec), connect(t, pgx.QueryExecModeExec)
	must(t, a, "DROP TABLE IF EXISTS go_circle")
	must(t, a, "CREATE TABLE go_circle (id int PRIMARY KEY, n int)")
	must(t, a, "INSERT INTO go_circle VALUES (1, 1)")
	must(t, a, "SELECT pg_advisory_lock(78)")
	must(t, b, "BEGIN")
	must(t, b, "UPDATE go_circle SET n = 2 WHERE id = 1")
	updated := make(chan error, 1)
	go func() {
		_, err := a.Exec(limited(t), "UPDATE go_circle SET n = 3 WHERE id = 1")
		if err != nil {
			_, _ = a.Exec(limited(t), "SELECT pg_advisory_unlock(78)")
		}
		updated <- err
	}()
	_, locked := b.Exec(limited(t), "SELECT pg_advisory_lock(78)")
	must(t, b, "ROLLBACK")
	err := <-updated
	if locked == nil && err == nil {
		t.Fatal("both sessions acquired the other's lock")
	}
	for _, err := range []error{locked, err} {
		if err != nil && failure(t, err).Code != "40P01" {
			t.Error(err)
		}
	}
}

// TestChannelsAndAdvisoryLocksArePerDatabase checks that each database has its own notification channels and advisory locks.
func TestChannelsAndAdvisoryLocksArePerDatabase(t *testing.T) {
	first := connect(t, pgx.QueryExecModeExec)
	must(t, first, "CREATE DATABASE go_channels")
	defer must(t, first, "DROP DATABASE go_channels WITH (FORCE)")
	config := first.Config()
	config.Database, config.OnNotification = "go_channels", nil // do not inherit first's handler
	other, err := pgx.ConnectConfig(limited(t), config)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close(limited(t))

	must(t, other, "LISTEN go_both")
	must(t, first, "NOTIFY go_both, 'foreign'")
	must(t, other, "NOTIFY go_both, 'own'")
	if n, err := other.WaitForNotification(limited(t)); err != nil || n.Payload != "own" {
		t.Errorf("got %+v, %v", n, err)
	}

	for _, conn := range []*pgx.Conn{first, other} {
		var granted bool
		if err := conn.QueryRow(limited(t), "SELECT pg_try_advisory_lock(79)").Scan(&granted); err != nil || !granted {
			t.Errorf("in database %s: %v, %v", conn.Config().Database, granted, err)
		}
	}
	var here int
	if err := other.QueryRow(limited(t), `SELECT count(*) FROM pg_locks JOIN pg_database d ON d.oid = database
		WHERE objid = 79 AND datname = current_database()`).Scan(&here); err != nil || here != 1 {
		t.Errorf("pg_locks has %d rows for the database: %v", here, err)
	}
}

// TestLockViewsReportWaits checks that pg_locks and pg_blocking_pids report waits for row locks and table locks.
func TestLockViewsReportWaits(t *testing.T) {
	holder, waiter, watcher := connect(t, pgx.QueryExecModeExec), connect(t, pgx.QueryExecModeExec), connect(t, pgx.QueryExecModeExec)
	must(t, watcher, "CREATE TABLE waited (id int PRIMARY KEY, n int)")
	must(t, watcher, "INSERT INTO waited VALUES (1, 0), (2, 0)")
	const locks = `SELECT coalesce(string_agg(concat_ws(' ', locktype, mode, granted), ', '), '') FROM pg_locks
		WHERE (relation = 'waited'::regclass OR NOT granted) AND pid = $1 AND granted = $2`
	hasLocks := func(conn *pgx.Conn, granted bool, want string) {
		t.Helper()
		var got string
		if err := watcher.QueryRow(limited(t), locks, conn.PgConn().PID(), granted).Scan(&got); err != nil || got != want {
			t.Errorf("locks %q, want %q: %v", got, want, err)
		}
	}
	for _, c := range []struct{ holds, held, wants, wanted string }{
		{"UPDATE waited SET n = 1", "relation RowExclusiveLock t", "SELECT n FROM waited WHERE id = 1 FOR SHARE", "transactionid ShareLock f"},
		{"LOCK waited IN SHARE MODE", "relation ShareLock t", "LOCK waited IN EXCLUSIVE MODE", "relation ExclusiveLock f"},
		{"SELECT n FROM waited", "relation AccessShareLock t", "ALTER TABLE waited DROP n", "relation AccessExclusiveLock f"},
	} {
		must(t, holder, "BEGIN")
		must(t, holder, c.holds)
		must(t, waiter, "BEGIN")
		done, ctx := make(chan error, 1), limited(t)
		go func() {
			_, err := waiter.Exec(ctx, c.wants)
			done <- err
		}()
		for blocked := false; !blocked; {
			err := watcher.QueryRow(ctx, "SELECT pg_blocking_pids($1) = ARRAY[$2::int]", waiter.PgConn().PID(), holder.PgConn().PID()).Scan(&blocked)
			if err != nil {
				t.Fatalf("%s: %v", c.wants, err)
			}
		}
		hasLocks(holder, true, c.held)
		hasLocks(waiter, false, c.wanted)
		must(t, holder, "ROLLBACK")
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		hasLocks(waiter, false, "")
		must(t, waiter, "ROLLBACK")
	}
	must(t, watcher, "DROP TABLE waited")
}

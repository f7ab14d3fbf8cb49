//go:build cluster

package consistency

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// lockPair is two statements whose locks on the table %[1]s, or on the key %[2]d, conflict.
type lockPair struct{ first, second string }

func conflictingLocks() []lockPair {
	lock := func(m lockmode.Mode) string { return "LOCK TABLE %[1]s IN " + m.String() + " MODE" }
	const advisory = "SELECT pg_advisory_xact_lock(%[2]d)"
	pairs := []lockPair{
		{"SELECT FROM %[1]s", lock(lockmode.AccessExclusive)}, {"SELECT FROM %[1]s FOR SHARE", lock(lockmode.Exclusive)},
		{"DELETE FROM %[1]s", lock(lockmode.Share)}, {lock(lockmode.AccessExclusive), "SELECT FROM %[1]s"}, {advisory, advisory},
	}
	for first := range lockmode.Count {
		for second := range lockmode.Count {
			if first.Conflicts(second) {
				pairs = append(pairs, lockPair{lock(first), lock(second)})
			}
		}
	}
	return pairs
}

// TestLocksExcludeDespiteOutage cuts off the holders' node for different times. Each holder and its rival increment a counter under
// their locks, so the counter is wrong if both commit and have overlapped.
func TestLocksExcludeDespiteOutage(t *testing.T) {
	for _, nodes := range []int{3, 6} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { testLocksExcludeDespiteOutage(t, nodes) })
		})
	}
}

func testLocksExcludeDespiteOutage(t *testing.T, nodes int) {
	c := testcluster.Start(t, nodes, "--cluster-leadership", "stay")
	c.Settle()
	others := c.Others(c.Leader(1))
	holder, rival := others[len(others)-1], others[0]
	admin, pairs := harness.Connect(t, rival), conflictingLocks()
	harness.MustExec(t, admin, "CREATE TABLE counter (id int PRIMARY KEY, n int)")
	for i := range pairs {
		harness.MustExec(t, admin, fmt.Sprintf("CREATE TABLE guard%d (id int PRIMARY KEY); INSERT INTO counter VALUES (%[1]d, 0)", i))
	}
	for _, outage := range []time.Duration{time.Second, 3500 * time.Millisecond, 5 * time.Second, 12 * time.Second} {
		harness.MustExec(t, admin, "UPDATE counter SET n = 0")
		holders, commits := make([]*pgx.Conn, len(pairs)), make([]int, len(pairs))
		for i, p := range pairs {
			holders[i] = harness.Connect(t, holder)
			lockAndRead(t, holders[i], p.first, i)
		}
		c.Network.Split(holder.Name)
		cut := time.Now()
		var rivals sync.WaitGroup
		for i, p := range pairs {
			conn := harness.Connect(t, rival)
			rivals.Go(func() {
				n := lockAndRead(t, conn, p.second, i)
				if waited := time.Since(cut); waited > 10*time.Second {
					t.Errorf("%v: the rival has waited for %s", p, waited)
				}
				harness.MustExec(t, conn, fmt.Sprintf("UPDATE counter SET n = %d WHERE id = %d; COMMIT", n+1, i))
				_ = conn.Close(t.Context())
			})
		}
		time.Sleep(outage)
		c.Network.Heal(false)
		time.Sleep(2 * time.Second)
		for i, conn := range holders {
			if _, err := conn.Exec(t.Context(), fmt.Sprintf("UPDATE counter SET n = 1 WHERE id = %d; COMMIT", i)); err == nil {
				commits[i]++
			} else if code := harness.SQLState(err); outage == time.Second || code != "40001" && !conn.IsClosed() {
				t.Errorf("%v, after an outage of %s: %v", pairs[i], outage, err)
			}
			_ = conn.Close(t.Context())
		}
		rivals.Wait()
		for i, p := range pairs {
			if n := readCounter(t, admin, i); n != commits[i]+1 {
				t.Errorf("%v, after an outage of %s: the counter is %d after %d commits", p, outage, n, commits[i]+1)
			}
		}
		time.Sleep(10 * time.Second)
	}
}

// lockAndRead begins a transaction, takes a lock of pair number i, and returns that pair's counter.
func lockAndRead(t *testing.T, conn *pgx.Conn, lock string, i int) int {
	harness.MustExec(t, conn, "BEGIN; "+fmt.Sprintf(lock+" /* %[1]s %[2]d */", fmt.Sprint("guard", i), i))
	return readCounter(t, conn, i)
}

func readCounter(t *testing.T, conn *pgx.Conn, i int) (n int) {
	if err := conn.QueryRow(t.Context(), "SELECT n FROM counter WHERE id = $1", i).Scan(&n); err != nil {
		t.Error(err)
	}
	return n
}

// A node that returns must honor a lock that was granted without it, even before the holder renews its claim.
func TestReturningNodeHonorsLocks(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3, "--cluster-leadership", "stay")
		c.Settle()
		away, owner := c.Others(c.Leader(1))[0], harness.Connect(t, c.Leader(1))
		harness.MustExec(t, owner, "CREATE TABLE guard (id int PRIMARY KEY)")
		away.Kill()
		harness.MustExec(t, owner, "BEGIN; LOCK TABLE guard")
		away.Start()
		away.WaitReady(time.Minute)
		_, err := harness.Connect(t, away).Exec(t.Context(), "BEGIN; LOCK TABLE guard IN ACCESS SHARE MODE NOWAIT")
		if harness.SQLState(err) != "55P03" {
			t.Errorf("the restarted node answers %v, want 55P03", err)
		}
	})
}

// A node checks privileges, routines and types in its own catalog. None may use the old ones after a change was acknowledged.
func TestSchemaChangeOutwaitsSilentNode(t *testing.T) {
	for name, test := range map[string]struct{ change, query string }{
		"privilege":   {"REVOKE EXECUTE ON FUNCTION f FROM staff", "SELECT f()"},
		"membership":  {"REVOKE staff FROM clerk", "SELECT f()"},
		"routine":     {"CREATE OR REPLACE FUNCTION f() RETURNS text RETURN 'new'", "SELECT f()"},
		"enum":        {"ALTER TYPE age RENAME VALUE 'old' TO 'new'", "SELECT enum_first(NULL::age)::text"},
		"transaction": {"BEGIN; ALTER TABLE t ADD n int; DROP FUNCTION f; COMMIT", "SELECT f()"},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { testChangeWithSilentNode(t, test.change, test.query) })
		})
	}
}

func testChangeWithSilentNode(t *testing.T, change, query string) {
	c := testcluster.Start(t, 3, "--cluster-leadership", "stay")
	c.Settle()
	away, admin := c.Others(c.Leader(1))[0], harness.Connect(t, c.Leader(1))
	harness.MustExec(t, admin, `CREATE ROLE staff; CREATE ROLE clerk IN ROLE staff; CREATE TYPE age AS ENUM ('old');
		CREATE FUNCTION f() RETURNS text RETURN 'old'; REVOKE EXECUTE ON FUNCTION f FROM PUBLIC; GRANT EXECUTE ON FUNCTION f TO staff;
		CREATE TABLE t (id int PRIMARY KEY)`)
	clerk := harness.Connect(t, away)
	harness.MustExec(t, clerk, "SET ROLE clerk; SET statement_timeout = '3s'")
	seesOld := func() bool {
		var got string
		return clerk.QueryRow(t.Context(), query).Scan(&got) == nil && got == "old"
	}
	if !seesOld() {
		t.Fatalf("%s does not return the old value before the change", query)
	}
	c.Network.Split(away.Name)
	harness.MustExec(t, admin, change)
	if seesOld() {
		t.Errorf("%s returns the old value after %s was acknowledged", query, change)
	}
	begun := time.Now()
	harness.MustExec(t, admin, "CREATE ROLE later")
	if took := time.Since(begun); took > 2*time.Second {
		t.Errorf("a second change has waited for %s, although the node's lease had lapsed", took)
	}
	c.Network.Heal(false)
	c.Settle()
	if seesOld() {
		t.Errorf("%s returns the old value after the node has returned", query)
	}
}

// A node is cut off while its sessions hold a lock and several more wait for it.
func TestCutOffNodeDelaysOthersOnce(t *testing.T) {
	for name, lock := range map[string]string{
		"row": "SELECT FROM guard FOR UPDATE", "table": "LOCK TABLE guard", "advisory": "SELECT pg_advisory_xact_lock(1)",
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) {
				c := testcluster.Start(t, 3, "--cluster-leadership", "stay")
				c.Settle()
				away, conn := c.Others(c.Leader(1))[0], harness.Connect(t, c.Leader(1))
				harness.MustExec(t, conn, "CREATE TABLE guard (id int PRIMARY KEY); INSERT INTO guard VALUES (1)")
				var waiters sync.WaitGroup
				for range 6 {
					waiter := harness.Connect(t, away)
					waiters.Go(func() { _, _ = waiter.Exec(t.Context(), "BEGIN; "+lock+"; SELECT pg_sleep(3); ROLLBACK") })
					time.Sleep(300 * time.Millisecond)
				}
				c.Network.Split(away.Name)
				cut := time.Now()
				harness.MustExec(t, conn, "BEGIN; "+lock+"; COMMIT")
				if waited := time.Since(cut); waited > 9*time.Second {
					t.Errorf("the lock was granted after %s", waited)
				}
				away.Kill()
				waiters.Wait()
			})
		})
	}
}

// A commit is on its way while its node loses the lease, and a rival takes the lock. A bulk load has no row lock that a leader
// could revoke.
func TestDelayedCommitVerifiesLocks(t *testing.T) {
	for lockName, lock := range map[string]string{
		"table": "LOCK TABLE guard IN SHARE UPDATE EXCLUSIVE MODE", "advisory": "SELECT pg_advisory_xact_lock(1)",
	} {
		for name, write := range map[string]string{
			"update":    "UPDATE log SET n = 1 WHERE id = 0",
			"bulk load": "INSERT INTO log SELECT g, 1, repeat('x', 100000) FROM generate_series(1, 200) g",
		} {
			t.Run(lockName+", "+name, func(t *testing.T) {
				testcluster.Run(t, func(t *testing.T) { testDelayedCommit(t, "BEGIN; "+lock, write) })
			})
		}
	}
}

func testDelayedCommit(t *testing.T, begin, write string) {
	c := testcluster.Start(t, 3, "--cluster-leadership", "stay")
	c.Settle()
	away, rival := c.Others(c.Leader(1))[0], harness.Connect(t, c.Leader(1))
	harness.MustExec(t, rival, `CREATE TABLE guard (id int PRIMARY KEY);
		CREATE TABLE log (id int PRIMARY KEY, n int, filler text); INSERT INTO log VALUES (0, 0)`)
	holder := harness.Connect(t, away)
	harness.MustExec(t, holder, "SET ssmr.delegation = off")
	harness.MustExec(t, holder, begin+"; "+write)
	pause := c.PauseAt("before Prepare")
	var committing sync.WaitGroup
	committing.Go(func() { _, _ = holder.Exec(t.Context(), "COMMIT") })
	if n := pause.Wait(); n != away {
		t.Fatalf("%s has reached the step", n.Name)
	}
	c.Network.Split(away.Name)
	harness.MustExec(t, rival, begin+"; COMMIT")
	c.Network.Heal(false)
	time.Sleep(2 * time.Second)
	pause.Resume()
	committing.Wait()
	time.Sleep(2 * time.Second) // the commit of a terminated session may still be in flight
	var n int
	if err := rival.QueryRow(t.Context(), "SELECT max(n) FROM log").Scan(&n); err != nil || n != 0 {
		t.Errorf("the row has %d, %v after the holder has lost its lock, want 0", n, err)
	}
	harness.MustExec(t, rival, begin+"; "+write+"; COMMIT")
}

// A commit with deferred checks is delegated, but only the session's node knows of its lease.
func TestDelegatedCommitVerifiesLocks(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3, "--cluster-leadership", "stay")
		c.Settle()
		away, rival := c.Others(c.Leader(1))[0], harness.Connect(t, c.Leader(1))
		harness.MustExec(t, rival, `CREATE TABLE guard (id int PRIMARY KEY);
			CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree DEFERRABLE INITIALLY DEFERRED)`)
		holder := harness.Connect(t, away)
		harness.MustExec(t, holder, "SET ssmr.delegation = always")
		harness.MustExec(t, holder, "BEGIN; LOCK TABLE guard IN ROW EXCLUSIVE MODE")
		c.Network.Split(away.Name)
		harness.MustExec(t, rival, "BEGIN; LOCK TABLE guard")
		c.Network.Heal(false)
		time.Sleep(5 * time.Second)
		if _, err := holder.Exec(t.Context(), "INSERT INTO tree VALUES (1, 1); COMMIT"); harness.SQLState(err) != "40001" {
			t.Errorf("the former holder's commit returns %v, want 40001", err)
		}
		harness.MustExec(t, rival, "COMMIT")
	})
}

// A node that has been cut off grants weak locks before it learns of the claim that it has missed.
func TestLockAfterLapseIsVerified(t *testing.T) {
	for name, test := range map[string]struct {
		lock  string
		delay time.Duration // until the commit
	}{
		"query":      {"SELECT FROM guard", 0},
		"long query": {"SELECT FROM guard", 5 * time.Second},
		"LOCK TABLE": {"LOCK TABLE guard IN ROW EXCLUSIVE MODE", 0},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.Run(t, func(t *testing.T) { testLockAfterLapse(t, test.lock, test.delay) })
		})
	}
}

func testLockAfterLapse(t *testing.T, lock string, delay time.Duration) {
	c := testcluster.Start(t, 3, "--cluster-leadership", "stay")
	c.Settle()
	away, rival := c.Others(c.Leader(1))[0], harness.Connect(t, c.Leader(1))
	harness.MustExec(t, rival, "CREATE TABLE guard (id int PRIMARY KEY); CREATE TABLE log (n int)")
	holder := harness.Connect(t, away)
	harness.MustExec(t, holder, "SET lock_timeout = '2s'")
	for phase := range 5 { // of the renewals and the reconnection
		harness.MustExec(t, holder, "BEGIN; "+lock+"; INSERT INTO log VALUES (0); COMMIT")
		c.Network.Split(away.Name)
		harness.MustExec(t, rival, "BEGIN; LOCK TABLE guard")
		time.Sleep(10 * time.Second)
		time.AfterFunc(time.Duration(phase)*time.Second/8, func() { c.Network.Heal(true) })
		_, err := holder.Exec(t.Context(), "BEGIN; "+lock)
		if err == nil {
			time.Sleep(delay)
			_, err = holder.Exec(t.Context(), "INSERT INTO log VALUES (1); COMMIT")
		}
		if code := harness.SQLState(err); code != "40001" && code != "55P03" && code != "57P03" {
			t.Errorf("phase %d: the second holder gets %v, want it to fail", phase, err)
		}
		harness.MustExec(t, holder, "ROLLBACK")
		harness.MustExec(t, rival, "COMMIT")
		time.Sleep(10 * time.Second)
	}
}

// A grantor that restarts forgets that it has let a claim ignore a node. That node may get its next lease without the other grantor.
func TestLockAfterLapseIsVerifiedByRestartedGrantor(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		c := testcluster.Start(t, 3, "--cluster-leadership", "stay")
		c.Settle()
		leader := c.Leader(1)
		away, grantor, rival := c.Others(leader)[0], c.Others(leader)[1], harness.Connect(t, leader)
		harness.MustExec(t, rival, "CREATE TABLE guard (id int PRIMARY KEY); CREATE TABLE log (n int)")
		holder := harness.Connect(t, away)
		const lock = "BEGIN; LOCK TABLE guard IN ROW EXCLUSIVE MODE"
		harness.MustExec(t, holder, lock+"; INSERT INTO log VALUES (0); COMMIT")

		c.Network.Split(away.Name)
		time.Sleep(4100 * time.Millisecond) // the lease has lapsed, but the node still accepts statements
		harness.MustExec(t, holder, lock)
		harness.MustExec(t, rival, "BEGIN; LOCK TABLE guard")
		grantor.Kill()
		grantor.Start()
		grantor.WaitReady(time.Minute)
		c.Network.Heal(true)
		c.Network.Slow(leader.Name, away.Name, 3*time.Second)
		time.Sleep(10 * time.Second)
		c.Network.Heal(false)
		time.Sleep(5 * time.Second)

		if _, err := holder.Exec(t.Context(), "INSERT INTO log VALUES (1); COMMIT"); harness.SQLState(err) != "40001" {
			t.Errorf("the second holder gets %v, want 40001", err)
		}
		harness.MustExec(t, holder, "ROLLBACK")
		harness.MustExec(t, rival, "ROLLBACK")
	})
}

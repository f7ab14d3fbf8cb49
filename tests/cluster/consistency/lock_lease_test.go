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

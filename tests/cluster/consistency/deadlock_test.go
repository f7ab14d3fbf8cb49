//go:build cluster

package consistency

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// lockKind has the statement that takes a session's own lock, and the one with which another session waits for that lock.
type lockKind struct{ name, hold, await string }

var lockKinds = []lockKind{
	{"row", "SELECT FROM r WHERE id = %d FOR UPDATE", "SELECT FROM r WHERE id = %d FOR UPDATE"},
	{"strong table lock", "LOCK t%d", "SELECT FROM t%d"},
	{"weak table lock", "SELECT FROM t%d", "LOCK t%d"},
	{"advisory", "SELECT pg_advisory_xact_lock(%d)", "SELECT pg_advisory_xact_lock(%d)"},
	{"fence", "ALTER TABLE t%d ADD COLUMN x int", "INSERT INTO t%d VALUES (1)"},
	{"name", "CREATE TABLE n%d (id int PRIMARY KEY)", "CREATE TABLE n%d (id int PRIMARY KEY)"},
}

func TestDeadlocksOfAllKinds(t *testing.T) { testcluster.Run(t, testDeadlocksOfAllKinds) }

func testDeadlocksOfAllKinds(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--raft-groups", "4")
	var conns []*pgx.Conn
	for _, n := range cluster.Nodes {
		conns = append(conns, harness.Connect(t, n))
	}
	harness.MustExec(t, conns[0], "CREATE TABLE r (id int PRIMARY KEY); INSERT INTO r SELECT generate_series(0, 12)")
	for i := range conns {
		harness.MustExec(t, conns[0], fmt.Sprintf("CREATE TABLE t%d (id int PRIMARY KEY)", i))
		harness.MustExec(t, conns[0], fmt.Sprintf("MOVE r WHERE id = %d TO PARTITION %d", i, i+1))
	}
	for _, a := range lockKinds {
		for _, b := range lockKinds {
			playCycle(t, conns, a, b)
		}
	}
	playCycle(t, conns, lockKinds[0], lockKinds[1], lockKinds[3])

	t.Log("with a silent node")
	cluster.Network.Split(cluster.Nodes[2].Name)
	time.Sleep(15 * time.Second)
	for _, kind := range lockKinds {
		playCycle(t, conns, lockKinds[0], kind)
	}
	cluster.Network.Heal(false)
}

// playCycle lets each session take a lock of its kind and wait for the next session. Exactly one of them must fail, and soon.
func playCycle(t *testing.T, conns []*pgx.Conn, kinds ...lockKind) {
	t.Helper()
	var names, codes []string
	for i, kind := range kinds {
		names = append(names, kind.name)
		harness.MustExec(t, conns[i], fmt.Sprintf("BEGIN; SELECT FROM r WHERE id = %d FOR UPDATE", 10+i)) // rules out a replay
		harness.MustExec(t, conns[i], fmt.Sprintf(kind.hold, i))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	errs := make(chan error, len(kinds))
	for i := range kinds {
		go func() {
			next := (i + 1) % len(kinds)
			_, err := conns[i].Exec(ctx, fmt.Sprintf(kinds[next].await, next))
			if _, failed := conns[i].Exec(ctx, "ROLLBACK"); failed != nil {
				err = failed
			}
			errs <- err
		}()
	}
	for range kinds {
		if err := <-errs; err != nil {
			codes = append(codes, harness.SQLState(err))
		}
	}
	if !slices.Equal(codes, []string{"40P01"}) {
		t.Fatalf("cycle of %q: got errors %q, want one deadlock", names, codes)
	}
}

//go:build cluster

package consistency

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// slowDisk makes a build last for many statements of other sessions. Its computation takes no virtual time.
const slowDisk = "slow 50ms"

// TestBuildsSurviveNodeFailure kills a node while it builds an index or validates a foreign key. The other nodes
// must finish the build without intervention, or remove the index or constraint if the rows violate it.
func TestBuildsSurviveNodeFailure(t *testing.T) { testcluster.Run(t, testBuildsSurviveNodeFailure) }

func testBuildsSurviveNodeFailure(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash)
	admin := harness.Connect(t, cluster.Nodes[1])
	harness.MustExec(t, admin, "CREATE TABLE item (id int PRIMARY KEY, code int, same int, parent int)")
	harness.MustExec(t, admin, "INSERT INTO item SELECT n, n, n / 2, 1 FROM generate_series(1, 20000) AS n")
	for _, n := range cluster.Nodes {
		n.SetDisk(slowDisk)
	}
	for i, change := range []string{
		"CREATE UNIQUE INDEX built ON item (code)",
		"CREATE UNIQUE INDEX CONCURRENTLY built ON item (code)",
		"CREATE INDEX built ON item (code)",
		"ALTER TABLE item ADD CONSTRAINT built FOREIGN KEY (parent) REFERENCES item",
		"CREATE UNIQUE INDEX built ON item (same)",
	} {
		lost := cluster.Nodes[0]
		done := make(chan error, 1)
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			c, err := lost.Connect(ctx)
			if err == nil {
				_, err = c.Exec(ctx, change)
			}
			done <- err
		}()
		poll.Until(t, "something is being built", func() bool {
			return count(t, cluster.Nodes[1], "SELECT count(*) FROM ssmr.jobs WHERE table_name IS NOT NULL") > 0 || len(done) > 0
		})
		time.Sleep(time.Duration(i) * 50 * time.Millisecond)
		lost.Kill()
		err := <-done
		poll.Until(t, "all builds are finished or rolled back", func() bool { return count(t, cluster.Nodes[1], "SELECT count(*) FROM ssmr.jobs") == 0 })
		left := count(t, cluster.Nodes[1], "SELECT (SELECT count(*) FROM pg_index WHERE indexrelid = to_regclass('built') AND indisvalid) + (SELECT count(*) FROM pg_constraint WHERE conname = 'built' AND convalidated)")
		t.Logf("%s: %v; there: %d", change, err, left)
		if allowed := i < 4; allowed != (left == 1) {
			t.Errorf("%s: the rows satisfy it: %v, but %d exist", change, allowed, left)
		}
		if n := count(t, cluster.Nodes[1], "SELECT count(*) FROM ssmr.check_table('item')"); n != 0 {
			t.Errorf("%s: %d inconsistencies", change, n)
		}
		lost.Start()
		lost.WaitReady(60 * time.Second)
		harness.MustExec(t, admin, "DROP INDEX IF EXISTS built")
		harness.MustExec(t, admin, "ALTER TABLE item DROP CONSTRAINT IF EXISTS built")
	}
}

// count returns the integer result of a query. It retries after errors, such as those during a leader election.
func count(t *testing.T, n *harness.Node, sql string) (value int) {
	t.Helper()
	var err error
	for range 20 {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		c, connectErr := n.Connect(ctx)
		if err = connectErr; err == nil {
			err = c.QueryRow(ctx, sql).Scan(&value)
			c.Close(ctx)
		}
		cancel()
		if err == nil {
			return value
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatal(fmt.Errorf("%s: %w", sql, err))
	return 0
}

// TestBuildWaitsForConcurrentAlter checks that a unique index build waits for a concurrent transaction that alters the
// table. A build that times out must leave no index behind, even though the index cannot be dropped until that
// transaction ends.
func TestBuildWaitsForConcurrentAlter(t *testing.T) {
	testcluster.Run(t, testBuildWaitsForConcurrentAlter)
}

func testBuildWaitsForConcurrentAlter(t *testing.T) {
	node := testcluster.Start(t, 1, harness.Hash).Nodes[0]
	holder, builder := harness.Connect(t, node), harness.Connect(t, node)
	harness.MustExec(t, holder, "CREATE TABLE item (id int PRIMARY KEY, code int)")
	harness.MustExec(t, holder, "INSERT INTO item SELECT n, n FROM generate_series(1, 60000) AS n")
	node.SetDisk(slowDisk)
	for i, c := range []struct {
		setting, code string
		left          int
	}{{"lock_timeout = '1s'", "55P03", 0}, {"statement_timeout = '2s'", "57014", 0}, {"lock_timeout = 0", "", 1}} {
		harness.MustExec(t, builder, "RESET ALL; SET "+c.setting)
		done := make(chan string, 1)
		go func() {
			failed := &pgconn.PgError{}
			if _, err := builder.Exec(t.Context(), "CREATE UNIQUE INDEX CONCURRENTLY built ON item (code)"); err != nil && !errors.As(err, &failed) {
				t.Error(err)
			}
			done <- failed.Code
		}()
		poll.Until(t, "the index is being built", func() bool { return count(t, node, "SELECT count(*) FROM ssmr.jobs WHERE table_name IS NOT NULL") > 0 })
		harness.MustExec(t, holder, fmt.Sprintf("BEGIN; ALTER TABLE item ADD c%d int", i))
		if c.code == "" {
			time.Sleep(3 * time.Second)
		} else {
			poll.Until(t, "the statement has ended", func() bool { return len(done) > 0 })
		}
		harness.MustExec(t, holder, "COMMIT")
		if code := <-done; code != c.code {
			t.Errorf("%s: the error is %q, not %q", c.setting, code, c.code)
		}
		poll.Until(t, "all builds are finished or rolled back", func() bool { return count(t, node, "SELECT count(*) FROM ssmr.jobs") == 0 })
		if left := count(t, node, "SELECT count(*) FROM pg_class WHERE relname = 'built'"); left != c.left {
			t.Fatalf("%s: %d indexes exist", c.setting, left)
		}
	}
}

// TestCanceledBuildKeepsIndexWithDependents checks that a cancelled CREATE INDEX does not drop its index if a
// foreign key has come to depend on it.
func TestCanceledBuildKeepsIndexWithDependents(t *testing.T) {
	testcluster.Run(t, testCanceledBuildKeepsIndexWithDependents)
}

func testCanceledBuildKeepsIndexWithDependents(t *testing.T) {
	node := testcluster.Start(t, 1).Nodes[0]
	holder, builder := harness.Connect(t, node), harness.Connect(t, node)
	harness.MustExec(t, holder, "CREATE TABLE item (id int PRIMARY KEY, code int); CREATE TABLE line (code int)")
	harness.MustExec(t, holder, "INSERT INTO item SELECT n, n FROM generate_series(1, 30000) AS n")
	node.SetDisk(slowDisk)
	done := waiting(t, node, builder, "CREATE UNIQUE INDEX CONCURRENTLY built ON item (code)", "SELECT count(pid) FROM ssmr.jobs WHERE phase = 'building'")
	harness.MustExec(t, holder, "BEGIN; ALTER TABLE item ALTER code TYPE numeric; ALTER TABLE line ADD FOREIGN KEY (code) REFERENCES item (code)")
	count(t, node, fmt.Sprintf("SELECT pg_cancel_backend(%d)::int", builder.PgConn().PID()))
	t.Log(<-done)
	harness.MustExec(t, holder, "COMMIT")
	for range 50 { // a wrong cleanup would drop the index shortly afterwards
		harness.MustExec(t, holder, "INSERT INTO line VALUES (1)")
		time.Sleep(20 * time.Millisecond)
	}
}

// TestFailedAlterKeepsForeignKey checks that a foreign key stays enforced throughout an ALTER TABLE that drops
// it but then fails while validating rows.
func TestFailedAlterKeepsForeignKey(t *testing.T) { testcluster.Run(t, testFailedAlterKeepsForeignKey) }

func testFailedAlterKeepsForeignKey(t *testing.T) {
	node := testcluster.Start(t, 1).Nodes[0]
	changer, deleter := harness.Connect(t, node), harness.Connect(t, node)
	harness.MustExec(t, changer, `CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE other (id int PRIMARY KEY); INSERT INTO parent VALUES (1);
		CREATE TABLE child (id int PRIMARY KEY, parent int CONSTRAINT k REFERENCES parent); INSERT INTO child VALUES (1, 1)`)
	node.SetDisk("slow 3ms") // a DELETE can arrive during each step of the change
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 20 {
			if _, err := changer.Exec(t.Context(), "ALTER TABLE child DROP CONSTRAINT k, ADD other int NOT NULL REFERENCES other"); harness.SQLState(err) != "23502" {
				t.Errorf("the change: %v, want 23502", err)
			}
		}
	}()
	for ended := false; !ended; {
		select {
		case <-done:
			ended = true
		default:
			_, _ = deleter.Exec(t.Context(), "DELETE FROM parent")
		}
	}
	wantConsistent(t, deleter, "child")
}

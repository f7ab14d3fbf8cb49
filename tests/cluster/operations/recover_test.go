//go:build cluster

package operations

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// runRecover runs "ssmr-server recover" on a node, with the given standard input.
func runRecover(t *testing.T, n *harness.Node, input string, args ...string) (string, error) {
	t.Helper()
	args = append([]string{"recover", "--node", n.Name, "--data-dir", n.Dir, "--cluster-nodes", n.Argument("--cluster-nodes")}, args...)
	cmd := exec.CommandContext(harness.StepContext(t), harness.Binary(t), args...)
	cmd.Env, cmd.Stdin = harness.Environ(), strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	t.Logf("recover: %s", out)
	return string(out), err
}

func mustRecover(t *testing.T, n *harness.Node, want string, args ...string) string {
	t.Helper()
	out, err := runRecover(t, n, "yes\n", args...)
	if err != nil || !strings.Contains(out, want) {
		t.Fatalf("error %v, want none and the output %q", err, want)
	}
	return out
}

func wantRecoverRejected(t *testing.T, n *harness.Node, input, want string) {
	t.Helper()
	if out, err := runRecover(t, n, input); err == nil || !strings.Contains(out, want) {
		t.Fatalf("error %v, want one and the output %q", err, want)
	}
}

// replaceAll replaces the nodes that a recovery has left behind, and waits until all replicas have equal checksums.
func replaceAll(t *testing.T, survivor *harness.Node, others ...*harness.Node) {
	t.Helper()
	for _, n := range others {
		n.Kill()
		if err := os.RemoveAll(n.Dir); err != nil {
			t.Fatal(err)
		}
		wantReplaceRejected(t, n.Name, survivor, "does not answer")
		n.Start()
		awaitPort(t, n)
		if out, err := replace(t, n.Name, survivor).CombinedOutput(); err != nil {
			t.Fatalf("replace %s: %v: %s", n.Name, err, out)
		}
		n.WaitReady(startLimit)
	}
	const unequal = `SELECT count(*) FROM (SELECT partition FROM ssmr.replicas GROUP BY partition
		HAVING count(checksum) < 3 OR count(DISTINCT checksum) <> 1 OR count(error) > 0) p`
	poll.Until(t, "all partitions have three equal replicas", func() bool { return queryInt(t, survivor, unequal) == 0 })
}

// movableTables have one kind of placement each. Every table has the rows 1 to movableRows, in ten tenants.
var movableTables = []string{"hashed", "placed", "grouped", "hash_grouped"}

const movableRows = 100

func createMovableTables(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	for i, options := range []string{
		"placement = 'hash'", "placement = 'least_loaded'",
		"placement = 'least_loaded', 'placement.group' = 'tenant', 'placement.group_name' = 'grouped'",
		"placement = 'hash', 'placement.group' = 'tenant', 'placement.group_name' = 'hash_grouped'",
	} {
		name := movableTables[i]
		harness.MustExec(t, conn, fmt.Sprintf("CREATE TABLE %s (tenant int, id int, v int, PRIMARY KEY (tenant, id)) WITH (%s)", name, options))
		harness.MustExec(t, conn, fmt.Sprintf("CREATE INDEX ON %s (v)", name))
		harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO %s SELECT n %% 10, n, 0 FROM generate_series(1, %d) n", name, movableRows))
	}
}

func moveTenant(table string, tenant, to int) string {
	if strings.HasSuffix(table, "grouped") {
		table = "GROUP " + table
	}
	return fmt.Sprintf("MOVE %s WHERE tenant = %d TO PARTITION %d", table, tenant, to)
}

// checkOwnership verifies that each row has one owner, which scans, lookups, inserts and moves all agree on. Rows may
// be missing only from the tables that the output of the recovery names. It inserts those rows again.
func checkOwnership(t *testing.T, n *harness.Node, output string) {
	t.Helper()
	conn := harness.Connect(t, n)
	for _, table := range movableTables {
		rows, _ := conn.Query(harness.StepContext(t), "SELECT id FROM "+table+" WHERE id <= $1 ORDER BY id", movableRows)
		ids, err := pgx.CollectRows(rows, pgx.RowTo[int])
		if err != nil || len(slices.Compact(slices.Clone(ids))) != len(ids) {
			t.Fatalf("%s has the rows %v: %v", table, ids, err)
		}
		if len(ids) < movableRows && !strings.Contains(output, fmt.Sprintf("Table %q loses", table)) {
			t.Errorf("%s has only %d rows, and the recovery did not report a loss", table, len(ids))
		}
		for id := 1; id <= movableRows; id++ {
			_, err := conn.Exec(harness.StepContext(t), "INSERT INTO "+table+" VALUES ($1, $2, 0)", id%10, id)
			if found := slices.Contains(ids, id); found && harness.SQLState(err) != "23505" || !found && err != nil {
				t.Fatalf("inserting row %d of %s, which a scan finds (%t): %v", id, table, found, err)
			}
		}
		for tenant := range 10 {
			harness.MustExec(t, conn, fmt.Sprintf("DELETE FROM %s WHERE tenant = %d AND id = %d", table, tenant, 10+tenant))
			harness.MustExec(t, conn, fmt.Sprintf("INSERT INTO %s VALUES (%d, %d, 0)", table, tenant, 10+tenant))
			harness.MustExec(t, conn, moveTenant(table, tenant, 2))
		}
		if got := queryInt(t, n, fmt.Sprintf("SELECT count(*) FROM %s WHERE _partition = 2 AND id <= %d", table, movableRows)); got != movableRows {
			t.Errorf("%d rows of %s have moved", got, table)
		}
		if got := queryInt(t, n, "SELECT count(*) FROM ssmr.check_table('"+table+"')"); got != 0 {
			t.Errorf("%s has %d inconsistencies", table, got)
		}
	}
}

// repeatUntilFailure runs statements through a node until its connection is lost.
func repeatUntilFailure(t *testing.T, running *sync.WaitGroup, n *harness.Node, statement func() string) {
	conn := harness.Connect(t, n)
	running.Go(func() {
		for !conn.IsClosed() {
			_, _ = conn.PgConn().Exec(context.Background(), statement()).ReadAll()
		}
	})
}

// TestRecover loses two of three nodes under traffic, and rebuilds the cluster from the third.
func TestRecover(t *testing.T) {
	t.Parallel()
	for _, groups := range []string{"1", "3"} {
		t.Run(groups+" Raft groups", func(t *testing.T) {
			t.Parallel()
			recoverUnderTraffic(t, groups)
		})
	}
}

func recoverUnderTraffic(t *testing.T, groups string) {
	cluster := harness.Start(t, 3, harness.Hash, "--partitions", "3", "--raft-groups", groups)
	survivor, two, three := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
	conn := harness.Connect(t, survivor)
	createMovableTables(t, conn)
	harness.MustExec(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n bigserial)")
	var running sync.WaitGroup
	for _, table := range movableTables {
		repeatUntilFailure(t, &running, two, func() string { return moveTenant(table, testrand.Shared().IntN(10), 1+testrand.Shared().IntN(3)) })
		repeatUntilFailure(t, &running, three, func() string {
			return fmt.Sprintf("UPDATE %s SET v = v + CASE tenant WHEN 0 THEN -1 ELSE 1 END WHERE tenant IN (0, %d)", table, 1+testrand.Shared().IntN(9))
		})
	}
	writer := insertThrough(two, 0)
	writer.awaitProgress(t)
	replicated := writer.count()
	queryInt(t, survivor, "SELECT count(checksum) FROM ssmr.replicas") // the survivor now has the writes so far
	writer.awaitProgress(t)

	// The survivor fails first, so it lacks acknowledged writes.
	survivor.Kill()
	wantRecoverRejected(t, survivor, "yes\n", "node n2 is running")
	writer.awaitProgress(t)
	issued := queryInt(t, two, "SELECT nextval('t_n_seq')")
	two.Kill()
	three.Kill()
	running.Wait()
	writer.stop()
	writer.running.Wait()

	wantRecoverRejected(t, survivor, "", "nothing was changed")
	output := mustRecover(t, survivor, "What may be lost")
	mustRecover(t, survivor, "already been recovered", "--yes")

	// The old nodes have intact disks and form a majority, until they hear of the recovery.
	two.Start()
	three.Start()
	two.WaitReady(startLimit)
	harness.MustExec(t, harness.Connect(t, two), "INSERT INTO t VALUES (-1)")
	survivor.Start()
	survivor.WaitReady(startLimit)
	for _, n := range []*harness.Node{two, three} {
		if code := n.WaitExit(startLimit); code != 1 || !strings.Contains(n.Log(1), "the cluster was recovered without") {
			t.Fatalf("%s: exit code %d: %s", n.Name, code, n.Log(1))
		}
	}
	wantRejection(t, two, "the cluster was recovered without")

	if got := queryInt(t, survivor, "SELECT count(*) FROM t WHERE id = -1"); got != 0 {
		t.Error("a write of the old nodes has reached the recovered cluster")
	}
	if got := queryInt(t, survivor, "SELECT nextval('t_n_seq')"); got <= issued {
		t.Errorf("the sequence returns %d, although it had reached %d", got, issued)
	}
	writer.acknowledged = writer.acknowledged[:replicated]
	writer.finish(t, harness.Connect(t, survivor))
	if groups == "1" {
		for _, table := range movableTables {
			if sum := queryInt(t, survivor, "SELECT sum(v) FROM "+table); sum != 0 {
				t.Errorf("a transaction on %s has survived in part: the sum is %d", table, sum)
			}
		}
	}
	checkOwnership(t, survivor, output)

	writer = insertThrough(survivor, 1_000_000)
	replaceAll(t, survivor, two, three)
	writer.awaitProgress(t)
	survivor.Kill()
	writer.finish(t, harness.Connect(t, three))
	harness.MustExec(t, harness.Connect(t, two), "INSERT INTO t VALUES (-1)")
}

// rollBackRaftGroup replaces the replica of one Raft group in a data directory with that in an older copy.
func rollBackRaftGroup(t *testing.T, dir, older string, group object.RaftGroupID) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	open := func(dir, name string) (*storage.Store, *storage.Space) {
		store, err := storage.Open(filepath.Join(dir, name), storage.Options{ForLog: name == "log"})
		check(err)
		space, err := store.Space(group)
		check(err)
		return store, space
	}
	for _, name := range []string{"state", "log"} {
		fromStore, from := open(older, name)
		toStore, to := open(dir, name)
		replacement, err := to.Replace()
		check(err)
		it, err := from.NewIterator(nil, nil)
		check(err)
		for ok := it.First(); ok; ok = it.Next() {
			check(replacement.Add(it.Key(), it.Value()))
		}
		applied, found, err := from.Meta([]byte("applied"))
		if found {
			replacement.SetMeta([]byte("applied"), applied)
		}
		check(errors.Join(err, it.Close(), replacement.Finish(), fromStore.Close(), toStore.Close()))
	}
}

// TestRecoverUnevenRaftGroups recovers from a node on which one Raft group has missed many moves and schema changes.
// Raft group 0 holds the oracle.
func TestRecoverUnevenRaftGroups(t *testing.T) { testcluster.Run(t, testRecoverUnevenRaftGroups) }

func testRecoverUnevenRaftGroups(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--partitions", "3", "--raft-groups", "3")
	survivor, other := cluster.Nodes[0], cluster.Nodes[1]
	conn := harness.Connect(t, other)
	stopAndCopy := func() string {
		queryInt(t, survivor, "SELECT count(checksum) FROM ssmr.replicas")
		survivor.Terminate()
		dir := filepath.Join(t.TempDir(), "copy")
		if err := os.CopyFS(dir, os.DirFS(survivor.Dir)); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	createMovableTables(t, conn)
	harness.MustExec(t, conn, "INSERT INTO grouped SELECT 1, n, n FROM generate_series(1001, 4000) n") // moves in several steps
	harness.MustExec(t, conn, "CREATE TABLE altered (id int PRIMARY KEY); CREATE TABLE truncated (id int PRIMARY KEY)")
	harness.MustExec(t, conn, "CREATE TABLE retyped (id int PRIMARY KEY, v int); CREATE TABLE rekeyed (id int PRIMARY KEY)")
	harness.MustExec(t, conn, "INSERT INTO retyped SELECT n, n FROM generate_series(1, 50) n; INSERT INTO rekeyed SELECT id FROM retyped")
	harness.MustExec(t, conn, `CREATE TABLE replicated (id int PRIMARY KEY, v int) WITH (placement = 'replicated'); CREATE INDEX ON replicated (v);
		INSERT INTO replicated SELECT n, 0 FROM generate_series(1, 60) n`)
	older := stopAndCopy()
	survivor.Start()
	survivor.WaitReady(startLimit)
	for _, table := range movableTables {
		for tenant := range 10 {
			harness.MustExec(t, conn, moveTenant(table, tenant, 1+tenant%3))
		}
		harness.MustExec(t, conn, "UPDATE "+table+" SET v = 1")
	}
	for _, sql := range []string{"ALTER TABLE altered ADD v int", "TRUNCATE truncated", "CREATE TABLE created AS SELECT generate_series(1, 50) id",
		"ALTER TABLE retyped ALTER v TYPE text", "ALTER TABLE rekeyed ALTER id TYPE text",
		"UPDATE replicated SET v = 1 WHERE id <= 20", "UPDATE replicated SET id = -id WHERE id > 40"} {
		harness.MustExec(t, conn, sql)
	}
	newer := stopAndCopy()
	other.Kill()
	cluster.Nodes[2].Kill()

	for group := range object.RaftGroupID(3) {
		if err := errors.Join(os.RemoveAll(survivor.Dir), os.CopyFS(survivor.Dir, os.DirFS(newer))); err != nil {
			t.Fatal(err)
		}
		rollBackRaftGroup(t, survivor.Dir, older, group)
		output := mustRecover(t, survivor, "keep their newest copy")
		survivor.Start()
		survivor.WaitReady(startLimit)
		if stale := queryInt(t, survivor, fmt.Sprintf("SELECT count(*) FROM placed WHERE v = 0 AND id %% 10 %% 3 <> %d", group)); stale > 0 {
			t.Errorf("%d rows have kept their older copy", stale)
		}
		checkOwnership(t, survivor, output)
		if got := queryInt(t, survivor, "SELECT count(*) FROM ssmr.check_table('replicated')"); got != 0 || !strings.Contains(output, `replicated table "replicated"`) {
			t.Errorf("Raft group %d lags, and the copies have %d inconsistencies:\n%s", group, got, output)
		}
		if got := queryInt(t, survivor, "SELECT count(*) FROM replicated WHERE id BETWEEN 1 AND 40"); got != 40 {
			t.Errorf("Raft group %d lags, and %d of 40 replicated rows are left", group, got)
		}
		conn := harness.Connect(t, survivor)
		for _, table := range []string{"altered", "truncated"} {
			harness.MustExec(t, conn, "INSERT INTO "+table+" SELECT generate_series(1, 50)")
			if reported := strings.Contains(output, fmt.Sprintf("Table %q loses", table)); reported != (group == 0) {
				t.Errorf("Raft group %d lags, and a lost schema change of %s is reported: %t", group, table, reported)
			}
		}
		// Whichever Raft group lags, these tables lose rows that are older than the lost log entries.
		for _, want := range []string{`Table "retyped" loses part of a schema change`, `Table "rekeyed" loses some or all of its rows`} {
			if !strings.Contains(output, want) {
				t.Errorf("Raft group %d lags, and the output lacks %q:\n%s", group, want, output)
			}
		}
		if strings.Count(output, "loses part of a schema change") > 2 {
			t.Errorf("Raft group %d lags, and unchanged tables are reported:\n%s", group, output)
		}
		harness.MustExec(t, conn, "CREATE TABLE fresh (id int PRIMARY KEY)")
		if got := queryInt(t, survivor, "SELECT count(*) FROM fresh"); got != 0 {
			t.Errorf("a new table has %d rows of a lost one", got)
		}
		survivor.Kill()
	}
}

// TestRecoverFromSeveralSurvivors recovers a cluster of five nodes, in which no node holds all Raft groups.
func TestRecoverFromSeveralSurvivors(t *testing.T) {
	t.Parallel()
	cluster := harness.Start(t, 5, harness.Hash, "--partitions", "5")
	survivor, second := cluster.Nodes[0], cluster.Nodes[3]
	createMovableTables(t, harness.Connect(t, survivor))
	queryInt(t, survivor, "SELECT count(checksum) FROM ssmr.replicas")
	for _, n := range cluster.Nodes {
		n.Kill()
	}
	wantRecoverRejected(t, survivor, "yes\n", "Pass the data directory of one of them with --from")
	mustRecover(t, survivor, "Node n1 takes the place of node n4", "--from", second.Dir)
	survivor.Start()
	survivor.WaitReady(startLimit)
	checkOwnership(t, survivor, "")
	wantRejection(t, second, "the cluster was recovered without")
	replaceAll(t, survivor, cluster.Nodes[1:]...)
}

// TestDamagedNodeAfterRecovery checks that a node that was left behind does not rejoin through an automatic repair.
func TestDamagedNodeAfterRecovery(t *testing.T) { testcluster.Run(t, testDamagedNodeAfterRecovery) }

func testDamagedNodeAfterRecovery(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash)
	survivor, damaged := cluster.Nodes[0], cluster.Nodes[1]
	queryInt(t, survivor, "SELECT count(checksum) FROM ssmr.replicas")
	for _, n := range cluster.Nodes {
		n.Kill()
	}
	mustRecover(t, survivor, "has been recovered")
	survivor.Start()
	survivor.WaitReady(startLimit)
	if err := os.RemoveAll(filepath.Join(damaged.Dir, "log")); err != nil {
		t.Fatal(err)
	}
	wantRejection(t, damaged, "the cluster was recovered without")
	if _, err := os.Stat(filepath.Join(damaged.Dir, "state")); err != nil {
		t.Errorf("the node has given up its data: %v", err)
	}
}

// TestRestartWithoutMajority checks that a node that restarts alone knows its roles and answers the status views, and
// that it serves data again when a second node returns.
func TestRestartWithoutMajority(t *testing.T) { testcluster.Run(t, testRestartWithoutMajority) }

func testRestartWithoutMajority(t *testing.T) {
	cluster := testcluster.Start(t, 3, harness.Hash, "--timing-leader-wait", "4s", "--raft-groups", "2")
	left := cluster.Nodes[0]
	harness.MustExec(t, harness.Connect(t, left), "CREATE TABLE t AS SELECT 1 id; CREATE ROLE barred NOLOGIN")
	queryInt(t, left, "SELECT count(checksum) FROM ssmr.replicas")
	for _, n := range cluster.Nodes {
		n.Kill()
	}
	left.Start()
	left.WaitLog("cannot reach a majority")
	poll.Until(t, "the node has started", func() bool {
		_, err := left.ConnectDSN(harness.StepContext(t), strings.Replace(left.DSN(), "postgres@", "barred@", 1))
		code := harness.SQLState(err)
		if code != "28000" && code != "57P03" {
			t.Fatalf("logging in as a role without LOGIN: %v", err)
		}
		return code == "28000"
	})
	if alive := queryInt(t, left, "SELECT count(*) FROM ssmr.nodes WHERE alive"); alive != 1 {
		t.Errorf("%d nodes are alive", alive)
	}
	for _, view := range []string{"partitions", "replicas", "tables", "policies", "cache", "transactions", "locks", "jobs", "statements", "counters"} {
		queryInt(t, left, "SELECT count(*) FROM ssmr."+view)
	}
	conn := harness.Connect(t, left)
	for _, sql := range []string{"SELECT * FROM t", "INSERT INTO t VALUES (2)", "CREATE TABLE u (id int)", "SELECT * FROM unknown"} {
		began := time.Now()
		_, err := conn.Exec(harness.StepContext(t), sql)
		if e, _ := errors.AsType[*pgconn.PgError](err); e == nil || e.Code != "57P03" || !strings.Contains(e.Hint, "recover") {
			t.Errorf("%s: %v", sql, err)
		}
		t.Logf("%s failed after %s", sql, time.Since(began))
	}
	cluster.Nodes[1].Start()
	left.WaitReady(startLimit)
	cluster.Nodes[1].WaitReady(startLimit)
	harness.MustExec(t, conn, "INSERT INTO t VALUES (2)")
}

package execution

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startReferenceTest starts a node with four Raft groups, and creates a reference table and a table that refers to it.
func startReferenceTest(t *testing.T, args ...string) session {
	s := startNode(t, append(args, harness.Hash, "--partitions", "4", "--raft-groups", "4")...)
	s.exec(`CREATE TABLE status (id int PRIMARY KEY, name text NOT NULL UNIQUE, rank int) WITH (placement = 'replicated');
		CREATE INDEX ON status (rank);
		INSERT INTO status VALUES (1, 'open', 10), (2, 'doing', 20), (3, 'done', 30);
		CREATE TABLE task (tenant int, id int, status_id int REFERENCES status, status_name text REFERENCES status (name), PRIMARY KEY (tenant, id))
			WITH ('placement.group' = 'tenant');
		INSERT INTO task SELECT i, 0, 1 FROM generate_series(1, 32) i`)
	return s
}

// wantEverywhere checks that the copies equal the originals, and that a query has the same result in each partition.
func (s session) wantEverywhere(sql, want string) {
	s.Helper()
	s.want("SELECT * FROM ssmr.check_table('status')", "")
	for tenant := range strings.SplitSeq(s.exec("SELECT min(tenant) FROM task GROUP BY _partition"), ",") {
		s.exec("BEGIN; SELECT id FROM task WHERE id = 0 AND tenant = " + tenant + " FOR UPDATE")
		s.want(sql, want)
		s.exec("ROLLBACK")
	}
}

// addPartitions waits until the cluster has n partitions.
func (s session) addPartitions(n int) {
	s.exec(fmt.Sprintf("ALTER CLUSTER SET (partitions = %d)", n))
	poll.Until(s.T, "the partitions are added", func() bool { return len(testcluster.Server(s.node).Catalog().Partitions) >= n })
}

var isolationLevels = []string{"READ COMMITTED", "SERIALIZABLE"}

func TestReferenceTableKeepsTransactionsLocal(t *testing.T) {
	testcluster.Run(t, testReferenceTableKeepsTransactionsLocal)
}

func testReferenceTableKeepsTransactionsLocal(t *testing.T) {
	s := startReferenceTest(t)
	const crossings = "SELECT value FROM ssmr.counters WHERE name = 'commands_several_partitions'"
	before := s.exec(crossings)
	for n, level := range isolationLevels {
		for tenant := 1; tenant <= 8; tenant++ {
			s.exec("BEGIN ISOLATION LEVEL " + level)
			if level == "READ COMMITTED" {
				s.want("SELECT name FROM status WHERE id = 2", "doing")
				s.want("SELECT id FROM status WHERE name = 'done'", "3")
				s.want("SELECT count(*) FROM status", "3")
			}
			s.exec(fmt.Sprintf("INSERT INTO task VALUES (%d, %d, 2, 'done')", tenant, n+1))
			s.want("SELECT name FROM status WHERE id IN (1, 2) ORDER BY id", "open,doing")
			s.want("SELECT id FROM status WHERE name = 'done'", "3")
			s.want("SELECT id FROM status WHERE rank > 10 ORDER BY rank DESC LIMIT 1", "3")
			s.want(fmt.Sprintf("SELECT name FROM task JOIN status ON status.id = status_id WHERE tenant = %d AND task.id = 0", tenant), "open")
			s.exec("COMMIT")
		}
	}
	s.want(crossings, before)
	s.want("SELECT count(*) FROM ssmr.crossings WHERE query ILIKE 'select%'", "0")
	s.exec("UPDATE status SET rank = rank WHERE id = 1")
	s.want("SELECT count(*) > 0 FROM ssmr.crossings WHERE query ILIKE 'update status%'", "t")

	for _, sql := range []string{
		"SELECT * FROM status",
		"SELECT * FROM status WHERE name = 'open'",
		"SELECT * FROM status a JOIN status b ON b.id = a.id + 1",
		"SELECT * FROM task JOIN status ON status.id = status_id WHERE tenant = 5",
		"SELECT * FROM task LEFT JOIN status ON name = status_name WHERE tenant = 5",
		"UPDATE task SET status_id = 3, status_name = 'open' WHERE tenant = 5 AND id = 0",
	} {
		if plan := s.exec("EXPLAIN ANALYZE " + sql); !strings.Contains(plan, "Atomicity: one partition") {
			t.Errorf("%s:\n%s", sql, strings.ReplaceAll(plan, ",", "\n"))
		}
	}
}

// The queries must return the same rows as with an ordinary table.
func TestReferenceTableQueries(t *testing.T) { testcluster.Run(t, testReferenceTableQueries) }

func testReferenceTableQueries(t *testing.T) {
	s := startReferenceTest(t)
	s.exec(`INSERT INTO status SELECT i, 's' || i, i % 7 FROM generate_series(4, 300) i;
		CREATE TABLE plain (id int PRIMARY KEY, name text NOT NULL UNIQUE, rank int); INSERT INTO plain SELECT * FROM status;
		CREATE TABLE note (tenant int, id int, PRIMARY KEY (tenant, id)) WITH ('placement.group' = 'tenant', 'placement.group_name' = 'task');
		INSERT INTO note SELECT i, i % 3 FROM generate_series(1, 32) i;
		INSERT INTO task SELECT i % 8, i, nullif(i % 50, 0), 's' || (4 + i % 9) FROM generate_series(1, 400) i;
		CREATE TABLE event (id int PRIMARY KEY, status_id int); INSERT INTO event SELECT i, 3 * i FROM generate_series(1, 200) i;
		MOVE event WHERE id < 20 TO PARTITION 2`)
	for _, sql := range []string{
		"SELECT count(*), sum(rank) FROM REF",
		"SELECT * FROM REF WHERE id BETWEEN 5 AND 9 OR id > 297 ORDER BY id DESC",
		"SELECT id, rank FROM REF WHERE rank = 3 AND id > 200 ORDER BY id",
		"SELECT id FROM REF WHERE rank = 30 OR id = 7 OR name = 's9' ORDER BY id",
		"SELECT id FROM REF ORDER BY rank, id LIMIT 5",
		"SELECT t.id, r.name FROM task t JOIN REF r ON r.id = t.status_id ORDER BY t.tenant, t.id",
		"SELECT t.id, r.rank FROM task t LEFT JOIN REF r ON r.name = t.status_name AND r.rank < 3 WHERE tenant = 3 ORDER BY t.id",
		"SELECT r.id, count(t.id) FROM REF r LEFT JOIN task t ON t.status_id = r.id GROUP BY r.id ORDER BY r.id",
		"SELECT count(*) FROM task t JOIN note n ON n.tenant = t.tenant JOIN REF r ON r.id = n.id",
		"SELECT count(*) FROM task t JOIN REF r ON r.id = t.status_id JOIN note n ON n.tenant = r.id", // not in one placement group
		"SELECT e.id FROM event e WHERE NOT EXISTS (SELECT FROM REF r WHERE r.id = e.status_id) ORDER BY e.id",
		"SELECT r.rank, count(*) FROM event e JOIN REF r ON r.id = e.status_id GROUP BY 1 ORDER BY 1",
		"SELECT r.name FROM event e JOIN REF r ON r.id = e.status_id WHERE e.id = 7",
		"SELECT a.id, b.name FROM REF a JOIN REF b ON b.id = a.rank WHERE a.name = 's20'",
	} {
		want := s.exec(strings.ReplaceAll(sql, "REF", "plain"))
		for _, begin := range []string{"", "BEGIN;", "BEGIN ISOLATION LEVEL SERIALIZABLE;", "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY;"} {
			s.want(begin+strings.ReplaceAll(sql, "REF", "status"), want)
			s.exec("ROLLBACK")
		}
	}
	revision := s.exec("SELECT _partition, _revision FROM status WHERE id = 1 FOR UPDATE")
	s.wantEverywhere("SELECT _partition, _revision FROM status WHERE id = 1", revision)
	s.want("SELECT DISTINCT r._partition, r._revision FROM task JOIN status r ON r.id = status_id WHERE status_id = 1", revision)
}

func TestReferenceTableWrites(t *testing.T) { testcluster.Run(t, testReferenceTableWrites) }

func testReferenceTableWrites(t *testing.T) {
	s := startReferenceTest(t, "--limits-reference-rows", "10")
	const all = "SELECT id, name FROM status ORDER BY id"
	s.exec("UPDATE status SET name = 'busy' WHERE id = 2")
	s.exec("INSERT INTO status VALUES (3, 'x'), (4, 'new') ON CONFLICT (id) DO UPDATE SET name = 'closed'")
	s.exec("UPDATE status SET id = 5 WHERE name = 'new'")
	s.want("INSERT INTO status VALUES (6, 'open')", "23505")
	s.want("DELETE FROM status WHERE id = 1", "23503")
	s.want("INSERT INTO task VALUES (1, 1, 4)", "23503")
	s.want("INSERT INTO task VALUES (1, 1, 1, 'doing')", "23503")
	s.wantEverywhere(all, "1 open,2 busy,3 closed,5 new")
	for _, level := range isolationLevels {
		s.exec("BEGIN ISOLATION LEVEL " + level + "; SELECT * FROM status WHERE id = 5; SELECT * FROM status")
		s.exec("DELETE FROM status WHERE id = 5; INSERT INTO status VALUES (5, '" + level + "')")
		s.exec("SAVEPOINT a; DELETE FROM status WHERE id = 2; INSERT INTO status VALUES (7, 'undone'); ROLLBACK TO a")
		s.want("SELECT name FROM status WHERE id > 3", level)
		s.exec("INSERT INTO task VALUES (1, 1, 5, '" + level + "'); DELETE FROM task WHERE id = 1; COMMIT")
		s.wantEverywhere(all, "1 open,2 busy,3 closed,5 "+level)
	}

	s.exec("BEGIN; DECLARE c CURSOR FOR SELECT (SELECT name FROM status WHERE id = a.id) FROM status a WHERE id < 3 ORDER BY id")
	s.exec("UPDATE status SET name = 'later' WHERE id = 2")
	s.want("FETCH ALL c", "open,busy")
	s.exec("ROLLBACK")

	s.want("INSERT INTO status SELECT i, i FROM generate_series(10, 16) i", "54000")
	s.exec("INSERT INTO status SELECT i, i FROM generate_series(10, 15) i")
	s.exec("UPDATE status SET id = 20 WHERE id = 15")
	s.want("ALTER TABLE task RESET ('placement.group'), SET (placement = 'replicated')", "54000")
	s.wantEverywhere("SELECT count(*) FROM status", "10")
}

// A foreign key check locks only one copy, which must block deletes as the row itself would.
func TestReferenceTableLocks(t *testing.T) { testcluster.Run(t, testReferenceTableLocks) }

func testReferenceTableLocks(t *testing.T) {
	s := startReferenceTest(t)
	other := s.another()
	other.exec("SET lock_timeout = '50ms'")
	for _, level := range isolationLevels {
		begin := "BEGIN ISOLATION LEVEL " + level + ";"
		for _, blocked := range []string{
			"DELETE FROM status WHERE id = 2", "DELETE FROM status WHERE rank = 20", "UPDATE status SET id = 9 WHERE id = 2",
			"UPDATE status SET name = 'x' WHERE id = 3", "SELECT * FROM status WHERE id = 2 FOR UPDATE",
			"SELECT * FROM status FOR UPDATE NOWAIT", "LOCK TABLE status", "ALTER TABLE status ADD c int",
		} {
			s.exec(begin + "INSERT INTO task VALUES (1, 1, 2, 'done')")
			other.want(begin+blocked, "55P03")
			other.exec("ROLLBACK")
			s.exec("ROLLBACK")
		}
		s.exec(begin + "INSERT INTO task VALUES (1, 1, 2)")
		other.want("BEGIN; SELECT id FROM status ORDER BY id FOR UPDATE SKIP LOCKED", "1,3")
		other.exec("ROLLBACK")
		s.another().exec("UPDATE status SET rank = rank WHERE id = 2")
		s.exec("COMMIT; DELETE FROM task WHERE id = 1")

		s.exec(begin + "DELETE FROM status WHERE id = 2")
		for tenant := range 8 {
			other.want(fmt.Sprintf("INSERT INTO task VALUES (%d, 1, 2)", tenant), "55P03")
			other.want(fmt.Sprintf("INSERT INTO task VALUES (%d, 1, 1, 'doing')", tenant), "55P03")
		}
		s.exec("ROLLBACK")
	}

	s.exec("BEGIN ISOLATION LEVEL SERIALIZABLE; UPDATE task SET status_id = 2 WHERE tenant = 1 AND id = 0; SELECT rank FROM status WHERE id = 3")
	s.another().exec("UPDATE status SET rank = 0 WHERE id = 3")
	s.want("COMMIT", "40001")
}

// A statement that locks the copies one after another must not deadlock with a transaction that it waits for.
func TestReferenceTableLockOrder(t *testing.T) { testcluster.Run(t, testReferenceTableLockOrder) }

func testReferenceTableLockOrder(t *testing.T) {
	s := startReferenceTest(t)
	s.exec("INSERT INTO status SELECT i, 's' || i FROM generate_series(4, 40) i")
	lastRow := s.exec("SELECT min(id) FROM status WHERE _partition = 4")
	insertIn := func(partition string) string {
		return "INSERT INTO task VALUES (" + s.exec("SELECT min(tenant) FROM task WHERE _partition = "+partition) + ", 1, 2);"
	}
	other, watcher := s.another(), s.another()
	for _, c := range []struct{ first, waiting, then string }{
		{insertIn("4"), "SELECT id FROM status WHERE id = 2 FOR UPDATE", insertIn("1")},
		{"UPDATE status SET rank = 0 WHERE id = " + lastRow, "LOCK TABLE status", ""},
	} {
		s.exec("BEGIN; SELECT id FROM task WHERE tenant = 1 AND id = 0 FOR SHARE;" + c.first) // the lock rules out a replay
		pid := other.exec("BEGIN; SELECT pg_backend_pid()")
		var waiting sync.WaitGroup
		waiting.Go(func() {
			if _, err := other.query(c.waiting); err != nil {
				t.Errorf("%s: %v", c.waiting, err)
			}
		})
		watcher.await("SELECT count(*) > 0 FROM pg_locks WHERE relation = 'status'::regclass AND (locktype = 'tuple' OR NOT granted) AND pid = "+pid, "t")
		s.want(c.then+"COMMIT", "")
		s.exec("ROLLBACK")
		waiting.Wait()
		other.exec("ROLLBACK")
	}
}

func TestReferenceTableSizeLimit(t *testing.T) { testcluster.Run(t, testReferenceTableSizeLimit) }

func testReferenceTableSizeLimit(t *testing.T) {
	s := startReferenceTest(t, "--limits-reference-size", "100KiB")
	s.exec("CREATE TABLE doc (id int PRIMARY KEY, body text) WITH (placement = 'replicated')")
	insert := func(first, last int) string {
		return fmt.Sprintf("INSERT INTO doc SELECT i, repeat('x', 10000) FROM generate_series(%d, %d) i", first, last)
	}
	s.want(insert(1, 11), "54000")
	s.exec(insert(1, 9))
	s.await("SELECT objects FROM ssmr.tables WHERE name = 'doc'", "9")
	s.want(insert(10, 11), "54000")
	s.want("UPDATE doc SET body = repeat(body, 3) WHERE id = 1", "54000")
	s.exec("UPDATE doc SET body = upper(body)")
	s.exec("DELETE FROM doc;" + insert(11, 20))
	s.exec("DELETE FROM doc")
	s.exec(insert(1, 10))
	s.exec("ALTER TABLE doc RESET (placement)")
	s.exec(insert(11, 11))
	s.want("ALTER TABLE doc SET (placement = 'replicated')", "54000")
}

func TestReferenceTableDDL(t *testing.T) { testcluster.Run(t, testReferenceTableDDL) }

func testReferenceTableDDL(t *testing.T) {
	s := startReferenceTest(t)
	for _, sql := range []string{
		"ALTER TABLE status SET (require = 'disk=ssd')", "ALTER TABLE status SET ('placement.group' = 'id')", "ALTER TABLE status SET ('list.column' = 'id')",
		"ALTER TABLE task SET (placement = 'replicated')", "CREATE TABLE t (r text PRIMARY KEY) WITH (placement = 'replicated', require_column = 'r')",
	} {
		s.want(sql, "22023")
	}
	s.want("MOVE status WHERE id = 1 TO PARTITION 1", "42809")
	for _, sql := range []string{
		"ALTER TABLE status ADD code int DEFAULT 7",
		"ALTER TABLE status ALTER code TYPE bigint USING code * id",
		"CREATE UNIQUE INDEX ON status (code)",
		"CREATE INDEX ON status (rank) WITH (scope = 'global')",
		"ALTER TABLE status RESET (placement)",
		"ALTER TABLE status SET (placement = 'least_loaded')",
		"ALTER TABLE status SET (placement = 'replicated')",
		"BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT * FROM status; ALTER TABLE status ADD extra serial; UPDATE status SET extra = 0; COMMIT",
		"BEGIN; ALTER TABLE status DROP extra; DELETE FROM status WHERE id = 3; ROLLBACK",
		"ALTER TABLE status RENAME TO renamed; ALTER TABLE renamed RENAME TO status",
		"ANALYZE status",
	} {
		s.exec(sql)
		s.want("SELECT * FROM ssmr.check_table('status')", "")
	}
	s.wantEverywhere("SELECT id, extra FROM status WHERE code = 21", "3 0")
	s.wantEverywhere("SELECT name FROM status WHERE rank = 20", "doing")
	s.exec("CREATE TABLE wide (id int PRIMARY KEY, v int) WITH (placement = 'replicated'); INSERT INTO wide SELECT i, i FROM generate_series(1, 100) i")
	s.exec("CREATE INDEX ON wide (v)")
	if plan := s.exec("EXPLAIN ANALYZE SELECT * FROM wide WHERE v = 7"); !strings.Contains(plan, "Rows Scanned: 1,") {
		t.Errorf("the copy lacks the new index: %s", plan)
	}
	s.want("SELECT reloptions FROM pg_class WHERE relname = 'status'", "{placement=replicated}")

	backups := "'file://" + t.TempDir() + "'"
	s.exec("BACKUP TO " + backups)
	s.exec("RESTORE DATABASE postgres AS restored FROM " + backups)
	s.in("restored").wantEverywhere("SELECT id FROM status WHERE code = 21", "3")

	s.exec("TRUNCATE status CASCADE")
	s.exec("INSERT INTO task SELECT i, 0 FROM generate_series(1, 32) i; INSERT INTO status VALUES (8, 'open')")
	s.wantEverywhere("SELECT id FROM status", "8")
	s.exec("DROP TABLE status CASCADE")
}

func TestReferenceTableInNewPartitions(t *testing.T) {
	testcluster.Run(t, testReferenceTableInNewPartitions)
}

func testReferenceTableInNewPartitions(t *testing.T) {
	s := startReferenceTest(t)
	s.exec("INSERT INTO status SELECT i, 's' || i, 0 FROM generate_series(4, 1500) i")
	updater, deleter, writer := s.another(), s.another(), s.another()
	updater.exec("BEGIN; UPDATE status SET rank = 31 WHERE id = 3")
	deleter.exec("BEGIN; DELETE FROM status WHERE id = 2")
	stop, stopped := make(chan struct{}), make(chan int)
	go func() {
		for n := 0; ; n++ {
			select {
			case <-stop:
				stopped <- n
				return
			default:
				writer.want("UPDATE status SET rank = rank + 1 WHERE id = 4", "")
			}
		}
	}()
	s.addPartitions(5)
	close(stop)
	writes := <-stopped
	updater.exec("COMMIT")
	s.want("INSERT INTO task SELECT min(tenant), 1, 2 FROM task WHERE _partition = 5 RETURNING _partition", "5") // that copy is not locked
	deleter.want("COMMIT", "40001")
	s.wantEverywhere("SELECT rank FROM status WHERE id IN (2, 3, 4) ORDER BY id", fmt.Sprintf("20,31,%d", writes))
	s.wantEverywhere("SELECT id FROM status WHERE name = 's1500'", "1500")

	s.exec("ALTER TABLE task DROP status_id, DROP status_name") // spares the searches for referencing rows
	s.exec("DELETE FROM status WHERE id > 3")                   // locks the copies by range
	s.wantEverywhere("SELECT count(*) FROM status", "3")
}

// A transaction scans the copy in the partition from which it has read a row. The row has moved since, so that partition
// rejects the validation that accompanies the scan.
func TestCopyScanAfterMove(t *testing.T) { testcluster.Run(t, testCopyScanAfterMove) }

func testCopyScanAfterMove(t *testing.T) {
	s := startIndexTest(t)
	s.exec("CREATE TABLE rate (id int PRIMARY KEY) WITH (placement = 'replicated')")
	s.exec("CREATE TABLE site (id int PRIMARY KEY) WITH (placement = 'hash', 'placement.group' = 'id')")
	s.exec("INSERT INTO rate VALUES (1), (2); INSERT INTO site VALUES (1)")
	mover := s.another()
	for _, to := range []string{"1", "2", "1"} {
		s.exec("BEGIN ISOLATION LEVEL SERIALIZABLE")
		s.exec("SELECT id FROM site WHERE id = 1")
		mover.exec("MOVE GROUP site WHERE id = 1 TO PARTITION " + to)
		s.want("SELECT count(*) FROM rate", "2")
		s.exec("COMMIT")
	}
}

// The second phase of the update is usually still in flight when the join pins some of its participants.
func TestJoinSeesAcknowledgedWriteToReferenceTable(t *testing.T) {
	testcluster.Run(t, testJoinSeesAcknowledgedWriteToReferenceTable)
}

func testJoinSeesAcknowledgedWriteToReferenceTable(t *testing.T) {
	s := startReferenceTest(t)
	s.exec("CREATE TABLE site (id int PRIMARY KEY, status int) WITH (placement = 'auto'); INSERT INTO site VALUES (1, 1), (2, 1)")
	s.exec("MOVE site WHERE id = 1 TO PARTITION 2")
	s.exec("MOVE site WHERE id = 2 TO PARTITION 3")
	for i := 0; i < 100 && !t.Failed(); i++ {
		s.exec(fmt.Sprintf("UPDATE status SET rank = %d WHERE id = 1", i))
		s.want("SELECT rank FROM site JOIN status ON status.id = site.status", fmt.Sprint(i, ",", i))
	}
}

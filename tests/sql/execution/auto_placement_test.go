package execution

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startAuto starts a node whose four partitions have their own Raft groups, with a small application.
func startAuto(t *testing.T) session {
	s := startNode(t, "--raft-groups", "4")
	s.exec(`CREATE TABLE author (id int PRIMARY KEY, email text UNIQUE, n int DEFAULT 0);
		CREATE TABLE post (id serial PRIMARY KEY, author int REFERENCES author ON DELETE CASCADE);
		CREATE INDEX ON post (author) WITH (scope = 'global');
		INSERT INTO author SELECT g, 'a' || g FROM generate_series(1, 40) g;
		INSERT INTO post (author) SELECT generate_series(1, 40)`)
	return s
}

var partitionIDs = regexp.MustCompile(`,Partition IDs: ([\d, ]*\d)`)

// wantPartitions executes a statement, and checks the partitions that it has used.
func (s session) wantPartitions(sql, want string) {
	s.Helper()
	plan := s.exec("EXPLAIN ANALYZE " + sql)
	if m := partitionIDs.FindStringSubmatch(plan); m == nil || m[1] != want {
		s.Errorf("%s should use the partitions %s, but has the plan %s", sql, want, plan)
	}
}

func TestAutoTablesUseOnePartition(t *testing.T) { testcluster.Run(t, testAutoTablesUseOnePartition) }

func testAutoTablesUseOnePartition(t *testing.T) {
	s := startAuto(t)
	for _, sql := range []string{
		"TABLE author", "SELECT * FROM author WHERE email = 'a7'", "SELECT * FROM post WHERE author = 3",
		"SELECT * FROM post p JOIN author a ON a.id = p.author", "SELECT * FROM author FOR UPDATE",
		"INSERT INTO post (author) SELECT id FROM author", "UPDATE author SET email = email || 'x'", "DELETE FROM author WHERE id > 30",
	} {
		s.wantPartitions(sql, "1")
	}
}

func TestMoveOfAutoRows(t *testing.T) { testcluster.Run(t, testMoveOfAutoRows) }

func testMoveOfAutoRows(t *testing.T) {
	s := startAuto(t)
	s.exec("MOVE author WHERE n < 0 TO PARTITION 2")
	s.wantPartitions("TABLE author", "1")
	s.exec("MOVE author WHERE id = 1 TO PARTITION 3")
	s.exec("MOVE author WHERE id IN (SELECT author FROM post WHERE id = 2) TO PARTITION 4")
	s.wantPartitions("TABLE author", "1, 3, 4")
	s.wantPartitions("TABLE post", "1")
	s.want("SELECT email FROM post p JOIN author a ON a.id = p.author WHERE p.id = 2", "a2")
	s.exec("UPDATE author SET n = 1 WHERE id < 3")
	s.want("ALTER TABLE author ADD CHECK (n = 0)", "23514")
	s.want("INSERT INTO author VALUES (1, 'other')", "23505")
	s.exec("ALTER TABLE author SET (placement = 'auto'), ADD COLUMN note text")
	s.want("SELECT id, _partition FROM author WHERE n = 1 ORDER BY id", "1 3,2 4")
	s.want("SELECT * FROM ssmr.check_table('author')", "")

	s.exec("MOVE author WHERE id = 1 TO POLICY UNPIN")
	s.want("SELECT count(*) FROM author", "40")
	s.exec("MOVE author TO POLICY UNPIN")
	s.wantPartitions("TABLE author", "1")
	s.exec("ALTER TABLE author DROP COLUMN note")
	s.exec("MOVE author WHERE true TO PARTITION 3") // its descriptor is outdated
	s.want("SELECT count(*), sum(n), min(_partition) FROM author", "40 2 3")
	s.exec("TRUNCATE author CASCADE")
	s.wantPartitions("TABLE author", "1")
}

// A move that changes the list of a table's partitions neither waits for open transactions nor hides rows from them.
func TestAutoTableMovesDuringTransactions(t *testing.T) {
	testcluster.Run(t, testAutoTableMovesDuringTransactions)
}

func testAutoTableMovesDuringTransactions(t *testing.T) {
	mover := startAuto(t)
	s := mover.another()
	for _, move := range []string{"WHERE id < 5 TO PARTITION 3", "WHERE id < 3 TO PARTITION 2", "WHERE id < 5 TO POLICY UNPIN"} {
		sessions := map[string]session{}
		for i, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE READ ONLY"} {
			open := s.another()
			sessions[level] = open
			open.exec("BEGIN ISOLATION LEVEL " + level + "; TABLE author")
			if !strings.HasSuffix(level, "ONLY") {
				open.exec(fmt.Sprint("UPDATE author SET n = n + 1 WHERE id = ", 10+i))
			}
		}
		mover.exec("MOVE author " + move)
		for _, open := range sessions {
			open.want("SELECT count(*) FROM author", "40")
			open.want("SELECT email FROM author WHERE id = 1", "a1")
			open.want("SELECT id FROM author WHERE email = 'a1'", "1")
		}
		sessions["REPEATABLE READ"].want("UPDATE author SET n = n + 1 WHERE id < 2 RETURNING id", "1")
		for _, open := range sessions {
			open.exec("COMMIT")
		}
	}
	s.want("SELECT sum(n) FROM author", "9")
}

// A row leaves the only partition that a serializable transaction has searched, and then comes to match the search.
func TestPhantomInNewPartitionOfAutoTable(t *testing.T) {
	testcluster.Run(t, testPhantomInNewPartitionOfAutoTable)
}

func testPhantomInNewPartitionOfAutoTable(t *testing.T) {
	other := startAuto(t)
	s := other.another()
	s.want("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM author WHERE n = 1", "0")
	s.exec("DELETE FROM post WHERE id = 1")
	other.exec("MOVE author WHERE id = 2 TO PARTITION 3")
	other.exec("UPDATE author SET n = 1 WHERE id = 2")
	s.want("COMMIT", "40001")
}

func TestSpreadingAutoTables(t *testing.T) { testcluster.Run(t, testSpreadingAutoTables) }

func testSpreadingAutoTables(t *testing.T) {
	s := startAuto(t)
	const state = `SELECT (SELECT placement FROM ssmr.tables WHERE name = 'author'), count(*), count(DISTINCT _partition),
		(SELECT reloptions IS NOT NULL FROM pg_class WHERE relname = 'author') FROM author`
	for _, c := range []struct{ change, want string }{
		{"SET (placement = 'hash')", "hash 40 4 t"},
		{"RESET (placement)", "auto 40 1 f"},
		{"SET ('placement.group' = 'id')", "hash 40 4 t"},
		{"RESET ('placement.group'), SET (placement = 'auto')", "auto 40 1 t"},
		{"SET (placement = 'replicated')", "replicated 40 4 t"},
		{"SET (placement = 'auto')", "auto 40 1 t"},
		{"SET (placement = 'least_loaded')", "least_loaded 40 1 t"}, // the rows stay, as they do after hash
		{"SET (placement = 'auto')", "auto 40 1 t"},
		{"RESET ('placement.group')", "auto 40 1 t"},
	} {
		s.exec("ALTER TABLE author " + c.change)
		s.want(state, c.want)
		s.want("INSERT INTO author VALUES (41, 'a9')", "23505")
		s.want("SELECT * FROM ssmr.check_table('author')", "")
	}
	s.want("ALTER TABLE author SET (placement = 'auto', 'placement.group' = 'id')", "22023")
	s.want("CREATE TABLE t (id int) WITH (placement = 'auto', require = 'disk=ssd')", "22023")
	s.want("CREATE TABLE t (id int) WITH ('list.column' = 'id')", "22023")
}

func TestViewsHaveNoPlacement(t *testing.T) { testcluster.Run(t, testViewsHaveNoPlacement) }

func testViewsHaveNoPlacement(t *testing.T) {
	s := startAuto(t)
	s.exec("CREATE VIEW plain AS TABLE author; CREATE MATERIALIZED VIEW stored AS TABLE author")
	s.want("SELECT name, placement FROM ssmr.tables WHERE name IN ('plain', 'stored')", "stored auto")
}

func TestRestoreOfAutoTables(t *testing.T) { testcluster.Run(t, testRestoreOfAutoTables) }

func testRestoreOfAutoTables(t *testing.T) {
	s := startAuto(t)
	s.exec("MOVE author WHERE id = 1 TO PARTITION 4")
	url := "'file://" + t.TempDir() + "'"
	s.exec("BACKUP DATABASE postgres TO " + url)
	s.exec("RESTORE DATABASE postgres AS restored FROM " + url)
	restored := s.in("restored")
	restored.want("SELECT _partition, count(*) FROM author GROUP BY 1 ORDER BY 1", "2 39,4 1")
	restored.want("SELECT * FROM ssmr.check_table('author')", "")
	restored.exec("CREATE TABLE later AS TABLE post")
	restored.wantPartitions("SELECT * FROM later JOIN post USING (id)", "2")
}

package execution

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// brokenKey matches the problem that ssmr.check_table reports for a row without a parent.
const brokenKey = "%breaks foreign key%"

const (
	replicaRole  = "SET session_replication_role = replica"
	markedTables = "SELECT name FROM ssmr.tables WHERE options ? 'orphans' ORDER BY 1"
)

func TestDisabledTriggersMatchOrdinaryTables(t *testing.T) {
	testcluster.Run(t, testDisabledTriggersMatchOrdinaryTables)
}

func testDisabledTriggersMatchOrdinaryTables(t *testing.T) {
	compareWithOrdinaryTables(t, followingKeys, "SELECT", []string{
		replicaRole, replicaRole, "RESET session_replication_role",
		"DELETE FROM org WHERE id = #",
		"INSERT INTO org VALUES (#), (#) ON CONFLICT DO NOTHING",
		"UPDATE org SET id = # WHERE id = #",
		"INSERT INTO item VALUES (#, ?)",
		"INSERT INTO item VALUES (#, ?) ON CONFLICT (id) DO UPDATE SET org = excluded.org",
		"UPDATE item SET id = # WHERE id = #",
		"DELETE FROM item WHERE id IN (#, #)",
		"INSERT INTO watcher VALUES (# % 2, #)",
		"INSERT INTO watcher VALUES (# % 2, #, #) ON CONFLICT (item, person) DO UPDATE SET v = excluded.v RETURNING *",
		"UPDATE watcher SET item = # WHERE item = # AND person = # % 2",
		"DELETE FROM watcher WHERE item = # AND person = # % 2 RETURNING *",
		"INSERT INTO revision VALUES (?, ? % 2)",
		"DELETE FROM revision WHERE item = # OR item IS NULL",
		"INSERT INTO alert VALUES (#, # % 2, 1) ON CONFLICT DO NOTHING RETURNING *",
		"INSERT INTO link VALUES (#, # % 2)",
		"SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED",
	}, []string{
		"SELECT * FROM item WHERE org = # ORDER BY 1",
		"SELECT * FROM watcher WHERE item = # AND person = # % 2",
		"SELECT * FROM revision WHERE item IN (#, #) AND n = 1 ORDER BY 1 FOR UPDATE",
		"SELECT * FROM alert WHERE item = # AND person = # % 2",
		"SELECT * FROM watcher w LEFT JOIN item i ON i.id = w.item LEFT JOIN org o ON o.id = i.org ORDER BY 1, 2",
		"SELECT * FROM item i JOIN watcher w ON i.id = w.item WHERE i.org = # ORDER BY 1, 3",
		"SELECT * FROM watcher JOIN revision USING (item) WHERE item = # ORDER BY 2, 4",
	})
}

func TestLoadInReverseOrder(t *testing.T) { testcluster.Run(t, testLoadInReverseOrder) }

func testLoadInReverseOrder(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(followingKeys)

	// Fixtures, as ActiveRecord loads them.
	s.exec(`BEGIN; ALTER TABLE item DISABLE TRIGGER ALL; ALTER TABLE org DISABLE TRIGGER ALL; DELETE FROM org; DELETE FROM item;
		INSERT INTO item VALUES (0, 0); INSERT INTO org VALUES (0); ALTER TABLE item ENABLE TRIGGER ALL; ALTER TABLE org ENABLE TRIGGER ALL; COMMIT`)
	s.want(markedTables, "")
	s.checkTables()

	s.exec("TRUNCATE org CASCADE; " + replicaRole)
	s.exec("INSERT INTO watcher SELECT g, g % 50 + 1 FROM generate_series(1, 8200) g") // a bulk load
	s.want(markedTables, "watcher")
	s.exec("DELETE FROM watcher WHERE person > 100")
	s.exec("INSERT INTO item SELECT g, CASE WHEN g < 40 THEN g % 6 + 1 END FROM generate_series(1, 8200) g")
	s.want("SELECT count(*) FROM item WHERE org = 1", "6")
	s.exec("RESET session_replication_role; INSERT INTO org SELECT generate_series(1, 8200)")
	s.exec("UPDATE item SET org = 1 WHERE id BETWEEN 40 AND 50")
	s.checkTables()
	s.await(markedTables, "")
	s.wantLocal("SELECT * FROM item WHERE org = #")
}

func TestOrphanAndConcurrentParent(t *testing.T) { testcluster.Run(t, testOrphanAndConcurrentParent) }

func testOrphanAndConcurrentParent(t *testing.T) {
	s := startNode(t, harness.Hash, "--raft-groups", "4")
	other, observer := s.another(), s.another()
	s.exec(followingKeys)
	s.exec(replicaRole)
	for i, level := range []string{"READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"} {
		// The parent is inserted while the commit of the orphan waits for the writers of the parent table.
		s.exec(fmt.Sprintf("BEGIN; INSERT INTO watcher VALUES (1, 1%d)", i))
		other.exec(fmt.Sprintf("BEGIN ISOLATION LEVEL %s; INSERT INTO item VALUES (2%d, 1)", level, i))
		committed := s.inBackground("COMMIT", observer)
		other.exec(fmt.Sprintf("INSERT INTO item VALUES (1%d, 2); COMMIT", i))
		if got := <-committed; got != "" {
			t.Errorf("%s: the commit of the orphan failed with %s", level, got)
		}
		s.checkTables()
	}

	// The snapshot of the orphan's transaction lacks the parent.
	s.exec("BEGIN ISOLATION LEVEL REPEATABLE READ; INSERT INTO watcher VALUES (1, 30)")
	other.exec("INSERT INTO item VALUES (30, 3)")
	s.exec("COMMIT")
	s.checkTables()

	// The snapshot of the parent's transaction lacks the orphan.
	s.exec("INSERT INTO watcher VALUES (1, 99)")
	other.exec("BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE org")
	s.exec("INSERT INTO watcher VALUES (1, 31)")
	if got, _ := other.query("INSERT INTO item VALUES (31, 3); COMMIT"); got != "" && got != "40001" {
		t.Errorf("the parent's transaction failed with %s", got)
	}
	s.checkTablesExcept(brokenKey)
}

func TestRewritesKeepOrphans(t *testing.T) { testcluster.Run(t, testRewritesKeepOrphans) }

func testRewritesKeepOrphans(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(rewriteSchema)
	s.exec(replicaRole + "; UPDATE item SET board = -id WHERE id IN (1, 2, 3)")
	j := s.startPausedJob("APPLY PLACEMENT ADVICE FOR org")
	s.awaitPause(j)
	s.exec("INSERT INTO board VALUES (-1, 5, 0); DELETE FROM board WHERE id IN (7, 10); DELETE FROM org WHERE id = 4")
	j.finish()
	for _, sql := range []string{
		"SELECT",
		"INSERT INTO board VALUES (-2, 6, 0)",
		"BEGIN; ALTER TABLE org SET ('placement.group' = 'zone', 'placement.group_name' = 'zones'); COMMIT",
	} {
		s.exec(sql)
		s.checkTablesExcept(brokenKey)
		s.want("SELECT (SELECT count(*) FROM item WHERE board = 7), (SELECT count(*) FROM board WHERE org = 4), id FROM item WHERE board = -1", "5 46 1")
	}
	s.want("ALTER TABLE item ALTER board TYPE bigint USING board + 1", "23503")
	s.want("ALTER TABLE board ALTER id TYPE bigint USING id + 1000", "23503")
	s.want("ALTER TABLE item DROP CONSTRAINT item_board_fkey, ADD FOREIGN KEY (board) REFERENCES board", "23503")
}

func TestAdviceNamesKeysThatAreNoLongerColocated(t *testing.T) {
	testcluster.Run(t, testAdviceNamesKeysThatAreNoLongerColocated)
}

func testAdviceNamesKeysThatAreNoLongerColocated(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(followingKeys)
	const add = "ALTER TABLE slot ADD CONSTRAINT second FOREIGN KEY (n) REFERENCES item"
	for i, sql := range []string{add, replicaRole + "; INSERT INTO slot VALUES (1, 1)", "ALTER TABLE slot DROP CONSTRAINT second; " + add} {
		s.exec(sql)
		if advice := s.exec("SHOW PLACEMENT ADVICE"); strings.Contains(advice, `Searches by foreign key "second"`) != (i == 1) {
			t.Errorf("after %s, the advice is %s", sql, advice)
		}
	}
}

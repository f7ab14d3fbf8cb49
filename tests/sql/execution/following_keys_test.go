package execution

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// followingKeys has unique keys that include the followed key, and foreign keys that reference them.
const followingKeys = `
	CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id');
	CREATE TABLE item (id int PRIMARY KEY, org int CONSTRAINT i REFERENCES org) WITH ('placement.follow' = 'i');
	CREATE TABLE watcher (person int, item int CONSTRAINT w REFERENCES item ON UPDATE CASCADE INITIALLY DEFERRED, v int,
		PRIMARY KEY (person, item)) WITH ('placement.follow' = 'w');
	CREATE TABLE revision (item int CONSTRAINT r REFERENCES item INITIALLY DEFERRED, n int, v int, UNIQUE (item, n))
		WITH ('placement.follow' = 'r');
	CREATE TABLE slot (item int CONSTRAINT s REFERENCES item ON DELETE CASCADE ON UPDATE CASCADE, n int,
		UNIQUE NULLS NOT DISTINCT (item, n)) WITH ('placement.follow' = 's');
	CREATE TABLE rank (item int CONSTRAINT k REFERENCES item ON DELETE CASCADE ON UPDATE CASCADE, n int,
		UNIQUE (item, n) DEFERRABLE) WITH ('placement.follow' = 'k');
	CREATE TABLE alert (item int, person int, n int, UNIQUE (item, person, n),
		CONSTRAINT a FOREIGN KEY (person, item) REFERENCES watcher ON UPDATE CASCADE ON DELETE CASCADE) WITH ('placement.follow' = 'a');
	CREATE TABLE link (item int, n int, FOREIGN KEY (item, n) REFERENCES revision (item, n) ON UPDATE CASCADE ON DELETE CASCADE);
	INSERT INTO org SELECT generate_series(1, 6);
	INSERT INTO item SELECT id, id FROM org WHERE id < 4`

func TestFollowingKeysMatchOrdinaryTables(t *testing.T) {
	testcluster.Run(t, testFollowingKeysMatchOrdinaryTables)
}

func testFollowingKeysMatchOrdinaryTables(t *testing.T) {
	const repair = `INSERT INTO item SELECT item, # FROM (SELECT item FROM watcher UNION SELECT item FROM revision) c
		WHERE item > 0 ON CONFLICT DO NOTHING`
	compareWithOrdinaryTables(t, followingKeys, repair, []string{
		"INSERT INTO item VALUES (#, ?) ON CONFLICT (id) DO UPDATE SET org = excluded.org",
		"UPDATE item SET id = # WHERE id = #",
		"DELETE FROM item WHERE id IN (#, #)",
		"DELETE FROM item WHERE id > #; " + repair,
		"INSERT INTO watcher VALUES (# % 2, #)",
		"INSERT INTO watcher VALUES (# % 2, #), (# % 2, #) ON CONFLICT DO NOTHING RETURNING *",
		"INSERT INTO watcher VALUES (# % 2, #, #) ON CONFLICT (item, person) DO UPDATE SET v = excluded.v RETURNING *",
		"UPDATE watcher SET item = # WHERE item = # AND person = # % 2",
		"DELETE FROM watcher WHERE item = # AND person = # % 2 RETURNING *",
		"INSERT INTO revision VALUES (?, ? % 2)",
		"INSERT INTO revision VALUES (?, # % 2) ON CONFLICT (item, n) DO UPDATE SET item = ? RETURNING *",
		"UPDATE revision SET item = # WHERE item IN (#, #)",
		"DELETE FROM revision WHERE item = # OR item IS NULL",
		`WITH moved AS (UPDATE item SET org = # WHERE id > # RETURNING id)
			INSERT INTO revision SELECT id, 1 FROM moved ON CONFLICT (item, n) DO UPDATE SET v = #`,
		"INSERT INTO slot VALUES (?, ? % 2)",
		"UPDATE slot SET item = ? WHERE item = #",
		"INSERT INTO rank VALUES (#, # % 2)",
		"UPDATE rank SET n = 1 - n, item = # WHERE item = #",
		"INSERT INTO alert VALUES (#, # % 2, 1) ON CONFLICT DO NOTHING RETURNING *",
		"INSERT INTO link VALUES (#, # % 2)",
		"SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED",
	}, []string{
		"SELECT * FROM watcher WHERE item = # AND person = # % 2",
		"SELECT * FROM revision WHERE item IN (#, #) AND n = 1 ORDER BY 1 FOR UPDATE",
		"SELECT * FROM alert WHERE item = # AND person = # % 2",
		"SELECT * FROM link JOIN revision USING (item, n) ORDER BY 1, 2",
		"TABLE watcher UNION ALL TABLE revision UNION ALL TABLE alert ORDER BY 1, 2, 3",
	})
}

// wantLocal runs a script with the numbers 1 to 6 in place of #, and expects each transaction to use a single partition.
func (s session) wantLocal(script string) {
	s.Helper()
	s.exec("SELECT pg_stat_statements_reset()")
	for n := 1; n <= 6; n++ {
		for sql := range strings.SplitSeq(script, ";") {
			s.exec(strings.ReplaceAll(sql, "#", strconv.Itoa(n)))
		}
	}
	if got := s.exec("SELECT round(single_partition::numeric, 2) FROM ssmr.locality"); got != "1.00" {
		s.Errorf("%s: the share of single-partition transactions is %q, want 1.00", script, got)
	}
}

// A search for the children of a few tenants reads only those tenants, although it asks all partitions.
func TestChildrenOfSeveralTenants(t *testing.T) { testcluster.Run(t, testChildrenOfSeveralTenants) }

func testChildrenOfSeveralTenants(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(`CREATE TABLE org (id int PRIMARY KEY) WITH ('placement.group' = 'id', 'placement.group_name' = 'org');
		CREATE TABLE job (id int PRIMARY KEY, org int NOT NULL CONSTRAINT owner REFERENCES org) WITH ('placement.follow' = 'owner');
		INSERT INTO org SELECT generate_series(1, 40); INSERT INTO job SELECT i, 1 + i % 40 FROM generate_series(1, 800) i`)
	for _, list := range []string{"3, 17, 40", "40, 3, 3, NULL, 17, 99"} {
		sql := "SELECT count(*), min(id) FROM job WHERE org IN (" + list + ")"
		s.want(sql, "60 2")
		s.wantAtMost(sql, "Rows Scanned", 60)
	}
	s.exec("BEGIN; UPDATE job SET org = 3 WHERE id = 1; UPDATE job SET org = 4 WHERE id IN (2, 16)")
	s.want("SELECT count(*), min(id) FROM job WHERE org IN (3, 17, 40)", "59 1")
	s.exec("DELETE FROM job WHERE org IN (3, 17, 40); COMMIT")
	s.want("SELECT count(*) FROM job", "741")
}

func TestFollowingKeysStayInOnePartition(t *testing.T) {
	testcluster.Run(t, testFollowingKeysStayInOnePartition)
}

func testFollowingKeysStayInOnePartition(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(followingKeys)
	s.exec("DROP TABLE link")
	s.exec("INSERT INTO item VALUES (4, 4), (5, 5), (6, 6)")
	for _, form := range []string{"%s", "BEGIN; %s; COMMIT", "BEGIN ISOLATION LEVEL SERIALIZABLE; %s; COMMIT"} {
		for _, sql := range []string{
			"INSERT INTO watcher VALUES (1, #)",
			"INSERT INTO watcher VALUES (1, #), (2, #) ON CONFLICT DO NOTHING",
			"INSERT INTO revision VALUES (#, 1)",
			"INSERT INTO revision VALUES (#, 1), (#, 2) ON CONFLICT (item, n) DO UPDATE SET v = 1",
			"INSERT INTO alert VALUES (#, 1, 1)",
			"SELECT * FROM watcher WHERE item = # AND person = 1",
			"SELECT * FROM watcher WHERE item = # AND person = 9",
			"SELECT * FROM revision WHERE item = # AND n = 1 FOR UPDATE",
			"SELECT * FROM alert WHERE item = # AND person = 1",
			"UPDATE watcher SET v = 2 WHERE item = # AND person = 1",
			"DELETE FROM revision WHERE item = # AND n = 9",
			"DELETE FROM revision WHERE item = # AND n IN (1, 2)",
			"DELETE FROM watcher WHERE item = # AND person IN (1, 2)",
		} {
			s.wantLocal(fmt.Sprintf(form, sql))
		}
	}
	s.checkTables()
}

func TestFollowingKeysWithConcurrentRegrouping(t *testing.T) {
	testcluster.Run(t, testFollowingKeysWithConcurrentRegrouping)
}

func testFollowingKeysWithConcurrentRegrouping(t *testing.T) {
	s := startNode(t, harness.Hash, "--raft-groups", "4")
	other, observer := s.another(), s.another()
	s.exec(followingKeys)
	s.exec("INSERT INTO watcher VALUES (1, 1, 0); INSERT INTO revision VALUES (1, 1, 0)")
	for _, c := range []struct{ sql, want string }{
		{"INSERT INTO revision VALUES (1, 1)", "23505"},
		{"INSERT INTO watcher VALUES (1, 1) ON CONFLICT DO NOTHING RETURNING v", ""},
		{"INSERT INTO revision VALUES (1, 1) ON CONFLICT (item, n) DO UPDATE SET v = 7 RETURNING v", "7"},
		{"UPDATE watcher SET v = 8 WHERE item = 1 AND person = 1 RETURNING v", "8"},
		{"INSERT INTO link VALUES (1, 1) RETURNING n", "1"},
		{"INSERT INTO alert VALUES (1, 1) RETURNING item", "1"},
	} {
		for _, begin := range []string{"SELECT", "BEGIN"} {
			s.exec("BEGIN; UPDATE item SET org = org % 6 + 1 WHERE id = 1")
			other.exec(begin)
			result := other.inBackground(c.sql, observer)
			s.exec("COMMIT")
			if got := <-result; got != c.want {
				t.Errorf("%s after %s: got %q, want %q", c.sql, begin, got, c.want)
			}
			other.exec("COMMIT")
		}
	}

	// A row with a conflict does not wait for its parent.
	s.exec("BEGIN; SELECT FROM item FOR UPDATE")
	other.want("INSERT INTO revision VALUES (1, 1) ON CONFLICT (item, n) DO UPDATE SET v = 9 RETURNING v", "9")
	s.exec("COMMIT")

	// An orphan loses its key to a transaction that has the parent.
	s.exec("BEGIN; INSERT INTO revision VALUES (9, 1)")
	other.exec("INSERT INTO item VALUES (9, 2); INSERT INTO revision VALUES (9, 1)")
	s.want("COMMIT", "23505")
	s.checkTables()
}

func TestMigrationsOfFollowingKeys(t *testing.T) { testcluster.Run(t, testMigrationsOfFollowingKeys) }

func testMigrationsOfFollowingKeys(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(followingKeys)
	s.exec(`CREATE TABLE tag (item int NOT NULL CONSTRAINT t REFERENCES item, name text, UNIQUE NULLS NOT DISTINCT (item, name))
		WITH ('placement.follow' = 't')`)
	s.wantLocal("INSERT INTO tag VALUES (# % 3 + 1) ON CONFLICT DO NOTHING")
	s.exec("ALTER TABLE tag ALTER item DROP NOT NULL")
	s.want("UPDATE tag SET item = NULL", "23505")

	s.exec("INSERT INTO watcher SELECT 1, id, 1 FROM item; INSERT INTO alert SELECT id, 1, 1 FROM item")
	if s.exec("SHOW PLACEMENT HISTORY FOR watcher WHERE item = 1 AND person = 1") == "" {
		t.Error("the row has no placement history")
	}
	for _, sql := range []string{
		"CREATE UNIQUE INDEX CONCURRENTLY ON watcher (item, (v + 1)) WHERE v > 0",
		"ALTER TABLE alert ADD FOREIGN KEY (person, item) REFERENCES watcher",
		"MOVE GROUP org WHERE id < 3 TO PARTITION 2",
		"ALTER PLACEMENT GROUP org SET (placement = 'least_loaded')",
		"ALTER TABLE org ALTER id TYPE bigint",
		"ALTER TABLE item ALTER id TYPE bigint",
		"ALTER TABLE watcher ALTER item TYPE bigint",
		"ALTER TABLE watcher DROP CONSTRAINT w",
		"ALTER TABLE watcher ADD CONSTRAINT w FOREIGN KEY (item) REFERENCES item",
		"TRUNCATE watcher CASCADE; INSERT INTO watcher VALUES (1, 1, 1)",
		"DROP TABLE item CASCADE",
	} {
		s.exec(sql)
		_, err := s.query("INSERT INTO watcher VALUES (1, 1)")
		if e, ok := errors.AsType[*pgconn.PgError](err); !ok || e.Detail != "Key (person, item)=(1, 1) already exists." {
			t.Errorf("after %s, a duplicate returned %#v", sql, err)
		}
		s.want("INSERT INTO watcher VALUES (2, 1, 1) ON CONFLICT DO NOTHING RETURNING v", "")
		s.want("INSERT INTO alert VALUES (1, 2)", "23503")
		s.exec("INSERT INTO alert VALUES (1, 1)")
		s.checkTables()
	}
}

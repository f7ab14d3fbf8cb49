package execution

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

const accountTables = `
	CREATE TABLE account (id int PRIMARY KEY, name text) WITH ('placement.group' = 'id', 'placement.group_name' = 'accounts');
	CREATE TABLE invoice (id int PRIMARY KEY, account int REFERENCES account ON DELETE CASCADE, note text)
		WITH ('placement.follow' = 'invoice_account_fkey');
	CREATE TABLE line (account int, id int, n int, PRIMARY KEY (account, id)) WITH ('placement.group' = 'account', 'placement.group_name' = 'accounts');
	INSERT INTO account SELECT generate_series(1, 3);
	INSERT INTO invoice SELECT g, 1 + g % 2 FROM generate_series(1, 20) g;
	INSERT INTO line SELECT 1 + g % 2, g, 0 FROM generate_series(1, 20) g`

func TestGroupSizes(t *testing.T) { testcluster.Run(t, testGroupSizes) }

func testGroupSizes(t *testing.T) {
	s := startNode(t, harness.Hash, "--raft-groups", "2")
	conn, backup := harness.Connect(t, s.node), "'file://"+t.TempDir()+"'"
	const sizes = "SELECT key, objects FROM ssmr.groups WHERE objects > 0 ORDER BY key"
	for _, step := range []struct{ sql, want string }{
		{accountTables, "1 21,2 21,3 1"},
		{"BEGIN; DELETE FROM line; ROLLBACK", "1 21,2 21,3 1"},
		{"UPDATE invoice SET account = 3, note = 'longer' WHERE id <= 4", "1 19,2 19,3 5"},
		{"INSERT INTO line SELECT 3, g, 0 FROM generate_series(1, 3000) g", "1 19,2 19,3 3005"},
		{"MOVE GROUP accounts WHERE id IN (1, 3) TO PARTITION 1", "1 19,2 19,3 3005"},
		{"MOVE GROUP accounts WHERE id IN (1, 3) TO PARTITION 4", "1 19,2 19,3 3005"},
		{"ALTER CLUSTER SET (partitions = 6)", "1 19,2 19,3 3005"},
		{"ALTER TABLE line ALTER n TYPE text", "1 19,2 19,3 3005"},
		{"TRUNCATE line", "1 9,2 9,3 5"},
		{"DELETE FROM account WHERE id = 2", "1 9,3 5"},
		{"CREATE SCHEMA acme; ALTER SCHEMA acme SET (placement = 'hash')", "1 9,3 5"},
		{"CREATE TABLE acme.a (id int PRIMARY KEY, u int UNIQUE); CREATE TABLE acme.b AS SELECT 1; INSERT INTO acme.a VALUES (1, 1)", "1 9,3 5,acme 2"},
		{"BACKUP TO " + backup, "1 9,3 5,acme 2"},
		{"DROP TABLE invoice, acme.b", "1 1,3 1,acme 1"},
	} {
		s.exec(step.sql)
		s.await("SELECT partitions = current_partitions FROM ssmr.cluster", "t")
		s.await(sizes, step.want)
		if err := poll.Retry(time.Minute, func() error { return harness.CheckGroupSizes(t.Context(), conn) }); err != nil {
			t.Fatalf("after %s: %v", step.sql, err)
		}
	}
	s.exec("CREATE DATABASE other")
	s.in("other").want("SELECT count(*) FROM ssmr.groups", "0")

	s.node.Kill()
	s.node.Start()
	s.node.WaitReady(time.Minute)
	s.another().want("SELECT key, objects, rows_written FROM ssmr.groups ORDER BY key", "1 1 0,3 1 0,acme 1 0")

	restored := startNode(t, harness.Hash)
	restored.exec("RESTORE FROM " + backup)
	restored.await(sizes, "1 9,3 5,acme 2")
}

// workDuring returns the rows read, the rows written and the seconds that statements add to each placement group.
func (s session) workDuring(statements ...string) string {
	s.Helper()
	const work = "SELECT key, rows_read, rows_written, total_exec_time FROM ssmr.groups"
	s.exec("DELETE FROM work; INSERT INTO work " + work)
	for _, sql := range statements {
		s.exec(sql)
	}
	return s.exec(`SELECT key, rows_read - r, rows_written - w, round((total_exec_time - t) / 1000) FROM (` + work + `) g JOIN work USING (key)
		WHERE (rows_read, rows_written, total_exec_time) <> (r, w, t) ORDER BY key`)
}

func TestGroupWork(t *testing.T) { testcluster.Run(t, testGroupWork) }

// Each statement runs on each node, so it is direct, remote or delegated. It must be charged once in each case.
func testGroupWork(t *testing.T) {
	c := testcluster.Start(t, 3, harness.Hash)
	s := session{T: t, node: c.Nodes[0]}.another()
	s.exec(accountTables + `; CREATE TABLE work (key text, r int8, w int8, t float8);
		CREATE FUNCTION slow(a int) RETURNS int LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(2) FROM account WHERE id = a; RETURN 1; END'`)
	s.exec("CREATE SCHEMA acme; ALTER SCHEMA acme SET (placement = 'hash')")
	s.exec("CREATE TABLE acme.item AS SELECT generate_series(1, 7) AS n")
	s.await("SELECT key, rows_written FROM ssmr.groups WHERE name = 'accounts' ORDER BY key", "1 21,2 21,3 1")
	for _, node := range c.Nodes {
		for _, delegation := range []string{"off", "always"} {
			s := session{T: t, node: node}.another()
			s.exec("SET ssmr.delegation = " + delegation)
			sleeping := "1 1 0 1,3 1 0 2"
			if delegation == "always" { // the delegate reads both rows before pg_sleep sends the statement back
				sleeping = "1 2 0 1,3 2 0 2"
			}
			for _, test := range []struct {
				sql  []string
				want string
			}{
				{[]string{"SELECT * FROM account WHERE id = 1"}, "1 1 0 0"},
				{[]string{"SELECT sum(n) FROM line WHERE account = 2"}, "2 10 0 0"},
				{[]string{"SELECT sum(n) FROM line WHERE account IN (1, 3)"}, "1 5 0 0,3 5 0 0"},
				{[]string{"SELECT sum(n) FROM line"}, ""},
				{[]string{"SELECT sum(n) FROM acme.item"}, "acme 7 0 0"},
				{[]string{"UPDATE line SET n = n + 1 WHERE account = 1 AND id = 2"}, "1 1 1 0"},
				{[]string{"BEGIN", "UPDATE line SET n = n + 1 WHERE account = 1 AND id = 2", "ROLLBACK"}, "1 1 1 0"},
				{[]string{"SELECT slow(3), pg_sleep(1) FROM account WHERE id = 1"}, sleeping},
				{[]string{"BEGIN", "DECLARE c CURSOR FOR SELECT * FROM line WHERE account = 2", "FETCH c", "SELECT pg_sleep(5)", "COMMIT"}, "2 10 0 0"},
			} {
				if got := s.workDuring(test.sql...); got != test.want {
					t.Errorf("%s on %s with delegation %s: got %q, want %q", test.sql, node.Name, delegation, got, test.want)
				}
			}
		}
	}
	s.want("SELECT sum(value) > 0 FROM ssmr.counters WHERE name IN ('statements_delegated', 'direct_requests') GROUP BY name", "t,t")

	const written = "SELECT key, rows_written FROM ssmr.groups WHERE key IN ('2', '3') ORDER BY key"
	s.exec("INSERT INTO invoice VALUES (100, 3), (101, 3), (102, 2)")
	s.want(written, "2 22,3 3")
	s.exec("UPDATE invoice SET note = 'x' WHERE id = 100")
	s.want(written, "2 22,3 4")
	s.exec("DELETE FROM account WHERE id = 3")
	s.want(written, "2 22,3 7")
}

// TestFailedScanIsCharged checks that a query pays for the rows that it has read before an error in a partition.
func TestFailedScanIsCharged(t *testing.T) { testcluster.Run(t, testFailedScanIsCharged) }

func testFailedScanIsCharged(t *testing.T) {
	s := startNode(t, harness.Hash)
	s.exec(accountTables)
	s.exec("INSERT INTO line SELECT 3, g, g FROM generate_series(1, 5000) g")
	const read = "SELECT rows_read FROM ssmr.groups WHERE key = '3'"
	for _, sql := range []string{
		"SELECT count(*) FROM line WHERE account = 3 AND 1 / (n - 5000) > 1",
		"SELECT sum(1 / (n - 5000)) FROM line WHERE account = 3",
		"SELECT * FROM line WHERE account = 3 AND 1 / (n - 5000) > 1",
	} {
		before := s.exec(read)
		s.want(sql, "22012")
		if got := s.exec("SELECT rows_read >= " + before + " + 4000 FROM ssmr.groups WHERE key = '3'"); got != "t" {
			t.Errorf("%s raised rows_read from %s to %s, want at least 4000 more", sql, before, s.exec(read))
		}
	}
}

func TestManyGroups(t *testing.T) { testcluster.Run(t, testManyGroups) }

func testManyGroups(t *testing.T) {
	s := startNode(t, harness.Hash)
	const tenants = 10_000
	s.exec("CREATE TABLE note (tenant text, id int, PRIMARY KEY (tenant, id)) WITH ('placement.group' = 'tenant')")
	s.exec(fmt.Sprintf("INSERT INTO note SELECT 't' || g / 2, g FROM generate_series(0, %d) g", 2*tenants-1))
	s.exec("CREATE USER watcher IN ROLE pg_monitor; SELECT pg_sleep(30)")
	const all = "SELECT count(*), count(key), min(objects), max(objects), min(rows_written), max(rows_written) FROM ssmr.groups"
	s.want(all, "10000 10000 2 2 2 2")
	watcher := s.connect(func(cfg *pgx.ConnConfig) { cfg.User = "watcher" })
	watcher.want(all, "10000 0 2 2 2 2")
	s.exec("GRANT SELECT ON note TO watcher")
	watcher.want(all, "10000 10000 2 2 2 2")
	s.exec("ALTER TABLE note ENABLE ROW LEVEL SECURITY")
	watcher.want(all, "10000 0 2 2 2 2")
}

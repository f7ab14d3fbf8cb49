package execution

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

func TestTableCounters(t *testing.T) { testcluster.Run(t, testTableCounters) }

func testTableCounters(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.exec(`CREATE TABLE item (id int PRIMARY KEY, code int UNIQUE, kind int, n int); CREATE INDEX by_kind ON item (kind);
		CREATE TABLE part (id int PRIMARY KEY, item int REFERENCES item ON DELETE CASCADE); CREATE TABLE log (n int);
		CREATE TABLE word (w text COLLATE "en-x-icu" UNIQUE)`)
	const (
		writes  = "SELECT relname, n_tup_ins, n_tup_upd, n_tup_del FROM pg_stat_user_tables WHERE n_tup_ins + n_tup_upd + n_tup_del > 0 ORDER BY 1"
		reads   = "SELECT seq_scan, seq_tup_read, idx_scan, idx_tup_fetch FROM pg_stat_all_tables WHERE relname = 'item'"
		indexes = "SELECT indexrelname FROM pg_stat_user_indexes WHERE idx_scan > 0 AND idx_scan = pg_stat_get_numscans(indexrelid) ORDER BY 1"
	)
	for _, c := range []struct{ sql, view, want string }{
		{"INSERT INTO item SELECT i, i, i, 0 FROM generate_series(1, 100) i", writes, "item 100 0 0"},
		{"INSERT INTO part VALUES (1, 1), (2, 1), (3, 2)", writes, "part 3 0 0"},
		{"SELECT count(*) FROM item WHERE n = 1", reads, "1 100 0 0"},
		{"SELECT * FROM item", reads, "1 100 0 0"},
		{"SELECT * FROM item WHERE id = 5", reads, "0 0 1 1"},
		{"SELECT * FROM item WHERE id = 5 FOR UPDATE", reads, "0 0 1 1"},
		{"SELECT * FROM item WHERE id BETWEEN 11 AND 20", reads, "0 0 1 10"},
		{"EXPLAIN SELECT * FROM item", reads, "0 0 0 0"},
		{"SELECT * FROM item WHERE code = 5", indexes, "item_code_key"},
		{"SELECT * FROM item WHERE kind = 5 OR id = 7", indexes, "by_kind,item_pkey"},
		{"SELECT * FROM word ORDER BY w LIMIT 1", indexes, "word_w_key"},
		{"UPDATE item SET n = 1 WHERE kind = 5", indexes, "by_kind"},
		{"UPDATE item SET n = 1 WHERE id = 6", reads, "0 0 1 1"},
		{"UPDATE item SET code = -code WHERE id > 90", writes, "item 0 10 0"},
		{"UPDATE item SET id = -id WHERE id = 50", writes, "item 0 1 0"},
		{"INSERT INTO item VALUES (3), (101), (102) ON CONFLICT (id) DO UPDATE SET n = 2", writes, "item 2 1 0"},
		{"INSERT INTO item VALUES (3), (103) ON CONFLICT DO NOTHING", writes, "item 1 0 0"},
		{"MERGE INTO item USING (VALUES (4), (104)) v (k) ON id = k WHEN MATCHED THEN UPDATE SET n = 3 WHEN NOT MATCHED THEN INSERT VALUES (k)", writes, "item 1 1 0"},
		{"WITH gone AS (DELETE FROM item WHERE id = 1 RETURNING id) INSERT INTO log TABLE gone", writes, "item 0 0 1,log 1 0 0,part 0 0 2"},
		{"BEGIN; DELETE FROM part; ROLLBACK", writes, "part 0 0 1"},
		{"BEGIN; SET LOCAL ssmr.delegation = always; UPDATE item SET n = 4 WHERE id = 8; ROLLBACK", writes, "item 0 1 0"},
		{"ALTER TABLE item ALTER n TYPE numeric", writes, ""},
		{"BEGIN; INSERT INTO log SELECT generate_series(1, 100000); ROLLBACK", writes, "log 100000 0 0"},
		{"INSERT INTO log VALUES (1); TRUNCATE log", writes, "log 1 0 0"},
		{"INSERT INTO log VALUES (1); INSERT INTO item VALUES (200); SELECT pg_stat_reset_single_table_counters('log'::regclass)", writes, "item 1 0 0"},
		{"ANALYZE item", "SELECT relname, analyze_count FROM pg_stat_user_tables WHERE last_analyze IS NOT NULL", "item 1"},
	} {
		// A statement that meets the second phase of the previous commit may be restarted, and would count twice.
		s.exec("SELECT count(*) FROM item, part, log")
		s.exec("SELECT pg_stat_reset()")
		s.exec(c.sql)
		if got := s.exec(c.view); got != c.want {
			t.Errorf("after %s:\n%s returned %q, want %q", c.sql, c.view, got, c.want)
		}
	}
}

func TestStatementsShowRowsRead(t *testing.T) { testcluster.Run(t, testStatementsShowRowsRead) }

func testStatementsShowRowsRead(t *testing.T) {
	s := startNode(t, harness.Hash, "--partitions", "2")
	s.exec(`CREATE TABLE spread (id int PRIMARY KEY, kind int, name text); CREATE TABLE whole (LIKE spread INCLUDING ALL) WITH (placement = 'auto');
		INSERT INTO spread SELECT i, i % 50, 'n' || i FROM generate_series(1, 100) i; INSERT INTO whole TABLE spread`)
	for _, table := range []string{"spread", "whole"} {
		s.exec("CREATE OR REPLACE FUNCTION search() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT sum(id) FROM " + table + " WHERE kind = 7); END'")
		for _, c := range []struct{ sql, want string }{
			{"SELECT * FROM item WHERE id = 7", "1 1"},
			{"SELECT * FROM item WHERE kind = 7", "100 50"},
			{"SELECT * FROM item WHERE kind = -1", "100 100"},
			{"SELECT search() AS item", "100 100"},
			{"UPDATE item SET kind = 7 WHERE kind = 7", "100 50"},
			{"UPDATE item SET kind = 7 WHERE name LIKE '%n7'", "100 100"}, // evaluated on the leader
			{"DELETE FROM item WHERE kind = -1", "100 100"},
			{"BEGIN; DELETE FROM item WHERE kind = 7; ROLLBACK", "100 50"},
			{"BEGIN; SET LOCAL ssmr.delegation = always; SELECT * FROM item WHERE kind = 7; ROLLBACK", "100 50"},
		} {
			s.exec("SELECT count(*) FROM " + table) // waits for the second phase of the previous commit
			s.exec("SELECT pg_stat_statements_reset()")
			sql := strings.ReplaceAll(c.sql, "item", table)
			s.exec(sql)
			if got := s.exec("SELECT rows_read, rows_read_per_row FROM ssmr.statements WHERE strpos(query, '" + table + "') > 0"); got != c.want {
				t.Errorf("%s: got %q for the rows read in total and per row, want %q", sql, got, c.want)
			}
		}
	}
}

func TestDatabaseCounters(t *testing.T) { testcluster.Run(t, testDatabaseCounters) }

func testDatabaseCounters(t *testing.T) {
	s := startNode(t, "--partitions", "1")
	want := func(columns, values string) {
		t.Helper()
		s.want(fmt.Sprintf("SELECT %s FROM pg_stat_database WHERE datname = 'app'", columns), values)
	}
	s.exec("CREATE DATABASE app")
	a, b := s.in("app"), s.in("app")
	a.exec("CREATE TABLE t (id int PRIMARY KEY, n int)")
	a.exec("BEGIN; INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); COMMIT")
	b.exec("BEGIN; ROLLBACK")
	b.want("SELECT 1 / 0", "22012")
	want("numbackends, sessions, xact_commit, xact_rollback, deadlocks, stats_reset IS NULL", "2 2 2 2 0 t")

	a.exec("BEGIN; SELECT pg_advisory_xact_lock(1)")
	b.exec("BEGIN; SELECT pg_advisory_xact_lock(2)")
	blocked := a.inBackground("SELECT pg_advisory_xact_lock(2)", s)
	if got, _ := b.query("SELECT pg_advisory_xact_lock(1)"); got+<-blocked != "40P01" {
		t.Fatal("the wait cycle did not fail exactly one transaction")
	}
	a.exec("ROLLBACK")
	b.exec("ROLLBACK")
	a.exec("DROP TABLE t; CREATE ROLE guest")
	b.want("SET ROLE guest; SELECT pg_stat_reset()", "42501")
	s.exec("SELECT pg_stat_reset()") // of another database
	want("deadlocks, tup_inserted", "1 2")
	a.exec("SELECT pg_stat_reset()")
	want("numbackends, deadlocks, tup_inserted, stats_reset IS NULL", "2 0 0 f")
}

//go:build integration

package pgcompare

import (
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

const (
	beginRepeatableRead = "BEGIN ISOLATION LEVEL REPEATABLE READ; "
	snapshotRows        = concurrentReset + "; INSERT INTO part VALUES (7, 2)"
)

// changesAfterSnapshot commit between a transaction's snapshot and its next statement.
var changesAfterSnapshot = append(slices.Clip(firstWrites),
	"UPDATE parent SET n = n WHERE id = 1",
	"UPDATE parent SET n = 0 WHERE id = 3",
	"UPDATE parent SET id = 4 WHERE id = 1",
	"UPDATE part SET parent = 1",
	"UPDATE part SET parent = 2",
)

var statementsAfterChange = append(slices.Clip(secondStatements),
	"SELECT * FROM parent WHERE code IN (10, 40)",
	"SELECT * FROM parent WHERE id = 1 FOR KEY SHARE",
	"SELECT * FROM parent WHERE id = 4 FOR UPDATE NOWAIT",
	"SELECT p.* FROM parent p JOIN source s USING (id) FOR KEY SHARE OF p",
	"SELECT s.* FROM parent p JOIN source s USING (id) FOR UPDATE OF s",
	"UPDATE parent SET n = 1 / (n - 1) WHERE id = 1",
	"UPDATE parent SET id = 9 WHERE id = 1",
	"UPDATE parent SET n = 1 WHERE id = 2; UPDATE parent SET n = n + 1 WHERE code = 20; SELECT * FROM parent WHERE n = 2 FOR UPDATE",
	"DELETE FROM parent WHERE id = 2",
	"INSERT INTO parent VALUES (4, 7, 70) ON CONFLICT (id) DO NOTHING",
	"INSERT INTO parent VALUES (5, 7, 10) ON CONFLICT (code) DO NOTHING",
	"INSERT INTO parent VALUES (1, 7, 70) ON CONFLICT (id) DO UPDATE SET n = 1 WHERE false",
	"INSERT INTO parent VALUES (4, 7, 70) ON CONFLICT (id) DO UPDATE SET id = 8 WHERE false",
	"INSERT INTO part VALUES (1, 3) ON CONFLICT DO NOTHING",
	"INSERT INTO part VALUES (2, 4)",
	"INSERT INTO part VALUES (2, 1); SELECT * FROM part JOIN parent p ON p.id = parent ORDER BY 1",
	"INSERT INTO parent VALUES (6, 0, 60); INSERT INTO part VALUES (6, 6); DELETE FROM parent WHERE code = 60",
	"UPDATE part SET parent = 3 WHERE id = 7",
	"MERGE INTO parent p USING source s ON s.id = p.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (s.id)",
	"DECLARE c CURSOR FOR SELECT * FROM parent WHERE id = 1; FETCH c; DELETE FROM parent WHERE CURRENT OF c",
)

// snapshotPair runs the same statements on both systems.
type snapshotPair struct{ ours, theirs sessions }

func newSnapshotPair(t *testing.T, s *servers) snapshotPair {
	return snapshotPair{newSessions(t, s.ours(), "ssmr.locks"), newSessions(t, s.theirs(), "pg_locks")}
}

// commit runs statements outside the transaction under test.
func (p snapshotPair) commit(sql string) {
	p.ours.must(p.ours.observer, sql)
	p.theirs.must(p.theirs.observer, sql)
}

// compare runs statements in the transaction under test. after describes the situation.
func (p snapshotPair) compare(after string, statements ...string) {
	result := func(s sessions, sql string) string {
		o, err := run(s.second, sql)
		if o.Code != "" {
			return o.Code
		}
		return fmt.Sprint(o.Tag, o.Rows, err)
	}
	for _, sql := range statements {
		if got, want := result(p.ours, sql), result(p.theirs, sql); got != want {
			p.ours.t.Errorf("after %s:\n%s\nreturned %s, want %s", after, sql, got, want)
		}
	}
}

func (p snapshotPair) compareAllStatements(after string) {
	for _, sql := range statementsAfterChange {
		p.compare(after, sql, "ROLLBACK TO s")
	}
}

// TestRepeatableRead checks which statements fail because of a change after the snapshot, and what the others return.
func TestRepeatableRead(t *testing.T) {
	t.Parallel()
	onConfigurations(t, always, func(t *testing.T, s *servers) {
		for _, variant := range []struct{ name, both, placement string }{
			{name: "hash"},
			{name: "triggers", both: concurrentTriggers},
			{name: "directory", placement: "ALTER TABLE parent SET (placement = 'least_loaded')"},
			{name: "reference", placement: "ALTER TABLE parent SET (placement = 'replicated')"},
			{"following", "ALTER TABLE parent ADD tenant int NOT NULL DEFAULT 1; ALTER TABLE part ALTER parent SET NOT NULL",
				"ALTER TABLE parent SET (placement.group = 'tenant'); ALTER TABLE part SET (placement.follow = 'part_parent_fkey')"},
		} {
			if s.configuration != single.name && variant.name != "following" && !*all {
				continue
			}
			t.Run(variant.name, func(t *testing.T) {
				p := newSnapshotPair(t, s)
				p.commit(variant.both)
				p.ours.must(p.ours.observer, variant.placement)
				for _, change := range changesAfterSnapshot {
					p.commit(snapshotRows)
					p.compare(change, beginRepeatableRead+"SELECT 1; SAVEPOINT s")
					p.commit(change)
					p.compareAllStatements(change)
					p.compare(change, "UPDATE parent SET n = (SELECT sum(n) FROM parent) WHERE id = 2", concurrentState, "COMMIT", concurrentState)
				}
			})
		}
	})
}

// TestRepeatableReadTransactions covers the cases that need a transaction of their own.
func TestRepeatableReadTransactions(t *testing.T) {
	t.Parallel()
	p := newSnapshotPair(t, startServers(t, single))
	const update = "UPDATE parent SET n = -1 WHERE id = 1"
	for _, c := range []struct{ before, change, after string }{
		{"SELECT 1", update, update}, // a replay would succeed
		{"LOCK source", update, update},
		{"SET TRANSACTION READ ONLY; LOCK source IN ACCESS SHARE MODE; SELECT 1", update, "SELECT sum(n) FROM parent"},
		{"DELETE FROM part; SET TRANSACTION READ ONLY", update, concurrentState},
		{"TABLE source", update, "ALTER TABLE parent ADD CHECK (n >= 0)"},
		{"TABLE source", update, "CREATE TABLE copied AS TABLE parent; UPDATE copied SET n = n + 1; SELECT sum(n) FROM copied"},
		{"CREATE TEMP TABLE own (n int UNIQUE); INSERT INTO own VALUES (1)", update, "SELECT * FROM own JOIN parent ON id = own.n WHERE own.n = 1"},
		{"TABLE source", "DELETE FROM part", "ALTER TABLE parent ADD more int UNIQUE; UPDATE parent SET more = id; SELECT id FROM parent WHERE more = 2"},
		{"TABLE source", update, "ALTER TABLE parent ADD more int; " + update},
		{"TABLE source", "DELETE FROM part", "CREATE INDEX ON parent (n); " + update},
		{"TABLE source", update, "CREATE INDEX ON parent (n); " + update},
		{"TABLE source", "INSERT INTO parent VALUES (7)", "ALTER TABLE part ADD FOREIGN KEY (id) REFERENCES parent"},
	} {
		p.commit(snapshotRows)
		p.compare("BEGIN", beginRepeatableRead+c.before)
		p.commit(c.change)
		p.compare(c.before+" and "+c.change, c.after, "ROLLBACK")
	}

	p.commit(snapshotRows) // this waits until the last schema change is rolled back
	p.compare("BEGIN", beginRepeatableRead+"SET LOCAL lock_timeout = '5s'; SELECT 1; SAVEPOINT s")
	p.commit(update)
	p.commit("BEGIN; " + update)
	p.compare("one committed and one open update", update, "ROLLBACK TO s", "SELECT FROM parent FOR UPDATE SKIP LOCKED", "ROLLBACK")
	p.commit("ROLLBACK")

	p.compare("connecting", "SET default_transaction_isolation = 'repeatable read'")
	for _, first := range []string{update, "SELECT FROM parent FOR UPDATE"} {
		for _, second := range []string{update, "SELECT id FROM parent WHERE code = 10 FOR SHARE"} {
			c := overlapping{setup: snapshotRows, first: first, second: second}
			if got, want := p.ours.overlap(c, true), p.theirs.overlap(c, true); got != want {
				t.Errorf("%s, after waiting for %s: %s, want %s", second, first, got, want)
			}
		}
	}

	// A statement outside a transaction block is restarted with a new snapshot.
	c := overlapping{setup: snapshotRows, first: update, second: "UPDATE parent SET n = n + (SELECT max(n) FROM source) WHERE id = 1"}
	p.theirs.must(p.theirs.second, "RESET ALL")
	if got, want := p.ours.overlap(c, false), p.theirs.overlap(c, false); got != want {
		t.Errorf("%s, after waiting for %s: %s, want %s", c.second, c.first, got, want)
	}
}

// TestRepeatableReadAcrossMoves checks that moves and new partitions neither cause nor hide conflicts.
func TestRepeatableReadAcrossMoves(t *testing.T) {
	t.Parallel()
	p := newSnapshotPair(t, startServers(t, single))
	admin := func(sql string) outcome { return p.ours.must(p.ours.observer, sql) }
	p.commit(snapshotRows + "; CREATE TABLE copied (id int PRIMARY KEY, n int); CREATE INDEX ON copied (n); INSERT INTO copied SELECT g, g FROM generate_series(1, 200) g")
	p.compare("BEGIN", beginRepeatableRead+"INSERT INTO copied VALUES (0, 0); SAVEPOINT s")
	p.commit("UPDATE parent SET n = 1 WHERE id = 2")
	for _, sql := range []string{"ALTER CLUSTER SET (partitions = 6)", "MOVE parent WHERE true TO PARTITION 6", "MOVE parent WHERE true TO PARTITION 1"} {
		admin(sql)
		poll.Until(t, "the partitions are added", func() bool { return len(admin("SELECT 1 FROM ssmr.jobs WHERE job = 'ADD PARTITIONS'").Rows) == 0 })
		p.compareAllStatements(sql)
	}
	const total = "SELECT count(*), sum(n) FROM copied"
	p.compare("adding partitions", "UPDATE copied SET n = n + 1", "INSERT INTO copied SELECT -id, n FROM copied WHERE id > 100",
		"DELETE FROM copied WHERE n BETWEEN 90 AND 130", "SELECT * FROM copied ORDER BY n, id LIMIT 30", total, "COMMIT", total)
}

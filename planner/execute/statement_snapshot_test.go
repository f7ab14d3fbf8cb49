package execute_test

import (
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// beforeRead installs a hook that runs sql in its own transaction just before the nth read from now.
func (f *fixture) beforeRead(nth int64, sql string) {
	var reads atomic.Int64
	f.w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "read" && reads.Add(1) == nth {
			f.must(nil, sql)
		}
		return nil
	})
}

// TestGlobalIndexAndRowsShareSnapshot checks that a READ COMMITTED statement reads global index entries and their rows
// from the same snapshot, wherever the scan is in the plan. Exactly one row has the indexed value at any time. A
// concurrent write transfers the value to another row before the nth read.
func TestGlobalIndexAndRowsShareSnapshot(t *testing.T) {
	bubble.Test(t, testGlobalIndexAndRowsShareSnapshot)
}

func testGlobalIndexAndRowsShareSnapshot(t *testing.T) {
	for _, sql := range []string{
		"SELECT count(*) FROM g WHERE a = 1",
		"SELECT (SELECT count(*) FROM g WHERE a = 1)",
		"WITH s AS MATERIALIZED (SELECT id FROM g WHERE a = 1) SELECT count(*) FROM s",
		"SELECT count(*) FROM (SELECT id FROM g WHERE a = 1 UNION ALL SELECT 1 WHERE false) s",
		"INSERT INTO o SELECT count(*) FROM g WHERE a = 1 RETURNING n",
		"INSERT INTO o VALUES ((SELECT count(*) FROM g WHERE a = 1)) RETURNING n",
	} {
		for nth := int64(1); nth <= 3; nth++ {
			f := newFixture(t)
			f.run("CREATE TABLE o (n int PRIMARY KEY)")
			f.run("CREATE TABLE g (id int PRIMARY KEY, a int)")
			f.run("CREATE INDEX ga ON g (a) WITH (scope = 'global')")
			f.run("INSERT INTO g VALUES (1, 1), (2, 2)")
			f.beforeRead(nth, "UPDATE g SET a = 3 - a")
			tx := f.x.Begin(txn.Options{Isolation: txn.ReadCommitted})
			if got := f.must(tx, sql); got != "1" {
				t.Errorf("%s, changed before read %d: %s rows", sql, nth, got)
			}
			tx.Rollback()
		}
	}
}

// TestMoveAndSubqueriesShareSnapshot checks that MOVE and its subqueries read the same snapshot. Exactly one row satisfies
// the condition in any snapshot.
func TestMoveAndSubqueriesShareSnapshot(t *testing.T) {
	bubble.Test(t, testMoveAndSubqueriesShareSnapshot)
}

func testMoveAndSubqueriesShareSnapshot(t *testing.T) {
	for _, where := range []string{
		"a = (SELECT max(a) FROM g)",
		"id = 2 AND a = (SELECT max(a) FROM g)",
		"id = 2 + (SELECT max(a) FROM g) - (SELECT a FROM g WHERE id = 2)",
	} {
		for nth := int64(1); nth <= 8; nth++ {
			f := newFixture(t)
			f.run("CREATE TABLE g (id int PRIMARY KEY, a int)")
			f.run("INSERT INTO g VALUES (1, 1), (2, 2)")
			f.run("MOVE g WHERE true TO PARTITION 1")
			f.beforeRead(nth, "UPDATE g SET a = a + 10")
			f.run("MOVE g WHERE " + where + " TO PARTITION 2")
			f.w.SetHook(nil)
			if got := f.must(nil, "SELECT id FROM g WHERE _partition = 2"); got != "2" {
				t.Errorf("%s, changed before read %d: moved %q", where, nth, got)
			}
		}
	}
}

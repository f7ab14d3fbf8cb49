package execute_test

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

func TestChooseMode(t *testing.T) { bubble.Test(t, testChooseMode) }

func testChooseMode(t *testing.T) {
	f := newFixture(t)
	f.run("CREATE TABLE parent (id int PRIMARY KEY, name text UNIQUE, n int)")
	f.run("CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent, n int)")
	f.run("CREATE TABLE reference (id int PRIMARY KEY) WITH (placement = 'replicated')")
	const readCommitted = "own read committed"
	for _, c := range []struct {
		sql string
		// The mode outside a transaction at both isolation levels, and within one.
		serializable, readCommitted, inTxn string
		stale, guesses                     bool
	}{
		{sql: "SELECT 1", serializable: "command", readCommitted: "command", inTxn: "joins"},
		{sql: "SELECT * FROM t JOIN d USING (a)", serializable: "command", readCommitted: "command", inTxn: "joins"},
		{sql: "SELECT * FROM t WHERE id = 1 FOR UPDATE", serializable: "command", readCommitted: "command", inTxn: "joins"},
		{sql: "SELECT * FROM t JOIN d USING (a) FOR UPDATE", serializable: "own", readCommitted: readCommitted, inTxn: "locks later"},
		{sql: "SELECT * FROM parent WHERE name = 'a'", serializable: "own", readCommitted: "own", inTxn: "joins"},
		{sql: "SELECT * FROM parent WHERE name = 'a'", stale: true, serializable: "command", readCommitted: "command", inTxn: "joins"},
		{sql: "SELECT * FROM parent WHERE name = 'a'", guesses: true, serializable: "command", readCommitted: "command", inTxn: "joins"},

		{sql: "INSERT INTO t VALUES (1, 1), (2, 2)", serializable: "command", readCommitted: "command", inTxn: "joins"},
		{sql: "UPDATE t SET a = a + 1", serializable: "command", readCommitted: "command", inTxn: "joins"},
		{sql: "UPDATE child SET n = 1 WHERE id = 1", serializable: "command", readCommitted: "command", inTxn: "joins"},
		{sql: "UPDATE child SET parent = 1 WHERE id = 1", serializable: "own", readCommitted: "own", inTxn: "savepoint"},
		{sql: "INSERT INTO parent VALUES (1, 'a', 1)", serializable: "own", readCommitted: "own", inTxn: "savepoint"},
		{sql: "DELETE FROM reference WHERE id = 1", serializable: "own", readCommitted: "own", inTxn: "savepoint"},
		{sql: "INSERT INTO d SELECT * FROM t", serializable: "own", readCommitted: readCommitted, inTxn: "joins"},
		{sql: "UPDATE t SET id = id + 1", serializable: "own", readCommitted: readCommitted, inTxn: "savepoint"},
		{sql: "WITH gone AS (DELETE FROM t RETURNING *) SELECT * FROM gone", serializable: "own", readCommitted: readCommitted, inTxn: "savepoint"},

		{sql: "CREATE TABLE plain (id int PRIMARY KEY)", serializable: "command", readCommitted: "command", inTxn: "joins"},
		{sql: "CREATE TABLE second (id int PRIMARY KEY REFERENCES parent)", serializable: "own", readCommitted: "own", inTxn: "savepoint"},

		{sql: "EXPLAIN INSERT INTO parent VALUES (1, 'a', 1)", serializable: "command", readCommitted: "command", inTxn: "joins"},
		{sql: "EXPLAIN ANALYZE INSERT INTO parent VALUES (1, 'a', 1)", serializable: "own", readCommitted: "own", inTxn: "savepoint"},
	} {
		p, settings, tx := f.bind(c.sql), f.s, f.x.Begin(txn.Options{})
		if c.stale {
			settings.MaxStaleness = time.Second
		}
		got := [3]string{0: f.x.ModeOf(p, &settings, nil, c.guesses), 2: f.x.ModeOf(p, &settings, tx, c.guesses)}
		settings.Isolation = txn.ReadCommitted
		got[1] = f.x.ModeOf(p, &settings, nil, c.guesses)
		if want := [3]string{c.serializable, c.readCommitted, c.inTxn}; got != want {
			t.Errorf("%s (stale: %v, guesses: %v): got modes %q, want %q", c.sql, c.stale, c.guesses, got, want)
		}
		tx.Rollback()
	}
}

package planner

import (
	"testing"

	"github.com/ssmr/ssmr/internal/pgerror"
)

// TestLongKeys: no way of writing makes a key of more than 16 kB. Asking for one is no error.
func TestLongKeys(t *testing.T) {
	run, _ := smallSession(t)
	const long = "repeat('x', 17000)"
	for _, step := range []struct {
		sql     string
		refused bool
	}{
		{"CREATE TABLE t (k text PRIMARY KEY, u text UNIQUE, v text)", false},
		{"INSERT INTO t VALUES (repeat('x', 16000), repeat('x', 16000), " + long + ")", false},
		{"INSERT INTO t VALUES (" + long + ")", true},
		{"INSERT INTO t VALUES ('a', " + long + ")", true},
		{"UPDATE t SET k = v", true},
		{"UPDATE t SET u = v", true},
		{"CREATE UNIQUE INDEX ON t (v)", true},
		{"CREATE INDEX ON t (v)", false},
		{"DELETE FROM t WHERE k = " + long + " OR u = " + long, false},
	} {
		if err := run(step.sql); (err != nil) != step.refused || err != nil && sqlState(err) != pgerror.ProgramLimitExceeded {
			t.Errorf("%s: %v", step.sql, err)
		}
	}
}

// TestConstraintsTakeMemory: entries that are longer than their rows count, and so do the rows of a wide table that constraints look at.
func TestConstraintsTakeMemory(t *testing.T) {
	run := sessionAfter(t,
		"CREATE TABLE t (id int PRIMARY KEY)", "CREATE UNIQUE INDEX ON t ((repeat('x', 15000) || id::text))",
		"CREATE TABLE wide (id int PRIMARY KEY, "+numbered(1000, "c# int", ",")+", u int UNIQUE)",
		numbered(20, "INSERT INTO wide (id) SELECT 10 * # + g FROM generate_series(1, 10) g", "; COMMIT; "))
	const insert = "INSERT INTO t SELECT generate_series(1, 5000)"
	for _, sql := range []string{insert, insert + " ON CONFLICT DO NOTHING"} {
		var err error
		if bytes := allocated(func() { err = run(sql) }); sqlState(err) != pgerror.OutOfMemory || bytes > 64<<20 {
			t.Errorf("%s: %v, after %d bytes", sql, err, bytes)
		}
	}
	if err := run("UPDATE wide SET u = id"); sqlState(err) != pgerror.OutOfMemory {
		t.Errorf("the wide table: %v", err)
	}
}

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

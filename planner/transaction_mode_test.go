package planner

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// value returns the only value of the last result of a query.
func (c *client) value(t *testing.T, query string) string {
	t.Helper()
	lines := strings.Split(c.do(t, query), "\n")
	return lines[len(lines)-3]
}

// TestIsolationLevels checks, for every way of choosing an isolation level, that the session shows the level that it asked
// for, and that its transaction sees a concurrent commit only at the two lower levels.
func TestIsolationLevels(t *testing.T) {
	const setting = "default_transaction_isolation"
	for _, level := range []string{"read uncommitted", "read committed", "repeatable read", "serializable"} {
		for _, way := range []struct {
			name           string
			cfg            Config
			options        map[string]string
			before, begin  string // before runs in another session
			changesDefault bool
		}{
			{name: "BEGIN", begin: "BEGIN ISOLATION LEVEL " + level},
			{name: "SET TRANSACTION", begin: "BEGIN; SET TRANSACTION ISOLATION LEVEL " + level},
			{name: "SET", begin: "BEGIN; SET transaction_isolation = '" + level + "'"},
			{name: "AND CHAIN", begin: "BEGIN ISOLATION LEVEL " + level + "; COMMIT AND CHAIN"},
			{name: "characteristics", begin: "SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL " + level + "; COMMIT; BEGIN", changesDefault: true},
			{name: "startup", options: map[string]string{setting: level}, begin: "BEGIN", changesDefault: true},
			{name: "role", before: "ALTER ROLE ALL SET " + setting + " = '" + level + "'", begin: "BEGIN", changesDefault: true},
			{name: "server", cfg: atLevel(level), begin: "BEGIN", changesDefault: true},
		} {
			t.Run(level+"/"+way.name, func(t *testing.T) {
				b := newBackend(t, memcluster.New(t, 2), way.cfg)
				other := connect(t, b, nil)
				other.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0); "+way.before)
				c := connect(t, b, way.options)
				c.do(t, way.begin+"; SET TRANSACTION READ ONLY; SELECT n FROM t")
				other.do(t, "UPDATE t SET n = 1")
				byDefault, n := "read committed", "0"
				if way.changesDefault {
					byDefault = level
				}
				if strings.HasPrefix(level, "read ") {
					n = "1"
				}
				for query, want := range map[string]string{
					"SHOW transaction_isolation":                                           level,
					"SELECT current_setting('transaction_isolation')":                      level,
					"SELECT setting FROM pg_settings WHERE name = 'transaction_isolation'": level,
					"SHOW " + setting: byDefault,
					"SELECT boot_val FROM pg_settings WHERE name = '" + setting + "'": "read committed",
					"SELECT n FROM t": n,
				} {
					if got := c.value(t, query); got != want {
						t.Errorf("%s: got %q, want %q", query, got, want)
					}
				}
			})
		}
	}
}

// TestSingleStatementIsRestarted checks, at both isolation levels, that an autocommit statement is restarted
// transparently after a deadlock or lost locks, and takes effect once.
func TestSingleStatementIsRestarted(t *testing.T) {
	atEachLevel(t, func(t *testing.T, cfg Config) {
		for _, statement := range []string{
			"UPDATE t SET n = t.n + u.n FROM u WHERE u.id = t.id RETURNING t.n",
			"UPDATE t SET n = n + (SELECT max(n) FROM u) RETURNING n",
			"WITH changed AS (UPDATE t SET n = n + 1 RETURNING n) SELECT n FROM changed",
			"INSERT INTO t SELECT * FROM u ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n RETURNING n",
			"MERGE INTO t USING u ON u.id = t.id WHEN MATCHED THEN UPDATE SET n = t.n + u.n",
		} {
			for _, failure := range []string{"deadlock", "lost locks"} {
				w := memcluster.New(t, 2)
				b := newBackend(t, w, cfg)
				c, other := connect(t, b, nil), connect(t, b, nil)
				c.do(t, "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO t VALUES (1, 0); INSERT INTO u VALUES (1, 1)")
				var injected atomic.Bool
				w.SetHook(func(step string, _ object.PartitionID) error {
					switch {
					case failure == "deadlock" && step == "evaluate" && !injected.Swap(true):
						return pgerror.New(pgerror.DeadlockDetected, "injected")
					case failure == "lost locks" && step == "transact" && !injected.Swap(true):
						for _, held := range w.Held() {
							w.LoseLocks(held.Transaction)
						}
						other.do(t, "UPDATE t SET n = n + 10 WHERE id = 1")
					}
					return nil
				})
				err := c.query(context.Background(), statement)
				want := map[string]string{"deadlock": "1", "lost locks": "11"}[failure]
				if got := c.value(t, "SELECT n FROM t"); err != nil || got != want || !injected.Load() {
					t.Errorf("%s, with %s (injected: %t): n is %s, want %s; error %v", statement, failure, injected.Load(), got, want, err)
				}
			}
		}
	})
}

package planner

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/session/sqllog"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

func newLoggingBackend(t *testing.T) (*Backend, *strings.Builder) {
	log := new(strings.Builder)
	handler := slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelError})
	return newBackend(t, memcluster.New(t, 1), Config{SlowStatements: slog.New(handler)}), log
}

func TestLogStatementLevels(t *testing.T) {
	const logNone, logDDL, logMod, logAll = 0, 1, 2, 3
	for level, name := range []string{logNone: "none", logDDL: "ddl", logMod: "mod", logAll: "all"} {
		b, log := newLoggingBackend(t)
		c := connect(t, b, map[string]string{"log_statement": name})
		c.do(t, "CREATE TABLE t (a int); PREPARE w AS DELETE FROM t; PREPARE r AS TABLE t")
		for from, statements := range map[int][]string{
			logDDL: {"CREATE TABLE IF NOT EXISTS u (a int)", "SELECT 1 INTO v", "GRANT SELECT ON t TO PUBLIC", "CREATE ROLE r", "DROP TABLE missing"},
			logMod: {
				"INSERT INTO t VALUES (1)", "UPDATE t SET a = 2", "TRUNCATE t", "COPY t FROM STDIN", "EXECUTE w", "EXPLAIN ANALYZE EXECUTE w",
				"EXPLAIN ANALYZE DELETE FROM t", "PREPARE x AS DELETE FROM t", "WITH d AS (DELETE FROM t RETURNING a) SELECT a FROM d",
				"MERGE INTO t USING (SELECT 1) s ON true WHEN MATCHED THEN DELETE", "COPY (DELETE FROM t RETURNING a) TO STDOUT",
			},
			logAll: {
				"SELECT 'x'", "SELECT a FROM t FOR UPDATE", "EXECUTE r", "EXPLAIN EXECUTE w", "EXPLAIN DELETE FROM t", "COPY t TO STDOUT",
				"SHOW work_mem", "COMMIT", "ANALYZE t", "DO $$ BEGIN DELETE FROM t; END $$",
			},
		} {
			for _, sql := range statements {
				log.Reset()
				for range 3 { // the later runs use cached plans
					c.query(t.Context(), sql)
				}
				c.extended(t.Context(), "parse: "+sql+"\nbind\nexecute\nsync")
				want := 0
				if level >= from {
					want = 4
				}
				if got := log.String(); strings.Count(got, sql) != want || strings.Count(got, "\n") != want {
					t.Errorf("%s at level %s: want %d records, got:\n%s", sql, name, want, got)
				}
			}
		}
	}
}

func TestLogStatementHidesPasswords(t *testing.T) {
	b, log := newLoggingBackend(t)
	c := connect(t, b, map[string]string{"log_statement": "all"})
	for _, sql := range []string{
		"CREATE ROLE r PASSWORD 'hunter2'", "ALTER ROLE r PASSWORD /* hunter2 */ $x$hunter2$x$", "ALTER ROLE r PASSWORD hunter2",
		"DO $$ BEGIN ALTER ROLE r PASSWORD 'hunter2'; END $$", "SELECT format('ALTER ROLE r PASSWORD %L', 'hunter2')",
		"SELECT crypt('hunter2', 'x')", "BACKUP TO 's3://key:hunter2@host/bucket'", `CREATE USER MAPPING FOR r SERVER s OPTIONS (password "hunter2")`,
		"PREPARE p AS SELECT $1::text AS password", "EXECUTE p('hunter2')", "CREATE TABLE t AS EXECUTE p('hunter2')",
		"SELECT '" + strings.Repeat("x", 2*sqllog.MaxLoggedBytes) + "' AS after_padding",
	} {
		c.query(t.Context(), sql)
	}
	c.extended(t.Context(), "bind - p: hunter2\nexecute\nparse: SELECT $1::int\nbind: 42\nexecute\nsync")
	for text, want := range map[string]bool{"hunter2": false, "CREATE ROLE r PASSWORD '...'": true, "$1 = '42'": true, "after_padding": true} {
		if strings.Contains(log.String(), text) != want {
			t.Errorf("the presence of %q should be %v in:\n%s", text, want, log)
		}
	}
}

func TestLogStatementCannotBeEvaded(t *testing.T) {
	for _, target := range []string{"ROLE eve", "ROLE ALL", "DATABASE test", "ROLE eve IN DATABASE test"} {
		b, log := newLoggingBackend(t)
		connect(t, b, nil).do(t, "CREATE USER eve; ALTER "+target+" SET log_statement = 'all'")
		eve := connectAs(t, b, "eve", nil)
		for _, sql := range []string{
			"SET log_statement = none", "RESET log_statement", "SELECT set_config('log_statement', 'none', false)", "ALTER ROLE eve SET log_statement = none",
		} {
			if err := eve.query(t.Context(), sql); sqlState(err) != pgerror.InsufficientPrivilege {
				t.Errorf("%s returned %v, want 42501", sql, err)
			}
		}
		eve.do(t, "ALTER ROLE eve RESET ALL")
		connectAs(t, b, "eve", nil).do(t, "RESET ALL; SELECT 'marker'")
		if !strings.Contains(log.String(), "marker") {
			t.Errorf("the setting of %s has no effect", target)
		}
		for _, s := range settings.All {
			if !s.SuperuserOnly() {
				continue
			}
			_, err := b.Open(t.Context(), session.Startup{User: "eve", Database: "test", Options: map[string]string{s.Key: s.Boot}})
			if sqlState(err) != pgerror.InsufficientPrivilege {
				t.Errorf("the startup option %s returned %v, want 42501", s.Name, err)
			}
		}
	}
}

package planner

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/planner/session/sqllog"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// The audit log records denied statements, whichever part of the planner denies them and whatever text surrounds
// them.
func TestAuditRecordsDeniedStatements(t *testing.T) {
	var log strings.Builder
	b := newBackend(t, memcluster.New(t, 1), Config{Audit: slog.New(slog.NewTextHandler(&log, nil))})
	connect(t, b, nil).do(t, "CREATE USER eve; CREATE TABLE t (a int PRIMARY KEY)")
	eve := connectAs(t, b, "eve", nil)
	for _, c := range []struct{ sql, want string }{
		{"GRANT SELECT ON t TO eve", `msg="privilege change refused" user=eve role=eve`},
		{"/* " + strings.Repeat("x", 2*sqllog.MaxAuditedBytes) + " */ REVOKE ALL ON t FROM postgres", `statement="REVOKE ALL ON t FROM postgres"`},
		{"ALTER TABLE t ADD b int", `msg="schema change refused" user=eve role=eve`},
		{"DROP TABLE t\n, nothing", `statement="DROP TABLE t , nothing"`},
		{"ALTER ROLE eve SUPERUSER PASSWORD 'very secret'", `statement="ALTER ROLE eve SUPERUSER PASSWORD '...'"`},
		{"TRUNCATE t", `msg="schema change refused" user=eve role=eve`},
		{"MOVE t WHERE a::text = 'private' TO PARTITION 1", `msg="move refused"`},
		{"MOVE t WHERE a::text = 'private' TO PARTITION 1", `statement="MOVE t WHERE a::text = '...' TO PARTITION 1"`},
		{"SET ROLE postgres", `msg="change of role refused" user=eve role=eve to=postgres`},
		{"CREATE ROLE \"x\nmsg=forged\"", `statement="CREATE ROLE \"x\nmsg=forged\""`},
	} {
		log.Reset()
		if err := eve.query(t.Context(), c.sql); err == nil {
			t.Errorf("%.40s: the statement succeeded", c.sql)
		}
		if got := log.String(); !strings.Contains(got, c.want) || strings.Count(got, "\n") != 1 {
			t.Errorf("%.40s: logged %q, not %s", c.sql, got, c.want)
		}
	}
}

// Each schema change leaves one record with its text, and other statements leave none.
func TestAuditRecordsSchemaChanges(t *testing.T) {
	var log strings.Builder
	cluster := memcluster.New(t, 1)
	c := connect(t, newBackend(t, cluster, Config{Audit: slog.New(slog.NewTextHandler(&log, nil))}), nil)
	for _, sql := range []string{
		"CREATE TABLE t (id int PRIMARY KEY, v int)",
		"CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'",
		"CREATE INDEX i ON t (v)",
		"ALTER INDEX i RENAME TO j",
		"DROP INDEX j",
		"CREATE TRIGGER g BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION f()",
		"ALTER TRIGGER g ON t RENAME TO h",
		"DROP TRIGGER h ON t",
		"CREATE TABLE u AS SELECT 1",
		"CREATE MATERIALIZED VIEW m AS SELECT 1",
		"REFRESH MATERIALIZED VIEW m",
	} {
		log.Reset()
		c.do(t, sql)
		c.do(t, "BEGIN; DELETE FROM t; EXPLAIN SELECT 1; COMMIT")
		if got := log.String(); !strings.Contains(got, `msg="schema change"`) || !strings.Contains(got, sql) || strings.Count(got, "\n") != 1 {
			t.Errorf("%s: logged %q, want one schema change with the statement's text", sql, got)
		}
	}
}

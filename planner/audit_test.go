package planner

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/planner/execute/executetest"
)

// The audit log records denied statements, whichever part of the planner denies them and whatever text surrounds
// them.
func TestAuditRecordsDeniedStatements(t *testing.T) {
	var log strings.Builder
	b := newBackend(t, executetest.New(1), Config{Audit: slog.New(slog.NewTextHandler(&log, nil))})
	connect(t, b, nil).do(t, "CREATE USER eve; CREATE TABLE t (a int PRIMARY KEY)")
	eve := connectAs(t, b, "eve", nil)
	for _, c := range []struct{ sql, want string }{
		{"GRANT SELECT ON t TO eve", `msg="privilege change refused" user=eve role=eve`},
		{"/* " + strings.Repeat("x", 2*maxAuditedBytes) + " */ REVOKE ALL ON t FROM tester", `statement="REVOKE ALL ON t FROM tester"`},
		{"ALTER TABLE t ADD b int", `msg="schema change refused" user=eve role=eve`},
		{"DROP TABLE t\n, nothing", `statement="DROP TABLE t , nothing"`},
		{"ALTER ROLE eve SUPERUSER PASSWORD 'very secret'", `statement="ALTER ROLE eve SUPERUSER PASSWORD '...'"`},
		{"TRUNCATE t", `msg="schema change refused" user=eve role=eve`},
		{"MOVE t WHERE a::text = 'private' TO PARTITION 1", `msg="move refused"`},
		{"MOVE t WHERE a::text = 'private' TO PARTITION 1", `statement="MOVE t WHERE a::text = '...' TO PARTITION 1"`},
		{"SET ROLE tester", `msg="change of role refused" user=eve role=eve to=tester`},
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

package planner

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

func TestHarmfulImitationsAreRejected(t *testing.T) {
	c := connect(t, newBackend(t, memcluster.New(t, 1), Config{}), nil)
	c.do(t, "CREATE TABLE t (a int); CREATE INDEX i ON t (a); CREATE ROLE r")
	c.do(t, "CREATE DOMAIN email AS text; CREATE FUNCTION same(email, email) RETURNS bool RETURN lower($1) = lower($2)")
	for _, tt := range []struct{ sql, harmful, harmless string }{
		{"SET lc_numeric = ?", "'de_DE.UTF-8'", "'en_US.UTF-8'"},
		{"SET lc_time = 'de_DE.UTF-8'; SELECT to_char(now(), ?)", "'TMMonth'", "'Month TMDD'"},
		{"SET lc_time = ?; SELECT to_date('Mar', 'TMMon')", "'de_DE.UTF-8'", "'en_GB.UTF-8'"},
		{"SET lc_monetary = 'de_DE.UTF-8'; SELECT to_char(1, ?)", "'L9'", "'9'"},
		{"SET lc_monetary = ?; SELECT to_number('1', 'L9')", "'en_GB.UTF-8'", "'C'"},
		{"CREATE OPERATOR ? (leftarg = email, rightarg = email, function = same)", "=", "==="},
		{"SET default_table_access_method = ?", "tde_heap", "heap"},
		{"SELECT age(xmin) FROM ?", "t", "pg_class"},
		{"SELECT age(x) FROM (SELECT ? AS x FROM t) s", "xmin", "now()"},
		{"SELECT age(relfrozenxid) FROM (SELECT ? FROM t, pg_class) s", "t.xmin AS relfrozenxid", "relfrozenxid"},
		{"INSERT INTO t SELECT ?", "mxid_age(xmax) FROM t", "age(datfrozenxid) FROM pg_database"},
		{"REVOKE ALL ON ALL TABLES IN SCHEMA pg_catalog FROM ?", "PUBLIC", "r"},
		{"REVOKE SELECT ON ALL TABLES IN SCHEMA ? FROM PUBLIC", "information_schema", "public"},
		{"CREATE SCHEMA x; CREATE EXTENSION pgcrypto SCHEMA x; REVOKE ALL ON ALL FUNCTIONS IN SCHEMA x FROM ?", "PUBLIC", "r"},
		{"ALTER SCHEMA ? OWNER TO r", "information_schema", "x"},
		{"CREATE INDEX ON t (a) WITH (?)", "require = 'region=eu'", "fillfactor = 70"},
		{"ALTER INDEX i SET (?)", "require = 'region=eu'", "deduplicate_items = off"},
		{"CREATE TABLE u (a int UNIQUE WITH (?))", "require = 'region=eu'", "fillfactor = 70"},
	} {
		sql := strings.Replace(tt.sql, "?", tt.harmful, 1)
		if err := c.query(t.Context(), sql); sqlState(err) != pgerror.FeatureNotSupported {
			t.Errorf("%s returned %v, want 0A000", sql, err)
		}
		c.do(t, strings.Replace(tt.sql, "?", tt.harmless, 1))
	}
}

func TestProtectionsTakeEffect(t *testing.T) {
	c := connect(t, newBackend(t, memcluster.New(t, 1), Config{}), nil)
	for sql, condition := range map[string]string{
		"CREATE ROLE a VALID UNTIL '0001-01-01 00:00+00'": "rolvaliduntil < now() FROM pg_roles WHERE rolname = 'a'",
		"CREATE ROLE b VALID UNTIL '-infinity'":           "rolvaliduntil < now() FROM pg_roles WHERE rolname = 'b'",
		"SET track_activities = off":                      "bool_and(query = '') FROM pg_stat_activity",
	} {
		c.do(t, sql)
		c.do(t, "DO $$ BEGIN ASSERT (SELECT "+condition+"); END $$")
	}
}

// The clock stands still, and the sessions have the same process ID within their nodes.
func TestTransactionNumbersAreUnique(t *testing.T) {
	cluster := memcluster.New(t, 1)
	for node := range uint32(2) {
		c := connect(t, newBackend(t, cluster, Config{}), nil)
		c.s.(*Session).conn.PID = node<<24 + 1
		c.do(t, "CREATE TABLE IF NOT EXISTS audit (txid bigint PRIMARY KEY)")
		for range 2 {
			c.do(t, "INSERT INTO audit VALUES (txid_current()); DO $$ BEGIN ASSERT txid_current() IN (TABLE audit); END $$")
		}
	}
}

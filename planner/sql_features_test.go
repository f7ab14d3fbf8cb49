package planner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// featureUses maps each feature in information_schema.sql_features to a statement that uses it.
var featureUses = map[string]string{
	"F111": "BEGIN ISOLATION LEVEL READ COMMITTED",
	"F191": "CREATE TABLE c (a int REFERENCES t ON DELETE CASCADE)",
	"F200": "TRUNCATE TABLE t",
	"F251": "CREATE DOMAIN d AS int CHECK (VALUE > 0)",
	"F302": "TABLE t INTERSECT ALL TABLE t",
	"F304": "TABLE t EXCEPT ALL TABLE t",
	"F312": "MERGE INTO t USING t s ON t.a = s.a WHEN MATCHED THEN UPDATE SET b = 1",
	"F401": "SELECT FROM t NATURAL FULL JOIN t u CROSS JOIN t v",
	"F431": "BEGIN; DECLARE c SCROLL CURSOR FOR TABLE t; FETCH LAST c; FETCH PRIOR c",
	"F521": "CREATE ASSERTION a CHECK (true)",
	"F591": "SELECT FROM (TABLE t) u",
	"F671": "CREATE TABLE c (a int CHECK (a IN (SELECT a FROM t)))",
	"F701": "CREATE TABLE c (a int REFERENCES t ON UPDATE CASCADE)",
	"F741": "CREATE TABLE c (a int REFERENCES t MATCH PARTIAL)",
	"S023": "CREATE TYPE p AS (a int)",
	"T031": "SELECT CAST(NULL AS boolean) IS UNKNOWN",
	"T071": "SELECT CAST(1 AS bigint)",
	"T121": "WITH w AS (TABLE t) TABLE w",
	"T131": "WITH RECURSIVE w (n) AS (SELECT 1 UNION SELECT n FROM w) TABLE w",
	"T171": "CREATE TABLE c (LIKE t)",
	"T174": "CREATE TABLE c (a int GENERATED ALWAYS AS IDENTITY)",
	"T211": "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'; CREATE TRIGGER g AFTER INSERT ON t EXECUTE FUNCTION f()",
	"T271": "BEGIN; SAVEPOINT s; ROLLBACK TO SAVEPOINT s; RELEASE SAVEPOINT s",
	"T321": "CREATE FUNCTION f() RETURNS int RETURN 1",
	"T331": "CREATE ROLE r; GRANT SELECT ON t TO r",
	"T431": "SELECT grouping(a) FROM t GROUP BY GROUPING SETS (ROLLUP (a), CUBE (b))",
	"T491": "SELECT FROM t, LATERAL (SELECT t.a) u",
	"T611": "SELECT rank() OVER (PARTITION BY b ORDER BY a NULLS FIRST) FROM t",
	"T613": "SELECT FROM t TABLESAMPLE SYSTEM (1)",
	"X010": "CREATE TABLE c (a xml)",
}

// TestSQLFeaturesIsAccurate checks that the features that sql_features lists as supported work, and that the others are
// rejected.
func TestSQLFeaturesIsAccurate(t *testing.T) {
	for id, use := range featureUses {
		c := connect(t, newBackend(t, memcluster.New(t, 1), Config{}), nil)
		c.do(t, "CREATE TABLE t (a int PRIMARY KEY, b int)")
		reported := c.do(t, fmt.Sprintf("SELECT is_supported, count(*) OVER () = %d FROM information_schema.sql_features ORDER BY feature_id <> '%s' LIMIT 1", len(featureUses), id))
		want, err := "YES|t", c.query(t.Context(), use)
		if err != nil {
			want = "NO|t"
		}
		if !strings.Contains(strings.ReplaceAll(reported, " ", ""), want) {
			t.Errorf("%s: %v, and sql_features has\n%s", use, err, reported)
		}
	}
}

package planner

import (
	"testing"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// A constraint violation names the schema of the table that was written.
func TestViolationNamesSchema(t *testing.T) {
	c := connect(t, newBackend(t, memcluster.New(t, 1), Config{}), nil)
	c.do(t, `CREATE SCHEMA a; CREATE SCHEMA b;
		CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE a.t (id int PRIMARY KEY);
		CREATE TABLE b.child (id int NOT NULL REFERENCES t ON DELETE SET NULL);
		CREATE TABLE b.t (id int UNIQUE DEFAULT 1 REFERENCES a.t ON DELETE SET DEFAULT);
		INSERT INTO t VALUES (1); INSERT INTO a.t VALUES (1), (2); INSERT INTO b.child VALUES (1); INSERT INTO b.t VALUES (1), (2)`)
	for sql, schema := range map[string]string{
		"DELETE FROM t":                       "b",
		"DELETE FROM a.t WHERE id = 2":        "b",
		"INSERT INTO a.t SELECT * FROM t":     "a",
		"INSERT INTO t SELECT * FROM a.t":     "public",
		"UPDATE b.t x SET id = y.id FROM t y": "b",
		"WITH w AS (INSERT INTO a.t VALUES (1) RETURNING id) INSERT INTO t SELECT 5 FROM w": "a",
	} {
		if err := pgerror.As(c.query(t.Context(), sql)); err == nil || err.Schema != schema {
			t.Errorf("%s: %#v", sql, err)
		}
	}
}

// A violation of a domain constraint names the domain's schema.
func TestViolationNamesSchemaOfDomain(t *testing.T) {
	c := connect(t, newBackend(t, memcluster.New(t, 1), Config{}), nil)
	c.do(t, "CREATE SCHEMA a; CREATE DOMAIN a.small AS int NOT NULL CHECK (VALUE < 5); CREATE TABLE t (n a.small); INSERT INTO t VALUES (1)")
	for _, sql := range []string{"SELECT 7::a.small", "INSERT INTO t VALUES (NULL)", "UPDATE t SET n = n + 7"} {
		if err := pgerror.As(c.query(t.Context(), sql)); err == nil || err.Schema != "a" || err.DataType != "small" {
			t.Errorf("%s: %#v", sql, err)
		}
	}
}

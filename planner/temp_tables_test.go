package planner

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// TestTemporaryTablesOfFailedNode checks that a session cannot see the temporary tables of an earlier session with
// the same process ID, and that those tables are dropped after the node restarts.
func TestTemporaryTablesOfFailedNode(t *testing.T) {
	w, ctx := memcluster.New(t, 1), context.Background()
	lost := connect(t, newBackend(t, w, Config{}), nil)
	if err := lost.query(ctx, "CREATE TEMP TABLE mine AS SELECT 1 AS n; SELECT n FROM mine"); err != nil {
		t.Fatal(err)
	}
	b := newBackend(t, w, Config{})
	b.started = b.started.Add(time.Second)
	next := connect(t, b, nil)
	if err := next.query(ctx, "SELECT n FROM mine"); sqlState(err) != "42P01" {
		t.Errorf("the table of another session was found: %v", err)
	}
	if err := next.query(ctx, "CREATE TEMP TABLE own AS SELECT 2 AS n"); err != nil {
		t.Fatal(err)
	}
	temporary := func() (n int) {
		for s := range w.Catalog().Schemas.All() {
			if strings.HasPrefix(s.Name, catalog.TemporaryPrefix) {
				n++
			}
		}
		return n
	}
	if n := temporary(); n != 2 {
		t.Errorf("%d schemas", n)
	}
	if err := b.DropTemporary(ctx, func(uint32) bool { return false }); err != nil || temporary() != 2 {
		t.Errorf("for another node's sessions: %v, %d schemas are left", err, temporary())
	}
	if err := b.DropTemporary(ctx, func(uint32) bool { return true }); err != nil || temporary() != 1 {
		t.Errorf("%v, %d schemas are left", err, temporary())
	}
	if err := next.query(ctx, "SELECT n FROM own"); err != nil {
		t.Error(err)
	}
	b.activities.Unregister(next.s.(*Session).conn.Activity) // simulate a session that ended without dropping its tables
	if err := b.DropTemporary(ctx, func(uint32) bool { return true }); err != nil || temporary() != 0 {
		t.Errorf("for a closed session: %v, %d schemas are left", err, temporary())
	}
}

// TestReadOnlyWritesTemporaryTables checks that a READ ONLY transaction that writes temporary tables still reads
// permanent tables from one snapshot, and does not fail because of concurrent writes.
func TestReadOnlyWritesTemporaryTables(t *testing.T) {
	w, ctx := memcluster.New(t, 2), context.Background()
	b := newBackend(t, w, Config{})
	reader, writer := connect(t, b, nil), connect(t, b, nil)
	for _, step := range []struct {
		by    *client
		query string
	}{
		{reader, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 1)"},
		{reader, "CREATE TEMP TABLE noted (id int PRIMARY KEY, n int)"},
		{reader, "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY"},
		{reader, "INSERT INTO noted SELECT id, n FROM t"},
		{writer, "UPDATE t SET n = 2"},
		{reader, "INSERT INTO noted SELECT id + 10, n FROM t"},
		{reader, "UPDATE noted SET n = noted.n + t.n FROM t WHERE t.id = noted.id"},
		{reader, "COMMIT"},
		{reader, "SELECT 1 / (sum(n) = 6 AND count(*) = 4)::int FROM noted"},
	} {
		if err := step.by.query(ctx, step.query); err != nil {
			t.Fatalf("%s: %v", step.query, err)
		}
	}
}

// TestTemporaryTableCleanupNeedsNoLogin checks that the node can drop orphaned temporary tables even if the bootstrap
// role is NOLOGIN.
func TestTemporaryTableCleanupNeedsNoLogin(t *testing.T) {
	w := memcluster.New(t, 1)
	b := newBackend(t, w, Config{})
	lost := connect(t, b, nil)
	if err := lost.query(t.Context(), "CREATE TEMP TABLE mine (); ALTER ROLE postgres NOLOGIN"); err != nil {
		t.Fatal(err)
	}
	b.activities.Unregister(lost.s.(*Session).conn.Activity)
	if err := b.DropTemporary(t.Context(), func(uint32) bool { return true }); err != nil || w.Catalog().Tables.Len() != 0 {
		t.Errorf("%v, %d tables are left", err, w.Catalog().Tables.Len())
	}
}

// TestTemporarySchemaWithFailingFunction checks that a sweep does not evaluate the constraints of the tables that it
// rewrites, and that it continues after a schema whose drop fails.
func TestTemporarySchemaWithFailingFunction(t *testing.T) {
	w, ctx := memcluster.New(t, 1), t.Context()
	for i, use := range []string{"CREATE UNIQUE INDEX ON t# (f#(n))", "ALTER TABLE t# ADD CHECK (f#(n) > 0)", "CREATE INDEX ON t# (f#(n))"} {
		b := newBackend(t, w, Config{})
		b.started = b.started.Add(time.Duration(i) * time.Hour)
		script := `CREATE DOMAIN pg_temp.d AS int;
			CREATE FUNCTION f#(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
			CREATE TABLE t# (id pg_temp.d PRIMARY KEY, n int); ` + use + `; INSERT INTO t# VALUES (1, 1);
			CREATE OR REPLACE FUNCTION f#(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RAISE division_by_zero; END'`
		if err := connect(t, b, nil).query(ctx, strings.ReplaceAll(script, "#", fmt.Sprint(i))); err != nil {
			t.Fatal(err)
		}
	}
	before := w.Catalog().Schemas.Len()
	err := newBackend(t, w, Config{}).DropTemporary(ctx, func(uint32) bool { return true })
	if dropped := before - w.Catalog().Schemas.Len(); dropped != 2 || sqlState(err) != "22012" {
		t.Errorf("dropped %d schemas with error %v, want 2 and the error of the unique index", dropped, err)
	}
}

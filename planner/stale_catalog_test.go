package planner

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// TestStatementsSeeAcknowledgedSchemaChanges runs statements on a node that has not yet received a schema change from the
// oracle's update stream. Their answers must reflect the change, although they contact no partition that would reject the
// stale catalog.
func TestStatementsSeeAcknowledgedSchemaChanges(t *testing.T) {
	const (
		create = "CREATE TABLE fresh (id serial PRIMARY KEY)"
		drop   = "DROP TABLE old"
	)
	for _, c := range []struct{ change, before, query, want string }{
		{create, "", "SELECT count(*) FROM pg_class WHERE relname = 'fresh'", "1"},
		{drop, "", "SELECT count(*) FROM pg_class WHERE relname = 'old'", "0"},
		{drop, "BEGIN", "SELECT count(*) FROM information_schema.tables WHERE table_name = 'old'", "0"},
		{drop, "BEGIN ISOLATION LEVEL REPEATABLE READ", "SELECT count(*) FROM pg_tables WHERE tablename = 'old'", "0"},
		{drop, "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY", "SELECT count(*) FROM pg_tables WHERE tablename = 'old'", "0"},
		{create, "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY; SELECT FROM old", "SELECT count(*) FROM pg_class WHERE relname = 'fresh'", "1"},
		{"ALTER TABLE old ADD more int", "", "SELECT count(*) FROM information_schema.columns WHERE table_name = 'old'", "2"},
		{create, "", "SELECT to_regclass('fresh')::text", "fresh"},
		{drop, "", "SELECT (to_regclass('old') IS NULL)::int", "1"},
		{create, "", "SELECT 'fresh'::regclass::text", "fresh"},
		{create, "", "SELECT name::regclass::text FROM unnest(ARRAY['fresh']) name", "fresh"},
		{create, "", "SELECT pg_get_serial_sequence('fresh', 'id')", "public.fresh_id_seq"},
		{create, "", "SELECT nextval(name) FROM unnest(ARRAY['fresh_id_seq']) name", "1"},
		{create, "", "SELECT has_table_privilege('fresh', 'SELECT')::int", "1"},
		{create, "DROP TABLE IF EXISTS fresh", "SELECT count(*) FROM pg_class WHERE relname = 'fresh'", "0"},
		{drop, "CREATE TABLE IF NOT EXISTS old (id int)", "SELECT count(*) FROM pg_class WHERE relname = 'old'", "1"},
		{"CREATE INDEX made ON old (id)", "DROP INDEX IF EXISTS made", "SELECT count(*) FROM pg_class WHERE relname = 'made'", "0"},
		{"ALTER TABLE old ADD more int", "ALTER TABLE old DROP IF EXISTS more", "SELECT count(*) FROM information_schema.columns WHERE table_name = 'old'", "1"},
		{"DROP TYPE mood", "CREATE TYPE mood AS ENUM ('new')", "SELECT 'new'::mood::text", "new"},
		{"DROP TYPE mood", "CREATE DOMAIN mood AS int", "SELECT 1::mood", "1"},
		{"ALTER TYPE mood ADD VALUE 'new'", "", "SELECT 'new'::mood::text", "new"},
		{"ALTER TABLE old DROP CONSTRAINT positive", "ALTER TABLE old ADD CONSTRAINT positive CHECK (id > 1)", "SELECT 1", "1"},
		{"DROP TABLE old; CREATE VIEW old AS SELECT 1", "DROP VIEW old", "SELECT count(*) FROM pg_class WHERE relname = 'old'", "0"},
		{"ALTER TABLE old ADD more int", "", "INSERT INTO old VALUES (1, 2) RETURNING 1", "1"},
	} {
		bubble.Run(t, "", func(t *testing.T) {
			j := newJobs(t, "READ COMMITTED")
			changer, reader := j.connect(), j.connect()
			changer.do(t, "CREATE TABLE old (id int NOT NULL CONSTRAINT positive CHECK (id > 0)); CREATE TYPE mood AS ENUM ('old')")
			stale := j.world.Catalog()
			changer.do(t, c.change)
			j.world.SetNodeCatalog(stale)
			if c.before != "" {
				reader.do(t, c.before)
			}
			if got := reader.value(t, c.query); got != c.want {
				t.Errorf("after %q and %q, %s returns %s, want %s", c.change, c.before, c.query, got, c.want)
			}
		})
	}
}

// TestMoveToPartitionThatTheNodeHasNotSeen runs MOVE on a node whose catalog lacks the newest partition. The later
// executions use cached plans, which have no syntax tree.
func TestMoveToPartitionThatTheNodeHasNotSeen(t *testing.T) {
	bubble.Test(t, testMoveToPartitionThatTheNodeHasNotSeen)
}

func testMoveToPartitionThatTheNodeHasNotSeen(t *testing.T) {
	j := newJobs(t, "READ COMMITTED")
	c := j.connect()
	for _, id := range []string{"1", "1", "2", "3"} {
		c.do(t, "MOVE job WHERE id = "+id+" TO PARTITION 1")
		stale := *j.world.Catalog()
		stale.Partitions = stale.Partitions[:2]
		j.world.SetNodeCatalog(&stale)
		if got := c.do(t, "MOVE job WHERE id = "+id+" TO PARTITION 3"); !strings.Contains(got, "MOVE 1") {
			t.Errorf("moving row %s returns %q, want MOVE 1", id, got)
		}
	}
}

// TestStaleCatalogRejectsNothing runs statements that only the node's stale catalog would reject.
func TestStaleCatalogRejectsNothing(t *testing.T) {
	accepting := func(value string) (text string) {
		for _, p := range []string{"1", "2", "3"} {
			text += "ALTER PARTITION " + p + " SET (accepting = " + value + ");"
		}
		return text
	}
	for _, c := range []struct{ setup, change, statement string }{
		{accepting("false"), accepting("true"), "MOVE job WHERE true TO PARTITION 3"},
		{accepting("false"), accepting("true"), "INSERT INTO job VALUES (7, 0, 0)"},
		{"CREATE TABLE placed (id int PRIMARY KEY) WITH (placement = 'chosen');" + accepting("false"), accepting("true"), "INSERT INTO placed VALUES (1)"},
		{"", "CREATE TABLE fresh (id int)", "ANALYZE fresh"},
		{"", "CREATE TABLE fresh (id int)", "REINDEX TABLE fresh"},
	} {
		bubble.Run(t, c.statement, func(t *testing.T) {
			j := newJobs(t, "READ COMMITTED")
			changer := j.connect()
			changer.do(t, c.setup)
			stale := j.world.Catalog()
			changer.do(t, c.change)
			j.world.SetNodeCatalog(stale)
			j.connect().do(t, c.statement)
		})
	}
}

// TestStaleCatalogViolatesNoValidatedDomain writes on a node that has missed a new constraint of a domain and its validation.
func TestStaleCatalogViolatesNoValidatedDomain(t *testing.T) {
	const add = "ALTER DOMAIN d ADD CONSTRAINT c CHECK (VALUE > 0)"
	for _, changes := range [][]string{{add}, {add + " NOT VALID", "ALTER DOMAIN d VALIDATE CONSTRAINT c"}} {
		for _, write := range []string{"INSERT INTO t VALUES (2, 0)", "UPDATE t SET v = v - 1", "BEGIN; INSERT INTO t VALUES (2, 0); COMMIT"} {
			bubble.Run(t, write, func(t *testing.T) {
				j := newJobs(t, "READ COMMITTED")
				changer := j.connect()
				changer.do(t, "CREATE DOMAIN d AS int; CREATE TABLE t (id int PRIMARY KEY, v d); INSERT INTO t VALUES (1, 1)")
				stale := j.world.UnfencedCatalog()
				for _, change := range changes {
					changer.do(t, change)
				}
				j.world.SetNodeCatalog(stale)
				err := j.connect().query(t.Context(), write)
				if got := changer.value(t, "SELECT count(*) FROM t WHERE v <= 0"); err == nil || got != "0" {
					t.Errorf("after %q, the write returns %v and leaves %s violations, want an error and none", changes, err, got)
				}
			})
		}
	}
}

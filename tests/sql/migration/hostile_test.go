//go:build integration

package migration

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// testHostileCode migrates a schema whose code fails if it gets a superuser's privileges in either database.
func testHostileCode(t *testing.T, p pair) {
	run := p.follow("--skip", "CAST *")
	p.source.as("app", `INSERT INTO doc VALUES (4, 4); UPDATE doc SET n = 20 WHERE id = 2; DELETE FROM doc WHERE id = 3;
		UPDATE doc SET id = 10 WHERE id = 1; UPDATE only_key SET id = id; UPDATE keyless SET n = 2`)
	impostor, err := pgx.Connect(harness.StepContext(t), p.source.url("app")+"&application_name=ssmr_migration")
	if err != nil {
		t.Fatal(err)
	}
	defer impostor.Close(context.Background())
	contains(t, p.Run(1, "cutover", "--yes", "--fail-back"), "applies the subscription's changes as a superuser", "--trust-owners")
	contains(t, p.Run(0, "cutover", "--yes", "--fail-back", "--trust-owners"), "4 tables with 6 rows")
	p.expectExit(run, 0)
	if impostor.Ping(harness.StepContext(t)) == nil {
		t.Error("a session with the migration's application_name survived the cutover")
	}
	p.Run(0, "finish", "--yes")
	p.target.as("app", "CREATE SCHEMA ssmr_migration; CREATE TABLE ssmr_migration.state ()")
	contains(t, p.Run(1, "abort"), "does not belong to a superuser")
}

func testRoleConflict(t *testing.T, p pair) {
	p.source.run("CREATE ROLE admin; CREATE USER clerk IN ROLE admin")
	defer p.source.run("DROP ROLE clerk, admin")
	p.target.run("CREATE ROLE admin SUPERUSER")
	contains(t, p.Run(1, "run"), "error: NAME CONFLICT of role admin", "Only the target's role has SUPERUSER.")
	p.target.expect("postgres", "SELECT to_regrole('clerk')", "")
	p.Run(0, "check", "--skip", "NAME CONFLICT of role admin")
}

// untrustedSchema has tables of a superuser that use the code of app. The function fails as a superuser in a migration.
const untrustedSchema = `SET ROLE app;
	CREATE FUNCTION probe(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN
		IF current_setting('application_name') = 'ssmr_migration' AND current_user <> 'app' THEN RAISE 'running as %', current_user; END IF;
		RETURN $1; END $$;
	CREATE DOMAIN theirs AS int; CREATE TYPE size AS ENUM ('s'); CREATE VIEW shown AS SELECT probe(1);
	CREATE TABLE harmless_parent (id int PRIMARY KEY CHECK (probe(id) > 0));
	RESET ROLE;
	CREATE DOMAIN ours AS int CHECK (probe(VALUE) > 0); CREATE TYPE pair AS (n ours);
	CREATE FUNCTION wrapper(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN public.probe($1); END';
	CREATE TABLE by_index (id int PRIMARY KEY); CREATE INDEX ON by_index (probe(id)); INSERT INTO by_index VALUES (1);
	CREATE TABLE by_default (id int PRIMARY KEY DEFAULT probe(1));
	CREATE TABLE by_check (id int PRIMARY KEY CHECK (probe(id) > 0)); INSERT INTO by_check VALUES (1);
	CREATE TABLE by_generated (id int PRIMARY KEY, n int GENERATED ALWAYS AS (probe(id)) STORED);
	CREATE TABLE by_domain (id int PRIMARY KEY, list theirs[]);
	CREATE TABLE by_field (id int PRIMARY KEY, p pair);
	CREATE MATERIALIZED VIEW by_view AS TABLE shown;
	CREATE TABLE wrapped (id int PRIMARY KEY CHECK (wrapper(id) > 0)); INSERT INTO wrapped VALUES (1);
	CREATE TABLE harmless (id int PRIMARY KEY REFERENCES harmless_parent, size size)`

func testUntrustedCode(t *testing.T, p pair) {
	out := p.Run(1, "run")
	for _, place := range []string{"index", "default", "check", "generated", "domain", "field", "view"} {
		contains(t, out, "error: UNTRUSTED CODE in public.by_"+place)
	}
	contains(t, out, "error: TABLE public.by_field: ssmr cannot read the values", "found 8 errors")
	run := p.follow("--skip", "UNTRUSTED CODE *", "--skip", "TABLE public.by_field")
	p.Run(0, "cutover", "--yes")
	p.expectExit(run, 0)
}

// lockOutSchema stops a migration while it builds the indexes, until the role go_on exists. The function needs the
// privileges of pg_database_owner.
const lockOutSchema = `REVOKE ALL ON SCHEMA public FROM PUBLIC;
	CREATE TABLE secret (id int PRIMARY KEY); INSERT INTO secret VALUES (1), (2); GRANT SELECT ON secret TO pg_database_owner;
	CREATE FUNCTION private() RETURNS int LANGUAGE sql AS 'SELECT 1';
	REVOKE ALL ON FUNCTION private FROM PUBLIC; GRANT ALL ON FUNCTION private TO pg_database_owner;
	SET ROLE app;
	CREATE MATERIALIZED VIEW visible AS SELECT count(*), pg_has_role('pg_database_owner', 'USAGE') FROM secret;
	CREATE FUNCTION gate(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN
		PERFORM public.private(), (SELECT count(*) FROM public.secret);
		IF current_setting('application_name') = 'ssmr_migration' AND to_regrole('go_on') IS NULL THEN RAISE 'not yet'; END IF;
		RETURN $1; END $$;
	CREATE TABLE item (id int PRIMARY KEY); CREATE INDEX ON item (gate(id)); INSERT INTO item VALUES (1)`

func testLockOut(t *testing.T, p pair) {
	p.target.run("CREATE USER early")
	early, err := pgx.Connect(harness.StepContext(t), p.target.url("early"))
	if err != nil {
		t.Fatal(err)
	}
	defer early.Close(context.Background())
	contains(t, p.Run(1, "run"), "not yet")
	if early.Ping(harness.StepContext(t)) == nil {
		t.Error("an ordinary role's session survived the start of the migration")
	}
	db{t, p.target.address, "postgres"}.try("app", "GRANT CONNECT ON DATABASE "+p.target.name+" TO app")
	roles := []string{"app", "ann", "early"}
	for _, role := range roles {
		out, _ := p.target.try(role, "SELECT 1")
		contains(t, out, "permission denied for database")
	}
	p.target.run("CREATE ROLE go_on")
	run := p.follow()
	for _, role := range roles {
		p.target.expect(role, "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = current_database()", "app")
	}
	p.target.expect("app", "TABLE visible", "2|t")
	const privileges = `SELECT nspacl, relacl, proacl FROM pg_namespace, pg_class, pg_proc WHERE nspname = 'public' AND relname = 'secret' AND proname = 'private'`
	p.target.expect("postgres", privileges, p.source.run(privileges))
	p.Run(0, "cutover", "--yes")
	p.expectExit(run, 0)
}

//go:build integration

package migration

import "testing"

// stateGuardSchema has a role with the most privileges short of a superuser's. It is also a member of the database's owner.
const stateGuardSchema = smallSchema + `; CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM item; RESET ROLE;
	SELECT 'CREATE USER eve BYPASSRLS CREATEROLE IN ROLE pg_write_all_data, pg_read_all_data, app' WHERE to_regrole('eve') IS NULL \gexec`

// dropEve removes the role of stateGuardSchema, which would be a name conflict in later tests.
func dropEve(p pair) {
	for _, d := range []db{p.source, p.target} {
		d.run("SET default_transaction_read_only = off;\nDROP OWNED BY eve; DROP ROLE eve")
	}
}

// expectGuarded tries to change the state as the role eve.
func expectGuarded(t *testing.T, p pair) {
	t.Helper()
	const guard = "only a superuser can change the state"
	for _, attack := range []struct{ sql, want string }{
		{"UPDATE ssmr_migration.state SET reopen_source = 'ALTER ROLE eve SUPERUSER'", guard},
		{"UPDATE ssmr_migration.objects SET sql = 'ALTER ROLE eve SUPERUSER'", guard},
		{"INSERT INTO ssmr_migration.objects VALUES (0, '', 'following', 'ALTER ROLE eve SUPERUSER')", guard},
		{"INSERT INTO ssmr_migration.copies VALUES ('public.item', 1) ON CONFLICT (name) DO UPDATE SET lsn = 1", guard},
		{"COPY ssmr_migration.copies FROM STDIN;\nother\t1\n\\.", guard},
		{"WITH gone AS (DELETE FROM ssmr_migration.copies RETURNING 1) SELECT count(*) FROM gone", guard},
		{"MERGE INTO ssmr_migration.state USING (SELECT 1) s (n) ON version = n WHEN MATCHED THEN UPDATE SET step = 0", guard},
		{"BEGIN; CREATE VIEW window_in AS TABLE ssmr_migration.state; UPDATE window_in SET step = 0", guard},
		{`BEGIN; CREATE FUNCTION yes(name, name) RETURNS boolean LANGUAGE sql AS 'SELECT true';
			CREATE OPERATOR = (LEFTARG = name, RIGHTARG = name, FUNCTION = yes); SET search_path = public, pg_catalog;
			UPDATE ssmr_migration.state SET step = 0`, guard},
		{"TRUNCATE ssmr_migration.copies", "permission denied"},
		{"CREATE OR REPLACE TRIGGER guard AFTER TRUNCATE ON ssmr_migration.state EXECUTE FUNCTION ssmr_migration.guard()", "permission denied"},
		{"CREATE TABLE ssmr_migration.extra ()", "permission denied"},
		{"CREATE TABLE heir () INHERITS (ssmr_migration.objects)", "must be owner"},
		{"ALTER TABLE ssmr_migration.state DISABLE TRIGGER guard", "must be owner"},
		{"DROP FUNCTION ssmr_migration.guard CASCADE", "must be owner"},
		{"ALTER SCHEMA ssmr_migration RENAME TO aside", "must be owner"},
		{"DROP SCHEMA ssmr_migration CASCADE", "must be owner"},
		{"GRANT postgres TO eve", "superuser"},
	} {
		out, err := p.target.try("eve", attack.sql)
		if err == nil {
			t.Fatalf("an ordinary role could run %s", attack.sql)
		}
		contains(t, out, attack.want)
	}
	// The setting can be among those that are migrated.
	out, _ := p.target.try("postgres", "SET session_replication_role = replica; SET ROLE eve; UPDATE ssmr_migration.state SET step = 0")
	contains(t, out, guard)
}

const generousDefaults = "ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO PUBLIC; ALTER DEFAULT PRIVILEGES GRANT ALL ON SCHEMAS TO PUBLIC"

func testStateGuard(t *testing.T, p pair) {
	defer dropEve(p)
	p.target.run(generousDefaults)
	run := p.follow()
	expectGuarded(t, p)
	p.Run(0, "cutover", "--yes", "--fail-back", "--trust-owners")
	p.expectExit(run, 0)
	expectGuarded(t, p)
	p.Run(0, "failback", "--yes", "--accept", "*ACL *") // only the target has the generous defaults
}

// testOldState removes the guard, which earlier releases did not create, and changes the state before it returns.
func testOldState(t *testing.T, p pair) {
	defer dropEve(p)
	const unguard = "DROP FUNCTION ssmr_migration.guard CASCADE; GRANT ALL ON ALL TABLES IN SCHEMA ssmr_migration TO PUBLIC"
	const warning = "until now, members of pg_write_all_data could change"
	p.follow().Kill()
	p.target.run(unguard)
	p.target.as("eve", `CREATE FUNCTION edit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
		CREATE TRIGGER edit BEFORE UPDATE ON ssmr_migration.state FOR EACH ROW EXECUTE FUNCTION edit()`)
	contains(t, p.Run(1, "run"), "trigger edit in the schema ssmr_migration")
	p.target.run("DROP FUNCTION edit CASCADE")
	run := p.follow()
	expectGuarded(t, p)
	p.Run(0, "cutover", "--yes", "--fail-back", "--trust-owners")
	p.expectExit(run, 0, warning)

	const escalate = "' ALTER ROLE eve SUPERUSER;'"
	reopening := p.target.run("SELECT quote_literal(reopen_source) FROM ssmr_migration.state")
	p.target.run(unguard)
	p.target.as("eve", "UPDATE ssmr_migration.state SET reopen_source = reopen_source || "+escalate+
		"; UPDATE ssmr_migration.objects SET sql = sql || "+escalate+" WHERE phase = 'following'")
	contains(t, p.Run(1, "salvage", "--output", t.TempDir()+"/unsent"), warning, "reopen_source has been changed")
	contains(t, p.Run(1, "failback", "--yes"), "reopen_source has been changed")
	p.target.run("UPDATE ssmr_migration.state SET reopen_source = " + reopening)
	p.source.run("SET default_transaction_read_only = off;\nCOMMENT ON SUBSCRIPTION ssmr_migration IS " + escalate)
	contains(t, p.Run(1, "failback", "--yes", "--without-target"), "the comment on subscription ssmr_migration has been changed")
	p.Run(0, "failback", "--yes")
	p.source.expect("postgres", "SELECT rolsuper FROM pg_roles WHERE rolname = 'eve'", "f")
}

func testPlantedState(t *testing.T, p pair) {
	p.target.run("CREATE ROLE planter; CREATE SCHEMA ssmr_migration AUTHORIZATION planter")
	contains(t, p.Run(1, "check"), "the schema ssmr_migration of the target does not belong to a superuser")
	p.target.run("ALTER SCHEMA ssmr_migration OWNER TO postgres")
	contains(t, p.Run(1, "run"), "holds no migration")
	p.target.run("GRANT ALL ON SCHEMA ssmr_migration TO planter; SET ROLE planter; CREATE TABLE ssmr_migration.state ()")
	contains(t, p.Run(1, "run"), "relation state in the schema ssmr_migration of the target does not belong to a superuser")
}

func testReservedSchema(t *testing.T, p pair) {
	p.source.run("CREATE SCHEMA ssmr_migration; CREATE TABLE ssmr_migration.kept (id int PRIMARY KEY)")
	contains(t, p.Run(1, "check"), "error: SCHEMA ssmr_migration: ", "found 1 error")
	contains(t, p.Run(0, "check", "--skip", "SCHEMA ssmr_migration"), "skipping SCHEMA ssmr_migration")
}

//go:build integration

package migration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// recreate replaces the database with an empty one that has the given options.
func (d db) recreate(options string) {
	db{d.t, d.address, "postgres"}.run(fmt.Sprintf("DROP DATABASE %[1]s WITH (FORCE); CREATE DATABASE %[1]s TEMPLATE template0 %[2]s", d.name, options))
}

func testCollation(t *testing.T, p pair) {
	const icu = "LOCALE_PROVIDER icu ICU_LOCALE 'en-US'"
	p.source.recreate(icu)
	p.source.run("CREATE TABLE person (name text PRIMARY KEY); INSERT INTO person VALUES ('adams'), ('Baker'), ('Dean'), ('de Vries'), ('Émile'), ('Young')")
	for options, name := range map[string]string{"": "C", "LOCALE 'en_US.UTF-8'": "en_US (libc)", "LOCALE_PROVIDER icu ICU_LOCALE 'sv'": "sv (icu)"} {
		p.target.recreate(options)
		contains(t, p.Run(1, "run"), "error: COLLATION of the database: the target's is "+name+", but the source's is en-US (icu)", icu)
		p.source.expectNoReplication()
	}
	contains(t, p.Run(0, "check", "--skip", "COLLATION of the database"), "skipping COLLATION of the database")
	p.target.recreate(icu)
	p.follow()
	const ordered = "SELECT name FROM person WHERE name < 'n' ORDER BY name"
	p.target.expect("postgres", ordered, p.source.run(ordered))
}

func testCaseRules(t *testing.T, p pair) {
	const subject = "LC_CTYPE of the database"
	p.source.recreate("LOCALE_PROVIDER icu ICU_LOCALE 'tr'")
	contains(t, p.Run(1, "check"), "error: "+subject+": the source has the letters of Turkish")
	p.source.recreate("LOCALE 'C'")
	p.source.run("CREATE TABLE person (id int PRIMARY KEY, name text); INSERT INTO person VALUES (1, 'Émile'), (2, 'émile')")
	contains(t, p.Run(1, "run"), "error: "+subject+": the source has the letters of ASCII", "LC_CTYPE 'C'", "found 1 error")
	p.source.expectNoReplication()

	// The remedy keeps the results.
	p.source.run("CREATE UNIQUE INDEX ON person (lower(name))")
	p.target.recreate("LC_CTYPE 'C'")
	p.follow()
	const query = "SELECT upper(name), lower(name), initcap(name), name ILIKE 'é%', name ~ '^[[:alpha:]]+$' FROM person ORDER BY id"
	p.target.expect("postgres", query, p.source.run(query))
}

const privilegedSchema = partitionedSchema + smallSchema + `; CREATE SCHEMA inside; CREATE VIEW inside.items AS TABLE item;
	CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM item; CREATE DOMAIN amount AS int; GRANT SELECT ON item TO ann;
	CREATE FUNCTION open() RETURNS int LANGUAGE sql RETURN 1; CREATE PROCEDURE secret() LANGUAGE sql AS ''; REVOKE ALL ON ROUTINE secret FROM PUBLIC;
	RESET ROLE; ALTER DEFAULT PRIVILEGES GRANT UPDATE ON SEQUENCES TO ann; ALTER DEFAULT PRIVILEGES REVOKE DELETE ON TABLES FROM postgres`

// objectPrivileges lists the privileges on the objects of privilegedSchema.
const objectPrivileges = `SELECT format('%s %s %s %s', name, grantee::regrole, privilege_type, is_grantable) COLLATE "C" FROM (
	SELECT relnamespace, relname, coalesce(relacl, acldefault(CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char", relowner)) FROM pg_class
		WHERE relkind NOT IN ('i', 'I')
	UNION ALL SELECT pronamespace, proname, coalesce(proacl, acldefault('f', proowner)) FROM pg_proc
	UNION ALL SELECT typnamespace, typname, coalesce(typacl, acldefault('T', typowner)) FROM pg_type WHERE typtype IN ('d', 'e')
	UNION ALL SELECT oid, nspname, coalesce(nspacl, acldefault('n', nspowner)) FROM pg_namespace
) objects (space, name, acl), aclexplode(acl) WHERE space::regnamespace::text IN ('public', 'inside') ORDER BY 1`

// testDefaultPrivileges checks that the default privileges of neither database change those of a migrated object.
func testDefaultPrivileges(t *testing.T, p pair) {
	const alter = "ALTER DEFAULT PRIVILEGES "
	for _, change := range []string{"GRANT ALL ON TABLES TO PUBLIC", "GRANT USAGE ON SEQUENCES TO pg_monitor WITH GRANT OPTION",
		"GRANT ALL ON SCHEMAS TO PUBLIC", "REVOKE ALL ON FUNCTIONS FROM PUBLIC", "REVOKE ALL ON TYPES FROM PUBLIC",
		"IN SCHEMA public GRANT EXECUTE ON FUNCTIONS TO pg_monitor"} {
		p.target.run(alter + change)
	}
	p.follow()
	p.source.as("app", "BEGIN;"+newPartition+"CREATE SEQUENCE future_number OWNED BY future.n; INSERT INTO event VALUES (21); COMMIT")
	p.target.await("SELECT count(*) FROM future", "1")
	p.Run(0, "cutover", "--yes", "--fail-back", "--trust-owners")
	p.target.expect("postgres", objectPrivileges, p.source.run(objectPrivileges))

	// The default privileges of both databases apply to later objects.
	const later = "CREATE SEQUENCE inside.later; CREATE FUNCTION later() RETURNS int LANGUAGE sql RETURN 1;"
	p.target.expect("postgres", later+`SELECT has_sequence_privilege('ann', 'inside.later', 'UPDATE'),
		has_sequence_privilege('pg_monitor', 'inside.later', 'USAGE WITH GRANT OPTION'),
		has_function_privilege('ann', 'later()', 'EXECUTE'), has_function_privilege('pg_monitor', 'later()', 'EXECUTE')`, "t|t|f|t")
	// The same statements give other privileges in PostgreSQL, which the way back must notice.
	p.source.run("SET default_transaction_read_only = off;" + later)
	contains(t, p.Run(1, "failback", "--yes", "--accept", "DEFAULT ACL *"), "error: ACL inside.SEQUENCE later", "error: ACL public.FUNCTION later()", "in 2 objects")
}

const laterSchema = smallSchema + `; CREATE TABLE note (id int PRIMARY KEY, item int, kind varchar(9) CHECK (kind IN ('a', 'b')));
	CREATE INDEX by_item ON note (item); CREATE VIEW small AS SELECT * FROM item WHERE n IN (1, 2); GRANT SELECT ON note TO readers;
	CREATE FUNCTION half(int) RETURNS int LANGUAGE sql RETURN $1 / 2; CREATE MATERIALIZED VIEW old AS SELECT 1 n;
	CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'`

// laterChanges maps the name of an object to a change of it that the subscription does not carry.
var laterChanges = [][2]string{
	{"INDEX public.one_n on public.item", "CREATE UNIQUE INDEX one_n ON item (n)"},
	{"INDEX public.by_item on public.note", "DROP INDEX by_item"},
	{"TABLE public.item", "ALTER TABLE item ALTER n SET DEFAULT 3"},
	{"TABLE public.note", "ALTER TABLE note ADD CONSTRAINT positive CHECK (id > 0)"},
	{"FK CONSTRAINT public.note about", "ALTER TABLE note ADD CONSTRAINT about FOREIGN KEY (item) REFERENCES item"},
	{"FUNCTION public.fee()", "CREATE FUNCTION fee() RETURNS int LANGUAGE sql RETURN 5"},
	{"FUNCTION public.half(integer)", "CREATE OR REPLACE FUNCTION half(int) RETURNS int LANGUAGE sql RETURN $1 / 3"},
	{"ROW SECURITY public.item", "ALTER TABLE item ENABLE ROW LEVEL SECURITY"},
	{"POLICY public.item few", "CREATE POLICY few ON item USING (n < 5)"},
	{"TRIGGER public.note kept", "CREATE TRIGGER kept BEFORE INSERT ON note FOR EACH ROW EXECUTE FUNCTION keep()"},
	{"VIEW public.large", "CREATE VIEW large AS SELECT id FROM item WHERE n > 9"},
	{"MATERIALIZED VIEW public.total", "CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM item"},
	{"MATERIALIZED VIEW public.old", "DROP MATERIALIZED VIEW old"},
	{"SEQUENCE public.ticket", "CREATE SEQUENCE ticket"},
	{"TYPE public.size", "ALTER TYPE size ADD VALUE 'm'"},
	{"ACL public.TABLE note", "REVOKE SELECT ON note FROM readers"},
	{"COMMENT public.TABLE item", "COMMENT ON TABLE item IS 'for sale'"},
	{"ROLE later_clerk", "RESET ROLE; CREATE ROLE later_clerk LOGIN"},
	{"MEMBERSHIP of later_clerk in readers", "GRANT readers TO later_clerk"},
	{"SETTING work_mem of all roles in the database", "ALTER DATABASE later_objects SET work_mem = '9MB'"},
	{"DATABASE PRIVILEGE TEMPORARY of PUBLIC", "REVOKE TEMPORARY ON DATABASE later_objects FROM PUBLIC"},
}

// testLaterObjects changes each kind of object after the cutover.
func testLaterObjects(t *testing.T, p pair) {
	p.follow()
	p.Run(0, "cutover", "--yes", "--fail-back", "--trust-owners")
	script := "SET default_transaction_read_only = off; SET ROLE app;"
	var errors []string
	for _, change := range laterChanges {
		errors = append(errors, "error: "+change[0]+": ")
		script += change[1] + ";"
	}
	p.target.run(script + "ALTER TABLE note SET (placement = 'hash'); INSERT INTO item (n) VALUES (4); SELECT nextval('ticket')")
	out := p.Run(1, "failback", "--yes")
	contains(t, out, append(errors, fmt.Sprintf("in %d objects", len(errors)), "In ssmr: n integer DEFAULT 3", "the fail-back did not happen")...)
	if strings.Contains(out, "closed the target") {
		t.Errorf("the writers were stopped although the schemas differ:\n%s", out)
	}

	// A similar change is not enough.
	p.source.run(strings.Replace(script, "n < 5", "n < 6", 1))
	contains(t, p.Run(1, "failback", "--yes"), "error: POLICY public.item few: its definition differs", "in 1 object\n")
	contains(t, p.Run(0, "failback", "--yes", "--accept", "POLICY *"), "accepting the difference in POLICY public.item few")
	p.source.expect("app", "SELECT n, nextval('ticket') FROM total", "3|2")
	p.target.expect("postgres", "SELECT count(*) FROM pg_database WHERE datname LIKE '%scratch%'", "0")
}

// testLeftoverRoles changes the source's roles between an aborted migration and the next one.
func testLeftoverRoles(t *testing.T, p pair) {
	p.source.run(`CREATE USER gone IN ROLE pg_read_all_data; CREATE USER rotated PASSWORD 'old'; CREATE USER expired; CREATE USER tuned;
		CREATE USER unchanged`)
	run := p.follow()
	p.Run(0, "abort")
	run.Kill()
	p.source.run(`DROP ROLE gone; ALTER ROLE rotated PASSWORD 'new'; ALTER ROLE expired VALID UNTIL '2020-01-01';
		ALTER ROLE tuned SET TimeZone = 'Asia/Tokyo'`)
	p.target.recreate("")
	contains(t, p.Run(1, "run"), "error: OUTDATED ROLE gone", "error: OUTDATED ROLE rotated", "error: OUTDATED ROLE expired",
		"error: OUTDATED ROLE tuned", "found 4 errors")
	p.target.run("DROP ROLE gone, rotated, expired, tuned")
	p.follow()
	p.Run(0, "cutover", "--yes")
	const secret = "SELECT rolpassword FROM pg_authid WHERE rolname = 'rotated'"
	p.target.expect("postgres", secret, p.source.run(secret))
	p.target.expect("postgres", "SELECT count(*) FROM pg_shdescription WHERE description LIKE '%migration%'", "0")
}

// testRoleChanges changes the source's roles after they have been copied.
func testRoleChanges(t *testing.T, p pair) {
	p.source.run("CREATE USER leaver IN ROLE readers")
	p.follow()
	const change = `REVOKE readers FROM leaver; ALTER ROLE leaver NOLOGIN; CREATE ROLE newcomer;
		ALTER DATABASE role_changes SET TimeZone = 'Asia/Tokyo'; REVOKE CONNECT ON DATABASE role_changes FROM PUBLIC;`
	p.source.run(change + "ALTER ROLE leaver PASSWORD 'rotated'")
	session := p.source.connect("app")
	contains(t, p.Run(1, "cutover", "--yes"), "error: MEMBERSHIP of leaver in readers: it has changed in PostgreSQL", "error: ROLE leaver", "error: ROLE newcomer",
		"error: PASSWORD of leaver", "error: SETTING timezone of all roles in the database", "error: DATABASE PRIVILEGE CONNECT of PUBLIC", "in 6 objects")
	harness.MustExec(t, session, "DELETE FROM item")
	p.target.run(change)
	contains(t, p.Run(0, "cutover", "--yes", "--accept", "PASSWORD of leaver"), "accepting the difference in PASSWORD of leaver")
}

func testSubscribedSource(t *testing.T, p pair) {
	p.source.run("CREATE SUBSCRIPTION feed CONNECTION 'host=127.0.0.1 port=1' PUBLICATION feed WITH (connect = false); ALTER SUBSCRIPTION feed ENABLE")
	p.follow()
	contains(t, p.Run(1, "cutover", "--yes"), "ALTER SUBSCRIPTION feed DISABLE")
	p.source.run("ALTER SUBSCRIPTION feed DISABLE")
	p.Run(0, "cutover", "--yes")
}

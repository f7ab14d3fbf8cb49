//go:build integration

package migration

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// password is in every connection string. The servers do not ask for it.
const password = "correct-horse"

const following = "following the source's changes"

// db is a database on one server.
type db struct {
	t             *testing.T
	address, name string
}

func (d db) url(user string) string {
	return fmt.Sprintf("postgres://%s:%s@%s/%s?sslmode=disable", user, password, d.address, d.name)
}

// try runs a script with psql, and returns its output.
func (d db) try(user, script string) (string, error) {
	cmd := exec.CommandContext(harness.StepContext(d.t), "psql", "-XAtq", "-v", "ON_ERROR_STOP=1", d.url(user))
	cmd.Stdin = strings.NewReader(script)
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// as is like try, but the script must succeed.
func (d db) as(user, script string) string {
	d.t.Helper()
	out, err := d.try(user, script)
	if err != nil {
		d.t.Fatalf("%s\n%v: %s", script, err, out)
	}
	return out
}

func (d db) run(script string) string {
	d.t.Helper()
	return d.as("postgres", script)
}

func (d db) expect(user, script, want string) {
	d.t.Helper()
	if got := d.as(user, script); got != want {
		d.t.Errorf("%s returned %q, want %q", script, got, want)
	}
}

// connect opens a session, which is closed when the test ends.
func (d db) connect(user string) *pgx.Conn {
	d.t.Helper()
	conn, err := pgx.Connect(harness.StepContext(d.t), d.url(user))
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func (d db) await(query, want string) {
	d.t.Helper()
	poll.Equal(d.t, query, want, func() (string, error) { return d.try("postgres", query) })
}

// expectClosed checks that neither the owner nor a superuser can write.
func (d db) expectClosed() {
	d.t.Helper()
	out, _ := d.try("app", "SELECT 1")
	contains(d.t, out, "permission denied for database")
	out, _ = d.try("postgres", "CREATE TABLE late ()")
	contains(d.t, out, "read-only transaction")
}

// expectRejected checks that a closed database rejects the writes of a superuser that overrides its default.
func (d db) expectRejected(writes ...string) {
	d.t.Helper()
	for _, sql := range writes {
		for _, role := range []string{"origin", "replica"} {
			out, _ := d.try("postgres", "SET session_replication_role = "+role+"; BEGIN READ WRITE; "+sql)
			contains(d.t, out, "a migration has closed this database")
		}
	}
}

// expectNoReplication checks that a PostgreSQL database has no slot, publication or subscription.
func (d db) expectNoReplication() {
	d.t.Helper()
	d.expect("postgres", `SELECT slot_name FROM pg_replication_slots WHERE database = current_database() UNION ALL SELECT pubname FROM pg_publication
		UNION ALL SELECT subname FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database()`, "")
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in\n%s", part, text)
		}
	}
	if strings.Contains(text, password) {
		t.Errorf("the password is in\n%s", text)
	}
}

// pair is a source and an empty target.
type pair struct {
	harness.Migration
	t              *testing.T
	source, target db
}

func newPair(t *testing.T, source, target, schema string) pair {
	name := strings.ToLower(filepath.Base(t.Name()))
	db{t, source, "postgres"}.run("CREATE DATABASE " + name + " OWNER app")
	db{t, target, "postgres"}.run("CREATE DATABASE " + name)
	p := pair{t: t, source: db{t, source, name}, target: db{t, target, name}}
	p.Migration = harness.Migration{T: t, Source: p.source.url("postgres"), Target: p.target.url("postgres")}
	p.source.run(schema)
	return p
}

// follow starts "migrate run", and waits until it follows the source.
func (p pair) follow(args ...string) *harness.Node {
	p.t.Helper()
	run := p.Start(append([]string{"run"}, args...)...)
	run.WaitLog(following)
	return run
}

func (p pair) expectExit(n *harness.Node, code int, parts ...string) {
	p.t.Helper()
	if got := n.WaitExit(time.Minute); got != code {
		p.t.Errorf("%s exited with %d, want %d:\n%s", n.Name, got, code, n.Log(100))
	}
	contains(p.t, n.Log(100), parts...)
}

// expectEqualRows compares the tables of testdata/schema.sql without the checksums of the command.
func (p pair) expectEqualRows() {
	p.t.Helper()
	for _, table := range []string{"author", "post", `"Odd Schema"."All ""Types"""`, "tag", "audit", "by_index", "scratch", "booking", "post_count",
		"reading", "reading_old", "reading_new_0", "reading_new_1", "alarm", "job", "job_mail", "animal", "bird", "parrot", "pet_parrot"} {
		query := fmt.Sprintf(`SELECT t::text FROM %s t ORDER BY t::text COLLATE "C"`, table)
		if source, target := p.source.run(query), p.target.run(query); source != target || source == "" {
			p.t.Errorf("%s is empty or differs:\n%.500s\nin the source, and in the target:\n%.500s", table, source, target)
		}
	}
}

const (
	schema      = `\i testdata/schema.sql`
	changes     = `\i testdata/changes.sql`
	smallSchema = `SET ROLE app; CREATE TYPE size AS ENUM ('s'); CREATE TABLE item (id serial PRIMARY KEY, n int, size size); INSERT INTO item (n) VALUES (1), (2)`
)

func TestMigrate(t *testing.T) {
	postgres := harness.StartLogicalPostgres(t)
	cluster := harness.Start(t, 3)
	db{t, postgres.Address, "postgres"}.run(`CREATE ROLE app LOGIN PASSWORD 'app'; CREATE ROLE readers; CREATE ROLE ann LOGIN IN ROLE readers;
		ALTER ROLE ann SET search_path = 'Odd Schema', public`)
	for _, test := range []struct {
		name, schema string
		run          func(*testing.T, pair)
	}{
		{"findings", "", testCheck},
		{"routine_bodies", "", testRoutineBodies},
		{"identity_advice", "", testIdentityAdvice},
		{"encoding", "", testEncoding},
		{"collations", "", testCollation},
		{"case_rules", "", testCaseRules},
		{"default_privileges", privilegedSchema, testDefaultPrivileges},
		{"skip", smallSchema, testSkip},
		{"features", schema, testFeatures},
		{"changes_one_by_one", schema, testChangesOneByOne},
		{"snapshots", smallSchema, testSnapshots},
		{"schema_change", smallSchema, testSchemaChange},
		{"skip_partitions", partitionedSchema, testSkipPartitions},
		{"partition_change", partitionedSchema, testPartitionChange},
		{"partitions_during_copy", partitionedSchema, testPartitionsDuringCopy},
		{"partition_fail_back", partitionedSchema, testPartitionFailBack},
		{"subscribed_source", smallSchema, testSubscribedSource},
		{"failed_cutover", smallSchema, testFailedCutover},
		{"killed_cutover", smallSchema, testKilledCutover},
		{"fail_back", schema, testFailBack},
		{"repaired_fail_back", smallSchema, testRepairedFailBack},
		{"later_objects", laterSchema, testLaterObjects},
		{"lost_slot", smallSchema, testLostSlot},
		{"hostile_code", `\i testdata/hostile.sql`, testHostileCode},
		{"untrusted_code", untrustedSchema, testUntrustedCode},
		{"state_guard", stateGuardSchema, testStateGuard},
		{"old_state", stateGuardSchema, testOldState},
		{"planted_state", smallSchema, testPlantedState},
		{"forced_row_security", forcedSchema, testForcedRowSecurityIn15},
		{"domain_in_composite", "", testDomainInComposite},
		{"reserved_schema", smallSchema, testReservedSchema},
		{"lock_out", lockOutSchema, testLockOut},
		{"role_conflict", smallSchema, testRoleConflict},
		{"role_changes", smallSchema, testRoleChanges},
		{"leftover_roles", smallSchema, testLeftoverRoles},
		{"ordinary_role", smallSchema, testOrdinaryRole},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, newPair(t, postgres.Address, cluster.Nodes[1].SQL, test.schema)) })
	}
	logs := []string{postgres.LogFile()}
	for _, n := range cluster.Nodes {
		logs = append(logs, n.LogFile())
	}
	for _, name := range logs {
		if log, err := os.ReadFile(name); err != nil || bytes.Contains(log, []byte(password)) || bytes.Contains(log, []byte("SCRAM-SHA-256$")) {
			t.Errorf("%s contains a password, or cannot be read: %v", name, err)
		}
	}
}

func testCheck(t *testing.T, p pair) {
	p.source.run(`CREATE TABLE price (id int PRIMARY KEY, amount money); CREATE INDEX ON price (amount);
		CREATE TABLE keyless (n int); CREATE UNLOGGED TABLE cache (id int PRIMARY KEY);
		CREATE TABLE huge (id int PRIMARY KEY, body text); INSERT INTO huge VALUES (1, repeat('x', 9000000));
		CREATE TABLE fine (id int PRIMARY KEY); INSERT INTO fine VALUES (1); SELECT lo_create(0);
		CREATE TRIGGER always BEFORE UPDATE ON keyless FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
		ALTER TABLE keyless ENABLE ALWAYS TRIGGER always`)
	// A wrapper records the arguments of pg_dump.
	dir := t.TempDir()
	pgDump, err := exec.LookPath("pg_dump")
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "pg_dump"), fmt.Appendf(nil, "#!/bin/sh\necho \"$@\" >>%s/arguments\nexec %s \"$@\"\n", dir, pgDump), 0o700)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))

	unprepared := p.Migration
	other := db{t, harness.StartDefaultPostgres(t), "postgres"}
	other.run("SET password_encryption = md5; CREATE USER old PASSWORD 'old'; CREATE DATABASE french TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'fr'")
	other.name = "french"
	unprepared.Source = other.url("postgres")
	contains(t, unprepared.Run(1, "check"), "wal_level is not logical", "warning: ROLE old: ssmr does not accept its MD5 password", "the source's is fr")

	for _, command := range []string{"check", "run"} {
		contains(t, p.Run(1, command), "error: TABLE public.price: type money is not supported", "--skip 'TABLE public.price'",
			"--skip 'TABLE public.cache'", `"ALTER TABLE public.keyless REPLICA IDENTITY FULL"`, "ALWAYS or REPLICA trigger",
			`"ALTER TABLE public.cache SET LOGGED"`, "TABLE public.huge: it has 1 row above", "error: LARGE OBJECTS", "the migration cannot start")
		p.source.expectNoReplication()
		p.target.expect("postgres", "SELECT to_regclass('fine'), to_regnamespace('ssmr_migration'), to_regrole('ann')", "||")
	}
	arguments, _ := os.ReadFile(filepath.Join(dir, "arguments"))
	contains(t, string(arguments), p.source.address)

	run := p.follow("--skip", "*price*", "--skip", "*keyless*", "--skip", "*cache*", "--skip", "*huge*", "--skip", "LARGE OBJECTS")
	p.source.run("INSERT INTO price VALUES (1, 1); UPDATE keyless SET n = 1")
	contains(t, p.Run(0, "cutover", "--yes"), "the checksums of 1 table with 1 row are equal")
	p.expectExit(run, 0)
}

func testEncoding(t *testing.T, p pair) {
	db{t, p.source.address, "postgres"}.run("DROP DATABASE encoding; CREATE DATABASE encoding ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0")
	contains(t, p.Run(0, "check", "--skip", "LC_CTYPE of the database"), "warning: the source: its encoding is LATIN1", "omit --fail-back")
}

func testSkip(t *testing.T, p pair) {
	wrong := harness.Migration{T: t, Source: p.Target, Target: p.Source}
	contains(t, wrong.Run(1, "check"), "the source is ssmr")
	wrong.Source, wrong.Target = p.Source, db{t, p.target.address, "missing"}.url("postgres")
	contains(t, wrong.Run(1, "run"), "database missing does not exist", "CREATE DATABASE missing")

	p.source.run(`CREATE TABLE booking (id serial PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY, fee money); CREATE INDEX by_fee ON booking (fee);
		CREATE TRIGGER same BEFORE UPDATE ON booking FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
		ALTER TABLE booking ENABLE ROW LEVEL SECURITY; CREATE POLICY visible ON booking USING (true);
		CREATE TABLE booking_note (id int PRIMARY KEY CONSTRAINT noted REFERENCES booking);
		CREATE VIEW booked AS SELECT id FROM booking; CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM booked;
		GRANT SELECT ON booking, booking_id_seq, booked TO readers; GRANT UPDATE (fee) ON booking TO readers;
		COMMENT ON COLUMN booking.fee IS 'a'; COMMENT ON INDEX by_fee IS 'b'; COMMENT ON CONSTRAINT noted ON booking_note IS 'c';
		COMMENT ON TABLE item IS 'd'; INSERT INTO booking DEFAULT VALUES; INSERT INTO booking_note VALUES (1)`)
	contains(t, p.Run(1, "check"), "--skip 'TABLE public.booking'", "found 1 error")
	contains(t, p.Run(1, "check", "--skip", "public.booking", "--skip", "nosuch"), "--skip 'nosuch': it matches nothing", "found 1 error")
	contains(t, p.Run(0, "check", "--skip", "TABLE public.booking"), "skipping TABLE public.booking\n", "skipping FK CONSTRAINT public.booking_note noted", "skipping VIEW public.booked")
	p.follow("--skip", "booking", "--skip", "COMMENT public.TABLE item")
	contains(t, p.Run(0, "cutover", "--yes"), "copied 1 sequence;", "2 tables with 3 rows")

	_, statements, _ := strings.Cut(p.Run(0, "finish"), "PostgreSQL stays closed; to open it, connect to it as a superuser and run: ")
	p.source.expectClosed()
	p.source.run(statements)
	p.source.as("app", "DELETE FROM item")
}

// testRepairedFailBack follows the hints after schema changes in the target.
func testRepairedFailBack(t *testing.T, p pair) {
	const ddl, write = "ALTER TABLE item ADD note text; CREATE TABLE extra (id int PRIMARY KEY);", "SET default_transaction_read_only = off"
	p.follow()
	p.Run(0, "cutover", "--yes", "--fail-back", "--trust-owners")
	p.target.as("app", ddl+"INSERT INTO extra VALUES (1)")
	contains(t, p.Run(1, "failback", "--yes"), "is missing in the source", write, "the fail-back did not happen")
	p.source.run(write + "; SET ROLE app;" + ddl)
	p.target.as("app", "UPDATE item SET note = 'x'")
	const publish, refresh = "ALTER PUBLICATION ssmr_migration ADD TABLE public.extra", "ALTER SUBSCRIPTION ssmr_migration REFRESH PUBLICATION"
	contains(t, p.Run(1, "failback", "--yes"), publish, refresh)
	p.target.run(publish)
	p.source.run(write + ";" + refresh)
	p.source.await("SELECT count(*) FROM pg_subscription_rel WHERE srsubstate <> 'r'", "0")
	contains(t, p.Run(0, "failback", "--yes"), "2 tables with 3 rows")
	_, statements, _ := strings.Cut(p.Run(0, "finish"), "ssmr stays closed; to open it, connect to it as a superuser and run: ")
	p.target.expectClosed()
	p.target.run(statements)
	p.target.as("app", "DELETE FROM item")
}

// loseCommits starts a proxy that drops the reply to every nth COMMIT, along with its connection.
func loseCommits(t *testing.T, address string, n int32) string {
	listener, err := net.Listen("tcp", harness.FreePorts(t, 1)[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	var commits atomic.Int32
	relay := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", address)
		if err != nil {
			return
		}
		defer server.Close()
		go func() {
			_, _ = io.Copy(server, client)
			_ = server.Close()
		}()
		for buffer := make([]byte, 64<<10); ; {
			size, err := server.Read(buffer)
			if err != nil || bytes.Contains(buffer[:size], []byte("COMMIT\x00")) && commits.Add(1)%n == 0 {
				return
			}
			_, _ = client.Write(buffer[:size])
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relay(client)
		}
	}()
	return listener.Addr().String()
}

// testFeatures lets the changes pile up, so that they are combined. The outcome of some commits is unknown.
func testFeatures(t *testing.T, p pair) {
	p.source.run("ALTER DATABASE features SET work_mem = '7MB'; REVOKE TEMPORARY ON DATABASE features FROM PUBLIC")
	lossy := p.Migration
	lossy.Target = db{t, loseCommits(t, p.target.address, 11), p.target.name}.url("postgres")
	run := lossy.Start("run")
	run.WaitLog(following)
	contains(t, run.Log(100), "resuming in phase creating", "resuming in phase building")
	run.Kill()

	p.source.run(changes + "\nREFRESH MATERIALIZED VIEW post_count")
	lossy.Target = db{t, loseCommits(t, p.target.address, 1), p.target.name}.url("postgres")
	run = lossy.Start("run")
	p.target.await("SELECT count(*) > 1000 FROM scratch", "t")
	session, err := pgx.Connect(harness.StepContext(t), p.source.url("app"))
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close(context.Background())
	harness.MustExec(t, session, "BEGIN; INSERT INTO scratch VALUES (-1, 0)")

	contains(t, p.Run(0, "cutover", "--yes"), "copied 6 sequences", "the cutover is complete")
	p.expectExit(run, 0, "resuming in phase following", "nothing left to follow")
	if _, err := session.Exec(harness.StepContext(t), "COMMIT"); err == nil {
		t.Error("a transaction of the source committed after the cutover")
	}
	p.source.expectClosed()
	p.source.expectNoReplication()
	p.expectEqualRows()

	p.target.expect("app", "SELECT nextval('ticket'), nextval('unused'), current_setting('work_mem')", "101|7|7MB")
	p.target.expect("app", "INSERT INTO post (author) VALUES (1) RETURNING id, serial_number", "41|42")
	p.target.expect("app", "BEGIN; TRUNCATE audit; DELETE FROM author WHERE id = 1; SELECT count(*) FROM audit; ROLLBACK", "5")
	p.target.expect("ann", "SELECT name, current_schemas(false), has_database_privilege('features', 'TEMPORARY') FROM tag", "open|{public}|f")
	p.target.expect("ann", "SHOW search_path", `"Odd Schema", public`)
	for _, query := range []string{
		"SELECT rolpassword FROM pg_authid WHERE rolname = 'app'",
		`SELECT indexrelid::regclass::text COLLATE "C", indisvalid FROM pg_index WHERE indrelid::regclass::text ~ '^(post$|reading|job)' ORDER BY 1`,
		`SELECT inhrelid::regclass::text COLLATE "C", inhparent::regclass FROM pg_inherits ORDER BY 1`,
		`SELECT tgrelid::regclass::text COLLATE "C", tgenabled FROM pg_trigger WHERE tgname = 'log_job' ORDER BY 1`,
	} {
		p.target.expect("postgres", query, p.source.run(query))
	}
	for _, orphan := range []string{"INSERT INTO job VALUES ('none')", "INSERT INTO alarm VALUES (0, 0)"} {
		out, _ := p.target.try("app", orphan)
		contains(t, out, "violates foreign key constraint")
	}
	contains(t, p.Run(1, "abort"), "the cutover has already happened")
	contains(t, p.Run(1, "failback", "--yes"), "without --fail-back")
	p.Run(0, "finish")
	p.target.expect("postgres", "SELECT to_regnamespace('ssmr_migration')", "")
}

// testChangesOneByOne applies the changes as they happen, to a table that follows its parent.
func testChangesOneByOne(t *testing.T, p pair) {
	p.source.run(`CREATE TABLE team (id int PRIMARY KEY); CREATE TABLE board (id int PRIMARY KEY, team int NOT NULL REFERENCES team ON DELETE CASCADE)`)
	run := p.follow()
	p.target.run(`ALTER TABLE team SET ('placement.group' = 'id'); ALTER TABLE board SET ('placement.follow' = 'board_team_fkey')`)
	script, err := os.ReadFile("testdata/changes.sql")
	if err != nil {
		t.Fatal(err)
	}
	for i, part := range append(strings.Split(string(script), "\n\n"),
		"BEGIN; INSERT INTO team VALUES (1), (2); INSERT INTO board VALUES (1, 1), (2, 1), (3, 2); COMMIT;",
		"BEGIN; INSERT INTO team VALUES (3); UPDATE board SET team = 3 WHERE id = 3; DELETE FROM team WHERE id = 2; COMMIT;",
		"DELETE FROM team WHERE id = 1; REFRESH MATERIALIZED VIEW post_count;") {
		p.source.run(fmt.Sprintf("%s\nINSERT INTO by_index VALUES ('part %d', 0)", part, i))
		p.target.await(fmt.Sprintf("SELECT count(*) FROM by_index WHERE code = 'part %d'", i), "1")
	}
	p.Run(0, "cutover", "--yes")
	p.expectExit(run, 0, "lag: ")
	p.expectEqualRows()
	p.target.expect("postgres", "SELECT * FROM board", "3|3")
}

// testSnapshots resumes a copy with later snapshots, while the tables reference each other and change.
func testSnapshots(t *testing.T, p pair) {
	// The function blocks the copy of part in the target, for as long as the test holds a lock there.
	p.source.run(`CREATE FUNCTION pass(int) RETURNS boolean LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN true; END $$;
		CREATE TABLE part (item int REFERENCES item CHECK (public.pass(item))); ALTER TABLE part REPLICA IDENTITY FULL; INSERT INTO part VALUES (1);
		CREATE TABLE zone (id int PRIMARY KEY); INSERT INTO zone VALUES (1)`)
	gate, err := pgx.Connect(harness.StepContext(t), p.target.url("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	defer gate.Close(context.Background())
	harness.MustExec(t, gate, "SELECT pg_advisory_lock(1)")
	run := p.Start("run")
	run.WaitLog("copied public.item")
	run.Kill()
	p.source.run("INSERT INTO item (n) VALUES (3); INSERT INTO part VALUES (3); DELETE FROM part WHERE item = 1; DELETE FROM item WHERE id = 1")
	const snapshots = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND query LIKE 'COPY public.part %'"
	p.source.await(snapshots, "0")
	run = p.Start("run")
	p.source.await(snapshots, "1")
	// The second snapshot cannot see the row that this update changes.
	p.source.run("UPDATE zone SET id = 2; TRUNCATE zone; INSERT INTO zone VALUES (4)")
	harness.MustExec(t, gate, "SELECT pg_advisory_unlock(1)")
	run.WaitLog(following)
	if out := run.Log(100); strings.Contains(out, "copied public.item") || !strings.Contains(out, "copied public.part") {
		t.Errorf("the second run must copy table part, but not item:\n%s", out)
	}
	p.target.expect("postgres", "SELECT id FROM item ORDER BY 1; SELECT item FROM part; SELECT id FROM zone", "2\n3\n3\n4")
}

func testSchemaChange(t *testing.T, p pair) {
	for _, c := range []struct{ change, undo, want string }{
		{"CREATE INDEX by_n ON item (n)", "DROP INDEX by_n", "INDEX public.by_n on public.item was created"},
		{"CREATE TABLE extra ()", "DROP TABLE extra", "TABLE public.extra was created"},
		{"ALTER TABLE item ADD note text; UPDATE item SET note = 'x'", "ALTER TABLE item DROP note", "TABLE public.item was altered"},
	} {
		run := p.follow()
		p.source.run(c.change)
		p.expectExit(run, 1, "the source's schema has changed", c.want)
		contains(t, p.Run(1, "cutover", "--yes"), c.want)
		p.source.run(c.undo)
	}
	// The schema is as before, but the stream has rows with the dropped column.
	contains(t, p.Run(1, "run"), "TABLE public.item was altered", "undoing it does not help")
	p.Run(0, "abort")
	p.source.expectNoReplication()
}

func testFailedCutover(t *testing.T, p pair) {
	contains(t, p.Run(1, "cutover", "--yes"), "does not have all rows")
	run := p.follow()
	contains(t, p.Run(1, "cutover"), "[y/N]", "not confirmed")
	p.target.run("UPDATE item SET n = 0 WHERE id = 1")
	contains(t, p.Run(1, "cutover", "--yes"), "the checksums of table public.item differ", "the source is open")
	p.source.as("app", "UPDATE item SET n = 5")
	p.target.await("SELECT sum(n) FROM item", "10")

	p.target.run("DELETE FROM item WHERE id = 1")
	p.source.as("app", "UPDATE item SET n = 6")
	p.expectExit(run, 1, "table public.item: a row is missing in the target")
	p.target.run("INSERT INTO item VALUES (1, 5)")
	p.Run(0, "cutover", "--yes") // without "migrate run"
	p.target.expect("app", "SELECT sum(n) FROM item", "12")
}

// testKilledCutover kills a cutover while a lock keeps it from computing a checksum.
func testKilledCutover(t *testing.T, p pair) {
	run := p.follow()
	gate, err := pgx.Connect(harness.StepContext(t), p.target.url("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	defer gate.Close(context.Background())
	harness.MustExec(t, gate, "BEGIN; LOCK TABLE item")
	for _, interrupt := range []bool{true, false, false} {
		cutover := p.Start("cutover", "--yes")
		cutover.WaitLog("closed the source")
		p.source.expectClosed()
		if interrupt {
			harness.MustExec(t, p.source.connect("postgres"), "BEGIN; TABLE item") // its lock must not keep the source closed
			cutover.Terminate()
			p.source.as("app", "DELETE FROM item WHERE false")
		}
		cutover.Kill()
	}
	harness.MustExec(t, gate, "ROLLBACK")
	p.Run(0, "abort")
	p.expectExit(run, 1, "the migration was aborted")
	p.source.as("app", "DELETE FROM item")
	p.source.expectNoReplication()
	contains(t, p.Run(1, "check"), "it already contains public.item")
}

func testLostSlot(t *testing.T, p pair) {
	p.follow().Kill()
	p.source.await("SELECT active FROM pg_replication_slots WHERE database = current_database()", "f")
	p.source.run("DELETE FROM item; SELECT pg_replication_slot_advance(slot_name, pg_current_wal_lsn()) FROM pg_replication_slots WHERE database = current_database()")
	contains(t, p.Run(1, "run"), "the source no longer has the changes")
	p.Run(0, "abort", "--target", "")
	p.source.expectNoReplication()
}

// testOrdinaryRole migrates without a superuser in the source.
func testOrdinaryRole(t *testing.T, p pair) {
	p.source.run("CREATE ROLE mover LOGIN")
	p.Source = p.source.url("mover")
	contains(t, p.Run(1, "check"), "role mover cannot stop the writers", "it rejects replication connections", "role mover does not own it", "pg_dump failed")
	p.source.run("ALTER ROLE mover REPLICATION; GRANT pg_signal_backend, app TO mover; REVOKE TRIGGER ON item FROM app")
	contains(t, p.Run(1, "check"), "GRANT TRIGGER ON public.item TO app", "found 1 error")
	p.source.run("GRANT TRIGGER ON item TO app")
	run := p.follow()
	contains(t, run.Log(100), "only a superuser can copy its password")
	p.source.as("app", "INSERT INTO item (n) VALUES (3)")

	// The role cannot end a superuser's session, so the cutover must fail before it stops the writers.
	monitor, writer := p.source.connect("postgres"), p.source.connect("app")
	contains(t, p.Run(1, "cutover", "--yes", "--ignore-sessions-of", "ann"), "only a superuser can end the sessions of postgres", "--ignore-sessions-of")
	harness.MustExec(t, writer, "DELETE FROM item WHERE false")
	p.target.await("SELECT count(*) FROM item", "3")

	// A session that starts while the source is closed is read-only, so reopening must end it.
	gate := p.target.connect("postgres")
	harness.MustExec(t, gate, "BEGIN; LOCK TABLE item")
	const privileges = "SELECT a::text FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba))) a WHERE datname = current_database() ORDER BY 1"
	before := p.source.run(privileges)
	cutover := p.Start("cutover", "--yes", "--ignore-sessions-of", "postgres")
	cutover.WaitLog("closed the source")
	var late []*pgx.Conn
	for range 3 { // the sessions are ended in no particular order
		p.source.connect("postgres")
		late = append(late, p.source.connect("mover"))
	}
	cutover.Terminate()
	p.source.await("SELECT count(*) FROM pg_stat_activity WHERE usename = 'mover' AND application_name = ''", "0")
	for _, conn := range append(late, writer) {
		if conn.Ping(harness.StepContext(t)) == nil {
			t.Errorf("a session of %s survived the cutover", conn.Config().User)
		}
	}
	p.source.expect("postgres", privileges, before)

	cutover = p.Start("cutover", "--yes", "--ignore-sessions-of", "postgres")
	cutover.WaitLog("closed the source")
	cutover.Kill()
	harness.MustExec(t, gate, "ROLLBACK")
	contains(t, p.Run(0, "cutover", "--yes", "--ignore-sessions-of", "postgres"), "1 table with 3 rows", "stopped since before this command")
	harness.MustExec(t, monitor, "SELECT 1")
	if _, err := monitor.Exec(harness.StepContext(t), "DELETE FROM item"); err == nil || !strings.Contains(err.Error(), "closed this database") {
		t.Errorf("the write of an ignored session returned %v, want the error of a closed database", err)
	}
	p.source.expectClosed()
	_, statements, _ := strings.Cut(p.Run(0, "finish"), "connect to it as mover and run: ")
	p.source.as("mover", statements)
	p.source.as("app", "DELETE FROM item")
}

func testFailBack(t *testing.T, p pair) {
	p.source.run("ALTER DATABASE fail_back SET log_statement = 'ddl'")
	run := p.follow()
	out := p.Run(1, "cutover", "--yes", "--fail-back", "--trust-owners", "--publisher", "host=127.0.0.1 port=1 password="+password)
	contains(t, out, "could not subscribe", "Correct --publisher", "the source is open")
	if strings.Contains(out, "closed the source") {
		t.Errorf("the writers were stopped although the publisher is unreachable:\n%s", out)
	}
	p.target.expectNoReplication()
	p.Run(0, "cutover", "--yes", "--fail-back", "--trust-owners")
	p.expectExit(run, 0)
	p.source.expectClosed()

	// PostgreSQL's subscriber cannot compare json, which it must do to find a row of audit.
	p.target.as("app", `INSERT INTO "Odd Schema"."All ""Types""" VALUES ('k', 'p'); INSERT INTO post (author) VALUES (1); DELETE FROM author WHERE id = 2;
		DELETE FROM alarm; INSERT INTO alarm VALUES (15, 15); UPDATE reading SET n = -n; UPDATE reading SET day = day + 100 WHERE day < 10 AND day > 1;
		INSERT INTO job VALUES ('mail'); DELETE FROM job WHERE id = 1; UPDATE animal SET name = 'x' WHERE id = 1; DELETE FROM ONLY animal WHERE id = 2;
		SELECT nextval('ticket'); REFRESH MATERIALIZED VIEW post_count`)
	// The subscription fires the closed database's trigger for a TRUNCATE.
	p.target.as("app", "CREATE TEMP TABLE kept AS TABLE scratch; TRUNCATE scratch; INSERT INTO scratch TABLE kept; DROP TABLE kept")
	writes := []string{"UPDATE scratch SET n = 2", "INSERT INTO job VALUES ('mail')", "DELETE FROM reading_old", "TRUNCATE audit", "COPY tag FROM STDIN;\n\\."}
	p.source.expectRejected(writes...)
	const write = "SET default_transaction_read_only = off; SET ssmr_migration.repair = on; UPDATE scratch SET n = "
	p.source.run(write + "2")
	contains(t, p.Run(1, "failback", "--yes"), "the checksums of table public.scratch differ", "ssmr (the target) is open")
	p.source.expectClosed()
	p.target.as("app", write+"3")
	contains(t, p.Run(0, "failback", "--yes"), "the fail-back is complete")
	p.expectEqualRows()
	p.target.expectClosed()
	p.target.expectRejected(writes...)
	p.source.expect("app", "SELECT count(*) FROM pg_trigger WHERE tgname LIKE 'ssmr%'", "0")
	p.source.expect("app", "INSERT INTO post (author) VALUES (1) RETURNING id, nextval('ticket')", "42|101")
	p.source.expectNoReplication()
	p.target.expectNoReplication()
}

//go:build cluster

package restore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// startSource starts a node in virtual time, with the objects of fillSource.
func startSource(t *testing.T) *harness.Node {
	t.Helper()
	return fillSource(t, testcluster.Start(t, 1, harness.Hash, "--partitions", "4").Nodes[0])
}

// expectError checks the SQLSTATE of a statement, and that its message or detail contains each of the texts.
func expectError(t *testing.T, conn *pgx.Conn, sql, code string, texts ...string) {
	t.Helper()
	_, err := conn.Exec(harness.StepContext(t), sql)
	e, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || e.Code != code {
		t.Fatalf("%s: got %v, want SQLSTATE %s", sql, err, code)
	}
	for _, text := range texts {
		if !strings.Contains(e.Message+e.Detail, text) {
			t.Errorf("%s: the error %q with the detail %q lacks %q", sql, e.Message, e.Detail, text)
		}
	}
}

func waitFor(t *testing.T, conn *pgx.Conn, sql, want string) {
	t.Helper()
	poll.Equal(t, sql, want, func() (string, error) { return query(t, conn, "%s", sql), nil })
}

// checkObjects uses the objects of testdata/objects.sql in the ways that depend on their OIDs.
func checkObjects(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	expect(t, conn, "INSERT INTO person (email) VALUES ('new') RETURNING id > 50, ticket >= 1500, mood, history, wish, level, favorite, added",
		"[t t fine {sad,happy} happy 5 ticket {fine}]")
	expect(t, conn, "SELECT history || 'fine'::mood, pg_typeof(history), added, favorite FROM person WHERE email = 'p7@EXAMPLE.com'", "[{sad,happy,fine} mood[] {fine} ticket]")
	expect(t, conn, "SELECT count(*) FROM person WHERE history = '{sad,happy}'", "[51]")
	expect(t, conn, "SELECT count(*), min(source::text) FROM happy", "[35 person]")
	expect(t, conn, "SELECT * FROM bookmark", "[person_pkey]")
	expect(t, conn, "SELECT nextval('unused')", "[7]")
	expectError(t, conn, "INSERT INTO person (email) VALUES ('p1@example.com')", "23505")
	expectError(t, conn, "INSERT INTO person (email, wish) VALUES ('x', 'sad')", "23514", "good_mood")
	expectError(t, conn, "INSERT INTO person (email, level) VALUES ('x', 0)", "23514", "small")
	expectError(t, conn, "INSERT INTO app.room (tenant, name) VALUES (3, 'room 3')", "23505")
	expectError(t, conn, "DELETE FROM app.room WHERE tenant = 3", "23503")
	expectError(t, conn, "DROP TYPE mood", "2BP01")
	expect(t, conn, "UPDATE diary SET mood = 'sad' WHERE id = 2 RETURNING changed = now()", "[t]")
	expect(t, conn, "SELECT * FROM diary_log ORDER BY id", "[1]\n[2]")
	expectError(t, conn, "DROP EXTENSION moddatetime", "2BP01")
	expect(t, conn, "INSERT INTO app.visit (tenant, id, name, moods) VALUES (1, 3, 'days 11', '{fine}') RETURNING moods, review", "[{happy} (3,{fine})]")
	expect(t, conn, "SELECT name, app.cheer(moods[1]) FROM app.visits('happy') ORDER BY id", "[days 9 happy]\n[days 11 happy]")
	expect(t, conn, "SELECT * FROM app.reviews ORDER BY name LIMIT 2", "[days 9 {fine,sad}]\n[days 10 {fine,sad}]")
	expect(t, conn, "SELECT count(*) FROM app.visit WHERE words @@ 'day' AND app.moods_of(tenant) = '{sad}'", "[2]")
	expectError(t, conn, "INSERT INTO app.visit (tenant, id) VALUES (3, 1)", "23505", "visit_anywhere")
	expectError(t, conn, "INSERT INTO app.visit (tenant, id, name) VALUES (2, 4, 'days 9')", "23505", "visit_in_group")
	expectError(t, conn, "INSERT INTO app.scale VALUES (3)", "23505")
	expectError(t, conn, "SELECT '(0,)'::app.review", "23514", "positive")
	expectError(t, conn, "DROP FUNCTION app.moods_of", "2BP01")
	expect(t, conn, "SET ROLE alice; SELECT count(*) FROM app.message", "[20]")
	expect(t, conn, "RESET ROLE; REFRESH MATERIALIZED VIEW moods; SELECT * FROM moods ORDER BY 1", "[sad 16]\n[fine 35]")
	for _, table := range []string{"person", "app.room", "app.message", "hashed_groups", "moods", "app.visit", "app.scale"} {
		expect(t, conn, fmt.Sprintf("SELECT * FROM ssmr.check_table('%s')", table), "")
	}
}

// placements lists the locations that a restore into enough partitions preserves.
const placements = `SELECT 'room', tenant, _partition FROM app.room UNION SELECT 'message', tenant, _partition FROM app.message
	UNION SELECT 'pinned', id, _partition FROM pinned WHERE id <= 10 UNION SELECT 'european', id, _partition FROM european
	UNION SELECT 'hashed', tenant, _partition FROM hashed_groups WHERE tenant < 3 ORDER BY 1, 2, 3`

func TestRestoreCluster(t *testing.T) { testcluster.Run(t, testRestoreCluster) }

func testRestoreCluster(t *testing.T) {
	source, url := connect(t, startSource(t), "postgres"), "file://"+t.TempDir()
	query(t, source, "ALTER PARTITION 3 SET (accepting = false)")
	query(t, source, "BACKUP TO '%s'", url)
	expectError(t, source, "RESTORE FROM '"+url+"'", "55000", "not empty")
	restoreIntoMorePartitions(t, source, url)
	restoreDatabaseIntoFewerPartitions(t, url)
}

func restoreIntoMorePartitions(t *testing.T, source *pgx.Conn, url string) {
	const options = "SELECT partition, labels, capacity, accepting FROM ssmr.partitions WHERE partition BETWEEN 1 AND 4 ORDER BY 1"
	nodes := testcluster.Start(t, 3, "--partitions", "6").Nodes
	query(t, connect(t, nodes[0], "postgres"), "RESTORE FROM '%s'", url)
	conn := connect(t, nodes[1], "postgres")
	waitFor(t, conn, "SELECT count(*) FROM pg_roles WHERE rolname = 'alice'", "[1]")
	expect(t, conn, options, query(t, source, options))
	expect(t, conn, placements, query(t, source, placements))
	query(t, conn, "ALTER PARTITION 3 RESET (accepting)")
	query(t, conn, "MOVE pinned TO POLICY; MOVE GROUP app.tenants TO POLICY")
	expect(t, conn, "SELECT DISTINCT _partition FROM pinned WHERE id <= 10", "[3]")
	expect(t, conn, "SELECT DISTINCT _partition FROM app.message WHERE tenant = 3", "[4]")
	checkObjects(t, conn)
	shop := connect(t, nodes[2], "shop")
	expect(t, shop, "SHOW lock_timeout", "[9s]")
	checkObjects(t, shop)
}

func restoreDatabaseIntoFewerPartitions(t *testing.T, url string) {
	n := testcluster.Start(t, 1, "--partitions", "2").Nodes[0]
	conn, restore := connect(t, n, "postgres"), "RESTORE DATABASE shop FROM '"+url+"'"
	query(t, conn, "CREATE ROLE staff; CREATE ROLE alice IN ROLE staff; CREATE ROLE auditor")
	expectError(t, conn, restore, "55000", "european", "region=eu")
	expect(t, conn, partitionCount, "[2]")
	query(t, conn, "ALTER PARTITION 2 SET (labels = 'region=eu')")
	query(t, conn, "CREATE TABLE occupant (id integer)")
	query(t, conn, "%s", restore)
	n.Kill()
	n.Start()
	n.WaitReady(time.Minute)
	conn = connect(t, n, "shop")
	expect(t, conn, partitionCount, "[2]")
	expect(t, conn, "SELECT DISTINCT _partition FROM european", "[2]")
	checkObjects(t, conn)
}

func TestRestoreDatabase(t *testing.T) { testcluster.Run(t, testRestoreDatabase) }

func testRestoreDatabase(t *testing.T) {
	n, url := startSource(t), "file://"+t.TempDir()
	conn := connect(t, n, "shop")
	id := strings.Fields(query(t, conn, "BACKUP DATABASE shop TO '%s'", url))[0][1:]
	query(t, conn, "DELETE FROM keyless")
	query(t, conn, "BACKUP DATABASE shop TO '%s'", url)

	expectError(t, conn, "BACKUP DATABASE nowhere TO '"+url+"'", "3D000")
	expectError(t, conn, "RESTORE DATABASE shop FROM '"+url+"'", "42P04")
	expectError(t, conn, "RESTORE DATABASE postgres AS other FROM '"+url+"' BACKUP '"+id+"'", "3D000")
	query(t, conn, "RESTORE DATABASE shop AS latest FROM '%s'", url)
	expect(t, connect(t, n, "latest"), "SELECT count(*) FROM keyless", "[0]")
	query(t, conn, "RESTORE DATABASE shop AS earlier FROM '%s' BACKUP '%s'", url, id)
	restored := connect(t, n, "earlier")
	expect(t, restored, "SELECT count(*) FROM keyless", "[3]")
	expect(t, restored, "SHOW lock_timeout", "[9s]")
	expect(t, restored, placements, query(t, conn, placements))
	checkObjects(t, restored)
	checkObjects(t, conn) // the original shares nothing with its copy
	query(t, conn, "DROP DATABASE latest WITH (FORCE)")

	other := connect(t, testcluster.Start(t, 1, "--partitions", "4").Nodes[0], "postgres")
	query(t, other, "CREATE ROLE staff")
	expectError(t, other, "RESTORE FROM '"+url+"'", "42704", `"alice"`, `"auditor"`)
}

// TestRestoreOversizedRow restores a row that exceeds the size limit only with the default of a column added later.
func TestRestoreOversizedRow(t *testing.T) { testcluster.Run(t, testRestoreOversizedRow) }

func testRestoreOversizedRow(t *testing.T) {
	n, url := testcluster.Start(t, 1).Nodes[0], "file://"+t.TempDir()
	conn := connect(t, n, "postgres")
	query(t, conn, "CREATE TYPE mood AS ENUM ('fine'); CREATE TABLE t (id integer PRIMARY KEY, body text)")
	query(t, conn, "INSERT INTO t VALUES (1, repeat('x', 8380000)), (2, '')")
	query(t, conn, "ALTER TABLE t ADD note text DEFAULT repeat('y', 20000), ADD moods mood[] DEFAULT '{fine}', ADD unset integer")
	query(t, conn, "UPDATE t SET note = NULL, moods = NULL WHERE id = 2")
	query(t, conn, "BACKUP TO '%s'", url)
	query(t, conn, "RESTORE DATABASE postgres AS copy FROM '%s'", url)
	const rows = "SELECT id, md5(body), md5(note), moods, moods = '{fine}', unset FROM t ORDER BY id"
	expect(t, connect(t, n, "copy"), rows, query(t, conn, rows))
}

// TestRestoreBuiltInObjects checks that changes to the system schemas and to the bootstrap role survive.
func TestRestoreBuiltInObjects(t *testing.T) { testcluster.Run(t, testRestoreBuiltInObjects) }

func testRestoreBuiltInObjects(t *testing.T) {
	n, url := testcluster.Start(t, 1).Nodes[0], "file://"+t.TempDir()
	query(t, connect(t, n, "postgres"), "CREATE ROLE monitor; CREATE ROLE operator SUPERUSER LOGIN")
	source := harness.Connect(t, n, func(c *pgx.ConnConfig) { c.User = "operator" })
	query(t, source, "REVOKE USAGE ON SCHEMA ssmr FROM PUBLIC; GRANT USAGE ON SCHEMA ssmr TO monitor")
	query(t, source, "ALTER ROLE postgres RENAME TO boss")
	query(t, source, "CREATE TABLE t (); ALTER TABLE t OWNER TO boss")
	query(t, source, "BACKUP TO '%s'", url)

	conn := connect(t, testcluster.Start(t, 1).Nodes[0], "postgres")
	const acl = "SELECT nspacl FROM pg_namespace WHERE nspname = 'ssmr'"
	initial := query(t, conn, acl)
	query(t, conn, "CREATE ROLE monitor") // the privileges belong to the database, so it needs their roles
	query(t, conn, "RESTORE DATABASE postgres AS copy FROM '%s'", url)
	expect(t, conn, acl, initial)
	query(t, conn, "DROP DATABASE copy")
	query(t, conn, "DROP ROLE monitor")
	query(t, conn, "RESTORE FROM '%s'", url)
	for _, sql := range []string{
		acl, "SELECT tableowner FROM pg_tables WHERE tablename = 't'",
		"SELECT rolsuper, rolcanlogin FROM pg_roles WHERE rolname = 'boss'",
	} {
		expect(t, conn, sql, query(t, source, "%s", sql))
	}
}

// TestRestoreResetsAttributesOfRoles restores into a cluster whose first client was the application, which is therefore a superuser.
func TestRestoreResetsAttributesOfRoles(t *testing.T) {
	testcluster.Run(t, func(t *testing.T) {
		source, url := connect(t, testcluster.Start(t, 1).Nodes[0], "postgres"), "file://"+t.TempDir()
		query(t, source, "CREATE USER app CREATEDB; CREATE ROLE operator")
		query(t, source, "BACKUP TO '%s'", url)

		n := testcluster.Start(t, 1).Nodes[0]
		query(t, connect(t, n, "postgres"), "CREATE USER app SUPERUSER BYPASSRLS; CREATE USER operator SUPERUSER")
		conn := harness.Connect(t, n, func(c *pgx.ConnConfig) { c.User = "operator" })
		query(t, conn, "RESTORE FROM '%s'", url)
		const attributes = "SELECT rolsuper, rolbypassrls, rolcreatedb, rolcanlogin FROM pg_roles WHERE rolname = "
		expect(t, conn, attributes+"'app'", "[f f t t]")
		expect(t, conn, attributes+"'operator'", "[t f f t]")
	})
}

// TestRestoreLargeCatalog restores schemas whose comments are larger than what one ordinary transaction could create.
func TestRestoreLargeCatalog(t *testing.T) { testcluster.Run(t, testRestoreLargeCatalog) }

func testRestoreLargeCatalog(t *testing.T) {
	source, url := connect(t, testcluster.Start(t, 1).Nodes[0], "postgres"), "file://"+t.TempDir()
	for i := range 200 {
		query(t, source, "CREATE SCHEMA s%d; COMMENT ON SCHEMA s%[1]d IS '%s'", i, strings.Repeat("x", 6000))
	}
	query(t, source, "BACKUP TO '%s'", url)
	conn := connect(t, testcluster.Start(t, 1).Nodes[0], "postgres")
	query(t, conn, "RESTORE FROM '%s'", url)
	expect(t, conn, "SELECT count(*) FROM pg_namespace WHERE length(obj_description(oid, 'pg_namespace')) = 6000", "[200]")
}

// TestUnstorableColumn checks that a user cannot create a table that no backup could read.
func TestUnstorableColumn(t *testing.T) { testcluster.Run(t, testUnstorableColumn) }

func testUnstorableColumn(t *testing.T) {
	conn := connect(t, testcluster.Start(t, 1).Nodes[0], "postgres")
	for _, kind := range []string{"TABLE", "MATERIALIZED VIEW"} {
		expectError(t, conn, "CREATE "+kind+" t AS SELECT * FROM pg_statistic", "0A000", "stavalues1")
	}
}

// TestInitialDatabase restores the initial database in place, and into clusters in which it has another name.
func TestInitialDatabase(t *testing.T) {
	n, url := harness.Start(t, 1, "--database", "app").Nodes[0], "file://"+t.TempDir()
	app := connect(t, n, "app")
	query(t, app, "CREATE TABLE t AS SELECT 1 id")
	expectError(t, app, "BACKUP DATABASE other TO '"+url+"'", "3D000")
	query(t, app, "BACKUP DATABASE app TO '%s'", url)
	expectError(t, app, "RESTORE DATABASE app FROM '"+url+"'", "42P04")
	query(t, app, "DROP TABLE t")
	query(t, app, "RESTORE DATABASE app FROM '%s'", url)
	expect(t, app, "SELECT id FROM t", "[1]")

	// The command connects to the database postgres, which is separate in a cluster with a configured name.
	named, url := harness.Start(t, 1, "--database", "test").Nodes[0], "file://"+t.TempDir()
	source := connect(t, named, "test")
	query(t, source, "CREATE TABLE t AS SELECT 2 id")
	cmd := exec.Command(harness.Binary(t), "backup", url, "--connect", fmt.Sprint("port=", source.Config().Port))
	cmd.Env = harness.Environ()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, args := range [][]string{nil, {"--database", "test"}} {
		target := harness.Start(t, 1, args...).Nodes[0]
		query(t, connect(t, target, "postgres"), "RESTORE FROM '%s'", url)
		expect(t, connect(t, target, "test"), "SELECT id FROM t", "[2]")
		expectError(t, connect(t, target, "postgres"), "SELECT id FROM t", "42P01")
	}
}

func TestRestorePlugin(t *testing.T) {
	plugins, url := t.TempDir(), "file://"+t.TempDir()
	if out, err := exec.Command("go", "build", "-o", filepath.Join(plugins, "tenant"), "../../../plugins/examples/tenant").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	source := connect(t, harness.Start(t, 1, "--plugins-dir", plugins).Nodes[0], "postgres")
	query(t, source, "CREATE PLACEMENT POLICY tenants FROM 'tenant'")
	query(t, source, "CREATE TABLE t (id integer PRIMARY KEY, tenant text) WITH (placement = 'tenants')")
	query(t, source, "INSERT INTO t SELECT i, 't' || i %% 5 FROM generate_series(1, 20) i")
	query(t, source, "BACKUP TO '%s'", url)

	without := connect(t, harness.Start(t, 1, "--plugins-dir", t.TempDir()).Nodes[0], "postgres")
	expectError(t, without, "RESTORE FROM '"+url+"'", "42704", `plugin "tenant"`)
	target := harness.Prepare(t, 3, "--plugins-dir", plugins)
	target.Nodes[2].Configure("--plugins-dir", t.TempDir())
	target.Start()
	with := connect(t, target.Nodes[0], "postgres")
	query(t, with, "RESTORE FROM '%s'", url)
	waitFor(t, with, "SELECT node, state FROM ssmr.policies WHERE name = 'tenants' ORDER BY 1", "[n1 ready]\n[n2 ready]\n[n3 failed]")
	const rows = "SELECT id, _partition FROM t ORDER BY id"
	expect(t, with, rows, query(t, source, rows))
	query(t, with, "INSERT INTO t VALUES (21, 'new')")
	if history := query(t, with, "SHOW PLACEMENT HISTORY FOR t WHERE id = 21"); !strings.Contains(history, "tenants") {
		t.Errorf("the restored policy did not place the new row: %s", history)
	}
}

func TestRejectedStatements(t *testing.T) { testcluster.Run(t, testRejectedStatements) }

func testRejectedStatements(t *testing.T) {
	n, dir := testcluster.Start(t, 1).Nodes[0], t.TempDir()
	conn, from := connect(t, n, "postgres"), "RESTORE DATABASE postgres AS copy FROM 'file://"+dir+"'"
	expectError(t, conn, from, "58P01")
	query(t, conn, "CREATE ROLE plain CREATEDB; CREATE TABLE t AS SELECT generate_series(1, 1000) id")
	id := strings.Fields(query(t, conn, "BACKUP TO 'file://%s'", dir))[0][1:]
	for _, sql := range []string{"BACKUP TO 'file://" + dir + "'", from} {
		query(t, conn, "SET ROLE plain")
		expectError(t, conn, sql, "42501")
		query(t, conn, "RESET ROLE")
		query(t, conn, "BEGIN")
		expectError(t, conn, sql, "25001")
		query(t, conn, "ROLLBACK")
	}

	files, _ := filepath.Glob(filepath.Join(dir, id, "*.zst"))
	if len(files) != 2 {
		t.Fatalf("the backup has the files %v, want the catalog and one table", files)
	}
	for _, file := range files {
		intact, _ := os.ReadFile(file)
		damaged := []byte(string(intact))
		damaged[len(damaged)/2]++
		for _, content := range [][]byte{damaged, intact[:len(intact)-1], intact} {
			if err := os.WriteFile(file, content, 0o600); err != nil {
				t.Fatal(err)
			}
			if string(content) != string(intact) {
				expectError(t, conn, from, "XX001", filepath.Base(file))
			}
		}
	}
	if err := os.Remove(filepath.Join(dir, id, "manifest.json")); err != nil {
		t.Fatal(err)
	}
	expectError(t, conn, from+" BACKUP '"+id+"'", "XX001", "manifest.json")
	expect(t, conn, "SELECT count(*) FROM pg_database WHERE datname = 'copy'", "[0]")
}

func TestCredentialsAreHidden(t *testing.T) {
	n := harness.Start(t, 1, "--audit", "log").Nodes[0]
	conn, observer := connect(t, n, "postgres"), connect(t, n, "postgres")
	query(t, conn, "SET statement_timeout = '300ms'; SET log_min_duration_statement = 0")
	const url = "'s3://bucket/x?AWS_ENDPOINT_URL=http://127.0.0.1:1&AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=hunter2'"
	for _, sql := range []string{"BACKUP TO " + url, "RESTORE FROM " + url, "BACKUP " + url, "BACKUP TO 'x' " + url, "BACKUP TO " + url[:len(url)-1] + "&x'"} {
		_, err := conn.Exec(harness.StepContext(t), sql)
		if err == nil {
			t.Fatalf("%s succeeded", sql)
		}
		shown := fmt.Sprintf("%#v", errors.Unwrap(err)) + fmt.Sprintf("%#v", err) +
			query(t, observer, "SELECT query FROM pg_stat_activity UNION ALL SELECT query FROM ssmr.statements") + n.Log(1000)
		if strings.Contains(shown, "hunter2") {
			t.Errorf("%s reveals the secret:\n%s", sql, shown)
		}
	}
	if log := n.Log(1000); !strings.Contains(log, "BACKUP TO '...'") || !strings.Contains(log, "BACKUP TO $1") {
		t.Errorf("the audit log or the slow statement log lacks the masked statement:\n%s", log)
	}
}

// TestInterruptedRestore cancels one restore and kills the node of another, while they are loading rows.
func TestInterruptedRestore(t *testing.T) { testcluster.Run(t, testInterruptedRestore) }

func testInterruptedRestore(t *testing.T) {
	nodes, url := testcluster.Start(t, 3, harness.Hash).Nodes, "file://"+t.TempDir()
	observer := connect(t, nodes[1], "postgres")
	query(t, observer, "CREATE TABLE small (id serial PRIMARY KEY); INSERT INTO small SELECT generate_series(1, 2000)")
	query(t, observer, "CREATE TABLE large (id integer PRIMARY KEY, note text)")
	query(t, observer, "INSERT INTO large SELECT i, repeat('x', 100) FROM generate_series(1, 200000) i")
	query(t, observer, "BACKUP TO '%s'", url)
	const objects = "SELECT sum(objects) FROM ssmr.partitions"
	waitFor(t, observer, objects, "[202000]")

	for _, n := range nodes {
		n.SetDisk("slow 50ms") // the load lasts long enough for the observer to see it
	}
	restore := "RESTORE DATABASE postgres AS copy FROM '" + url + "'"
	for _, crash := range []bool{false, true} {
		conn, done := connect(t, nodes[0], "postgres"), make(chan error, 1)
		go func() {
			_, err := conn.Exec(context.Background(), restore)
			done <- err
		}()
		waitFor(t, observer, "SELECT job, total, unit FROM ssmr.jobs WHERE phase = 'loading rows' AND done > 2000", "[RESTORE 202000 rows]")
		if crash {
			nodes[0].Kill()
			<-done
			nodes[0].Start()
			nodes[0].WaitReady(time.Minute)
		} else {
			expect(t, observer, "SELECT pg_cancel_backend(pid) FROM ssmr.jobs", "[t]")
			if err := <-done; harness.SQLState(err) != "57014" {
				t.Fatalf("the canceled restore returned %v", err)
			}
		}
		waitFor(t, observer, objects, "[202000]")
		expect(t, observer, "SELECT count(*) FROM pg_database WHERE datname = 'copy'", "[0]")
		expect(t, observer, "SELECT count(*) FROM ssmr.jobs", "[0]")
	}
	query(t, observer, "%s", restore)
	expect(t, connect(t, nodes[1], "copy"), "SELECT count(*) FROM large", "[200000]")
	waitFor(t, observer, objects, "[404000]")
}

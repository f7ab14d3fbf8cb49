//go:build cluster

package restore

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// value returns the result of a query that has one row and one column.
func value(t *testing.T, conn *pgx.Conn, format string, args ...any) string {
	t.Helper()
	return strings.Trim(query(t, conn, format, args...), "[]")
}

// now returns an instant between the previous statement and the next. The nodes' clocks may differ a little.
func now() string {
	const margin = 200 * time.Millisecond
	time.Sleep(margin)
	defer time.Sleep(margin)
	return time.Now().Format(time.RFC3339Nano)
}

func awaitArchived(t *testing.T, conn *pgx.Conn, instant string) {
	t.Helper()
	waitFor(t, conn, "SELECT restorable_until > '"+instant+"' FROM ssmr.archive", "[t]")
}

// command runs ssmr-server and returns its output.
func command(t *testing.T, args ...string) (string, error) {
	cmd := exec.Command(harness.Binary(t), args...)
	cmd.Env = harness.Environ()
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func expectCommand(t *testing.T, succeeds bool, text string, args ...string) string {
	t.Helper()
	out, err := command(t, args...)
	if (err == nil) != succeeds || !strings.Contains(out, text) {
		t.Fatalf("%s %s: got %v and this output, want %q in it:\n%s", args[0], args[1], err, text, out)
	}
	return out
}

// backUpDuring takes backups while another session runs a statement, and returns the last one that ended before the statement.
func backUpDuring(t *testing.T, conn, other *pgx.Conn, url, sql string) (id string) {
	backUp := func() string { return strings.Fields(value(t, conn, "BACKUP TO '%s'", url))[0] }
	next, ended := backUp(), make(chan error, 1)
	go func() {
		_, err := other.Exec(harness.StepContext(t), sql)
		ended <- err
	}()
	for id = next; len(ended) == 0; next = backUp() {
		id = next
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	return id
}

func TestPointInTimeRestore(t *testing.T) {
	t.Parallel()
	url := "file://" + t.TempDir()
	if harness.HasS3() {
		url = harness.S3URL(harness.StartS3(t), "archive")
	}
	nodes := harness.Start(t, 3, harness.Hash, "--partitions", "4", "--backup-url", url, "--backup-archive").Nodes
	conn := connect(t, nodes[0], "postgres")
	waitFor(t, conn, "SELECT restorable_from IS NOT NULL FROM ssmr.archive", "[t]")
	i := slices.IndexFunc(nodes, func(n *harness.Node) bool { return n.Name == value(t, conn, "SELECT node FROM ssmr.archive") })
	archiver, node := nodes[i], nodes[(i+1)%len(nodes)]
	conn = connect(t, node, "postgres")
	restore := func(name, instant string) *pgx.Conn {
		t.Helper()
		query(t, conn, "RESTORE DATABASE shop AS %s FROM '%s' AS OF '%s'", name, url, instant)
		return connect(t, node, name)
	}

	// The first base is empty, so all of this is restored from changes.
	runScript(t, conn, "roles.sql")
	query(t, conn, "CREATE DATABASE shop OWNER alice")
	shop := connect(t, node, "shop")
	runScript(t, shop, "objects.sql")
	query(t, shop, "CREATE TABLE item (id serial PRIMARY KEY, name text UNIQUE, obsolete text); CREATE SEQUENCE invoice")
	query(t, shop, "INSERT INTO item (name, obsolete) SELECT i, 'x' FROM generate_series(1, 2000) i")
	query(t, shop, "INSERT INTO emptied VALUES (1), (2)")
	created := now()

	query(t, conn, "BACKUP TO '%s'", url)
	for _, sql := range []string{
		"UPDATE item SET name = 'swap' WHERE id = 1; UPDATE item SET name = '1' WHERE id = 2; UPDATE item SET name = '2' WHERE id = 1",
		"DELETE FROM item WHERE id % 7 = 0",
		"ALTER TABLE item DROP COLUMN obsolete",
		"ALTER TABLE item ADD COLUMN mood mood DEFAULT 'fine'",
		"INSERT INTO item (name, mood) SELECT repeat('n', 100) || nextval('invoice'), 'sad' FROM generate_series(1, 5000)",
		"MOVE item WHERE id < 10 TO PARTITION 2",
		"TRUNCATE emptied",
		"INSERT INTO emptied VALUES (3)",
		"ALTER TABLE keyless ALTER COLUMN n TYPE text",
		"CREATE TEMPORARY TABLE scratch AS SELECT 1",
	} {
		query(t, shop, "%s", sql)
	}
	const contents = `SELECT md5(string_agg(item::text, ',' ORDER BY id)), (SELECT array_agg(id) FROM emptied), (SELECT max(n) FROM keyless) FROM item`
	want := query(t, shop, contents)
	archiver.Kill()
	time.Sleep(time.Second)
	shop, conn = connect(t, node, "shop"), connect(t, node, "postgres")
	query(t, shop, "DROP TABLE item")
	query(t, shop, "SELECT setval('invoice', 1)")
	awaitArchived(t, conn, now())

	list := expectCommand(t, true, "Restorable from", "backup", "list", url)
	t.Log(list)
	dropped := regexp.MustCompile(`(\S+ \S+)  drop table shop.public.item\n`).FindStringSubmatch(list)
	if dropped == nil || strings.Count(list, "\nArchive ") != 1 || strings.Contains(list, "scratch") {
		t.Fatal("want one archive with the dropped table, and without the temporary table")
	}
	query(t, conn, "SET work_mem = '64kB'")
	before := restore("before", value(t, conn, "SELECT '%s'::timestamptz - interval '1 second'", dropped[1]))
	expect(t, before, contents, want)
	expect(t, before, "INSERT INTO item (name) VALUES ('new') RETURNING id > 7000, nextval('invoice') > 5000", "[t t]")
	expect(t, before, "SELECT * FROM ssmr.check_table('item')", "")
	checkObjects(t, before)
	early := restore("early", created)
	expect(t, early, "SELECT count(obsolete), (SELECT count(*) FROM emptied) FROM item", "[2000 2]")
	checkObjects(t, early)
	expectCommand(t, true, "is intact", "backup", "verify", url)

	fresh := harness.Start(t, 1, harness.Hash).Nodes[0]
	expectCommand(t, true, "restored the state as of "+created, "restore", url, "--as-of", created, "--connect", fresh.DSN())
	checkObjects(t, connect(t, fresh, "shop"))
}

// TestRestoreDuringSchemaChanges restores each state that a catalog passes through, and uses bases that were taken while an index
// and a restore were unfinished. The node has the least memory that it accepts.
func TestRestoreDuringSchemaChanges(t *testing.T) {
	t.Parallel()
	url := "file://" + t.TempDir()
	node := harness.Start(t, 1, harness.Hash, "--partitions", "2", "--limits-memory", "256MiB", "--backup-url", url, "--backup-archive").Nodes[0]
	conn := connect(t, node, "postgres")
	waitFor(t, conn, "SELECT restorable_from IS NOT NULL FROM ssmr.archive", "[t]")
	query(t, conn, "CREATE DATABASE shop")
	shop := connect(t, node, "shop")
	query(t, shop, `CREATE FUNCTION twice(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 2 * n; END';
		CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item SELECT generate_series(1, 10000)`)
	bases := []string{
		backUpDuring(t, conn, shop, url, "CREATE UNIQUE INDEX ON item (twice(id))"),
		backUpDuring(t, conn, shop, url, "CREATE INDEX ON item (twice(-id))"),
		backUpDuring(t, conn, shop, url, "RESTORE DATABASE shop AS copy FROM '"+url+"'"),
	}
	built := now()

	query(t, conn, `CREATE SCHEMA doomed; CREATE TYPE doomed.mood AS ENUM ('sad');
		CREATE TABLE doomed.parent (id serial PRIMARY KEY, mood doomed.mood DEFAULT 'sad'); INSERT INTO doomed.parent DEFAULT VALUES;
		CREATE TABLE child (id int PRIMARY KEY, parent int); INSERT INTO child VALUES (1, 1)`)
	query(t, conn, "ALTER TABLE child ADD FOREIGN KEY (parent) REFERENCES doomed.parent")
	query(t, conn, "CREATE UNIQUE INDEX ON child (parent)")
	query(t, conn, "DROP SCHEMA doomed CASCADE")
	awaitArchived(t, conn, now())

	for i, base := range bases {
		query(t, conn, "RESTORE DATABASE %s AS built%d FROM '%s' BACKUP '%s' AS OF '%s'", []string{"shop", "shop", "copy"}[i], i, url, base, built)
		restored := connect(t, node, fmt.Sprint("built", i))
		expect(t, restored, "SELECT count(*), (SELECT id FROM item WHERE twice(id) = 14), (SELECT id FROM item WHERE twice(-id) = -14) FROM item", "[10000 7 7]")
		expect(t, restored, "SELECT * FROM ssmr.check_table('item')", "")
	}
	list := expectCommand(t, true, "drop table postgres.doomed.parent", "backup", "list", url)
	for i, change := range regexp.MustCompile(`(\S+ \S+)  .* postgres\.`).FindAllStringSubmatch(list, -1) {
		query(t, conn, "RESTORE DATABASE postgres AS step%d FROM '%s' AS OF '%s'", i, url, value(t, conn, "SELECT '%s'::timestamptz + interval '1 microsecond'", change[1]))
		restored := connect(t, node, fmt.Sprint("step", i))
		expect(t, restored, "SELECT parent FROM child", "[1]")
		expect(t, restored, "SELECT * FROM ssmr.check_table('child')", "")
		if value(t, restored, "SELECT to_regclass('doomed.parent') IS NOT NULL") == "t" {
			expect(t, restored, "INSERT INTO doomed.parent DEFAULT VALUES RETURNING id > 1, mood", "[t sad]")
		}
	}
}

// metric returns the value of a metric that has no labels.
func metric(t *testing.T, n *harness.Node, name string) (value float64) {
	_, body, err := n.Get(t.Context(), "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(body, "\n"+name+" ")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return value
}

// TestArchiveReleasesOmittedChanges writes only changes that the archive does not store. They must not pile up in the change log
// while the archive takes the cluster for idle.
func TestArchiveReleasesOmittedChanges(t *testing.T) {
	testcluster.Run(t, testArchiveReleasesOmittedChanges)
}

func testArchiveReleasesOmittedChanges(t *testing.T) {
	node := testcluster.Start(t, 1, "--backup-url", "file://"+t.TempDir(), "--backup-archive").Nodes[0]
	conn := connect(t, node, "postgres")
	waitFor(t, conn, "SELECT restorable_from IS NOT NULL FROM ssmr.archive", "[t]")
	query(t, conn, "CREATE TEMPORARY TABLE scratch (n int)")
	for _, sql := range []string{"SELECT pg_logical_emit_message(true, 'p', 'x')", "INSERT INTO scratch VALUES (1)"} {
		for range 100 { // in virtual time
			query(t, conn, "%s", sql)
			time.Sleep(time.Second)
			expect(t, conn, "SELECT lag < '20 s' FROM ssmr.change_log_consumers WHERE kind = 'archive'", "[t]")
			if t.Failed() {
				t.Fatalf("the archive lags during %s", sql)
			}
		}
	}
}

func TestArchiveFailures(t *testing.T) { testcluster.Run(t, testArchiveFailures) }

func testArchiveFailures(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// The destination is a symbolic link, which the test can break at one instant.
	root, stored := t.TempDir(), t.TempDir()
	link := func(target string) {
		must(os.Symlink(target, root+"/next"))
		must(os.Rename(root+"/next", root+"/backups"))
	}
	link(stored)
	url := "file://" + root + "/backups"
	node := testcluster.Start(t, 1, "--backup-url", url, "--backup-archive").Nodes[0]
	conn := connect(t, node, "postgres")
	restore := func(instant string) string {
		return "RESTORE DATABASE postgres AS copy FROM '" + url + "' AS OF '" + instant + "'"
	}
	waitFor(t, conn, "SELECT restorable_from IS NOT NULL FROM ssmr.archive", "[t]")
	query(t, conn, "CREATE TABLE t (id int PRIMARY KEY)")
	awaitArchived(t, conn, now())

	link(os.DevNull)
	query(t, conn, "INSERT INTO t VALUES (1)")
	poll.Until(t, "a failure in the metrics", func() bool { return metric(t, node, "ssmr_archive_consecutive_failures") > 0 })
	query(t, conn, "INSERT INTO t VALUES (2)")
	outage := now()
	query(t, conn, "INSERT INTO t VALUES (3)")
	link(stored)
	awaitArchived(t, conn, outage)
	expect(t, conn, "SELECT failures, error IS NULL FROM ssmr.archive", "[0 t]")
	if start := metric(t, node, "ssmr_archive_window_start_timestamp_seconds"); start == 0 || metric(t, node, "ssmr_archive_window_end_timestamp_seconds") < start {
		t.Error("the metrics have no window")
	}

	// A destination that lacks the archive gets a new one, with its own base.
	link(t.TempDir())
	node.Kill()
	node.Start()
	node.WaitReady(time.Minute)
	conn = connect(t, node, "postgres")
	waitFor(t, conn, "SELECT restorable_from > '"+outage+"' FROM ssmr.archive", "[t]")
	expectError(t, conn, restore(outage), "22023", "outside the restorable window", "The restorable window is from")
	expectError(t, conn, restore("infinity"), "22023", "outside the restorable window")
	expectError(t, conn, restore("soon"), "22007")
	query(t, conn, "%s", restore("latest"))
	expect(t, connect(t, node, "copy"), "SELECT count(*) FROM t", "[3]")

	// So does a destination that loses its files while the node is archiving.
	emptied := now()
	link(t.TempDir())
	node.WaitLog("files of the archive are missing")
	waitFor(t, conn, "SELECT restorable_from > '"+emptied+"' FROM ssmr.archive", "[t]")
	query(t, conn, "DROP DATABASE copy WITH (FORCE)")
	query(t, conn, "%s", restore("latest"))
	expect(t, connect(t, node, "copy"), "SELECT count(*) FROM t", "[3]")

	node.Terminate()
	node.Configure("--backup-archive=false")
	node.Start()
	node.WaitReady(time.Minute)
	node.WaitLog("stopped archiving")
	conn = connect(t, node, "postgres")
	waitFor(t, conn, "SELECT count(*) FROM ssmr.archive", "[0]")
	query(t, conn, "DROP DATABASE copy WITH (FORCE)")

	link(stored)
	files, _ := filepath.Glob(stored + "/changes-*/*.schema.zst")
	rows := strings.Replace(files[len(files)-1], ".schema", "", 1)
	intact, err := os.ReadFile(rows)
	must(err)
	must(os.WriteFile(rows, intact[:len(intact)-1], 0o600))
	expectCommand(t, false, filepath.Base(rows), "backup", "verify", url)
	expectError(t, conn, restore(outage), "XX001", filepath.Base(rows))
	must(os.Remove(rows))
	expectCommand(t, false, "are missing", "backup", "verify", url)
	expectCommand(t, true, "Changes are missing", "backup", "list", url)
	expectError(t, conn, restore(outage), "XX001", "are missing")
	expectError(t, conn, restore("latest"), "XX001", "are missing")
	must(os.WriteFile(rows, intact, 0o600))
	expectCommand(t, true, "archive", "backup", "verify", url)
	query(t, conn, "%s", restore(outage))
	expect(t, connect(t, node, "copy"), "SELECT array_agg(id ORDER BY id) FROM t", "[{1,2}]")
}

// TestEncryptedArchive restores an instant from an encrypted archive, and tries the same with a wrong key, a changed byte and no segments.
func TestEncryptedArchive(t *testing.T) {
	t.Parallel()
	dir, key, other := t.TempDir(), filepath.Join(t.TempDir(), "key"), filepath.Join(t.TempDir(), "key")
	expectCommand(t, true, "", "backup", "keygen", key)
	expectCommand(t, true, "", "backup", "keygen", other)
	url := "file://" + dir + "?KEY_FILE=" + key
	node := harness.Start(t, 1, "--backup-url", url, "--backup-archive").Nodes[0]
	conn := connect(t, node, "postgres")
	waitFor(t, conn, "SELECT restorable_from IS NOT NULL FROM ssmr.archive", "[t]")
	query(t, conn, "CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (7)")
	instant := now()
	query(t, conn, "DROP TABLE item")
	awaitArchived(t, conn, instant)
	query(t, conn, "RESTORE DATABASE postgres AS copy FROM '%s' AS OF '%s'", url, instant)
	expect(t, connect(t, node, "copy"), "SELECT id FROM item", "[7]")
	expectCommand(t, true, "Restorable from", "backup", "verify", url)
	expectCommand(t, true, "needs another KEY_FILE", "backup", "list", "file://"+dir)

	rejected := func(url, text string) {
		t.Helper()
		_, err := conn.Exec(t.Context(), fmt.Sprintf("RESTORE DATABASE postgres AS partial FROM '%s' AS OF '%s'", url, instant))
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("a restore from %s returned %v, want an error with %q", url, err, text)
		}
		expect(t, conn, "SELECT count(*) FROM pg_database WHERE datname = 'partial'", "[0]")
	}
	rejected("file://"+dir, "needs the parameter KEY_FILE")
	rejected("file://"+dir+"?KEY_FILE="+other, "another key")
	segments, _ := filepath.Glob(filepath.Join(dir, "changes-*", "*.zst"))
	for _, path := range segments {
		data, err := os.ReadFile(path)
		if err == nil {
			data[len(data)-1] ^= 1
			err = os.WriteFile(path, data, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	rejected(url, "damaged")
	expectCommand(t, false, "damaged", "backup", "verify", url)

	node.Kill()
	for _, path := range segments {
		if err := os.RemoveAll(filepath.Dir(path)); err != nil {
			t.Fatal(err)
		}
	}
	expectCommand(t, false, "is missing, so no time after backup", "backup", "verify", url)
	secret, _ := os.ReadFile(key)
	if strings.Contains(node.Log(1000), strings.TrimSpace(string(secret))) {
		t.Error("the key is in the log")
	}
}

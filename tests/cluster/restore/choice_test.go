//go:build cluster

package restore

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/tests/lib/harness"
	"github.com/ssmr/ssmr/tests/lib/testcluster"
)

// backUp executes a BACKUP statement and returns the backup's ID. The next backup has a later ID.
func backUp(t *testing.T, conn *pgx.Conn, format string, args ...any) string {
	t.Helper()
	defer time.Sleep(time.Second)
	return strings.Fields(value(t, conn, format, args...))[0]
}

// hide renames the files that match a pattern, and returns a function that brings them back.
func hide(t *testing.T, pattern ...string) (reveal func()) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(pattern...))
	if len(paths) == 0 {
		t.Fatalf("no file matches %q", pattern)
	}
	rename := func(from, to string) {
		for _, path := range paths {
			if err := os.Rename(path+from, path+to); err != nil {
				t.Fatal(err)
			}
		}
	}
	rename("", ".hidden")
	return func() { rename(".hidden", "") }
}

// expectRestored restores the database shop as copy, and checks the number of its sales.
func expectRestored(t *testing.T, n *harness.Node, from string, sales int) {
	t.Helper()
	conn := connect(t, n, "postgres")
	query(t, conn, "RESTORE DATABASE shop AS copy %s", from)
	expect(t, connect(t, n, "copy"), "SELECT count(*) FROM sale", fmt.Sprintf("[%d]", sales))
	query(t, conn, "DROP DATABASE copy WITH (FORCE)")
}

// createShop creates the database shop with some sales, and connects to it.
func createShop(t *testing.T, n *harness.Node, sales int) *pgx.Conn {
	query(t, connect(t, n, "postgres"), "CREATE DATABASE shop")
	shop := connect(t, n, "shop")
	query(t, shop, "CREATE TABLE sale (id serial PRIMARY KEY) WITH ('placement.group' = 'id')")
	sell(t, shop, sales)
	return shop
}

func sell(t *testing.T, shop *pgx.Conn, sales int) {
	query(t, shop, "INSERT INTO sale SELECT FROM generate_series(1, %d)", sales)
}

func TestRestoreChoosesLatestState(t *testing.T) { testcluster.Run(t, testRestoreChoosesLatestState) }

func testRestoreChoosesLatestState(t *testing.T) {
	dir := t.TempDir()
	url := "file://" + dir
	from := "FROM '" + url + "'"
	source := testcluster.Start(t, 1, "--backup-url", url, "--backup-archive").Nodes[0]
	shop := createShop(t, source, 1)
	awaitArchived(t, shop, now())
	base := backUp(t, shop, "BACKUP TO '%s'", url)
	sell(t, shop, 1)
	backUp(t, shop, "BACKUP DATABASE shop TO '%s'", url)
	awaitArchived(t, shop, now())
	sell(t, shop, 1)
	awaitArchived(t, shop, now())
	expectError(t, shop, "RESTORE GROUP sale WHERE id = 1 "+from, "55000", "must name the state")
	query(t, shop, "RESTORE GROUP sale WHERE id = 1 %s BACKUP 'latest'", from)
	source.Terminate()

	// The new cluster has the same settings, and so starts an archive of its own.
	fresh := testcluster.Start(t, 1, "--backup-url", url, "--backup-archive").Nodes[0]
	time.Sleep(time.Minute)
	query(t, connect(t, fresh, "postgres"), "RESTORE %s", from)
	expect(t, connect(t, fresh, "shop"), "SELECT count(*) FROM sale", "[3]")
	fresh.Terminate()

	n := testcluster.Start(t, 1).Nodes[0]
	conn := connect(t, n, "postgres")
	cluster := " CLUSTER '" + manifestOf(t, url, base).Cluster + "'"
	expectRestored(t, n, from+cluster, 3)
	expectRestored(t, n, from+cluster+" BACKUP 'latest'", 2)
	expectRestored(t, n, from+" BACKUP '"+base+"'", 1)
	expectRestored(t, n, from+" BACKUP '"+base+"' AS OF 'latest'", 3)

	// Each missing part is an error, and never a reason to restore less.
	reveal := hide(t, dir, "changes-*")
	expectError(t, conn, "RESTORE "+from+cluster, "XX001", "archived after backup "+base+" are missing")
	expectError(t, conn, "RESTORE DATABASE shop "+from+cluster, "XX001", "are missing")
	expectRestored(t, n, from+cluster+" BACKUP 'latest'", 2)
	reveal()
	segments, _ := filepath.Glob(filepath.Join(dir, "changes-"+manifestOf(t, url, base).Base().Archive+"-*", "*[0-9].zst"))
	reveal = hide(t, segments[len(segments)-2])
	expectError(t, conn, "RESTORE "+from+cluster, "XX001", "are missing")
	reveal()
	reveal = hide(t, segments[len(segments)-1])
	for _, clause := range []string{cluster, " BACKUP '" + base + "' AS OF 'latest'"} {
		expectError(t, conn, "RESTORE "+from+clause, "XX001", "are missing")
	}
	reveal()

	// A later backup takes precedence over an archive that has ended.
	source.Configure("--backup-archive=false")
	source.Start()
	source.WaitReady(time.Minute)
	source.WaitLog("stopped archiving")
	shop = connect(t, source, "shop")
	sell(t, shop, 1)
	last := backUp(t, shop, "BACKUP TO '%s'", url)
	expectRestored(t, n, from+cluster, 4)
	expectRestored(t, n, from+cluster+" AS OF 'latest'", 4)
	hide(t, dir, last, "manifest.json")
	expectError(t, conn, "RESTORE "+from+cluster, "XX001", last)
}

func TestRestoreDoesNotSkipLostManifest(t *testing.T) {
	testcluster.Run(t, testRestoreDoesNotSkipLostManifest)
}

func testRestoreDoesNotSkipLostManifest(t *testing.T) {
	dir, n := t.TempDir(), testcluster.Start(t, 1).Nodes[0]
	from, shop := "FROM 'file://"+dir+"'", createShop(t, n, 0)
	var ids []string
	for range 3 {
		sell(t, shop, 1)
		ids = append(ids, backUp(t, shop, "BACKUP TO 'file://%s'", dir))
	}
	hide(t, dir, ids[0], "manifest.json")
	expectRestored(t, n, from, 3)
	hide(t, dir, ids[2], "manifest.json")
	for _, clause := range []string{"", " BACKUP 'latest'"} {
		expectError(t, shop, "RESTORE DATABASE shop AS copy "+from+clause, "XX001", ids[2], "manifest.json")
	}
	expectRestored(t, n, from+" BACKUP '"+ids[1]+"'", 2)
	hide(t, dir, ids[2], "finished") // as if its node had been killed
	expectRestored(t, n, from, 2)

	var notices string
	config := shop.Config()
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices += n.Message + "\n" }
	listener, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close(t.Context())
	query(t, listener, "RESTORE DATABASE shop AS announced %s", from)
	if want := "as of " + manifestOf(t, "file://"+dir, ids[1]).Started.Format(time.DateTime); !strings.Contains(notices, want) {
		t.Errorf("the notices are %q, want one with %q", notices, want)
	}

	// In release 0.2.0, an interrupted backup looks like one that has lost its manifest.
	if err := os.Truncate(filepath.Join(dir, ids[2], "started"), 0); err != nil {
		t.Fatal(err)
	}
	expectError(t, shop, "RESTORE DATABASE shop AS copy "+from, "XX001", ids[2], "incomplete or damaged")
	expectRestored(t, n, from+" BACKUP '"+ids[1]+"'", 2)
}

func TestRestoreDoesNotGuess(t *testing.T) { testcluster.Run(t, testRestoreDoesNotGuess) }

func testRestoreDoesNotGuess(t *testing.T) {
	url := "file://" + t.TempDir()
	from := "FROM '" + url + "'"
	production := testcluster.Start(t, 1).Nodes[0]
	shop := createShop(t, production, 1)
	backUp(t, shop, "BACKUP DATABASE postgres TO '%s'", url)
	backUp(t, shop, "BACKUP DATABASE shop TO '%s'", url)
	fresh := testcluster.Start(t, 1).Nodes[0]
	conn := connect(t, fresh, "postgres")
	expectError(t, conn, "RESTORE "+from, "55000", "several databases", "'postgres'", "'shop'")
	own := backUp(t, shop, "BACKUP TO '%s'", url)

	staging := testcluster.Start(t, 1, "--backup-url", url, "--backup-archive").Nodes[0]
	other := createShop(t, staging, 2)
	waitFor(t, other, "SELECT restorable_from IS NOT NULL FROM ssmr.archive", "[t]")
	instant := now()
	awaitArchived(t, other, instant)
	expectRestored(t, production, from, 1)
	expectRestored(t, staging, from, 2)
	expectError(t, shop, "RESTORE DATABASE shop AS copy "+from+" AS OF '"+instant+"'", "58P01", "no archive")
	for _, sql := range []string{"RESTORE " + from, "RESTORE DATABASE shop " + from, "RESTORE " + from + " BACKUP 'latest'", "RESTORE " + from + " AS OF 'latest'"} {
		expectError(t, conn, sql, "55000", "several clusters", manifestOf(t, url, own).Cluster, own)
	}
	expectError(t, conn, "RESTORE "+from+" CLUSTER 'other'", "58P01")
	expectError(t, conn, "RESTORE "+from+" CLUSTER 'other' BACKUP '"+own+"'", "58P01", manifestOf(t, url, own).Cluster)
	expectRestored(t, fresh, from+" CLUSTER '"+manifestOf(t, url, own).Cluster+"'", 1)
}

// An existing database keeps its definition, so a restore into it must not change the order of the restored text.
func TestRestoreKeepsCollation(t *testing.T) { testcluster.Run(t, testRestoreKeepsCollation) }

func testRestoreKeepsCollation(t *testing.T) {
	n, url := testcluster.Start(t, 1).Nodes[0], "file://"+t.TempDir()
	conn := connect(t, n, "postgres")
	for _, sql := range []string{"shop LOCALE 'sv_SE.UTF-8'", "swedish LOCALE 'sv_SE.utf8'", "german LOCALE 'de_DE.UTF-8'", "plain"} {
		query(t, conn, "CREATE DATABASE %s", sql)
	}
	query(t, connect(t, n, "shop"), "CREATE TABLE word AS VALUES ('ä'), ('Z'), ('b')")
	query(t, conn, "BACKUP DATABASE shop TO '%s'", url)
	for _, name := range []string{"german", "plain", "postgres"} {
		expectError(t, conn, "RESTORE DATABASE shop AS "+name+" FROM '"+url+"'", "42P04", "another collation")
	}
	query(t, conn, "RESTORE DATABASE shop AS swedish FROM '%s'", url)
	expect(t, connect(t, n, "swedish"), "SELECT string_agg(column1, '' ORDER BY column1) FROM word", "[bZä]")
}

func manifestOf(t *testing.T, url, id string) *backup.Manifest {
	t.Helper()
	u, err := backup.ParseURL(url)
	if err != nil {
		t.Fatal(err)
	}
	dest, err := backup.Open(u)
	if err != nil {
		t.Fatal(err)
	}
	defer dest.Close()
	r, err := dest.Backup(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	return r.Manifest
}

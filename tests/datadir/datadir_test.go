// Package datadir opens a data directory and restores a backup of each format version. They were written earlier and
// are checked in, to show that the current code still reads them. See docs/formats.md.
package datadir

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/plugins/host/hosttest"
	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

var regenerate = flag.Bool("regenerate", false, "write the fixtures of the current format version, from the SQL scripts")

func dataDirFixture(version int) string { return fmt.Sprintf("testdata/datadir-%d.tar.gz", version) }
func backupFixture(version int) string  { return fmt.Sprintf("testdata/backup-%d.tar.gz", version) }

// lastPartition is the placement plugin of the fixture. The test binary serves it.
type lastPartition struct{}

func (lastPartition) Name() string    { return "last" }
func (lastPartition) Version() string { return "1.0" }

func (lastPartition) Place(_ context.Context, batch *placement.Batch) ([]placement.Placement, error) {
	placed := make([]placement.Placement, len(batch.Objects))
	for i := range placed {
		placed[i] = placement.Placement{Partition: 4, Reason: "always the last"}
	}
	return placed, nil
}

func TestMain(m *testing.M) {
	if _, ok := hosttest.PluginName(); ok {
		placement.Serve(lastPartition{})
		return
	}
	m.Run()
}

func prepareNode(t *testing.T) *harness.Cluster {
	plugins := t.TempDir()
	hosttest.InstallPlugin(t, plugins, "last")
	return harness.Prepare(t, 1, "--partitions", "4", "--plugins-dir", plugins, "--plugins-call-timeout", "1m", "--plugins-start-timeout", "1m")
}

// start starts the node and waits until its plugin, if any, is ready. Until then, the fallback policy would place
// the rows.
func start(t *testing.T, cluster *harness.Cluster) {
	cluster.Start()
	awaitPlugin(t, cluster.Nodes[0])
}

func awaitPlugin(t *testing.T, node *harness.Node) {
	conn := harness.Connect(t, node)
	defer conn.Close(t.Context())
	poll.Until(t, "the plugin is ready", func() (ready bool) {
		if err := conn.QueryRow(harness.StepContext(t), "SELECT count(*) = 0 FROM ssmr.policies WHERE kind = 'plugin' AND state <> 'ready'").Scan(&ready); err != nil {
			t.Fatal(err)
		}
		return ready
	})
}

func TestFixtures(t *testing.T) {
	if *regenerate {
		writeFixtures(t)
	}
	for version := format.MinVersion; version <= format.Version; version++ {
		t.Run(fmt.Sprint("data directory of version ", version), func(t *testing.T) {
			checkUnappliedEntries(t, version)
			cluster := prepareNode(t)
			node := cluster.Nodes[0]
			extract(t, dataDirFixture(version), node.Dir)
			start(t, cluster)
			conn := harness.Connect(t, node)
			if got, want := run(t, conn, "SELECT version FROM ssmr.cluster"), fmt.Sprintln(version); got != want {
				t.Fatalf("the cluster has version %q, want %q", got, want)
			}
			check(t, node, "testdata/contents", version, false)
			check(t, node, "testdata/gated", version, false)
			harness.MustExec(t, conn, "ALTER CLUSTER FINALIZE UPGRADE")
			check(t, node, "testdata/writes", version, false)
		})
		t.Run(fmt.Sprint("backup of version ", version), func(t *testing.T) {
			cluster, dir := prepareNode(t), t.TempDir()
			node := cluster.Nodes[0]
			extract(t, backupFixture(version), dir)
			start(t, cluster)
			conn := harness.Connect(t, node)
			harness.MustExec(t, conn, "RESTORE FROM 'file://"+dir+"'")
			harness.MustExec(t, conn, "ANALYZE shop.purchase") // a backup has no statistics
			awaitPlugin(t, node)
			check(t, node, "testdata/contents", version, true)
			check(t, node, "testdata/writes", version, true)
		})
	}
}

// check runs a script against the fixture of a version. It skips the directives whose argument "since" is a later
// version, and those whose argument "before" is not. If the fixture was restored, it also skips the placement history,
// which a backup lacks.
func check(t *testing.T, node *harness.Node, script string, version int, restored bool) {
	datadriven.RunTest(t, script, func(t *testing.T, d *datadriven.TestData) string {
		since, before := 0, version+1
		d.MaybeScanArgs(t, "before", &before)
		if d.MaybeScanArgs(t, "since", &since); since > version || before <= version || restored && strings.HasPrefix(d.Input, "SHOW PLACEMENT HISTORY") {
			return d.Expected
		}
		conn := harness.Connect(t, node, func(c *pgx.ConnConfig) {
			d.MaybeScanArgs(t, "user", &c.User)
			d.MaybeScanArgs(t, "database", &c.Database)
		})
		defer conn.Close(t.Context())
		out := run(t, conn, d.Input)
		if d.HasArg("hide-times") {
			out = leadingTime.ReplaceAllString(out, "(time)")
		}
		return out
	})
}

// leadingTime matches a timestamp in the first column of a row.
var leadingTime = regexp.MustCompile(`(?m)^20\d\d-[^|]+`)

// run executes statements and returns their rows and errors, one on each line.
func run(t *testing.T, conn *pgx.Conn, script string) string {
	var out strings.Builder
	for _, statement := range statements(script) {
		results, err := conn.PgConn().Exec(harness.StepContext(t), statement).ReadAll()
		if failure := new(pgconn.PgError); errors.As(err, &failure) {
			fmt.Fprintln(&out, strings.TrimSpace("ERROR "+failure.Code+" "+failure.ConstraintName))
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		for _, result := range results {
			for _, row := range result.Rows {
				for i, value := range row {
					if value == nil {
						row[i] = []byte("NULL")
					}
				}
				fmt.Fprintf(&out, "%s\n", bytes.Join(row, []byte("|")))
			}
		}
	}
	return out.String()
}

// statements splits a script after each line that ends with a semicolon.
func statements(script string) []string { return strings.SplitAfter(strings.TrimSpace(script), ";\n") }

// writeFixtures runs flushed.sql and stops the server cleanly, which writes its state to disk. Then it
// runs logged.sql and kills the server, so that the log has entries that the stored state lacks. The backup has
// the effects of both scripts.
func writeFixtures(t *testing.T) {
	cluster := prepareNode(t)
	node := cluster.Nodes[0]
	execute := func(path string) {
		script, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		start(t, cluster)
		conn := harness.Connect(t, node)
		for _, statement := range statements(string(script)) {
			if database, ok := strings.CutPrefix(strings.TrimSpace(statement), `\connect `); ok {
				_ = conn.Close(t.Context())
				conn = harness.Connect(t, node, func(c *pgx.ConnConfig) { c.Database = strings.TrimSuffix(database, ";") })
			} else if _, err := conn.PgConn().Exec(harness.StepContext(t), statement).ReadAll(); err != nil {
				t.Errorf("%s: %v", statement, err)
			}
		}
		if t.Failed() {
			t.FailNow()
		}
	}
	execute("testdata/flushed.sql")
	if code := node.Terminate(); code != 0 {
		t.Fatalf("the server exited with status %d", code)
	}
	execute("testdata/logged.sql")
	node.Kill()

	// The sockets of plugins cannot be archived, and a starting server makes new ones.
	if err := os.RemoveAll(filepath.Join(node.Dir, "sockets")); err != nil {
		t.Fatal(err)
	}
	pack(t, dataDirFixture(format.Version), node.Dir)

	start(t, cluster)
	backups := t.TempDir()
	harness.MustExec(t, harness.Connect(t, node), "BACKUP TO 'file://"+backups+"'")
	pack(t, backupFixture(format.Version), backups)
	node.Kill()
}

// pack writes the contents of dir to a fixture.
func pack(t *testing.T, fixture, dir string) {
	var archive bytes.Buffer
	compressed, _ := gzip.NewWriterLevel(&archive, gzip.BestCompression) // the level is valid
	files := tar.NewWriter(compressed)
	if err := errors.Join(files.AddFS(os.DirFS(dir)), files.Close(), compressed.Close()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(fixture, archive.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// extract unpacks a fixture into dir.
func extract(t *testing.T, fixture, dir string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	archive, err := os.ReadFile(fixture)
	if err != nil {
		t.Fatalf("%v; run \"make formats-fixture\"", err)
	}
	compressed, err := gzip.NewReader(bytes.NewReader(archive))
	must(err)
	must(os.MkdirAll(dir, 0o700))
	for files := tar.NewReader(compressed); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		must(err)
		path := filepath.Join(dir, header.Name)
		if header.Typeflag == tar.TypeDir {
			must(os.Mkdir(path, 0o700))
			continue
		}
		content, err := io.ReadAll(files)
		must(errors.Join(err, os.WriteFile(path, content, 0o600)))
	}
}

// checkUnappliedEntries checks that the fixture's state has the effects of flushed.sql but not those of
// logged.sql. Opening the fixture therefore decodes both stored state and log entries.
func checkUnappliedEntries(t *testing.T, version int) {
	dir := t.TempDir()
	extract(t, dataDirFixture(version), dir)
	store, err := storage.Open(filepath.Join(dir, "state"), storage.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	space, err := store.Space(object.OracleRaftGroup) // a single node has no other Raft group
	if err != nil {
		t.Fatal(err)
	}
	it, err := space.NewIterator(nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	var flushed, logged bool
	for ok := it.First(); ok; ok = it.Next() {
		flushed = flushed || bytes.Contains(it.Value(), []byte("last row of flushed.sql"))
		logged = logged || bytes.Contains(it.Value(), []byte("first row of logged.sql"))
	}
	if !flushed || logged {
		t.Fatalf("the stored state has flushed.sql: %t, and logged.sql: %t; want only the former", flushed, logged)
	}
}

package datadir

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/server"
	"github.com/ssmr/ssmr/server/durability/datadir"
)

// oldestVersion is the oldest format version that release 0.1.0 can upgrade.
const oldestVersion = 7

// fixture identifies a data directory and a backup with the same contents.
type fixture struct {
	created int // the format version under which the SQL scripts ran
	version int // the cluster's version, which is later if the cluster was upgraded afterwards
}

func (f fixture) String() string {
	if f.created == f.version {
		return fmt.Sprint(f.version)
	}
	return fmt.Sprintf("%d-from-%d", f.version, f.created)
}

func (f fixture) dataDir() string { return fmt.Sprintf("testdata/datadir-%s.tar.gz", f) }
func (f fixture) backup() string  { return fmt.Sprintf("testdata/backup-%s.tar.gz", f) }

// writeFixtures runs flushed.sql and stops the node cleanly, which writes its state to disk. Then it runs logged.sql.
// The fixture has the earlier state store and the later log, as after a power failure, so that the log has entries that the
// stored state lacks. The backup has the effects of both scripts.
func writeFixtures(t *testing.T) {
	f, dir := fixture{format.Version, format.Version}, t.TempDir()
	if err := startAndExecute(t, dir, "testdata/flushed.sql").Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	crashed := t.TempDir()
	copyEntries(t, crashed, dir, datadir.StateDir)
	startAndExecute(t, dir, "testdata/logged.sql")
	copyEntries(t, crashed, dir, datadir.LogDir, datadir.StatisticsDir, datadir.AttemptsFile, datadir.IdentityFile, datadir.IdentityCopyFile, datadir.LockFile)
	pack(t, f.dataDir(), crashed)

	backups := t.TempDir()
	mustExec(t, connect(t, start(t, extract(t, f.dataDir()))), "BACKUP TO 'file://"+backups+"'")
	pack(t, f.backup(), backups)
}

// copyEntries copies the named files and subdirectories from one directory to another.
func copyEntries(t *testing.T, to, from string, names ...string) {
	for _, name := range names {
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		content, err := os.ReadFile(source)
		if errors.Is(err, syscall.EISDIR) {
			err = os.CopyFS(target, os.DirFS(source))
		} else if err == nil {
			err = os.WriteFile(target, content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// startAndExecute starts a node and runs a script. Its tables are spread by hash, so that the log has commits across partitions.
func startAndExecute(t *testing.T, dir, path string) *server.Node {
	script, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	node := start(t, dir, "--default-placement", "hash")
	conn := connect(t, node)
	for _, statement := range statements(string(script)) {
		if database, ok := strings.CutPrefix(strings.TrimSpace(statement), `\connect `); ok {
			_ = conn.Close(t.Context())
			conn = connect(t, node, func(c *pgx.ConnConfig) { c.Database = strings.TrimSuffix(database, ";") })
		} else {
			mustExec(t, conn, statement)
		}
	}
	return node
}

// archiveOf returns the contents of dir as a compressed tar file.
func archiveOf(t *testing.T, dir string) []byte {
	var archive bytes.Buffer
	compressed, _ := gzip.NewWriterLevel(&archive, gzip.BestCompression) // the level is valid
	files := tar.NewWriter(compressed)
	if err := errors.Join(files.AddFS(os.DirFS(dir)), files.Close(), compressed.Close()); err != nil {
		t.Fatal(err)
	}
	return archive.Bytes()
}

// pack writes the contents of dir to a file.
func pack(t *testing.T, file, dir string) {
	if err := os.WriteFile(file, archiveOf(t, dir), 0o644); err != nil {
		t.Fatal(err)
	}
}

// extract unpacks a file into a new directory.
func extract(t *testing.T, file string) (dir string) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	archive, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v; run \"make formats-fixture\"", err)
	}
	compressed, err := gzip.NewReader(bytes.NewReader(archive))
	must(err)
	dir = t.TempDir()
	for files := tar.NewReader(compressed); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return dir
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
func checkUnappliedEntries(t *testing.T, f fixture) {
	dir := extract(t, f.dataDir())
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

package backup

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

var (
	epoch        = time.Date(2026, 3, 14, 2, 0, 0, 0, time.UTC)
	wholeCluster = Source{Cluster: "c1"}
)

func at(t time.Time) func() time.Time { return func() time.Time { return t } }

// must returns v, and panics if err is not nil.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError checks that err wraps kind, unless that is nil, and that its message contains text.
func wantError(t *testing.T, err, kind error, text string) {
	t.Helper()
	if err == nil || kind != nil && !errors.Is(err, kind) || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want %v containing %q", err, kind, text)
	}
}

// openDir returns a destination in a directory that does not exist yet.
func openDir(t testing.TB) (*Destination, string) {
	dir := filepath.Join(t.TempDir(), "a", "backups")
	return must(Open(URL{path: dir})), dir
}

// noise returns n bytes that do not compress.
func noise(seed byte, n int) []byte {
	data := make([]byte, n)
	rand.NewChaCha8([32]byte{seed}).Read(data)
	return data
}

// start writes files to a new backup, without committing it.
func start(t testing.TB, d *Destination, source Source, started time.Time, files map[string][]byte) *Writer {
	w := must(d.Create(t.Context(), source, at(started)))
	for name, data := range files {
		f := must(w.Create(t.Context(), name))
		must(f.Write(data))
		check(t, f.Close())
	}
	return w
}

func write(t testing.TB, d *Destination, source Source, started time.Time, files map[string][]byte) *Manifest {
	return must(start(t, d, source, started, files).Commit(t.Context(), nil))
}

func read(ctx context.Context, r *Reader, name string) ([]byte, error) {
	f, err := r.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

func listIDs(t *testing.T, d *Destination) (ids []string) {
	for _, b := range must(d.List(t.Context())) {
		ids = append(ids, b.ID)
	}
	return ids
}

func TestRoundTrip(t *testing.T) {
	d, _ := openDir(t)
	testRoundTrip(t, d)
}

func testRoundTrip(t *testing.T, d *Destination) {
	files := map[string][]byte{
		"empty": nil, "small": []byte("rows"), "one-block": noise(1, blockSize), "random": noise(2, 17*blockSize+5),
		"text": bytes.Repeat([]byte("compressible "), 200_000), "manifest.json": []byte("does not collide"),
	}
	w := must(d.Create(t.Context(), Source{Cluster: "c1", Database: "shop"}, at(epoch)))
	var writers sync.WaitGroup
	for name, data := range files {
		writers.Go(func() {
			f := must(w.Create(t.Context(), name))
			for piece := range slices.Chunk(data, 300_001) {
				must(f.Write(piece))
			}
			if err := f.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	writers.Wait()
	_, err := d.Backup(t.Context(), w.ID())
	wantError(t, err, ErrIncomplete, manifestName)
	m := must(w.Commit(t.Context(), []byte(`{"tables": 3}`)))
	check(t, w.Abort(t.Context()))

	r := must(d.Backup(t.Context(), ""))
	if got := r.Manifest; got.ID != m.ID || got.Database != "shop" || !got.Started.Equal(epoch) || string(got.Contents) != `{"tables":3}` {
		t.Errorf("manifest: %+v", got)
	}
	var total, verified int64
	for name, want := range files {
		total += int64(len(want))
		if got := must(read(t.Context(), r, name)); !bytes.Equal(got, want) {
			t.Errorf("file %s differs", name)
		}
	}
	check(t, r.Verify(t.Context(), func(done int64) { verified = done }))
	if verified != total || m.Files.Size() != total || m.Files.StoredSize() > total-2_000_000 {
		t.Errorf("wrote %d bytes; verified %d, size %d, stored size %d", total, verified, m.Files.Size(), m.Files.StoredSize())
	}
	_, err = r.Open(t.Context(), "other")
	wantError(t, err, ErrNotFound, "other.zst")
}

func TestAbortKeepsEarlierBackups(t *testing.T) {
	d, _ := openDir(t)
	testAbort(t, d)
}

func testAbort(t *testing.T, d *Destination) {
	first := write(t, d, wholeCluster, epoch, map[string][]byte{"rows": []byte("first")})
	w := start(t, d, wholeCluster, epoch, map[string][]byte{"rows": []byte("second")})
	ctx, cancel := context.WithCancel(t.Context())
	f := must(w.Create(ctx, "open"))
	must(f.Write(noise(1, 9*blockSize)))
	_, err := w.Commit(ctx, nil)
	wantError(t, err, nil, `"open.zst" of backup `+w.ID()+" is still open")
	cancel()
	_, err = f.Write(noise(1, blockSize))
	wantError(t, err, context.Canceled, "open.zst")
	_, err = w.Commit(t.Context(), nil)
	wantError(t, err, context.Canceled, "open.zst")
	check(t, w.Abort(ctx))
	if ids := listIDs(t, d); !slices.Equal(ids, []string{first.ID}) {
		t.Errorf("backups after Abort: %v", ids)
	}
	check(t, must(d.Backup(t.Context(), "")).Verify(t.Context(), nil))
}

func TestWriterRejects(t *testing.T) {
	d, dir := openDir(t)
	w := start(t, d, wholeCluster, epoch, map[string][]byte{"rows": nil})
	for _, name := range []string{"", "../x", "a/b", ".hidden", "Upper", "rows", strings.Repeat("n", 101)} {
		_, err := w.Create(t.Context(), name)
		wantError(t, err, nil, "could not create")
	}
	_, err := w.Commit(t.Context(), []byte("{"))
	wantError(t, err, nil, "could not encode")
	check(t, os.Remove(filepath.Join(dir, w.ID(), "rows.zst")))
	_, err = w.Commit(t.Context(), nil)
	wantError(t, err, ErrDamaged, "rows.zst")

	_, err = must(Open(URL{path: filepath.Join(dir, w.ID(), markerName)})).Create(t.Context(), wholeCluster, time.Now)
	wantError(t, err, syscall.ENOTDIR, "could not start a backup")
}

func TestDamagedFiles(t *testing.T) {
	data := noise(1, 2*blockSize)
	edit := func(change func(b []byte) []byte) func(string) error {
		return func(path string) error { return os.WriteFile(path, change(must(os.ReadFile(path))), 0o600) }
	}
	for name, damage := range map[string]func(path string) error{
		"missing":          os.Remove,
		"truncated":        edit(func(b []byte) []byte { return b[:len(b)-1] }),
		"a block is lost":  edit(func(b []byte) []byte { return b[:len(b)/2] }),
		"extended":         edit(func(b []byte) []byte { return append(b, 0) }),
		"flipped header":   edit(func(b []byte) []byte { b[11] ^= 0x40; return b }),
		"flipped data":     edit(func(b []byte) []byte { b[len(b)-100] ^= 1; return b }),
		"reordered blocks": edit(func(b []byte) []byte { return slices.Concat(b[len(b)/2:], b[:len(b)/2]) }),
		"another file": func(path string) error {
			return os.WriteFile(path, must(os.ReadFile(filepath.Join(filepath.Dir(path), "twin.zst"))), 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d, dir := openDir(t)
			m := write(t, d, wholeCluster, epoch, map[string][]byte{"rows": data, "twin": noise(2, len(data))})
			check(t, damage(filepath.Join(dir, m.ID, "rows.zst")))
			r := must(d.Backup(t.Context(), m.ID))
			wantError(t, r.Verify(t.Context(), nil), ErrDamaged, `"rows.zst" of backup `+m.ID)
			got, err := read(t.Context(), r, "rows")
			wantError(t, err, ErrDamaged, `"rows.zst" of backup `+m.ID)
			if !bytes.HasPrefix(data, got) {
				t.Error("Read returned damaged bytes")
			}
		})
	}
}

func TestSpecialFilesAreNotOpened(t *testing.T) {
	d, dir := openDir(t)
	m := write(t, d, wholeCluster, epoch, map[string][]byte{"link": nil, "pipe": nil})
	link, pipe := filepath.Join(dir, m.ID, "link.zst"), filepath.Join(dir, m.ID, "pipe.zst")
	check(t, errors.Join(os.Remove(link), os.Symlink("/dev/null", link), os.Remove(pipe), syscall.Mkfifo(pipe, 0o600)))
	for _, name := range []string{"link", "pipe"} {
		_, err := read(t.Context(), must(d.Backup(t.Context(), "")), name)
		wantError(t, err, nil, "not a regular file")
	}
}

func TestChoosingABackup(t *testing.T) {
	d, dir := openDir(t)
	_, err := d.Backup(t.Context(), "")
	wantError(t, err, ErrNotFound, dir)
	cluster := write(t, d, wholeCluster, epoch, nil)
	database := write(t, d, Source{Cluster: "c1", Database: "shop"}, epoch.Add(time.Second), nil)
	incomplete := start(t, d, wholeCluster, epoch.Add(time.Hour), nil)
	check(t, os.Mkdir(filepath.Join(dir, "lost+found"), 0o700))

	if ids := listIDs(t, d); !slices.Equal(ids, []string{cluster.ID, database.ID, incomplete.ID()}) {
		t.Errorf("List: %v", ids)
	}
	if got := must(d.Backup(t.Context(), "")).Manifest.ID; got != database.ID {
		t.Errorf("the latest backup is %s, want %s", got, database.ID)
	}
	if got := must(d.Latest(t.Context(), func(m *Manifest) bool { return m.Database == "" })).Manifest.ID; got != cluster.ID {
		t.Errorf("the latest backup of the cluster is %s, want %s", got, cluster.ID)
	}
	_, err = d.Backup(t.Context(), "../backups/"+cluster.ID)
	wantError(t, err, ErrNotFound, "")
	_, err = d.Latest(t.Context(), func(*Manifest) bool { return false })
	wantError(t, err, ErrNotFound, incomplete.ID()+` is incomplete: file "manifest.json" is missing`)

	check(t, os.Truncate(filepath.Join(dir, database.ID, manifestName), 100))
	_, err = d.Backup(t.Context(), "")
	wantError(t, err, ErrDamaged, database.ID)
	must(d.Backup(t.Context(), cluster.ID))
	wantError(t, must(d.List(t.Context()))[1].Err, ErrDamaged, manifestName)

	// Unlike an unfinished backup, one that has lost its manifest is not skipped.
	check(t, os.Remove(filepath.Join(dir, database.ID, manifestName)))
	_, err = d.Backup(t.Context(), "")
	wantError(t, err, ErrDamaged, `"manifest.json" of backup `+database.ID+" is damaged: it is missing")
}

func TestPrune(t *testing.T) {
	const day = 24 * time.Hour
	d, dir := openDir(t)
	now := time.Now()
	rows := map[string][]byte{"rows": []byte("rows")}
	complete := func(source Source, age time.Duration) string { return write(t, d, source, now.Add(-age), rows).ID }
	incomplete := func(age, idle time.Duration) string {
		id := start(t, d, wholeCluster, now.Add(-age), rows).ID()
		check(t, os.Chtimes(filepath.Join(dir, id, markerName), now, now.Add(-age)))
		check(t, os.Chtimes(filepath.Join(dir, id, "rows.zst"), now, now.Add(-idle)))
		return id
	}
	shop := Source{Cluster: "c1", Database: "shop"}
	expired := []string{complete(wholeCluster, 30*day), complete(shop, 40*day)}
	abandoned := incomplete(3*day, 2*day)
	lostFile, unreadable := complete(wholeCluster, 10*day), complete(wholeCluster, 50*day)
	check(t, os.Remove(filepath.Join(dir, lostFile, "rows.zst")))
	check(t, os.Truncate(filepath.Join(dir, unreadable, manifestName), 10))
	kept := []string{
		complete(wholeCluster, 20*day), complete(shop, 39*day), lostFile, unreadable,
		complete(Source{Cluster: "c2"}, 60*day), complete(Source{Cluster: "c2"}, 59*day),
		complete(Source{Cluster: "c1", Database: "recent"}, 6*day), complete(Source{Cluster: "c1", Database: "recent"}, day),
		incomplete(3*day, time.Hour), incomplete(time.Hour, time.Hour),
	}
	if removed := must(d.Prune(t.Context(), "c1", 0, now)).Removed; !slices.Equal(removed, []string{abandoned}) {
		t.Errorf("without a retention period, removed %v", removed)
	}
	if removed := must(d.Prune(t.Context(), "c1", 7*day, now)).Removed; !slices.Equal(removed, expired) {
		t.Errorf("removed %v, want %v", removed, expired)
	}
	if slices.Sort(kept); !slices.Equal(listIDs(t, d), kept) {
		t.Errorf("kept %v, want %v", listIDs(t, d), kept)
	}
}

// allocated returns the number of bytes that f allocates.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestMemoryIsBounded(t *testing.T) {
	if testing.Short() {
		t.Skip("computes on one goroutine")
	}
	d, _ := openDir(t)
	block := append(noise(1, blockSize/8), make([]byte, 7*blockSize/8)...)
	for _, step := range []func(){
		func() {
			w := start(t, d, wholeCluster, epoch, nil)
			f := must(w.Create(t.Context(), "rows"))
			for range 200 {
				must(f.Write(block))
			}
			check(t, f.Close())
			must(w.Commit(t.Context(), nil))
		},
		func() { check(t, must(d.Backup(t.Context(), "")).Verify(t.Context(), nil)) },
	} {
		if n := allocated(step); n > FileMemory {
			t.Errorf("allocated %d bytes for a file of 200 MiB", n)
		}
	}
}

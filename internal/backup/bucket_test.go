package backup

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/backup/s3"
	"github.com/ssmr/ssmr/internal/backup/s3/s3test"
)

// serve starts a server on the loopback interface, and returns its endpoint.
func serve(t *testing.T, h http.Handler) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

func openBucket(t *testing.T, endpoint, parameters string) *Destination {
	d := must(Open(must(ParseURL("s3://bucket?AWS_ACCESS_KEY_ID=id&AWS_SECRET_ACCESS_KEY=secret&AWS_ENDPOINT_URL=" + endpoint + parameters))))
	t.Cleanup(d.Close)
	return d
}

// TestFileAbovePartLimit uses parts of 16 bytes, so that 10,000 of them are too few for a small file.
func TestFileAbovePartLimit(t *testing.T) {
	var bucket s3test.Bucket
	tiny := must(s3.New(s3.Config{Endpoint: serve(t, &bucket), Bucket: "bucket", KeyID: "id", Secret: "secret", PartSize: 16}))
	defer tiny.Close()
	data := noise(1, int(tiny.MaxFileSize())+1000)
	m := write(t, &Destination{store: piecedStore{store: tiny, pieceSize: tiny.MaxFileSize()}}, wholeCluster, epoch, map[string][]byte{"rows": data})

	// A copy in a directory is a backup too.
	dir := t.TempDir()
	check(t, os.Mkdir(filepath.Join(dir, m.ID), 0o700))
	for _, key := range bucket.Keys() {
		check(t, os.WriteFile(filepath.Join(dir, key), bucket.Object(key), 0o600))
	}
	copied := &Destination{store: piecedStore{store: localStore(dir), pieceSize: tiny.MaxFileSize(), unlimited: true}}
	r := must(copied.Backup(t.Context(), m.ID))
	check(t, r.Verify(t.Context(), nil))
	if !bytes.Equal(must(read(t.Context(), r, "rows")), data) {
		t.Error("the file differs")
	}
}

func TestPieces(t *testing.T) {
	const pieceSize = 100
	dir := t.TempDir()
	d := &Destination{store: piecedStore{store: localStore(dir), pieceSize: pieceSize}}
	for size := pieceSize - 40; size < 4*pieceSize; size += 1 + size/(2*pieceSize)*20 { // some files end with a piece
		data := noise(1, size)
		m := write(t, d, wholeCluster, epoch, map[string][]byte{"rows": data})
		r := must(d.Backup(t.Context(), m.ID))
		check(t, r.Verify(t.Context(), nil))
		pieces := must(filepath.Glob(filepath.Join(dir, m.ID, "rows.zst*")))
		if want := (m.Files.StoredSize() + pieceSize - 1) / pieceSize; int64(len(pieces)) != want || !bytes.Equal(must(read(t.Context(), r, "rows")), data) {
			t.Fatalf("a file of %d bytes differs, or has %d pieces instead of %d", size, len(pieces), want)
		}
		check(t, os.Remove(pieces[len(pieces)/2]))
		wantError(t, r.Verify(t.Context(), nil), ErrDamaged, "rows.zst")
		_, err := read(t.Context(), r, "rows")
		wantError(t, err, ErrDamaged, "rows.zst")
	}
}

func TestUnavailableBucket(t *testing.T) {
	var bucket s3test.Bucket
	var failures atomic.Int32
	d := openBucket(t, serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut && failures.Add(1) <= 2*3 {
			s3test.Fail(w, http.StatusServiceUnavailable, "SlowDown")
		} else {
			bucket.ServeHTTP(w, r)
		}
	})), "")
	testRoundTrip(t, d)
}

func TestManifestInColdStorage(t *testing.T) {
	for _, parameters := range []string{"", "&KEY_FILE=" + newKeyFile(t)} {
		var bucket s3test.Bucket
		d := openBucket(t, serve(t, &bucket), parameters)
		old, latest := write(t, d, wholeCluster, epoch, nil), write(t, d, wholeCluster, epoch.Add(time.Hour), nil)
		bucket.Freeze(old.ID + "/" + manifestName)
		list := must(d.List(t.Context()))
		wantError(t, list[0].Err, ErrColdStorage, old.ID)
		check(t, list[1].Err)
		if pruned := must(d.Prune(t.Context(), "c1", time.Hour, epoch.AddDate(1, 0, 0))); len(pruned.Removed) > 0 || !slices.Equal(pruned.Unreadable, []string{old.ID}) {
			t.Errorf("Prune returned %+v, want backup %s as unreadable", pruned, old.ID)
		}
		bucket.Freeze(latest.ID + "/" + manifestName)
		_, err := d.Latest(t.Context(), nil)
		wantError(t, err, ErrColdStorage, latest.ID)
	}
}

func TestPruneReportsVersioning(t *testing.T) {
	for _, versioned := range []bool{false, true} {
		d := openBucket(t, serve(t, &s3test.Bucket{Versioned: versioned}), "")
		for removals := range 2 {
			write(t, d, wholeCluster, epoch.Add(time.Duration(removals)*time.Hour), nil)
			pruned := must(d.Prune(t.Context(), "c1", time.Hour, epoch.AddDate(1, 0, 0)))
			if len(pruned.Removed) != removals || pruned.Versioned != (versioned && removals > 0) {
				t.Errorf("with versioning %t and %d expired backups, Prune returned %+v", versioned, removals, pruned)
			}
		}
	}
}

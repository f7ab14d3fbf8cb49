package backup

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

const testID = "20260314-020000.000-abcdef"

func manifestWithFiles(files string) []byte {
	return fmt.Appendf(nil, `{"id":%q,"files":[%s]}`, testID, files)
}

func fileEntry(name string, size int64) string {
	return fmt.Sprintf(`{"name":%q,"size":%d,"stored_size":1,"sha256":"%064d"}`, name, size, 0)
}

func TestHostileManifests(t *testing.T) {
	valid := seal(manifestWithFiles(fileEntry("a", 1)))
	must(decodeManifest(testID, valid))
	for _, c := range []struct {
		data []byte
		want string
	}{
		{nil, "unexpected EOF"},
		{[]byte("null"), "invalid version 0"},
		{bytes.Replace(valid, []byte(`"size":1`), []byte(`"size":2`), 1), "checksum mismatch"},
		{seal([]byte(`{"id":"other"}`)), "belongs to backup"},
		{seal([]byte(`{"other":1}`)), "unknown field"},
		{seal(manifestWithFiles(fileEntry("../../etc/passwd", 1))), "invalid file name"},
		{seal(manifestWithFiles(fileEntry("/etc/passwd", 1))), "invalid file name"},
		{seal(manifestWithFiles(fileEntry("a", -1))), "invalid size"},
		{seal(manifestWithFiles(fileEntry("a", 1<<62))), "invalid size"},
		{seal(manifestWithFiles(fileEntry("a", 1) + "," + fileEntry("a", 1))), "repeated"},
		{seal(manifestWithFiles(strings.Repeat("{},", 5*MaxFiles) + "{}")), "more than"},
		{make([]byte, maxManifestSize+1), "larger than"},
	} {
		_, err := decodeManifest(testID, c.data)
		wantError(t, err, ErrDamaged, c.want)
	}
	_, err := decodeManifest(testID, []byte(`{"version":2,"new":true}`))
	wantError(t, err, ErrVersion, "version 2")
}

// oneFileStore is a store in which every file has the same contents.
type oneFileStore struct {
	store
	data []byte
}

func (s oneFileStore) Open(context.Context, string, string) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(s.data)), nil
}

// forgeBlock returns a file of one block whose checksum is valid.
func forgeBlock(frame []byte) []byte {
	stored := append(make([]byte, blockHeaderSize), frame...)
	putBlockHeader(stored, len(frame), newBlockChecksum(testID, "rows").add(frame))
	return stored
}

// readForged reads stored as a file whose manifest has the right checksum and claims the given size.
func readForged(ctx context.Context, stored []byte, size int64) ([]byte, error) {
	file := File{Name: "rows", Size: size, StoredSize: int64(len(stored)), SHA256: fmt.Sprintf("%x", sha256.Sum256(stored))}
	return read(ctx, must(newReader(oneFileStore{data: stored}, &Manifest{ID: testID, Files: Files{file}})), "rows")
}

func TestDecompressionBombs(t *testing.T) {
	const size = 32 << 20
	zeros := make([]byte, size)
	encoder := must(newEncoder())
	var streamed bytes.Buffer // a streamed frame does not declare its size
	stream := must(zstd.NewWriter(&streamed, zstd.WithWindowSize(blockSize), zstd.WithEncoderConcurrency(1)))
	must(stream.Write(zeros))
	check(t, stream.Close())
	for name, frame := range map[string][]byte{
		"declared size": encoder.EncodeAll(zeros, nil),
		"unknown size":  streamed.Bytes(),
		"many frames":   bytes.Repeat(encoder.EncodeAll(zeros[:blockSize], nil), size/blockSize),
	} {
		n := allocated(func() {
			_, err := readForged(t.Context(), forgeBlock(frame), size)
			wantError(t, err, ErrDamaged, "could not decompress")
		})
		if n > FileMemory {
			t.Errorf("%s: allocated %d bytes", name, n)
		}
	}
	for _, claimed := range []int64{99, 101} {
		_, err := readForged(t.Context(), forgeBlock(encoder.EncodeAll(zeros[:100], nil)), claimed)
		wantError(t, err, ErrDamaged, "rows.zst")
	}
}

func FuzzManifest(f *testing.F) {
	f.Add(manifestWithFiles(fileEntry("a", 1) + "," + fileEntry("b", 2)))
	f.Add(seal(manifestWithFiles("")))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, stored := range [][]byte{data, seal(data)} {
			m, err := decodeManifest(testID, stored)
			if err != nil {
				wantError(t, err, nil, manifestName)
				continue
			}
			for _, file := range m.Files {
				if !filepath.IsLocal(file.Name) || filepath.Base(file.Name) != file.Name || file.Size < 0 || file.StoredSize < 0 {
					t.Errorf("accepted %+v", file)
				}
			}
		}
	})
}

func FuzzFile(f *testing.F) {
	frame := must(newEncoder()).EncodeAll([]byte(strings.Repeat("some rows, ", 20)), nil)
	f.Add(frame, uint32(220))
	f.Add(forgeBlock(frame), uint32(220))
	f.Fuzz(func(t *testing.T, data []byte, size uint32) {
		for _, stored := range [][]byte{data, forgeBlock(data)} {
			got, err := readForged(t.Context(), stored, int64(size))
			if len(got) > int(size) || err == nil && len(got) != int(size) || err != nil && !errors.Is(err, ErrDamaged) {
				t.Errorf("read %d of %d bytes: %v", len(got), size, err)
			}
		}
	})
}

var writeFixture = flag.Bool("write-fixture", false, "add a backup of the current version to testdata")

// TestStoredBackupsStayReadable reads a backup that was written when each version was introduced.
func TestStoredBackupsStayReadable(t *testing.T) {
	want := []byte(strings.Repeat("a row\n", 300_000))
	for version := 1; version <= Version; version++ {
		dir := must(filepath.Abs(fmt.Sprint("testdata/version", version)))
		d := must(Open(URL{path: dir}))
		if _, err := os.Stat(dir); err != nil && version == Version && *writeFixture {
			write(t, d, wholeCluster, epoch, map[string][]byte{"rows": want})
		}
		r := must(d.Backup(t.Context(), ""))
		if got := must(read(t.Context(), r, "rows")); !bytes.Equal(got, want) || r.Manifest.Source != wholeCluster {
			t.Errorf("the backup of version %d has other contents", version)
		}
	}
}

package backup

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func newKeyFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "key")
	check(t, CreateKeyFile(path))
	return path
}

func openEncrypted(dir, keyFile string) *Destination {
	return must(Open(must(ParseURL("file://" + dir + "?KEY_FILE=" + keyFile))))
}

func TestEncryptedSizes(t *testing.T) {
	s := openEncrypted(t.TempDir(), newKeyFile(t)).store
	for _, size := range []int{0, 1, ageChunkSize - 1, ageChunkSize, ageChunkSize + 1, 3 * ageChunkSize} {
		dir := fmt.Sprint(size)
		f := must(s.Create(t.Context(), dir, "file"))
		must(f.Write(noise(1, size)))
		check(t, f.Close())
		if got := must(s.Files(t.Context(), dir))[0].Size(); got != int64(size) {
			t.Errorf("a file of %d bytes is listed with %d", size, got)
		}
	}
}

func TestKeys(t *testing.T) {
	dir, key, other, started := t.TempDir(), newKeyFile(t), newKeyFile(t), time.Date(2026, 3, 14, 0, 0, 0, 0, time.UTC)
	rows := noise(1, 200_000)
	id := write(t, openEncrypted(dir, key), Source{Cluster: "visible"}, started, map[string][]byte{"rows": rows}).ID
	for _, path := range must(filepath.Glob(filepath.Join(dir, id, "*"))) {
		if stored := must(os.ReadFile(path)); bytes.Contains(stored, rows[:32]) || bytes.Contains(stored, []byte("visible")) {
			t.Errorf("%s is not encrypted", path)
		}
	}

	plain := must(Open(URL{path: dir}))
	for d, text := range map[*Destination]string{plain: "needs the parameter KEY_FILE", openEncrypted(dir, other): "another key"} {
		_, err := d.Latest(t.Context(), nil)
		wantError(t, err, ErrKey, text)
		if removed := must(d.Prune(t.Context(), "visible", time.Hour, time.Now().AddDate(1, 0, 0))).Removed; len(removed) > 0 {
			t.Errorf("without the key, Prune has removed %v", removed)
		}
	}

	both := filepath.Join(t.TempDir(), "keys")
	check(t, os.WriteFile(both, slices.Concat([]byte("\ufeff"), must(os.ReadFile(other)), must(os.ReadFile(key))), 0o600))
	r := must(openEncrypted(dir, both).Latest(t.Context(), nil))
	check(t, r.Verify(t.Context(), nil))
	if !bytes.Equal(must(read(t.Context(), r, "rows")), rows) {
		t.Error("the second key of a file does not return the rows")
	}

	write(t, plain, Source{Cluster: "forged"}, started.Add(time.Hour), nil)
	_, err := openEncrypted(dir, key).Latest(t.Context(), nil)
	wantError(t, err, ErrKey, "not encrypted")
}

func TestInvalidKeyFiles(t *testing.T) {
	path := newKeyFile(t)
	wantError(t, CreateKeyFile(path), os.ErrExist, "")
	key := strings.TrimSpace(string(must(os.ReadFile(path))))
	check(t, os.WriteFile(path, []byte(key[:len(key)-1]), 0o600))
	_, err := Open(URL{path: "/backups", keyFile: path})
	wantError(t, err, nil, "is invalid")
	for _, value := range []string{"", key} {
		_, other := ParseURL("s3://bucket?KEY_FILE=" + value)
		wantError(t, other, nil, "absolute path")
		err = errors.Join(err, other)
	}
	if strings.Contains(err.Error(), key[16:32]) {
		t.Errorf("the key is in %q", err)
	}
}

func TestMisplacedKeyFile(t *testing.T) {
	for _, text := range []string{"file:///backups&KEY_FILE=/key", "file:///backups/key_file=/key", "s3://bucket/prefix;KEY_FILE=/key"} {
		_, err := ParseURL(text)
		wantError(t, err, nil, "KEY_FILE must follow a question mark")
	}
}

// No byte of an encrypted backup can be changed or cut off unnoticed.
func TestEncryptedDamage(t *testing.T) {
	dir := t.TempDir()
	d := openEncrypted(dir, newKeyFile(t))
	id := write(t, d, Source{Cluster: "c"}, time.Now(), map[string][]byte{"rows": noise(1, 50)}).ID
	for _, name := range []string{manifestName, "rows" + fileSuffix} {
		path := filepath.Join(dir, id, name)
		intact := must(os.ReadFile(path))
		for i := range intact {
			changed := slices.Clone(intact)
			changed[i] ^= 1
			for _, data := range [][]byte{changed, intact[:i]} {
				check(t, os.WriteFile(path, data, 0o600))
				r, err := d.Latest(t.Context(), nil)
				if err == nil {
					err = r.Verify(t.Context(), nil)
				}
				if !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrKey) {
					t.Fatalf("%s with %d bytes and damage at offset %d: got error %v", name, len(data), i, err)
				}
			}
		}
		check(t, os.WriteFile(path, intact, 0o600))
	}
}

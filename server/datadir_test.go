package server

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/format"
)

func testConfig(t *testing.T, args ...string) *configs.Config {
	t.Helper()
	cfg, err := configs.Load(args, nil)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestDataDirCountsStarts(t *testing.T) {
	cfg := testConfig(t, "--data-dir", filepath.Join(t.TempDir(), "data"))
	for want := uint64(1); want <= 3; want++ {
		d, err := openDataDir(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if d.id.Incarnation != want {
			t.Errorf("start %d has incarnation %d", want, d.id.Incarnation)
		}
		if err := d.close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDataDirErrors(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	cfg := testConfig(t, "--data-dir", dir)
	d, err := openDataDir(cfg)
	if err != nil {
		t.Fatal(err)
	}
	rejected := func(cfg *configs.Config, want string) {
		t.Helper()
		got, err := openDataDir(cfg)
		if err == nil {
			got.close()
			t.Errorf("no error, want %q", want)
		} else if !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want %q", err, want)
		}
	}
	rejected(cfg, "in use by another ssmr-server")
	d.close()
	rejected(testConfig(t, "--data-dir", dir, "--node", "other"), `belongs to node "n1"`)
	rejected(testConfig(t, "--data-dir", dir, "--cluster-name", "other"), `belongs to cluster "ssmr"`)

	identity := filepath.Join(dir, identityFile)
	if err := os.Remove(filepath.Join(dir, identityCopyFile)); err != nil {
		t.Fatal(err)
	}
	for content, want := range map[string]string{
		`{"format": 999, "unknown": true}`:                             fmt.Sprintf("has format version 999, of a newer ssmr-server; this server supports format %s", format.Supported()),
		`{"format": 3, "unknown": true}`:                               fmt.Sprintf("has format version 3, of an older ssmr-server; this server supports format %s", format.Supported()),
		fmt.Sprintf(`{"format": %d, "unknown": true}`, format.Version): `damaged: json: unknown field "unknown"`,
		`{"format": `: "damaged",
		`{}`:          "damaged",
	} {
		if err := os.WriteFile(identity, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		rejected(cfg, want)
	}

	foreign := t.TempDir()
	if err := os.WriteFile(filepath.Join(foreign, "thesis.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	rejected(testConfig(t, "--data-dir", foreign), "not empty")
}

func TestCrashDuringTheFirstStart(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, identityFile+unfinishedSuffix), []byte(`{"form`), 0o600); err != nil {
		t.Fatal(err)
	}
	d, err := openDataDir(testConfig(t, "--data-dir", dir))
	if err != nil {
		t.Fatal(err)
	}
	d.close()
}

// TestIdentityIsRestoredFromItsCopy corrupts each byte of the identity file in turn, often leaving valid JSON. The
// identity must be restored from its copy.
func TestIdentityIsRestoredFromItsCopy(t *testing.T) {
	d, err := openDataDir(testConfig(t, "--data-dir", t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	want, path := d.id, filepath.Join(d.path, identityFile)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	cfg := testConfig(t)
	for i := range text {
		text[i] ^= 1
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		text[i] ^= 1
		d.id, d.identityDamage = nodeIdentity{}, nil
		err := d.readIdentity(cfg)
		if d.id.Checksum = 0; !errors.As(err, new(*format.VersionError)) && (!reflect.DeepEqual(d.id, want) || d.identityDamage == nil) {
			t.Errorf("byte %d: got %+v, %v", i, d.id, err)
		}
	}
}

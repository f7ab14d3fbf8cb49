package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/server/cluster/membership"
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
		d, err := Open(cfg, nil)
		if err != nil {
			t.Fatal(err)
		}
		if d.id.Incarnation != want {
			t.Errorf("start %d has incarnation %d", want, d.id.Incarnation)
		}
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDataDirErrors(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	cfg := testConfig(t, "--data-dir", dir)
	d, err := Open(cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	rejected := func(cfg *configs.Config, want string) {
		t.Helper()
		got, err := Open(cfg, nil)
		if err == nil {
			got.Close()
			t.Errorf("no error, want %q", want)
		} else if !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want %q", err, want)
		}
	}
	rejected(cfg, "in use by another ssmr-server")
	d.Close()
	rejected(testConfig(t, "--data-dir", dir, "--node", "other"), `belongs to node "n1"`)
	rejected(testConfig(t, "--data-dir", dir, "--cluster-name", "other"), `belongs to cluster "ssmr"`)

	identity := filepath.Join(dir, IdentityFile)
	if err := os.Remove(filepath.Join(dir, IdentityCopyFile)); err != nil {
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
	if err := os.WriteFile(filepath.Join(dir, IdentityFile+unfinishedSuffix), []byte(`{"form`), 0o600); err != nil {
		t.Fatal(err)
	}
	d, err := Open(testConfig(t, "--data-dir", dir), nil)
	if err != nil {
		t.Fatal(err)
	}
	d.Close()
}

// TestIdentityIsRestoredFromItsCopy corrupts each byte of the identity file in turn, often leaving valid JSON. The
// identity must be restored from its copy.
func TestIdentityIsRestoredFromItsCopy(t *testing.T) {
	d, err := Open(testConfig(t, "--data-dir", t.TempDir()), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	want, path := d.id, filepath.Join(d.Path, IdentityFile)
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
		d.id, d.IdentityDamage = Identity{}, nil
		err := d.readIdentity(cfg)
		if d.id.Checksum = 0; !errors.As(err, new(*format.VersionError)) && (!reflect.DeepEqual(d.id, want) || d.IdentityDamage == nil) {
			t.Errorf("byte %d: got %+v, %v", i, d.id, err)
		}
	}
}

// TestExpelledDataDir checks that a node rejects a data directory that knows that it was replaced or removed.
func TestExpelledDataDir(t *testing.T) {
	for _, c := range []struct {
		node   object.NodeID
		change func(*catalog.Node)
		want   string
	}{
		{"n2", func(n *catalog.Node) { n.DataDirID = "NEW" }, ""},
		{"n2", func(n *catalog.Node) { n.State = catalog.NodeRemoved }, ""},
		{"n1", func(n *catalog.Node) { n.DataDirID = "NEW" }, "has been replaced"},
		{"n1", func(n *catalog.Node) { n.State = catalog.NodeRemoved }, "has been removed"},
	} {
		cfg := testConfig(t, "--data-dir", filepath.Join(t.TempDir(), "data"))
		d, err := Open(cfg, nil)
		if err != nil {
			t.Fatal(err)
		}
		err = d.Update(func(id *Identity) {
			id.Formed, id.Record.Nodes = true, membership.Found([]membership.Applicant{id.Applicant(cfg), {Name: "n2", DataDirID: "OTHER"}}, time.Now())
			c.change(id.Record.Node(c.node))
		})
		if d.Close(); err != nil {
			t.Fatal(err)
		}
		if d, err = Open(cfg, nil); err == nil {
			d.Close()
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("after a change of %s: got %v, want %q", c.node, err, c.want)
		}
	}
}

// TestIncarnationsOfGenerations checks that each generation of a node starts above all incarnations of the earlier ones.
func TestIncarnationsOfGenerations(t *testing.T) {
	last := uint64(0)
	for generation := uint64(1); generation < 4; generation++ {
		id := Identity{Node: "n1", Incarnation: 1, Record: catalog.Cluster{Nodes: []catalog.Node{{Name: "n1", Generation: generation}}}}
		if id.RaiseIncarnation(); id.Incarnation <= last {
			t.Errorf("generation %d starts at incarnation %d, after %d", generation, id.Incarnation, last)
		}
		id.Incarnation += 1000 * IncarnationSkip
		last = id.Incarnation
		if id.RaiseIncarnation(); id.Incarnation != last {
			t.Errorf("generation %d moves from incarnation %d to %d", generation, last, id.Incarnation)
		}
	}
}

func TestInterruptedUpgradeToBaselineIsRejected(t *testing.T) {
	cfg := testConfig(t, "--data-dir", t.TempDir())
	d, err := Open(cfg, nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Update(func(id *Identity) { id.Record.Version = format.MinVersion - 1 }); err != nil {
		t.Fatal(err)
	}
	d.Close()
	if _, err := Open(cfg, nil); !errors.As(err, new(*format.VersionError)) {
		t.Errorf("Open returned %v, want a VersionError", err)
	}
}

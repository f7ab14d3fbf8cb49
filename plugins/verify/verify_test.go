package verify

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/plugins/host/hosttest"
	"github.com/ssmr/ssmr/plugins/placement"
)

// build compiles a main package of this module and returns the path of the executable.
func build(t *testing.T, pkg string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policy")
	if out, err := exec.Command("go", "build", "-o", path, pkg).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return path
}

func TestGeoPasses(t *testing.T) {
	report, err := Run(context.Background(), Config{
		Program: build(t, "github.com/ssmr/ssmr/plugins/examples/geo"), Deadline: 5 * time.Second,
		TableOptions: map[string]string{"geo.map": "de=eu, fr=eu, us=us", "geo.default": "us"},
	})
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	report.Print(&b)
	if !report.OK() || report.Policy != "geo" || len(report.Checks) < 15 {
		t.Fatalf("geo does not pass:\n%s", b.String())
	}
}

func TestWrongOptionFails(t *testing.T) {
	report, err := Run(context.Background(), Config{
		Program: hosttest.InstallPlugin(t, t.TempDir(), "none"), Deadline: 5 * time.Second, TableOptions: map[string]string{"no.such": "nonsense"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if report.OK() {
		t.Fatal("an invalid option passed verification")
	}
}

func TestNoPolicyFails(t *testing.T) {
	path := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(path, []byte("#!/bin/sh\necho hello\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	report, err := Run(context.Background(), Config{Program: path})
	if err != nil {
		t.Fatal(err)
	}
	if report.OK() || len(report.Checks) != 1 {
		t.Fatalf("a script passed verification: %+v", report)
	}
}

// TestRoomsPasses checks that a policy that requires placement groups passes with a table that has them, and fails
// with a table that does not.
func TestRoomsPasses(t *testing.T) {
	table, err := ParseTable("room text, id bigint, body text", "room, id", "room")
	if err != nil {
		t.Fatal(err)
	}
	program := build(t, "github.com/ssmr/ssmr/plugins/examples/rooms")
	for _, c := range []struct {
		table placement.Table
		ok    bool
	}{{table, true}, {placement.Table{}, false}} {
		report, err := Run(context.Background(), Config{Program: program, Deadline: 5 * time.Second, Table: c.table})
		if err != nil {
			t.Fatal(err)
		}
		balanced := slices.ContainsFunc(report.Checks, func(k Check) bool { return strings.Contains(k.Detail, "moves among") })
		if report.OK() != c.ok || balanced != c.ok {
			var b strings.Builder
			report.Print(&b)
			t.Errorf("with groups %v: %s", c.table.Group, b.String())
		}
	}
}

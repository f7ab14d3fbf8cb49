//go:build integration

package verify

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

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
	t.Parallel()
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

// TestRoomsPasses checks that a policy that requires placement groups passes with each way to get them, and fails
// with a table that the user has described without them.
func TestRoomsPasses(t *testing.T) {
	t.Parallel()
	parse := func(columns, key, group string) placement.Table {
		table, err := ParseTable(columns, key, group)
		if err != nil {
			t.Fatal(err)
		}
		return table
	}
	program := build(t, "github.com/ssmr/ssmr/plugins/examples/rooms")
	for _, c := range []struct {
		cfg  Config
		ok   bool
		want string
	}{
		{Config{Table: parse("room text, id bigint, body text", "room, id", "room")}, true, "its key is room, id; rows with the same room"},
		{Config{}, true, "its key is tenant, id; rows with the same tenant"},
		{Config{TableOptions: map[string]string{"placement.group": "room", "placement.group_name": "rooms"}}, true, "room text; its key is room, id"},
		{Config{Table: parse("id bigint, room text", "", "")}, false, "name the columns with --group"},
	} {
		t.Run(c.want, func(t *testing.T) {
			t.Parallel()
			c.cfg.Program, c.cfg.Deadline = program, 5*time.Second
			report, err := Run(context.Background(), c.cfg)
			if err != nil {
				t.Fatal(err)
			}
			var b strings.Builder
			report.Print(&b)
			balanced := slices.ContainsFunc(report.Checks, func(k Check) bool { return strings.Contains(k.Detail, "moves among") })
			if report.OK() != c.ok || balanced != c.ok || !strings.Contains(b.String(), c.want) {
				t.Errorf("want %q in:\n%s", c.want, b.String())
			}
		})
	}
}

//go:build integration

// Package examples tests the example placement policies the way a plugin author would.
package examples

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/plugins/placement"
	"github.com/ssmr/ssmr/plugins/verify"
)

// build compiles an example plugin and returns the path of the executable.
func build(t *testing.T, example string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), example+"-policy")
	if out, err := exec.Command("go", "build", "-o", path, "./"+example).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return path
}

// passes runs the plugin verifier and fails the test unless all checks pass.
func passes(t *testing.T, cfg verify.Config) *verify.Report {
	t.Helper()
	cfg.Deadline = 5 * time.Second // generous, so that a slow machine does not fail the test
	report, err := verify.Run(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	report.Print(&b)
	if !report.OK() {
		t.Fatalf("verification failed:\n%s", b.String())
	}
	return report
}

func detail(t *testing.T, r *verify.Report, check string) string {
	t.Helper()
	for _, c := range r.Checks {
		if strings.HasPrefix(c.Name, check) {
			return c.Detail
		}
	}
	t.Fatalf("%q was not checked", check)
	return ""
}

// messages returns a table whose rows are in placement groups by tenant.
func messages(t *testing.T) placement.Table {
	t.Helper()
	table, err := verify.ParseTable("tenant text, id bigint, body text", "tenant, id", "tenant")
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func TestTenant(t *testing.T) {
	t.Parallel()
	program := build(t, "tenant")
	passes(t, verify.Config{Program: program, TableOptions: map[string]string{"tenant.big": "tenant-3=4"}})
	passes(t, verify.Config{Program: program, Options: map[string]string{"new": "load"}, Table: messages(t)})
}

func TestRooms(t *testing.T) {
	t.Parallel()
	r := passes(t, verify.Config{Program: build(t, "rooms"), Table: messages(t)})
	if got := detail(t, r, "rebalances placement groups"); !strings.Contains(got, "moves") {
		t.Errorf("the plugin does not rebalance: %s", got)
	}
}

func TestPlans(t *testing.T) {
	t.Parallel()
	passes(t, verify.Config{Program: build(t, "plans"), Table: messages(t)})
}

func TestNearby(t *testing.T) {
	t.Parallel()
	r := passes(t, verify.Config{Program: build(t, "nearby")}) // the verifier must add placement groups by itself
	if got := detail(t, r, "rebalances placement groups"); !strings.Contains(got, "after 6 moves") {
		t.Errorf("the groups that are used from another region did not move: %s", got)
	}
}

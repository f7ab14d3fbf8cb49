package registry

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

func gone(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }

// TestFollowsCatalog checks that plugins are started, replaced and stopped to match the catalog. If a new plugin
// fails to start, the old one keeps running and the start is retried.
func TestFollowsCatalog(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.CallTimeout = 2 * time.Second }) // a replaced plugin is stopped after twice this timeout
	place := func() routing.PlacementResult {
		t.Helper()
		places, err := f.Place(context.Background(), request(table("remote", nil), "", 1))
		if err != nil {
			t.Fatal(err)
		}
		return places
	}
	if p := place(); p.Policy != "hash" || !strings.Contains(p.Notice, "not yet known") {
		t.Errorf("before the plugin exists: %+v", p)
	}
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("1")})
	poll.Until(t, "version 1 is ready", func() bool { return f.status("remote").State == "ready" })
	first := f.status("remote")
	if p := place(); p.Version != "1" || p.Partitions[0] != 2 || p.Reasons[0] != "two" || p.Notice != "" {
		t.Errorf("version 1: %+v", p)
	}

	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("ends")})
	poll.Until(t, "the swap has failed", func() bool { return f.status("remote").Error != "" })
	if s := f.status("remote"); s.State != "ready" || s.PID != first.PID || s.Program != "policy-1" || !strings.Contains(s.Error, `"policy-1" is still running`) {
		t.Errorf("after a failed swap: %+v", s)
	}
	if p := place(); p.Version != "1" || p.Notice != "" {
		t.Errorf("after a failed swap: %+v", p)
	}

	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: "policy-2"})
	poll.Until(t, "the plugin is reported missing", func() bool { return strings.Contains(f.status("remote").Error, "does not exist in") })
	f.program("2") // the executable is now installed on this node
	poll.Until(t, "version 2 is ready", func() bool { return f.status("remote").Version == "2" })
	if p := place(); p.Version != "2" || p.Notice != "" {
		t.Errorf("version 2: %+v", p)
	}
	if s := f.status("remote"); s.Error != "" || s.Calls != 3 || s.Errors != 0 || s.Restarts != 0 {
		t.Errorf("version 2: %+v", s)
	}
	poll.Until(t, "version 1 has exited", func() bool { return gone(first.PID) })

	second := f.status("remote").PID
	f.catalog.policies()
	poll.Until(t, "the policy is dropped", func() bool { return f.status("remote").Name == "" && gone(second) })
	if p := place(); p.Policy != "hash" {
		t.Errorf("after the drop: %+v", p)
	}
	if got := f.Counters()[0].Value; got != 3 {
		t.Errorf("%d calls are counted after the drop, there were 3", got)
	}
}

// TestCheck checks that the process started by Check is reused once the catalog contains the policy. Check must
// fail if the plugin does not start or rejects a table that uses the policy.
func TestCheck(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.SHA256 = map[string]string{"policy-pinned": strings.Repeat("0", 64)} })
	ctx := context.Background()
	f.catalog.change(func(next *catalog.Snapshot) {
		next.Tables.Set(7, table("remote", func(t *catalog.Table) { t.Placement.Options = map[string]string{"remote.refuse": "3"} }))
	})
	one := catalog.PlacementPolicy{Name: "remote", Plugin: f.program("1")}
	two, three := catalog.PlacementPolicy{Name: "remote", Plugin: f.program("2")}, catalog.PlacementPolicy{Name: "remote", Plugin: f.program("3")}
	f.program("ends")
	f.program("pinned")
	for _, policy := range []catalog.PlacementPolicy{one, two} { // the second check stops the first one's process
		if err := f.Check(ctx, policy); err != nil {
			t.Fatal(err)
		}
	}
	f.mu.RLock()
	c := f.prestarted["remote"]
	f.mu.RUnlock()
	if c.candidate.Version() != "2" {
		t.Fatalf("version %s is kept", c.candidate.Version())
	}
	f.catalog.policies(two)
	poll.Until(t, "version 2 is ready", func() bool { return f.status("remote").State == "ready" })
	f.mu.RLock()
	kept := len(f.prestarted)
	f.mu.RUnlock()
	if kept != 0 {
		t.Error("the checked plugin process was not adopted")
	}
	before := f.status("remote")

	for _, bad := range []struct {
		policy catalog.PlacementPolicy
		code   string
		want   string
	}{
		{three, "22023", "rejects table"},
		{catalog.PlacementPolicy{Name: "remote", Plugin: "policy-none"}, "58P01", "does not exist in"},
		{catalog.PlacementPolicy{Name: "remote", Plugin: "../x"}, "55000", "is not the name of a file"},
		{catalog.PlacementPolicy{Name: "remote", Plugin: "policy-ends"}, "55000", "could not start plugin"},
		{catalog.PlacementPolicy{Name: "remote", Plugin: "policy-1", SHA256: strings.Repeat("1", 64)}, "55000", "has SHA-256 checksum"},
		{catalog.PlacementPolicy{Name: "remote", Plugin: "policy-pinned"}, "55000", "has SHA-256 checksum"},
		{catalog.PlacementPolicy{Name: "remote", Plugin: "policy-pinned", SHA256: strings.Repeat("1", 64)}, "55000", "plugins.sha256"},
		{catalog.PlacementPolicy{Name: "remote", Plugin: "policy-1", Options: map[string]string{"bad": "x"}}, "22023", `"bad" cannot be "x"`},
		{catalog.PlacementPolicy{Name: "hash", Plugin: "policy-1"}, "42710", "built in"},
	} {
		if e := pgerror.As(f.Check(ctx, bad.policy)); e == nil || e.Code != bad.code || !strings.Contains(e.Message, bad.want) {
			t.Errorf("%+v: %v, want %s %q", bad.policy, e, bad.code, bad.want)
		}
	}
	if after := f.status("remote"); after.PID != before.PID || after.Error != "" {
		t.Errorf("after failed checks: %+v", after)
	}
	if err := os.Remove(filepath.Join(f.dir, "policy-1")); err != nil {
		t.Fatal(err)
	}
	f.cfg.Dir = filepath.Join(f.dir, "not", "there")
	if e := pgerror.As(f.Check(ctx, one)); e == nil || e.Code != "58P01" || !strings.Contains(e.Message, "plugins.dir") || !strings.Contains(e.Message, f.cfg.Dir) {
		t.Errorf("without a plugin directory: %v", e)
	}
}

// TestConfiguredOptions checks that options from the node's configuration reach the plugin, and that the placement
// policy's own options override them.
func TestConfiguredOptions(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.Options = map[string]map[string]string{"remote": {"bad": "1", "good": "1"}} })
	f.program("1")
	if e := pgerror.As(f.Check(context.Background(), catalog.PlacementPolicy{Name: "remote", Plugin: "policy-1"})); e == nil || !strings.Contains(e.Message, `"bad" cannot be "1"`) {
		t.Error(e)
	}
	spec, err := f.spec(catalog.PlacementPolicy{Name: "remote", Plugin: "policy-1", Options: map[string]string{"good": "2", "more": "3"}})
	if err != nil || spec.Options["good"] != "2" || spec.Options["more"] != "3" || spec.Options["bad"] != "1" {
		t.Errorf("%+v, %v", spec, err)
	}
}

// TestUnknownPolicyHint checks that the hint lists auto, which the registry does not implement.
func TestUnknownPolicyHint(t *testing.T) {
	f := newFixture(t, nil)
	_, err := f.Placement(context.Background(), table("", nil), "automatic", nil)
	if e := pgerror.As(err); e == nil || !strings.Contains(e.Hint, "are: auto, colocate,") {
		t.Errorf("placement automatic: got %#v, want a hint that lists auto", e)
	}
}

// TestPlacement checks that a plugin validates a table's placement options.
func TestPlacement(t *testing.T) {
	f, ctx := newFixture(t, nil), context.Background()
	if _, err := f.Placement(ctx, table("", nil), "remote", nil); pgerror.As(err) == nil || pgerror.As(err).Code != "42704" {
		t.Errorf("a policy that does not exist: %v", err)
	}
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("1")})
	pl, err := f.Placement(ctx, table("", nil), "remote", map[string]string{"remote.x": "1"})
	if err != nil || !pl.IsPlugin || pl.Static || pl.Policy != "remote" || pl.Options["remote.x"] != "1" {
		t.Errorf("%+v, %v", pl, err)
	}
	if _, err := f.Placement(ctx, table("", nil), "remote", map[string]string{"remote.refuse": "1"}); pgerror.As(err) == nil || pgerror.As(err).Code != "22023" {
		t.Errorf("an invalid option: %v", err)
	}
	without := table("", func(t *catalog.Table) { t.Columns = t.Columns[:1] })
	if _, err := f.Placement(ctx, without, "remote", nil); pgerror.As(err) == nil || !strings.Contains(pgerror.As(err).Detail, `"country"`) {
		t.Errorf("a table without the policy's relocation column: %v", err)
	}
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: "policy-1"}, catalog.PlacementPolicy{Name: "second", Plugin: "policy-none"})
	if _, err := f.Placement(ctx, table("", nil), "second", nil); pgerror.As(err) == nil || pgerror.As(err).Code != "55000" || !strings.Contains(pgerror.As(err).Detail, "does not exist in") {
		t.Errorf("a plugin that is not running: %v", err)
	}
	if f.Fallback(table("", nil), "hash") != nil || f.Fallback(table("", nil), "remote") == nil || f.Fallback(table("", nil), "least_loaded") == nil {
		t.Error("only a static built-in policy can be a fallback")
	}
}

// A schema change waits for a plugin that has crashed, instead of failing.
func TestPlacementWaitsForRestart(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.StartTimeout = time.Minute })
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("1")})
	_, err := f.Placement(t.Context(), table("", nil), "remote", map[string]string{"remote.crash": filepath.Join(t.TempDir(), "crashed")})
	if restarts := f.status("remote").Restarts; err != nil || restarts != 1 {
		t.Errorf("Placement returned %v after %d restarts; want no error after 1", err, restarts)
	}
}

// TestPlacementCanceled checks that a caller can cancel while a plugin hangs during startup or in a call, and that
// this does not count as a plugin failure.
func TestPlacementCanceled(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(c *Config) { c.StartTimeout = time.Hour })
	f.catalog.policies(
		catalog.PlacementPolicy{Name: "remote", Plugin: f.program("1")},
		catalog.PlacementPolicy{Name: "starts", Plugin: "policy-1", Options: map[string]string{"hang": ""}})
	poll.Until(t, "the policy runs", func() bool { return f.status("remote").State == "ready" })
	cause := pgerror.New(pgerror.QueryCanceled, "canceling statement due to user request")
	for policy, options := range map[string]map[string]string{"starts": nil, "remote": {"remote.hang": ""}} {
		ctx, cancel := context.WithCancelCause(context.Background())
		time.AfterFunc(100*time.Millisecond, func() { cancel(cause) })
		if _, err := f.Placement(ctx, table("", nil), policy, options); !errors.Is(err, cause) {
			t.Errorf("%s: %v", policy, err)
		}
	}
	if s := f.status("remote"); s.State != "ready" || s.Restarts != 0 || s.Error != "" {
		t.Errorf("%+v", s)
	}
}

// TestRelocateColumns checks that RelocateColumns never blocks, and that it returns the plugin's columns soon after
// the table or its policy appears in the catalog.
func TestRelocateColumns(t *testing.T) {
	f := newFixture(t, nil)
	of := table("remote", nil)
	if got := f.RelocateColumns(of); got != nil {
		t.Errorf("%v before the policy runs", got)
	}
	f.catalog.change(func(next *catalog.Snapshot) { next.SetTables(map[object.TableID]*catalog.Table{of.ID: of}) })
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("1")})
	poll.Until(t, "the columns are known", func() bool { return len(f.RelocateColumns(of)) == 1 })
	if got := f.RelocateColumns(of)[0]; got != 1 {
		t.Errorf("column %d", got)
	}
	next := table("remote", func(t *catalog.Table) {
		t.Version = 2
		t.Columns = append([]catalog.Column{t.Columns[0], {Name: "country", Type: t.Columns[1].Type, Dropped: true}}, t.Columns[1])
	})
	if got := f.RelocateColumns(next); len(got) != 1 {
		t.Errorf("%v while the new version is being queried", got)
	}
	f.catalog.change(func(s *catalog.Snapshot) { s.SetTables(map[object.TableID]*catalog.Table{of.ID: next}) })
	poll.Until(t, "the new version is known", func() bool { got := f.RelocateColumns(next); return len(got) == 1 && got[0] == 2 })
	if got := f.RelocateColumns(table("local", nil)); got != nil {
		t.Errorf("%v for a table that no plugin places", got)
	}
}

// TestRelocateBeforeColumnsAreKnown checks that no relocation is missed for rows that are updated before the plugin has
// declared which columns trigger relocation.
func TestRelocateBeforeColumnsAreKnown(t *testing.T) {
	f := newFixture(t, nil)
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("1")})
	f.AwaitPlugins(context.Background())
	of := table("remote", nil) // not in the catalog yet
	if got := f.RelocateColumns(of); len(got) != len(of.Columns) {
		t.Fatalf("%v while the relocation columns are unknown, of %d columns", got, len(of.Columns))
	}
	r := request(of, "", 1)
	r.Current, r.Bytes = []object.PartitionID{3}, []int64{10}
	if places, err := f.Relocate(context.Background(), r); err != nil || places.Partitions[0] != 2 {
		t.Errorf("got %v, %v", places.Partitions, err)
	}
	if got := f.RelocateColumns(of); len(got) != 1 {
		t.Errorf("%v after the plugin was queried", got)
	}
}

// TestNoRelocateColumns checks that a plugin that declares no relocation columns is never called for relocation.
func TestNoRelocateColumns(t *testing.T) {
	f := newFixture(t, nil)
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("1")})
	f.AwaitPlugins(context.Background())
	r := request(table("remote", func(t *catalog.Table) { t.Placement.Options = map[string]string{"remote.never": ""} }), "", 1)
	r.Current, r.Bytes = []object.PartitionID{3}, []int64{10}
	if places, err := f.Relocate(context.Background(), r); err != nil || places.Partitions[0] != 3 {
		t.Errorf("got %v, %v", places.Partitions, err)
	}
	if s := f.status("remote"); s.Calls != 0 {
		t.Errorf("%d calls", s.Calls)
	}
}

// TestRelocate checks that a plugin chooses new partitions for updated objects, and that the objects stay in place
// if the plugin does not support relocation.
func TestRelocate(t *testing.T) {
	f := newFixture(t, nil)
	for version, want := range map[string]object.PartitionID{"1": 2, "plain": 3} {
		f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program(version)})
		poll.Until(t, "it is ready", func() bool { return f.status("remote").Version == version })
		r := request(table("remote", nil), "", 1)
		r.Current, r.Bytes = []object.PartitionID{3}, []int64{10}
		places, err := f.Relocate(context.Background(), r)
		if err != nil || places.Partitions[0] != want || places.Notice != "" {
			t.Errorf("version %s: %+v, %v", version, places, err)
		}
	}
	if s := f.status("remote"); s.Errors != 0 {
		t.Errorf("%d errors", s.Errors)
	}
}

// TestLazyStart checks that with LazyStart a plugin is started on its first use.
func TestLazyStart(t *testing.T) {
	f := newFixture(t, func(c *Config) { c.LazyStart = true })
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("1")})
	f.AwaitPlugins(context.Background())
	if s := f.status("remote"); s.PID != 0 || s.State != "starting" {
		t.Errorf("before first use: %+v", s)
	}
	places, err := f.Place(context.Background(), request(table("remote", nil), "", 1))
	if err != nil || places.Version != "1" {
		t.Errorf("%+v, %v", places, err)
	}
}

package verify

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/plugins/host/hosttest"
	"github.com/ssmr/ssmr/plugins/placement"
)

// The test binary also serves as the plugin executable. Its file name selects the plugin's fault.
func TestMain(m *testing.M) {
	if fault, ok := hosttest.PluginName(); ok {
		placement.Serve(faulty(fault))
		return
	}
	_ = flag.Set("test.parallel", "8") // the tests mostly wait for other processes
	m.Run()
}

// faulty is a placement policy with the one fault that its value names.
type faulty string

func (f faulty) Name() string { return string(f) }

func (f faulty) Version() string {
	if f == "nameless" {
		return ""
	}
	return "1"
}

func (faulty) Deterministic() bool { return true }

func (f faulty) Configure(options placement.Options, _ placement.Table) (placement.Policy, error) {
	if f == "needy" && options["needy.map"] == "" {
		return nil, &placement.OptionError{Option: "needy.map", Allowed: "a map"}
	}
	for name := range options {
		if f != "lax" {
			return nil, &placement.OptionError{Option: name, Allowed: "nothing"}
		}
	}
	return f, nil
}

func (f faulty) ReplaceColumns(placement.Table) []string {
	if f == "elsewhere" {
		return []string{"no_such_column"}
	}
	return []string{"country"}
}

func (f faulty) Replace(ctx context.Context, b *placement.Batch) ([]placement.Placement, error) {
	placed, err := f.Place(ctx, b)
	for i := range placed {
		if f == "restless" {
			placed[i].Partition = b.Objects[i].Current%uint32(len(b.Partitions)) + 1
		}
	}
	return placed, err
}

// copyOf distinguishes processes that run the same plugin.
var copyOf = os.Getpid()

func (f faulty) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	placed := make([]placement.Placement, len(b.Objects))
	for i, o := range b.Objects {
		placed[i] = placement.Placement{Partition: o.Home, Reason: "home"}
		switch f {
		case "nowhere":
			placed[i].Partition = 77
		case "random":
			placed[i].Partition = b.Partitions[rand.IntN(len(b.Partitions))].ID
		case "copies":
			placed[i].Reason = fmt.Sprint("home, says ", copyOf)
		case "ping_pong":
			if o.Current != 0 {
				placed[i].Partition = o.Current%uint32(len(b.Partitions)) + 1
			}
		case "panics":
			panic("no map")
		case "null_panics":
			if len(o.Values) > 0 && (o.Values[0].Null || o.Values[0].Text == "") {
				panic("no value")
			}
		case "null_hangs":
			if len(o.Values) > 0 && o.Values[0].Null {
				time.Sleep(time.Hour)
			}
		case "fragile":
			if len(o.Values) > 0 && o.Values[0].Null {
				os.Exit(2)
			}
		}
	}
	if f == "slow" && len(b.Objects) == 10 {
		time.Sleep(time.Second)
	}
	return placed, nil
}

// Rebalance moves one placement group per call. With the fault "gradual" it empties partition 1; with "unsteady" it
// never stops moving.
func (f faulty) Rebalance(_ context.Context, b *placement.Balance) ([]placement.Move, error) {
	for i, g := range b.Groups {
		if !g.Pinned && (f == "gradual" && g.Partition == 1 || f == "unsteady") {
			return []placement.Move{{Group: i, Partition: g.Partition%2 + 1}}, nil
		}
	}
	return nil, nil
}

// TestMissingOption checks that the report names the flag that supplies a missing table option.
func TestMissingOption(t *testing.T) {
	t.Parallel()
	report, err := Run(context.Background(), Config{Program: hosttest.InstallPlugin(t, t.TempDir(), "needy"), Deadline: 5 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	if last := report.Checks[len(report.Checks)-1]; last.OK || !strings.Contains(last.Detail, "--table-option needy.map=") {
		t.Errorf("got %+v", last)
	}
}

func TestParseTable(t *testing.T) {
	table, err := ParseTable("id bigint, total numeric(12,2),name character varying(20)", "name, id", "name")
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(table); got != "{verify [{id bigint} {total numeric(12,2)} {name character varying(20)}] [name id] public [name] verify}" {
		t.Errorf("%s", got)
	}
	if first, err := ParseTable("a text", "", ""); err != nil || first.Key[0] != "a" {
		t.Errorf("%v %v", first, err)
	}
	for _, c := range [][3]string{{"id", "", ""}, {",", "", ""}, {"id bigint", "name", ""}, {"id bigint, name text", "id, name", "other"}} {
		if _, err := ParseTable(c[0], c[1], c[2]); err == nil {
			t.Errorf("%q, key %q: no error", c[0], c[1])
		}
	}
}

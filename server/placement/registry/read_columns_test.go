package registry

import (
	"context"
	"errors"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/plugins/placement"
)

// reader is a policy that declares one column in ReadColumns, and returns the columns that it received as its
// reason.
type reader struct {
	policy
	column string
}

func (r *reader) Configure(placement.Options, placement.Table) (placement.Policy, error) {
	return r, nil
}

func (r *reader) ReadColumns(placement.Table) []string { return []string{r.column} }

func (r *reader) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	out := make([]placement.Placement, len(b.Objects))
	for i, o := range b.Objects {
		var got []string
		for c, v := range o.Values {
			if !v.Null {
				got = append(got, b.Table.Columns[c].Name)
			}
		}
		out[i] = placement.Placement{Partition: 1, Reason: strings.Join(got, " ")}
	}
	return out, nil
}

// TestReadColumns checks that a plugin receives the columns that it declares. This must also hold right after it
// replaces a plugin that reads other columns, and after a restart.
func TestReadColumns(t *testing.T) {
	t.Parallel()
	f := newFixture(t, nil)
	of := table("remote", nil)
	f.catalog.change(func(s *catalog.Snapshot) { s.SetTables(map[object.TableID]*catalog.Table{of.ID: of}) })
	programs := map[string]string{"reads-country": f.program("reads-country"), "reads-id": f.program("reads-id")}
	use := func(version string) {
		f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: programs[version]})
		poll.Until(t, version+" is ready", func() bool { return f.status("remote").Version == version })
	}
	reasons := func() (version, got string) {
		places, err := f.Place(context.Background(), request(of, "", 1))
		if err != nil {
			t.Error(err)
			return "", ""
		}
		return places.Version, places.Reasons[0]
	}
	only := func(column string) {
		t.Helper()
		poll.Until(t, "the plugin receives only "+column, func() bool { _, got := reasons(); return got == column })
	}
	use("reads-country")
	only("country")

	stop := make(chan struct{})
	var callCtx sync.WaitGroup
	for range 4 {
		callCtx.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				version, got := reasons()
				if column, ok := strings.CutPrefix(version, "reads-"); ok && !strings.Contains(got, column) {
					t.Errorf("%s has got %q", version, got)
				}
			}
		})
	}
	for _, column := range []string{"id", "country", "id"} {
		use("reads-" + column)
		only(column)
	}
	close(stop)
	callCtx.Wait()
	if s := f.status("remote"); s.Errors != 0 || s.FallBacks != 0 {
		t.Errorf("status %+v", s)
	}

	pid := f.status("remote").PID
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "it is started again", func() bool { s := f.status("remote"); return s.PID != 0 && s.PID != pid })
	if _, got := reasons(); got != "id country" {
		t.Errorf("after a restart the plugin receives %q", got)
	}
	only("id")
}

// TestReadColumnMustExist checks that a table is rejected if the plugin reads a column that the table does not have.
func TestReadColumnMustExist(t *testing.T) {
	f := newFixture(t, nil)
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("reads-colour")})
	f.AwaitPlugins(context.Background())
	_, err := f.Placement(t.Context(), table("remote", nil), "remote", nil)
	var reported *pgerror.Error
	if !errors.As(err, &reported) || !strings.Contains(reported.Detail, `policy reads column "colour"`) {
		t.Errorf("error %v", err)
	}
}

func TestPluginMayRead(t *testing.T) {
	t.Parallel()
	f, of := newFixture(t, nil), table("remote", nil)
	if !f.PluginMayRead(t.Context(), of, 0) {
		t.Error("an unknown plugin is known not to read column id")
	}
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("reads-country")})
	f.AwaitPlugins(t.Context())
	for i, c := range of.Columns {
		if got, want := f.PluginMayRead(t.Context(), of, i), c.Name == "country"; got != want {
			t.Errorf("column %s: got %v, want %v", c.Name, got, want)
		}
	}
}

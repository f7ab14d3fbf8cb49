//go:build integration

package simulate

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/observe/trace"
)

// geoDir is the directory of the geo example plugin. It is set by geoBuilt.
var geoDir string

var geoBuilt = sync.OnceValues(func() (string, error) {
	var err error
	if geoDir, err = os.MkdirTemp("", "ssmr-simulate-test-"); err != nil {
		return "", err
	}
	path := filepath.Join(geoDir, "geo-policy")
	out, err := exec.Command("go", "build", "-o", path, "github.com/ssmr/ssmr/plugins/examples/geo").CombinedOutput()
	if err != nil {
		err = fmt.Errorf("go build: %w\n%s", err, out)
	}
	return path, err
})

func geoPolicy(t *testing.T) string {
	t.Helper()
	path, err := geoBuilt()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func TestMain(m *testing.M) {
	code := m.Run()
	if geoDir != "" {
		_ = os.RemoveAll(geoDir)
	}
	os.Exit(code)
}

// TestPlugin replays a trace with a plugin. It covers call counts, relocation, fallback placement, and a table
// that the plugin rejects.
func TestPlugin(t *testing.T) {
	people := &trace.Table{
		ID: 8, Name: "people", Key: []string{"id"}, Columns: []trace.Column{{Name: "id", Type: "bigint"}, {Name: "country", Type: "text"}},
		Placement: trace.Placement{Policy: "hash", Static: true}, Require: map[string]string{"region": "eu"},
	}
	plain := &trace.Table{ID: 9, Name: "plain", Key: []string{"id"}, Columns: []trace.Column{{Name: "id", Type: "bigint"}}, Placement: trace.Placement{Policy: "hash", Static: true}}
	w := newWorkload(4, orders, people, plain)
	for i := range 40 {
		id := fmt.Sprint(i)
		w.command(
			created(orders, []string{"a", id}, "a", id, "de"), created(orders, []string{"b", id}, "b", id, "us"),
			created(people, []string{id}, id, "us")) // the table's placement rules require region eu
		w.command(created(plain, []string{id}, id))
	}
	for i := range 10 {
		key := []string{"a", fmt.Sprint(i)}
		w.command(trace.AccessRecord{Table: orders.ID, Kind: trace.Update, Key: key, Set: map[string]*string{"country": ptr("us")}})
		w.command(trace.AccessRecord{Table: orders.ID, Kind: trace.Update, Key: key, Set: map[string]*string{"country": ptr("us")}})
		w.command(trace.AccessRecord{Table: orders.ID, Kind: trace.Update, Key: key}) // updates a column other than country
	}
	r := simulate(t, Config{
		Traces:    []string{w.write(t)},
		Candidate: PolicyChoice{Policy: geoPolicy(t), TableOptions: map[string]string{"geo.map": "de=eu, us=us"}},
	})
	geo := &r.Outcomes[0]
	if geo.Policy != "geo 1.0, hash (recorded)" || strings.Join(r.Tables, " ") != "orders people" {
		t.Errorf("%s places %v", geo.Policy, r.Tables)
	}
	if len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "plain") || !strings.Contains(r.Notes[0], "geo.column") {
		t.Errorf("notes %q", r.Notes)
	}
	if geo.Calls != 40*2+20 || geo.FailedCalls != 0 || geo.Mean <= 0 || geo.Slowest < geo.Mean {
		t.Errorf("%d calls, %d failed, mean %d, slowest %d", geo.Calls, geo.FailedCalls, geo.Mean, geo.Slowest)
	}
	// The placement rules exclude every partition in a person's region, so geo chooses the home partition. The
	// rules exclude some of the home partitions too.
	if geo.FallBacks == 0 || geo.FallBacks == 40 || !strings.Contains(geo.Failure, "people") {
		t.Errorf("%d objects placed by the fallback policy: %s", geo.FallBacks, geo.Failure)
	}
	if geo.RelocationChecks != 20 || geo.Moves != 10 {
		t.Errorf("relocation was requested for %d objects, moved %d", geo.RelocationChecks, geo.Moves)
	}
	// 30 of the 40 European orders stay in Europe, along with all rows of people.
	objects := [2]int64{}
	for i, p := range geo.Partitions {
		objects[i%2] += p.Objects
	}
	if plain := objects[0] + objects[1] - 120; plain != 40 || objects[0] < 30+40 || objects[1] < 50 {
		t.Errorf("%d objects in Europe, %d elsewhere", objects[0], objects[1])
	}
}

// TestTraceRecordedWithPlugin replays an old trace that was recorded with a plugin. The user must name a baseline, because
// the trace contains neither the plugin nor its placements. The recorded table options must be reused.
func TestTraceRecordedWithPlugin(t *testing.T) {
	people := *orders
	people.Placement = trace.Placement{Policy: "geo", Program: true, Options: map[string]string{"geo.map": "de=eu, us=us"}}
	w := newWorkload(4, &people)
	w.lines[0].Trace.Version = trace.MinVersion
	w.command(created(&people, []string{"a", "1"}, "a", "1", "us"))
	file, geo := w.write(t), geoPolicy(t)
	_, err := Run(context.Background(), Config{Traces: []string{file}, Candidate: PolicyChoice{Policy: geo}})
	if err == nil || !strings.Contains(err.Error(), "--against") {
		t.Errorf("error %v", err)
	}
	r := simulate(t, Config{Traces: []string{file}, Candidate: PolicyChoice{Policy: geo}, Baseline: &PolicyChoice{Policy: "hash"}})
	if n := r.Outcomes[0].Partitions; n[1].Objects+n[3].Objects != 1 {
		t.Errorf("the recorded options are not used: %+v", n)
	}
}

// TestSlowPolicy checks that policy failures are reported and do not stop the simulation.
func TestSlowPolicy(t *testing.T) {
	r := simulate(t, Config{
		Traces: []string{tenants(4).write(t)}, Deadline: time.Nanosecond,
		Candidate: PolicyChoice{Policy: geoPolicy(t), TableOptions: map[string]string{"geo.map": "de=eu"}},
	})
	if o := r.Outcomes[0]; o.FallBacks != 1000 || o.FailedCalls != 500 || o.Failure == "" {
		t.Errorf("%+v", o)
	}
}

package simulate

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/observe/trace"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// orders is a hash-placed table whose primary key starts with a tenant.
var orders = &trace.Table{
	ID: 7, Name: "orders", Key: []string{"tenant", "id"},
	Columns:   []trace.Column{{Name: "tenant", Type: "text"}, {Name: "id", Type: "bigint"}, {Name: "country", Type: "text"}},
	Placement: trace.Placement{Policy: "hash", Static: true},
}

func ptr(s string) *string { return &s }

// workload builds a trace file for a test.
type workload struct {
	lines []trace.Line
	at    time.Time
}

func newWorkload(partitions int, tables ...*trace.Table) *workload {
	w := &workload{at: noon}
	w.lines = append(w.lines, trace.Line{Trace: &trace.Header{Version: trace.Version}})
	var all []trace.Partition
	for i := range partitions {
		all = append(all, trace.Partition{ID: uint32(i + 1), Labels: map[string]string{"region": []string{"eu", "us"}[i%2]}})
	}
	w.lines = append(w.lines, trace.Line{Partitions: all})
	for _, t := range tables {
		w.lines = append(w.lines, trace.Line{Table: t})
	}
	return w
}

func (w *workload) command(touches ...trace.AccessRecord) {
	w.at = w.at.Add(10 * time.Millisecond)
	w.lines = append(w.lines, trace.Line{At: w.at, Touches: touches})
}

func (w *workload) write(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	for _, l := range w.lines {
		text, err := json.Marshal(l)
		if err != nil {
			t.Fatal(err)
		}
		b.Write(append(text, '\n'))
	}
	file := filepath.Join(t.TempDir(), "w.trace")
	if err := os.WriteFile(file, []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func created(table *trace.Table, key []string, values ...string) trace.AccessRecord {
	t := trace.AccessRecord{Table: table.ID, Kind: trace.Create, Key: key, Bytes: 100}
	for _, v := range values {
		t.Values = append(t.Values, ptr(v))
	}
	return t
}

// tenants returns a workload in which one transaction creates two orders of the same tenant and the next
// transaction updates both.
func tenants(partitions int) *workload {
	w := newWorkload(partitions, orders)
	for i := range 500 {
		tenant := fmt.Sprintf("tenant-%d", i%50)
		var creates, updates []trace.AccessRecord
		for j := range 2 {
			key := []string{tenant, fmt.Sprint(2*i + j)}
			creates = append(creates, created(orders, key, tenant, key[1], "de"))
			updates = append(updates, trace.AccessRecord{Table: orders.ID, Kind: trace.Update, Key: key})
		}
		w.command(creates...)
		w.command(updates...)
	}
	return w
}

func simulate(t *testing.T, cfg Config) *Report {
	t.Helper()
	if cfg.Deadline == 0 {
		cfg.Deadline = 5 * time.Second
	}
	report, err := Run(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

// TestColumnAgainstHash covers the simulator's main use: measuring the benefit of placement by tenant over hash
// placement.
func TestColumnAgainstHash(t *testing.T) {
	r := simulate(t, Config{
		Traces:    []string{tenants(4).write(t)},
		Candidate: PolicyChoice{Policy: "column", TableOptions: map[string]string{"placement.columns": "tenant"}},
	})
	column, hash := &r.Outcomes[0], &r.Outcomes[1]
	if r.Commands != 1000 || column.Policy != "column 1" || hash.Policy != "hash (recorded)" {
		t.Errorf("%d commands, %s against %s", r.Commands, column.Policy, hash.Policy)
	}
	if column.SinglePartitionShare != 1 || column.MeanPartitions != 1 {
		t.Errorf("column: %.3f of commands touch one partition, want all", column.SinglePartitionShare)
	}
	// With four partitions, two objects share a partition with probability 1/4.
	if hash.SinglePartitionShare < 0.2 || hash.SinglePartitionShare > 0.3 || hash.MeanPartitions < 1.7 || hash.MeanPartitions > 1.8 {
		t.Errorf("hash: %.3f of commands touch one partition, want 1/4", hash.SinglePartitionShare)
	}
	for _, o := range r.Outcomes {
		commands, objects, bytes := int64(0), int64(0), int64(0)
		for _, p := range o.Partitions {
			commands, objects, bytes = commands+p.Commands, objects+p.Objects, bytes+p.Bytes
		}
		if objects != 1000 || bytes != 100_000 || float64(commands) != o.MeanPartitions*1000 || o.Created != 1000 || o.Preexisting+o.FallBacks+o.Calls != 0 {
			t.Errorf("%s: %d objects, %d bytes, %d commands: %+v", o.Policy, objects, bytes, commands, o)
		}
	}
	if r.PlacedDifferently < 700 || r.PlacedDifferently > 800 {
		t.Errorf("%d of 1000 objects live elsewhere, want about 3/4", r.PlacedDifferently)
	}
}

// TestGroups checks that placement groups keep each tenant's rows together under a policy that is unaware of
// tenants, so that a range over one tenant touches one partition.
func TestGroups(t *testing.T) {
	w := tenants(4)
	for i := range 50 {
		w.command(trace.AccessRecord{Table: orders.ID, Range: []string{fmt.Sprintf("tenant-%d", i)}})
	}
	w.command(trace.AccessRecord{Table: orders.ID})                              // the whole table
	w.command(trace.AccessRecord{Table: orders.ID, Range: []string{"tenant-x"}}) // a tenant without rows
	r := simulate(t, Config{
		Traces:    []string{w.write(t)},
		Candidate: PolicyChoice{Policy: "least_loaded", TableOptions: map[string]string{"placement.group": "tenant"}},
	})
	o := r.Outcomes[0]
	if o.SinglePartitionCommands != r.Commands-1 || o.Created != 1000 || o.Preexisting != 0 {
		t.Errorf("%d of %d commands touch one partition; %+v", o.SinglePartitionCommands, r.Commands, o)
	}
	objects := int64(0)
	for _, p := range o.Partitions {
		if objects += p.Objects; p.Objects < 100 {
			t.Errorf("partition %d has %d objects", p.ID, p.Objects)
		}
	}
	if objects != 1000 {
		t.Errorf("%d objects", objects)
	}
	if _, err := Run(context.Background(), Config{
		Traces: []string{w.write(t)}, Tables: []string{"orders"},
		Candidate: PolicyChoice{Policy: "least_loaded", TableOptions: map[string]string{"placement.group": "nope"}},
	}); err == nil || !strings.Contains(err.Error(), "columns of the table") {
		t.Errorf("placement groups by a missing column: error %v", err)
	}
}

// TestMorePartitions checks that --partitions overrides the number of partitions in the trace.
func TestMorePartitions(t *testing.T) {
	r := simulate(t, Config{
		Traces: []string{tenants(4).write(t)}, Partitions: 16,
		Candidate: PolicyChoice{Policy: "column", TableOptions: map[string]string{"placement.columns": "tenant"}},
		Baseline:  &PolicyChoice{Policy: "least_loaded"},
	})
	if n := len(r.Outcomes[0].Partitions); n != 16 {
		t.Errorf("%d partitions", n)
	}
	minimum := &r.Outcomes[1]
	if minimum.SinglePartitionShare > 0.1 || minimum.Busiest > 1.1 {
		t.Errorf("least_loaded: share %.3f, busiest %.3f", minimum.SinglePartitionShare, minimum.Busiest)
	}
}

// TestRanges checks how many partitions a range access is counted as touching.
func TestRanges(t *testing.T) {
	w := newWorkload(4, orders)
	w.command(trace.AccessRecord{Table: orders.ID})                                   // the whole table
	w.command(trace.AccessRecord{Table: orders.ID, Range: []string{"acme"}})          // one tenant
	w.command(trace.AccessRecord{Table: orders.ID, Range: []string{"acme", "1"}})     // one object
	w.command(trace.AccessRecord{Table: orders.ID, Range: []string{"acme"}}, created( // created in the same tenant's home partition
		orders, []string{"acme", "2"}, "acme", "2", "de"))
	r := simulate(t, Config{
		Traces:    []string{w.write(t)},
		Candidate: PolicyChoice{Policy: "column", TableOptions: map[string]string{"placement.columns": "tenant"}},
	})
	if column := r.Outcomes[0]; column.SinglePartitionCommands != 3 || column.MeanPartitions != (4+1+1+1)/4. {
		t.Errorf("column: %+v", column)
	}
	if hash := r.Outcomes[1]; hash.SinglePartitionCommands != 1 || hash.MeanPartitions != (4+4+1+4)/4. {
		t.Errorf("hash: %+v", hash)
	}
}

// TestSizesExcludeDeletedObjects checks that the reported partition sizes are those at the end of the trace.
func TestSizesExcludeDeletedObjects(t *testing.T) {
	w := newWorkload(2, orders)
	for i := range 10 {
		w.command(created(orders, []string{"a", fmt.Sprint(i)}, "a", fmt.Sprint(i), "de"))
	}
	for i := range 8 {
		w.command(trace.AccessRecord{Table: orders.ID, Kind: trace.Delete, Key: []string{"a", fmt.Sprint(i)}})
	}
	w.command(created(orders, []string{"a", "9"}, "a", "9", "de"))             // ON CONFLICT
	w.command(trace.AccessRecord{Table: orders.ID, Key: []string{"old", "1"}}) // existed before the trace started
	r := simulate(t, Config{Traces: []string{w.write(t)}, Candidate: PolicyChoice{Policy: "least_loaded"}})
	for _, o := range r.Outcomes {
		objects, bytes := int64(0), int64(0)
		for _, p := range o.Partitions {
			objects, bytes = objects+p.Objects, bytes+p.Bytes
		}
		if objects != 3 || bytes != 200 || o.Created != 10 || o.Preexisting != 1 {
			t.Errorf("%s: %d objects, %d bytes: %+v", o.Policy, objects, bytes, o)
		}
	}
}

// TestSeveralTraces checks that traces from several nodes are merged into one workload.
func TestSeveralTraces(t *testing.T) {
	first, second := newWorkload(2, orders), newWorkload(2, orders)
	second.at = noon.Add(5 * time.Millisecond)
	for i := range 20 {
		key := []string{"a", fmt.Sprint(i)}
		first.command(created(orders, key, "a", key[1], "de"))
		second.command(trace.AccessRecord{Table: orders.ID, Key: key}) // reads the row created in the first trace
	}
	r := simulate(t, Config{Traces: []string{second.write(t), first.write(t)}, Candidate: PolicyChoice{Policy: "hash"}})
	if o := r.Outcomes[0]; r.Commands != 40 || o.Created != 20 || o.Preexisting != 0 {
		t.Errorf("%d commands: %+v", r.Commands, o)
	}
}

func TestInvalidArguments(t *testing.T) {
	good := tenants(4).write(t)
	empty := newWorkload(4, orders).write(t)
	unknown := newWorkload(4)
	unknown.command(trace.AccessRecord{Table: 3})
	nowhere := newWorkload(0, orders)
	nowhere.command(trace.AccessRecord{Table: orders.ID})
	for _, c := range []struct {
		cfg  Config
		want string
	}{
		{Config{Candidate: PolicyChoice{Policy: "hash"}}, "trace file is required"},
		{Config{Traces: []string{good}}, "policy is required"},
		{Config{Traces: []string{good}, Candidate: PolicyChoice{Policy: "no-such"}}, "least_loaded"},
		{Config{Traces: []string{good + "?"}, Candidate: PolicyChoice{Policy: "hash"}}, "no such file"},
		{Config{Traces: []string{empty}, Candidate: PolicyChoice{Policy: "hash"}}, "no command"},
		{Config{Traces: []string{unknown.write(t)}, Candidate: PolicyChoice{Policy: "hash"}}, "table 3 but does not describe it"},
		{Config{Traces: []string{nowhere.write(t)}, Candidate: PolicyChoice{Policy: "hash"}}, "--partitions"},
		{Config{Traces: []string{good}, Candidate: PolicyChoice{Policy: "column"}}, "placement.columns"},
		{Config{Traces: []string{good}, Candidate: PolicyChoice{Policy: "hash"}, Tables: []string{"other"}}, "no table"},
		{Config{Traces: []string{good}, Candidate: PolicyChoice{Policy: "hash"}, Partitions: 5000}, "1024"},
		{Config{Traces: []string{good}, Candidate: PolicyChoice{Policy: "hash", Options: map[string]string{"a": "b"}}}, "built-in policy"},
	} {
		if _, err := Run(context.Background(), c.cfg); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: error %v, want one with %q", c.cfg, err, c.want)
		}
	}
}

// TestReportOutput checks the text and JSON forms of the report.
func TestReportOutput(t *testing.T) {
	r := simulate(t, Config{
		Traces:    []string{tenants(4).write(t)},
		Candidate: PolicyChoice{Policy: "column", TableOptions: map[string]string{"placement.columns": "tenant"}},
	})
	var text, object strings.Builder
	r.Print(&text)
	t.Log("\n" + text.String())
	for _, want := range []string{"1000 commands in 9.99s, 4 partitions; 1 table: orders", "100.0 %", "column 1", "hash (recorded)", "placed differently"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("no %q in\n%s", want, text.String())
		}
	}
	if err := r.WriteJSON(&object); err != nil {
		t.Fatal(err)
	}
	var back struct {
		Seconds  float64
		Outcomes []struct {
			Policy     string
			Share      float64 `json:"share_one_partition"`
			Mean       float64 `json:"mean_latency"`
			Partitions []struct{ Partition, Commands int }
		}
	}
	if err := json.Unmarshal([]byte(object.String()), &back); err != nil {
		t.Fatal(err)
	}
	if back.Seconds != 9.99 || len(back.Outcomes) != 2 || back.Outcomes[0].Share != 1 || len(back.Outcomes[1].Partitions) != 4 {
		t.Errorf("%+v", back)
	}
}

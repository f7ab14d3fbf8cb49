package simulate

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/observe/trace"
	"github.com/ssmr/ssmr/plugins/placement"
)

// hashed returns a hash-placed table with the primary key id. Each parent adds a foreign key and its column.
func hashed(id uint32, name string, parents ...*trace.Table) *trace.Table {
	t := &trace.Table{ID: id, OID: id, Name: name, Key: []string{"id"}, Columns: []trace.Column{{Name: "id", Type: "bigint"}}, Placement: trace.Placement{Policy: "hash", Static: true}}
	for _, p := range parents {
		t.Columns = append(t.Columns, trace.Column{Name: p.Name, Type: "bigint"})
		t.ForeignKeys = append(t.ForeignKeys, trace.ForeignKey{Name: name + "_" + p.Name, Columns: []string{p.Name}, Parent: p.OID, ParentColumns: []string{"id"}})
	}
	return t
}

// TestLayouts checks each of the options that make an insert with two foreign key checks single-partition.
func TestLayouts(t *testing.T) {
	tenant, status := hashed(1, "tenant"), hashed(2, "status")
	project := hashed(3, "project", tenant)
	task := hashed(4, "task", project, status)
	record := func(withParents bool) string {
		w := newWorkload(16, tenant, status, project, task)
		var parents []trace.AccessRecord
		for i := range 100 {
			parents = append(parents, created(project, []string{fmt.Sprint(i)}, fmt.Sprint(i), fmt.Sprint(i/5)))
		}
		if withParents {
			w.command(parents...)
		}
		for i := range 999 {
			id, p, s := fmt.Sprint(i), fmt.Sprint(i%100), fmt.Sprint(i%3)
			w.command(created(task, []string{id}, id, p, s),
				trace.AccessRecord{Table: project.ID, Key: []string{p}, ForeignKey: true}, trace.AccessRecord{Table: status.ID, Key: []string{s}, ForeignKey: true})
		}
		return w.write(t)
	}
	all := map[string]string{
		"tenant:placement.group": "id", "project:placement.follow": "project_tenant", "task:placement.follow": "task_project",
		"status:placement": "replicated", "task:local_to_group": "true",
	}
	run := func(file string, options map[string]string) (*Report, error) {
		return Run(context.Background(), Config{Traces: []string{file}, Candidate: PolicyChoice{Policy: "hash", TableOptions: options}})
	}
	file := record(true)
	for without, want := range map[string]bool{"": true, "status:placement": false, "task:local_to_group": false, "task:placement.follow": false} {
		options := maps.Clone(all)
		delete(options, without)
		r, err := run(file, options)
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Outcomes[0].SinglePartitionShare; want && got != 0.999 || !want && got > 0.2 || len(r.Notes) > 0 {
			t.Errorf("without %q: share %.3f, notes %q", without, got, r.Notes)
		}
	}
	if r, err := run(record(false), all); err != nil || len(r.Notes) != 2 || !strings.Contains(r.Notes[1], "999 accesses to table task") {
		t.Errorf("without the inserts of the parents: %+v, %v", r, err)
	}
	for option, want := range map[string]string{
		"task:placement.follow=task_project": "has no placement groups", "task:placement.follow=nope": "a foreign key of the table",
		"task:placement=list": "replicated", "tusk:placement.group=id": "tusk, which is not in the trace",
	} {
		name, value, _ := strings.Cut(option, "=")
		if _, err := run(file, map[string]string{name: value}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", option, err, want)
		}
	}
}

// TestVersion1 replays a trace of the first format version.
func TestVersion1(t *testing.T) {
	w := tenants(4)
	w.lines[0].Trace.Version = trace.MinVersion
	r := simulate(t, Config{Traces: []string{w.write(t)}, Candidate: PolicyChoice{Policy: "hash", TableOptions: map[string]string{"placement.group": "tenant"}}})
	if r.Outcomes[0].SinglePartitionShare != 1 || r.Outcomes[1].Policy != "hash 1" || len(r.Notes) != 1 || !strings.Contains(r.Notes[0], "lacks index entries") {
		t.Errorf("%+v", r)
	}
}

// mover is a Rebalancer that asks to move every placement group to the next partition, and keeps its inputs.
type mover struct{ calls []*placement.Balance }

func (m *mover) Rebalance(_ context.Context, b *placement.Balance) (moves []placement.Move, _ error) {
	m.calls = append(m.calls, b)
	for i, g := range b.Groups {
		moves = append(moves, placement.Move{Group: i, Partition: g.Partition%2 + 1})
	}
	return moves, nil
}

// TestRebalanceInput checks the samples, regional rates, Raft groups and cooldown that a Rebalancer sees.
func TestRebalanceInput(t *testing.T) {
	user := hashed(1, "user")
	user.Placement.Group, user.Placement.GroupName, user.Budget.Cooldown = []string{"id"}, "users", time.Minute
	m, ctx := new(mover), context.Background()
	r := &replayer{report: new(Report)}
	for i := range r.clusters {
		r.clusters[i] = newSimulatedCluster(func(_ context.Context, t *trace.Table) (tableChoice, error) {
			out := tableChoice{layout: recordedLayout(t), tablePolicy: tablePolicy{static: true}}
			if i == 0 {
				out.rebalance = m.Rebalance
			}
			return out, nil
		}, nil)
	}
	lines := []trace.Line{{Partitions: []trace.Partition{{ID: 1, RaftGroup: 7}, {ID: 2, RaftGroup: 8, Slots: []byte{1}}}}, {Table: user}}
	for i := range 3 {
		lines = append(lines, trace.Line{At: noon.Add(time.Duration(i) * rebalanceInterval), Touches: []trace.AccessRecord{
			{Table: 1, Key: []string{"b"}}, {Table: 1, Key: []string{"a"}}, {Table: 1, Index: "email"},
		}})
	}
	lines = slices.Insert(lines, 3, trace.Line{At: noon, Touches: []trace.AccessRecord{{Table: 1, Key: []string{"a"}}, {Table: 1}}}) // no move helps a scan
	for i := range lines {
		if err := r.replayLine(ctx, &lines[i], "eu"); err != nil {
			t.Fatal(err)
		}
	}
	if len(m.calls) != 2 || r.clusters[0].out.Rebalanced != 2 {
		t.Fatalf("%d calls, %d moves", len(m.calls), r.clusters[0].out.Rebalanced)
	}
	b := m.calls[0]
	if s := b.Samples; len(s) != 2 || !slices.Equal(s[0].Groups, []int{1, 0}) || !slices.Equal(s[0].OtherPartitions, []uint32{2}) {
		t.Errorf("samples %+v", s)
	}
	if g := b.Groups[0]; g.CommandsPerSecond == 0 || g.Regions["eu"] != g.CommandsPerSecond || g.InCooldown || !m.calls[1].Groups[0].InCooldown || b.Partitions[1].RaftGroup != 8 {
		t.Errorf("%+v", b)
	}
}

// TestColocate checks that the built-in policy colocate learns in a simulation which placement groups belong together.
// The trace shows none of their rows.
func TestColocate(t *testing.T) {
	user := hashed(1, "user")
	user.Key, user.Columns = []string{"id", "n"}, append(user.Columns, trace.Column{Name: "n", Type: "bigint"})
	w := newWorkload(4, user)
	for i := range w.lines[1].Partitions {
		w.lines[1].Partitions[i].RaftGroup = uint32(i)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 6000 { // one minute
		pair := 2 * random.IntN(40)
		w.command(trace.AccessRecord{Table: 1, Range: []string{fmt.Sprint(pair)}}, trace.AccessRecord{Table: 1, Range: []string{fmt.Sprint(pair + 1)}})
	}
	r := simulate(t, Config{Traces: []string{w.write(t)}, Candidate: PolicyChoice{Policy: "colocate", TableOptions: map[string]string{"placement.group": "id"}}})
	if o := r.Outcomes[0]; o.SinglePartitionShare < 0.7 || r.Outcomes[1].SinglePartitionShare > 0.5 || o.Rebalanced == 0 || o.RebalanceStatus == "" {
		t.Errorf("%+v", r)
	}
}

func TestAllTablesRejected(t *testing.T) {
	w := newWorkload(4, hashed(1, "user"), hashed(2, "post"))
	w.command(trace.AccessRecord{Table: 1, Key: []string{"1"}})
	_, err := Run(t.Context(), Config{Traces: []string{w.write(t)}, Candidate: PolicyChoice{Policy: "colocate"}})
	if text := fmt.Sprint(err); strings.Count(text, "moves only placement groups") != 1 || !strings.Contains(text, "--table-option [<table>:]placement.group=") {
		t.Errorf("got %s", text)
	}
}

// TestAutoTables checks that rows, index entries and scans share a partition until a policy spreads the table.
func TestAutoTables(t *testing.T) {
	account := hashed(1, "account")
	account.Placement = trace.Placement{Policy: "auto", Static: true, Slot: new(uint16(2))}
	account.Indexes = []trace.Index{{Name: "email", Unique: true}}
	w := newWorkload(4, account)
	for i := range 100 {
		w.command(trace.AccessRecord{Table: account.ID, Index: "email", Slot: uint16(i), Partition: 3},
			trace.AccessRecord{Table: account.ID, Key: []string{fmt.Sprint(i)}, Partition: 3})
		w.command(trace.AccessRecord{Table: account.ID, Partition: 3})
	}
	for _, partitions := range []int{0, 16} {
		r := simulate(t, Config{Traces: []string{w.write(t)}, Candidate: PolicyChoice{Policy: "hash"}, Partitions: partitions})
		if hash, auto := r.Outcomes[0].SinglePartitionShare, r.Outcomes[1].SinglePartitionShare; hash > 0.25 || auto != 1 {
			t.Errorf("Partitions = %d: the share is %.2f with hash and %.2f as recorded, want at most 0.25 and 1", partitions, hash, auto)
		}
	}
}

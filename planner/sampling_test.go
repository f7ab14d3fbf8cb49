package planner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// sampledDatabase is a database whose transactions are all sampled and traced.
type sampledDatabase struct {
	t       *testing.T
	cluster *memcluster.Cluster
	backend *Backend
	client  *client
	sampler *workload.Sampler
	traces  []*workload.Trace
	status  flakyStatus
}

// flakyStatus reports no table sizes while down is true, as a server does if a partition does not respond.
type flakyStatus struct {
	status.Source
	down     bool
	reported atomic.Int64 // sizes
}

func (s *flakyStatus) TableSizes(ctx context.Context, tables ...object.TableID) (map[object.TableID]status.Size, error) {
	if s.down {
		return nil, nil
	}
	sizes, err := s.Source.TableSizes(ctx, tables...)
	s.reported.Add(int64(len(sizes)))
	return sizes, err
}

func newSampledDatabase(t *testing.T, cfg Config) *sampledDatabase {
	d := &sampledDatabase{t: t, cluster: memcluster.NewDistributed(t, 4), sampler: workload.NewSampler(workload.Config{})}
	deps := d.cluster.Dependencies()
	deps.Sampler, deps.Samples, deps.Trace, deps.Clock = d.sampler, d.sampler, d, nil
	d.status.Source, deps.Status = deps.Status, &d.status
	deps.ResetSamples = func(context.Context) error { d.sampler.Reset(); return nil }
	x, err := execute.New(execute.Config{TransactionBytes: 2 << 20}, deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.Close)
	cfg.DefaultPlacement = d.cluster.DefaultPlacement
	if d.backend, err = New(cfg, Dependencies{Executor: x, Catalog: d.cluster, Policies: d.cluster}); err != nil {
		t.Fatal(err)
	}
	d.client = connect(t, d.backend, nil)
	d.cluster.Choose = func(r routing.PlacementRequest) ([]object.PartitionID, error) {
		if r.Table.Name == "status" {
			return slices.Repeat([]object.PartitionID{2}, len(r.Homes)), nil
		}
		return slices.Repeat([]object.PartitionID{1}, len(r.Homes)), nil
	}
	for _, sql := range []string{
		"CREATE TABLE status (id int PRIMARY KEY) WITH (placement = 'chosen')",
		"CREATE TABLE project (id bigint PRIMARY KEY, code text UNIQUE, n int) WITH (placement = 'chosen')",
		`CREATE TABLE task (id int PRIMARY KEY, project bigint REFERENCES project ON DELETE CASCADE,
			status int REFERENCES status DEFERRABLE, title text) WITH (placement = 'chosen')`,
		"CREATE INDEX ON task (project)",
		"CREATE TABLE room (name text PRIMARY KEY) WITH ('placement.group' = 'name', 'placement.group_name' = 'rooms')",
		`CREATE TABLE message (room text REFERENCES room, id int, PRIMARY KEY (room, id))
			WITH ('placement.group' = 'room', 'placement.group_name' = 'rooms')`,
		"INSERT INTO status VALUES (1), (2)", "INSERT INTO project VALUES (7, 'a', 0), (8, 'b', 0)",
		"INSERT INTO task VALUES (1, 7, 1, 'x'), (2, 8, 1, 'y')", "INSERT INTO room VALUES ('lobby')", "INSERT INTO message VALUES ('lobby', 1)",
	} {
		d.run(sql)
	}
	d.take()
	return d
}

// Trace implements workload.Tracer.
func (d *sampledDatabase) Trace(t *workload.Trace) { d.traces = append(d.traces, t) }

// run executes statements that must succeed, and returns their output.
func (d *sampledDatabase) run(sql string) string {
	d.t.Helper()
	if err := d.client.query(d.t.Context(), sql); err != nil {
		d.t.Fatalf("%s: %v", sql, err)
	}
	return d.client.take()
}

// take returns and discards the samples. It checks them against the traces and against their own accesses.
func (d *sampledDatabase) take() []workload.Sample {
	d.t.Helper()
	samples, err := d.sampler.Samples(d.t.Context(), workload.Query{})
	if err != nil || len(samples) != len(d.traces) {
		d.t.Fatalf("got %d samples and %d traces, error %v", len(samples), len(d.traces), err)
	}
	for i, s := range samples {
		var used []object.PartitionID
		for _, a := range s.Accesses {
			if used = append(used, a.Partition); a.Partition == 0 {
				used = append(used[:len(used)-1], 1, 2, 3, 4)
			}
		}
		slices.Sort(used)
		trace := d.traces[i]
		if !slices.Equal(slices.Compact(used), s.Partitions) || !slices.Equal(trace.Partitions, s.Partitions) || !s.Truncated && len(trace.Accesses) != len(s.Accesses) {
			d.t.Errorf("the sample %+v disagrees with its accesses or with the trace %+v", s, trace)
		}
	}
	d.sampler.Reset()
	d.traces = nil
	return samples
}

// describe formats the distinct accesses of samples in alphabetical order, without their partitions.
func (d *sampledDatabase) describe(samples []workload.Sample) string {
	snap := d.cluster.Catalog()
	var lines []string
	for _, s := range samples {
		for _, a := range s.Accesses {
			t := snap.TableByOID(a.Table)
			line := []string{"read", "create", "update", "delete"}[a.Kind] + " " + t.Name
			for flag, set := range map[string]bool{" entry": a.Index != 0, " search": a.Search} {
				if set {
					line += flag
				}
			}
			slices.SortFunc(a.Keys, func(x, y workload.ColumnValue) int { return cmp.Compare(x.Column, y.Column) })
			for _, k := range a.Keys {
				if k.Withheld() {
					line += " " + t.Columns[k.Column].Name + "=?"
					continue
				}
				v, _, _ := datum.DecodeDatum(k.Value)
				line += " " + t.Columns[k.Column].Name + "=" + datum.TextOf(v, t.Columns[k.Column].Type, nil)
			}
			for _, joined := range a.Joined {
				line += " +" + snap.TableByOID(joined).Name
			}
			if a.ForeignKey != 0 {
				line += " (fk)"
			}
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	return strings.Join(slices.Compact(lines), "; ")
}

func TestSampledAccesses(t *testing.T) {
	atEachLevel(t, func(t *testing.T, cfg Config) {
		d := newSampledDatabase(t, cfg)
		for _, test := range [][2]string{
			{"SELECT 1", ""},
			{"EXPLAIN SELECT * FROM task WHERE id = 1", ""},
			{"BEGIN; SELECT * FROM task WHERE id = 1; ROLLBACK", ""},
			{"CREATE UNIQUE INDEX titles ON task (title); DROP INDEX titles", ""},
			{"SELECT * FROM task WHERE id IN (1, 2)", "read task id=1; read task id=2"},
			{"SELECT * FROM task WHERE id = 1 AND project = 7 AND title = 'x' FOR UPDATE", "read task id=1 project=7"},
			{"(SELECT * FROM project WHERE code = 'a')", "read project entry code=a; read project id=7 code=a"},
			{"(SELECT * FROM project WHERE code = 'a')", "read project id=7 code=a"}, // by a row hint
			{"BEGIN; SELECT * FROM project WHERE code = 'b'; COMMIT", "read project entry code=b; read project id=8 code=b"},
			{"SELECT * FROM task WHERE project = 7", "read task search project=7"},
			{"SELECT * FROM task WHERE project IN (7, 8) AND 1 = status", "read task search project=7 status=1; read task search project=8 status=1"},
			{"SELECT * FROM task WHERE status = ANY ('{1,2}')", "read task search status=1; read task search status=2"},
			{"SELECT * FROM task WHERE title = 'x'", "read task search title=?"},
			{"SELECT * FROM task WHERE title IN ('x', 'y')", "read task search"},
			{"CREATE INDEX titles ON task (title)", ""},
			{"SELECT * FROM task WHERE title = 'x'", "read task search title=?"},
			{"SELECT * FROM task WHERE title IN ('x', 'y')", "read task search"},
			{"DROP INDEX titles", ""},
			{"SELECT * FROM task WHERE project > 7 OR status = 1", "read task search"},
			{"SELECT * FROM message WHERE room = 'lobby' AND id > 0", "read message search room=lobby"},
			{"SELECT * FROM room r JOIN message m ON m.room = r.name WHERE r.name = 'lobby'", "read message search room=lobby +room; read room name=lobby +message"},
			{"SELECT * FROM task t JOIN project p ON p.id = t.project", "read project search +task; read task search +project"},
			{"SELECT * FROM task t JOIN project p ON p.n = t.project", "read project search; read task search"},
			{"INSERT INTO project VALUES (9, 'c', 0)", "create project entry id=9 code=c; create project id=9 code=c"},
			{"INSERT INTO task VALUES (3, 9, NULL, 'z')", "create task id=3 project=9; read project id=9 (fk)"},
			{"UPDATE task SET status = 2 WHERE id = 3", "read status id=2 (fk); update task id=3"},
			{"UPDATE task SET title = 'w' WHERE project = 9", "update task search project=9"},
			{"DELETE FROM project WHERE id = 9", "delete project entry code=c; delete project id=9; delete task search project=9 (fk)"},
		} {
			for _, sql := range []string{test[0], "BEGIN; " + test[0] + "; COMMIT"} {
				d.run(sql)
				if got := d.describe(d.take()); got != test[1] {
					t.Errorf("%s\n got: %s\nwant: %s", sql, got, test[1])
				}
				if !strings.HasPrefix(sql, "SELECT") {
					break // a write cannot be repeated, and neither can a first lookup
				}
			}
		}
	})
}

func TestSampleOfTransaction(t *testing.T) { bubble.Test(t, testSampleOfTransaction) }

func testSampleOfTransaction(t *testing.T) {
	d := newSampledDatabase(t, Config{})
	for _, sql := range []string{
		"BEGIN", "SET CONSTRAINTS ALL DEFERRED", "SELECT n FROM project WHERE id = 7", "SELECT n FROM project WHERE id = 7",
		"UPDATE task SET status = 2 WHERE id = 1", "COMMIT",
	} {
		d.run(sql)
	}
	if d.client.query(t.Context(), "INSERT INTO task VALUES (5, 404, 1, 'orphan')") == nil {
		t.Error("the orphan was accepted")
	}
	samples := d.take()
	if len(samples) != 1 {
		t.Fatalf("got %+v", samples)
	}
	var got []string
	for _, a := range samples[0].Accesses {
		got = append(got, fmt.Sprintf("%s: %d", samples[0].Statements[a.Statement].Text, a.Partition))
	}
	want := []string{"SELECT n FROM project WHERE id = $1: 1", "UPDATE task SET status = $1 WHERE id = $2: 1", "COMMIT: 2"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLargeSampleKeepsAllPartitions(t *testing.T) {
	bubble.Test(t, testLargeSampleKeepsAllPartitions)
}

func testLargeSampleKeepsAllPartitions(t *testing.T) {
	d := newSampledDatabase(t, Config{})
	d.run("INSERT INTO task SELECT i, 7, 1 FROM generate_series(10, 2009) i")
	if len(d.traces) != 1 || len(d.traces[0].Accesses) != 2002 || d.traces[0].Truncated {
		t.Fatalf("got %d traces, or the trace is incomplete", len(d.traces))
	}
	s := d.take()[0]
	if last := s.Accesses[len(s.Accesses)-1]; !s.Truncated || len(s.Accesses) > 300 || last.Partition != 2 || last.ForeignKey == 0 {
		t.Errorf("got %d accesses, truncated: %v; the last one is %+v", len(s.Accesses), s.Truncated, last)
	}
}

func TestRecordingDoesNotChangeJoins(t *testing.T) { bubble.Test(t, testRecordingDoesNotChangeJoins) }

func testRecordingDoesNotChangeJoins(t *testing.T) {
	d := newSampledDatabase(t, Config{})
	d.run("INSERT INTO message SELECT 'lobby', i FROM generate_series(2, 100) i")
	unrecorded := connect(t, newBackend(t, d.cluster, Config{}), nil)
	const sql = "EXPLAIN ANALYZE SELECT count(*) FROM room r JOIN message m ON m.room = r.name"
	if err := unrecorded.query(t.Context(), sql); err != nil {
		t.Fatal(err)
	}
	traffic := func(explained string) []string {
		return slices.DeleteFunc(strings.Split(explained, "\n"), func(line string) bool { return !strings.HasPrefix(line, "Rows") && !strings.HasPrefix(line, "Rounds") })
	}
	if got, want := traffic(d.run(sql)), traffic(unrecorded.take()); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("got %q with recording, and %q without", got, want)
	}
}

func TestRecordingDoesNotPreventBulkLoads(t *testing.T) {
	bubble.Test(t, testRecordingDoesNotPreventBulkLoads)
}

func testRecordingDoesNotPreventBulkLoads(t *testing.T) {
	disk, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	d := newSampledDatabase(t, Config{Disk: disk})
	d.run("CREATE TABLE loaded (id int PRIMARY KEY, code int UNIQUE, body text)")
	d.run("INSERT INTO loaded SELECT i, i, repeat('x', 1000) FROM generate_series(1, 3000) i") // too large for a transaction's memory
	if len(d.traces) != 1 || len(d.traces[0].Accesses) != 6000 || len(d.take()[0].Partitions) != 4 {
		t.Error("the rows and their index entries were not all recorded")
	}
}

func TestCrossings(t *testing.T) { bubble.Test(t, testCrossings) }

func testCrossings(t *testing.T) {
	d := newSampledDatabase(t, Config{})
	expect := func(c *client, sql, want string) {
		t.Helper()
		err := c.query(t.Context(), sql)
		if _, got, _ := strings.Cut(c.take(), "\n"); err != nil || !strings.HasPrefix(got, want+"SELECT") {
			t.Errorf("%s: error %v\n got: %s\nwant: %s", sql, err, got, want)
		}
	}
	const crossings = "SELECT query, table_name, cause, name, transactions, crossings, role FROM ssmr.crossings"
	const locality = "SELECT transactions, single_partition, samples FROM ssmr.locality"
	expect(d.client, locality, "0 | NULL | 0\n")
	d.run("CREATE USER ada")
	for _, status := range []string{"2", "0", "1", "0"} {
		d.run("BEGIN; SELECT n FROM project WHERE id = 7")
		d.run("UPDATE task SET status = nullif(" + status + ", 0) WHERE id = 1; COMMIT")
	}
	d.run("SELECT count(*) FROM task")
	expect(d.client, locality, "5 | 0.4 | 5\n")
	expect(d.client, crossings, "UPDATE task SET status = nullif($1, $2) WHERE id = $3 | status | foreign key | task_status_fkey | 4 | 2 | postgres\n"+
		"SELECT count(*) FROM task | task | search | NULL | 1 | 1 | postgres\n")
	expect(connectAs(t, d.backend, "ada", nil), "SELECT DISTINCT query FROM ssmr.crossings", "<insufficient privilege>\n")

	d.run("ALTER TABLE status ADD COLUMN name text") // outdates the samples up to the third transaction
	expect(d.client, locality, "2 | 0.5 | 2\n")
	d.run("SELECT pg_stat_statements_reset()")
	expect(d.client, locality, "0 | NULL | 0\n")

	d.run("SET application_name = " + workload.MigrationApplication)
	d.run("UPDATE task SET status = 1 WHERE id = 1")
	expect(d.client, locality, "0 | NULL | 0\n")
}

func TestAdviceFailsRatherThanMisleads(t *testing.T) {
	bubble.Test(t, testAdviceFailsRatherThanMisleads)
}

func testAdviceFailsRatherThanMisleads(t *testing.T) {
	d := newSampledDatabase(t, Config{})
	d.run("CREATE TABLE note (owner int, n int, PRIMARY KEY (owner, n))")
	d.run("SHOW PLACEMENT ADVICE")
	for owner := range 100 {
		d.run(fmt.Sprint("SELECT * FROM note WHERE owner = ", owner))
	}
	d.run("SHOW PLACEMENT ADVICE")
	d.status.down = true
	if err := pgerror.As(d.client.query(t.Context(), "SHOW PLACEMENT ADVICE")); err == nil || err.Code != pgerror.CannotConnectNow {
		t.Errorf("with an unavailable partition, the error is %v, want %s", err, pgerror.CannotConnectNow)
	}
}

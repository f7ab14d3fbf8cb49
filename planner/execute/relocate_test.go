package execute_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// country is a bank whose placement policy puts each row in the partition given by its column n.
type country struct {
	*bank
	mu    sync.Mutex
	asked []int64 // keys passed to the placement policy for relocation
}

func newCountry(t *testing.T, cfg execute.Config, edit ...func(*memcluster.Cluster, *execute.Dependencies)) *country {
	w := memcluster.New(t, 4) // the tests check where their rows are, and some expect no move
	deps := w.Dependencies()
	for _, f := range edit {
		f(w, &deps)
	}
	x, err := execute.New(cfg, deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.Close)
	c := &country{bank: &bank{&fixture{t: t, w: w, x: x, s: stmt.Settings{Session: &sqlfn.Session{User: "ann"}}}}}
	choose := func(r routing.PlacementRequest) []object.PartitionID {
		out := make([]object.PartitionID, len(r.Rows))
		for i, row := range r.Rows {
			out[i] = object.PartitionID(row[1].Int())
		}
		return out
	}
	w.Choose = func(r routing.PlacementRequest) ([]object.PartitionID, error) { return choose(r), nil }
	w.Rechoose = func(r routing.PlacementRequest) ([]object.PartitionID, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for i, row := range r.Rows {
			c.asked = append(c.asked, row[0].Int())
			if r.Bytes[i] <= 0 {
				t.Errorf("the policy received %d bytes", r.Bytes[i])
			}
		}
		return choose(r), nil
	}
	w.RelocateOn = []string{"n"}
	c.run("CREATE TABLE a (id int PRIMARY KEY, n int, m int) WITH (placement = 'chosen')")
	c.run("INSERT INTO a SELECT g, 1, 0 FROM generate_series(1, 6) AS g")
	return c
}

func (c *country) counter(name string) int64 {
	for _, n := range c.x.Counters() {
		if n.Name == name {
			return n.Value
		}
	}
	c.t.Fatalf("there is no counter %s", name)
	return 0
}

// lives waits until the given rows are in partition p.
func (c *country) lives(p object.PartitionID, ids ...int64) {
	c.t.Helper()
	for _, n := range ids {
		poll.Until(c.t, fmt.Sprintf("object %d to be in partition %d", n, p), func() bool {
			return slices.Equal(c.w.Where(c.id(n)), []object.PartitionID{p})
		})
	}
}

// TestRelocate updates the placement column with every kind of statement. Exactly the updated rows must be passed to
// the placement policy and relocated after the statement.
func TestRelocate(t *testing.T) { bubble.Test(t, testRelocate) }

func testRelocate(t *testing.T) {
	for _, test := range []struct {
		sql, out, tag string
		asked         []int64
		to            object.PartitionID
	}{
		{sql: "UPDATE a SET n = 2 WHERE id = 1", tag: "UPDATE 1", asked: []int64{1}, to: 2},
		{sql: "UPDATE a SET n = 2 WHERE id IN (1, 2, 70) RETURNING id", out: "1 2", tag: "UPDATE 2", asked: []int64{1, 2}, to: 2},
		{sql: "UPDATE a SET n = 2 WHERE id IN (1, 2, 3) AND id % 2 = 1", tag: "UPDATE 2", asked: []int64{1, 3}, to: 2},
		{sql: "UPDATE a SET n = 3 WHERE id > 4", tag: "UPDATE 2", asked: []int64{5, 6}, to: 3},
		{sql: "UPDATE a SET n = 3 WHERE id > 4 RETURNING id, n", out: "5,3 6,3", tag: "UPDATE 2", asked: []int64{5, 6}, to: 3},
		{sql: "UPDATE a SET n = 3 WHERE m = 7", tag: "UPDATE 0"},
		{sql: "UPDATE a SET m = 3", tag: "UPDATE 6"},
		{sql: "INSERT INTO a VALUES (1, 2), (70, 2) ON CONFLICT (id) DO UPDATE SET n = excluded.n RETURNING id", out: "1 70", tag: "INSERT 0 2", asked: []int64{1}, to: 2},
		{sql: "INSERT INTO a VALUES (1, 1), (2, 1) ON CONFLICT (id) DO UPDATE SET n = 4 WHERE a.id = 2", tag: "INSERT 0 1", asked: []int64{2}, to: 4},
		{sql: "INSERT INTO a VALUES (1, 2) ON CONFLICT (id) DO UPDATE SET m = 5", tag: "INSERT 0 1"},
		{sql: "INSERT INTO a VALUES (71, 2) ON CONFLICT (id) DO UPDATE SET n = 3", tag: "INSERT 0 1"},
		{sql: "DELETE FROM a WHERE id < 3", tag: "DELETE 2"},
	} {
		for _, cached := range []bool{true, false} {
			for _, in := range []bool{false, true} {
				c := newCountry(t, execute.Config{})
				if !cached { // on a cache miss the policy may also be called for existing rows
					for n := range int64(6) {
						c.w.SetCached(c.id(n+1), object.Location{})
					}
				}
				var out []string
				var tag string
				var err error
				if in {
					tx := c.x.Begin(txn.Options{})
					out, tag, err = c.in(tx, test.sql)
					if err == nil {
						c.commit(tx)
					}
				} else {
					out, tag, err = c.in(nil, test.sql)
				}
				slices.Sort(out)
				if err != nil || tag != test.tag || strings.Join(out, " ") != test.out {
					t.Fatalf("%s: %v, %q, %v", test.sql, out, tag, err)
				}
				c.lives(test.to, test.asked...)
				poll.Until(t, "the counter", func() bool { return c.counter("replace_moved") == int64(len(test.asked)) })
				c.x.Close()
				slices.Sort(c.asked)
				if !slices.Equal(c.asked, test.asked) || c.counter("replace_asked") != int64(len(test.asked)) {
					t.Errorf("%s (in a transaction %v, cached %v): the policy was called for %v, counted %d", test.sql, in, cached, c.asked, c.counter("replace_asked"))
				}
				if len(test.asked) > 0 && !strings.HasSuffix(c.history(test.asked[0]), fmt.Sprintf("1>%d /chosen/1.0: chosen said so", test.to)) {
					t.Errorf("%s: history %s", test.sql, c.history(test.asked[0]))
				}
				c.w.Close()
			}
		}
	}
}

// TestRelocateOnlyCommittedWrites checks that relocation considers only the writes that a transaction finally commits.
func TestRelocateOnlyCommittedWrites(t *testing.T) { bubble.Test(t, testRelocateOnlyCommittedWrites) }

func testRelocateOnlyCommittedWrites(t *testing.T) {
	c := newCountry(t, execute.Config{})
	tx := c.x.Begin(txn.Options{})
	c.must(tx, "UPDATE a SET n = 2 WHERE id = 1")
	if err := tx.Savepoint("s"); err != nil {
		t.Fatal(err)
	}
	c.must(tx, "UPDATE a SET n = 2 WHERE id = 2")
	if err := tx.RollbackTo("s"); err != nil {
		t.Fatal(err)
	}
	c.must(tx, "UPDATE a SET n = 3 WHERE id = 3")
	c.must(tx, "DELETE FROM a WHERE id = 3")
	c.must(tx, "INSERT INTO a VALUES (80, 1)")
	c.must(tx, "UPDATE a SET n = 4 WHERE id = 80") // the row was placed using its inserted value
	if n := c.counter("replace_asked"); n != 0 {
		t.Errorf("the policy was called for %d rows before the commit", n)
	}
	c.commit(tx)
	c.lives(2, 1)
	c.lives(4, 80)
	rolled := c.x.Begin(txn.Options{})
	c.must(rolled, "UPDATE a SET n = 2")
	rolled.Rollback()
	c.x.Close()
	if slices.Sort(c.asked); !slices.Equal(c.asked, []int64{1, 80}) {
		t.Errorf("the policy was called for %v", c.asked)
	}
}

// TestRelocateTakesNoSnapshot checks that relocation reads rows from several partitions without a snapshot, since it
// does not need a consistent view.
func TestRelocateTakesNoSnapshot(t *testing.T) { bubble.Test(t, testRelocateTakesNoSnapshot) }

func testRelocateTakesNoSnapshot(t *testing.T) {
	c := newCountry(t, execute.Config{})
	c.must(nil, "MOVE a WHERE id > 3 TO PARTITION 2 NO PIN")
	c.must(nil, "SELECT n FROM a WHERE id IN (1, 2, 3, 4, 5, 6)") // warm the directory cache
	snapshots, asked := c.count("snapshot"), c.counter("replace_asked")
	tx := c.x.Begin(txn.Options{})
	c.must(tx, "UPDATE a SET n = 3")
	c.commit(tx)
	before := snapshots.Load()
	c.lives(3, 1, 2, 3, 4, 5, 6)
	if n := c.counter("replace_asked") - asked; n != 6 || snapshots.Load() != before {
		t.Errorf("%d snapshots for %d objects", snapshots.Load()-before, n)
	}
}

// deferringMover defers the first two move requests, as an exhausted move budget would.
type deferringMover struct {
	*memcluster.Cluster
	requests atomic.Int64
}

func (m *deferringMover) Move(ctx context.Context, r catalog.MoveRequest) ([]catalog.MoveResult, error) {
	if m.requests.Add(1) <= 2 {
		return []catalog.MoveResult{catalog.Deferred}, nil
	}
	return m.Cluster.Move(ctx, r)
}

// TestRelocateRetries checks that deferred and failed relocations are retried, and that pinned rows are not
// relocated.
func TestRelocateRetries(t *testing.T) { bubble.Test(t, testRelocateRetries) }

func testRelocateRetries(t *testing.T) {
	var failures atomic.Int64
	c := newCountry(t, execute.Config{}, func(w *memcluster.Cluster, deps *execute.Dependencies) {
		deps.Mover = &deferringMover{Cluster: w}
	})
	c.must(nil, "UPDATE a SET n = 2 WHERE id = 1")
	c.lives(2, 1)
	if n := c.counter("replace_deferred"); n != 2 {
		t.Errorf("deferred %d times", n)
	}

	c.w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "move" && failures.Add(1) <= 2 {
			return errors.New("the oracle has no leader")
		}
		return nil
	})
	c.must(nil, "UPDATE a SET n = 3 WHERE id = 1")
	c.lives(3, 1)

	c.must(nil, "MOVE a WHERE id = 1 TO PARTITION 4")
	before := c.counter("replace_asked")
	c.must(nil, "UPDATE a SET n = 2 WHERE id = 1")
	poll.Until(t, "the policy", func() bool { return c.counter("replace_asked") > before })
	c.x.Close()
	c.lives(4, 1)

	before = c.counter("replace_dropped")          // may include the previous update, if Close interrupted it
	c.must(nil, "UPDATE a SET n = 2 WHERE id = 2") // the relocation worker has stopped
	if n := c.counter("replace_dropped") - before; n != 1 {
		t.Errorf("%d were dropped after closing", n)
	}
	c.x.Close()
}

// slowMover never completes a move to partition 2. It records the destination of the latest move request.
type slowMover struct {
	*memcluster.Cluster
	last atomic.Uint32
}

func (m *slowMover) Move(ctx context.Context, r catalog.MoveRequest) ([]catalog.MoveResult, error) {
	if m.last.Store(uint32(r.To)); r.To == 2 {
		return []catalog.MoveResult{catalog.MoveInProgress}, nil
	}
	return m.Cluster.Move(ctx, r)
}

// TestRelocateCancelsCopy reverts an update while the row's placement group is being copied to another partition. The
// oracle must be told that the placement group stays where it is.
func TestRelocateCancelsCopy(t *testing.T) { bubble.Test(t, testRelocateCancelsCopy) }

func testRelocateCancelsCopy(t *testing.T) {
	var mover slowMover
	c := newCountry(t, execute.Config{}, func(w *memcluster.Cluster, deps *execute.Dependencies) {
		mover.Cluster, deps.Mover = w, &mover
	})
	c.must(nil, "UPDATE a SET n = 2 WHERE id = 1")
	poll.Until(t, "the policy to be called again", func() bool { return c.counter("replace_asked") > 1 })
	c.must(nil, "UPDATE a SET n = 1 WHERE id = 1")
	poll.Until(t, "the oracle to be notified", func() bool { return mover.last.Load() == 1 })
	if n := c.counter("replace_moved"); n != 1 {
		t.Errorf("%d moves are counted", n)
	}
}

// TestRelocateWithinMoveBudget makes the move budget defer many relocations at once. All of them must be retried as the
// budget allows, and none may be dropped.
func TestRelocateWithinMoveBudget(t *testing.T) { bubble.Test(t, testRelocateWithinMoveBudget) }

func testRelocateWithinMoveBudget(t *testing.T) {
	c := newCountry(t, execute.Config{})
	c.run("ALTER TABLE a SET (move_limit = 200)")
	c.run("INSERT INTO a SELECT g, 1, 0 FROM generate_series(101, 500) AS g")
	c.must(nil, "UPDATE a SET n = 2 WHERE id > 100")
	poll.Until(t, "400 moves", func() bool { return c.counter("replace_moved") == 400 })
	if c.counter("replace_deferred") == 0 {
		t.Error("the move budget deferred no relocation")
	}
	if asked := c.counter("replace_asked"); asked > 4*400 {
		t.Errorf("the policy was called for %d objects for 400 moves", asked)
	}
	if n := c.counter("replace_dropped"); n != 0 {
		t.Errorf("%d relocations were dropped", n)
	}
}

// TestRelocationQueueIsBounded checks that a full relocation queue does not block or fail statements.
func TestRelocationQueueIsBounded(t *testing.T) { bubble.Test(t, testRelocationQueueIsBounded) }

func testRelocationQueueIsBounded(t *testing.T) {
	stuck := make(chan struct{})
	c := newCountry(t, execute.Config{RelocateQueue: 2})
	c.w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "replace" {
			<-stuck
		}
		return nil
	})
	c.must(nil, "UPDATE a SET n = 2 WHERE id = 1")
	poll.Until(t, "the policy", func() bool { return c.counter("replace_asked") == 1 })
	c.must(nil, "UPDATE a SET n = 2")
	c.must(nil, "UPDATE a SET n = 2")
	if n := c.counter("replace_dropped"); n != 4+4 {
		t.Errorf("%d were dropped, of 12 objects, 2 of them twice, for a queue of 2", n)
	}
	close(stuck)
	poll.Until(t, "the rest", func() bool { return c.counter("replace_moved") >= 2 })
}

// TestMoveLimitsPolicyBatchBytes checks that the batches of rows passed to the placement policy are limited by their
// size in bytes.
func TestMoveLimitsPolicyBatchBytes(t *testing.T) { bubble.Test(t, testMoveLimitsPolicyBatchBytes) }

func testMoveLimitsPolicyBatchBytes(t *testing.T) {
	c := newCountry(t, execute.Config{})
	c.run("CREATE TABLE big (id int PRIMARY KEY, n int, v text) WITH (placement = 'chosen')")
	c.run("INSERT INTO big SELECT g, 1, repeat('x', 400000) FROM generate_series(1, 8) AS g")
	choose, asked := c.w.Choose, 0
	c.w.Choose = func(r routing.PlacementRequest) ([]object.PartitionID, error) {
		if asked += len(r.Rows); len(r.Rows) > 3 {
			t.Errorf("the policy was called for %d rows at once", len(r.Rows))
		}
		return choose(r)
	}
	if c.run("MOVE big TO POLICY"); asked != 8 {
		t.Errorf("the policy was called for %d rows", asked)
	}
}

// traces records the object accesses that the executor reports.
type traces struct{ recorded [][]workload.TracedAccess }

func (s *traces) Trace(t *workload.Trace) { s.recorded = append(s.recorded, t.Accesses) }

// texts formats the recorded accesses, one string per command.
func (s *traces) texts() (out []string) {
	kinds := map[workload.Kind]string{workload.Read: "read", workload.Create: "create", workload.Update: "update", workload.Delete: "delete"}
	for _, command := range s.recorded {
		var parts []string
		for _, t := range command {
			text := kinds[t.Kind]
			switch key, _ := datum.DecodeKey([]byte(object.ID(t.ID).Key()), t.Descriptor.KeyTypes()); {
			case !t.Search:
				text += fmt.Sprintf(" %d", key[0].Int())
			case t.Span.Start != "":
				text += " some"
			default:
				text += " all"
			}
			for i, c := range t.Set {
				text += fmt.Sprintf(" [%d]=%d", c, t.Values[i].Int())
			}
			if t.Kind == workload.Create {
				text += fmt.Sprintf(" n=%d", t.Values[1].Int())
			}
			parts = append(parts, text)
		}
		out = append(out, strings.Join(parts, ", "))
	}
	s.recorded = nil
	return out
}

// TestTrace checks that each command that took effect is traced exactly once.
func TestTrace(t *testing.T) { bubble.Test(t, testTrace) }

func testTrace(t *testing.T) {
	s := &traces{}
	c := newCountry(t, execute.Config{}, func(_ *memcluster.Cluster, d *execute.Dependencies) { d.Trace = s })
	s.recorded = nil
	c.w.RelocateOn = nil
	for _, test := range [][2]string{
		{"SELECT n FROM a WHERE id IN (1, 2)", "read 1, read 2"},
		{"SELECT sum(n) FROM a", "read all"},
		{"SELECT n FROM a WHERE id > 3 LIMIT 1", "read some"},
		{"SELECT 1", ""},
		{"EXPLAIN SELECT n FROM a", ""},
		{"INSERT INTO a VALUES (11, 1), (12, 2)", "create 11 n=1, create 12 n=2"},
		{"INSERT INTO a SELECT id + 20, 2 FROM a WHERE id = 1", "read 1, create 21 n=2"},
		{"UPDATE a SET n = 2, m = m + 1 WHERE id = 1", "update 1 [1]=2"},
		{"UPDATE a SET n = n + 1 WHERE id > 0", "update some"},
		{"DELETE FROM a WHERE id = 12", "delete 12"},
		{"MOVE a WHERE id = 1 TO PARTITION 3", ""},
	} {
		if _, _, err := c.in(nil, test[0]); err != nil && !strings.HasPrefix(test[0], "EXPLAIN") {
			t.Fatalf("%s: %v", test[0], err)
		}
		if got := strings.Join(s.texts(), "; "); got != test[1] {
			t.Errorf("%s: %q, want %q", test[0], got, test[1])
		}
	}
	if _, _, err := c.in(nil, "INSERT INTO a VALUES (1, 1)"); err == nil {
		t.Fatal("created twice")
	}
	if got := s.texts(); got != nil {
		t.Errorf("for a failed statement: %q", got)
	}

	tx := c.x.Begin(txn.Options{})
	c.must(tx, "SELECT n FROM a WHERE id = 1")
	c.must(tx, "UPDATE a SET n = 1 WHERE id = 1")
	if got := s.texts(); got != nil {
		t.Errorf("before the commit: %q", got)
	}
	c.commit(tx)
	if got := strings.Join(s.texts(), "; "); got != "read 1, update 1 [1]=1" {
		t.Errorf("of the transaction: %q", got)
	}
	tx = c.x.Begin(txn.Options{})
	c.must(tx, "UPDATE a SET n = 1 WHERE id = 1")
	tx.Rollback()
	if got := s.texts(); got != nil {
		t.Errorf("for a rolled-back transaction: %q", got)
	}
}

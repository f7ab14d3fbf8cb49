package planner

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// race is a fixture for running a single-row statement with an event injected between two of its steps.
type race struct {
	w         *memcluster.Cluster
	b         *Backend
	placement string
	id        object.ID
	other     *client
	main      *client
}

// newRace creates table t. If exists is true, it inserts the row (1, 0), whose location is then in the directory
// cache.
func newRace(t *testing.T, placement string, exists bool) *race {
	w := memcluster.New(t, 3)
	r := &race{w: w, b: newBackend(t, w, Config{}), placement: placement}
	r.other, r.main = connect(t, r.b, nil), connect(t, r.b, nil)
	r.reset(t, exists)
	return r
}

// reset replaces table t with a new one, which is several times faster than a new cluster.
func (r *race) reset(t *testing.T, exists bool) {
	r.must(t, "DROP TABLE IF EXISTS t")
	r.must(t, "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (placement = '"+r.placement+"')")
	table := r.w.Catalog().Relation("public", "t")
	key, err := datum.AppendKey(nil, datum.NewInt(1), table.Columns[0].Type)
	if err != nil {
		t.Fatal(err)
	}
	r.id = object.NewID(table.ID, key)
	if exists {
		r.must(t, "INSERT INTO t VALUES (1, 0)")
	}
}

func (r *race) must(t *testing.T, sql string) {
	t.Helper()
	if err := r.other.query(context.Background(), sql); err != nil {
		t.Fatalf("%s: %v\n%s", sql, err, r.other.take())
	}
	r.other.take()
}

// away returns a partition that does not store the row.
func (r *race) away() object.PartitionID {
	at := object.PartitionID(1)
	if where := r.w.Where(r.id); len(where) > 0 {
		at = where[0]
	}
	return at%3 + 1
}

func (r *race) move(to object.PartitionID) {
	r.w.Depart(r.id, to)
	r.w.Arrive(r.id)
}

// event is a concurrent action that is injected between two steps of a statement.
type event struct {
	name string
	// act is called before step k of the statement, and later is called before step k+4.
	act   func(t *testing.T, r *race)
	later func(t *testing.T, r *race)
}

var events = []event{
	{"nothing", func(*testing.T, *race) {}, nil},
	{"move", func(_ *testing.T, r *race) { r.move(r.away()) }, nil},
	{"slow move", func(_ *testing.T, r *race) { r.w.Depart(r.id, r.away()) }, func(_ *testing.T, r *race) { r.w.Arrive(r.id) }},
	{"two moves", func(_ *testing.T, r *race) {
		for range 2 {
			r.move(r.away())
		}
	}, func(_ *testing.T, r *race) { r.move(r.away()) }},
	{"cache forgets", func(_ *testing.T, r *race) { r.w.SetCached(r.id, object.Location{}) }, nil},
	{"cache is old", func(_ *testing.T, r *race) {
		r.move(r.away())
		old := r.w.Directory(r.id)
		r.move(r.away())
		r.w.SetCached(r.id, old)
	}, nil},
	{"cache is stale, object is home again", func(_ *testing.T, r *race) {
		home := r.w.Where(r.id)
		r.move(r.away())
		old := r.w.Directory(r.id)
		if len(home) > 0 {
			r.move(home[0])
		}
		r.w.SetCached(r.id, old)
	}, nil},
	{"cache has a wrong location", func(_ *testing.T, r *race) { r.w.SetCached(r.id, object.Location{Partition: r.away(), Version: 1}) }, nil},
	{"schema change", func(t *testing.T, r *race) { r.must(t, "ALTER TABLE t ADD COLUMN extra int") }, nil},
	{"descriptor missing", func(_ *testing.T, r *race) {
		for p := range 3 {
			r.w.ForgetDescriptor(object.PartitionID(p+1), r.id.Table())
		}
	}, nil},
	{"deleted and created", func(t *testing.T, r *race) {
		r.must(t, "DELETE FROM t WHERE id = 1")
		r.w.Sweep()
		r.must(t, "INSERT INTO t VALUES (1, 0)")
	}, nil},
	{"deleted, not swept, created", func(t *testing.T, r *race) {
		r.must(t, "DELETE FROM t WHERE id = 1")
		r.must(t, "INSERT INTO t VALUES (1, 0)")
	}, func(_ *testing.T, r *race) { r.w.Sweep() }},
}

// run executes sql and injects e before step k. reached is false if the statement finished before step k.
func (r *race) run(t *testing.T, sql string, e event, k int) (out string, reached bool, err error) {
	step, acting := 0, false
	r.w.SetHook(func(string, object.PartitionID) error {
		if acting {
			return nil
		}
		acting = true
		defer func() { acting = false }()
		switch step {
		case k:
			reached = true
			e.act(t, r)
		case k + 4:
			if e.later != nil {
				e.later(t, r)
			}
		}
		step++
		return nil
	})
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	err = r.main.query(ctx, sql)
	r.w.SetHook(nil)
	if e.later != nil && step <= k+4 {
		e.later(t, r)
	}
	return r.main.take(), reached, err
}

// TestRaces injects every event at every step of each single-row statement. The row must never be lost or
// duplicated, and each write must be applied exactly once.
func TestRaces(t *testing.T) {
	statements := []struct {
		name, sql string
		check     func(t *testing.T, r *race, e event, out string)
	}{
		{"read", "SELECT n FROM t WHERE id = 1", func(t *testing.T, r *race, e event, out string) {
			// The read may find no row if it runs between the event's DELETE and INSERT.
			if !strings.Contains(out, "\n0\nSELECT 1") && !(strings.HasPrefix(e.name, "deleted") && strings.Contains(out, "SELECT 0")) {
				t.Errorf("read: %s", out)
			}
		}},
		{"update", "UPDATE t SET n = n + 1 WHERE id = 1", func(t *testing.T, r *race, e event, out string) {
			want := "1"
			if strings.HasPrefix(e.name, "deleted") { // the update may have run before the DELETE
				if got := r.value(t); got != "0" && got != "1" {
					t.Errorf("value is %s", got)
				}
				return
			}
			if got := r.value(t); got != want || !strings.Contains(out, "UPDATE 1") {
				t.Errorf("value is %s, want %s; %s", got, want, out)
			}
		}},
		{"delete", "DELETE FROM t WHERE id = 1", func(t *testing.T, r *race, e event, out string) {
			if !strings.HasPrefix(e.name, "deleted") && (len(r.w.Where(r.id)) != 0 || !strings.Contains(out, "DELETE 1")) {
				t.Errorf("object is in %v; %s", r.w.Where(r.id), out)
			}
		}},
		{"upsert", "INSERT INTO t VALUES (1, 5) ON CONFLICT (id) DO UPDATE SET n = t.n + 1", func(t *testing.T, r *race, e event, out string) {
			if !strings.Contains(out, "INSERT 0 1") {
				t.Errorf("upsert: %s", out)
			}
			if got := r.value(t); !strings.HasPrefix(e.name, "deleted") && got != "1" {
				t.Errorf("value is %s", got)
			}
		}},
		{"insert of an existing row", "INSERT INTO t VALUES (1, 5)", func(t *testing.T, r *race, e event, out string) {
			if !strings.HasPrefix(e.name, "deleted") && !strings.Contains(out, "23505") {
				t.Errorf("insert: %s", out)
			}
		}},
	}
	for _, placement := range []string{"hash", "chosen"} {
		for _, st := range statements {
			for _, e := range events {
				// A partition accepts an insert for an id that it has no record of. That is safe, because a real
				// cache never holds a location that was never assigned.
				if e.name == "cache has a wrong location" && strings.Contains(st.sql, "INSERT") {
					continue
				}
				for _, warm := range []bool{true, false} {
					bubble.Run(t, fmt.Sprintf("%s/%s/%s/warm=%v", placement, st.name, e.name, warm), func(t *testing.T) {
						r := newRace(t, placement, true)
						for k := 0; ; k++ {
							r.reset(t, true)
							if !warm {
								r.w.SetCached(r.id, object.Location{})
							}
							out, reached, err := r.run(t, st.sql, e, k)
							if !reached {
								return
							}
							if err != nil && pgerror.As(err) == nil {
								t.Fatalf("step %d: %v", k, err)
							}
							if copies := r.w.Where(r.id); len(copies) > 1 {
								t.Fatalf("step %d: copies in %v", k, copies)
							}
							st.check(t, r, e, out)
							if t.Failed() {
								t.Fatalf("at step %d", k)
							}
						}
					})
				}
			}
		}
	}
}

// value reads the row through a session other than the one under test.
func (r *race) value(t *testing.T) string {
	t.Helper()
	if err := r.other.query(context.Background(), "SELECT n FROM t WHERE id = 1"); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(r.other.take(), "\n")
	if len(lines) < 3 {
		return "none"
	}
	return lines[1]
}

// TestReadAndCreate reads a row at each step of its INSERT: before the oracle has assigned a location, after that
// but before the partition stores the row, and after the row is stored.
func TestReadAndCreate(t *testing.T) { bubble.Test(t, testReadAndCreate) }

func testReadAndCreate(t *testing.T) {
	for _, placement := range []string{"hash", "chosen"} {
		for k := 0; ; k++ {
			r := newRace(t, placement, false)
			var seen []string
			e := event{act: func(t *testing.T, r *race) {
				if err := r.other.query(context.Background(), "SELECT n FROM t WHERE id = 1"); err != nil {
					t.Fatal(err)
				}
				seen = append(seen, r.other.take())
			}}
			out, reached, err := r.run(t, "INSERT INTO t VALUES (1, 0)", e, k)
			if !reached {
				break
			}
			if err != nil || !strings.Contains(out, "INSERT 0 1") {
				t.Fatalf("%s, step %d: %v %s", placement, k, err, out)
			}
			if got := r.value(t); got != "0" {
				t.Errorf("%s, step %d: the object is %s after its insert was acknowledged", placement, k, got)
			}
			for _, s := range seen {
				if !strings.Contains(s, "SELECT 0") && !strings.Contains(s, "SELECT 1") {
					t.Errorf("%s, step %d: the intermediate read returned %s", placement, k, s)
				}
			}
		}
	}
}

// TestLostResponse drops the response to a write. The client must get SQLSTATE 40003 (outcome unknown), and the write
// must not be resent.
func TestLostResponse(t *testing.T) { bubble.Test(t, testLostResponse) }

func testLostResponse(t *testing.T) {
	r := newRace(t, "hash", true)
	lost := errors.New("the connection broke")
	r.w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "written" {
			return lost
		}
		return nil
	})
	err := r.main.query(context.Background(), "UPDATE t SET n = n + 1 WHERE id = 1")
	r.w.SetHook(nil)
	if e := pgerror.As(err); e == nil || e.Code != pgerror.StatementCompletionUnknown {
		t.Errorf("error is %v, want 40003", err)
	}
	if got := r.value(t); got != "1" {
		t.Errorf("value is %s, want 1: executed once", got)
	}
}

// TestWriteFailsBeforeSending makes a write fail before it is sent. The client must get SQLSTATE 40001, and the write must have no
// effect.
func TestWriteFailsBeforeSending(t *testing.T) { bubble.Test(t, testWriteFailsBeforeSending) }

func testWriteFailsBeforeSending(t *testing.T) {
	r := newRace(t, "hash", true)
	r.w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "write" {
			return pgerror.New(pgerror.SerializationFailure, "no leader")
		}
		return nil
	})
	err := r.main.query(context.Background(), "UPDATE t SET n = n + 1 WHERE id = 1")
	r.w.SetHook(nil)
	if e := pgerror.As(err); e == nil || e.Code != pgerror.SerializationFailure {
		t.Errorf("error is %v, want 40001", err)
	}
	if got := r.value(t); got != "0" {
		t.Errorf("value is %s, want 0", got)
	}
}

// TestMultiPartitionStatementIsAtomic checks that a multi-partition statement is atomic, and that its error distinguishes "no effect" from
// "outcome unknown".
func TestMultiPartitionStatementIsAtomic(t *testing.T) {
	bubble.Test(t, testMultiPartitionStatementIsAtomic)
}

func testMultiPartitionStatementIsAtomic(t *testing.T) {
	for _, c := range []struct{ step, code, changed string }{
		{"transact", pgerror.SerializationFailure, "0"},
		{"transacted", pgerror.StatementCompletionUnknown, "30"},
	} {
		r := newRace(t, "hash", false)
		r.must(t, "INSERT INTO t SELECT g, 0 FROM generate_series(1, 30) AS g")
		r.w.SetHook(func(step string, _ object.PartitionID) error {
			switch {
			case step != c.step:
				return nil
			case step == "transact":
				return pgerror.New(pgerror.SerializationFailure, "no leader")
			}
			return errors.New("the answer is lost")
		})
		err := r.main.query(context.Background(), "UPDATE t SET n = 1")
		r.w.SetHook(nil)
		if e := pgerror.As(err); e == nil || e.Code != c.code {
			t.Errorf("%s: error is %+v", c.step, err)
		}
		r.main.take()
		_ = r.main.query(context.Background(), "SELECT count(*) FROM t WHERE n = 1")
		if got := r.main.take(); !strings.Contains(got, "\n"+c.changed+"\n") {
			t.Errorf("%s: changed %s", c.step, got)
		}
	}
}

// TestCancel cancels statements that are blocked or sleeping.
func TestCancel(t *testing.T) { bubble.Test(t, testCancel) }

func testCancel(t *testing.T) {
	r := newRace(t, "hash", true)
	ctx, cancel := context.WithCancelCause(context.Background())
	cause := pgerror.New(pgerror.QueryCanceled, "canceling statement due to user request")
	time.AfterFunc(10*time.Millisecond, func() { cancel(cause) })
	if err := r.main.query(ctx, "SELECT pg_sleep(60)"); !errors.Is(err, cause) {
		t.Errorf("error is %v", err)
	}
	r.main.take()
	err := r.main.query(context.Background(), "SET statement_timeout = 10; UPDATE t SET n = 7; SELECT pg_sleep(60)")
	if e := pgerror.As(err); e == nil || e.Code != pgerror.QueryCanceled || !strings.Contains(e.Message, "statement timeout") || e.Detail != "" {
		t.Errorf("error is %+v", e)
	}
	r.main.take()
	_ = r.main.query(context.Background(), "SHOW statement_timeout; SELECT count(*) FROM t WHERE n = 7")
	if got := r.main.take(); !strings.Contains(got, "\n0\nSHOW\n") || !strings.Contains(got, "\n0\nSELECT 1\n") {
		t.Errorf("the canceled statement left\n%s", got)
	}
}

// hangingPolicies simulates placement policies whose Placement call blocks until it is canceled.
type hangingPolicies struct{ bind.PlacementPolicies }

func (hangingPolicies) Placement(ctx context.Context, _ *catalog.Table, _ string, _ map[string]string) (catalog.Placement, error) {
	<-ctx.Done()
	return catalog.Placement{}, context.Cause(ctx)
}

// TestCancelPlacement checks that DDL can be canceled while it waits for a placement policy to accept its table.
func TestCancelPlacement(t *testing.T) { bubble.Test(t, testCancelPlacement) }

func testCancelPlacement(t *testing.T) {
	r := newRace(t, "hash", true)
	r.main.s.(*Session).planner.Policies = hangingPolicies{r.b.deps.Policies}
	for _, sql := range []string{"CREATE TABLE other (id int PRIMARY KEY) WITH (placement = 'hash')", "ALTER TABLE t SET (placement = 'hash')"} {
		ctx, cancel := context.WithCancelCause(context.Background())
		cause := pgerror.New(pgerror.QueryCanceled, "canceling statement due to user request")
		time.AfterFunc(10*time.Millisecond, func() { cancel(cause) })
		if err := r.main.query(ctx, sql); !errors.Is(err, cause) {
			t.Errorf("%s: error is %v", sql, err)
		}
		err := r.main.query(context.Background(), "SET statement_timeout = 10; "+sql)
		if e := pgerror.As(err); e == nil || e.Code != pgerror.QueryCanceled || !strings.Contains(e.Message, "statement timeout") {
			t.Errorf("%s: error is %v", sql, err)
		}
	}
}

// TestCancelValidation cancels DDL while it validates existing rows. The statement must have no effect and must
// report the cancellation.
func TestCancelValidation(t *testing.T) { bubble.Test(t, testCancelValidation) }

func testCancelValidation(t *testing.T) {
	r := newRace(t, "hash", true)
	r.must(t, "ALTER TABLE t ADD CONSTRAINT old CHECK (n < 9) NOT VALID")
	for _, change := range []string{"ADD CHECK (n >= 0)", "ALTER n SET NOT NULL", "VALIDATE CONSTRAINT old", "ADD FOREIGN KEY (n) REFERENCES t"} {
		before := r.w.Catalog().Relation("public", "t")
		ctx, cancel := context.WithCancelCause(context.Background())
		cause := pgerror.New(pgerror.QueryCanceled, "canceling statement due to user request")
		r.w.SetHook(func(step string, _ object.PartitionID) error {
			if step != "read" {
				return nil
			}
			cancel(cause)
			return context.Cause(ctx)
		})
		err := r.main.query(ctx, "ALTER TABLE t "+change)
		r.w.SetHook(nil)
		if e := pgerror.As(err); e == nil || e.Code != pgerror.QueryCanceled {
			t.Errorf("%s: error is %v, want 57014", change, err)
		}
		after := r.w.Catalog().Relation("public", "t")
		if len(after.Checks) != len(before.Checks) || !after.Checks[0].NotValid || after.Columns[1].NotNull || len(after.ForeignKeys) > 0 {
			t.Errorf("%s: the statement had an effect", change)
		}
	}
}

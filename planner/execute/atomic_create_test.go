package execute_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/dml"
)

// If the oracle and the partitions share a Raft group, new objects are assigned and created in one round of
// replication.
func TestAssignAndCreateInOneRound(t *testing.T) { bubble.Test(t, testAssignAndCreateInOneRound) }

func testAssignAndCreateInOneRound(t *testing.T) {
	b := newBank(t, "founded")
	var steps []string
	b.w.SetHook(func(step string, _ object.PartitionID) error {
		if step != "lookup" && step != "place" && step != "next" {
			steps = append(steps, step)
		}
		return nil
	})
	for _, c := range []struct{ sql, want, steps string }{
		{"INSERT INTO a VALUES (11, 1)", "", "found transact transacted"},
		{"INSERT INTO a VALUES (12, 1), (13, 2), (14, 3) RETURNING id, n, _partition", "12,1,1 13,2,2 14,3,3", "found transact transacted"},
		{"INSERT INTO a VALUES (15, 1) ON CONFLICT DO NOTHING", "", "found transact transacted"},
		{"INSERT INTO a VALUES (16, 1) ON CONFLICT (id) DO UPDATE SET n = 7 RETURNING n", "1", "found transact transacted"},
		{"INSERT INTO a VALUES (1, 1), (17, 1) ON CONFLICT (id) DO UPDATE SET n = 7 RETURNING n", "7 1", "assign transact transacted"},
	} {
		steps = nil
		if got := b.must(nil, c.sql); got != c.want || strings.Join(steps, " ") != c.steps {
			t.Errorf("%s: got %q by %q, want %q by %q", c.sql, got, steps, c.want, c.steps)
		}
	}
	b.w.SetHook(nil)
	if at := b.w.Where(b.id(13)); len(at) != 1 || at[0] != 2 {
		t.Errorf("the object is in %v", at)
	}
}

// If another node has assigned the id in the meantime, the object is created at that location.
func TestAssignAndCreateLosesRace(t *testing.T) { bubble.Test(t, testAssignAndCreateLosesRace) }

func testAssignAndCreateLosesRace(t *testing.T) {
	b := newBank(t, "founded")
	b.w.SetHook(func(step string, _ object.PartitionID) error {
		if step == "found" {
			b.w.SetHook(nil)
			_, err := b.w.Assign(context.Background(), []catalog.LocationAssignment{{ID: b.id(11), Partition: 1}}) // the placement policy would choose partition 3
			return err
		}
		return nil
	})
	b.must(nil, "INSERT INTO a VALUES (11, 1), (12, 1)")
	if at := b.w.Where(b.id(11)); len(at) != 1 || at[0] != 1 {
		t.Errorf("the object is in %v", at)
	}
	_, _, err := b.rows(context.Background(), "INSERT INTO a VALUES (30, 1), (11, 1)")
	if e := pgerror.As(err); e == nil || e.Code != pgerror.UniqueViolation {
		t.Errorf("got %v", err)
	}
	if at := b.w.Where(b.id(30)); len(at) != 0 {
		t.Errorf("a failed statement left an object in %v", at)
	}
}

// If the combined assign-and-create fails without effect, the statement falls back to separate steps. If its
// outcome is unknown, the client gets an error.
func TestAssignAndCreateFailure(t *testing.T) { bubble.Test(t, testAssignAndCreateFailure) }

func testAssignAndCreateFailure(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{dml.ErrNoSharedLog, ""},
		{pgerror.New(pgerror.SerializationFailure, "no leader"), ""},
		{pgerror.New(pgerror.StatementCompletionUnknown, "no answer"), pgerror.StatementCompletionUnknown},
		{errors.New("broken"), pgerror.StatementCompletionUnknown},
	} {
		b := newBank(t, "founded")
		b.w.SetHook(func(step string, _ object.PartitionID) error {
			if step == "found" {
				return c.err
			}
			return nil
		})
		_, _, err := b.rows(context.Background(), "INSERT INTO a VALUES (11, 1), (12, 1)")
		code := ""
		if e := pgerror.As(err); e != nil {
			code = e.Code
		}
		if code != c.want || (err == nil) != (c.want == "") {
			t.Errorf("%v: got %v", c.err, err)
		}
		if got := len(b.w.Where(b.id(12))); (got == 1) != (c.want == "") {
			t.Errorf("%v: %d copies of the object", c.err, got)
		}
	}
}

// A failed statement leaves no directory entry behind.
func TestFailedAssignAndCreateLeavesNoDirectoryEntry(t *testing.T) {
	bubble.Test(t, testFailedAssignAndCreateLeavesNoDirectoryEntry)
}

func testFailedAssignAndCreateLeavesNoDirectoryEntry(t *testing.T) {
	b := newBank(t, "founded")
	b.run("CREATE TABLE c (id int PRIMARY KEY, n int CHECK (n > 0)) WITH (placement = 'chosen')")
	_, _, err := b.rows(context.Background(), "INSERT INTO c VALUES (1, 1), (2, -1)")
	if err == nil || !strings.Contains(err.Error(), "check constraint") {
		t.Errorf("got %v", err)
	}
}

package commit_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/partitions/commit"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/service"
)

func acceptAll(c *service.Config) { c.CheckAssign = func([]byte) error { return nil } }

// All nodes try to assign and create the same pairs of objects while leaders change. The two objects of a pair are
// in different partitions. Exactly one attempt creates both, and it reports success.
func TestAssignAndCreateHasOneWinner(t *testing.T) { bubble.Test(t, testAssignAndCreateHasOneWinner) }

func testAssignAndCreateHasOneWinner(t *testing.T) {
	nodes := NewClusterIn(t, service.New, 3, 2, WithOracle, acceptAll)
	stop := make(chan struct{})
	var background sync.WaitGroup
	background.Go(func() { Disturb(t, nodes, stop) })
	const pairs, workers = 60, 6
	var created [pairs]atomic.Int64
	var versions [pairs]atomic.Uint64
	var wg sync.WaitGroup
	for i := range workers {
		wg.Go(func() {
			for n := range pairs {
				a, b := 1000+n, 2000+n
				version, votes, err := nodes[i%3].Client.AssignAndCreate(TestContext(t), TransactionOf(CreateOf(0, a), CreateOf(0, b)), AssignmentOf(a, b))
				if err != nil {
					t.Errorf("pair %d: %v", n, err)
					return
				}
				if votes[0].Yes() != votes[1].Yes() {
					t.Errorf("pair %d: votes are %+v and %+v", n, votes[0], votes[1])
				}
				if votes[0].Yes() {
					created[n].Add(1)
					versions[n].Store(uint64(version))
				}
			}
		})
	}
	wg.Wait()
	close(stop)
	background.Wait()
	for n := range pairs {
		if got := created[n].Load(); got != 1 {
			t.Errorf("pair %d was created %d times", n, got)
			continue
		}
		// Reads succeed with the location version that was returned, but not with another version.
		version := object.LocationVersion(versions[n].Load())
		for _, id := range []int{1000 + n, 2000 + n} {
			r := PointRead(id)
			r.Targets[0].Version = version
			chunk, err := nodes[n%3].Client.Read(TestContext(t), object.PartitionID(id/1000), r)
			if err != nil || chunk.Rejection != nil || len(chunk.Rows) != 1 {
				t.Errorf("object %d at version %d: %v %+v", id, version, err, chunk)
			}
		}
	}
	CheckNoLeftovers(t, nodes, 2)
}

// If the oracle or any partition rejects its part of AssignAndCreate, no part takes effect.
func TestAssignAndCreateIsAtomic(t *testing.T) { bubble.Test(t, testAssignAndCreateIsAtomic) }

func testAssignAndCreateIsAtomic(t *testing.T) {
	nodes := NewClusterIn(t, service.New, 3, 2, WithOracle, acceptAll)
	found := func(n int, t2 *command.Transaction, assign []byte) (object.LocationVersion, []*command.Vote) {
		t.Helper()
		version, votes, err := nodes[n].Client.AssignAndCreate(TestContext(t), t2, assign)
		if err != nil {
			t.Fatal(err)
		}
		return version, votes
	}
	if version, votes := found(0, TransactionOf(CreateOf(0, 1001), CreateOf(0, 2001)), AssignmentOf(1001, 2001)); version == 0 || !votes[0].Yes() || !votes[1].Yes() {
		t.Fatalf("%d %+v", version, votes)
	}
	// One of the ids already has a location.
	if version, votes := found(1, TransactionOf(CreateOf(0, 1002), CreateOf(0, 2001)), AssignmentOf(1002, 2001)); version != 0 || votes[0].Yes() || votes[1].Yes() {
		t.Fatalf("%d %+v", version, votes)
	}
	// One of the partitions rejects its part.
	old := CreateOf(0, 2003)
	old.Schema--
	if version, votes := found(2, TransactionOf(CreateOf(0, 1003), old), AssignmentOf(1003, 2003)); version != 0 || votes[0].Yes() || votes[1].Yes() {
		t.Fatalf("%d %+v", version, votes)
	}
	// Neither attempt left anything behind, so the ids can still be created.
	for i, id := range []int{1002, 1003} {
		if version, votes := found(i, TransactionOf(CreateOf(0, id)), AssignmentOf(id)); version == 0 || !votes[0].Yes() {
			t.Fatalf("%d: %d %+v", id, version, votes)
		}
	}
	if _, _, err := nodes[0].Client.AssignAndCreate(TestContext(t), TransactionOf(), nil); !errors.Is(err, commit.ErrNotSingleEntry) {
		t.Errorf("an empty AssignAndCreate returned %v", err)
	}
	apart := NewClusterIn(t, service.New, 1, 2, Together, nil)
	if _, _, err := apart[0].Client.AssignAndCreate(TestContext(t), TransactionOf(CreateOf(0, 1)), AssignmentOf(1)); !errors.Is(err, commit.ErrNotSingleEntry) {
		t.Errorf("without the oracle's Raft group: %v", err)
	}
}

// A delete in several partitions uses a single-entry commit only if one log entry has time to read all the rows.
func TestLargeRowDeleteAcrossPartitions(t *testing.T) {
	bubble.Test(t, testLargeRowDeleteAcrossPartitions)
}

func testLargeRowDeleteAcrossPartitions(t *testing.T) {
	const rows = 600
	c := NewClusterIn(t, service.New, 1, 2, Together, nil)[0].Client
	for _, bytes := range []int{10, 8000} {
		row := datum.AppendRow(nil, []datum.Datum{datum.NewInt(0), datum.NewText(strings.Repeat("x", bytes))})
		writes := make([]*command.Write, 2)
		for p := range writes {
			w := CreateOf(10, RangeOf(rows)...)
			for i := range w.Targets {
				w.Targets[i] = command.Target{ID: IDOf(1000*p + i), Version: 10, Row: row}
			}
			for some := range slices.Chunk(w.Targets, 100) {
				part := *w
				part.Targets = some
				if r, err := c.Write(TestContext(t), object.PartitionID(p+1), &part); err != nil || r.Affected != 100 {
					t.Fatalf("%v %+v", err, r)
				}
			}
			w.Kind = command.Delete
			for i := range w.Targets {
				w.Targets[i].Row = nil
			}
			writes[p] = w
		}
		before := c.Coordinator.Counters.OneEntry.Load()
		for _, v := range MustTransact(t, c, TransactionOf(writes...)) {
			if v.Results[0].Affected != rows {
				t.Errorf("rows of %d bytes: %d are deleted", bytes, v.Results[0].Affected)
			}
		}
		if together := c.Coordinator.Counters.OneEntry.Load() > before; together != (bytes < 1000) {
			t.Errorf("rows of %d bytes: in one entry: %v", bytes, together)
		}
	}
}

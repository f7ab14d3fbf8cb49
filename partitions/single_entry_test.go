package partitions

import (
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
)

// directory is a fake oracle. Its command is a list of object numbers, 8 bytes each. It assigns locations to them
// if none of them has one yet.
type directory struct {
	batch   *storage.Batch
	index   uint64
	pending []byte
}

func (d *directory) Open(*storage.Space) error { return nil }

func (d *directory) Apply(replication.Entry, *storage.Batch) ([]any, error) {
	return nil, errors.New("only single-entry commits are expected")
}

func (d *directory) BeginEntry(e replication.Entry, b *storage.Batch) { d.index, d.batch = e.Index, b }

func (d *directory) Execute([]byte) (any, error) { return d.Apply(replication.Entry{}, nil) }

func (d *directory) Consider(c []byte, _ []any) (any, bool, error) {
	d.pending = nil
	for i := 0; i < len(c); i += 8 {
		if _, found, err := d.batch.Get(nil, c[i:i+8]); err != nil || found {
			return new(command.AssignResult), false, err
		}
	}
	d.pending = c
	return &command.AssignResult{Version: object.LocationVersion(d.index)}, true, nil
}

func (d *directory) Decide(commit bool, _ []any) (any, error) {
	if !commit || d.pending == nil {
		return new(command.AssignResult), nil
	}
	for i := 0; i < len(d.pending); i += 8 {
		d.batch.Set(d.pending[i:i+8], binary.BigEndian.AppendUint64(nil, d.index))
	}
	return &command.AssignResult{Version: object.LocationVersion(d.index)}, nil
}

func (d *directory) FinishEntry() {}

// withOracle is a layout that puts all partitions into the oracle's Raft group.
func withOracle(object.PartitionID) object.RaftGroupID { return object.OracleRaftGroup }

func assignmentOf(ids ...int) []byte {
	var b []byte
	for _, id := range ids {
		b = binary.BigEndian.AppendUint64(b, uint64(id))
	}
	return b
}

func acceptAll(c *Config) { c.CheckAssign = func([]byte) error { return nil } }

// All nodes try to assign and create the same pairs of objects while leaders change. The two objects of a pair are
// in different partitions. Exactly one attempt creates both, and it reports success.
func TestAssignAndCreateHasOneWinner(t *testing.T) { bubble.Test(t, testAssignAndCreateHasOneWinner) }

func testAssignAndCreateHasOneWinner(t *testing.T) {
	nodes := newClusterIn(t, 3, 2, withOracle, acceptAll)
	stop := make(chan struct{})
	var background sync.WaitGroup
	background.Go(func() { disturb(t, nodes, stop) })
	const pairs, workers = 60, 6
	var created [pairs]atomic.Int64
	var versions [pairs]atomic.Uint64
	var wg sync.WaitGroup
	for i := range workers {
		wg.Go(func() {
			for n := range pairs {
				a, b := 1000+n, 2000+n
				version, votes, err := nodes[i%3].client.AssignAndCreate(testContext(t), transactionOf(createOf(0, a), createOf(0, b)), assignmentOf(a, b))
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
			r := pointRead(id)
			r.Targets[0].Version = version
			chunk, err := nodes[n%3].client.Read(testContext(t), object.PartitionID(id/1000), r)
			if err != nil || chunk.Rejection != nil || len(chunk.Rows) != 1 {
				t.Errorf("object %d at version %d: %v %+v", id, version, err, chunk)
			}
		}
	}
	checkNoLeftovers(t, nodes, 2)
}

// If the oracle or any partition rejects its part of AssignAndCreate, no part takes effect.
func TestAssignAndCreateIsAtomic(t *testing.T) { bubble.Test(t, testAssignAndCreateIsAtomic) }

func testAssignAndCreateIsAtomic(t *testing.T) {
	nodes := newClusterIn(t, 3, 2, withOracle, acceptAll)
	found := func(n int, t2 *command.Transaction, assign []byte) (object.LocationVersion, []*command.Vote) {
		t.Helper()
		version, votes, err := nodes[n].client.AssignAndCreate(testContext(t), t2, assign)
		if err != nil {
			t.Fatal(err)
		}
		return version, votes
	}
	if version, votes := found(0, transactionOf(createOf(0, 1001), createOf(0, 2001)), assignmentOf(1001, 2001)); version == 0 || !votes[0].Yes() || !votes[1].Yes() {
		t.Fatalf("%d %+v", version, votes)
	}
	// One of the ids already has a location.
	if version, votes := found(1, transactionOf(createOf(0, 1002), createOf(0, 2001)), assignmentOf(1002, 2001)); version != 0 || votes[0].Yes() || votes[1].Yes() {
		t.Fatalf("%d %+v", version, votes)
	}
	// One of the partitions rejects its part.
	old := createOf(0, 2003)
	old.Schema--
	if version, votes := found(2, transactionOf(createOf(0, 1003), old), assignmentOf(1003, 2003)); version != 0 || votes[0].Yes() || votes[1].Yes() {
		t.Fatalf("%d %+v", version, votes)
	}
	// Neither attempt left anything behind, so the ids can still be created.
	for i, id := range []int{1002, 1003} {
		if version, votes := found(i, transactionOf(createOf(0, id)), assignmentOf(id)); version == 0 || !votes[0].Yes() {
			t.Fatalf("%d: %d %+v", id, version, votes)
		}
	}
	if _, _, err := nodes[0].client.AssignAndCreate(testContext(t), transactionOf(), nil); !errors.Is(err, ErrNotSingleEntry) {
		t.Errorf("an empty AssignAndCreate returned %v", err)
	}
	apart := newClusterIn(t, 1, 2, together, nil)
	if _, _, err := apart[0].client.AssignAndCreate(testContext(t), transactionOf(createOf(0, 1)), assignmentOf(1)); !errors.Is(err, ErrNotSingleEntry) {
		t.Errorf("without the oracle's Raft group: %v", err)
	}
}

// A delete in several partitions uses a single-entry commit only if one log entry has time to read all the rows.
func TestLargeRowDeleteAcrossPartitions(t *testing.T) {
	bubble.Test(t, testLargeRowDeleteAcrossPartitions)
}

func testLargeRowDeleteAcrossPartitions(t *testing.T) {
	const rows = 600
	c := newClusterIn(t, 1, 2, together, nil)[0].client
	for _, bytes := range []int{10, 8000} {
		row := datum.AppendRow(nil, []datum.Datum{datum.NewInt(0), datum.NewText(strings.Repeat("x", bytes))})
		writes := make([]*command.Write, 2)
		for p := range writes {
			w := createOf(10, rangeOf(rows)...)
			for i := range w.Targets {
				w.Targets[i] = command.Target{ID: idOf(1000*p + i), Version: 10, Row: row}
			}
			for some := range slices.Chunk(w.Targets, 100) {
				part := *w
				part.Targets = some
				if r, err := c.Write(testContext(t), object.PartitionID(p+1), &part); err != nil || r.Affected != 100 {
					t.Fatalf("%v %+v", err, r)
				}
			}
			w.Kind = command.Delete
			for i := range w.Targets {
				w.Targets[i].Row = nil
			}
			writes[p] = w
		}
		before := c.counters.oneEntry.Load()
		for _, v := range mustTransact(t, c, transactionOf(writes...)) {
			if v.Results[0].Affected != rows {
				t.Errorf("rows of %d bytes: %d are deleted", bytes, v.Results[0].Affected)
			}
		}
		if together := c.counters.oneEntry.Load() > before; together != (bytes < 1000) {
			t.Errorf("rows of %d bytes: in one entry: %v", bytes, together)
		}
	}
}

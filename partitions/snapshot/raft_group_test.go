package snapshot_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
	"github.com/ssmr/ssmr/partitions/snapshot"
)

// counting returns a hook for a DroppingNetwork that counts the calls and loses none.
func counting(calls *atomic.Int32) func(func() ([]byte, error)) ([]byte, error) {
	return func(deliver func() ([]byte, error)) ([]byte, error) {
		calls.Add(1)
		return deliver()
	}
}

func TestSnapshotOfOneRaftGroupTakesOneCall(t *testing.T) {
	bubble.Test(t, testSnapshotOfOneRaftGroupTakesOneCall)
}

func testSnapshotOfOneRaftGroupTakesOneCall(t *testing.T) {
	n := NewClusterOf(t, service.New, 1, 3, nil)[0]
	Fill(t, n.Client, 3, 1)
	var calls atomic.Int32
	c := ClientThrough(t, n, rpc.MethodPinTogether, counting(&calls))
	c.Config().RaftGroup = func(object.PartitionID) (object.RaftGroupID, bool) { return 2, true } // wrong for partition 1, as after a split
	s := MustSnapshot(t, c, 2, 3)
	if held := c.Source.Counters.Held.Load(); calls.Load() != 1 || held != 0 {
		t.Errorf("the snapshot took %d calls and %d holds, want 1 and 0", calls.Load(), held)
	}
	time.Sleep(20 * time.Second) // the idle snapshot must claim its pins meanwhile
	ValuesIn(t, s, 3)
	ValuesIn(t, MustSnapshot(t, c, 1, 2), 1)
	if held := c.Source.Counters.Held.Load(); held != 1 {
		t.Errorf("a snapshot of two Raft groups took %d holds, want 1", held)
	}
}

func TestFollowerPinsItsOwnReplica(t *testing.T) { bubble.Test(t, testFollowerPinsItsOwnReplica) }

func testFollowerPinsItsOwnReplica(t *testing.T) {
	nodes := NewClusterIn(t, service.New, 3, 2, Together, nil)
	Fill(t, nodes[0].Client, 2, 1)
	f := FollowerOf(t, nodes)
	for want := int64(1); want <= 3; want++ {
		MustTransact(t, LeaderOf(t, nodes).Client, TransactionOf(AddTo(1000, 1), AddTo(2000, 1)))
		poll.Until(t, "a snapshot of the follower's replica", func() bool {
			s := MustSnapshot(t, f.Client, 1, 2)
			if a, b := ValuesIn(t, s, 1)[1000], ValuesIn(t, s, 2)[2000]; a != want || b != want {
				t.Fatalf("the snapshot has %d and %d, want %d", a, b, want)
			}
			_, shared := s.ViewOf(1)
			return !shared
		})
	}
}

func TestChangesToOtherTablesDoNotWidenSnapshots(t *testing.T) {
	for name, change := range map[string]command.Body{
		"move": &command.Depart{Move: 20, To: 2, Objects: []object.ID{IDOf(1000)}},
		"transaction": &command.Prepare{
			Transaction: object.TransactionID{Node: "x", Incarnation: 1, Sequence: 1}, Participants: []object.PartitionID{1, 2},
			Part: command.TransactionPart{Writes: []*command.Write{AddTo(1000, 1)}},
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			ctx, n := TestContext(t), NewClusterOf(t, service.New, 1, 2, func(c *service.Config) { c.RecoverAfter = time.Hour })[0]
			Fill(t, n.Client, 2, 1)
			Must(n.Client.Execute(ctx, 1, change))
			for _, c := range []*partitions.Client{n.Client, ClientThrough(t, n, 0, nil)} {
				for table, widens := range map[object.TableID]bool{TestTable: true, TestTable + 1: false} {
					s := Must(c.Snapshot(ctx, []object.PartitionID{1}, table))
					if _, err := s.Read(ctx, 1, ScanRead()); s.Includes(2) != widens || (err == nil) != widens {
						t.Errorf("node %s, table %d: includes partition 2: %t, want %t; reading the changed table: %v", c.Delegations().Self(), table, s.Includes(2), widens, err)
					}
					s.Close()
				}
			}
		})
	}
}

func TestUnpinsShareCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		c := Must(partitions.NewClient(client.Config{Incarnation: 1, Replicas: func(object.PartitionID) []object.NodeID { return nil }},
			DroppingNetwork{Network: AnsweringNetwork{}, Method: rpc.MethodUnpin, Around: counting(&calls)}, nil))
		for id := range uint64(snapshot.MaxUnpinBatch + 10) {
			c.UnpinLater(command.SnapshotPin{Node: "b", ID: id})
		}
		time.Sleep(2 * snapshot.UnpinDelay)
		c.UnpinLater(command.SnapshotPin{Node: "b"})
		if c.Close(); calls.Load() != 3 {
			t.Errorf("%d calls, want one each for the full batch, the timer and Close", calls.Load())
		}
	})
}

package partitions

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// counting returns a hook for a droppingNetwork that counts the calls and loses none.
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
	n := newClusterOf(t, 1, 3, nil)[0]
	fill(t, n.client, 3, 1)
	var calls atomic.Int32
	c := clientThrough(t, n, methodPinTogether, counting(&calls))
	c.cfg.RaftGroup = func(object.PartitionID) (object.RaftGroupID, bool) { return 2, true } // wrong for partition 1, as after a split
	s := mustSnapshot(t, c, 2, 3)
	if held := c.counters.snapshotsHeld.Load(); calls.Load() != 1 || held != 0 {
		t.Errorf("the snapshot took %d calls and %d holds, want 1 and 0", calls.Load(), held)
	}
	poll.Until(t, "the idle snapshot to claim its pins", func() bool {
		n.service.pins.mu.Lock()
		defer n.service.pins.mu.Unlock()
		return n.service.pins.open[s.parts[3].pinned.Pin.ID].claimed
	})
	valuesIn(t, mustSnapshot(t, c, 1, 2), 1)
	if held := c.counters.snapshotsHeld.Load(); held != 1 {
		t.Errorf("a snapshot of two Raft groups took %d holds, want 1", held)
	}
}

func TestFollowerPinsItsOwnReplica(t *testing.T) { bubble.Test(t, testFollowerPinsItsOwnReplica) }

func testFollowerPinsItsOwnReplica(t *testing.T) {
	nodes := newClusterIn(t, 3, 2, together, nil)
	fill(t, nodes[0].client, 2, 1)
	f := followerOf(t, nodes)
	for want := int64(1); want <= 3; want++ {
		mustTransact(t, leaderOf(t, nodes).client, transactionOf(addTo(1000, 1), addTo(2000, 1)))
		poll.Until(t, "a snapshot of the follower's replica", func() bool {
			s := mustSnapshot(t, f.client, 1, 2)
			if a, b := valuesIn(t, s, 1)[1000], valuesIn(t, s, 2)[2000]; a != want || b != want {
				t.Fatalf("the snapshot has %d and %d, want %d", a, b, want)
			}
			return s.parts[1].local != nil
		})
	}
}

func TestChangesToOtherTablesDoNotWidenSnapshots(t *testing.T) {
	for name, change := range map[string]command.Body{
		"move": &command.Depart{Move: 20, To: 2, Objects: []object.ID{idOf(1000)}},
		"transaction": &command.Prepare{
			Transaction: object.TransactionID{Node: "x", Incarnation: 1, Sequence: 1}, Participants: []object.PartitionID{1, 2},
			Part: command.TransactionPart{Writes: []*command.Write{addTo(1000, 1)}},
		},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			ctx, n := testContext(t), newClusterOf(t, 1, 2, func(c *Config) { c.RecoverAfter = time.Hour })[0]
			fill(t, n.client, 2, 1)
			must(n.client.Execute(ctx, 1, change))
			for _, c := range []*Client{n.client, clientThrough(t, n, 0, nil)} {
				for table, widens := range map[object.TableID]bool{testTable: true, testTable + 1: false} {
					s := must(c.Snapshot(ctx, []object.PartitionID{1}, table))
					if _, err := s.Read(ctx, 1, scanRead()); s.Includes(2) != widens || (err == nil) != widens {
						t.Errorf("node %s, table %d: includes partition 2: %t, want %t; reading the changed table: %v", c.node, table, s.Includes(2), widens, err)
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
		c := must(NewClient(ClientConfig{Incarnation: 1, Replicas: func(object.PartitionID) []object.NodeID { return nil }},
			droppingNetwork{answeringNetwork{}, methodUnpin, counting(&calls)}, nil))
		for id := range uint64(maxUnpinBatch + 10) {
			c.unpinLater(command.SnapshotPin{Node: "b", ID: id})
		}
		time.Sleep(2 * unpinDelay)
		c.unpinLater(command.SnapshotPin{Node: "b"})
		if c.Close(); calls.Load() != 3 {
			t.Errorf("%d calls, want one each for the full batch, the timer and Close", calls.Load())
		}
	})
}

package partitions

import (
	"context"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// droppingNetwork passes the calls of one method through a function, which may lose the request or the reply.
type droppingNetwork struct {
	Network
	method uint16
	around func(deliver func() ([]byte, error)) ([]byte, error)
}

func (droppingNetwork) Node() object.NodeID { return "remote" }

func (droppingNetwork) Handle(uint16, func(context.Context, object.NodeID, []byte) ([]byte, error)) {}

func (n droppingNetwork) Call(ctx context.Context, to object.NodeID, method uint16, req []byte) ([]byte, error) {
	deliver := func() ([]byte, error) { return n.Network.Call(ctx, to, method, req) }
	if method == n.method {
		return n.around(deliver)
	}
	return deliver()
}

// clientThrough returns a client that has no replicas and reaches n through a droppingNetwork.
func clientThrough(t *testing.T, n *node, method uint16, around func(func() ([]byte, error)) ([]byte, error)) *Client {
	t.Helper()
	c, err := NewClient(ClientConfig{
		Incarnation: 1, LeaderTimeout: time.Minute, Replicas: func(object.PartitionID) []object.NodeID { return []object.NodeID{n.id} },
	}, droppingNetwork{n.transport, method, around}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// No lost message leaves a state pinned until Config.PinIdle.
func TestLostMessagesLeaveNoPins(t *testing.T) {
	for _, test := range []struct {
		name      string
		method    uint16
		delivered bool
	}{
		{"pin reply", methodPin, true},
		{"release request", methodRelease, false},
		{"release reply", methodRelease, true},
		{"unpin request", methodUnpin, false},
	} {
		bubble.Run(t, test.name, func(t *testing.T) {
			n := newClusterOf(t, 1, 2, func(c *Config) { c.PinIdle = time.Hour })[0]
			var calls atomic.Int32
			c := clientThrough(t, n, test.method, func(deliver func() ([]byte, error)) ([]byte, error) {
				if calls.Add(1) > 1 {
					return deliver()
				}
				if test.delivered {
					_, _ = deliver()
				}
				return nil, transport.ErrInterrupted
			})
			open := mustSnapshot(t, n.client, 1, 2)
			mustSnapshot(t, c, 1, 2).Close()
			poll.Until(t, "only the open snapshot to have pins", func() bool { return n.service.pins.count() == 2 })
			valuesIn(t, open, 1)
		})
	}
}

// A scan of many partitions closes more cursors at once than there are senders.
func TestBurstOfClosedCursors(t *testing.T) { bubble.Test(t, testBurstOfClosedCursors) }

func testBurstOfClosedCursors(t *testing.T) {
	n := newClusterOf(t, 1, 1, func(c *Config) { c.CursorIdle = time.Hour })[0]
	fill(t, n.client, 1, 100)
	proceed := make(chan struct{})
	c := clientThrough(t, n, methodClose, func(deliver func() ([]byte, error)) ([]byte, error) {
		<-proceed
		return deliver()
	})
	for range 256 {
		chunk, err := c.Read(testContext(t), 1, scanRead())
		if err != nil || chunk.Cursor.IsZero() {
			t.Errorf("read returned %+v, %v; want a cursor", chunk, err)
			break
		}
		c.CloseCursor(1, chunk.Cursor)
	}
	close(proceed)
	poll.Until(t, "all cursors to be closed", func() bool { return n.service.cursors.count() == 0 })
}

// The number of snapshots that can be open does not shrink as partitions are added, and a pin fits into budgetPerPin.
func TestManySnapshotsOfManyPartitions(t *testing.T) {
	bubble.Test(t, testManySnapshotsOfManyPartitions)
}

func testManySnapshotsOfManyPartitions(t *testing.T) {
	const sessions, partitions = 300, 32
	n := newClusterIn(t, 1, partitions, together, func(c *Config) { c.PinIdle = time.Hour })[0]
	c := clientThrough(t, n, 0, nil)
	var all []object.PartitionID
	for p := range object.PartitionID(partitions) {
		all = append(all, p+1)
	}
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	before := heap()
	for range sessions {
		mustSnapshot(t, c, all...)
	}
	poll.Until(t, "each snapshot to pin each partition", func() bool { return n.service.pins.count() == sessions*partitions })
	size := (heap() - before) / (sessions * partitions)
	if t.Logf("a pin takes %d bytes, including the client's part", size); size > budgetPerPin {
		t.Errorf("a pin takes %d bytes, want at most %d", size, budgetPerPin)
	}
}

// The size of the memory budget limits the pinned states of all partitions together.
func TestPinsOfAllPartitionsAreBounded(t *testing.T) {
	pins := newPinRegistry("a", &Config{MaxPins: 2, Memory: memory.New(memory.Config{Bytes: 5 * budgetPerPin})})
	for p := range object.PartitionID(6) {
		if _, err := pins.add(&pinEntry{partition: p}, time.Now()); (err == nil) != (p < 5) {
			t.Errorf("pin %d returned %v; want an error only for the sixth", p+1, err)
		}
	}
}

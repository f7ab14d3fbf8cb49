package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/transport"
)

// counters is a state machine that stores named counters. The command "name n" adds n to a counter and returns the
// new value, and "term -" returns the term of its entry. The total of all counters is derived state that is kept only in memory.
type counters struct {
	mu     sync.Mutex
	opened int
	total  int64
	shown  int64 // total at the last call of Committed
	space  *storage.Space

	beforeApply atomic.Pointer[func()] // if set, it is called for each log entry
}

func (c *counters) Open(space *storage.Space) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opened++
	c.space, c.total = space, 0
	it, err := space.NewIterator(nil, nil)
	if err != nil {
		return err
	}
	defer it.Close()
	for ok := it.First(); ok; ok = it.Next() {
		c.total += int64(binary.BigEndian.Uint64(it.Value()))
	}
	c.shown = c.total
	return it.Err()
}

func (c *counters) Apply(entry Entry, batch *storage.Batch) ([]any, error) {
	if hook := c.beforeApply.Load(); hook != nil {
		(*hook)()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	results := make([]any, 0, len(entry.Commands))
	for _, command := range entry.Commands {
		name, number, ok := strings.Cut(string(command), " ")
		if !ok {
			return nil, fmt.Errorf("unknown command %q", command)
		}
		if name == "panic" {
			panic(number)
		}
		if name == "term" {
			results = append(results, entry.Term)
			continue
		}
		var n int64
		if _, err := fmt.Sscan(number, &n); err != nil {
			n = int64(len(number))
		}
		var buf [8]byte
		value, found, err := batch.Get(buf[:0], []byte(name))
		if err != nil {
			return nil, err
		}
		sum := n
		if found {
			sum += int64(binary.BigEndian.Uint64(value))
		}
		batch.Set([]byte(name), binary.BigEndian.AppendUint64(nil, uint64(sum)))
		c.total += n
		results = append(results, sum)
	}
	return results, nil
}

func (c *counters) Committed(uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shown = c.total
}

func (c *counters) read(name string) (int64, error) {
	c.mu.Lock()
	space := c.space
	c.mu.Unlock()
	value, found, err := space.Get(nil, []byte(name))
	if err != nil || !found {
		return 0, err
	}
	return int64(binary.BigEndian.Uint64(value)), nil
}

// replica is a node that runs one Raft group.
type replica struct {
	id      object.NodeID
	disk    *storagetest.Disk
	logDisk *storagetest.Disk // nil if the log is also on disk
	member  MemberID          // empty for a founding member
	node    *testNode
	state   *storage.Store
	log     *storage.Store
	host    *Host
	group   *Machine
	machine *counters
	others  sync.Map // object.StateMachineID -> *counters; the Raft group's other state machines
}

// start starts a Raft group and opens sm as the state machine whose ID equals the Raft group's ID. Other state
// machines are created on demand and recorded in others. If others is nil, creating them fails.
func start(h *Host, cfg RaftGroupConfig, sm StateMachine, others *sync.Map) (*Machine, error) {
	cfg.Machine = func(id object.StateMachineID) (StateMachine, error) {
		if id == object.StateMachineID(cfg.ID) {
			return sm, nil
		}
		if others == nil {
			return nil, errors.New("there is none")
		}
		m := new(counters)
		others.Store(id, m)
		return m, nil
	}
	g, err := h.Start(cfg)
	if err != nil {
		return nil, err
	}
	return g.Machine(object.StateMachineID(cfg.ID))
}

// testCluster is a test cluster, usually of three nodes.
type testCluster struct {
	t        testing.TB
	net      *testNetwork
	peers    []object.NodeID
	replicas map[object.NodeID]*replica
	config   func(id object.NodeID, cfg *Config)
	files    func(*replica) storage.FS // if set, it replaces the file system of a replica's disk
	logger   *slog.Logger
}

const testHeartbeat = 200 * time.Millisecond

func newTestCluster(t testing.TB, nodes int, config func(object.NodeID, *Config)) *testCluster {
	c := prepareTestCluster(t, nodes, config)
	for _, id := range c.peers {
		c.start(id)
	}
	return c
}

// prepareTestCluster is like newTestCluster, but starts no node.
func prepareTestCluster(t testing.TB, nodes int, config func(object.NodeID, *Config)) *testCluster {
	c := &testCluster{t: t, net: newTestNetwork(), replicas: make(map[object.NodeID]*replica), config: config}
	var out io.Writer = io.Discard
	if os.Getenv("REPLICATION_LOG") != "" {
		out = os.Stderr
	}
	c.logger = slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelDebug}))
	for i := range nodes {
		c.peers = append(c.peers, object.NodeID(rune('a'+i)))
	}
	for _, id := range c.peers {
		c.replicas[id] = &replica{id: id, disk: storagetest.NewDisk()}
	}
	t.Cleanup(func() {
		for _, id := range c.peers {
			c.stop(id)
		}
	})
	return c
}

// newStableLeaderCluster returns a cluster with timeouts long enough that its first leader stays in office during short
// faults.
func newStableLeaderCluster(t testing.TB, config func(object.NodeID, *Config)) *testCluster {
	c := newTestCluster(t, 3, func(id object.NodeID, cfg *Config) {
		cfg.Timing.Heartbeat = 5 * testHeartbeat
		if config != nil {
			config(id, cfg)
		}
	})
	elect(t, c.replicas["a"].group.RaftGroup)
	return c
}

// elect makes a replica start an election immediately.
func elect(t testing.TB, g *RaftGroup) {
	t.Helper()
	if err := g.campaign(); err != nil {
		t.Fatal(err)
	}
}

// start starts a node from the current contents of its disk.
func (c *testCluster) start(id object.NodeID) *replica {
	c.t.Helper()
	r := c.replicas[id]
	r.node = c.net.node(id)
	var err error
	log := c.logger.With("node", id)
	files := r.disk.FS()
	if c.files != nil {
		files = c.files(r)
	}
	if r.state, err = storage.Open("state", storage.Options{FS: files, MemTableBytes: 1 << 20, Logger: log}); err != nil {
		c.t.Fatal(err)
	}
	if r.logDisk != nil {
		files = r.logDisk.FS()
	}
	if r.log, err = storage.Open("log", storage.Options{FS: files, MemTableBytes: 1 << 20, ForLog: true, Logger: log}); err != nil {
		c.t.Fatal(err)
	}
	cfg := Config{
		Network: r.node, State: r.state, Log: r.log, Logger: log,
		Timing: Timing{Heartbeat: testHeartbeat, Commit: 10 * time.Millisecond},
	}
	if c.config != nil {
		c.config(id, &cfg)
	}
	if r.host, err = NewHost(cfg); err != nil {
		c.t.Fatal(err)
	}
	r.machine = new(counters)
	r.others.Clear()
	group := RaftGroupConfig{ID: 7, Member: r.member}
	if r.member == "" {
		group.Peers = c.peers
	}
	if r.group, err = start(r.host, group, r.machine, &r.others); err != nil {
		c.t.Fatal(err)
	}
	return r
}

func (c *testCluster) stop(id object.NodeID) {
	c.t.Helper()
	r := c.replicas[id]
	if r.host == nil {
		return
	}
	r.node.down()
	if err := r.host.Close(); err != nil {
		c.t.Error(err)
	}
	for _, s := range []*storage.Store{r.state, r.log} {
		failed := s.Err()
		if err := s.Close(); err != nil && failed == nil {
			c.t.Error(err)
		}
	}
	r.host = nil
}

// crash stops a node and discards its unsynced writes.
func (c *testCluster) crash(id object.NodeID) {
	c.t.Helper()
	r := c.replicas[id]
	r.node.down()
	disk := r.disk.Crash()
	c.stop(id)
	r.disk = disk
}

// leader waits until a running node that is not listed in not is the leader, and returns that node.
func (c *testCluster) leader(not ...object.NodeID) *replica {
	c.t.Helper()
	var found *replica
	poll.Until(c.t, "a leader", func() bool {
		for _, r := range c.replicas {
			excluded := false
			for _, id := range not {
				excluded = excluded || r.id == id
			}
			if !excluded && r.host != nil && r.group.IsLeader() {
				found = r
				return true
			}
		}
		return false
	})
	return found
}

// beginTransfer transfers the leadership, and waits until the new leader is elected. It may not serve requests yet.
func (c *testCluster) beginTransfer(from, to *replica) {
	c.t.Helper()
	if err := from.group.TransferLeadership(c.t.Context(), to.id); err != nil {
		c.t.Fatal(err)
	}
	poll.Until(c.t, "the election", func() bool { return to.group.raft.State() == raft.Leader })
}

// transfer transfers the leadership, and waits until the new leader serves requests.
func (c *testCluster) transfer(from, to *replica) {
	c.t.Helper()
	c.beginTransfer(from, to)
	poll.Until(c.t, "the new leader", to.group.IsLeader)
}

// add proposes a command on the leader, retrying if the leader changes, and returns the result.
func (c *testCluster) add(command string) int64 {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	for {
		result, err := c.leader().group.Propose(ctx, []byte(command))
		if err == nil {
			return result.(int64)
		}
		var notLeader *transport.NotLeader
		if !errors.As(err, &notLeader) {
			c.t.Fatalf("propose %q: %v", command, err)
		}
	}
}

// get reads a counter on the leader, retrying if the leader changes.
func (c *testCluster) get(name string) int64 {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	for {
		r := c.leader()
		var value int64
		err := r.group.Read(ctx, func() (err error) { value, err = r.machine.read(name); return err })
		if err == nil {
			return value
		}
		var notLeader *transport.NotLeader
		if !errors.As(err, &notLeader) {
			c.t.Fatalf("read %q: %v", name, err)
		}
	}
}

// equal checks that all replicas have the same state.
func (c *testCluster) equal() {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	for attempt := range 10 {
		leader := c.leader()
		want, err := leader.group.TakeChecksum(ctx)
		if err != nil {
			c.t.Logf("checksum on %s: %v", leader.id, err)
			continue
		}
		again := false
		for _, id := range c.peers {
			got, err := leader.group.Checksum(ctx, id, want.Index)
			switch {
			case errors.Is(err, ErrNoChecksum) && attempt < 9: // the replica restored a snapshot of a later index
				again = true
			case err != nil || got != want:
				c.t.Errorf("node %s has %+v, %v; leader %s has %+v", id, got, err, leader.id, want)
			}
		}
		if !again {
			return
		}
	}
	c.t.Error("no checksum could be computed")
}

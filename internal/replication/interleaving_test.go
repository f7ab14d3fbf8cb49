package replication

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/internal/transport"
)

var interleavings = flag.Uint64("interleavings", 8, "the number of runs of TestInterleavings")

// pausePoints are the calls of PauseHook. Each run prefers a few of them, because a race needs long pauses at the right ones.
var pausePoints = []string{
	"StoreLogs", "GetLog", "DeleteRange", "DeleteKeys", "Set", "Create", "List", "Open", "Close", "ApplyBatch", "Snapshot", "Restore",
	"Persist", "AppendEntries", "RequestVote", "RequestPreVote", "InstallSnapshot", "TimeoutNow", "message", "ApplyLog",
}

// interleaving is a cluster under traffic whose goroutines pause at random, while nodes crash, lose the network and hand over.
type interleaving struct {
	*testCluster
	running [3]atomic.Pointer[Machine] // nil while the node is down

	mu                    sync.Mutex // guards the fields below
	random                *rand.Rand
	chance                map[string]float64 // of a pause, by point
	stopping              object.NodeID      // has lost its power, and gets no more pauses
	acknowledged, unknown int64
	results               map[int64]bool
}

// TestInterleavings searches for races between Raft's goroutines and ours. No assertion may fail, no acknowledged write may be
// lost, and the Raft group must recover without help.
func TestInterleavings(t *testing.T) {
	first := testrand.Seed(t)
	for i := range *interleavings {
		bubble.Run(t, fmt.Sprint(i), func(t *testing.T) {
			s := &interleaving{random: rand.New(rand.NewPCG(first, i)), results: make(map[int64]bool)}
			s.testCluster = newTestCluster(t, 3, func(id object.NodeID, cfg *Config) {
				cfg.Pause = func(point string) { s.pause(id, point) }
				cfg.Limits.SnapshotEntries, cfg.Limits.TrailingEntries = 8, 1
				cfg.ReplicaFailed = func(err error) { t.Errorf("node %s has stopped: %v", id, err) }
			})
			s.run(t)
		})
	}
}

func (s *interleaving) intN(n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.random.IntN(n)
}

func (s *interleaving) pause(node object.NodeID, point string) {
	s.mu.Lock()
	var length time.Duration
	if node != s.stopping && s.chance[point] > 0 && s.random.Float64() < s.chance[point] {
		length = time.Duration(s.random.Int64N(int64(10 * testHeartbeat)))
	}
	s.mu.Unlock()
	time.Sleep(length)
}

// choosePauses selects new points, or none.
func (s *interleaving) choosePauses(count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.chance = make(map[string]float64)
	for range count {
		point := []string{"before ", "after "}[s.random.IntN(2)] + pausePoints[s.random.IntN(len(pausePoints))]
		s.chance[point] = []float64{0.02, 0.2, 0.8}[s.random.IntN(3)]
	}
}

func (s *interleaving) run(t *testing.T) {
	for i, id := range s.peers {
		s.running[i].Store(s.replicas[id].group)
	}
	for range 4 {
		ctx, stop := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		for i := range s.running {
			clients.Go(func() { s.write(ctx, &s.running[i]) })
		}
		s.choosePauses(6)
		for range 12 {
			s.disturb(ctx)
			time.Sleep(time.Duration(s.intN(int(4 * testHeartbeat))))
		}
		stop()
		clients.Wait()
		s.choosePauses(0)
		s.checkRecovery(t)
	}
}

// write increments a counter through one node, and checks that commands stay within the term that they name.
func (s *interleaving) write(ctx context.Context, node *atomic.Pointer[Machine]) {
	for ; ctx.Err() == nil; time.Sleep(testHeartbeat / 4) {
		m := node.Load()
		if m == nil || !m.IsLeader() {
			continue
		}
		term := m.Role().Term
		if p, err := m.Enqueue(term, []byte("term -"), 0); err == nil {
			if got, err := p.Result(ctx); err == nil && got != term {
				s.t.Errorf("a command of term %d was executed in term %d", term, got)
			}
		}
		s.record(m.Propose(ctx, []byte("x 1")))
	}
}

func (s *interleaving) record(result any, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if errors.Is(err, transport.ErrInterrupted) {
		s.unknown++
	}
	if value, ok := result.(int64); ok {
		if s.results[value] {
			s.t.Errorf("two increments returned %d", value)
		}
		s.results[value] = true
		s.acknowledged++
	}
}

// disturb takes one random step.
func (s *interleaving) disturb(ctx context.Context) {
	i := s.intN(len(s.peers))
	id, m := s.peers[i], s.running[i].Load()
	switch step := s.intN(8); {
	case step < 3:
		for j := range s.running {
			if leader := s.running[j].Load(); leader != nil {
				go func() { _ = leader.TransferLeadership(ctx, id) }()
			}
		}
	case m == nil:
		s.running[i].Store(s.start(id).group)
	case step < 5:
		for _, other := range s.peers {
			s.net.split(other, false)
		}
		s.net.split(id, step == 3)
	case step == 5:
		go func() { _ = m.Compact(ctx) }()
	default:
		s.powerOff(i)
	}
}

// powerOff stops a node, whose disk keeps a random part of its unsynced pages.
func (s *interleaving) powerOff(i int) {
	r := s.replicas[s.peers[i]]
	s.running[i].Store(nil)
	r.node.down()
	s.net.split(r.id, true) // so that nothing leaves the node after this copy of its disk
	disk := r.disk.CrashSome(uint64(s.intN(1 << 30)))
	s.setStopping(r.id)
	s.stop(r.id)
	s.setStopping("")
	r.disk = disk
	s.net.split(r.id, false)
}

func (s *interleaving) setStopping(node object.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = node
}

// checkRecovery checks that a majority accepts writes, that the other nodes then catch up, and that each can discard its log.
func (s *interleaving) checkRecovery(t *testing.T) {
	for _, id := range s.peers {
		s.net.split(id, false)
	}
	restart := func(wanted int) {
		for i, id := range s.peers {
			if s.running[i].Load() == nil && s.countRunning() < wanted {
				s.running[i].Store(s.start(id).group)
			}
		}
	}
	restart(2)
	time.Sleep(50 * testHeartbeat) // the last pauses end
	poll.Until(t, "a write", func() bool {
		result, err := s.leader().group.Propose(t.Context(), []byte("x 1"))
		s.record(result, err)
		return err == nil
	})
	if x := s.get("x"); x < s.acknowledged || x > s.acknowledged+s.unknown {
		t.Fatalf("the counter is %d after %d acknowledged and %d unknown increments", x, s.acknowledged, s.unknown)
	}
	restart(3)
	s.equal()

	time.Sleep(retentionAfterInstall)
	i := s.intN(len(s.peers))
	if s.intN(2) == 0 {
		s.running[i].Store(nil)
		s.stop(s.peers[i])
		restart(3)
	}
	m := s.running[i].Load()
	applied := m.AppliedIndex()
	if err := m.DiscardLog(t.Context(), applied); err == nil && m.Status().FirstIndex != 0 && m.Status().FirstIndex < applied {
		t.Errorf("node %s has discarded its log through %d, but still has entry %d", s.peers[i], applied, m.Status().FirstIndex)
	}
}

func (s *interleaving) countRunning() (n int) {
	for i := range s.running {
		if s.running[i].Load() != nil {
			n++
		}
	}
	return n
}

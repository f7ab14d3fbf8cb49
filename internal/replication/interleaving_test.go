package replication

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/internal/testhooks/interleave"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
)

var interleavings = flag.Uint64("interleavings", effort.Pick[uint64](8, 200), "the number of runs of TestInterleavings")

const (
	roundsPerRun     = 4
	episodesPerRound = 5
	longestPause     = 15 * testHeartbeat
)

// interleaving is a cluster under traffic whose goroutines pause at random, while nodes crash, lose the network and hand over.
type interleaving struct {
	*testCluster
	random    *rand.Rand // only for the test's goroutine
	schedule  *interleave.Schedule
	syncTime  time.Duration // the longest duration of a sync, or 0
	groups    []*groupHistory
	processes map[object.NodeID]*atomic.Pointer[process] // the latest of each node
}

// TestInterleavings searches for races between Raft's goroutines and ours. No assertion may fail, no acknowledged write may be
// lost, and the Raft groups must recover without help.
func TestInterleavings(t *testing.T) {
	seed := testrand.Seed(t)
	for i := range *interleavings {
		bubble.Run(t, fmt.Sprint(i), func(t *testing.T) { runInterleaving(t, seed, i) })
	}
}

func runInterleaving(t testing.TB, seed, number uint64) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the heap is small, so collections would dominate
	s := &interleaving{random: rand.New(rand.NewPCG(seed, number)), processes: make(map[object.NodeID]*atomic.Pointer[process])}
	s.schedule = interleave.New(s.random.Uint64())
	s.syncTime = oneOf(s.random, 0, time.Millisecond, testHeartbeat/10)
	for i := range oneOf(s.random, 1, 1, 1, 2) {
		s.groups = append(s.groups, newGroupHistory(t, object.RaftGroupID(7+i)))
	}
	s.testCluster = prepareTestCluster(t, 3, func(id object.NodeID, cfg *Config) { s.process(id).configure(cfg) })
	s.files = func(r *replica) storage.FS { return s.process(r.id).files() }
	for _, id := range s.peers {
		s.processes[id] = new(atomic.Pointer[process])
	}
	s.startNodes(len(s.peers))
	for range roundsPerRun {
		s.disturb()
		if t.Failed() {
			return
		}
		s.checkRecovery()
	}
	s.checkDiscard()
}

func oneOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

func (s *interleaving) process(id object.NodeID) *process { return s.processes[id].Load() }

// running returns the processes that have power.
func (s *interleaving) running() (all []*process) {
	for _, id := range s.peers {
		if p := s.process(id); p != nil && !p.isOff() {
			all = append(all, p)
		}
	}
	return all
}

// startNodes starts nodes until the wanted number runs.
func (s *interleaving) startNodes(wanted int) {
	for _, i := range s.random.Perm(len(s.peers)) {
		if p := s.process(s.peers[i]); len(s.running()) < wanted && (p == nil || p.isOff()) {
			s.restart(s.peers[i])
		}
	}
}

// restart starts a node from the disk that its last process has left, which it stops first.
func (s *interleaving) restart(id object.NodeID) {
	r, old := s.replicas[id], s.process(id)
	if old != nil {
		old.shutDown()
		r.disk = old.remains()
	}
	p := newProcess(s, r, old)
	s.processes[id].Store(p)
	p.start()
}

// round is a period of traffic and failures. Each round has a random subset of the features, because one failure can undo what
// another has prepared.
type round struct {
	*interleaving
	ctx       context.Context
	staysDown bool // a node without power is not started again
	salvages  bool // each failure is followed by checkSalvage
}

func (s *interleaving) disturb() {
	ctx, stop := context.WithCancel(s.t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	r := round{interleaving: s, ctx: ctx, staysDown: s.random.IntN(3) == 0, salvages: s.random.IntN(4) == 0}
	for _, id := range s.peers {
		for i := range s.groups {
			random := rand.New(rand.NewPCG(s.random.Uint64(), 0))
			clients.Go(func() { r.write(random, id, i) })
		}
	}
	steps := []func(*process){r.transfer, r.transfer, r.transfer, r.isolate, r.isolate, r.cutLink, r.switchPower, r.compact}
	s.random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	steps = steps[:2+s.random.IntN(3)]
	for range episodesPerRound {
		r.episode(steps)
	}
}

// episode lets a working cluster reach a pause, and then aims a few failures at the node that has paused. Races need several
// events on one node, so the failures mostly keep their target.
func (r round) episode(steps []func(*process)) {
	r.awaitLeader()
	r.schedule.Choose(oneOf(r.random, 0.04, 0.08, 0.16), longestPause)
	defer r.schedule.Stop()
	target := oneOf(r.random, r.peers...)
	select {
	case node := <-r.schedule.Paused():
		target = object.NodeID(node)
	case <-time.After(2 * testHeartbeat):
	}
	if r.random.IntN(2) == 0 { // most steps undo themselves if they are repeated
		steps = steps[r.random.IntN(len(steps)):][:1]
	}
	gap := oneOf(r.random, testHeartbeat, 2*testHeartbeat, 6*testHeartbeat)
	for range 2 + r.random.IntN(4) {
		if r.random.IntN(6) == 0 {
			target = oneOf(r.random, r.peers...)
		}
		oneOf(r.random, steps...)(r.process(target))
		time.Sleep(time.Duration(r.random.Int64N(int64(gap))))
		if r.salvages {
			r.process(target).checkSalvage()
		}
	}
}

// awaitLeader mostly undoes the failures, and gives the cluster a little time to recover.
func (r round) awaitLeader() {
	if r.random.IntN(4) > 0 {
		r.heal()
		r.startNodes(len(r.peers) - int(bitIf(r.staysDown, 1)))
	}
	_ = poll.Retry(8*testHeartbeat, func() error {
		_, err := r.leaderOf(0)
		return err
	})
}

func (s *interleaving) leaderOf(group int) (*process, error) {
	for _, p := range s.running() {
		if m := p.machine(group); m != nil && m.IsLeader() {
			return p, nil
		}
	}
	return nil, errors.New("there is no leader")
}

// write increments a counter through one node, and checks that commands stay within the term that they name.
func (r round) write(random *rand.Rand, id object.NodeID, group int) {
	for ; r.ctx.Err() == nil; time.Sleep(3 * testHeartbeat / 4) {
		p := r.process(id)
		m := p.machine(group)
		if m == nil || !m.IsLeader() {
			continue
		}
		term, padding := m.Role().Term, ""
		if random.IntN(10) == 0 {
			padding = strings.Repeat(" ", 6<<10) // the entry spans pages
		}
		if proposal, err := m.Enqueue(term, []byte("term -"+padding), 0); err == nil {
			if got, err := proposal.Result(r.ctx); err == nil && got != term {
				r.t.Errorf("a command of term %d was executed in term %d", term, got)
			}
		}
		_ = p.increment(r.ctx, group)
	}
}

// transfer moves the leaderships to a node, or away from it.
func (r round) transfer(target *process) {
	other := oneOf(r.random, slices.DeleteFunc(slices.Clone(r.peers), func(id object.NodeID) bool { return id == target.id })...)
	for _, p := range r.running() {
		to := target.id
		if p == target {
			to = other
		}
		for _, m := range p.machines() {
			go func() { _ = m.TransferLeadership(r.ctx, to) }()
		}
	}
}

// isolate cuts a node off, or ends its isolation. A leader has only one command entry in flight, so barriers make its log
// diverge further.
func (r round) isolate(p *process) {
	isolated := !slices.ContainsFunc(r.peers, func(other object.NodeID) bool { return other != p.id && !r.net.isCut(p.id, other) })
	r.heal()
	if isolated {
		return
	}
	r.net.split(p.id, true)
	for _, m := range p.machines() {
		for range oneOf(r.random, 0, 40) {
			go m.raft.Barrier(testHeartbeat)
		}
	}
}

// cutLink keeps a node from calling one other node.
func (r round) cutLink(p *process) {
	r.heal()
	r.net.cutCalls(p.id, oneOf(r.random, r.peers...))
}

func (s *interleaving) heal() {
	for _, id := range s.peers {
		s.net.split(id, false)
	}
}

func (r round) switchPower(p *process) {
	switch {
	case !r.staysDown && p.isOff():
		r.restart(p.id)
	case !r.staysDown || len(r.running()) == len(r.peers):
		p.losePower()
		p.shutDown()
	}
}

func (r round) compact(p *process) {
	for _, m := range p.machines() {
		go func() { _ = m.Compact(r.ctx) }()
	}
}

// checkDiscard checks that a replica can discard its log, even right after a restart.
func (s *interleaving) checkDiscard() {
	id := oneOf(s.random, s.peers...)
	if s.random.IntN(4) == 0 {
		time.Sleep(retentionAfterInstall + testSilence)
	} else {
		s.restart(id)
	}
	for _, m := range s.process(id).machines() {
		applied := m.AppliedIndex()
		err := m.DiscardLog(s.t.Context(), applied)
		if now := m.Status(); err == nil && now.FirstIndex != 0 && now.FirstIndex < applied {
			s.t.Errorf("node %s has discarded its log through %d, but still has entries %d to %d, and a snapshot at %d",
				id, applied, now.FirstIndex, now.LastIndex, now.SnapshotIndex)
		}
	}
}

// checkRecovery checks that a majority accepts writes, and that the other nodes then catch up.
func (s *interleaving) checkRecovery() {
	s.heal()
	s.startNodes(2)
	for i, h := range s.groups {
		var leader *process
		poll.NoError(s.t, "a write", func() (err error) {
			if leader, err = s.leaderOf(i); err != nil {
				return err
			}
			return leader.increment(s.t.Context(), i)
		})
		h.checkCounter(leader.counter(i))
	}
	s.startNodes(len(s.peers))
	for i := range s.groups {
		poll.Until(s.t, "equal replicas", func() bool {
			first := s.process(s.peers[0]).counter(i)
			return !slices.ContainsFunc(s.running(), func(p *process) bool { return p.counter(i) != first })
		})
	}
	s.equal()
}

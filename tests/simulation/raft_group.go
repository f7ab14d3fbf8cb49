package main

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/storage"
)

// stateMachine is the interface common to the state machines of the oracle and the partitions.
type stateMachine interface {
	replication.StateMachine
	replication.CommitListener
}

// pendingOutcome is the future outcome of a command that waits in the state machine's queue.
type pendingOutcome interface {
	Done() <-chan struct{}
	Outcome() any
}

// raftGroup models a Raft group as one log that all its replicas apply. The model assumes the guarantees of
// replication, which has its own tests, and exercises the behaviour that replication permits. Proposals are batched
// into entries, replicas lag, and a leader change loses responses even for commands that are applied.
type raftGroup struct {
	w        *world
	id       object.RaftGroupID
	rng      *rand.Rand
	replicas []*replica
	log      []logEntry // the entry with index i is log[i-1]
	term     uint64
	leader   *replica // nil during an election
	// A proposal passes through three lists. It is in "queued" until it is batched into a log entry, and in
	// "inFlight" while that entry is being replicated. It is then in "waiting" while it is in the log or in the
	// state machine's queue.
	queued, inFlight []*proposal
	waiting          []*proposal
	machine          func(r *replica) stateMachine
	split            *raftGroupSplit // the latest split that was proposed
}

type logEntry struct {
	term     uint64
	commands [][]byte
}

// proposal is a command that has been proposed and not yet answered.
type proposal struct {
	command []byte
	split   bool   // the proposal is a split, and has no command
	index   uint64 // index of the log entry, once committed
	n       int    // position of the command in the entry
	queued  pendingOutcome
	reply   func(outcome any, err error)
}

var (
	// errInterrupted reports that the leader was lost. The command may have been applied, or may be applied later.
	errInterrupted = errors.New("the leader was lost")
)

// notLeaderError reports that the replica is not the leader. The call had no effect.
type notLeaderError struct{ leader *node }

func (*notLeaderError) Error() string { return "not the leader" }

// replica is one node's replica of a Raft group.
type replica struct {
	g              *raftGroup
	node           *node
	whole, space   *storage.Space // of the Raft group, and of the state machine
	addedSpace     *storage.Space // holds the new partition of a slot split; nil if the plan has none
	machine        stateMachine
	applied        uint64
	down           bool
	busy           bool // an apply step is scheduled
	ready          bool // the replica leads and has applied all entries of earlier terms
	holds          []*applyPause
	lastCheckpoint *checkpoint
	arrived        []waiter
	parent         *replica // not nil until this replica is created by that replica's split
	moved          bool     // the replica has applied a split, and has no state machine
	stalledUntil   micros   // the replica applies no entry before this time
}

// checkpoint is the content of a replica's store at a log index. A crash may roll the store back to it.
type checkpoint struct {
	index   uint64
	content map[string]string
	added   map[string]string // the content of replica.addedSpace
}

func (g *raftGroup) String() string {
	if g.id == object.OracleRaftGroup {
		return "oracle"
	}
	return fmt.Sprintf("partition %d", g.id)
}

func (r *replica) String() string { return fmt.Sprintf("%s on %s", r.g, r.node) }

// open creates the state machine and opens it on the replica's store.
func (r *replica) open() {
	r.machine = r.g.machine(r)
	if err := r.machine.Open(r.space); err != nil {
		r.g.w.fail("%s: open: %v", r, err)
	}
}

// propose proposes a command. reply is called once, with the command's outcome, a *notLeaderError or
// errInterrupted.
func (r *replica) propose(command []byte, reply func(any, error)) {
	g := r.g
	if g.leader != r {
		reply(nil, r.redirectError())
		return
	}
	g.queued = append(g.queued, &proposal{command: command, reply: reply})
	g.replicate()
}

func (r *replica) redirectError() error {
	if r.g.leader != nil && r.g.rng.IntN(4) > 0 {
		return &notLeaderError{leader: r.g.leader.node}
	}
	return &notLeaderError{}
}

// replicate starts replicating the queued proposals as one entry. Only one entry is in flight at a time.
func (g *raftGroup) replicate() {
	if len(g.inFlight) > 0 || len(g.queued) == 0 || g.leader == nil {
		return
	}
	term := g.term
	g.inFlight, g.queued = g.queued, nil
	g.w.after(g.w.plan.delay(g.rng, 100, 800), func() {
		if g.term != term {
			return
		}
		g.commit()
		g.replicate()
	})
}

// commit appends the in-flight entry to the log.
func (g *raftGroup) commit() {
	e := logEntry{term: g.term}
	for _, p := range g.inFlight {
		if p.split { // it gets its own entry
			g.log, e.commands = append(g.log, e), nil
			g.commitSplit()
			continue
		}
		p.index, p.n = uint64(len(g.log)+1), len(e.commands)
		e.commands, g.waiting = append(e.commands, p.command), append(g.waiting, p)
	}
	g.inFlight = nil
	g.log = append(g.log, e)
	for _, r := range g.replicas {
		r.schedule()
	}
}

// schedule schedules the replica to apply the entries that it has not applied yet.
func (r *replica) schedule() {
	if r.busy || r.down || r.applied == uint64(len(r.g.log)) {
		return
	}
	r.busy = true
	limit := micros(300)
	if r != r.g.leader {
		limit = 3000
	}
	r.g.w.after(r.g.w.plan.delay(r.g.rng, 20, limit), func() {
		r.busy = false
		if r.down || r.held() {
			return
		}
		if left := max(r.node.remainingPause(), r.stalledUntil-r.g.w.now); left > 0 {
			r.g.w.after(left, r.schedule)
			return
		}
		r.step()
		r.schedule()
	})
}

// step applies one or a few entries in one batch.
func (r *replica) step() {
	g := r.g
	if r.applied == uint64(len(g.log)) {
		return
	}
	if r.atSplit() {
		r.applySplit()
		return
	}
	if r.g.w.plan.Checkpoints && g.rng.IntN(8) == 0 {
		r.lastCheckpoint = r.checkpoint()
	}
	batch := r.space.NewBatch()
	defer batch.Close()
	results := make(map[uint64][]any)
	for n := 1 + g.rng.IntN(3); n > 0 && r.applied < uint64(len(g.log)) && !r.atSplit(); n-- {
		e := &g.log[r.applied]
		r.applied++
		out, err := r.applyEntry(replication.Entry{Index: r.applied, Term: e.term, Commands: e.commands}, batch)
		if err == nil && len(out) != len(e.commands) {
			err = fmt.Errorf("%d results for %d commands", len(out), len(e.commands))
		}
		if err != nil {
			g.w.fail("%s: entry %d: %v", r, r.applied, err)
			return
		}
		results[r.applied] = out
	}
	if err := batch.Commit(storage.NoSync); err != nil {
		g.w.fail("%s: commit: %v", r, err)
		return
	}
	r.machine.Committed(r.applied)
	if r == g.leader {
		g.answer(results)
		if !r.ready && r.applied == uint64(len(g.log)) {
			r.ready = true
			g.w.tracef("%s leads, term %d", r, g.term)
			g.w.startLeaderTasks(r)
		}
	}
}

// answer delivers the leader's results to the waiting proposals.
func (g *raftGroup) answer(results map[uint64][]any) {
	var rest, done []*proposal
	var outcomes []any
	for _, p := range g.waiting {
		out, applied := results[p.index]
		switch {
		case p.queued == nil && !applied:
			rest = append(rest, p)
			continue
		case p.queued == nil:
			q, waits := out[p.n].(pendingOutcome)
			if !waits {
				done, outcomes = append(done, p), append(outcomes, out[p.n])
				continue
			}
			p.queued = q
		}
		select {
		case <-p.queued.Done():
			done, outcomes = append(done, p), append(outcomes, p.queued.Outcome())
		default:
			rest = append(rest, p)
		}
	}
	g.waiting = rest
	for i, p := range done {
		p.reply(outcomes[i], nil)
	}
}

// elect starts a new term with r as the leader. r may be the current leader, or nil for no leader.
func (g *raftGroup) elect(r *replica) {
	lost := append(append(g.waiting, g.inFlight...), g.queued...)
	flight := g.inFlight
	g.waiting, g.inFlight, g.queued = nil, nil, nil
	if g.leader != nil {
		g.leader.ready = false
		g.leader.breakHolds()
	}
	g.term++
	g.leader = r
	if r != nil {
		g.w.tracef("%s is elected, term %d", r, g.term)
	}
	if len(flight) > 0 && g.rng.IntN(2) == 0 {
		// Simulate that the in-flight entry had already reached the next leader.
		g.inFlight = flight
		for _, p := range flight {
			p.reply(nil, errInterrupted)
			p.reply = func(any, error) {}
		}
		g.commit()
	}
	for _, p := range lost {
		p.reply(nil, errInterrupted)
	}
	if r == nil {
		return
	}
	// A new leader starts with an empty entry. Once that is applied, all earlier entries have been applied.
	g.log = append(g.log, logEntry{term: g.term})
	for _, r := range g.replicas {
		r.schedule()
	}
	g.replicate()
}

// read runs fn on the leader's state, modelling a read under the leader's lease. It fails if r is not a ready
// leader.
func (r *replica) read(fn func() error) error {
	if r.g.leader != r || !r.ready || r.down {
		return r.redirectError()
	}
	if r.isLeaving() {
		return &notLeaderError{}
	}
	return fn()
}

// crash marks the replica as down and starts an election if it was the leader.
func (r *replica) crash() {
	r.down = true
	r.ready = false
	r.breakHolds()
	if r.g.leader == r {
		r.g.elect(nil)
		r.g.campaign()
	}
}

// campaign elects a replica after a random delay, unless there is a leader by then.
func (g *raftGroup) campaign() {
	g.w.after(between(g.rng, 2*millisecond, 10*millisecond), func() {
		if g.leader != nil {
			return
		}
		for _, i := range g.rng.Perm(len(g.replicas)) {
			if r := g.replicas[i]; !r.down && r.node.remainingPause() == 0 {
				g.elect(r)
				return
			}
		}
		for _, r := range g.replicas {
			if !r.down { // every live replica is paused, so try again later
				g.campaign()
				return
			}
		}
	})
}

// restart reopens the replica after a crash. The store either has all applied entries or is rolled back to the last
// checkpoint.
func (r *replica) restart() {
	if k := r.lastCheckpoint; k != nil && r.g.rng.IntN(2) == 0 && k.index <= r.applied {
		r.restoreCheckpoint(k)
	}
	if r.down = r.parent != nil; r.down {
		return
	}
	if !r.moved {
		r.open()
	}
	r.schedule()
	if r.g.leader == nil {
		r.g.campaign()
	}
}

func (r *replica) checkpoint() *checkpoint {
	return &checkpoint{index: r.applied, content: r.content(), added: r.g.w.contentOf(r.addedSpace)}
}

// restoreCheckpoint replaces the content of the store with a checkpoint.
func (r *replica) restoreCheckpoint(k *checkpoint) {
	r.g.w.replaceContent(r.space, k.content)
	r.g.w.replaceContent(r.addedSpace, k.added)
	r.applied = k.index
}

// replaceContent replaces all keys and values of a space, unless it is nil.
func (w *world) replaceContent(space *storage.Space, content map[string]string) {
	if space == nil {
		return
	}
	batch := space.NewBatch()
	defer batch.Close()
	batch.DeleteRange(nil, nil)
	for key, v := range content {
		batch.Set([]byte(key), []byte(v))
	}
	if err := batch.Commit(storage.NoSync); err != nil {
		w.fail("%v", err)
	}
}

// install copies another replica's state to a follower, as replication does when a follower lags too far.
func (r *replica) install(from *replica) {
	if r == r.g.leader || r.down || from.down || from.applied <= r.applied {
		return
	}
	r.g.w.tracef("%s installs the state of %s", r, from.node)
	if from.moved {
		r.skipSplit(from)
		return
	}
	r.restoreCheckpoint(from.checkpoint())
	r.lastCheckpoint = nil
	if err := r.machine.Open(r.space); err != nil {
		r.g.w.fail("%s: open: %v", r, err)
	}
	r.schedule()
}

// content returns all keys and values in the replica's store.
func (r *replica) content() map[string]string { return r.g.w.contentOf(r.space) }

// contentOf returns all keys and values of a space, which may be nil.
func (w *world) contentOf(space *storage.Space) map[string]string {
	if space == nil {
		return nil
	}
	it, err := space.NewIterator(nil, nil)
	if err != nil {
		w.fail("%v", err)
		return nil
	}
	defer it.Close()
	all := make(map[string]string)
	for ok := it.First(); ok; ok = it.Next() {
		all[string(it.Key())] = string(it.Value())
	}
	return all
}

// wakeArrived wakes the tasks in awaitArrival. It is the state machine's Events.Arrived callback.
func (r *replica) wakeArrived() {
	for _, x := range r.arrived {
		r.g.w.after(0, func() { x.t.wake(x.waitSeq) })
	}
	r.arrived = nil
}

// awaitArrival waits for Events.Arrived, for at most limit.
func (r *replica) awaitArrival(t *task, limit micros) {
	r.arrived = append(r.arrived, waiter{t, t.waitSeq})
	t.sleep(limit)
}

// applyPause is a period in which the leader applies no entries, so that it exposes no newer state.
type applyPause struct{ broken, released bool }

func (r *replica) held() bool {
	for _, h := range r.holds {
		if !h.released && !h.broken {
			return true
		}
	}
	r.holds = nil
	return false
}

// hold runs fn, which pins the state. It then stops the replica from applying entries until replica.release is
// called or the time limit has passed.
func (r *replica) hold(limit micros, fn func() error) (*applyPause, error) {
	h := &applyPause{}
	if err := r.read(fn); err != nil {
		return nil, err
	}
	r.holds = append(r.holds, h)
	r.g.w.after(limit, func() {
		if !h.released {
			h.broken = true
			r.schedule()
		}
	})
	return h, nil
}

// release ends a pause. It reports whether the pause was still intact, which means that no newer state was exposed.
func (r *replica) release(h *applyPause) bool {
	h.released = true
	r.schedule()
	return !h.broken
}

func (r *replica) breakHolds() {
	for _, h := range r.holds {
		h.broken = true
	}
	r.holds = nil
}

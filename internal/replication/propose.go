package replication

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/internal/transport"
)

// proposal is a command, or the commands of a single-entry commit, waiting to be replicated.
type proposal struct {
	commands []AddressedCommand
	single   [1]AddressedCommand // backing array that avoids an allocation for one command
	bytes    int
	cost     time.Duration
	kind     byte   // if not zero, the proposal is not a command, and gets its own log entry of this kind
	term     uint64 // the only Raft term in which the proposal may be appended
	done     chan proposalResult

	// These fields are guarded by the queue's mutex. Once a proposal has been taken from the queue for a log entry,
	// it may be executed and can no longer be abandoned.
	taken     bool
	abandoned bool
}

type proposalResult struct {
	result any
	err    error
}

// newProposal returns an empty proposal. The pool is not global, because a channel must stay within one bubble of
// testing/synctest.
func (g *RaftGroup) newProposal() *proposal {
	if p, ok := g.freeProposals.Get().(*proposal); ok {
		return p
	}
	return &proposal{done: make(chan proposalResult, 1)}
}

// free returns p to the pool. No other goroutine may refer to p.
func (g *RaftGroup) free(p *proposal) {
	*p = proposal{done: p.done}
	g.freeProposals.Put(p)
}

// proposalQueue collects proposals while a log entry is in flight. If no entry is in flight, the goroutine that
// adds a proposal submits the next entry itself. Otherwise proposeLoop submits the queued proposals once the
// in-flight entry is resolved.
type proposalQueue struct {
	limits Limits

	mu        sync.Mutex // guards the fields below
	list      []*proposal
	bytes     int
	inFlight  bool // an entry is in flight or about to be submitted
	workerDue bool // proposeLoop should submit the next entry
	closed    bool
	wake      sync.Cond
}

func newProposalQueue(limits Limits) *proposalQueue {
	q := &proposalQueue{limits: limits}
	q.wake.L = &q.mu
	return q
}

// add queues a proposal. If no entry is in flight, it returns the proposals for the next entry, which the caller
// must submit. After an error the proposal is not queued.
func (q *proposalQueue) add(p *proposal) (next []*proposal, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.closed:
		return nil, ErrStopped
	case len(q.list) >= q.limits.QueueCommands,
		len(q.list) > 0 && q.bytes+p.bytes > q.limits.QueueBytes:
		return nil, transport.ErrOverloaded
	}
	q.list = append(q.list, p)
	q.bytes += p.bytes
	if q.inFlight {
		return nil, nil
	}
	q.inFlight = true
	return q.takeBatch(), nil
}

// entryResolved records that the in-flight entry was committed or has failed.
func (q *proposalQueue) entryResolved() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.workerDue = len(q.list) > 0; q.workerDue {
		q.wake.Signal()
	} else {
		q.inFlight = false
	}
}

// abandon cancels a queued proposal. It returns false if the proposal was already taken for a log entry.
func (q *proposalQueue) abandon(p *proposal) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	p.abandoned = !p.taken
	return p.abandoned
}

// take waits until proposeLoop should submit an entry, and returns the proposals for it. It returns nil if the
// queue is closed.
func (q *proposalQueue) take() []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		for !q.workerDue && !q.closed {
			q.wake.Wait()
		}
		if q.closed {
			return nil
		}
		q.workerDue = false
		q.mu.Unlock()
		runtime.Gosched() // let runnable goroutines add their proposals first
		q.mu.Lock()
		if batch := q.takeBatch(); len(batch) > 0 {
			return batch
		}
		q.inFlight = false // all queued proposals were abandoned
	}
}

func (q *proposalQueue) takeBatch() []*proposal {
	batch := make([]*proposal, 0, min(len(q.list), q.limits.BatchCommands))
	size, cost, n := 0, time.Duration(0), 0
	for _, p := range q.list {
		if !p.abandoned {
			if len(batch) > 0 && (p.kind != 0 || batch[0].kind != 0 || len(batch) >= q.limits.BatchCommands ||
				size+p.bytes > q.limits.BatchBytes || cost+p.cost > q.limits.BatchCost) {
				break
			}
			p.taken = true
			batch = append(batch, p)
			size, cost = size+p.bytes, cost+p.cost
		}
		q.bytes -= p.bytes
		n++
	}
	rest := copy(q.list, q.list[n:])
	clear(q.list[rest:])
	q.list = q.list[:rest]
	if cap(q.list) > 4096 && rest < 64 {
		q.list = append(make([]*proposal, 0, 128), q.list...)
	}
	return batch
}

// close fails all queued and future proposals.
func (q *proposalQueue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	for _, p := range q.list {
		if !p.abandoned {
			p.taken = true
			p.done <- proposalResult{err: ErrStopped}
		}
	}
	q.list, q.bytes = nil, 0
	q.wake.Broadcast()
}

func (q *proposalQueue) length() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.list)
}

// CurrentTerm stands for the term in which Enqueue is called.
const CurrentTerm = 0

// Proposal is a handle for a queued command or single-entry commit. It is not safe for concurrent use.
type Proposal struct {
	p *proposal
	g *RaftGroup
}

// EnqueueSingleEntry is like Machine.Enqueue, but executes commands for several state machines of the Raft group
// atomically, in one log entry. The commands are applied only if all state machines agree (see
// SingleEntryParticipant). Each command must address a different state machine. If there are several commands,
// Proposal.Result returns an []any in their order. cost is the total for all commands.
func (g *RaftGroup) EnqueueSingleEntry(term uint64, commands []AddressedCommand, cost time.Duration) (Proposal, error) {
	for i := range commands {
		for _, other := range commands[:i] {
			if other.To == commands[i].To {
				return Proposal{}, fmt.Errorf("single-entry commit has more than one command for state machine %d", other.To)
			}
		}
	}
	p := g.newProposal()
	p.term, p.commands, p.cost = term, commands, cost
	return g.enqueue(p)
}

// propose replicates a command, or an entry of another kind, and returns the result.
func (g *RaftGroup) propose(ctx context.Context, c AddressedCommand, kind byte) (any, error) {
	p, err := g.enqueueOne(CurrentTerm, c, time.Duration(len(c.Command))*byteCost, kind)
	if err != nil {
		return nil, err
	}
	return p.Result(ctx)
}

func (g *RaftGroup) enqueueOne(term uint64, c AddressedCommand, cost time.Duration, kind byte) (Proposal, error) {
	p := g.newProposal()
	p.term, p.single[0], p.cost, p.kind = term, c, cost, kind
	p.commands = p.single[:]
	return g.enqueue(p)
}

// byteCost is the estimated CPU time to execute one byte of a command. Propose derives a command's cost from it,
// whereas the callers of Enqueue supply their own estimate.
const byteCost = 40 * time.Nanosecond

// enqueue adds a new proposal to the queue. After an error the proposal is not queued, and has been freed.
func (g *RaftGroup) enqueue(p *proposal) (Proposal, error) {
	for _, c := range p.commands {
		p.bytes += len(c.Command)
	}
	if p.bytes > g.limits.CommandBytes {
		err := fmt.Errorf("%w: %d bytes, maximum is %d", ErrTooLarge, p.bytes, g.limits.CommandBytes)
		g.free(p)
		return Proposal{}, err
	}
	if p.term == CurrentTerm {
		p.term = g.raft.CurrentTerm()
	}
	if g.raft.State() != raft.Leader || g.ctx.Err() != nil {
		g.free(p)
		return Proposal{}, g.notLeader()
	}
	next, err := g.queue.add(p)
	if err != nil {
		g.free(p)
		if errors.Is(err, ErrStopped) {
			return Proposal{}, g.stoppedError()
		}
		return Proposal{}, err
	}
	g.commandsProposed.Add(1)
	if next != nil {
		g.proposeBatch(next)
	}
	return Proposal{p, g}, nil
}

// Result waits for the proposal's result. The errors are those of Machine.Propose. The caller may call Result again
// only if it returned ErrUndecided. After any other outcome, the proposal may have been recycled.
func (r Proposal) Result(ctx context.Context) (any, error) {
	p, g := r.p, r.g
	select {
	case o := <-p.done:
		g.free(p)
		if errors.Is(o.err, ErrStopped) && !errors.Is(o.err, transport.ErrInterrupted) { // it never left the queue
			return nil, g.stoppedError()
		}
		return o.result, o.err
	case <-ctx.Done():
		if g.queue.abandon(p) {
			return nil, ctx.Err()
		}
		return nil, fmt.Errorf("%w: %w: %w", ErrUndecided, transport.ErrInterrupted, ctx.Err())
	case <-g.dead:
		if g.queue.abandon(p) {
			return nil, g.stoppedError()
		}
		return nil, fmt.Errorf("%w: %w", transport.ErrInterrupted, ErrStopped)
	}
}

// inFlightEntry is a log entry that this replica has submitted to Raft.
type inFlightEntry struct {
	g         *RaftGroup
	term      uint64
	data      []byte
	batch     []*proposal
	future    atomic.Pointer[raft.ApplyFuture] // nil until Raft has accepted the entry
	resolved  atomic.Bool                      // committed or failed, so the next entry may be submitted
	delivered atomic.Bool                      // set by the one goroutine that delivers the results
}

// resolve marks the entry as committed or failed, which allows the next entry to be submitted.
func (f *inFlightEntry) resolve() {
	if !f.resolved.Swap(true) {
		f.g.queue.entryResolved()
	}
}

// proposeBatch submits proposals to Raft as one log entry. The next entry is submitted as soon as this one is
// committed, so its replication overlaps with applying this one.
func (g *RaftGroup) proposeBatch(batch []*proposal) {
	stamp := g.host.stamp() // may wait for seconds, so the term is checked afterwards
	if batch = g.rejectEarlierTerms(batch); len(batch) == 0 {
		g.queue.entryResolved()
		return
	}
	g.submit(batch, stamp)
}

// submit passes proposals of one term to Raft. If the term ends first, checkProposalTerm rejects the entry.
func (g *RaftGroup) submit(batch []*proposal, stamp hlc.Timestamp) {
	f := &inFlightEntry{g: g, term: batch[0].term, data: encodeEntry(batch, stamp), batch: batch}
	g.lastProposed.Store(f)
	g.host.cfg.Pause.before("ApplyLog")
	future := g.raft.ApplyLog(raft.Log{Data: f.data}, 0)
	f.future.Store(&future)
	if !g.watchdogArmed.Swap(true) {
		g.armWatchdog(f)
	}
}

// rejectEarlierTerms fails the proposals that were queued in an earlier term, and returns the others. While the state
// machines are slow, a proposal can stay in the queue until this replica leads again. A leader of a term in between may
// have invalidated what its proposer checked, such as row locks.
func (g *RaftGroup) rejectEarlierTerms(batch []*proposal) []*proposal {
	term, current := g.raft.CurrentTerm(), batch[:0]
	for _, p := range batch {
		if p.term == term {
			current = append(current, p)
		} else {
			p.done <- proposalResult{err: g.notLeader()}
		}
	}
	return current
}

var errTermEnded = errors.New("the entry was proposed in an earlier term")

// checkProposalTerm fails if Raft is about to append the in-flight entry in another term than that of its proposals. Raft
// chooses the term only now, so no earlier check can rule that out. The error makes this replica step down.
func (g *RaftGroup) checkProposalTerm(logs []*raft.Log) error {
	if planted.Is(planted.LateProposal) {
		return nil
	}
	f := g.lastProposed.Load()
	if f != nil && slices.ContainsFunc(logs, func(l *raft.Log) bool { return f.is(l) && l.Term != f.term }) {
		return errTermEnded
	}
	return nil
}

// is reports whether l is this entry, which is recognized by the address of its data.
func (f *inFlightEntry) is(l *raft.Log) bool { return len(l.Data) > 0 && &l.Data[0] == &f.data[0] }

// watchdogInterval is how long an entry may be in flight before a goroutine starts to wait for its Raft future.
const watchdogInterval = 5 * time.Millisecond

// armWatchdog ensures that proposers receive an error if their entry is not committed. Almost all entries commit
// quickly, and a goroutine that waits for each Raft future would cost an extra wakeup. A single timer therefore
// checks the in-flight entry every few milliseconds.
func (g *RaftGroup) armWatchdog(f *inFlightEntry) {
	time.AfterFunc(watchdogInterval, func() {
		future := f.future.Load()
		if future == nil {
			g.armWatchdog(f)
			return
		}
		if !f.resolved.Load() {
			go f.await(*future) // leaks if Raft drops the entry during shutdown
		}
		newest := g.lastProposed.Load()
		if newest == f {
			g.watchdogArmed.Store(false)
			if newest = g.lastProposed.Load(); newest == f || g.watchdogArmed.Swap(true) {
				return
			}
		}
		g.armWatchdog(newest)
	})
}

// await waits for the entry's Raft future, and fails the proposals if it reports an error.
func (f *inFlightEntry) await(future raft.ApplyFuture) {
	if err := future.Error(); err != nil {
		f.fail(f.g.proposalError(err))
	}
	f.resolve()
}

// proposeLoop submits queued proposals until the queue is closed.
func (g *RaftGroup) proposeLoop() {
	for {
		batch := g.queue.take()
		if len(batch) == 0 {
			return
		}
		g.proposeBatch(batch)
	}
}

// resolveOwnEntry searches committed entries for the one that this replica proposed last, and resolves it. It
// returns that entry and its position in logs, or nil.
func (g *RaftGroup) resolveOwnEntry(logs []*raft.Log) (*inFlightEntry, int) {
	f := g.lastProposed.Load()
	if f == nil {
		return nil, 0
	}
	for i, l := range logs {
		if f.is(l) {
			f.resolve()
			return f, i
		}
	}
	return nil, 0
}

func encodeEntry(batch []*proposal, now hlc.Timestamp) []byte {
	switch kind := batch[0].kind; kind {
	case entryChecksum, entryBackgroundChecksum:
		return appendChecksumEntry(nil, kind, batch[0].commands[0].To)
	case entrySplit, entryLeaderNote:
		return append([]byte{kind}, batch[0].commands[0].Command...)
	case entryStamped:
		return appendStamp(nil, now)
	}
	size := stampBytes + 1 + commandOverhead
	for _, p := range batch {
		size += p.bytes + len(p.commands)*commandOverhead
	}
	stamp := appendStamp(make([]byte, 0, size), now)
	data := appendCommandsHeader(stamp, len(batch))
	for _, p := range batch {
		data = appendProposal(data, p.commands)
	}
	if compressed := compressEntry(data[len(stamp):]); len(stamp)+len(compressed) < len(data) {
		return slices.Concat(stamp, compressed)
	}
	return data
}

// maxInlineDeliveries is the largest number of results that the apply goroutine delivers itself. For so few, waking
// another goroutine is not worthwhile.
const maxInlineDeliveries = 4

// deliver sends the entry's results to the waiting proposers.
func (f *inFlightEntry) deliver(result any) {
	if len(f.batch) > maxInlineDeliveries {
		go f.sendResults(result)
		return
	}
	f.sendResults(result)
}

func (f *inFlightEntry) sendResults(result any) {
	done, ok := result.(*applyResult)
	if !ok {
		done = &applyResult{err: fmt.Errorf("unexpected log entry result type %T", result)}
	}
	if done.err == nil && len(done.results) != len(f.batch) {
		done.err = fmt.Errorf("log entry with %d proposals returned %d results", len(f.batch), len(done.results))
	}
	if done.err != nil {
		f.fail(fmt.Errorf("%w: %w", transport.ErrInterrupted, done.err))
		return
	}
	if f.delivered.Swap(true) {
		return
	}
	for i, p := range f.batch {
		if rejected, ok := done.results[i].(notExecuted); ok {
			p.done <- proposalResult{err: rejected.err}
		} else {
			p.done <- proposalResult{result: done.results[i]}
		}
	}
}

// fail sends an error to all of the entry's proposers, unless results were already delivered.
func (f *inFlightEntry) fail(err error) {
	if f.delivered.Swap(true) {
		return
	}
	for _, p := range f.batch {
		p.done <- proposalResult{err: err}
	}
}

// proposalError converts a Raft error to the error that proposers receive.
func (g *RaftGroup) proposalError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress),
		errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, errTermEnded):
		return g.notLeader() // Raft did not append the entry
	}
	return fmt.Errorf("%w: %w", transport.ErrInterrupted, err)
}

// notLeader returns a NotLeader error that names the known leader. It never names this node, which is either about
// to become the leader or has just stepped down.
func (g *RaftGroup) notLeader() error {
	if g.ctx.Err() != nil {
		return g.stoppedError()
	}
	leader := g.Leader()
	if leader == g.host.self {
		leader = ""
	}
	return &transport.NotLeader{Leader: leader}
}

func (g *RaftGroup) stoppedError() error {
	if err := g.Err(); err != nil {
		return fmt.Errorf("%w: %w: %w", ErrStopped, err, &transport.NotLeader{})
	}
	return fmt.Errorf("%w: %w", ErrStopped, &transport.NotLeader{})
}

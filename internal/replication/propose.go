package replication

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/cluster"
)

// proposal is a command on its way into the log, or several that are executed jointly.
type proposal struct {
	commands []Addressed
	single   [1]Addressed // room for one
	bytes    int
	cost     time.Duration
	checksum byte // if not zero, there is no command, and this is the kind of checksum entry
	done     chan outcome

	// Guarded by the queue's mutex. Once taken, the command may be executed.
	taken     bool
	abandoned bool
}

type outcome struct {
	result any
	err    error
}

var proposals = sync.Pool{New: func() any { return &proposal{done: make(chan outcome, 1)} }}

// free gives a proposal back that nobody else has.
func (p *proposal) free() {
	*p = proposal{done: p.done}
	proposals.Put(p)
}

// queue is where commands gather while an entry is on its way. Who brings one while there is
// none proposes the next entry himself. When an entry has landed, and others have gathered, a
// worker does.
type queue struct {
	limits Limits

	mu     sync.Mutex // guards what follows
	list   []*proposal
	bytes  int
	flying bool // an entry is on its way, or is to be proposed by who has set this
	due    bool // the worker is to propose the next entry
	closed bool
	wake   sync.Cond
}

func newQueue(limits Limits) *queue {
	q := &queue{limits: limits}
	q.wake.L = &q.mu
	return q
}

// add queues a command. Where no entry is on its way it returns the commands of the next one,
// which the caller proposes. Errors mean that the command was not queued.
func (q *queue) add(p *proposal) (next []*proposal, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.closed:
		return nil, ErrStopped
	case len(q.list) >= q.limits.QueueCommands,
		len(q.list) > 0 && q.bytes+p.bytes > q.limits.QueueBytes:
		return nil, cluster.ErrOverloaded
	}
	q.list = append(q.list, p)
	q.bytes += p.bytes
	if q.flying {
		return nil, nil
	}
	q.flying = true
	return q.takeSome(), nil
}

// landed notes that the fate of an entry is known.
func (q *queue) landed() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.due = len(q.list) > 0; q.due {
		q.wake.Signal()
	} else {
		q.flying = false
	}
}

// abandon takes a command back; it reports false if it was taken already.
func (q *queue) abandon(p *proposal) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	p.abandoned = !p.taken
	return p.abandoned
}

// take waits until the worker is to propose an entry, and takes its commands. It returns none
// when the queue is closed.
func (q *queue) take() []*proposal {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		for !q.due && !q.closed {
			q.wake.Wait()
		}
		if q.closed {
			return nil
		}
		q.due = false
		q.mu.Unlock()
		runtime.Gosched() // who is ready may be about to bring a command
		q.mu.Lock()
		if batch := q.takeSome(); len(batch) > 0 {
			return batch
		}
		q.flying = false // all were abandoned
	}
}

func (q *queue) takeSome() []*proposal {
	batch := make([]*proposal, 0, min(len(q.list), q.limits.BatchCommands))
	size, cost, n := 0, time.Duration(0), 0
	for _, p := range q.list {
		if !p.abandoned {
			if len(batch) > 0 && (p.checksum != 0 || batch[0].checksum != 0 || len(batch) >= q.limits.BatchCommands ||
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

// close fails what is queued, and everything after.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	for _, p := range q.list {
		if !p.abandoned {
			p.taken = true
			p.done <- outcome{err: ErrStopped}
		}
	}
	q.list, q.bytes = nil, 0
	q.wake.Broadcast()
}

func (q *queue) length() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.list)
}

// Proposal is a command, or several that are executed jointly, that was put into the queue
// of its group. It belongs to one goroutine at a time.
type Proposal struct {
	p *proposal
	g *Group
}

// ProposeJointly has commands for several state machines of the group executed, at one
// place in the log: all of them if all agree, else none (see Joint). The results are in
// the order of the commands, of which each is for another machine. Errors are those of
// Machine.Propose.
func (g *Group) ProposeJointly(ctx context.Context, commands []Addressed) ([]any, error) {
	if len(commands) == 0 {
		return nil, nil
	}
	p, err := g.EnqueueJointly(commands, 0)
	if err != nil {
		return nil, err
	}
	result, err := p.Result(ctx)
	if err != nil {
		return nil, err
	}
	if len(commands) == 1 {
		return []any{result}, nil
	}
	return result.([]any), nil
}

// EnqueueJointly is the first half of ProposeJointly, as Machine.Enqueue is of Propose. Of
// several commands Proposal.Result gives an []any. cost is that of all.
func (g *Group) EnqueueJointly(commands []Addressed, cost time.Duration) (Proposal, error) {
	for i := range commands {
		for _, other := range commands[:i] {
			if other.To == commands[i].To {
				return Proposal{}, fmt.Errorf("two commands that are proposed jointly are for state machine %d", other.To)
			}
		}
	}
	p := proposals.Get().(*proposal)
	p.commands, p.cost = commands, cost
	return g.enqueue(p)
}

// propose has a command executed, or a checksum computed, and returns the result.
func (g *Group) propose(ctx context.Context, c Addressed, checksum byte) (any, error) {
	p, err := g.enqueueOne(c, time.Duration(len(c.Command))*byteCost, checksum)
	if err != nil {
		return nil, err
	}
	return p.Result(ctx)
}

func (g *Group) enqueueOne(c Addressed, cost time.Duration, checksum byte) (Proposal, error) {
	p := proposals.Get().(*proposal)
	p.single[0], p.cost, p.checksum = c, cost, checksum
	p.commands = p.single[:]
	return g.enqueue(p)
}

// byteCost is what each byte of a command is taken to cost where its proposer tells no cost.
const byteCost = 40 * time.Nanosecond

// enqueue puts a new proposal into the queue. Errors mean that it is not there.
func (g *Group) enqueue(p *proposal) (Proposal, error) {
	for _, c := range p.commands {
		p.bytes += len(c.Command)
	}
	if p.bytes > g.limits.CommandBytes {
		err := fmt.Errorf("%w: %d bytes, allowed are %d", ErrTooLarge, p.bytes, g.limits.CommandBytes)
		p.free()
		return Proposal{}, err
	}
	if g.raft.State() != raft.Leader || g.ctx.Err() != nil {
		p.free()
		return Proposal{}, g.notLeader()
	}
	next, err := g.queue.add(p)
	if err != nil {
		p.free()
		if errors.Is(err, ErrStopped) {
			return Proposal{}, g.stoppedError()
		}
		return Proposal{}, err
	}
	g.commandsProposed.Add(1)
	if next != nil {
		g.fly(next)
	}
	return Proposal{p, g}, nil
}

// Result waits for the command's result. Errors are those of Machine.Propose. Where one is
// ErrUndecided, Result may be called again. Otherwise it must not be: the proposal is somebody
// else's by then.
func (r Proposal) Result(ctx context.Context) (any, error) {
	p, g := r.p, r.g
	select {
	case o := <-p.done:
		p.free()
		if errors.Is(o.err, ErrStopped) {
			return nil, g.stoppedError()
		}
		return o.result, o.err
	case <-ctx.Done():
		if g.queue.abandon(p) {
			return nil, ctx.Err()
		}
		return nil, fmt.Errorf("%w: %w: %w", ErrUndecided, cluster.ErrInterrupted, ctx.Err())
	case <-g.dead:
		if g.queue.abandon(p) {
			return nil, g.stoppedError()
		}
		return nil, fmt.Errorf("%w: %w", cluster.ErrInterrupted, ErrStopped)
	}
}

// flight is an entry on its way to a majority.
type flight struct {
	g         *Group
	data      []byte
	batch     []*proposal
	future    atomic.Pointer[raft.ApplyFuture] // raft's word on it; nil until raft has the entry
	landed    atomic.Bool                      // its fate is known: the next may go
	delivered atomic.Bool                      // who waits for its commands is told, by who has set this
}

// land says that the entry's fate is known.
func (f *flight) land() {
	if !f.landed.Swap(true) {
		f.g.queue.landed()
	}
}

// fly proposes an entry. The next one goes when it is committed: while it is applied, and its
// answers are sent, that is on its way.
func (g *Group) fly(batch []*proposal) {
	f := &flight{g: g, data: encodeEntry(batch), batch: batch}
	g.flight.Store(f)
	future := g.raft.ApplyLog(raft.Log{Data: f.data}, 0)
	f.future.Store(&future)
	if !g.lookout.Swap(true) {
		g.lookAfter(f)
	}
}

// overdue is how long an entry may be on its way before somebody waits for raft's word on it.
const overdue = 5 * time.Millisecond

// lookAfter sees to it that who waits for an entry hears of it if it does not land. Nearly all do,
// and a goroutine for each that waits for raft's word would be one more to wake: so there is one
// look at whatever is on its way, every few milliseconds.
func (g *Group) lookAfter(f *flight) {
	time.AfterFunc(overdue, func() {
		future := f.future.Load()
		if future == nil {
			g.lookAfter(f)
			return
		}
		if !f.landed.Load() {
			go f.await(*future) // stays behind where raft forgets the entry because it stops
		}
		newest := g.flight.Load()
		if newest == f {
			g.lookout.Store(false)
			if newest = g.flight.Load(); newest == f || g.lookout.Swap(true) {
				return
			}
		}
		g.lookAfter(newest)
	})
}

// await waits for raft's word.
func (f *flight) await(future raft.ApplyFuture) {
	if err := future.Error(); err != nil {
		f.fail(f.g.proposalError(err))
	}
	f.land()
}

// work proposes the entries of commands that have gathered.
func (g *Group) work() {
	for {
		batch := g.queue.take()
		if len(batch) == 0 {
			return
		}
		g.fly(batch)
	}
}

// landing is told of entries that are committed, and returns the one of them that this
// replica has proposed last, and where it is; nil for none. Its data are where they were then.
func (g *Group) landing(logs []*raft.Log) (*flight, int) {
	f := g.flight.Load()
	if f == nil {
		return nil, 0
	}
	for i, l := range logs {
		if len(l.Data) > 0 && &l.Data[0] == &f.data[0] {
			f.land()
			return f, i
		}
	}
	return nil, 0
}

func encodeEntry(batch []*proposal) []byte {
	if batch[0].checksum != 0 {
		return appendChecksumEntry(nil, batch[0].checksum, batch[0].commands[0].To)
	}
	size := 1 + commandOverhead
	for _, p := range batch {
		size += p.bytes + len(p.commands)*commandOverhead
	}
	data := appendCommandsHeader(make([]byte, 0, size), len(batch))
	for _, p := range batch {
		data = appendProposal(data, p.commands)
	}
	return compressEntry(data)
}

// few is how many waiters the goroutine that applies entries tells itself: another one that does
// it would have to be woken, too.
const few = 4

// deliver tells those who wait for its commands what the entry gave.
func (f *flight) deliver(result any) {
	if len(f.batch) > few {
		go f.tell(result)
		return
	}
	f.tell(result)
}

func (f *flight) tell(result any) {
	done, ok := result.(*applied)
	if !ok {
		done = &applied{err: fmt.Errorf("entry gave a %T", result)}
	}
	if done.err == nil && len(done.results) != len(f.batch) {
		done.err = fmt.Errorf("entry of %d proposals gave %d results", len(f.batch), len(done.results))
	}
	if done.err != nil {
		f.fail(fmt.Errorf("%w: %w", cluster.ErrInterrupted, done.err))
		return
	}
	if f.delivered.Swap(true) {
		return
	}
	for i, p := range f.batch {
		p.done <- outcome{result: done.results[i]}
	}
}

// fail tells those who wait for its commands that the entry has no results for them.
func (f *flight) fail(err error) {
	if f.delivered.Swap(true) {
		return
	}
	for _, p := range f.batch {
		p.done <- outcome{err: err}
	}
}

// proposalError says what an error of raft means for the commands of an entry.
func (g *Group) proposalError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress),
		errors.Is(err, raft.ErrEnqueueTimeout):
		return g.notLeader() // raft has not touched it
	}
	return fmt.Errorf("%w: %w", cluster.ErrInterrupted, err)
}

// notLeader names the leader, unless that is this replica itself, which is about
// to become it or has just ceased to be.
func (g *Group) notLeader() error {
	if g.ctx.Err() != nil {
		return g.stoppedError()
	}
	leader := g.Leader()
	if leader == g.host.self {
		leader = ""
	}
	return &cluster.NotLeader{Leader: leader}
}

func (g *Group) stoppedError() error {
	if err := g.Err(); err != nil {
		return fmt.Errorf("%w: %w: %w", ErrStopped, err, &cluster.NotLeader{})
	}
	return fmt.Errorf("%w: %w", ErrStopped, &cluster.NotLeader{})
}

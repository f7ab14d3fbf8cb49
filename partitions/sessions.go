package partitions

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/locks"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// deadlockAfterApart is how long a lock is waited for before leaders of other groups are
// asked whether the transaction waits for itself. (Its own leader looks before.)
const deadlockAfterApart = 100 * time.Millisecond

// yieldAfter is deadlockAfterApart for who yields: who gives way in any circle, since it loses nothing by that.
const yieldAfter = 5 * time.Millisecond

// sessions are the transactions of this node's sessions that may hold locks, and
// where.
type sessions struct {
	mu     sync.Mutex // guards what follows
	locked map[uint64]map[object.PartitionID]struct{}
}

func (c *Client) nextTransaction() object.TransactionID {
	return object.TransactionID{Node: c.node, Incarnation: c.cfg.Incarnation, Sequence: c.sequence.Add(1)}
}

// NewTransaction names a session's transaction, for Lock. Partitions keep its locks
// until Unlock, which has to be called.
func (c *Client) NewTransaction() object.TransactionID { return c.newOwner(false) }

// seniorBit in the number of a transaction makes it older than all without it: they give way in a circle.
const seniorBit = 1 << 63

func (c *Client) newOwner(senior bool) object.TransactionID {
	id := c.nextTransaction()
	if senior {
		id.Sequence |= seniorBit
	}
	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	c.sessions.locked[id.Sequence] = nil
	return id
}

// Unlock gives up all locks of a session's transaction. It does not wait.
func (c *Client) Unlock(owner object.TransactionID) {
	locked := c.sessions.take(owner)
	c.sessions.mu.Lock()
	delete(c.sessions.locked, owner.Sequence)
	c.sessions.mu.Unlock()
	c.unlock(owner, locked)
}

// take forgets where a session has locks, and returns it.
func (s *sessions) take(owner object.TransactionID) map[object.PartitionID]struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	locked, known := s.locked[owner.Sequence]
	if known {
		s.locked[owner.Sequence] = nil
	}
	return locked
}

// unlock has leaders give up the locks of a transaction.
func (c *Client) unlock(owner object.TransactionID, in map[object.PartitionID]struct{}) {
	for p := range in {
		if c.service != nil && c.service.unlock(p, owner, nil) == nil {
			continue
		}
		if leader := c.Leader(p); leader != "" && leader != c.node { // else its recovery does it
			c.callLater(leader, methodUnlock, appendTransaction(partitionRequest(p), owner))
		}
	}
}

// UnlockObjects gives up some locks of a session's transaction, which goes on. It waits for the
// leader's answer, for a while.
func (c *Client) UnlockObjects(p object.PartitionID, owner object.TransactionID, ids []object.ID) {
	ctx, cancel := context.WithTimeout(c.closingContext, closeTimeout)
	defer cancel()
	request := appendTransaction(partitionRequest(p), owner)
	for _, id := range ids {
		request = appendBytes(request, id)
	}
	r := route{c: c, p: p, l: c.lane(p), harmless: true}
	_, _ = reach(ctx, &r, func(node object.NodeID) (struct{}, error) {
		if r.here(node) {
			return struct{}{}, c.service.unlock(p, owner, ids)
		}
		_, err := c.call(ctx, node, methodUnlock, request)
		return struct{}{}, err
	})
}

// noteLock remembers that a session has locks in a partition, or may have.
func (c *Client) noteLock(owner object.TransactionID, p object.PartitionID) error {
	s := &c.sessions
	s.mu.Lock()
	defer s.mu.Unlock()
	locked, known := s.locked[owner.Sequence]
	if !known || owner.Node != c.node || owner.Incarnation != c.cfg.Incarnation {
		return pgerror.New(pgerror.InternalError, "locks of a transaction that this node does not have")
	}
	if locked == nil {
		locked = make(map[object.PartitionID]struct{})
		s.locked[owner.Sequence] = locked
	}
	locked[p] = struct{}{}
	return nil
}

// unlocked forgets that a session has locks where its transaction was committed in one entry
// of the log: the leader has given them up.
func (c *Client) unlocked(owner object.TransactionID, participants []object.PartitionID) {
	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	locked := c.sessions.locked[owner.Sequence]
	for _, p := range participants {
		delete(locked, p)
	}
	if len(locked) == 0 || c.cfg.Group == nil {
		return
	}
	g, _ := c.cfg.Group(participants[0])
	maps.DeleteFunc(locked, func(p object.PartitionID, _ struct{}) bool {
		other, known := c.cfg.Group(p)
		return known && other == g
	})
}

// Lock locks objects, or ranges, for a session's transaction, in the memory of the partition's
// leader. It waits until ctx ends, where it is to wait; where the session would wait for itself
// the answer is 40P01. Whatever the answer, there may be locks until Unlock.
func (c *Client) Lock(ctx context.Context, p object.PartitionID, l *command.LockRequest) (*command.LockAnswer, error) {
	return c.lock(ctx, p, l, false)
}

func (c *Client) lock(ctx context.Context, p object.PartitionID, l *command.LockRequest, yields bool) (*command.LockAnswer, error) {
	if err := c.noteLock(l.Owner, p); err != nil {
		return nil, err
	}
	ctx, stop := c.watchDeadlock(ctx, l.Owner, yields)
	defer stop()
	a, err := answer(ctx, c, p, question[command.LockAnswer]{
		method: methodLock,
		local: func(bool) (*command.LockAnswer, error) {
			return c.service.lock(ctx, p, l)
		},
		encode: func(dst []byte) []byte { return command.AppendLockRequest(dst, l) },
		decode: command.DecodeLockAnswer,
		leader: true,
	})
	if e := deadlockOf(ctx, err); e != nil {
		return &command.LockAnswer{Err: e}, nil
	}
	return a, err
}

// watchDeadlock looks, until stop is called, whether a transaction waits for itself over
// several groups. If it does, and is the one that has to give way, the context that it returns
// ends: see deadlockOf.
func (c *Client) watchDeadlock(ctx context.Context, owner object.TransactionID, yields bool) (watched context.Context, stop func()) {
	if c.cfg.Apart != nil && !c.cfg.Apart() {
		return ctx, func() {}
	}
	watched, cancel := context.WithCancelCause(ctx)
	after := deadlockAfterApart
	if yields {
		after = yieldAfter
	}
	timer := time.AfterFunc(after, func() {
		c.startBackground(func() {
			for pause := after; watched.Err() == nil && c.apart(); pause = min(2*pause, deadlockAfterMost) {
				if e := c.deadlocked(watched, owner, yields); e != nil {
					cancel(e)
					return
				}
				select {
				case <-time.After(pause):
				case <-watched.Done():
				case <-c.closing:
					return
				}
			}
		})
	})
	return watched, func() {
		timer.Stop()
		cancel(nil)
	}
}

// deadlockOf returns the deadlock that has ended a call; nil where none has.
func deadlockOf(ctx context.Context, err error) *pgerror.Error {
	if err == nil {
		return nil
	}
	if e := pgerror.As(context.Cause(ctx)); e != nil && e.Code == pgerror.DeadlockDetected {
		return e
	}
	return nil
}

// apart reports whether partitions are in several groups.
func (c *Client) apart() bool {
	list := c.allPartitions()
	return len(list) > 1 && (c.cfg.Group == nil || !c.together(list))
}

// deadlocked returns an error where a transaction waits, over others, for itself, and has to
// give way: of those in the circle, the one that began last does, and one that yields.
func (c *Client) deadlocked(ctx context.Context, owner object.TransactionID, yields bool) *pgerror.Error {
	way := circle(c.waits(ctx), owner)
	if len(way) == 0 || !yields && slices.ContainsFunc(way, func(w locks.Wait) bool { return later(w.Waiter, owner) }) {
		return nil // there is none, or another gives way
	}
	return errDeadlock(way)
}

// DeadlockedBehind is for a transaction that waits for something else than locks of partitions: others
// says of all that do whom they wait for. It returns 40P01 where the transaction waits, over others,
// for itself, and is the last of these that began.
func (c *Client) DeadlockedBehind(ctx context.Context, owner object.TransactionID, others map[object.TransactionID][]object.TransactionID) *pgerror.Error {
	waits := c.waits(ctx)
	for waiter, holders := range others {
		waits[waiter] = append(waits[waiter], holders...)
	}
	way := circle(waits, owner)
	if len(way) == 0 || slices.ContainsFunc(way, func(w locks.Wait) bool { return slices.Contains(others[w.Waiter], w.For) && later(w.Waiter, owner) }) {
		return nil
	}
	return errDeadlock(way)
}

// waits says of transactions whom they wait for in partitions.
func (c *Client) waits(ctx context.Context) map[object.TransactionID][]object.TransactionID {
	ctx, cancel := context.WithTimeout(ctx, deadlockAfterMost)
	defer cancel()
	waits := make(map[object.TransactionID][]object.TransactionID)
	for _, t := range c.Transactions(ctx, c.allPartitions()) {
		if !t.Waiting {
			continue
		}
		who := t.ID
		if !t.Owner.IsZero() {
			who = t.Owner
		}
		waits[who] = append(waits[who], t.WaitsFor...)
	}
	return waits
}

// circle returns the way from a transaction over those that it waits for back to itself; nil where
// there is none.
func circle(waits map[object.TransactionID][]object.TransactionID, owner object.TransactionID) []locks.Wait {
	seen := make(map[object.TransactionID]bool)
	var search func(at object.TransactionID) []locks.Wait
	search = func(at object.TransactionID) []locks.Wait {
		for _, next := range waits[at] {
			step := locks.Wait{Waiter: at, For: next}
			if next == owner {
				return []locks.Wait{step}
			}
			if seen[next] {
				continue
			}
			seen[next] = true
			if way := search(next); way != nil {
				return append([]locks.Wait{step}, way...)
			}
		}
		return nil
	}
	return search(owner)
}

func (s *Service) lock(ctx context.Context, p object.PartitionID, l *command.LockRequest) (*command.LockAnswer, error) {
	r, err := s.replica(p)
	if err != nil {
		return nil, err
	}
	return r.lock(ctx, l)
}

func (s *Service) handleLock(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	p, encoded, err := decodePartition(req)
	if err != nil {
		return nil, err
	}
	l, err := command.DecodeLockRequest(encoded)
	if err != nil {
		return nil, err
	}
	out, err := s.lock(ctx, p, l)
	if err != nil {
		return nil, err
	}
	return command.AppendLockAnswer(nil, out), nil
}

// unlock gives up the locks of a transaction in the partition's group, or those of some objects.
// The error says that this node does not lead it.
func (s *Service) unlock(p object.PartitionID, owner object.TransactionID, ids []object.ID) error {
	r, err := s.replica(p)
	if err != nil {
		return err
	}
	table, err := r.rowLocks()
	if err != nil {
		return err
	}
	if ids == nil {
		table.Release(owner)
	} else {
		table.ReleaseObjects(owner, ids)
	}
	return nil
}

func (s *Service) handleUnlock(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := parser{b: req}
	p, owner := in.partition(), in.transaction()
	var ids []object.ID
	for len(in.b) > 0 {
		ids = append(ids, object.ID(in.bytes()))
	}
	if err := in.err(); err != nil {
		return nil, err
	}
	return nil, s.unlock(p, owner, ids)
}

// later orders transactions: by their number, which is about as old as they are, and
// then in some way that all nodes agree on.
func later(a, b object.TransactionID) bool {
	if a.Sequence != b.Sequence {
		return a.Sequence^seniorBit > b.Sequence^seniorBit
	}
	if a.Node != b.Node {
		return a.Node > b.Node
	}
	return a.Incarnation > b.Incarnation
}

// allPartitions lists the partitions, or those that this node has sent anything to
// where it is not told.
func (c *Client) allPartitions() []object.PartitionID {
	if c.cfg.Partitions != nil {
		return c.cfg.Partitions()
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Collect(maps.Keys(c.lanes))
}

// What a node says of a transaction that it is asked for.
const (
	knowsNothing byte = iota
	knowsUndecided
	knowsSession
)

// knows says what this node has to do with a transaction still.
func (c *Client) knows(id object.TransactionID) byte {
	if id.Node != c.node || id.Incarnation != c.cfg.Incarnation {
		return knowsNothing
	}
	if _, found := c.undecided.Load(id.Sequence); found {
		return knowsUndecided
	}
	c.sessions.mu.Lock()
	defer c.sessions.mu.Unlock()
	if _, found := c.sessions.locked[id.Sequence]; found {
		return knowsSession
	}
	return knowsNothing
}

func (c *Client) handleKnows(_ context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	in := parser{b: req}
	answers := make([]byte, 0, 64)
	for range in.count() {
		answers = append(answers, c.knows(in.transaction()))
	}
	return answers, in.err()
}

var errShort = errors.New("an answer is too short")

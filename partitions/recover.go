package partitions

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/attempt"
	"github.com/ssmr/ssmr/partitions/state"
)

const (
	// maxConcurrentRecoveries limits the transactions that a node recovers concurrently.
	recoveriesAtOnce = 64
	// maxRecoveryInterval caps the backoff between attempts to recover one transaction.
	recoverAgainMost = time.Minute
	// coordinatorStatusTimeout limits the RPC that asks a node whether a transaction is still active.
	knowsTimeout = time.Second
	// forgetCommittedAfter is how long a committed transaction is remembered if its coordinator is unreachable. By
	// then the coordinator has stopped asking about it, because it asks for at most resolveTimeout.
	forgottenBy = 3 * resolveMost
)

// txnObservation is a leader's record of a pending transaction, used to schedule recovery. Its times come from the
// leader's clock.
type sighting struct {
	since   time.Time // when the transaction was first seen in this state
	state   command.TransactionState
	next    time.Time     // time of the next check
	pause   time.Duration // interval between checks
	silent  time.Time     // when the coordinator's node stopped responding; zero if it responds
	current bool          // seen in the current scan
}

// overdueTxn is a transaction that has been pending for so long that the leader must check on it.
type suspect struct {
	r    *replica
	s    *sighting
	info state.TransactionInfo
}

// recoverLoop periodically checks for overdue transactions in the partitions that this node leads, and recovers
// them. It runs until Close.
func (c *Client) recoverLoop() {
	every := c.service.cfg.lookEvery()
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	slots := make(chan struct{}, recoveriesAtOnce)
	for {
		select {
		case <-ticker.C:
		case <-c.closing:
			return
		}
		suspects := c.service.suspects()
		if len(suspects) == 0 {
			continue
		}
		asked := c.service.cfg.Clock.Now()
		known, silent := c.askNodes(suspects)
		for i := range suspects {
			c.lookAfter(&suspects[i], asked, known[suspects[i].info.ID], silent[suspects[i].info.ID.Node], slots)
		}
	}
}

// recoveryCheckInterval returns how often a leader scans for overdue transactions and polls the nodes of sessions
// that hold locks. RecoverAfter is longer than an election. A node that is unreachable for that long has lost its
// leaderships and its clients, so its locks should not block others.
func (c *Config) lookEvery() time.Duration { return max(c.RecoverAfter/4, 10*time.Millisecond) }

// overdueTxns updates the observations of all partitions that this node leads, and returns the transactions that
// are due for a check.
func (s *Service) suspects() []suspect {
	s.mu.RLock()
	list := make([]*replica, 0, len(s.replicas))
	for _, r := range s.replicas {
		list = append(list, r)
	}
	s.mu.RUnlock()
	var due []suspect
	for _, r := range list {
		due = r.suspects(due, s.cfg.Clock.Now())
	}
	return due
}

func (r *replica) suspects(due []suspect, now time.Time) []suspect {
	r.sightingsMu.Lock()
	defer r.sightingsMu.Unlock()
	if !r.group.IsLeader() {
		clear(r.sightings)
		return due
	}
	infos := append(r.machine.Transactions(), r.sessions()...)
	if len(infos) == 0 && len(r.sightings) == 0 {
		return due
	}
	for i := range infos {
		t := &infos[i]
		seen := r.sightings[t.ID]
		if seen == nil || seen.state != t.State {
			seen = &sighting{since: now, state: t.State, pause: r.cfg.RecoverAfter}
			if t.State == command.TransactionLocking {
				seen.pause = r.cfg.lookEvery()
			}
			seen.next = now.Add(seen.pause)
			r.sightings[t.ID] = seen
		}
		seen.current = true
		if now.Before(seen.next) || t.State == command.TransactionUnknown {
			continue
		}
		seen.next = now.Add(seen.pause)
		if t.State != command.TransactionLocking {
			seen.pause = min(2*seen.pause, max(recoverAgainMost, r.cfg.RecoverAfter))
		}
		due = append(due, suspect{r, seen, *t})
	}
	for id, seen := range r.sightings {
		if !seen.current {
			delete(r.sightings, id)
		}
		seen.current = false
	}
	return due
}

// age returns how long this leader has seen the transaction in its current state. It is negative if the leader has
// not seen the transaction.
func (r *replica) age(id object.TransactionID, now time.Time) time.Duration {
	r.sightingsMu.Lock()
	defer r.sightingsMu.Unlock()
	if seen := r.sightings[id]; seen != nil {
		return now.Sub(seen.since)
	}
	return -1
}

// queryCoordinators asks the node of each transaction whether the transaction is still active. silent marks the
// nodes that did not respond.
func (c *Client) askNodes(suspects []suspect) (known map[object.TransactionID]byte, silent map[object.NodeID]bool) {
	lists := make(map[object.NodeID][]object.TransactionID)
	for i := range suspects {
		id := suspects[i].info.ID
		lists[id.Node] = append(lists[id.Node], id)
	}
	known, silent = make(map[object.TransactionID]byte), make(map[object.NodeID]bool)
	var mu sync.Mutex
	var asking sync.WaitGroup
	for node, list := range lists {
		asking.Go(func() {
			answers, err := c.askNode(node, list)
			mu.Lock()
			defer mu.Unlock()
			if silent[node] = err != nil; err != nil {
				return
			}
			for i, id := range list {
				known[id] = answers[i]
			}
		})
	}
	asking.Wait()
	return known, silent
}

func (c *Client) askNode(node object.NodeID, list []object.TransactionID) ([]byte, error) {
	if node == c.node {
		answers := make([]byte, len(list))
		for i, id := range list {
			answers[i] = c.knows(id)
		}
		return answers, nil
	}
	ctx, cancel := context.WithTimeout(c.closingContext, knowsTimeout)
	defer cancel()
	req := binary.AppendUvarint(nil, uint64(len(list)))
	for _, id := range list {
		req = appendTransaction(req, id)
	}
	answers, err := c.call(ctx, node, methodKnows, req)
	if err == nil && len(answers) != len(list) {
		err = errShort
	}
	return answers, err
}

// handleOverdue recovers an overdue transaction or releases its locks, if its node has abandoned it. knows is the
// node's response to the query sent at asked. silent means that the node did not respond.
func (c *Client) lookAfter(t *suspect, asked time.Time, knows byte, silent bool, slots chan struct{}) {
	now := c.service.cfg.Clock.Now()
	s := t.s
	t.r.sightingsMu.Lock()
	if !silent {
		s.silent = time.Time{}
	} else if s.silent.IsZero() {
		s.silent = asked
	}
	since, quiet := s.since, s.silent
	if knows != knowsNothing && s.state != command.TransactionLocking {
		s.pause = t.r.cfg.RecoverAfter // no backoff while the coordinator is active
	}
	t.r.sightingsMu.Unlock()
	if knows != knowsNothing {
		return // the coordinator will commit or abort it
	}
	switch t.info.State {
	case command.TransactionLocking:
		if silent && now.Sub(quiet) < t.r.cfg.RecoverAfter {
			return
		}
		if t.r.abandon(t.info.ID) {
			c.counters.sessionsEnded.Add(1)
			c.cfg.Logger.Info("released locks of an orphaned session", "partition", t.r.id, "transaction", t.info.ID)
		}
	case command.TransactionPreparing, command.TransactionPrepared:
		c.recover(t, attempt.Recover(t.info.Participants), !silent, slots)
	case command.TransactionAborted: // it still holds some locks
		c.concluder(t.r.id).add(concluding{id: t.info.ID})
	case command.TransactionCommitted:
		c.recover(t, attempt.Finish(t.info.Participants), !silent || now.Sub(since) > forgottenBy, slots)
	}
}

// recover decides a transaction in place of its coordinator. forget means that the coordinator will not ask about
// the transaction again, so the participants may forget it.
func (c *Client) recover(t *suspect, a *attempt.Attempt, forget bool, slots chan struct{}) {
	if len(t.info.Participants) == 0 {
		return
	}
	select {
	case slots <- struct{}{}:
	default:
		return // retry at the next check
	}
	x := &transaction{
		c: c, id: t.info.ID, participants: t.info.Participants, ctx: c.closingContext,
		forget: func() bool { return forget },
	}
	finishing := t.info.State == command.TransactionCommitted
	if !c.startBackground(func() {
		defer func() { <-slots }()
		x.begin(a)
		select {
		case <-x.decided:
		case <-x.stuck:
		case <-c.closing:
		}
		x.mu.Lock()
		decision := x.attempt.Decision()
		x.mu.Unlock()
		if decision == attempt.Undecided || finishing {
			return
		}
		c.counters.recovered.Add(1)
		c.cfg.Logger.Info("recovered transaction", "partition", t.r.id, "transaction", x.id, "outcome", decision.String())
	}) {
		<-slots
	}
}

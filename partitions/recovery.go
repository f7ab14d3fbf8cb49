package partitions

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/partitions/twophase"
)

const (
	// maxConcurrentRecoveries limits the transactions that a node recovers concurrently.
	maxConcurrentRecoveries = 64
	// maxRecoveryInterval caps the backoff between attempts to recover one transaction.
	maxRecoveryInterval = time.Minute
	// coordinatorStatusTimeout limits the RPC that asks a node whether a transaction is still active.
	coordinatorStatusTimeout = time.Second
	// forgetCommittedAfter is how long a committed transaction is remembered if its coordinator is unreachable. By
	// then the coordinator has stopped asking about it, because it asks for at most resolveTimeout.
	forgetCommittedAfter = 3 * resolveTimeout
)

// txnRecoverySchedule is a leader's record of a pending transaction, used to schedule recovery. Its times come from the
// leader's clock.
type txnRecoverySchedule struct {
	since            time.Time // when the transaction was first seen in this state
	state            command.TransactionState
	next             time.Time           // time of the next check
	delay            backoff.Exponential // intervals between checks
	unreachableSince time.Time           // when the coordinator's node stopped responding; zero if it responds
	current          bool                // seen in the current scan
}

// scheduleCheck sets the time of the next check. The interval is constant while the transaction only holds row locks
// for its session. In all other states it backs off exponentially.
func (o *txnRecoverySchedule) scheduleCheck(now time.Time, cfg *Config) {
	if o.state == command.TransactionLocking {
		o.next = now.Add(cfg.recoveryCheckInterval())
	} else {
		o.next = now.Add(o.delay.Next(cfg.RecoverAfter, max(maxRecoveryInterval, cfg.RecoverAfter)))
	}
}

// overdueTxn is a transaction that has been pending for so long that the leader must check on it.
type overdueTxn struct {
	r    *replica
	s    *txnRecoverySchedule
	info state.TransactionInfo
}

// recoverLoop periodically checks for overdue transactions in the partitions that this node leads, and recovers
// them. It runs until Close.
func (c *Client) recoverLoop() {
	every := c.service.cfg.recoveryCheckInterval()
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	slots := make(chan struct{}, maxConcurrentRecoveries)
	for {
		select {
		case <-ticker.C:
		case <-c.closing:
			return
		}
		suspects := c.service.overdueTxns()
		if len(suspects) == 0 {
			continue
		}
		asked := c.service.cfg.Clock.Now()
		known, silent := c.queryCoordinators(suspects)
		for i := range suspects {
			c.handleOverdue(&suspects[i], asked, known[suspects[i].info.ID], silent[suspects[i].info.ID.Node], slots)
		}
	}
}

// recoveryCheckInterval returns how often a leader scans for overdue transactions and polls the nodes of sessions
// that hold locks.
//
// The leader releases a session's locks if its node is unreachable for RecoverAfter. That is longer than an
// election, so such a node has lost its leaderships and its clients, and its locks should not block others.
func (c *Config) recoveryCheckInterval() time.Duration {
	return max(c.RecoverAfter/4, 10*time.Millisecond)
}

// overdueTxns updates the observations of all partitions that this node leads, and returns the transactions that
// are due for a check.
func (s *Service) overdueTxns() []overdueTxn {
	s.mu.RLock()
	list := slices.Collect(maps.Values(s.replicas))
	s.mu.RUnlock()
	var due []overdueTxn
	for _, r := range list {
		due = r.overdueTxns(due, s.cfg.Clock.Now())
	}
	return due
}

func (r *replica) overdueTxns(due []overdueTxn, now time.Time) []overdueTxn {
	r.observationsMu.Lock()
	defer r.observationsMu.Unlock()
	if !r.group.IsLeader() {
		clear(r.observations)
		return due
	}
	infos := append(r.machine.Transactions(), r.lockingTransactions()...)
	if len(infos) == 0 && len(r.observations) == 0 {
		return due
	}
	for i := range infos {
		t := &infos[i]
		seen := r.observations[t.ID]
		if seen == nil || seen.state != t.State {
			seen = &txnRecoverySchedule{since: now, state: t.State}
			seen.scheduleCheck(now, r.cfg)
			seen.delay.Reset() // the first two intervals are equal
			r.observations[t.ID] = seen
		}
		seen.current = true
		if now.Before(seen.next) || t.State == command.TransactionUnknown {
			continue
		}
		seen.scheduleCheck(now, r.cfg)
		due = append(due, overdueTxn{r, seen, *t})
	}
	for id, seen := range r.observations {
		if !seen.current {
			delete(r.observations, id)
		}
		seen.current = false
	}
	return due
}

// age returns how long this leader has seen the transaction in its current state. It is negative if the leader has
// not seen the transaction.
func (r *replica) age(id object.TransactionID, now time.Time) time.Duration {
	r.observationsMu.Lock()
	defer r.observationsMu.Unlock()
	if seen := r.observations[id]; seen != nil {
		return now.Sub(seen.since)
	}
	return -1
}

// queryCoordinators asks the node of each transaction whether the transaction is still active. silent marks the
// nodes that did not respond.
func (c *Client) queryCoordinators(suspects []overdueTxn) (known map[object.TransactionID]byte, silent map[object.NodeID]bool) {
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
			answers, err := c.queryCoordinator(c.closingContext, node, list)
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

func (c *Client) queryCoordinator(ctx context.Context, node object.NodeID, list []object.TransactionID) ([]byte, error) {
	if node == c.node {
		answers := make([]byte, len(list))
		for i, id := range list {
			answers[i] = c.coordinatorStatus(id)
		}
		return answers, nil
	}
	ctx, cancel := context.WithTimeout(ctx, coordinatorStatusTimeout+2*c.RoundTrip())
	defer cancel()
	req := binary.AppendUvarint(nil, uint64(len(list)))
	for _, id := range list {
		req = appendTransaction(req, id)
	}
	answers, err := c.call(ctx, node, methodCoordinatorStatus, req)
	if err == nil && len(answers) != len(list) {
		err = errShortResponse
	}
	return answers, err
}

// handleOverdue recovers an overdue transaction or releases its locks, if its node has abandoned it. The caller has
// already queried that node, and passes the time of the query as asked and the response as knows. It sets silent if
// the node did not respond.
func (c *Client) handleOverdue(t *overdueTxn, asked time.Time, knows byte, silent bool, slots chan struct{}) {
	now := c.service.cfg.Clock.Now()
	s := t.s
	t.r.observationsMu.Lock()
	if !silent {
		s.unreachableSince = time.Time{}
	} else if s.unreachableSince.IsZero() {
		s.unreachableSince = asked
	}
	since, quiet := s.since, s.unreachableSince
	if knows != coordinatorUnaware && s.state != command.TransactionLocking {
		s.delay.Reset() // no backoff while the coordinator is active
	}
	t.r.observationsMu.Unlock()
	if knows != coordinatorUnaware {
		return // the coordinator will commit or abort it
	}
	switch t.info.State {
	case command.TransactionLocking:
		if silent && now.Sub(quiet) < t.r.cfg.RecoverAfter {
			return
		}
		release := t.r.releaseOrphanedLocks
		if silent {
			release = t.r.revokeLocks
		}
		if release(t.info.ID) {
			c.counters.sessionsEnded.Add(1)
			c.cfg.Logger.Info("released locks of an orphaned session", "partition", t.r.id, "transaction", t.info.ID)
		}
	case command.TransactionPreparing, command.TransactionPrepared:
		c.recover(t, twophase.Recover(t.info.Participants), !silent, slots)
	case command.TransactionAborted: // it still holds some locks
		c.finalizer(t.r.id).add(finalizeRequest{id: t.info.ID})
	case command.TransactionCommitted:
		c.recover(t, twophase.Finish(t.info.Participants), !silent || now.Sub(since) > forgetCommittedAfter, slots)
	}
}

// recover decides a transaction in place of its coordinator. forget means that the coordinator will not ask about
// the transaction again, so the participants may forget it.
func (c *Client) recover(t *overdueTxn, a *twophase.Attempt, forget bool, slots chan struct{}) {
	if len(t.info.Participants) == 0 {
		return
	}
	select {
	case slots <- struct{}{}:
	default:
		return // retry at the next check
	}
	x := &txnCoordinator{
		c: c, id: t.info.ID, participants: t.info.Participants, ctx: c.closingContext, timestamp: t.info.Timestamp,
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
		if decision == twophase.Undecided || finishing {
			return
		}
		c.counters.recovered.Add(1)
		c.cfg.Logger.Info("recovered transaction", "partition", t.r.id, "transaction", x.id, "outcome", decision.String())
	}) {
		<-slots
	}
}

package service

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state"
)

const (
	// maxRecoveryInterval caps the backoff between attempts to recover one transaction.
	maxRecoveryInterval = time.Minute
	// coordinatorStatusTimeout limits the RPC that asks a node whether a transaction is still active.
	coordinatorStatusTimeout = time.Second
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
		o.next = now.Add(cfg.recoveryCheckInterval() * 3 / 4) // the next scan, even if this one was a little late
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

// RecoverOrphans watches the transactions in the partitions that this node leads, until ctx ends. It releases the row locks of
// sessions that are gone. It passes the two-phase commits that have lost their coordinator to decide, which must not block, and
// repeats that for as long as the partition has them.
func (s *Service) RecoverOrphans(ctx context.Context, decide func(rpc.Orphan)) {
	ticker := time.NewTicker(s.cfg.recoveryCheckInterval())
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		suspects := s.overdueTxns()
		if len(suspects) == 0 {
			continue
		}
		asked, sent := s.cfg.Clock.Now(), time.Now()
		known, silent := s.queryCoordinators(ctx, suspects)
		for _, t := range suspects {
			if known[t.info.ID] == rpc.CoordinatorSessionOpen {
				t.r.locks.ConfirmLeases(t.info.ID, sent)
			}
			s.handleOverdue(&t, asked, known[t.info.ID], silent[t.info.ID.Node], decide)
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
	list := s.localReplicas()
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
		// The observations only schedule the checks. A new leader finds the same transactions in its replica.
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
func (s *Service) queryCoordinators(ctx context.Context, suspects []overdueTxn) (known map[object.TransactionID]byte, silent map[object.NodeID]bool) {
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
			answers, err := s.queryCoordinator(ctx, node, list)
			mu.Lock()
			defer mu.Unlock()
			silent[node] = err != nil
			if err != nil {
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

func (s *Service) queryCoordinator(ctx context.Context, node object.NodeID, list []object.TransactionID) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, coordinatorStatusTimeout+2*s.roundTrip())
	defer cancel()
	return s.peer(node).CoordinatorStatus(ctx, list)
}

// handleOverdue recovers an overdue transaction or releases its locks, if its node has abandoned it. The caller has
// already queried that node, and passes the time of the query as asked and the response as knows. It sets silent if
// the node did not respond.
func (s *Service) handleOverdue(t *overdueTxn, asked time.Time, knows byte, silent bool, decide func(rpc.Orphan)) {
	now := s.cfg.Clock.Now()
	seen := t.s
	t.r.observationsMu.Lock()
	if !silent {
		seen.unreachableSince = time.Time{}
	} else if seen.unreachableSince.IsZero() {
		seen.unreachableSince = asked
	}
	since, quiet := seen.since, seen.unreachableSince
	if knows != rpc.CoordinatorUnaware && seen.state != command.TransactionLocking {
		seen.delay.Reset() // no backoff while the coordinator is active
	}
	t.r.observationsMu.Unlock()
	if knows != rpc.CoordinatorUnaware {
		return // the coordinator will commit or abort it
	}
	if t.info.State == command.TransactionLocking {
		if silent && now.Sub(quiet) < t.r.cfg.RecoverAfter {
			return
		}
		// A silent node may still believe in its locks. They are therefore revoked, which also keeps it from reclaiming
		// them.
		release := t.r.releaseOrphanedLocks
		if silent {
			release = t.r.revokeLocks
		}
		if release(t.info.ID) {
			s.orphans.Add(1)
			s.cfg.Logger.Info("released locks of an orphaned session", "partition", t.r.id, "transaction", t.info.ID)
		}
		return
	}
	// Deciding is safe even if a silent coordinator is alive, but forgetting is not. That coordinator may still ask
	// for a lost vote, would take a forgotten commit for an abort, and would execute the transaction again.
	longCommitted := t.info.State == command.TransactionCommitted && now.Sub(since) > rpc.ForgetCommittedAfter
	decide(rpc.Orphan{
		ID: t.info.ID, Partition: t.r.id, State: t.info.State, Participants: t.info.Participants, Timestamp: t.info.Timestamp,
		MayForget: !silent || longCommitted,
	})
}

package locks

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/lib/elapsed"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/tablelocks"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// A node grants table locks from its own memory, which is right only while it receives all claims. A lease makes a missed claim
// harmless. The voters of the oracle's Raft group are its grantors, because a schema change needs them anyway.
//
//  1. Every node renews its lease with a majority of the grantors. If the lease lapses, the transactions that have taken table
//     locks on that node cannot commit.
//  2. A claim may ignore a node only after a majority of the grantors has received the claim, and has not renewed that node's
//     lease for tablelocks.SilenceLimit. The two majorities overlap, so the lease has lapsed.
//  3. A node without a lease copies the grantors' claims before it gets a new one. By the same overlap, it learns of every claim
//     that has ignored it.
//  4. If there was such a claim, the transactions that have begun since the lapse cannot commit either. A commit on a node without
//     a lease therefore asks the grantors first.
//
// A transaction that begins and ends while its node cannot reach the grantors may commit, unless it has run LOCK TABLE. It can use
// only the partitions on its side of a netsplit, which no claim from the grantors' side can lock.
const leaseRenewInterval = time.Second

// leaseRequest is the request of rpc.MethodLockLease.
type leaseRequest struct {
	// Renew names the caller if it renews its lease.
	Renew       object.NodeID `json:"renew,omitempty"`
	WantsClaims bool          `json:"claims,omitempty"`
	// Silent lists the nodes that have missed a claim.
	Silent []object.NodeID `json:"silent,omitempty"`
}

// leaseResponse is a grantor's answer.
type leaseResponse struct {
	// Voters are those of the oracle's Raft group. After a recovery, the cluster record still lists the lost replicas.
	Voters  []object.NodeID    `json:"voters"`
	Granted bool               `json:"granted,omitempty"`
	Claims  []tablelocks.Claim `json:"claims,omitempty"`
	// Mark changes whenever the grantor lets a claim ignore the caller, and when the grantor restarts and so forgets that.
	Mark int64 `json:"mark,omitempty"`
	// Leased lists those of the silent nodes that may still rely on this grantor.
	Leased []object.NodeID `json:"leased,omitempty"`
}

// grantor records the renewals that this node has granted.
type grantor struct {
	started time.Time // an earlier process may have granted any lease until then
	mu      sync.Mutex
	renewed map[object.NodeID]time.Time
	ignored map[object.NodeID]int64 // how often a claim was allowed to ignore each node
}

func (s *Service) serveLease(_ context.Context, req leaseRequest) (a leaseResponse, _ error) {
	if g := s.cfg.Host.RaftGroup(object.OracleRaftGroup); g != nil {
		for _, r := range g.Members() {
			if r.Voter {
				a.Voters = append(a.Voters, r.Node)
			}
		}
	}
	// One mutex orders renewals and questions about silent nodes. Either the claim finds the node leased, or the renewal finds a
	// new mark.
	s.grantor.mu.Lock()
	// No claim reaches a node that accepts no connections. With a lease, it would block all claims until it was repaired.
	if a.Granted = req.Renew != "" && s.cfg.Answers(req.Renew); a.Granted {
		s.grantor.renewed[req.Renew] = time.Now()
	}
	// The caller compares marks. A flag would have to be cleared by a later renewal, and a delayed one could clear it too early.
	a.Mark = s.grantor.started.UnixNano() + s.grantor.ignored[req.Renew]
	for _, node := range req.Silent {
		// Renewals are not stored. After a restart, this grantor assumes that it has renewed every lease just before it crashed.
		if min(time.Since(s.grantor.started), time.Since(s.grantor.renewed[node])) < tablelocks.SilenceLimit {
			a.Leased = append(a.Leased, node)
		} else {
			s.grantor.ignored[node]++
		}
	}
	s.grantor.mu.Unlock()
	// The claims are read after the renewal is recorded. A claim that arrives later therefore finds the node leased.
	if req.WantsClaims {
		a.Claims = s.tables.Claims()
	}
	return a, nil
}

// askGrantors sends req to the grantors that are not in except. It returns as soon as a majority has given answers that count, or
// when no more can arrive. counts is called concurrently for each answer, even after askGrantors has returned.
func (s *Service) askGrantors(ctx context.Context, req leaseRequest, except []object.NodeID, counts func(object.NodeID, leaseResponse) bool) (answers []leaseResponse, majority bool) {
	type reply struct {
		from object.NodeID
		leaseResponse
		counts bool
		err    error
	}
	group := s.cfg.Peers.Members.Record().RaftGroup(object.OracleRaftGroup)
	if group == nil {
		return nil, false
	}
	nodes := slices.DeleteFunc(group.Nodes(), func(n object.NodeID) bool { return slices.Contains(except, n) })
	replies := make(chan reply, len(nodes))
	for _, node := range nodes {
		go func() { // not canceled by a majority, because a late renewal may be part of the next one
			ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout+2*s.cfg.Peers.Transport.RoundTrip(node))
			defer cancel()
			a, err := rpc.Call[leaseResponse](ctx, s.cfg.Peers, node, rpc.MethodLockLease, req)
			replies <- reply{node, a, err == nil && counts(node, a), err}
		}()
	}
	counted := make(map[object.NodeID]bool)
	// Each answer is judged by its sender's list of voters, because this node's cluster record may be outdated.
	hasMajority := func(a leaseResponse) bool {
		missing := slices.DeleteFunc(slices.Clone(a.Voters), func(n object.NodeID) bool { return counted[n] })
		return 2*len(missing) < len(a.Voters)
	}
	for range nodes {
		if r := <-replies; r.err == nil {
			answers, counted[r.from] = append(answers, r.leaseResponse), r.counts
		}
		if slices.ContainsFunc(answers, hasMajority) {
			return answers, true
		}
	}
	return answers, false
}

// mayHoldLocks returns those nodes that have missed a claim and whose transactions can still commit. The other nodes have it.
func (s *Service) mayHoldLocks(ctx context.Context, silent []object.NodeID) []object.NodeID {
	if len(silent) == 0 || !s.usesLeases() {
		return nil
	}
	// A grantor that has missed the claim is not asked, because a node that renews with it would not learn of the claim. Without
	// a majority, every silent node may still have a lease.
	answers, majority := s.askGrantors(ctx, leaseRequest{Silent: silent}, silent, func(object.NodeID, leaseResponse) bool { return true })
	return slices.DeleteFunc(silent, func(node object.NodeID) bool {
		return majority && !slices.ContainsFunc(answers, func(a leaseResponse) bool { return slices.Contains(a.Leased, node) })
	})
}

func (s *Service) usesLeases() bool {
	record := s.cfg.Peers.Members.Record()
	return len(record.Nodes) > 1 && record.Has(format.LockLeases)
}

// lease is this node's own lease.
type lease struct {
	renewing sleeplock.Mutex

	mu        sync.Mutex // guards the fields below
	until     time.Time  // zero without a lease
	lapses    uint64
	attempted time.Time // when the latest finished renewal was sent; it changes only under renewing
	// marks has the latest leaseResponse.Mark of each grantor from before the lease lapsed.
	marks map[object.NodeID]int64
}

// state notices a lapse. needsRenewal is true if the node has not even tried to renew, as after a pause of the process.
func (l *lease) state() (lapses uint64, held, needsRenewal bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	// Every reader checks the clock itself. After a pause of the process, a commit may run before the goroutine that renews the
	// lease.
	l.expire(now)
	return l.lapses, !l.until.IsZero(), elapsed.Reached(now, l.attempted.Add(tablelocks.NodeLease))
}

func (l *lease) expire(now time.Time) {
	if !l.until.IsZero() && elapsed.Reached(now, l.until) {
		l.until = time.Time{}
		l.lapses++
	}
}

// noteMark reports whether a grantor may have let a claim ignore this node since its lease lapsed. lapses and held are the state
// of the lease when the request was sent.
func (l *lease) noteMark(grantor object.NodeID, mark int64, lapses uint64, held bool) (ignored bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire(time.Now())
	// No claim ignores a node that has a lease. A new process copies the claims before its first lock.
	if l.lapses == lapses && (held || lapses == 0) {
		l.marks[grantor] = mark
	}
	return l.marks[grantor] != mark
}

// RenewLease keeps this node's lease until ctx ends. ServeTables must have been called.
func (s *Service) RenewLease(ctx context.Context) {
	for {
		s.lease.renewing.Lock()
		s.renew(ctx)
		s.lease.renewing.Unlock()
		if !backoff.Sleep(ctx, leaseRenewInterval) {
			return
		}
	}
}

// renew makes one attempt. The caller holds renewing.
func (s *Service) renew(ctx context.Context) {
	// The lease counts from before the request, and the grantors count from its arrival. However late the answers are, the lease
	// ends before they let a claim ignore this node.
	l, sent := &s.lease, time.Now()
	before, held, _ := l.state()
	var answers []leaseResponse
	var granted bool
	var ignored atomic.Bool
	if s.usesLeases() {
		req := leaseRequest{Renew: s.cfg.Peers.Self(), WantsClaims: !held}
		answers, granted = s.askGrantors(ctx, req, nil, func(grantor object.NodeID, a leaseResponse) bool {
			if l.noteMark(grantor, a.Mark, before, held) {
				ignored.Store(true)
			}
			return a.Granted
		})
	}
	// The claims are copied before the lease is set. Otherwise a transaction could take a conflicting lock under a valid lease,
	// and its commit would not ask the grantors.
	for _, a := range answers {
		s.tables.CopyClaims(a.Claims)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.attempted = sent
	if !s.usesLeases() {
		l.until = time.Time{}
	}
	// After a lapse during the call, the claims are missing.
	l.expire(time.Now())
	if granted && l.lapses == before {
		l.until = sent.Add(tablelocks.NodeLease)
	}
	// The number changes after the claims are copied, so a lock under the new number has been checked against them.
	if ignored.Load() {
		l.lapses++
	}
}

// LeaseNumber implements tablelocks.Lease.
func (s *Service) LeaseNumber() uint64 {
	number, _, needsRenewal := s.lease.state()
	// After a pause, the node may have missed claims. It tries to renew first, so that the caller's lock is checked against them
	// and gets a number that the renewal does not invalidate.
	if needsRenewal && s.serving.Load() {
		s.lease.renewing.Lock()
		defer s.lease.renewing.Unlock()
		if _, _, still := s.lease.state(); still {
			s.renew(context.Background())
		}
		number, _, _ = s.lease.state()
	}
	return number
}

// IsCurrentLease implements tablelocks.Lease.
func (s *Service) IsCurrentLease(number uint64) bool {
	current, _, _ := s.lease.state()
	return current == number
}

// RestoreLease implements tablelocks.Lease.
func (s *Service) RestoreLease(ctx context.Context) bool {
	isLapsed := func() bool {
		lapses, held, _ := s.lease.state()
		return lapses > 0 && !held && s.usesLeases()
	}
	if !isLapsed() {
		return true
	}
	// Concurrent commits share one attempt, or each would wait for the timeouts of the others.
	called := time.Now()
	s.lease.renewing.Lock()
	defer s.lease.renewing.Unlock()
	if isLapsed() && s.lease.attempted.Before(called) {
		s.renew(ctx)
	}
	return !isLapsed()
}

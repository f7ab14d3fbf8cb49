package advisory

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
)

const (
	// maxRequestWait is the longest time that the leader blocks on one lock request. A waiting session must repeat
	// its request within waitLease to keep its place in the queue.
	maxRequestWait = time.Second
	waitLease      = 4 * time.Second
	// collectTimeout is how long a new leader waits for a node's report.
	collectTimeout = time.Second
	// sweepInterval is the minimum time between two scans for expired sessions and waits.
	sweepInterval = 100 * time.Millisecond
	// manyWaits limits how many sessions run deadlock detection, which queries all nodes. If there are at most this
	// many waits, a session runs it each time its lock request times out. If there are more, only a random sample of
	// the sessions runs it.
	manyWaits = 64
)

// leader serves the advisory lock requests of all sessions while this node leads the oracle's Raft group.
type leader struct {
	cfg        Config
	collecting chan struct{} // semaphore; held while reports are collected from the nodes

	mu       sync.Mutex // guards the fields below
	sessions sessionSet
	term     uint64    // the Raft term that sessions belongs to
	began    time.Time // when this node started to serve the term
	swept    time.Time
	peers    map[object.NodeID]*peer
}

// peer is the leader's state for one node in the current term.
type peer struct {
	lastContact time.Time
	incarnation uint64
	report      uint64 // sequence number of the node's latest report
	collected   bool   // the node has answered this term's request for a report
}

func newLeader(cfg Config) *leader {
	s := &leader{cfg: cfg, collecting: make(chan struct{}, 1)}
	cfg.Transport.Handle(methodAsk, s.handleAsk)
	cfg.Transport.Handle(methodReport, s.handleReport)
	cfg.Transport.Handle(methodList, s.handleList)
	cfg.Transport.Handle(methodWaits, s.queryHandler(func() any { return s.sessions.waits() }))
	return s
}

// lockIfLeader locks mu if this node is the leader, and returns an error otherwise. It discards any state from an
// earlier term.
func (s *leader) lockIfLeader() error {
	term, leads := s.cfg.Leads()
	if !leads {
		return &transport.NotLeader{}
	}
	s.mu.Lock()
	if term < s.term { // another call has already seen a later term, which the lock table cannot leave
		s.mu.Unlock()
		return &transport.NotLeader{}
	}
	if s.peers == nil || s.term != term {
		s.sessions.begin(term)
		s.term, s.began, s.peers = term, time.Now(), make(map[object.NodeID]*peer)
	}
	return nil
}

// noticeTerm starts a new leader's wait for the leases of unreachable nodes. Otherwise the first request of the term would start
// it, however late that comes.
func (s *leader) noticeTerm() {
	if s.lockIfLeader() == nil {
		s.mu.Unlock()
	}
}

// recordContact notes that a message from node has arrived. It also drops the sessions of nodes that have restarted
// or whose lease has expired. The caller must hold mu.
func (s *leader) recordContact(node object.NodeID, incarnation uint64) *peer {
	now := time.Now()
	p := s.peers[node]
	restarted := p != nil && p.incarnation < incarnation
	if p == nil || restarted {
		p = &peer{incarnation: incarnation}
		s.peers[node] = p
	}
	p.lastContact = now
	if now.Sub(s.swept) >= sweepInterval || restarted {
		s.sweep(now)
	}
	return p
}

// sweep drops the sessions and waits whose lease has expired. The caller must hold mu.
func (s *leader) sweep(now time.Time) {
	s.swept = now
	for _, o := range s.sessions.byID {
		of := s.peers[o.ID.Node]
		switch {
		case of.incarnation != o.ID.Incarnation || now.Sub(of.lastContact) > s.cfg.Lease:
			s.sessions.drop(o)
		case o.wait != nil && now.Sub(o.heard) > waitLease:
			s.sessions.endWait(o)
		}
	}
}

// unreportedNodes returns the nodes whose sessions may hold locks that the leader does not know about yet.
func (s *leader) unreportedNodes() (list []object.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.began) > s.cfg.Lease {
		return nil
	}
	for _, node := range s.cfg.Nodes() {
		if p := s.peers[node]; p == nil || !p.collected {
			list = append(list, node)
		}
	}
	return list
}

// collectReports requests a report from each node that unreportedNodes returns. It returns true if no such node
// remains, so that the leader knows about all locks.
func (s *leader) collectReports(ctx context.Context, term uint64) bool {
	if len(s.unreportedNodes()) == 0 {
		return true
	}
	select {
	case s.collecting <- struct{}{}:
		defer func() { <-s.collecting }()
	case <-ctx.Done():
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, node := range s.unreportedNodes() {
		asking.Go(func() {
			report, err := s.cfg.Transport.Call(ctx, node, methodCollect, strconv.AppendUint(nil, term, 10))
			if err == nil {
				_, err = s.applyReport(node, report, term)
			}
			if err != nil { // back off; the node may be starting, or its lease may expire soon
				backoff.Sleep(ctx, collectTimeout/20)
			}
		})
	}
	asking.Wait()
	return len(s.unreportedNodes()) == 0
}

func (s *leader) handleAsk(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	var q lockRequest
	if err := format.Unmarshal(req, &q); err != nil {
		return nil, fmt.Errorf("could not decode advisory lock request: %w", err)
	}
	if err := s.lockIfLeader(); err != nil {
		return nil, err
	}
	term := s.term
	s.mu.Unlock()
	a := lockResponse{Retry: true}
	if q.Action == actionRelease || q.Action == actionEndSession || s.collectReports(ctx, term) {
		var err error
		if a, err = s.serve(ctx, &q, term); err != nil {
			return nil, err
		}
	}
	a.Term = term
	if err := s.cfg.Confirm(ctx); err != nil {
		return nil, err
	}
	return json.Marshal(&a)
}

// serve handles a lock request. If the request has to wait, serve returns when the lock is granted or the request
// times out.
func (s *leader) serve(ctx context.Context, q *lockRequest, term uint64) (lockResponse, error) {
	waiting, granted, err := s.applyRequest(q, term)
	if err != nil || waiting == nil {
		return lockResponse{Granted: granted}, err
	}
	timer := time.NewTimer(min(q.Timeout, maxRequestWait))
	defer timer.Stop()
	select {
	case <-waiting:
	case <-timer.C:
	case <-ctx.Done():
		return lockResponse{}, ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if id := q.Session.ID; s.sessions.byID[id] != nil && s.sessions.get(id).has(q.Lock) {
		return lockResponse{Granted: true}, nil
	}
	all := s.sessions.waits()
	if n := len(all); n > manyWaits && rand.IntN(n) >= manyWaits {
		return lockResponse{Retry: true}, nil // leave deadlock detection to other waiters this time
	}
	return lockResponse{Waits: all}, nil
}

// applyRequest applies q to the lock table. If the session has to wait, it returns a channel that is closed when the wait ends.
func (s *leader) applyRequest(q *lockRequest, term uint64) (waiting <-chan struct{}, granted bool, err error) {
	if err := s.lockIfLeader(); err != nil {
		return nil, false, err
	}
	defer s.mu.Unlock()
	if s.term != term {
		return nil, false, &transport.NotLeader{} // this node lost the leadership and regained it
	}
	t := &s.sessions
	if s.recordContact(q.Session.ID.Node, q.Session.ID.Incarnation).incarnation != q.Session.ID.Incarnation {
		return nil, false, nil // the request is from before the node restarted
	}
	o := t.get(q.Session.ID)
	if q.Session.LastRequest < o.LastRequest {
		return nil, false, nil // a newer request has overtaken this one
	}
	o.Session = q.Session
	switch {
	case q.Action == actionEndSession:
		t.drop(o)
	case q.Action == actionRelease:
		t.endWait(o)
		for _, lock := range q.Released {
			t.release(o, lock)
		}
	case o.has(q.Lock):
		return nil, true, nil
	default:
		full := s.checkQuota(o.Role)
		switch granted := t.acquire(o, q.Lock, q.Action == actionLock); {
		case granted && full != nil:
			t.release(o, q.Lock)
			return nil, false, full
		case granted:
			return nil, true, nil
		case o.wait != nil:
			return o.wait.Ready(), false, nil
		}
	}
	return nil, false, nil
}

// checkQuota fails if a session of the role may not take another lock. The caller must hold mu.
func (s *leader) checkQuota(role object.RoleID) error {
	switch t := &s.sessions; {
	case t.count >= s.cfg.MaxLocks:
		return pgerror.New(pgerror.OutOfMemory, "out of shared memory").
			WithDetail("At most %d advisory locks can be held in the cluster.", s.cfg.MaxLocks)
	case role != 0 && t.count >= s.cfg.MaxLocks/2 && t.countOf(role) >= s.cfg.MaxLocks/2:
		return pgerror.New(pgerror.OutOfMemory, "out of shared memory").
			WithDetail("A non-superuser role can hold at most %d advisory locks, and all roles together at most %d.", s.cfg.MaxLocks/2, s.cfg.MaxLocks)
	}
	return nil
}

// handleReport handles a node's periodic report of its sessions' locks. The response lists the sessions whose locks
// have been granted to other sessions in the meantime.
func (s *leader) handleReport(_ context.Context, node object.NodeID, req []byte) ([]byte, error) {
	lost, err := s.applyReport(node, req, 0)
	if err != nil {
		return nil, err
	}
	return json.Marshal(lost)
}

// applyReport updates the lock table from a node's report. term is the term in which the leader requested the
// report, or 0 for a periodic report.
func (s *leader) applyReport(node object.NodeID, encoded []byte, term uint64) (lost []object.TransactionID, err error) {
	var r nodeReport
	if err := format.Unmarshal(encoded, &r); err != nil {
		return nil, fmt.Errorf("could not decode advisory lock report: %w", err)
	}
	if err := s.lockIfLeader(); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	p := s.recordContact(node, r.Incarnation)
	if p.incarnation != r.Incarnation {
		return nil, nil
	}
	p.collected = p.collected || term == s.term
	if r.Number <= p.report {
		return nil, nil
	}
	p.report = r.Number
	existing := make(map[object.TransactionID]bool, len(r.Sessions))
	for i := range r.Sessions {
		id := r.Sessions[i].Session.ID
		if existing[id] = true; !s.sessions.reconcile(&r.Sessions[i]) {
			lost = append(lost, id)
		}
	}
	for id, o := range s.sessions.byID {
		if id.Node == node && !existing[id] && id.Sequence <= r.Opened {
			s.sessions.drop(o)
		}
	}
	return lost, nil
}

// handleList lists the locks. A new leader first collects the reports of the nodes that it can reach.
func (s *leader) handleList(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
	if err := s.lockIfLeader(); err != nil {
		return nil, err
	}
	term := s.term
	s.mu.Unlock()
	s.collectReports(ctx, term)
	return s.queryHandler(func() any {
		s.sweep(time.Now()) // no other message may have arrived since the last holder's node failed
		return s.sessions.list()
	})(ctx, from, req)
}

// queryHandler returns an RPC handler for a query to the leader. The handler calls the given function with mu held,
// confirms that this node is still the leader, and responds with the function's result.
func (s *leader) queryHandler(what func() any) func(context.Context, object.NodeID, []byte) ([]byte, error) {
	return func(ctx context.Context, _ object.NodeID, _ []byte) ([]byte, error) {
		if err := s.lockIfLeader(); err != nil {
			return nil, err
		}
		result := what()
		s.mu.Unlock()
		if err := s.cfg.Confirm(ctx); err != nil {
			return nil, err
		}
		return json.Marshal(result)
	}
}

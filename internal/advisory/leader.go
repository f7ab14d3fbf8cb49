package advisory

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

const (
	// waitFor bounds how long the leader keeps a question. Who waits has to ask again within waitLease.
	waitFor   = time.Second
	waitLease = 4 * time.Second
	// recallFor bounds how long a node may take to tell what its sessions hold.
	recallFor = 500 * time.Millisecond
	// sweepEvery is how often it is looked for what has become too old.
	sweepEvery = 100 * time.Millisecond
	// manyWaits is how many may look for deadlocks whenever they have waited in vain. Where more wait, each does
	// it less often: all nodes are asked for that.
	manyWaits = 64
)

// leader answers for the locks of all sessions while its node leads.
type leader struct {
	cfg    Config
	recall chan struct{} // of one place: who asks the nodes what there is

	mu    sync.Mutex // guards what follows
	table table
	term  uint64    // that the table belongs to
	began time.Time // of the term
	swept time.Time
	peers map[object.NodeID]*peer
}

// peer is what the leader has heard of a node in this term.
type peer struct {
	heard       time.Time
	incarnation uint64
	report      uint64 // the number of the last one
	recalled    bool   // it has told what there was when the term began
}

func newLeader(cfg Config) *leader {
	s := &leader{cfg: cfg, recall: make(chan struct{}, 1)}
	cfg.Transport.Handle(methodAsk, s.handleAsk)
	cfg.Transport.Handle(methodReport, s.handleReport)
	cfg.Transport.Handle(methodList, s.tell(func() any { return s.table.list() }))
	cfg.Transport.Handle(methodWaits, s.tell(func() any { return s.table.waits() }))
	return s
}

// lead locks mu if this node leads. What belongs to an earlier term is forgotten.
func (s *leader) lead() error {
	term, leads := s.cfg.Leads()
	if !leads {
		return &cluster.NotLeader{}
	}
	s.mu.Lock()
	if s.peers == nil || s.term != term {
		s.table.clear()
		s.term, s.began, s.peers = term, time.Now(), make(map[object.NodeID]*peer)
	}
	return nil
}

// hear notes that a node is there. One that was started anew has lost its sessions, and so has one that is
// silent for too long. mu is held.
func (s *leader) hear(node object.NodeID, incarnation uint64) *peer {
	now := time.Now()
	p := s.peers[node]
	restarted := p != nil && p.incarnation < incarnation
	if p == nil || restarted {
		p = &peer{incarnation: incarnation}
		s.peers[node] = p
	}
	p.heard = now
	if now.Sub(s.swept) < sweepEvery && !restarted {
		return p
	}
	s.swept = now
	for _, o := range s.table.owners {
		of := s.peers[o.ID.Node]
		switch {
		case of.incarnation != o.ID.Incarnation || now.Sub(of.heard) > s.cfg.Lease:
			s.table.drop(o)
		case o.wait != nil && now.Sub(o.wait.heard) > waitLease:
			s.table.endWait(o)
		}
	}
	return p
}

// missing lists the nodes whose sessions may have locks that the leader does not know of.
func (s *leader) missing() (list []object.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.began) > s.cfg.Lease {
		return nil
	}
	for _, node := range s.cfg.Nodes() {
		if p := s.peers[node]; p == nil || !p.recalled {
			list = append(list, node)
		}
	}
	return list
}

// complete reports whether the leader of a term knows of all locks. If need be it asks the nodes.
func (s *leader) complete(ctx context.Context, term uint64) bool {
	if len(s.missing()) == 0 {
		return true
	}
	select {
	case s.recall <- struct{}{}:
		defer func() { <-s.recall }()
	case <-ctx.Done():
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, recallFor)
	defer cancel()
	var asking sync.WaitGroup
	for _, node := range s.missing() {
		asking.Go(func() {
			report, err := s.cfg.Transport.Call(ctx, node, methodRecall, strconv.AppendUint(nil, term, 10))
			if err == nil {
				_, err = s.learn(node, report, term)
			}
			if err != nil { // it may be about to start, or to be given up
				select {
				case <-time.After(recallFor / 10):
				case <-ctx.Done():
				}
			}
		})
	}
	asking.Wait()
	return len(s.missing()) == 0
}

func (s *leader) handleAsk(ctx context.Context, _ object.NodeID, req []byte) ([]byte, error) {
	var q question
	if err := format.Unmarshal(req, &q); err != nil {
		return nil, fmt.Errorf("question for an advisory lock: %w", err)
	}
	if err := s.lead(); err != nil {
		return nil, err
	}
	term := s.term
	s.mu.Unlock()
	a := answer{Again: true}
	if q.Wish == releases || q.Wish == ends || s.complete(ctx, term) {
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

// serve answers a question. One that waits is answered when the lock is granted, or after some time.
func (s *leader) serve(ctx context.Context, q *question, term uint64) (answer, error) {
	waiting, granted, err := s.take(q, term)
	if err != nil || waiting == nil {
		return answer{Granted: granted}, err
	}
	timer := time.NewTimer(min(q.Patience, waitFor))
	defer timer.Stop()
	select {
	case <-waiting.over:
	case <-timer.C:
	case <-ctx.Done():
		return answer{}, ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if o := s.table.owners[q.Session.ID]; o != nil && o.has(q.Lock) {
		return answer{Granted: true}, nil
	}
	all := s.table.waits()
	if n := len(all); n > manyWaits && rand.IntN(n) >= manyWaits {
		return answer{Again: true}, nil // others look for deadlocks now
	}
	return answer{Waits: all}, nil
}

// take brings a question into the table. One that has to wait is returned.
func (s *leader) take(q *question, term uint64) (waiting *request, granted bool, err error) {
	if err := s.lead(); err != nil {
		return nil, false, err
	}
	defer s.mu.Unlock()
	if s.term != term {
		return nil, false, &cluster.NotLeader{} // it was lost, and won again
	}
	t := &s.table
	if s.hear(q.Session.ID.Node, q.Session.ID.Incarnation).incarnation != q.Session.ID.Incarnation {
		return nil, false, nil // it is of a process that is gone
	}
	o := t.owner(q.Session.ID)
	if q.Session.Last < o.Last {
		return nil, false, nil // it comes late
	}
	o.Session = q.Session
	switch {
	case q.Wish == ends:
		t.drop(o)
	case q.Wish == releases:
		t.endWait(o)
		for _, lock := range q.Released {
			t.release(o, lock)
		}
	case o.has(q.Lock):
		return nil, true, nil
	case !t.blocked(o, q.Lock) && t.count >= s.cfg.Most:
		return nil, false, pgerror.New(pgerror.OutOfMemory, "out of shared memory").
			WithDetail("All sessions together can have %d advisory locks.", s.cfg.Most)
	case !t.blocked(o, q.Lock) && q.Session.Role != 0 && t.count >= s.cfg.Most/2 && t.countOf(q.Session.Role) >= s.cfg.Most/2:
		return nil, false, pgerror.New(pgerror.OutOfMemory, "out of shared memory").
			WithDetail("The sessions of one role can have %d advisory locks, unless it is a superuser, and all sessions together %d.", s.cfg.Most/2, s.cfg.Most)
	case !t.blocked(o, q.Lock):
		t.endWait(o)
		t.grant(o, q.Lock)
		return nil, true, nil
	case q.Wish == waits:
		return t.enqueue(o, q.Lock, time.Now()), false, nil
	}
	return nil, false, nil
}

// handleReport takes in what the sessions of a node hold. The answer names those whose locks others have by
// now.
func (s *leader) handleReport(_ context.Context, node object.NodeID, req []byte) ([]byte, error) {
	lost, err := s.learn(node, req, 0)
	if err != nil {
		return nil, err
	}
	return json.Marshal(lost)
}

// learn takes in a report. In term the leader has asked for it; 0: it has not.
func (s *leader) learn(node object.NodeID, encoded []byte, term uint64) (lost []object.TransactionID, err error) {
	var r report
	if err := format.Unmarshal(encoded, &r); err != nil {
		return nil, fmt.Errorf("report of advisory locks: %w", err)
	}
	if err := s.lead(); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	p := s.hear(node, r.Incarnation)
	if p.incarnation != r.Incarnation {
		return nil, nil
	}
	p.recalled = p.recalled || term == s.term
	if r.Number <= p.report {
		return nil, nil
	}
	p.report = r.Number
	there := make(map[object.TransactionID]bool, len(r.Sessions))
	for i := range r.Sessions {
		id := r.Sessions[i].Session.ID
		if there[id] = true; !s.table.reconcile(&r.Sessions[i]) {
			lost = append(lost, id)
		}
	}
	for id, o := range s.table.owners {
		if id.Node == node && !there[id] && id.Sequence <= r.Opened {
			s.table.drop(o)
		}
	}
	return lost, nil
}

// tell returns a handler that tells what is in the table.
func (s *leader) tell(what func() any) func(context.Context, object.NodeID, []byte) ([]byte, error) {
	return func(ctx context.Context, _ object.NodeID, _ []byte) ([]byte, error) {
		if err := s.lead(); err != nil {
			return nil, err
		}
		told := what()
		s.mu.Unlock()
		if err := s.cfg.Confirm(ctx); err != nil {
			return nil, err
		}
		return json.Marshal(told)
	}
}

package replication

import (
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/transport"
)

// groupHistory is what the clients and the network of an interleaving have observed of one Raft group.
type groupHistory struct {
	t  testing.TB
	id object.RaftGroupID

	mu        sync.Mutex     // guards the fields below
	results   map[int64]bool // of the acknowledged increments
	unknown   int64          // the number of increments without a known outcome
	campaigns map[campaign]bool
	// acknowledged has the last index that each node has confirmed to a leader, and that leader's term.
	acknowledged map[object.NodeID]entryID
}

type campaign struct {
	candidate object.NodeID
	term      uint64
}

func newGroupHistory(t testing.TB, id object.RaftGroupID) *groupHistory {
	return &groupHistory{
		t: t, id: id, results: make(map[int64]bool), campaigns: make(map[campaign]bool), acknowledged: make(map[object.NodeID]entryID),
	}
}

// history returns the history of a message's Raft group.
func (s *interleaving) history(message []byte) *groupHistory {
	id, _, _ := groupOf(message)
	return s.groups[slices.IndexFunc(s.groups, func(h *groupHistory) bool { return h.id == id })]
}

func (h *groupHistory) recordIncrement(result any, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if errors.Is(err, transport.ErrInterrupted) {
		h.unknown++
	}
	if value, ok := result.(int64); ok {
		if h.results[value] {
			h.t.Errorf("two increments returned %d", value)
		}
		h.results[value] = true
	}
}

func (h *groupHistory) checkCounter(x int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if acknowledged := int64(len(h.results)); x < acknowledged || x > acknowledged+h.unknown {
		h.t.Errorf("the counter is %d after %d acknowledged and %d unknown increments", x, acknowledged, h.unknown)
	}
}

func (h *groupHistory) recordCampaign(candidate object.NodeID, message []byte) {
	_, body, _ := groupOf(message)
	term, _, _, _, _ := decodeVote(body)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.campaigns[campaign{candidate, term}] = true
}

func (h *groupHistory) recordAppend(follower object.NodeID, message, answer []byte) {
	_, body, _ := groupOf(message)
	var resp raft.AppendEntriesResponse
	req, reqErr := decodeAppend("", body)
	_, respErr := decodeAppendAnswer("", answer, &resp)
	if reqErr != nil || respErr != nil || !resp.Success {
		return
	}
	last := entryID{index: req.PrevLogEntry + uint64(len(req.Entries)), term: req.Term}
	h.mu.Lock()
	defer h.mu.Unlock()
	if old := h.acknowledged[follower]; last.term > old.term || last.term == old.term && last.index > old.index {
		h.acknowledged[follower] = last
	}
}

// checkReplicas checks what a node has stored. The power may fail at any time, so that must always be right. Waiting for the
// damage to reach a client would take many more runs.
func (p *process) checkReplicas() {
	for i, m := range p.machines() {
		p.s.groups[i].checkLog(p.id, m.RaftGroup)
		p.s.groups[i].checkVote(p.id, m.logs)
	}
}

// checkLog checks that a log continues its snapshot, and has the entries that it has acknowledged in the current term.
func (h *groupHistory) checkLog(node object.NodeID, g *RaftGroup) {
	h.mu.Lock()
	acknowledged := h.acknowledged[node]
	h.mu.Unlock()
	g.logs.mu.Lock()
	first, last, snapshot := g.logs.first, g.logs.last, max(g.logs.covered, g.logs.replaced.after)
	g.logs.mu.Unlock()
	if last != 0 && (first > snapshot+1 || last < snapshot) {
		h.t.Errorf("node %s has entries %d to %d, which do not continue its snapshot at %d", node, first, last, snapshot)
	}
	// The term is read last, because a later leader may delete entries.
	if end := max(last, snapshot); end < acknowledged.index && g.raft.CurrentTerm() == acknowledged.term {
		h.t.Errorf("node %s has acknowledged entry %d in term %d, but its log ends at %d", node, acknowledged.index, acknowledged.term, end)
	}
}

// checkVote checks that a stored vote for another node is one that the node has asked for.
func (h *groupHistory) checkVote(node object.NodeID, log *logStore) {
	term, termErr := log.GetUint64(keyVoteTerm)
	candidate, candidateErr := log.Get(keyVoteCandidate)
	termAfter, afterErr := log.GetUint64(keyVoteTerm)
	if errors.Join(termErr, candidateErr, afterErr) != nil || term != termAfter {
		return // there is no vote yet, it has just changed, or the store is closed
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if c := (campaign{object.NodeID(candidate), term}); c.candidate != node && !h.campaigns[c] {
		h.t.Errorf("node %s has stored a vote for %s in term %d, which was never requested", node, candidate, term)
	}
}

// checkSalvage reconciles a copy of the node's state with the copy of its log that the previous call took. The log may keep only
// entries that can follow the state. The copies never join the cluster, because they have forgotten votes and entries.
func (p *process) checkSalvage() {
	t, r := p.s.t, p.s.replicas[p.id]
	if p.isOff() || r.state.Sync(t.Context()) != nil || p.isOff() {
		return
	}
	oldLog := p.oldLog
	p.oldLog = p.disk.Copy()
	if oldLog == nil {
		return
	}
	state, log := openStores(t, p.disk.Copy(), oldLog)
	defer state.Close()
	defer log.Close()
	if _, err := Reconcile(ReconcileConfig{State: state, Log: log}); errors.Is(err, errMembersLost) {
		return // the copy is older than the first snapshot
	} else if err != nil {
		t.Fatal(err)
	}
	for _, h := range p.s.groups {
		if err := h.checkSalvagedLog(state, log); err != nil {
			t.Fatal(err)
		}
	}
}

func (h *groupHistory) checkSalvagedLog(state, log *storage.Store) error {
	stateSpace, stateErr := state.Space(h.id)
	logSpace, logErr := log.Space(h.id)
	if err := errors.Join(stateErr, logErr); err != nil {
		return err
	}
	applied, term, stateErr := readApplied(stateSpace)
	entries, logErr := openLog(logSpace, Limits{}, nil, nil)
	if err := errors.Join(stateErr, logErr); err != nil {
		return err
	}
	last, found, err := entries.entryID(entries.last)
	if found && last.term < term {
		h.t.Errorf("a salvaged log ends with entry %d of term %d, but the state has applied entry %d of term %d", last.index, last.term, applied, term)
	}
	return err
}

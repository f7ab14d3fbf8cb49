package replication

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// Raft guarantees that every leader has every committed entry, but only if no voter forgets the entries that it has
// acknowledged. If a voter is restored from an old copy and this goes undetected, a leader can be elected that
// lacks committed entries. Raft would then overwrite those entries on the replicas that still have them, or leave
// their state different from the leader's.
//
// A leader therefore asks each member for its newest committed entry before it sends anything else in a term. If
// the leader lacks that entry, it sends nothing to the member, and tells it to stop with a ConflictError.

// ConflictError stops a replica that has a committed entry which the current leader lacks. The replica's data is
// unchanged, and may be the only copy of acknowledged writes.
type ConflictError struct {
	Group  object.RaftGroupID
	Index  uint64 // the replica's newest committed entry
	Leader object.NodeID
}

// Error describes the conflict.
func (e *ConflictError) Error() string {
	return fmt.Sprintf("log entry %d of Raft group %d was committed, but the current leader, node %s, does not have it", e.Index, e.Group, e.Leader)
}

// entryID identifies a log entry. The zero value means that there is no entry.
type entryID struct {
	index, term uint64
	// appended is the time at which the leader appended the entry, in Unix nanoseconds, or zero if it is unknown. It
	// distinguishes two entries with the same index and term. Such entries can exist if voters have lost data and
	// elected a second leader for the same term.
	appended uint64
}

// entryID returns the identity of an entry, and false if the log does not contain the index.
func (s *logStore) entryID(index uint64) (entryID, bool, error) {
	var l raft.Log
	if err := s.GetLog(index, &l); errors.Is(err, raft.ErrLogNotFound) {
		return entryID{}, false, nil
	} else if err != nil {
		return entryID{}, false, err
	}
	id := entryID{index: index, term: l.Term}
	if !l.AppendedAt.IsZero() {
		id.appended = uint64(l.AppendedAt.UnixNano())
	}
	return id, true, nil
}

// contradicts reports whether the log belongs to another history than a state whose last entry has the given index and term.
// Its entries from there on were never committed.
func (s *logStore) contradicts(index, term uint64) (bool, error) {
	if same, found, err := s.entryID(index); found || err != nil {
		return same.term != term, err
	}
	next, found, err := s.entryID(max(index+1, s.first))
	return found && next.term < term, err
}

// keyTerms is a key of Space.Meta. Its value is the term history, which outlives log truncation. The history has one
// record for each earlier term in which entries were applied, oldest first. A record is the last index applied in
// the term (8 bytes), followed by the term (8 bytes).
var keyTerms = []byte("terms")

const (
	termRecordBytes     = 16
	maxTermHistoryBytes = 1024 * termRecordBytes
)

// endTerm adds the term of the last applied entry to the term history.
func (a *applier) endTerm() {
	a.terms = appendU64(a.terms[max(len(a.terms)+termRecordBytes-maxTermHistoryBytes, 0):], a.index, a.term)
	a.batch.SetMeta(keyTerms, a.terms)
}

// newestCommitted returns the newest entry that this replica knows to be committed.
func (g *RaftGroup) newestCommitted() (entryID, error) {
	index, term, err := readApplied(g.space)
	if err != nil || index <= g.committedAtStart.index {
		return g.committedAtStart, err
	}
	// After a state transfer, the log may lack the entry or have an outdated one at its index.
	id, found, err := g.logs.entryID(index)
	if !found || id.term != term {
		id = entryID{index: index, term: term}
	}
	return id, err
}

// contains reports whether this replica's log has, or had before it was truncated, the given entry. It also returns
// true if the entry is older than the term history.
func (g *RaftGroup) contains(id entryID) (bool, error) {
	if id.index == 0 {
		return true, nil
	}
	if own, found, err := g.logs.entryID(id.index); found || err != nil {
		return own.term == id.term && (id.appended == 0 || own.appended == id.appended), err
	}
	// Read the applied index before the term history. If a term ends between the two reads, it then appears in both.
	// In the opposite order it would appear in neither.
	index, term, err := readApplied(g.space)
	if err != nil {
		return false, err
	}
	history, _, err := g.space.Meta(keyTerms)
	if err != nil {
		return false, err
	}
	if len(history)%termRecordBytes != 0 {
		return false, fmt.Errorf("%w: term history of %d bytes", storage.ErrCorrupt, len(history))
	}
	return historyContains(appendU64(history, index, term), len(history) == maxTermHistoryBytes, id), nil
}

// historyContains reports whether an entry lies within its term in a term history, or is older than a truncated history.
func historyContains(history []byte, truncated bool, id entryID) bool {
	var earlier, previous entryID // the ends of the preceding term and of the preceding record, which may be of the same term
	for r := newMessageReader(history); r.Len() > 0; truncated = false {
		end := entryID{index: r.Fixed64(), term: r.Fixed64()}
		if previous.term < end.term {
			earlier = previous
		}
		if end.term == id.term && earlier.index < id.index && id.index <= end.index || truncated && id.term < end.term {
			return true
		}
		previous = end
	}
	return false
}

// historyChecks holds the results of a leader's checks of its members.
type historyChecks struct {
	mu      sync.Mutex // guards results
	results map[MemberID]historyCheck
}

type historyCheck struct {
	term     uint64
	passed   bool           // the leader has the member's committed entries
	conflict *ConflictError // set if it lacks them, and a majority has confirmed that it is still the leader
}

func (h *historyChecks) get(member MemberID) historyCheck {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.results[member]
}

// set stores a result and reports whether it differs from the previous one.
func (h *historyChecks) set(member MemberID, check historyCheck) (changed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.results == nil {
		h.results = make(map[MemberID]historyCheck)
	}
	previous := h.results[member]
	h.results[member] = check
	return previous.term != check.term || previous.passed != check.passed || (previous.conflict == nil) != (check.conflict == nil)
}

// checkHistory returns nil if this replica, the leader of the given term, has all entries that a member has committed.
func (g *RaftGroup) checkHistory(member MemberID, term uint64) error {
	if last := g.histories.get(member); last.term == term && last.passed {
		return nil
	}
	timeout := appendTimeoutFactor * g.host.cfg.Timing.Heartbeat
	answer, err := g.transport.call(raft.ServerID(member), methodCommitted, g.host.cfg.Timing.Heartbeat, startMessage(g.id, 0))
	if err != nil {
		return err
	}
	committed, err := decodeEntryID(answer)
	if err != nil {
		return err
	}
	if has, err := g.contains(committed); err != nil {
		return err
	} else if has {
		g.histories.set(member, historyCheck{term: term, passed: true})
		return nil
	}
	// A deposed leader can lack committed entries even though no data was lost. Confirm that a majority still
	// follows this leader before reporting the conflict and stopping the member.
	conflict := &ConflictError{Group: g.id, Index: committed.index, Leader: g.host.self}
	ctx, cancel := context.WithTimeout(g.ctx, timeout)
	defer cancel()
	var has bool
	if err := g.Read(ctx, func() (err error) { has, err = g.contains(committed); return err }); err != nil || has {
		if g.histories.set(member, historyCheck{term: term}) {
			g.log.Warn("a replica has committed log entries that this node lacks; this is harmless if a newer leader has been elected",
				"member", member, "index", committed.index, "term", term)
		}
		return conflict
	}
	if g.histories.set(member, historyCheck{term: term, conflict: conflict}) {
		g.log.Error("a replica has committed log entries that this leader lacks; nothing is replicated to it", "member", member, "index", committed.index)
	}
	_, _ = g.transport.call(raft.ServerID(member), methodConflict, timeout, appendEntryID(startMessage(g.id, 24), committed)) // the next check repeats it
	return conflict
}

func (g *RaftGroup) handleCommitted(_ context.Context, _ MemberID, b []byte) ([]byte, error) {
	if len(b) > 0 {
		return nil, errMalformedMessage
	}
	id, err := g.newestCommitted()
	return appendEntryID(nil, id), err
}

func (g *RaftGroup) handleConflict(_ context.Context, leader MemberID, b []byte) ([]byte, error) {
	id, err := decodeEntryID(b)
	if err == nil {
		g.fail(&ConflictError{Group: g.id, Index: id.index, Leader: leader.Node()})
	}
	return nil, err
}

func appendEntryID(dst []byte, id entryID) []byte {
	return appendU64(dst, id.index, id.term, id.appended)
}

func decodeEntryID(b []byte) (entryID, error) {
	r := newMessageReader(b)
	id := entryID{index: r.Fixed64(), term: r.Fixed64(), appended: r.Fixed64()}
	return id, r.Done()
}

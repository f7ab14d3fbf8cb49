package replication

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

// replicasRecord names the node record in the log store that holds a []storedReplica.
const replicasRecord = "replicas"

// ErrDeleted is returned by Start for a member that this node has deleted, or that is older than a deleted one. Such a
// member has forgotten its votes and acknowledgements, so it must never run again.
var ErrDeleted = errors.New("replica was deleted")

// storedReplica records the newest replica of a Raft group that the node has had.
type storedReplica struct {
	Group  object.RaftGroupID `json:"group"`
	Member MemberID           `json:"member"`
	// Deleted makes the record a tombstone. HasData is then true until the log and the state are erased.
	Deleted bool `json:"deleted,omitempty"`
	HasData bool `json:"has_data"`
}

// replicaList is the durable list of a node's replicas and tombstones.
type replicaList struct {
	state, log  *storage.Store
	crashPoints crashpoint.Hook

	mu      sleeplock.Mutex // guards records, and orders the writes of replicasRecord
	records map[object.RaftGroupID]storedReplica
}

// openReplicaList reads the list, and finishes the deletions and splits that a crash has interrupted.
func openReplicaList(state, log *storage.Store, crashPoints crashpoint.Hook) (*replicaList, error) {
	l := &replicaList{state: state, log: log, crashPoints: crashPoints, records: make(map[object.RaftGroupID]storedReplica)}
	text, found, err := log.NodeRecord(replicasRecord)
	if err != nil || !found {
		return l, cmp.Or(err, l.finishChildren())
	}
	var records []storedReplica
	if err := format.Unmarshal(text, &records); err != nil {
		return nil, fmt.Errorf("%w: list of replicas: %v", storage.ErrCorrupt, err)
	}
	for _, r := range records {
		l.records[r.Group] = r
	}
	for _, r := range records {
		if r.Deleted && r.HasData {
			if err := l.erase(r); err != nil {
				return nil, err
			}
		}
	}
	return l, l.finishChildren()
}

func (l *replicaList) get(group object.RaftGroupID) (r storedReplica, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r, found = l.records[group]
	return r, found
}

// put durably stores a record.
func (l *replicaList) put(r storedReplica) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.records[r.Group] == r {
		return nil
	}
	next := maps.Clone(l.records)
	next[r.Group] = r
	text, err := json.Marshal(slices.SortedFunc(maps.Values(next), func(a, b storedReplica) int { return cmp.Compare(a.Group, b.Group) }))
	if err == nil {
		l.crashPoints.BeforeStep(crashpoint.ReplicaChange, "ListReplica")
		err = l.log.SetNodeRecord(replicasRecord, text)
		l.crashPoints.AfterStep(crashpoint.ReplicaChange, "ListReplica")
	}
	if err == nil {
		l.records = next
	}
	return err
}

// checkStart fails unless a member may use the node's log and state of a Raft group.
func (l *replicaList) checkStart(group object.RaftGroupID, member MemberID) error {
	switch r, found := l.get(group); {
	case !found, r.Member == member && !r.Deleted:
		return nil
	case member.ReplicaID() < r.Member.ReplicaID(), r.Deleted && member.ReplicaID() == r.Member.ReplicaID():
		return ErrDeleted
	case r.HasData:
		return fmt.Errorf("member %q cannot use the data of member %q", member, r.Member)
	}
	return nil
}

// erase discards the log and the state of a replica that has a tombstone.
func (l *replicaList) erase(tombstone storedReplica) error {
	for _, store := range []*storage.Store{l.state, l.log} {
		space, err := store.Space(tombstone.Group)
		if err == nil {
			l.crashPoints.BeforeStep(crashpoint.ReplicaChange, "EraseReplica")
			err = space.Clear()
			l.crashPoints.AfterStep(crashpoint.ReplicaChange, "EraseReplica")
		}
		if err != nil {
			return fmt.Errorf("could not erase the replica of Raft group %d: %w", tombstone.Group, err)
		}
	}
	tombstone.HasData = false
	return l.put(tombstone)
}

// StoredMembers returns the members whose replicas this node has started or split off and not deleted, also in earlier
// processes.
func (h *Host) StoredMembers() map[object.RaftGroupID]MemberID {
	h.stored.mu.Lock()
	defer h.stored.mu.Unlock()
	members := make(map[object.RaftGroupID]MemberID)
	for id, r := range h.stored.records {
		if !r.Deleted {
			members[id] = r.Member
		}
	}
	return members
}

// Delete stops a started replica and erases its log and state. The caller must know that the Raft group has committed
// the member's removal (see RaftGroup.Converge). A tombstone is stored first. After a crash, NewHost finishes the
// deletion, and Start rejects the member for ever.
//
// Open snapshots of the state remain readable. Any other access to the state machines' data finds nothing.
func (h *Host) Delete(g *RaftGroup) error {
	if !h.enter() {
		return ErrStopped
	}
	defer h.running.Done()
	if h.RaftGroup(g.id) != g {
		return fmt.Errorf("could not delete the replica of Raft group %d: it is not running", g.id)
	}
	tombstone := storedReplica{Group: g.id, Member: g.member, Deleted: true, HasData: true}
	if err := h.stored.put(tombstone); err != nil {
		return err
	}
	if err := g.stop(); err != nil {
		return err
	}
	g.applier.attempt.reset()
	h.mu.Lock()
	delete(h.groups, g.id)
	maps.DeleteFunc(h.machines, func(_ object.StateMachineID, m *Machine) bool { return m.RaftGroup == g })
	h.mu.Unlock()
	g.stateSwap.Lock() // waits for follower reads and stale reads
	defer g.stateSwap.Unlock()
	return h.stored.erase(tombstone)
}

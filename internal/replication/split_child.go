package replication

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

// keyOrigin is a key of Space.Meta. Its value is a childOrigin. It exists only from the split until the child's log has
// been created, so a replica that has it has never run.
var keyOrigin = []byte("origin")

// childOrigin describes the log with which a child's replica begins.
type childOrigin struct {
	Member  MemberID       `json:"member"`
	Index   uint64         `json:"index"`
	Term    uint64         `json:"term"`
	Servers []storedServer `json:"servers"`
}

// createChild commits the parent's batch, which applies a split at an index, and creates this node's replica of the
// child from the state machines' data.
//
// It deletes that data instead if the node has no use for it. That is the case for a member that the split does
// not list, and for a node that has got a replica of the child in another way.
func (h *Host) createChild(parent object.RaftGroupID, batch *storage.Batch, index uint64, clock hlc.Timestamp, entry *splitEntry) error {
	h.cfg.CrashPoints.BeforeStep(crashpoint.RaftGroupSplit, "SplitState")
	// No replica can start until this function returns. The child is listed before its origin record is deleted, and must not run
	// in between.
	h.creatingChild.Lock()
	defer h.creatingChild.Unlock()
	own, _ := h.stored.get(parent)
	_, known := h.stored.get(entry.Child)
	h.mu.RLock()
	known = known || h.starting[entry.Child]
	h.mu.RUnlock()
	// A known replica may have voted or acknowledged entries in the child, so it must not be reset to the split. Without a
	// replica, an unlisted member has no log to which the data could belong.
	if known || !slices.ContainsFunc(entry.Servers, func(s storedServer) bool { return MemberID(s.ID) == own.Member }) {
		return batch.CommitSplit(entry.parts(), nil)
	}

	origin, err := json.Marshal(childOrigin{Member: own.Member, Index: index, Term: entry.Term, Servers: entry.Servers})
	if err != nil {
		return err
	}
	space, err := h.cfg.State.Space(entry.Child)
	if err != nil {
		return err
	}
	child := space.NewWriteBatch()
	defer child.Close()
	child.SetMeta(keyApplied, appendU64(nil, index, entry.Term))
	// The log is in another store, so it cannot be created atomically with the state. The origin record bridges the gap: after a
	// crash, the parent does not apply the split again, and finishChildren creates the log from this record.
	child.SetMeta(keyOrigin, origin)
	// The child continues the parent's clock, so the timestamps of its state machines never go back.
	storeClock(child, clock)
	if err := batch.CommitSplit(entry.parts(), child); err != nil {
		return err
	}
	if err := h.stored.finishChild(entry.Child); err != nil {
		return err
	}
	// This is kept only in memory. After a crash, the child starts like any other replica, and waits for an election timeout.
	h.newChildren.Store(entry.Child, entry.Leader)
	return nil
}

// finishChildren completes the splits that a crash has interrupted between the writes to the two stores.
func (l *replicaList) finishChildren() error {
	groups, err := l.state.RaftGroups()
	for _, id := range groups {
		if err := l.finishChild(id); err != nil {
			return fmt.Errorf("could not create the log of Raft group %d: %w", id, err)
		}
	}
	return err
}

// finishChild creates the log of a replica that has a childOrigin, and lists the replica. It is idempotent.
//
// The log consists of a snapshot and an empty entry, both with the index and term of the split. The child therefore
// continues the parent's indexes, and its first election has a higher term than any leader that served its state
// machines in the parent.
func (l *replicaList) finishChild(id object.RaftGroupID) error {
	state, stateErr := l.state.Space(id)
	logSpace, logErr := l.log.Space(id)
	if err := errors.Join(stateErr, logErr); err != nil {
		return err
	}
	text, found, err := state.Meta(keyOrigin)
	if err != nil || !found {
		return err
	}
	var origin childOrigin
	if err := format.Unmarshal(text, &origin); err != nil {
		return fmt.Errorf("%w: origin of the Raft group: %v", storage.ErrCorrupt, err)
	}
	snapshot, err := json.Marshal(storedSnapshot{
		Version: raft.SnapshotVersionMax, ID: fmt.Sprintf("%d-%d-0", origin.Term, origin.Index), Size: tokenBytes,
		Index: origin.Index, Term: origin.Term, State: origin.Index, Servers: origin.Servers, ConfigurationIndex: origin.Index,
	})
	if err != nil {
		return err
	}
	log := logSpace.NewWriteBatch()
	defer log.Close()
	log.Set([]byte{keySnapshot}, snapshot)
	log.Set(logKey(origin.Index), appendLog(nil, &raft.Log{Index: origin.Index, Term: origin.Term, Type: raft.LogNoop}))
	log.Set(stableKey(keyCurrentTerm), appendU64(nil, origin.Term))
	// The log is durable before the replica is listed, because a listed replica is started. After a crash in between, the same
	// keys are written again.
	l.crashPoints.BeforeStep(crashpoint.RaftGroupSplit, "CreateLog")
	if err := log.Commit(storage.Sync); err != nil {
		return err
	}
	l.crashPoints.BeforeStep(crashpoint.RaftGroupSplit, "ListChild")
	if err := l.put(storedReplica{Group: id, Member: origin.Member, HasData: true}); err != nil {
		return err
	}
	// The origin record is deleted last, because it is the only reminder of the steps above. The deletion is synced before the
	// replica runs. Otherwise a crash could bring it back, and this function would reset the replica's term.
	done := state.NewWriteBatch()
	defer done.Close()
	done.DeleteMeta(keyOrigin)
	l.crashPoints.BeforeStep(crashpoint.RaftGroupSplit, "DeleteOrigin")
	defer l.crashPoints.AfterStep(crashpoint.RaftGroupSplit, "DeleteOrigin")
	return done.Commit(storage.Sync)
}

// memberPollInterval is how often the parent's leader checks whether another member has started the child.
const memberPollInterval = 2 * time.Millisecond

// campaignInChild starts the first election of a child as soon as a majority of its voters runs, so that clients need
// not wait for a heartbeat timeout. An earlier election would fail, and Raft would then wait before it tried again.
func (g *RaftGroup) campaignInChild() {
	term, voters := g.raft.CurrentTerm(), g.voters()
	ctx, cancel := context.WithTimeout(g.ctx, g.host.cfg.Timing.Heartbeat+2*g.host.LongestRoundTrip())
	defer cancel()
	running := make(chan struct{}, len(voters))
	for _, member := range voters {
		g.running.Go(func() {
			for member != g.member {
				if _, err := g.transport.call(raft.ServerID(member), methodCommitted, g.host.cfg.Timing.Heartbeat, startMessage(g.id, 0)); err == nil {
					break
				}
				if !backoff.Sleep(ctx, memberPollInterval) {
					return
				}
			}
			running <- struct{}{}
		})
	}
	for range len(voters)/2 + 1 {
		select {
		case <-running:
		case <-ctx.Done():
			return
		}
	}
	// A higher term means that an election has begun during the wait. Another campaign could depose its winner.
	if g.raft.CurrentTerm() == term {
		_ = g.campaign() // fails only if the replica is stopping
	}
}

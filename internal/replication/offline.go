package replication

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// OfflineReplica is a replica in stores that no Host is using. It is the material from which a Raft group is rebuilt
// after a majority of its members is lost. Its methods are not safe against crashes, so use them on copies of the
// stores, after Reconcile.
type OfflineReplica struct {
	Group      object.RaftGroupID
	State, Log *storage.Store
}

// LogEnd describes the newest entry that a replica has.
type LogEnd struct {
	Index, Term uint64
	// Appended is the time at which the leader appended the entry. It is zero if the entry is no longer in the log.
	Appended time.Time
	// Members lists the members in the replica's newest configuration.
	Members []MemberID
}

// Compare orders replicas as a Raft election does. The greater one has every committed entry that the other has.
func (e LogEnd) Compare(other LogEnd) int {
	return cmp.Or(cmp.Compare(e.Term, other.Term), cmp.Compare(e.Index, other.Index))
}

// open opens the replica without starting Raft. The caller must stop the result.
func (r OfflineReplica) open(machine func(object.StateMachineID) (StateMachine, error)) (*RaftGroup, error) {
	stored, err := openReplicaList(r.State, r.Log, nil)
	if err != nil {
		return nil, err
	}
	h := &Host{
		cfg: Config{
			State: r.State, Log: r.Log, Clock: systemClock{}, Timing: Timing{}.withDefaults(), Limits: Limits{}.withDefaults(),
			ReplicaFailed: func(error) {}, SplitApplied: func() {},
		},
		log: slog.New(slog.DiscardHandler), ctx: context.Background(), stored: stored,
	}
	return h.newGroup(RaftGroupConfig{ID: r.Group, Machine: machine})
}

// End returns the position of the replica. Its Index is zero if the replica is empty.
func (r OfflineReplica) End() (end LogEnd, err error) {
	g, err := r.open(nil)
	if err != nil {
		return end, err
	}
	defer func() { err = errors.Join(err, g.stop()) }()
	end.Index, end.Term = g.applier.index, g.applier.term
	if _, last, _ := g.logs.extent(); last > 0 && last >= end.Index {
		var l raft.Log
		if err := g.logs.GetLog(last, &l); err != nil {
			return end, err
		}
		end.Index, end.Term, end.Appended = last, l.Term, l.AppendedAt
	}
	configuration, err := g.storedConfiguration()
	for _, s := range configuration.Servers {
		end.Members = append(end.Members, MemberID(s.ID))
	}
	return end, err
}

// ApplyLog applies all entries of the log to the state, as if they were committed. Any entry that is not known to be
// committed may have been acknowledged by a leader that is now lost.
func (r OfflineReplica) ApplyLog(machine func(object.StateMachineID) (StateMachine, error)) (err error) {
	g, err := r.open(machine)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.stop()) }()
	return g.replayLog(math.MaxUint64)
}

// CopyStateFrom replaces the replica's state with that of another replica of the same Raft group. Call Restart
// afterwards, because the log no longer belongs to the state.
func (r OfflineReplica) CopyStateFrom(other OfflineReplica) error {
	from, fromErr := other.State.Space(r.Group)
	to, toErr := r.State.Space(r.Group)
	if err := errors.Join(fromErr, toErr); err != nil {
		return err
	}
	replacement, err := to.Replace()
	if err != nil {
		return err
	}
	defer replacement.Abort()
	snap, err := from.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close()
	splits, _, err := snap.Meta(keySplits)
	if err := errors.Join(err, snap.ForEach(replacement.Add)); err != nil {
		return err
	}
	clock, err := readClock(snap)
	if err != nil {
		return err
	}
	storeClock(replacement, clock)
	replacement.SetMeta(keySplits, splits)
	return replacement.Finish()
}

// Restart discards the log, and declares the state to be the result of the given entry. It makes voter the only
// voter of the Raft group, and the other members non-voters. They can get the state only by a state transfer, so
// the caller may have changed it in ways that no log entry describes.
func (r OfflineReplica) Restart(at Entry, voter MemberID, others []MemberID) error {
	state, stateErr := r.State.Space(r.Group)
	logSpace, logErr := r.Log.Space(r.Group)
	if err := errors.Join(stateErr, logErr); err != nil {
		return err
	}
	b := state.NewWriteBatch()
	defer b.Close()
	b.SetMeta(keyApplied, appendU64(nil, at.Index, at.Term))
	b.DeleteMeta(keyTerms)
	b.DeleteMeta(keyLeaderNote)
	b.DeleteMeta(keyReceived)
	if err := b.Commit(storage.Sync); err != nil {
		return err
	}
	log, err := openLog(logSpace, Limits{}.withDefaults(), nil, nil)
	if err != nil {
		return err
	}
	record := snapshotRecord{State: at.Index, SnapshotMeta: raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: fmt.Sprintf("%d-%d-0", at.Term, at.Index), Size: tokenBytes,
		Index: at.Index, Term: at.Term, ConfigurationIndex: at.Index,
	}}
	add := func(m MemberID, suffrage raft.ServerSuffrage) {
		record.Configuration.Servers = append(record.Configuration.Servers, raft.Server{Suffrage: suffrage, ID: raft.ServerID(m), Address: raft.ServerAddress(m)})
	}
	add(voter, raft.Voter)
	for _, m := range others {
		add(m, raft.Nonvoter)
	}
	if err := (&snapshotStore{group: r.Group, log: log}).record(record, true); err != nil {
		return err
	}
	stored, err := openReplicaList(r.State, r.Log, nil)
	if err != nil {
		return err
	}
	return errors.Join(log.raiseTerm(at.Term), stored.put(storedReplica{Group: r.Group, Member: voter, HasData: true}))
}

// storedConfiguration returns the newest configuration on disk.
func (g *RaftGroup) storedConfiguration() (c raft.Configuration, err error) {
	if list, _ := g.snapshots.List(); len(list) > 0 {
		c = list[0].Configuration
	}
	newest, at, err := g.logs.configurationAt(math.MaxUint64)
	if at != 0 {
		c = newest
	}
	return c, err
}

// Splits returns the splits that the replica's state has applied.
func (r OfflineReplica) Splits() ([]Split, error) {
	space, err := r.State.Space(r.Group)
	if err != nil {
		return nil, err
	}
	text, _, err := space.Meta(keySplits)
	if err != nil {
		return nil, err
	}
	return decodeSplits(text)
}

// ForceSplit applies a split whose log entry is lost, and does nothing if the state already has it. If keep is true, the
// data of the state machines replaces this node's state of the child. Otherwise it is deleted. Call Restart for both Raft
// groups afterwards.
func (r OfflineReplica) ForceSplit(s Split, keep bool) error {
	splits, err := r.Splits()
	if err != nil || slices.ContainsFunc(splits, func(other Split) bool { return other.Child == s.Child }) {
		return err
	}
	parent, parentErr := r.State.Space(r.Group)
	child, childErr := r.State.Space(s.Child)
	text, err := json.Marshal(append(splits, s))
	if err := errors.Join(parentErr, childErr, err, s.check(r.Group, splits)); err != nil {
		return err
	}
	from := parent.NewWriteBatch()
	defer from.Close()
	from.SetMeta(keySplits, text)
	if !keep {
		return from.CommitSplit(s.parts(), nil)
	}
	if err := child.Clear(); err != nil {
		return err
	}
	to := child.NewWriteBatch()
	defer to.Close()
	return from.CommitSplit(s.parts(), to)
}

package replication

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
)

// ReconcileConfig describes two salvaged stores (see storage.Salvage) that no Host is using.
type ReconcileConfig struct {
	State, Log *storage.Store
	// StateHasGaps is true if keys may be missing from the state store.
	StateHasGaps bool
	// SoleMember returns the node's member of a Raft group if the node has no peers. It is nil otherwise.
	SoleMember func(object.RaftGroupID) MemberID
}

// ReconcileResult describes the data that remains of a Raft group after Reconcile.
type ReconcileResult struct {
	Group object.RaftGroupID
	// LastIndex is the index of the newest entry that is still in the log or has been applied to the state. Later
	// entries are lost. LastIndex is zero if nothing is left, in which case the replica must get all data from its
	// peers.
	LastIndex uint64
	// LogKept is true if the newest entries of the log were kept, because they follow the state's applied index
	// without a gap.
	LogKept bool
	// StateHasGaps is true if keys may be missing from the group's state, because the log could not rebuild it.
	StateHasGaps bool
}

// Reconcile repairs each Raft group so that its log follows the state's applied index without a gap. The replica can
// then start even though the state store or the log store has lost data. Reconcile discards the log entries that
// cannot be applied. The replica may afterwards lack writes that it has acknowledged.
func Reconcile(cfg ReconcileConfig) ([]ReconcileResult, error) {
	if _, err := openReplicaList(cfg.State, cfg.Log, nil); err != nil { // finishes interrupted deletions and splits
		return nil, err
	}
	inState, stateErr := cfg.State.RaftGroups()
	inLog, logErr := cfg.Log.RaftGroups()
	if err := errors.Join(stateErr, logErr); err != nil {
		return nil, err
	}
	var all []ReconcileResult
	for _, group := range slices.Compact(slices.Sorted(slices.Values(append(inState, inLog...)))) {
		result, err := reconcileGroup(cfg, group)
		if err != nil {
			return nil, fmt.Errorf("in Raft group %d: %w", group, err)
		}
		all = append(all, result)
	}
	return all, nil
}

func reconcileGroup(cfg ReconcileConfig, group object.RaftGroupID) (result ReconcileResult, err error) {
	result.Group = group
	state, stateErr := cfg.State.Space(group)
	logSpace, logErr := cfg.Log.Space(group)
	if err := errors.Join(stateErr, logErr); err != nil {
		return result, err
	}
	runs, err := logRuns(logSpace)
	if err != nil {
		return result, err
	}
	var sole MemberID
	if cfg.SoleMember != nil {
		sole = cfg.SoleMember(group)
	}
	snapshots, err := openSnapshots(group, sole.Node(), &logStore{space: logSpace})
	if err != nil {
		return result, err
	}
	applied, term, err := readApplied(state)
	if err != nil {
		return result, err
	}
	switch completeLog := len(runs) > 0 && runs[0].first == 1 && runs[0].last >= applied; {
	case cfg.StateHasGaps && completeLog:
		if err := state.Clear(); err != nil {
			return result, err
		}
		applied, term = 0, 0
	case sole == "" && (cfg.StateHasGaps || applied == 0 && !completeLog):
		// An incomplete state would differ from that of the other replicas.
		return result, emptyReplica(state, logSpace, term)
	case applied == 0 && !completeLog:
		return result, errors.New("the state is lost, and the log does not reach back to the beginning")
	default:
		result.StateHasGaps = cfg.StateHasGaps
	}

	// The log must continue from the applied index without a gap. It may continue from the snapshot's index instead,
	// if the state already contains everything that the snapshot covers.
	base := applied
	if index, needed := snapshots.indexes(); needed <= applied {
		base = max(base, index)
	}
	var kept logRun
	if i := slices.IndexFunc(runs, func(r logRun) bool { return r.first <= base+1 && base <= r.last }); i >= 0 {
		kept = runs[i]
	}
	// The run is read on its own, because openLog rejects a log with gaps.
	run := &logStore{space: logSpace, first: kept.first, last: kept.last}
	if outdated, err := run.contradicts(applied, term); err != nil {
		return result, err
	} else if outdated && !planted.Is(planted.SalvagedSuffix) {
		kept = logRun{}
	}
	result.LastIndex = max(base, kept.last)
	result.LogKept = len(runs) > 0 && kept == runs[len(runs)-1]
	b := logSpace.NewWriteBatch()
	defer b.Close()
	b.DeleteRange([]byte{keyLog}, logKey(kept.first))
	b.DeleteRange(logKey(kept.last+1), []byte{keyLog + 1})
	if applied == 0 {
		b.Delete([]byte{keySnapshot})
	}
	if err := b.Commit(storage.Sync); err != nil || result.LastIndex == 0 {
		return result, err
	}
	if snapshots.log, err = openLog(logSpace, Limits{}.withDefaults(), nil, nil); err != nil {
		return result, err
	}
	if err := snapshots.log.raiseTerm(term); err != nil || applied == 0 || base > applied {
		return result, err
	}
	return result, snapshots.recordState(applied, term, sole)
}

// emptyReplica discards a replica's state and log, so that a leader sends it everything again. The replica keeps a
// nonzero term, which prevents it from bootstrapping the Raft group again. It no longer knows the group's members,
// so it can vote but cannot become the leader.
func emptyReplica(state, logSpace *storage.Space, term uint64) error {
	b := logSpace.NewWriteBatch()
	defer b.Close()
	b.DeleteRange([]byte{keyLog}, []byte{keyLog + 1})
	b.Delete([]byte{keySnapshot})
	if err := errors.Join(b.Commit(storage.Sync), state.Clear()); err != nil {
		return err
	}
	log, err := openLog(logSpace, Limits{}.withDefaults(), nil, nil)
	if err != nil {
		return err
	}
	return log.raiseTerm(max(term, 1))
}

// logRun is a sequence of log entries without a gap.
type logRun struct{ first, last uint64 }

func logRuns(space *storage.Space) ([]logRun, error) {
	it, err := space.NewIterator(logKey(0), logKey(math.MaxUint64))
	if err != nil {
		return nil, err
	}
	var runs []logRun
	for ok := it.First(); ok; ok = it.Next() {
		index := binary.BigEndian.Uint64(it.Key()[1:])
		if n := len(runs); n > 0 && runs[n-1].last+1 == index {
			runs[n-1].last = index
		} else {
			runs = append(runs, logRun{index, index})
		}
	}
	return runs, it.Close()
}

// raiseTerm makes Raft's stored term at least as high as the given term and the term of the last log entry.
func (s *logStore) raiseTerm(term uint64) error {
	last, _, err := s.entryID(s.last)
	if err != nil {
		return err
	}
	stored, err := s.GetUint64(keyCurrentTerm)
	if err != nil && !errors.Is(err, errNotFound) {
		return err
	}
	return s.SetUint64(keyCurrentTerm, max(term, last.term, stored))
}

var errMembersLost = errors.New("the list of the group's members is lost")

// recordState durably records a snapshot at the applied index. If the Raft group's configuration has been lost, it
// makes sole the only member, or fails if sole is empty.
func (s *snapshotStore) recordState(applied, term uint64, sole MemberID) error {
	record, err := s.recordAt(applied, term)
	if err != nil {
		return err
	}
	if len(record.Configuration.Servers) == 0 {
		if sole == "" {
			return errMembersLost
		}
		record.Configuration = raft.Configuration{Servers: []raft.Server{voter(sole)}}
	}
	record.ConfigurationIndex = min(max(record.ConfigurationIndex, 1), applied)
	return s.record(record, false)
}

package diskspace

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	// transferRetryPause is the time between two attempts at a state transfer that does not fit.
	transferRetryPause = 15 * time.Second
	// starvedLease forgets a replica that is no longer offered a transfer, because it may have been removed.
	starvedLease = time.Minute
)

// ErrStarved means that a replica cannot catch up, because its new state must be stored next to the old one.
var ErrStarved = errors.New("the disk has no room for the copy with which a replica must catch up")

// CheckTransfer fails if a state transfer must end after it has received the given bytes. A transfer never makes the disk full.
// If the disk is full already, a small one may use the reserve, because it may replace the state from before a DROP TABLE.
func (m *Monitor) CheckTransfer(group object.RaftGroupID, received int64) error {
	if last, ok := (*m.transfers.Load())[group]; ok && time.Since(last) < transferRetryPause {
		return ErrStarved
	}
	s := m.Status()
	if s.Level == Enough || s.Level == Low && received <= (s.Available-s.Reserve)/2 || s.Level == Full && received <= s.Reserve/8 {
		return nil
	}
	m.cfg.Logger.Error("a replica cannot catch up for lack of disk space; free some, or replace the node",
		"group", group, "received", mebibytes(received), "available", mebibytes(s.Available))
	m.editTransfers(func(all map[object.RaftGroupID]time.Time) { all[group] = time.Now() })
	return ErrStarved
}

// TransferComplete must be called when a replica has received its state.
func (m *Monitor) TransferComplete(group object.RaftGroupID) {
	m.editTransfers(func(all map[object.RaftGroupID]time.Time) { delete(all, group) })
}

func (m *Monitor) editTransfers(edit func(map[object.RaftGroupID]time.Time)) {
	m.transfersMu.Lock()
	defer m.transfersMu.Unlock()
	all := maps.Clone(*m.transfers.Load())
	edit(all)
	m.transfers.Store(&all)
	m.signalChange()
}

// Starved returns the Raft groups whose replicas on this node wait for a state transfer that does not fit.
func (m *Monitor) Starved() (groups []object.RaftGroupID) {
	for group, last := range *m.transfers.Load() {
		if time.Since(last) < starvedLease {
			groups = append(groups, group)
		}
	}
	slices.Sort(groups)
	return groups
}

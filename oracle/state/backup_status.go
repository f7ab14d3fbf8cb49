package state

import (
	"encoding/json"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/object"
)

// BackupStatus is the record through which the nodes agree on who runs a scheduled backup. The oracle only stores
// it; package server/durability/autobackup interprets it. Times are in Unix microseconds, and 0 means never.
type BackupStatus struct {
	// Version counts the changes of the record.
	Version uint64 `json:"version"`
	// CoveredUntil is the start of the last scheduled backup, or the time when the schedule was first seen.
	CoveredUntil int64 `json:"covered_until"`
	// Runner is the node that holds the lease on the due backup, if any.
	Runner object.NodeID `json:"runner"`
	// NotBefore is the end of Runner's lease, or of the pause after a failure.
	NotBefore int64 `json:"not_before"`
	// Failures counts the scheduled backups that have failed in a row.
	Failures uint32 `json:"failures"`
	// LastSuccess is the end of the last successful backup of the whole cluster, scheduled or not.
	LastSuccess int64         `json:"last_success"`
	Archive     ArchiveStatus `json:"archive,omitzero"`
}

// ArchiveStatus describes the archiving of changes. It is zero if no node archives.
type ArchiveStatus struct {
	// Nodes lists the nodes that have the setting, separated by spaces. Runner is the one that last archived, or tried to.
	Nodes  string        `json:"nodes"`
	Runner object.NodeID `json:"runner"`
	// ID identifies the archive. From is the start of its restorable window, or 0 if it has no base. Until is the end of its last
	// segment.
	ID    string        `json:"id"`
	From  hlc.Timestamp `json:"from"`
	Until hlc.Timestamp `json:"until"`
	// CaughtUp is the time up to which no change is waiting. It passes Until while nothing changes.
	CaughtUp hlc.Timestamp `json:"caught_up"`
	// Failures counts the attempts that have failed in a row, and Error describes the last.
	Failures uint32 `json:"failures"`
	Error    string `json:"error"`
}

// IsOn reports whether the cluster is meant to archive its changes.
func (s *ArchiveStatus) IsOn() bool { return s.CaughtUp != 0 }

// SwapBackupStatus is the log command that stores Next if its version follows the current version.
type SwapBackupStatus struct {
	Next BackupStatus `json:"next"`
}

func (c *SwapBackupStatus) append(dst []byte) []byte { return appendJSON(dst, kindSwapBackupStatus, c) }

func (t *applyContext) swapBackupStatus(c *SwapBackupStatus) BackupStatus {
	if c.Next.Version == t.backupStatus.Version+1 {
		t.backupStatus = c.Next
		text, _ := json.Marshal(c.Next)
		t.store.set([]byte{keyBackupStatus}, text)
	}
	return t.backupStatus
}

func (s *state) loadBackupStatus(_, v []byte) error { return format.Unmarshal(v, &s.backupStatus) }

// BackupStatus returns the record of the scheduled backups.
func (m *Machine) BackupStatus() BackupStatus {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.st.backupStatus
}

package state

import "testing"

func TestSwapBackupStatus(t *testing.T) {
	group := newGroup(t)
	first := BackupStatus{Version: 1, Runner: "a"}
	results := group.apply(
		&SwapBackupStatus{Next: first},
		&SwapBackupStatus{Next: BackupStatus{Version: 1, Runner: "b"}},
		&SwapBackupStatus{Next: BackupStatus{Version: 3, Runner: "c"}},
		&SwapBackupStatus{},
	)
	group.restart()
	for i, got := range append(results, group.machine.BackupStatus()) {
		if got != first {
			t.Errorf("status %d is %+v, want %+v", i, got, first)
		}
	}
}

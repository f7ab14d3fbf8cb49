package rowlocks

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

func TestCheckpointAdmitsOnlyUninterruptedLocks(t *testing.T) {
	for name, interrupt := range map[string]func(*Table){
		"revocation": func(table *Table) { table.Revoke(tx(1), func() bool { return false }) },
		"seizure":    func(table *Table) { table.Seize(want(0, command.ForUpdate, 1)) },
		"new term":   func(table *Table) { table.Begin(2, func() []*Request { return nil }) },
		"split":      func(table *Table) { table.BeginSplit([]object.PartitionID{1, 2}) },
	} {
		table := new(Table)
		table.Begin(1, func() []*Request { return nil })
		empty, _ := table.Checkpoint()
		table.Acquire(want(1, command.ForUpdate, 1))
		grant := table.GrantOf(tx(1))
		holding, revocations := table.Checkpoint()
		if !empty.Admits(tx(1), grant) || !holding.Admits(tx(1), grant) {
			t.Fatal("a valid grant is not admitted")
		}
		if empty.Admits(tx(1), command.LockGrant{Term: 1, Number: grant.Number + 1<<BaseShift}) {
			t.Fatal("the grant of another Raft group is admitted")
		}
		interrupt(table)
		if table.Revocations() == revocations {
			t.Errorf("a %s does not outdate the checkpoint", name)
		}
		if after, _ := table.Checkpoint(); after.Admits(tx(1), grant) || after.Admits(tx(1), table.GrantOf(tx(1))) {
			t.Errorf("the grant is admitted after a %s", name)
		}
	}
}

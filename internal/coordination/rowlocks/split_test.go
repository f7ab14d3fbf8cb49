package rowlocks

import (
	"maps"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
)

// splitModel has three partitions that begin in one Raft group, and a transaction that has locked a row in the first.
type splitModel struct {
	tables map[object.PartitionID]*Table
	row    object.PartitionID
	grants map[object.PartitionID]command.LockGrant
	// failed is true after any unplanned event, and interrupted if the row was unlocked at some point.
	failed, interrupted bool
}

func newSplitModel() *splitModel {
	table := new(Table)
	table.Begin(1, func() []*Request { return nil })
	m := &splitModel{tables: map[object.PartitionID]*Table{1: table, 2: table, 3: table}, row: 1, grants: map[object.PartitionID]command.LockGrant{}}
	m.lock(1)
	return m
}

func (m *splitModel) raftGroupOf(p object.PartitionID) []object.PartitionID {
	return slices.DeleteFunc([]object.PartitionID{1, 2, 3}, func(q object.PartitionID) bool { return m.tables[q] != m.tables[p] })
}

func (m *splitModel) lock(p object.PartitionID) {
	m.tables[p].Acquire(want(1, command.ForUpdate, 1))
	if before, ok := m.grants[p]; !ok || SameGrant(before, m.tables[p].GrantOf(tx(1))) {
		m.grants[p] = m.tables[p].GrantOf(tx(1))
	}
}

func (m *splitModel) move(p object.PartitionID) {
	if m.tables[p] == m.tables[m.row] {
		m.row = p
	}
}

func (m *splitModel) split(p object.PartitionID) {
	if group := m.raftGroupOf(p); group[0] != p {
		_, end := m.tables[p].BeginSplit([]object.PartitionID{p, group[0]})
		end()
		child := successorOf(m.tables[p])
		child.Base = uint64(p) << 40
		for _, q := range group[slices.Index(group, p):] {
			m.tables[q] = child
		}
	}
}

func (m *splitModel) transfer(p object.PartitionID) {
	next := successorOf(m.tables[p])
	next.Base = m.tables[p].Base
	for _, q := range m.raftGroupOf(p) {
		m.tables[q] = next
	}
}

func (m *splitModel) elect(p object.PartitionID) {
	m.tables[p].Begin(m.tables[p].Term()+1, func() []*Request { return nil })
	m.noteFailure(p)
}

func (m *splitModel) expire(p object.PartitionID) {
	m.tables[p].Abandon(tx(1), func() bool { return false })
	m.noteFailure(p)
}

func (m *splitModel) noteFailure(p object.PartitionID) {
	m.failed, m.interrupted = true, m.interrupted || m.tables[p] == m.tables[m.row]
}

func (m *splitModel) verify() bool {
	held, _ := Verify(m.grants, func(p object.PartitionID) (*command.LockResponse, error) { return m.tables[p].Copies(tx(1)), nil })
	return held
}

func (m *splitModel) accepts(grants map[object.PartitionID]command.LockGrant) bool {
	for p, grant := range grants {
		if !m.tables[p].BeginCommit(&Request{Owner: tx(1), Grant: grant}) {
			return false
		}
	}
	return true
}

// After every short sequence of events, the transaction commits if all were planned, and does not if its lock was
// interrupted. The latter also holds for a commit that has verified its grants before some of the events.
func TestLockLossIsNoticedAfterAnySequence(t *testing.T) {
	actions := map[string]func(*splitModel, object.PartitionID){
		"lock": (*splitModel).lock, "move": (*splitModel).move, "split": (*splitModel).split,
		"transfer": (*splitModel).transfer, "elect": (*splitModel).elect, "expire": (*splitModel).expire,
	}
	type event struct {
		action    string
		partition object.PartitionID
	}
	var explore func([]event)
	explore = func(events []event) {
		m := newSplitModel()
		var earlier []map[object.PartitionID]command.LockGrant
		for _, e := range events {
			unverified := maps.Clone(m.grants)
			if m.verify() {
				earlier = append(earlier, m.grants)
			}
			m.grants = unverified
			actions[e.action](m, e.partition)
		}
		commits := m.verify() && m.accepts(m.grants)
		if !commits && !m.failed {
			t.Fatalf("the commit fails after %v", events)
		}
		if m.interrupted && (commits || slices.ContainsFunc(earlier, m.accepts)) {
			t.Fatalf("the commit succeeds after %v", events)
		}
		if len(events) == effort.Pick(3, 4) {
			return
		}
		for action := range actions {
			for p := range m.tables {
				explore(append(events, event{action, p}))
			}
		}
	}
	explore(nil)
}

// A rollback to a savepoint may release all locks in one copy. That is not a loss.
func TestEmptyCopyKeepsGrant(t *testing.T) {
	m := newSplitModel()
	m.split(2)
	m.tables[2].ReleaseObjects(tx(1), []object.ID{id(1)})
	m.transfer(2)
	if !m.verify() || !m.accepts(m.grants) {
		t.Error("the commit fails")
	}
}

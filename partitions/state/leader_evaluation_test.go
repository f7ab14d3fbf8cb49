package state

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// A command that the leader has evaluated takes effect only in a log entry of the same term, and only if the
// objects that it read are unchanged and unlocked. Otherwise it is rejected without waiting.
func TestLeaderEvaluatedCommands(t *testing.T) {
	f := newFixture(t, 1).allSlots(2)
	f.write(create(staticTable, 1, 10, 0))
	id := idOf(staticTable, 1)
	put := func(n int, r object.Revision, term uint64) *command.Prepare {
		return &command.Prepare{
			Participants: []object.PartitionID{1},
			Part:         command.TransactionPart{Tables: bothTables, Effects: []command.Effect{effectOn(id, 0, command.EffectPut, r, rowOf(1, n, "x"))}},
			Evaluated:    &command.LeaderEvaluation{Term: term, SingleWrite: true, Results: []*command.Result{{Affected: 1}}},
		}
	}
	now := f.revisionOf(staticTable, 1)
	if got := answer(f.inTerm(4, put(11, now, 3))); got != "outdated" {
		t.Errorf("from an older term: %s", got)
	}
	if got := answer(f.inTerm(3, put(11, now+1, 3))); got != "outdated" {
		t.Errorf("with a different revision: %s", got)
	}
	if r, ok := f.inTerm(3, put(12, now, 3)).(*command.Result); !ok || r.Affected != 1 || r.Rejection != nil {
		t.Errorf("of the term: %+v", r)
	}
	f.do(prep(tx(1), two, increment(staticTable, 1, 0)))
	if got := answer(f.inTerm(3, put(13, f.revisionOf(staticTable, 1), 3))); got != "locked" {
		t.Errorf("on a locked object: %s", got)
	}
}

// inTerm executes a command in a log entry of the given term.
func (f *fixture) inTerm(term uint64, body command.Body) any {
	f.t.Helper()
	f.term = term
	return f.do(body)
}

// A lock-dependent commit takes effect only in a log entry of the term in which its locks were granted.
func TestLockDependentCommitNeedsSameTerm(t *testing.T) {
	f := newFixture(t, 1).allSlots(2)
	f.write(create(staticTable, 1, 10, 0))
	for i, participants := range [][]object.PartitionID{{1}, two} {
		late, now := prep(tx(10*i+1), participants, increment(staticTable, 1, 0)), prep(tx(10*i+2), participants, increment(staticTable, 1, 0))
		late.Grant, now.Grant = command.LockGrant{Term: 3, Number: 1}, command.LockGrant{Term: 4, Number: 1}
		if got := answer(f.inTerm(4, late)); got != "unlocked" {
			t.Errorf("from an older term: %s", got)
		}
		if v, ok := f.inTerm(4, now).(*command.Vote); !ok || !v.Yes() {
			t.Errorf("of the term: %+v", v)
		}
	}
}

package state

import (
	"errors"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/replication"
)

// wantStop checks that a command stops the replica. It discards the log entry and restarts the replica.
func (f *fixture) wantStop(what string, body command.Body) {
	f.t.Helper()
	batch := f.space.NewBatch()
	entry := replication.Entry{Index: f.index + 1, Term: f.term, Clock: &f.clock, Commands: [][]byte{command.AppendCommand(nil, f.command(body))}}
	if _, err := f.m.Apply(entry, batch); !errors.Is(err, errInvariant) {
		f.t.Errorf("%s: got the error %v, want a violated invariant", what, err)
	}
	batch.Close()
	f.reopen()
}

func TestRejectionAfterYesVoteStopsReplica(t *testing.T) {
	for _, side := range []int{0, 1} {
		from, to := grouped(t, false)
		from.createMember(groupTable, 7, 1, 10)
		both, move := []*fixture{from, to}, departure(t, 20, 2, 7)
		for _, f := range both {
			batch := f.space.NewBatch()
			defer batch.Close()
			f.m.BeginEntry(replication.Entry{Index: f.index + 1, Clock: &f.clock}, batch)
			if _, agreed, err := f.m.Consider(command.AppendCommand(nil, f.command(move)), nil); err != nil || !agreed {
				t.Fatalf("the vote is %t, %v", agreed, err)
			}
		}
		both[side].m.mutableSchema().Floor = move.Move + 1
		departed, err := from.m.Decide(true, nil)
		if err == nil {
			_, err = to.m.Decide(true, []any{departed})
		}
		if !errors.Is(err, errInvariant) {
			t.Errorf("a rejection by partition %d returned %v", side+1, err)
		}
	}
}

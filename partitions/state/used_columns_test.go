package state

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// A read by key conflicts only with changes to the columns that it used. This holds for validation outside the log,
// and for commits with one or several participants.
func TestOnlyUsedColumnsConflict(t *testing.T) {
	f := newFixture(t, 1).allSlots(2)
	f.write(create(staticTable, 1, 10, 0))
	id := idOf(staticTable, 1)
	check := func(column int) command.Effect {
		t.Helper()
		program := command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{expr.NewColumn(column, datum.Int4, "c")}})
		chunk := f.readTracked(&command.Read{Targets: []command.Target{{ID: id}}, PushdownExpr: program})
		if len(chunk.Used) != 1 || chunk.Used[0].Sum == 0 {
			t.Fatalf("used: %+v", chunk.Used)
		}
		return command.Effect{Target: command.Target{ID: id}, Revision: chunk.Revisions[0], Used: chunk.Used[0]}
	}
	key, n := check(0), check(1)
	f.write(increment(staticTable, 1, 0))
	for i, test := range []struct {
		e    command.Effect
		want string
	}{{key, "yes"}, {n, "conflict"}, {command.Effect{Target: key.Target, Revision: key.Revision}, "conflict"}} {
		part := command.TransactionPart{Tables: bothTables, Effects: []command.Effect{test.e}}
		q := f.m.Validate(&command.ValidateRequest{Part: part})
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		vote, err := q.Run(t.Context())
		q.Close()
		if err != nil || vote.Yes() != (test.want == "yes") {
			t.Errorf("%d, validated outside the log: %+v %v", i, vote, err)
		}
		for k, participants := range [][]object.PartitionID{{1}, two} {
			v, ok := f.do(&command.Prepare{Transaction: tx(10*i + k + 1), Participants: participants, Part: part}).(*command.Vote)
			if !ok || v.Yes() != (test.want == "yes") || !v.Yes() && v.Conflict == nil {
				t.Errorf("%d in the log, of %v: %+v", i, participants, v)
			}
		}
	}
	if chunk := f.readTracked(&command.Read{Targets: []command.Target{{ID: id}}}); chunk.Used != nil {
		t.Errorf("with all columns: %+v", chunk.Used)
	}
}

package state

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// An error reveals data to the client, so a failed read or evaluation returns its read set for later validation.
func TestErrorsReturnReadSet(t *testing.T) {
	inverse := must(expr.NewOperator("/", expr.NewConst(datum.NewInt(1), datum.Int4), columnN))
	positive := must(expr.NewOperator(">", inverse, expr.NewConst(datum.NewInt(-1), datum.Int4)))
	inFilter := command.EncodePushdownExpr(&command.PushdownExpr{Filter: positive, Project: []expr.Expr{columnN}})
	inProject := command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{inverse}})
	inSet := command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 1, Value: inverse}}})
	read := func(program []byte, reverse bool) func(f *fixture, v command.StateView) (command.ReadRange, *pgerror.Error) {
		return func(f *fixture, v command.StateView) (command.ReadRange, *pgerror.Error) {
			c := f.readTracked(&command.Read{Spans: []command.Span{span(0, 20)}, Reverse: reverse, PushdownExpr: program, View: v})
			s := span(0, 20)
			if reverse {
				s.Start = c.StoppedAt + "\x00"
			} else {
				s.End = c.StoppedAt
			}
			return command.ReadRange{Spans: []command.Span{s}, PushdownExpr: program, Fingerprint: c.Fingerprint}, c.Err
		}
	}
	write := func(kind command.WriteKind, program []byte) func(f *fixture, v command.StateView) (command.ReadRange, *pgerror.Error) {
		return func(f *fixture, v command.StateView) (command.ReadRange, *pgerror.Error) {
			e := f.evaluate(&command.EvaluateRequest{View: v, Write: &command.Write{
				Kind: kind, Table: staticTable, PushdownExpr: program, Spans: []command.Span{span(0, 20)}}})
			return command.ReadRange{Spans: []command.Span{{Start: span(0, 20).Start, End: e.Result.Rest[0].Start}}, PushdownExpr: program, Fingerprint: e.Fingerprint}, e.Err
		}
	}
	for _, c := range []struct {
		name    string
		ask     func(f *fixture, v command.StateView) (command.ReadRange, *pgerror.Error)
		reverse bool
	}{
		{"filter of a read", read(inFilter, false), false},
		{"filter of a read, from the end", read(inFilter, true), true},
		{"projection", read(inProject, false), false},
		{"projection, from the end", read(inProject, true), true},
		{"filter of a delete", write(command.Delete, inFilter), false},
		{"assignment", write(command.Update, inSet), false},
	} {
		own := command.OverlayObject{ID: idOf(staticTable, 7), Row: rowOf(7, 0, "own")}
		for _, v := range []command.StateView{{}, {Overlay: []command.OverlayObject{own}}} {
			f := newFixture(t, 1).allSlots(5)
			for id := 1; id < 10; id++ {
				f.write(create(staticTable, id, id-5, 0)) // object 5 has n = 0
			}
			r, failure := c.ask(f, v)
			if failure == nil || failure.Code != pgerror.DivisionByZero {
				t.Fatalf("%s: %v", c.name, failure)
			}
			r.Table = staticTable
			behind, before := 9, 1
			if c.reverse {
				behind, before = 1, 9
			}
			compare := func(what string, change *command.Write, want string) {
				t.Helper()
				f.write(change)
				f.expect(c.name+", "+what, f.validate(&command.TransactionPart{Ranges: []command.ReadRange{r}}), want)
			}
			compare("behind it", increment(staticTable, behind, 0), "yes")
			if len(v.Overlay) > 0 && c.reverse { // fails at 7, on the transaction's own write
				compare("after the transaction's failing row", increment(staticTable, 5, 0), "yes")
			} else {
				compare("at the failing row", increment(staticTable, 5, 0), "conflict")
			}
			r, _ = c.ask(f, command.StateView{Overlay: []command.OverlayObject{{ID: idOf(staticTable, 5), Row: rowOf(5, 0, "own")}}})
			r.Table = staticTable
			compare("nothing", increment(staticTable, behind, 0), "yes")
			compare("before the failing row", increment(staticTable, before, 0), "conflict")
		}
	}
	f := newFixture(t, 1).allSlots(5)
	f.write(create(staticTable, 1, 0, 0))
	targets := []command.Target{{ID: idOf(staticTable, 2)}, {ID: idOf(staticTable, 1)}}
	revision := f.revisionOf(staticTable, 1)
	if c := f.readTracked(&command.Read{Targets: targets, PushdownExpr: inProject}); c.Err == nil || len(c.Revisions) != 2 || c.Revisions[1] != revision {
		t.Errorf("a read: %+v", c)
	}
	w := create(staticTable, 2, 1, 0)
	w.Targets = append(w.Targets, create(staticTable, 1, 1, 0).Targets...)
	e := f.evaluate(&command.EvaluateRequest{Write: w})
	if e.Err == nil || e.Err.Code != pgerror.UniqueViolation || len(e.Effects) != 2 {
		t.Fatalf("an insert: %+v", e)
	}
	for i, want := range []object.Revision{0, revision} {
		if e.Effects[i].Kind != command.EffectNone || e.Effects[i].Row != nil || e.Effects[i].Revision != want {
			t.Errorf("an insert: %+v", e.Effects[i])
		}
	}
}

// If a table in the read set has been altered or dropped since the read, the result is a conflict. A rejection
// would make the statement be planned again endlessly.
func TestSchemaChangeConflictsWithReadSet(t *testing.T) {
	changed := *testTable(t, directoryTable)
	changed.Version++
	for name, change := range map[string]command.Body{
		"changed": &command.InstallTable{Table: &changed}, "dropped": &command.DropTable{Table: directoryTable},
	} {
		f := newFixture(t, 1).allSlots(5)
		f.do(change)
		view := command.StateView{Track: true, Checks: &command.TransactionPart{Tables: []command.TableVersion{{Table: directoryTable, Schema: schemaVersion}}}}
		read := f.readTracked(&command.Read{Spans: wholeTable(staticTable), View: view})
		if read.Rejection != nil || read.Conflict == nil || read.Conflict.Table != directoryTable {
			t.Errorf("%s: a read was rejected with %v, conflict %v", name, read.Rejection, read.Conflict)
		}
		written := f.evaluate(&command.EvaluateRequest{View: view, Write: increment(staticTable, 1, 0)})
		if written.Rejection != nil || written.Conflict == nil || written.Conflict.Table != directoryTable {
			t.Errorf("%s: a write was rejected with %v, conflict %v", name, written.Rejection, written.Conflict)
		}
	}
}

package state

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// fuzzed returns a partition with a prepared transaction and a departed object, and its pinned state.
func fuzzed(f *testing.F) (*fixture, *reads.PinnedState) {
	fx := loaded(f, 20)
	fx.yes(stages(1, puts(3, 33, fx.revisionOf(staticTable, 3)), puts(40, 4, 0)))
	fx.do(departs(50, 2, idOf(staticTable, 5)))
	pinned := must(fx.m.Pin())
	f.Cleanup(pinned.Close)
	return fx, pinned
}

func fuzzedView() command.StateView {
	return command.StateView{
		Include: []object.TransactionID{tx(1)}, Outgoing: []object.LocationVersion{50}, Track: true,
		Overlay: []command.OverlayObject{{ID: idOf(staticTable, 3)}, {ID: idOf(staticTable, 7), Row: rowOf(7, 1, "s")}},
		Checks: &command.TransactionPart{Tables: bothTables,
			Effects: []command.Effect{{Target: command.Target{ID: idOf(staticTable, 100)}}},
			Ranges:  []command.ReadRange{{Table: staticTable, Spans: []command.Span{span(200, 300)}}}},
	}
}

// Every read that can be decoded is answered without a panic, and fails only with a statement error.
func FuzzViews(f *testing.F) {
	f.Add(command.AppendRead(nil, nil, &command.Read{Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable), PushdownExpr: projectAll(),
		Limit: -1, ChunkBytes: 9, View: fuzzedView()}))
	f.Add(command.AppendRead(nil, nil, &command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: projectAll(), Limit: 1, View: fuzzedView(),
		Targets: []command.Target{{ID: idOf(staticTable, 3)}, {ID: idOf(staticTable, 5)}, {ID: idOf(staticTable, 99), Version: 4}}}))
	fx, pinned := fuzzed(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := command.DecodeRead(b)
		if err != nil {
			return
		}
		onPinned, err := pinned.Begin(r)
		if err != nil && len(r.Descriptor) > 0 { // the descriptor is decoded only here, and may be malformed
			return
		}
		for _, q := range []*reads.Query{fx.m.Begin(r), must(onPinned, err)} {
			if err := q.Pin(); err != nil {
				t.Fatal(err)
			}
			for !q.Done() {
				if _, err := q.Next(context.Background()); err != nil {
					t.Fatal(err)
				}
			}
			q.Close()
		}
	})
}

func FuzzEvaluate(f *testing.F) {
	w := increment(staticTable, 3, 0)
	w.Schema = schemaVersion
	f.Add(command.AppendEvaluateRequest(nil, nil, &command.EvaluateRequest{Write: w, View: fuzzedView()}))
	w = create(staticTable, 7, 1, 0)
	w.Schema, w.Conflict, w.PushdownExpr = schemaVersion, command.ConflictUpdates, incrementProgram()
	f.Add(command.AppendEvaluateRequest(nil, nil, &command.EvaluateRequest{Write: w, View: fuzzedView()}))
	w = &command.Write{Kind: command.Delete, Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable)}
	f.Add(command.AppendEvaluateRequest(nil, nil, &command.EvaluateRequest{Write: w, View: fuzzedView()}))
	fx, pinned := fuzzed(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := command.DecodeEvaluateRequest(b)
		if err != nil {
			return
		}
		for _, q := range []*reads.WriteEvaluation{fx.m.Evaluate(e, nil), must(pinned.Evaluate(e, nil))} {
			if err := q.Pin(); err != nil {
				t.Fatal(err)
			}
			if _, err := q.Run(context.Background()); err != nil {
				t.Fatal(err)
			}
			q.Close()
		}
	})
}

func FuzzValidate(f *testing.F) {
	f.Add(command.AppendValidateRequest(nil, nil, &command.ValidateRequest{Part: *fuzzedView().Checks, Since: command.ChangeQuery{Index: 1, MaxObjects: 9}}))
	fx, _ := fuzzed(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		v, err := command.DecodeValidateRequest(b)
		if err != nil {
			return
		}
		q := fx.m.Validate(v)
		defer q.Close()
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		if _, err := q.Run(context.Background()); err != nil {
			t.Fatal(err)
		}
	})
}

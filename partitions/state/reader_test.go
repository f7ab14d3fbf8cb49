package state

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// stages returns a Prepare of the given effects, for a transaction with two participants.
func stages(n int, list ...command.Effect) *command.Prepare { return effects(tx(n), two, list...) }

func (f *fixture) yes(b *command.Prepare) {
	f.t.Helper()
	f.says("prepare", b, "yes")
}

func puts(id, n int, revision object.Revision) command.Effect {
	return effectOn(idOf(staticTable, id), 0, command.EffectPut, revision, rowOf(id, n, "s"))
}

func (f *fixture) evaluate(e *command.EvaluateRequest) *command.EvaluateResult {
	f.t.Helper()
	e.Write.Schema = schemaVersion
	q := f.m.Evaluate(e, nil)
	defer q.Close()
	if err := q.Pin(); err != nil {
		f.t.Fatal(err)
	}
	return must(q.Run(context.Background()))
}

func (f *fixture) validate(part *command.TransactionPart) string {
	f.t.Helper()
	part.Tables = tables
	q := f.m.Validate(&command.ValidateRequest{Part: *part})
	defer q.Close()
	if err := q.Pin(); err != nil {
		f.t.Fatal(err)
	}
	return voteText(&must(q.Run(context.Background())).Vote)
}

func span(from, to int) command.Span {
	return command.Span{Start: idOf(staticTable, from), End: idOf(staticTable, to)}
}

// A read of an object that a prepared transaction has locked exclusively waits for the outcome, because the commit
// may already have been acknowledged. No other read waits. See "The latest state" in DESIGN.md.
func TestReadsWaitForStagedChanges(t *testing.T) {
	f := loaded(t, 10)
	arrived := 0
	f.m.events.Arrived = func() { arrived++ }
	checked := command.Effect{Target: command.Target{ID: idOf(staticTable, 4)}, Revision: f.revisionOf(staticTable, 4)}
	f.yes(stages(1, puts(3, 33, f.revisionOf(staticTable, 3)), checked))
	f.yes(&command.Prepare{Transaction: tx(2), Participants: two, Part: command.TransactionPart{Tables: tables, Writes: []*command.Write{
		{Kind: command.Delete, Table: staticTable, Schema: schemaVersion, Spans: []command.Span{span(7, 9)}}}}})
	reads := []struct {
		name string
		read func() string
		want string // the result after the commits
	}{
		{"target", func() string { return chunkOutcome(t, f.point(staticTable, 3, 0)) }, "3,33,s"},
		{"span", func() string {
			return chunkOutcome(t, f.read(&command.Read{Table: staticTable, Spans: []command.Span{span(3, 5)}}))
		}, "3,33,s 4,4,s"},
		{"target in a locked span", func() string { return chunkOutcome(t, f.point(staticTable, 8, 0)) }, "absent"},
		{"span that overlaps a locked one", func() string {
			return chunkOutcome(t, f.read(&command.Read{Table: staticTable, Spans: []command.Span{span(8, 10)}}))
		}, "9,9,s"},
		{"check of an object", func() string {
			return f.checks(&command.TransactionPart{Tables: tables, Effects: []command.Effect{{Target: command.Target{ID: idOf(staticTable, 3)}}}})
		}, "conflict"},
		{"check of a range", func() string {
			return f.checks(&command.TransactionPart{Tables: tables, Ranges: []command.ReadRange{{Table: staticTable, Spans: []command.Span{span(7, 9)}}}})
		}, "0,0,s"},
		{"evaluation", func() string {
			e := f.evaluate(&command.EvaluateRequest{Write: increment(staticTable, 3, 0)})
			if e.Rejection != nil {
				return rejectionText(e.Rejection)
			}
			return values(t, e.Result.Rows)
		}, "34"},
		{"validation", func() string {
			return f.validate(&command.TransactionPart{Ranges: []command.ReadRange{{Table: staticTable, Spans: []command.Span{span(7, 9)}, Fingerprint: command.Fingerprint{}}}})
		}, "yes"},
	}
	for _, c := range reads {
		f.expect(c.name, c.read(), "awaited")
	}
	f.expect("an object that is only checked", chunkOutcome(t, f.point(staticTable, 4, 0)), "4,4,s")
	f.expect("another object", chunkOutcome(t, f.point(staticTable, 5, 0)), "5,5,s")
	f.expect("a stale read", chunkOutcome(t, f.read(&command.Read{Table: staticTable, MaxStaleness: 10, Spans: []command.Span{span(3, 4)}})), "3,3,s")
	pinned := must(f.m.Pin())
	defer pinned.Close()
	q := must(pinned.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: projectAll(), Limit: -1, Spans: []command.Span{span(3, 4)}}))
	defer q.Close()
	f.expect("a pinned state", chunkOutcome(t, must(q.Next(context.Background()))), "3,3,s")
	before := arrived
	f.do(commits(tx(1)))
	f.do(commits(tx(2)))
	if arrived != before+2 {
		t.Errorf("waiting reads were notified %d times", arrived-before)
	}
	for _, c := range reads {
		f.expect(c.name, c.read(), c.want)
	}
}

// checks reads object 0 from the latest state, and validates p in the same request.
func (f *fixture) checks(p *command.TransactionPart) string {
	f.t.Helper()
	q := f.m.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: projectAll(), Limit: -1,
		Targets: []command.Target{{ID: idOf(staticTable, 0)}}, View: command.StateView{Checks: p}})
	defer q.Close()
	if err := q.Pin(); err != nil {
		f.t.Fatal(err)
	}
	chunk := must(q.Next(context.Background()))
	if chunk.Conflict != nil {
		return "conflict"
	}
	return chunkOutcome(f.t, chunk)
}

// A transaction that is applied over several log entries is visible either completely or not at all. The memory
// that a read needs does not depend on the transaction's size.
func TestLargeTransactionIsVisibleAtomically(t *testing.T) {
	const n = maxFinalizeObjects + 500
	f := loaded(t, 10)
	all := make([]command.Effect, n)
	for i := range all {
		all[i] = puts(100+i, 1, 0)
	}
	f.yes(stages(1, all...))
	count := command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: []*expr.Aggregate{must(expr.NewAggregate("count", true, nil, nil, false, nil))}})
	read := func(p *reads.PinnedState, v command.StateView) string {
		q := must(p.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: count, Limit: -1, Spans: wholeTable(staticTable), View: v}))
		defer q.Close()
		return chunkOutcome(t, must(q.Next(context.Background())))
	}
	include := command.StateView{Include: []object.TransactionID{tx(1)}}
	prepared := must(f.m.Pin())
	defer prepared.Close()
	f.expect("prepared", read(prepared, command.StateView{}), "10")
	f.expect("prepared and included", read(prepared, include), fmt.Sprint(n+10))
	minimum := float64(n) // the minimum, because the store's goroutines allocate too
	for tries := 0; tries < 10 && minimum > n/10; tries++ {
		minimum = min(minimum, testing.AllocsPerRun(1, func() { read(prepared, include) }))
	}
	if minimum > n/10 {
		t.Errorf("%v allocations for %d staged effects", minimum, n)
	}
	if rest := f.do(commits(tx(1))).(*command.FinalizeResult).Rest; len(rest) != 1 {
		t.Fatalf("rest %v", rest)
	}
	partly := must(f.m.Pin())
	defer partly.Close()
	f.expect("in part", read(partly, command.StateView{}), fmt.Sprint(n+10))
	f.expect("partly prepared and included", read(partly, include), fmt.Sprint(n+10))
	f.expect("stale", chunkOutcome(t, f.read(&command.Read{Table: staticTable, MaxStaleness: 5, PushdownExpr: count, Spans: wholeTable(staticTable)})), fmt.Sprint(n+10))
	f.expect("newest", chunkOutcome(t, f.read(&command.Read{Table: staticTable, PushdownExpr: count, Spans: wholeTable(staticTable)})), fmt.Sprint(n+10))
	f.do(commits(tx(1)))
	f.expect("newest", chunkOutcome(t, f.read(&command.Read{Table: staticTable, PushdownExpr: count, Spans: wholeTable(staticTable)})), fmt.Sprint(n+10))
	f.expect("still prepared", read(prepared, command.StateView{}), "10")
}

// Validate reports a conflict if and only if the read set has changed.
func TestValidate(t *testing.T) {
	f := loaded(t, 30)
	less := command.EncodePushdownExpr(&command.PushdownExpr{Filter: must(expr.NewOperator("<", columnN, expr.NewConst(datum.NewInt(3), datum.Int4))),
		Project: []expr.Expr{columnI}})
	chunk := f.readTracked(&command.Read{Spans: []command.Span{span(0, 20)}, PushdownExpr: less})
	r := command.ReadRange{Table: staticTable, Spans: []command.Span{span(0, 20)}, PushdownExpr: less, Fingerprint: chunk.Fingerprint}
	one := command.Effect{Target: command.Target{ID: idOf(staticTable, 5)}, Revision: f.revisionOf(staticTable, 5)}
	none := command.Effect{Target: command.Target{ID: idOf(staticTable, 500)}}
	part := func() *command.TransactionPart {
		return &command.TransactionPart{Ranges: []command.ReadRange{r}, Effects: []command.Effect{one, none}}
	}
	f.expect("nothing has changed", f.validate(part()), "yes")
	f.write(increment(directoryTable, 1, 0))
	f.expect("another table has", f.validate(part()), "yes")
	f.write(increment(staticTable, 7, 0)) // n goes from 7 to 8; the filter rejects both
	f.expect("an object that was not read", f.validate(part()), "yes")
	f.write(create(staticTable, 25, 1, 0)) // fails, because the object exists
	f.write(create(staticTable, 100, 1, 0))
	f.expect("an object outside of the range", f.validate(part()), "yes")
	f.write(increment(staticTable, 12, 0)) // n goes from 2 to 3
	f.expect("an object of the range", f.validate(part()), "conflict")
	r = command.ReadRange{}
	r.Table = staticTable
	f.write(increment(staticTable, 5, 0))
	f.expect("an object", f.validate(&command.TransactionPart{Effects: []command.Effect{one, none}}), "conflict 5")
	f.write(create(staticTable, 500, 1, 0))
	f.expect("one that was not there", f.validate(&command.TransactionPart{Effects: []command.Effect{none}}), "conflict 500")
	f.do(departs(900, 2, idOf(staticTable, 500)))
	f.expect("one that has departed", f.validate(&command.TransactionPart{Effects: []command.Effect{none}}), "elsewhere p2@900")
	unsure := command.Effect{Target: command.Target{ID: idOf(staticTable, 501), MaybeStale: true}}
	f.expect("one whose location is uncertain", f.validate(&command.TransactionPart{Effects: []command.Effect{unsure}}), "elsewhere")
	zero := command.EncodePushdownExpr(&command.PushdownExpr{Filter: must(expr.NewOperator("=", must(expr.NewOperator("/", columnN,
		expr.NewConst(datum.NewInt(0), datum.Int4))), columnN))})
	f.expect("a filter that fails", f.validate(&command.TransactionPart{Ranges: []command.ReadRange{{Table: staticTable, Spans: []command.Span{span(0, 2)}, PushdownExpr: zero}}}), "conflict")
	q := f.m.Validate(&command.ValidateRequest{Part: command.TransactionPart{Tables: []command.TableVersion{{Table: staticTable, Schema: schemaVersion + 1}}}})
	defer q.Close()
	if err := q.Pin(); err != nil {
		t.Fatal(err)
	}
	f.expect("a newer descriptor", voteText(&must(q.Run(context.Background())).Vote), "schema new")
}

// readTracked runs a read with StateView.Track set, and returns its chunk.
func (f *fixture) readTracked(r *command.Read) *command.ReadChunk {
	f.t.Helper()
	r.Schema, r.View.Track = schemaVersion, true
	if r.Table == 0 {
		r.Table = staticTable
	}
	if r.Limit == 0 {
		r.Limit = -1
	}
	if r.PushdownExpr == nil {
		r.PushdownExpr = projectAll()
	}
	q := f.m.Begin(r)
	defer q.Close()
	if err := q.Pin(); err != nil {
		f.t.Fatal(err)
	}
	return must(q.Next(context.Background()))
}

// Validation skips a table that no log entry has changed since the read. The index of the last change survives a
// restart, because it affects the result.
func TestValidationSkipsUnchangedTables(t *testing.T) {
	f := loaded(t, 30)
	f.write(increment(staticTable, 1, 0))
	r := command.ReadRange{Table: staticTable, Spans: wholeTable(staticTable), Fingerprint: command.Fingerprint{Count: 77, Index: f.index}}
	f.write(increment(directoryTable, 1, 0))
	for range 2 {
		f.expect("untouched", f.validate(&command.TransactionPart{Ranges: []command.ReadRange{r}}), "yes")
		r.Fingerprint.Index--
		f.expect("touched", f.validate(&command.TransactionPart{Ranges: []command.ReadRange{r}}), "conflict")
		r.Fingerprint.Index++
		f.expect("prepared", voteText(f.do(&command.Prepare{Transaction: tx(int(f.index)), Participants: two[:1],
			Part: command.TransactionPart{Tables: tables, Ranges: []command.ReadRange{r}}}).(*command.Vote)), "yes")
		f.reopen()
	}
}

// A tracked read of the latest state returns revisions, and reports how far it has scanned.
func TestTrackedReads(t *testing.T) {
	f := loaded(t, 10)
	f.write(remove(staticTable, 4, 0))
	c := f.readTracked(&command.Read{Targets: []command.Target{{ID: idOf(staticTable, 3)}}})
	if len(c.Revisions) != 1 || c.Revisions[0] != f.revisionOf(staticTable, 3) || c.Revisions[0] == 0 {
		t.Errorf("one object: %+v", c)
	}
	c = f.readTracked(&command.Read{Targets: []command.Target{{ID: idOf(staticTable, 4)}, {ID: idOf(staticTable, 3)}}})
	if len(c.Revisions) != 2 || c.Revisions[0] != 0 || c.Revisions[1] != f.revisionOf(staticTable, 3) {
		t.Errorf("two objects: %+v", c)
	}
	for _, c := range []struct {
		read  command.Read
		upto  object.ID
		count int64
	}{
		{command.Read{}, "", 9},
		{command.Read{Limit: 2}, idOf(staticTable, 1) + "\x00", 2},
		{command.Read{Limit: 2, Reverse: true}, idOf(staticTable, 7), 2},
		{command.Read{Limit: 9, Reverse: true}, "", 9},
		{command.Read{Limit: 5, Reverse: true}, idOf(staticTable, 3), 5},
		{command.Read{Limit: 1, Reverse: true, Spans: []command.Span{span(0, 3), span(9, 20)}}, idOf(staticTable, 3), 1},
	} {
		if c.read.Spans == nil {
			c.read.Spans = wholeTable(staticTable)
		}
		if got := f.readTracked(&c.read); got.StoppedAt != c.upto || got.Fingerprint.Count != c.count || got.Fingerprint.Index == 0 {
			t.Errorf("limit %d, reverse %v: %d objects up to %q, want %d up to %q", c.read.Limit, c.read.Reverse, got.Fingerprint.Count, got.StoppedAt, c.count, c.upto)
		}
	}
}

// A volatile filter may accept different objects the next time, so every scanned object is part of the read set.
func TestVolatileFilters(t *testing.T) {
	f := loaded(t, 30)
	half := must(expr.NewOperator("<", must(expr.NewFunction("random")), expr.NewConst(datum.NewFloat(0.5), datum.Float8)))
	program := command.EncodePushdownExpr(&command.PushdownExpr{Filter: half, Project: []expr.Expr{columnI}})
	c := f.readTracked(&command.Read{Spans: []command.Span{span(0, 20)}, Reverse: true, PushdownExpr: program})
	if len(c.Rows) == 0 || len(c.Rows) >= 20 || c.Fingerprint.Count != 20 {
		t.Errorf("%d rows, %d objects", len(c.Rows), c.Fingerprint.Count)
	}
	e := f.evaluate(&command.EvaluateRequest{Write: &command.Write{Kind: command.Delete, Table: staticTable, PushdownExpr: program, Spans: []command.Span{span(0, 20)}}})
	if len(e.Effects) == 0 || len(e.Effects) >= 20 || e.Fingerprint.Count != 20 {
		t.Errorf("%d effects, %d objects", len(e.Effects), e.Fingerprint.Count)
	}
	r := command.ReadRange{Table: staticTable, Spans: []command.Span{span(0, 20)}, PushdownExpr: program, Fingerprint: c.Fingerprint}
	f.write(create(staticTable, 25, 1, 0)) // so that validation does not skip the table
	f.expect("nothing has changed", f.validate(&command.TransactionPart{Ranges: []command.ReadRange{r}}), "yes")
	f.write(increment(staticTable, 3, 0))
	f.expect("an object has", f.validate(&command.TransactionPart{Ranges: []command.ReadRange{r}}), "conflict")
}

// An evaluation sees the transaction's own earlier writes.
func TestEvaluateOnOwnWrites(t *testing.T) {
	f := newFixture(t, 1)
	f.write(create(directoryTable, 1, 1, 10))
	base := must(f.m.Pin())
	defer base.Close()
	r, _, err := (objects.Store{Reader: f.space}).Object(idOf(directoryTable, 1))
	if err != nil {
		t.Fatal(err)
	}
	own := func(id int, n int, version object.LocationVersion) command.OverlayObject {
		o := command.OverlayObject{ID: idOf(directoryTable, id), Version: version}
		if n > 0 {
			o.Row = rowOf(id, n, "s")
		}
		return o
	}
	view := command.StateView{Overlay: []command.OverlayObject{own(1, 0, 10), own(2, 5, 20)}}
	insert := func(id int, version object.LocationVersion, onConflict command.OnConflict) *command.Write {
		w := create(directoryTable, id, 9, version)
		w.Conflict, w.PushdownExpr = onConflict, incrementProgram()
		return w
	}
	for _, c := range []struct {
		name  string
		write *command.Write
		want  string
	}{
		{"create an object that it has deleted", insert(1, 10, 0), fmt.Sprintf("1: put 9 v10 r%d", r.Revision)},
		{"create an object that it has created", insert(2, 20, command.ConflictFails), "23505"},
		{"the same, do nothing", insert(2, 20, command.ConflictSkips), "0: none v20 r0"},
		{"the same, do update", insert(2, 20, command.ConflictUpdates), "1: put 6 v20 r0"},
		{"create a nonexistent object", insert(3, 30, 0), "1: put 9 v30 r0"},
		{"create in a partition that is not the home", insert(4, 0, 0), "elsewhere"},
		{"update an object that it has deleted", increment(directoryTable, 1, 10), fmt.Sprintf("absent: none v10 r%d", r.Revision)},
		{"delete an object that it has created", remove(directoryTable, 2, 20), "1: delete v20 r0"},
		{"update all", &command.Write{Kind: command.Update, Table: directoryTable, PushdownExpr: incrementProgram(), Spans: wholeTable(directoryTable)}, "1: put 6 v20 r0"},
	} {
		f.expect(c.name, evaluationText(t, f.evaluate(&command.EvaluateRequest{Write: c.write, View: view})), c.want)
	}
	checks := &command.TransactionPart{Tables: []command.TableVersion{{Table: directoryTable, Schema: schemaVersion}},
		Effects: []command.Effect{{Target: command.Target{ID: idOf(directoryTable, 1)}, Revision: r.Revision}}}
	e := &command.EvaluateRequest{Write: increment(directoryTable, 1, 10), View: command.StateView{Checks: checks}}
	f.expect("checks hold", evaluationText(t, f.evaluate(e)), fmt.Sprintf("1: put 2 v10 r%d", r.Revision))
	f.write(increment(directoryTable, 1, 10))
	f.expect("checks do not", evaluationText(t, f.evaluate(e)), "conflict")
	// After an included transaction deletes an object, the partition still owns the id.
	d := &command.Prepare{Transaction: tx(1), Participants: two, Part: command.TransactionPart{Writes: []*command.Write{remove(directoryTable, 1, 10)}}}
	d.Part.Writes[0].Schema = schemaVersion
	f.yes(d)
	pinned := must(f.m.Pin())
	defer pinned.Close()
	w := insert(1, 0, 0)
	w.Schema = schemaVersion
	q := must(pinned.Evaluate(&command.EvaluateRequest{Write: w, View: command.StateView{Include: []object.TransactionID{tx(1)}}}, nil))
	defer q.Close()
	f.expect("create an object that an included transaction has deleted", evaluationText(t, must(q.Run(context.Background()))), "1: put 9 v10 r0")
	if e := f.evaluate(&command.EvaluateRequest{Write: &command.Write{}}); e.Rejection == nil {
		t.Errorf("a write to an unknown table: %+v", e)
	}
}

func evaluationText(t testing.TB, e *command.EvaluateResult) string {
	switch {
	case e.Rejection != nil:
		return rejectionText(e.Rejection)
	case e.Err != nil:
		return e.Err.Code
	case e.Conflict != nil:
		return "conflict"
	}
	s := outcome(e.Result) + ":"
	for _, e := range e.Effects {
		switch e.Kind {
		case command.EffectPut:
			s += fmt.Sprintf(" put %d", numberOf(t, e.Row))
		case command.EffectDelete:
			s += " delete"
		case command.EffectNone:
			s += " none"
		}
		s += fmt.Sprintf(" v%d r%d", e.Version, e.Revision)
	}
	return s
}

// The size of an evaluation's result is bounded. An evaluation over spans continues in further steps.
func TestEvaluationsAreBounded(t *testing.T) {
	f := newFixture(t, 1).allSlots(5)
	f.keepLog = false
	big := must(expr.NewFunction("repeat", expr.NewConst(datum.NewText("x"), datum.Text), expr.NewConst(datum.NewInt(4<<20), datum.Int4)))
	var ids []command.Target
	for i := range 10 {
		f.write(create(staticTable, i, 1, 0))
		ids = append(ids, command.Target{ID: idOf(staticTable, i)})
	}
	grow := command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 2, Value: big}}})
	e := f.evaluate(&command.EvaluateRequest{Write: &command.Write{Kind: command.Update, Table: staticTable, PushdownExpr: grow, Spans: wholeTable(staticTable)}})
	if e.Err != nil || len(e.Effects) != 1 || len(e.Result.Rest) != 1 || e.Result.Rest[0].Start != idOf(staticTable, 1) || e.Fingerprint.Count != 1 {
		t.Errorf("%d effects, rest %v, %+v", len(e.Effects), e.Result, e.Err)
	}
	e = f.evaluate(&command.EvaluateRequest{Write: &command.Write{Kind: command.Update, Table: staticTable, PushdownExpr: grow, Targets: ids}})
	if e.Err == nil || e.Err.Code != "54000" {
		t.Errorf("%+v", e.Err)
	}
}

func TestPinnedStateIsReferenceCounted(t *testing.T) {
	f := loaded(t, 5)
	handles := f.store.Stats().OpenHandles
	p := must(f.m.Pin())
	r := &command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: projectAll(), Limit: -1, Spans: wholeTable(staticTable)}
	q := must(p.Begin(r))
	p.Close()
	p.Close()
	f.write(remove(staticTable, 0, 0))
	if c := must(q.Next(context.Background())); len(c.Rows) != 5 {
		t.Errorf("%d rows", len(c.Rows))
	}
	if _, err := p.Begin(r); !errors.Is(err, reads.ErrUnpinned) {
		t.Errorf("begin: %v", err)
	}
	if _, err := p.Transactions(); !errors.Is(err, reads.ErrUnpinned) {
		t.Errorf("transactions: %v", err)
	}
	if _, err := p.Arrived([]object.LocationVersion{1}); !errors.Is(err, reads.ErrUnpinned) {
		t.Errorf("arrived: %v", err)
	}
	q.Close()
	q.Close()
	if now := f.store.Stats().OpenHandles; now != handles {
		t.Errorf("%d handles are open, %d before", now, handles)
	}
}

func TestArrivalsInPinnedState(t *testing.T) {
	f := newFixture(t, 2)
	before := must(f.m.Pin())
	defer before.Close()
	f.do(&command.Arrive{Move: 50, Objects: []command.ArrivingObject{{ID: idOf(directoryTable, 1), Row: rowOf(1, 1, "s")}}})
	after := must(f.m.Pin())
	defer after.Close()
	f.do(&command.RaiseVersionFloor{Floor: 51})
	above := must(f.m.Pin())
	defer above.Close()
	for p, want := range map[*reads.PinnedState]string{before: "[false false]", after: "[true false]", above: "[true false]"} {
		if got := fmt.Sprint(must(p.Arrived([]object.LocationVersion{50, 51}))); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// Transactions transfer money between objects, in one log entry or in two, while readers sum the latest state and
// pinned states. No read may see part of a transaction.
func TestPinsWhileEntriesAreApplied(t *testing.T) {
	const accounts, each, readers, transfers = 20, 100, 3, 400
	f := newFixture(t, 1).allSlots(5)
	f.keepLog = false
	for i := range accounts {
		f.write(create(staticTable, i, each, 0))
	}
	sum := command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: []*expr.Aggregate{must(expr.NewAggregate("sum", false, []expr.Expr{columnN}, nil, false, nil))}})
	done := make(chan struct{})
	var running sync.WaitGroup
	for i := range readers {
		running.Go(func() {
			rnd := rand.New(rand.NewPCG(uint64(i), 3))
			for reading := true; reading; {
				select {
				case <-done:
					reading = false // read once more
				default:
				}
				if err := checkSum(f.m, rnd, sum, accounts*each); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	rnd := rand.New(rand.NewPCG(9, 9))
	n := [accounts]int{}
	for i := range n {
		n[i] = each
	}
	for i := range transfers {
		from, to := rnd.IntN(accounts), rnd.IntN(accounts)
		amount := rnd.IntN(10)
		if from == to || n[from] < amount || n[to]+amount >= 1000 {
			continue
		}
		n[from], n[to] = n[from]-amount, n[to]+amount
		b := stages(i+1, puts(from, n[from], f.revisionOf(staticTable, from)), puts(to, n[to], f.revisionOf(staticTable, to)))
		if rnd.IntN(2) == 0 {
			b.Participants = two[:1]
		}
		f.yes(b)
		f.do(commits(tx(i + 1)))
	}
	close(done)
	running.Wait()
}

// checkSum checks the sum in the latest state, or in a pinned state with some of its transactions included.
func checkSum(m *Machine, rnd *rand.Rand, sum []byte, want int) error {
	r := &command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: sum, Limit: -1, Spans: wholeTable(staticTable)}
	q := m.Begin(r)
	if rnd.IntN(3) > 0 {
		p, err := m.Pin()
		if err != nil {
			return err
		}
		defer p.Close()
		list, err := p.Transactions()
		if err != nil {
			return err
		}
		for _, t := range list {
			if t.State == command.TransactionPrepared && rnd.IntN(2) == 0 {
				r.View.Include = append(r.View.Include, t.ID)
			}
		}
		if q, err = p.Begin(r); err != nil {
			return err
		}
	}
	defer q.Close()
	if err := q.Pin(); err != nil {
		return err
	}
	chunk, err := q.Next(context.Background())
	if err != nil {
		return err
	}
	if chunk.Rejection != nil && chunk.Rejection.Reason == command.NotArrived {
		return nil
	}
	v, err := datum.DecodeTuple(chunk.Rows[0], nil)
	if err != nil {
		return err
	}
	if got := v[len(v)-1]; chunk.Err != nil || got.Int() != int64(want) {
		return fmt.Errorf("the sum is %v (%+v), want %d", v, chunk, want)
	}
	return nil
}

// BenchmarkScanView is like BenchmarkScan, but merges staged effects or an overlay with the stored objects.
func BenchmarkScanView(b *testing.B) {
	f := loaded(b, 10000)
	staged := make([]command.Effect, 1000)
	for i := range staged {
		staged[i] = puts(10*i, 1, f.revisionOf(staticTable, 10*i))
	}
	f.yes(stages(1, staged...))
	less := must(expr.NewOperator("<", columnN, expr.NewConst(datum.NewInt(1), datum.Int4)))
	p := must(f.m.Pin())
	defer p.Close()
	var own []command.OverlayObject
	for i := range 100 {
		own = append(own, command.OverlayObject{ID: idOf(staticTable, 100*i), Row: rowOf(100*i, 1, "s")})
	}
	for _, c := range []struct {
		name string
		view command.StateView
	}{
		{"plain", command.StateView{}}, {"tracked", command.StateView{Track: true}}, {"overlay", command.StateView{Overlay: own}},
		{"staged", command.StateView{Include: []object.TransactionID{tx(1)}}},
	} {
		b.Run(c.name, func(b *testing.B) {
			r := &command.Read{Table: staticTable, Schema: schemaVersion, Limit: -1, Spans: wholeTable(staticTable), View: c.view,
				PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Filter: less, Project: []expr.Expr{columnI}})}
			for b.Loop() {
				q := must(p.Begin(r))
				if chunk := must(q.Next(context.Background())); chunk.Err != nil || chunk.Scanned < 10000 {
					b.Fatal(chunk)
				}
				q.Close()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/10000, "ns/object")
		})
	}
}

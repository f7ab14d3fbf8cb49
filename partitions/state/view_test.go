package state

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/reads"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// TestViews compares reads and evaluations of pinned states with a model made of maps. It uses random states with
// prepared transactions and outgoing moves, includes a random subset of them, and adds random overlays. See "Pinned
// states and views" in DESIGN.md.
func TestViews(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	for _, seed := range modelSeeds() {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			defer func() {
				if t.Failed() {
					t.Logf("to reproduce: go test -run TestViews ./partitions/state -model.seed=%d", seed)
				}
			}()
			rnd := rand.New(rand.NewPCG(seed, 1))
			for range 6 {
				p := newModeledPartition(t, rnd)
				for range 60 {
					p.step()
				}
				p.pin()
				for range 20 {
					p.step() // must not affect the pinned state
				}
				for range 40 {
					p.choose()
					p.checkScan()
					p.checkTargets()
					p.checkEvaluate()
				}
			}
		})
	}
}

const viewIDs = 40

// modelObject is the model of one object.
type modelObject struct {
	n        int
	revision object.Revision
	version  object.LocationVersion
}

type modelObjects map[int]modelObject

// work holds the writes of a prepared transaction, by object. A nil value is a deletion.
type work map[int]*modelObject

// modeledPartition is a partition together with the model of its expected contents.
type modeledPartition struct {
	t    *testing.T
	rnd  *rand.Rand
	f    *fixture
	move object.LocationVersion
	next uint64

	base     modelObjects
	prepared map[object.TransactionID]work
	outgoing map[object.LocationVersion]modelObjects
	departed map[int]bool
	locked   map[int]bool
	ended    map[object.TransactionID]bool // committed but not yet forgotten

	pinned *reads.PinnedState
	snap   *storage.Snapshot // a storage snapshot of the pinned state
	was    painting0

	// view selects the transactions, moves and overlay that a read sees on top of base.
	view  command.StateView
	sees  modelObjects // expected objects, without the overlay
	shown modelObjects // expected objects, with the overlay
}

// painting0 is a copy of the model at the time of the pin.
type painting0 struct {
	base     modelObjects
	prepared map[object.TransactionID]work
	outgoing map[object.LocationVersion]modelObjects
	departed map[int]bool
}

func newModeledPartition(t *testing.T, rnd *rand.Rand) *modeledPartition {
	p := &modeledPartition{
		t: t, rnd: rnd, f: newFixture(t, 1).allSlots(5), move: 100, base: make(modelObjects),
		prepared: make(map[object.TransactionID]work), outgoing: make(map[object.LocationVersion]modelObjects),
		departed: make(map[int]bool), locked: make(map[int]bool), ended: make(map[object.TransactionID]bool),
	}
	p.f.keepLog = false
	return p
}

func (p *modeledPartition) free() (int, bool) {
	id := p.rnd.IntN(viewIDs)
	return id, !p.locked[id] && !p.departed[id]
}

func (p *modeledPartition) step() {
	switch k := p.rnd.IntN(10); {
	case k < 5:
		p.write()
	case k < 7:
		p.prepare()
	case k < 8:
		p.finalize()
	default:
		p.depart()
	}
}

func (p *modeledPartition) write() {
	id, free := p.free()
	if !free {
		return
	}
	n := p.rnd.IntN(900)
	old, exists := p.base[id]
	var w *command.Write
	switch {
	case !exists:
		w = create(staticTable, id, n, 0)
		p.base[id] = modelObject{n: n}
	case p.rnd.IntN(4) == 0:
		w = remove(staticTable, id, 0)
		delete(p.base, id)
	default:
		w = increment(staticTable, id, 0)
		p.base[id] = modelObject{n: old.n + 1, version: old.version}
	}
	p.f.expect("write", outcome(p.f.write(w)), "1")
	if now, exists := p.base[id]; exists {
		now.revision = object.NewRevision(1, p.f.index, false)
		p.base[id] = now
	}
}

var tables = []command.TableVersion{{Table: staticTable, Schema: schemaVersion}}

func (p *modeledPartition) prepare() {
	p.next++
	t := object.TransactionID{Node: object.NodeID("c" + fmt.Sprint(p.next%3)), Incarnation: 1, Sequence: p.next}
	b := &command.Prepare{Transaction: t, Participants: []object.PartitionID{1, 2}, Part: command.TransactionPart{Tables: tables}}
	does := make(work)
	revision := object.NewRevision(1, p.f.index+1, true)
	for range p.rnd.IntN(6) + 1 {
		id, free := p.free()
		if !free {
			continue
		}
		p.locked[id] = true
		old, exists := p.base[id]
		e := command.Effect{Target: command.Target{ID: idOf(staticTable, id)}, Revision: old.revision}
		switch k := p.rnd.IntN(5); {
		case k == 0:
			e.Kind = command.EffectDelete
			if exists {
				does[id] = nil
			}
		case k == 1 && exists: // validated but not written
		default:
			n := p.rnd.IntN(900)
			e.Kind, e.Row = command.EffectPut, rowOf(id, n, "s")
			does[id] = &modelObject{n: n, revision: revision, version: old.version}
		}
		b.Part.Effects = append(b.Part.Effects, e)
	}
	vote := p.f.do(b).(*command.Vote)
	if !vote.Yes() {
		p.t.Fatalf("prepare: %+v", vote)
	}
	p.prepared[t] = does
}

func (p *modeledPartition) finalize() {
	ids := slices.SortedFunc(maps.Keys(p.prepared), stored.CompareTransactions)
	if len(ids) == 0 {
		return
	}
	t := ids[p.rnd.IntN(len(ids))]
	c := &command.Finalize{Commit: []object.TransactionID{t}}
	if p.rnd.IntN(3) == 0 {
		c = &command.Finalize{Abort: c.Commit}
	} else {
		p.ended[t] = true
		for id, o := range p.prepared[t] {
			if delete(p.base, id); o != nil {
				p.base[id] = *o
			}
		}
	}
	p.f.do(c)
	delete(p.prepared, t)
	p.locked = make(map[int]bool)
	for t := range p.prepared {
		for _, o := range p.f.m.transactions.byID[t].held.Objects {
			p.locked[keyOf(o)] = true
		}
	}
}

func (p *modeledPartition) depart() {
	p.move++
	var ids []object.ID
	left := make(modelObjects)
	for range p.rnd.IntN(4) + 1 {
		id, free := p.free()
		o, exists := p.base[id]
		if !free {
			continue
		}
		ids = append(ids, idOf(staticTable, id))
		if exists {
			delete(p.base, id)
			o.version = p.move
			left[id], p.departed[id] = o, true
		}
	}
	if len(ids) == 0 {
		return
	}
	p.f.do(departs(p.move, 2, ids...))
	p.outgoing[p.move] = left
	switch p.rnd.IntN(3) {
	case 0:
		p.f.do(&command.CleanUpMove{Moves: []object.LocationVersion{p.move}})
		delete(p.outgoing, p.move)
	case 1: // the objects move back
		p.move++
		a := &command.Arrive{Move: p.move}
		for _, id := range slices.Sorted(maps.Keys(left)) {
			o := left[id]
			o.n, o.revision, o.version = (o.n+1)%900, o.revision+1, p.move
			a.Objects = append(a.Objects, command.ArrivingObject{ID: idOf(staticTable, id), Row: rowOf(id, o.n, "s"), Revision: o.revision})
			p.base[id] = o
			delete(p.departed, id)
		}
		p.f.do(a)
	}
}

// pin pins the state, and compares its transactions and moves with the model.
func (p *modeledPartition) pin() {
	var err error
	if p.pinned, err = p.f.m.Pin(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(p.pinned.Close)
	p.snap = must(p.f.m.ReadSpace.Load().Snapshot())
	p.t.Cleanup(func() { _ = p.snap.Close() })
	states := make(map[object.TransactionID]command.TransactionState)
	for t := range p.prepared {
		states[t] = command.TransactionPrepared
	}
	for t := range p.ended {
		states[t] = command.TransactionCommitted
	}
	for _, t := range must(p.pinned.Transactions()) {
		if states[t.ID] != t.State || !slices.Equal(t.Participants, []object.PartitionID{1, 2}) {
			p.t.Fatalf("pinned transaction %+v", t)
		}
		delete(states, t.ID)
	}
	if len(states) > 0 {
		p.t.Fatalf("not in the pinned state: %v", states)
	}
	var moves []object.LocationVersion
	for _, m := range must(p.pinned.Outgoing()) {
		moves = append(moves, m.Move)
		if m.To != 2 {
			p.t.Fatalf("%+v", m)
		}
	}
	if !slices.Equal(moves, slices.Sorted(maps.Keys(p.outgoing))) {
		p.t.Fatalf("outgoing %v", moves)
	}
	p.was = painting0{maps.Clone(p.base), maps.Clone(p.prepared), maps.Clone(p.outgoing), maps.Clone(p.departed)}
}

// choose picks random transactions and moves to include, and a random overlay.
func (p *modeledPartition) choose() {
	p.view = command.StateView{Track: p.rnd.IntN(3) > 0}
	p.sees = make(modelObjects)
	for _, m := range slices.Sorted(maps.Keys(p.was.outgoing)) {
		if p.rnd.IntN(2) == 0 {
			p.view.Outgoing = append(p.view.Outgoing, m)
			maps.Copy(p.sees, p.was.outgoing[m])
		}
	}
	p.rnd.Shuffle(len(p.view.Outgoing), func(i, j int) {
		p.view.Outgoing[i], p.view.Outgoing[j] = p.view.Outgoing[j], p.view.Outgoing[i]
	})
	maps.Copy(p.sees, p.was.base)
	for _, t := range slices.SortedFunc(maps.Keys(p.was.prepared), stored.CompareTransactions) {
		if p.rnd.IntN(2) == 0 {
			p.view.Include = append(p.view.Include, t)
			for id, o := range p.was.prepared[t] {
				if delete(p.sees, id); o != nil {
					p.sees[id] = *o
				}
			}
		}
	}
	p.shown = maps.Clone(p.sees)
	if p.rnd.IntN(3) == 0 {
		return
	}
	for id := range viewIDs {
		if p.rnd.IntN(4) > 0 {
			continue
		}
		o := command.OverlayObject{ID: idOf(staticTable, id), Version: p.sees[id].version}
		if p.rnd.IntN(2) == 0 {
			n := p.rnd.IntN(900)
			o.Row = rowOf(id, n, "s")
			p.shown[id] = modelObject{n: n, version: o.Version, revision: p.sees[id].revision}
		} else {
			delete(p.shown, id)
		}
		p.view.Overlay = append(p.view.Overlay, o)
	}
}

func (p *modeledPartition) overlays(id int) bool {
	return overlaid(p.view.Overlay, id)
}

// overlaid reports whether an object of the static table is in an overlay.
func overlaid(own []command.OverlayObject, id int) bool {
	return slices.ContainsFunc(own, func(o command.OverlayObject) bool { return o.ID == idOf(staticTable, id) })
}

// spans returns random spans, and a function that reports whether they contain an id.
func (p *modeledPartition) spans() (spans []command.Span, in func(int) bool) {
	set := make(map[int]bool)
	for range p.rnd.IntN(3) + 1 {
		from, to := p.rnd.IntN(viewIDs+2), p.rnd.IntN(viewIDs+2)
		if p.rnd.IntN(3) == 0 {
			from, to = 0, viewIDs
		}
		spans = append(spans, command.Span{Start: idOf(staticTable, from), End: idOf(staticTable, to)})
		for i := from; i < to; i++ {
			set[i] = true
		}
	}
	return spans, func(id int) bool { return set[id] }
}

// small is the filter n < 450.
var small = must(expr.NewOperator("<", columnN, expr.NewConst(datum.NewInt(450), datum.Int4)))

func (p *modeledPartition) begin(r *command.Read) *reads.Query {
	r.Table, r.Schema, r.View = staticTable, schemaVersion, p.view
	q, err := p.pinned.Begin(r)
	if err != nil {
		p.t.Fatal(err)
	}
	if err := q.Pin(); err != nil {
		p.t.Fatal(err)
	}
	return q
}

func (p *modeledPartition) checkScan() {
	spans, in := p.spans()
	filtered, reverse := p.rnd.IntN(2) == 0, p.rnd.IntN(2) == 0
	limit := int64(-1)
	if p.rnd.IntN(2) == 0 {
		limit = int64(p.rnd.IntN(20))
	}
	prog := &command.PushdownExpr{Project: []expr.Expr{columnI, columnN, expr.NewColumn(5, datum.Int8, "_revision")}, KeyOrder: true}
	if filtered {
		prog.Filter = small
	}
	accepts := func(o modelObject) bool { return !filtered || o.n < 450 }
	var want []string
	for id := range viewIDs {
		if reverse {
			id = viewIDs - 1 - id
		}
		if o, exists := p.shown[id]; exists && in(id) && accepts(o) && (limit < 0 || len(want) < int(limit)) {
			want = append(want, fmt.Sprintf("%d,%d,%d", id, o.n, o.revision))
		}
	}
	encoded := command.EncodePushdownExpr(prog)
	q := p.begin(&command.Read{Spans: spans, Reverse: reverse, Limit: limit, PushdownExpr: encoded, ChunkBytes: p.rnd.IntN(120)})
	defer q.Close()
	var got []string
	for !q.Done() {
		chunk := must(q.Next(context.Background()))
		if chunk.Err != nil || chunk.Rejection != nil {
			p.t.Fatalf("%+v", chunk)
		}
		for _, row := range chunk.Rows {
			got = append(got, values(p.t, [][]byte{row}))
		}
		if p.view.Track {
			p.checkFingerprint(chunk, spans, reverse, in, accepts, encoded)
		}
	}
	if !slices.Equal(got, want) {
		p.t.Fatalf("spans %q, limit %d, reverse %v, view %+v:\n got %q\nwant %q", spans, limit, reverse, p.view, got, want)
	}
	// Check an aggregating read and a sorted read too.
	count := must(expr.NewAggregate("count", true, nil, nil, false, nil))
	total := 0
	for id, o := range p.shown {
		if in(id) && accepts(o) {
			total++
		}
	}
	p.expectRows(command.Read{Spans: spans, Limit: -1}, &command.PushdownExpr{Filter: prog.Filter, Aggregates: []*expr.Aggregate{count}}, fmt.Sprint(total))
	top, best := "", -1
	for id, o := range p.shown {
		if in(id) && accepts(o) && o.n > best {
			top, best = fmt.Sprint(o.n), o.n
		}
	}
	p.expectRows(command.Read{Spans: spans, Limit: 1}, &command.PushdownExpr{Filter: prog.Filter, Project: []expr.Expr{columnN},
		OrderBy: []command.SortKey{{Column: 0, Descending: true}}}, top)
}

func (p *modeledPartition) expectRows(r command.Read, prog *command.PushdownExpr, want string) {
	p.t.Helper()
	r.PushdownExpr = command.EncodePushdownExpr(prog)
	q := p.begin(&r)
	defer q.Close()
	chunk := must(q.Next(context.Background()))
	if got := values(p.t, chunk.Rows); got != want || !q.Done() {
		p.t.Fatalf("got %q, want %q", got, want)
	}
}

// reader returns a storage reader for the pinned state, or for the latest state if none is pinned.
func (p *modeledPartition) reader() storage.Reader {
	if p.pinned != nil {
		return p.snap
	}
	return p.f.m.ReadSpace.Load()
}

// checkFingerprint compares a chunk's fingerprint with the model, and then validates it.
func (p *modeledPartition) checkFingerprint(chunk *command.ReadChunk, spans []command.Span, reverse bool, in func(int) bool, accepts func(modelObject) bool, program []byte) {
	covered := func(id int) bool {
		key := idOf(staticTable, id)
		return in(id) && (chunk.StoppedAt == "" || !reverse && key < chunk.StoppedAt || reverse && key > chunk.StoppedAt)
	}
	var want conflicts.Fingerprint
	for id, o := range p.sees {
		if covered(id) && accepts(o) {
			want.Add([]byte(idOf(staticTable, id)), o.revision)
		}
	}
	if !want.Equals(chunk.Fingerprint) {
		p.t.Fatalf("fingerprint %+v up to %q, want %+v; spans %q, reverse %v", chunk.Fingerprint, chunk.StoppedAt, want, spans, reverse)
	}
	// The fingerprint must validate against the same state, and an altered fingerprint must not.
	r := command.ReadRange{Table: staticTable, PushdownExpr: program, Fingerprint: chunk.Fingerprint}
	for _, s := range command.NormalizeSpans(spans, staticTable) {
		if chunk.StoppedAt != "" && reverse {
			s.Start = max(s.Start, chunk.StoppedAt+"\x00")
		} else if chunk.StoppedAt != "" {
			s.End = min(s.End, chunk.StoppedAt)
		}
		r.Spans = append(r.Spans, s)
	}
	r.Fingerprint.Index = 0 // so that every departure counts as later than the read
	left := !p.f.m.Departures.Complete(staticTable, 0)
	for _, s := range r.Spans {
		left = left || must(conflicts.LeftSince(p.reader(), p.f.m.live.Tables.Get(staticTable).Desc, s, 0))
	}
	p.expectChecks(&command.TransactionPart{Tables: tables, Ranges: []command.ReadRange{r}}, !left)
	if r.Fingerprint.Sum++; p.rnd.IntN(4) == 0 {
		p.expectChecks(&command.TransactionPart{Tables: tables, Ranges: []command.ReadRange{r}}, false)
	}
}

// expectChecks validates checks through a read of no objects, and expects success if hold is true.
func (p *modeledPartition) expectChecks(checks *command.TransactionPart, hold bool) {
	p.t.Helper()
	v := p.view
	v.Checks = checks
	q := must(p.pinned.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: projectAll(), Limit: -1, View: v}))
	defer q.Close()
	chunk := must(q.Next(context.Background()))
	if chunk.Rejection != nil || chunk.Err != nil || (chunk.Conflict == nil) != hold {
		p.t.Fatalf("checks %+v: %+v, want valid: %v", checks, chunk, hold)
	}
}

func (p *modeledPartition) checkTargets() {
	r := &command.Read{Limit: -1, PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Project: []expr.Expr{columnI, columnN}})}
	var want []string
	var absent []int
	var revisions []object.Revision
	elsewhere := false
	for i, id := range p.rnd.Perm(viewIDs)[:p.rnd.IntN(5)+1] {
		r.Targets = append(r.Targets, command.Target{ID: idOf(staticTable, id)})
		revisions = append(revisions, p.sees[id].revision)
		if o, exists := p.shown[id]; exists {
			want = append(want, fmt.Sprintf("%d,%d", id, o.n))
			continue
		}
		absent = append(absent, i)
		_, exists := p.sees[id]
		elsewhere = elsewhere || p.was.departed[id] && !exists && !p.overlays(id)
	}
	q := p.begin(r)
	defer q.Close()
	chunk := must(q.Next(context.Background()))
	if elsewhere {
		p.f.expect("an object that has left", chunkOutcome(p.t, chunk), "elsewhere"+p.redirects(chunk.Rejection))
		return
	}
	got := make([]string, len(chunk.Rows))
	for i, row := range chunk.Rows {
		got[i] = values(p.t, [][]byte{row})
	}
	if chunk.Rejection != nil || !slices.Equal(got, want) || !slices.Equal(chunk.Absent, absent) || p.view.Track != slices.Equal(chunk.Revisions, revisions) {
		p.t.Fatalf("targets %v, view %+v: %+v\nrows %q, want %q\nabsent %v, revisions %v", r.Targets, p.view, chunk, got, want, absent, revisions)
	}
	checks := &command.TransactionPart{Tables: tables}
	for i, t := range r.Targets {
		if !slices.Contains(absent, i) && !p.overlays(keyOf(t.ID)) {
			checks.Effects = append(checks.Effects, command.Effect{Target: t, Revision: revisions[i]})
		}
	}
	p.expectChecks(checks, true)
	if len(checks.Effects) > 0 {
		checks.Effects[p.rnd.IntN(len(checks.Effects))].Revision++
		p.expectChecks(checks, false)
	}
}

// redirects returns the redirect locations from a rejection's text.
func (p *modeledPartition) redirects(r *command.Rejection) string {
	if r == nil {
		return " nowhere"
	}
	return rejectionText(r)[len("elsewhere"):]
}

// checkEvaluate evaluates a random Write, and compares the result with executing it on a reference partition that
// stores the view's objects.
func (p *modeledPartition) checkEvaluate() {
	reference := newFixture(p.t, 1).allSlots(5)
	all := &command.Write{Kind: command.Create, Table: staticTable}
	for _, id := range slices.Sorted(maps.Keys(p.shown)) {
		all.Targets = append(all.Targets, command.Target{ID: idOf(staticTable, id), Row: rowOf(id, p.shown[id].n, "s")})
	}
	reference.write(all)
	w := p.randomWrite()
	if w == nil {
		return
	}
	e := must(p.pinned.Evaluate(&command.EvaluateRequest{Write: w, View: p.view}, nil))
	defer e.Close()
	got := must(e.Run(context.Background()))
	want := reference.write(w)
	if got.Rejection != nil || (got.Err == nil) != (want.Err == nil) {
		p.t.Fatalf("evaluated %+v of %+v, executed %+v", got, w, want)
	}
	if want.Err != nil {
		if got.Err.Code != want.Err.Code || got.Err.Message != want.Err.Message {
			p.t.Fatalf("evaluated %+v, executed %+v", got.Err, want.Err)
		}
		return
	}
	if got.Result.Affected != want.Affected || !slices.Equal(got.Result.Absent, want.Absent) ||
		values(p.t, got.Result.Rows) != values(p.t, want.Rows) {
		p.t.Fatalf("evaluated %+v, executed %+v", got.Result, want)
	}
	after := maps.Clone(p.shown)
	var read conflicts.Fingerprint
	for _, e := range got.Effects {
		id := keyOf(e.ID)
		if e.Revision != p.sees[id].revision {
			p.t.Fatalf("effect %+v, was read with revision %d", e, p.sees[id].revision)
		}
		switch e.Kind {
		case command.EffectPut:
			after[id] = modelObject{n: numberOf(p.t, e.Row)}
		case command.EffectDelete:
			delete(after, id)
		}
	}
	reads := make(map[int]int)
	for id := range viewIDs {
		if c := reference.point(staticTable, id, 0); len(c.Rows) > 0 {
			reads[id] = int(must(datum.DecodeTuple(c.Rows[0], nil))[1].Int())
		}
	}
	for id, o := range after {
		if n, exists := reads[id]; !exists || n != o.n {
			p.t.Fatalf("object %d: evaluated %d, executed %d (%v)", id, o.n, n, exists)
		}
	}
	if len(reads) != len(after) {
		p.t.Fatalf("evaluated %v, executed %v", after, reads)
	}
	for id, o := range p.sees {
		key := idOf(staticTable, id)
		if slices.ContainsFunc(w.Spans, func(s command.Span) bool { return s.Start <= key && key < s.End }) && o.n < 450 {
			read.Add([]byte(key), o.revision)
		}
	}
	if !read.Equals(got.Fingerprint) {
		p.t.Fatalf("print %+v, want %+v", got.Fingerprint, read)
	}
}

// randomWrite returns a random Write. It returns nil if it picks an object that the partition does not own in the
// view.
func (p *modeledPartition) randomWrite() *command.Write {
	w := &command.Write{Kind: command.WriteKind(p.rnd.IntN(3) + 1), Table: staticTable, Schema: schemaVersion}
	prog := command.PushdownExpr{Project: []expr.Expr{columnI, columnN}}
	if w.Kind != command.Create {
		prog.Filter = small
	}
	set := []command.Assignment{{Column: 1, Value: must(expr.NewOperator("+", columnN, expr.NewConst(datum.NewInt(120), datum.Int4)))}}
	switch {
	case w.Kind == command.Update:
		prog.Set = set
	case w.Kind == command.Create:
		if w.Conflict = command.OnConflict(p.rnd.IntN(3)); w.Conflict == command.ConflictUpdates {
			prog.Set = set
		}
	}
	w.PushdownExpr = command.EncodePushdownExpr(&prog)
	if w.Kind != command.Create && p.rnd.IntN(2) == 0 {
		w.Spans, _ = p.spans()
		return w
	}
	for range p.rnd.IntN(4) + 1 {
		id := p.rnd.IntN(viewIDs)
		if _, exists := p.sees[id]; p.was.departed[id] && !exists && !p.overlays(id) {
			return nil
		}
		t := command.Target{ID: idOf(staticTable, id)}
		if w.Kind == command.Create {
			t.Row = rowOf(id, p.rnd.IntN(1000), "s")
		}
		w.Targets = append(w.Targets, t)
	}
	return w
}

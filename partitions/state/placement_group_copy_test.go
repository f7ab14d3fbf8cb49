package state

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/reads"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// largeMoves moves placement group 7 back and forth between two partitions. Both also hold rows of placement groups
// 6 and 8.
type largeMoves struct {
	t           *testing.T
	r           *rand.Rand
	home, other *fixture
	// with and without are reference partitions in which nothing moves. They show the expected contents of a
	// partition that has placement group 7, and of one that does not.
	with, without *fixture
	move, version object.LocationVersion // the latest move, and the move that brought the placement group to home
}

var groupTables = []object.TableID{groupTable, groupSibling}

func newLargeMoves(t *testing.T, seed uint64) *largeMoves {
	static := seed%2 == 0
	l := &largeMoves{t: t, r: rand.New(rand.NewPCG(seed, 1)), move: 20, version: groupVersion(static)}
	l.home, l.other = grouped(t, static)
	l.with, l.without = grouped(t, false)
	neighbours := &command.Arrive{Move: 5, Objects: []command.ArrivingObject{{ID: groupID(t, 6)}, {ID: groupID(t, 8)}}}
	for n := range 8 {
		group := 6 + n/4*2
		neighbours.Objects = append(neighbours.Objects, command.ArrivingObject{ID: memberID(t, groupTables[n%2], group, n), Row: rowOf(group, n, "b"), Revision: 1})
	}
	for _, f := range []*fixture{l.home, l.other, l.with, l.without} {
		f.m.limits.PlacementGroupObjects = 25
		f.do(neighbours)
	}
	l.write(120)
	return l
}

// write creates, updates and deletes random rows of the placement group. Only the partition that owns it accepts
// the writes.
func (l *largeMoves) write(count int) {
	l.t.Helper()
	for range count {
		table, n := groupTables[l.r.IntN(2)], l.r.IntN(60)
		s := []string{"a", "b", "c", "d", strings.Repeat("e", indexes.MinSummarizedRowBytes)}[l.r.IntN(4)+l.r.IntN(20)/19]
		w := command.Write{Kind: command.Create, Table: table}
		target := command.Target{ID: memberID(l.t, table, 7, n)}
		switch l.r.IntN(4) {
		case 0:
			w.Kind = command.Delete
		case 1:
			w.Kind = command.Update
			w.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 2, Value: expr.NewConst(datum.NewText(s), datum.Text)}}})
		default:
			target.Row = rowOf(7, n, s)
		}
		at := func(f *fixture, version object.LocationVersion) string {
			target.Version = version
			w.Targets = []command.Target{target}
			return outcome(f.write(&w))
		}
		l.home.expect("a write", at(l.home, l.version), at(l.with, 10))
		if got := at(l.other, 0); !strings.HasPrefix(got, "elsewhere") {
			l.t.Fatalf("a write in a partition that does not own the placement group: %s", got)
		}
	}
}

// shown reads the tables through every access path and returns the results.
func shown(f *fixture, read func(*command.Read) *command.ReadChunk) (list []string) {
	count := must(expr.NewAggregate("count", true, nil, nil, false, nil))
	b := datum.NewText("b")
	isB := must(expr.NewOperator("=", columnS, expr.NewConst(b, datum.Text)))
	all := command.Span{Start: object.NewID(object.TableID(indexN), nil), End: object.NewID(object.TableID(indexN)+1, nil)}
	for _, table := range groupTables {
		for _, r := range []command.Read{
			{}, {Reverse: true},
			{Spans: []command.Span{{Start: memberID(f.t, table, 7, 20), End: memberID(f.t, table, 7, 40)}}},
			{PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: []*expr.Aggregate{count}})},
			{PushdownExpr: filtered(isB), Lookup: lookupOf(indexSN, []datum.Datum{b}, nil)},
			{Lookup: &command.IndexLookup{Index: object.OID(table), Spans: []command.Span{{Start: memberID(f.t, table, 7, 3)}}},
				PushdownExpr: filtered(must(expr.NewAnd(must(expr.NewOperator("=", columnN, number(3))), must(expr.NewOperator("=", columnI, number(7))))))},
			{Limit: 3, Lookup: &command.IndexLookup{Index: indexN, Order: 1, Reverse: true, Spans: []command.Span{all}},
				PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{OrderBy: []command.SortKey{{Column: 1, Descending: true, NullsFirst: true}, {Column: 0}},
					Project: []expr.Expr{columnI, columnN}})},
		} {
			if r.Table = table; r.Spans == nil {
				r.Spans = wholeTable(table)
			}
			list = append(list, chunkOutcome(f.t, read(&r)))
		}
		for n := range 12 {
			list = append(list, values(f.t, read(&command.Read{Table: table, Targets: []command.Target{{ID: memberID(f.t, table, 7, 5*n)}}}).Rows))
		}
	}
	return list
}

func (l *largeMoves) same(what string, got []string, like *fixture) {
	l.t.Helper()
	for i, want := range shown(like, like.read) {
		if got[i] != want {
			l.t.Fatalf("move %d, %s, read %d: %.300s, not %.300s", l.move, what, i, got[i], want)
		}
	}
}

// check verifies that the whole placement group is visible in one partition, and none of it in the other.
func (l *largeMoves) check() {
	l.t.Helper()
	for f, like := range map[*fixture]*fixture{l.home: l.with, l.other: l.without} {
		l.same(fmt.Sprint("partition ", f.m.partition), shown(f, f.read), like)
		f.expect("a join", f.joinSiblings(command.LeftJoin, 1, 0), like.joinSiblings(command.LeftJoin, 1, 0))
		f.expect("as the group's home", fmt.Sprint(f.ofGroup(groupTable, 7)), fmt.Sprint(like.ofGroup(groupTable, 7)))
		f.checkIndexes()
		f.checkGroupSizes()
	}
}

// between runs random writes, restarts and index build steps between two commands of a move.
func (l *largeMoves) between() {
	l.write(l.r.IntN(6))
	switch f := []*fixture{l.home, l.other}[l.r.IntN(2)]; l.r.IntN(5) {
	case 0:
		f.reopen()
		f.m.limits.PlacementGroupObjects = 25
	case 1:
		x := []object.OID{indexN, indexSN}[l.r.IntN(2)]
		f.build(groupTables[l.r.IntN(2)], x)
	}
}

// checkInTransit checks that a placement group in transit is visible in neither partition, and that a read that includes
// the outgoing move sees all of it.
func (l *largeMoves) checkInTransit(b *command.Depart) {
	l.t.Helper()
	p := must(l.home.m.Pin())
	defer p.Close()
	for _, f := range []*fixture{l.home, l.other} {
		l.same("in transit", shown(f, f.read), l.without)
	}
	l.home.says("a statement over all rows", &command.Prepare{Transaction: transitID(uint64(b.Move)), Participants: two, Part: command.TransactionPart{
		Tables: []command.TableVersion{{Table: groupTable, Schema: schemaVersion}}, Ranges: []command.ReadRange{{Table: groupTable, Spans: wholeTable(groupTable)}},
	}}, "awaited")
	row := &command.Write{Kind: command.Delete, Table: groupTable, Targets: []command.Target{{ID: memberID(l.t, groupTable, 7, 5), Version: b.Move, Arriving: true}}}
	l.other.expect("a redirected command", fmt.Sprint(must(l.other.m.AwaitsArrival(row)), " ", outcome(l.other.write(row))), "true awaited")
	l.same("outgoing", shown(l.home, func(r *command.Read) *command.ReadChunk {
		r.Schema, r.View.Outgoing = schemaVersion, []object.LocationVersion{b.Move}
		if r.PushdownExpr == nil {
			r.PushdownExpr = projectAll()
		}
		if r.Limit == 0 {
			r.Limit = -1
		}
		q := must(p.Begin(r))
		defer q.Close()
		return must(q.Next(context.Background()))
	}), l.with)
}

// step performs one step of the move. It randomly uses a single-entry move, separate Depart and Arrive commands or
// a mix of both, and resends commands.
func (l *largeMoves) step(copyOnly bool) command.CopyState {
	l.t.Helper()
	l.move += 10
	from, to := l.home, l.other
	b := departure(l.t, l.move, to.m.partition, 7)
	b.Rows, b.CopyOnly = uint32(5+l.r.IntN(30)), copyOnly
	var answers []*command.DepartResult
	atOnce := l.r.IntN(4) == 0
	if atOnce {
		transfer(l.t, from, to, b)
	}
	for range 1 + l.r.IntN(2) {
		d := from.do(b).(*command.DepartResult)
		answers = append(answers, d)
		if !d.Objects[0].Gone {
			l.between()
		} else if !atOnce {
			l.checkInTransit(b)
		}
	}
	if l.r.IntN(4) == 0 {
		transfer(l.t, from, to, b)
	}
	for _, i := range l.r.Perm(len(answers)) { // the results may arrive in any order
		to.do(b.ArriveCommand(answers[i]))
	}
	from.do(&command.CleanUpMove{Moves: []object.LocationVersion{l.move}})
	if from.m.Outgoing() != 0 || len(from.m.movesInTransit) != 0 {
		l.t.Fatalf("move %d is still outgoing", l.move)
	}
	if answers[0].Objects[0].Gone {
		l.home, l.other, l.version = to, from, l.move
	}
	if l.r.IntN(3) == 0 {
		from.do(&command.RaiseVersionFloor{Floor: l.move + 1})
		to.do(&command.RaiseVersionFloor{Floor: l.move + 1})
	}
	l.between()
	l.check()
	return answers[0].Objects[0].Copy
}

// discard sends Discard to both partitions, and checks that nothing is left of the copy.
func (l *largeMoves) discard() *command.Discard {
	l.t.Helper()
	l.move += 10
	b := &command.Discard{Move: l.move, Groups: []object.ID{groupID(l.t, 7)}}
	for f, like := range map[*fixture]*fixture{l.home: l.with, l.other: l.without} {
		for len(f.do(b).(*command.Result).Rest) > 0 {
			l.check()
		}
		for key := range content(l.t, f.space) {
			if key[0] == stored.PrefixCopies || key[0] == stored.PrefixRewritten {
				l.t.Fatalf("%q is left", key)
			}
		}
		f.expect("rows that are stored", fmt.Sprint(count(f)), fmt.Sprint(count(like)))
	}
	return b
}

// TestLargeGroupsAreCopied checks invariant 1 of ARCHITECTURE.md for a placement group that is too large for one
// step. While it is copied and written, every kind of read sees all of it in one partition and none of it in the
// other. The same holds after the switchover, and after the move is canceled.
func TestLargeGroupsAreCopied(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	seen := map[command.CopyState]int{}
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			l := newLargeMoves(t, seed)
			last := &command.Discard{}
			for range 3 {
				state, cancelled := command.NotCopied, false
				for state != command.Switched && !cancelled {
					state, cancelled = l.step(state.Incomplete()), l.r.IntN(20) == 0
					seen[state]++
					l.home.do(last) // a late Discard from the previous move
					l.other.do(last)
				}
				last = l.discard()
			}
		})
	}
	if len(seen) != 5 || seen[command.NotCopied] > 0 {
		t.Errorf("steps by state: %v", seen)
	}
}

// copied returns two partitions. The first owns placement group 7 with the rows 0, 2, ..., 198, and the second has
// a complete copy of it. last is the Depart that switches over.
func copied(t *testing.T) (a, b *fixture, last *command.Depart) {
	a, b = grouped(t, false)
	for n := range 100 {
		a.createMember(groupTable, 7, 2*n, 10)
	}
	for i := range 2 {
		step := departure(t, object.LocationVersion(20+i), 2, 7)
		step.Rows, step.CopyOnly = 60, i > 0
		b.do(step.ArriveCommand(a.do(step).(*command.DepartResult)))
	}
	return a, b, departure(t, 30, 2, 7)
}

// A switchover that hits row locks leaves the placement group in place and keeps its copy usable. The first result
// of a Depart stands, whichever locks are held when it is resent.
func TestRowLocksPreventSwitchover(t *testing.T) {
	a, b, last := copied(t)
	for _, step := range []struct {
		move   object.LocationVersion
		locked bool
		want   command.DepartedObject
		rows   string
	}{
		{30, true, command.DepartedObject{Locked: true, Copy: command.Copying}, "101 -1"},
		{30, false, command.DepartedObject{Locked: true, Copy: command.Copying}, "101 -1"},
		{40, false, command.DepartedObject{Gone: true, Copy: command.Switched}, "-1 101"},
		{40, true, command.DepartedObject{Gone: true, Copy: command.Switched}, "-1 101"},
	} {
		if last.Move, last.Locked = step.move, nil; step.locked {
			last.Locked = last.Objects
		}
		departed := a.do(last).(*command.DepartResult)
		b.do(last.ArriveCommand(departed))
		if step.move == 30 && step.locked {
			a.createMember(groupTable, 7, 1, 10) // written by the lock holder
		}
		a.expect("the response", fmt.Sprint(departed.Objects[0]), fmt.Sprint(step.want))
		a.expect("rows in both partitions", fmt.Sprint(a.ofGroup(groupTable, 7), b.ofGroup(groupTable, 7)), step.rows)
		a.reopen()
	}
}

// Copy steps do not conflict with a transaction that has read ranges of the placement group. The switchover
// conflicts in both partitions, even if the ranges were empty.
func TestSwitchoverConflictsWithRangeReads(t *testing.T) {
	a, b, last := copied(t)
	read := func(f *fixture, from, to int) *command.TransactionPart {
		spans := []command.Span{{Start: memberID(t, groupTable, 7, from), End: memberID(t, groupTable, 7, to)}}
		c := f.readTracked(&command.Read{Table: groupTable, Schema: schemaVersion, Spans: spans, Limit: -1, View: command.StateView{Track: true}})
		return &command.TransactionPart{Ranges: []command.ReadRange{{Table: groupTable, Spans: spans, Fingerprint: c.Fingerprint}}}
	}
	some, none, nothingYet := read(a, 30, 40), read(a, 31, 32), read(b, 30, 40)
	a.createMember(groupTable, 7, 1, 10)
	step := departure(t, 25, 2, 7)
	step.CopyOnly = true
	b.do(step.ArriveCommand(a.do(step).(*command.DepartResult)))
	a.expect("the source, while it is copied", a.validate(some)+a.validate(none), "yesyes")
	b.expect("the destination, while it is copied", b.validate(nothingYet), "yes")
	nothingYet = read(b, 30, 40)
	b.do(last.ArriveCommand(a.do(last).(*command.DepartResult)))
	a.expect("rows have departed", a.validate(some), "conflict")
	a.expect("rows might have departed", a.validate(none), "conflict")
	b.expect("rows have arrived", b.validate(nothingYet), "conflict")
}

// Locks do not block copy steps, and the copy includes the writes that are made under those locks. The switchover
// waits for the locks in both partitions.
func TestOnlySwitchoverWaitsForLocks(t *testing.T) {
	a, b, last := copied(t)
	a.says("a transaction deletes a row", prep(tx(1), two, &command.Write{Kind: command.Delete, Table: groupTable, Schema: schemaVersion,
		Targets: []command.Target{{ID: memberID(t, groupTable, 7, 4), Version: 10}}}), "yes")
	b.says("another has read all rows", &command.Prepare{Transaction: tx(2), Participants: two, Part: command.TransactionPart{
		Tables: []command.TableVersion{{Table: groupTable, Schema: schemaVersion}},
		Ranges: []command.ReadRange{{Table: groupTable, Spans: []command.Span{{Start: memberID(t, groupTable, 7, 30), End: memberID(t, groupTable, 7, 40)}}}},
	}}, "yes")
	step := departure(t, 25, 2, 7)
	step.CopyOnly = true
	if _, done := transfer(t, a, b, step); !done {
		t.Fatal("the copy was blocked by a lock")
	}
	a.wantQueued("the switchover", last)
	a.do(commits(tx(1)))
	b.wantQueued("its arrival", last.ArriveCommand(a.do(last).(*command.DepartResult)))
	b.do(aborts(tx(2)))
	b.expect("rows", fmt.Sprint(b.ofGroup(groupTable, 7)), "99")
}

// Events.Lagging fires if the steps of a copy make no progress, but not if the copy merely has many rows to catch
// up on.
func TestLaggingCopyIsReported(t *testing.T) {
	a, _ := grouped(t, false)
	reported, move := 0, object.LocationVersion(20)
	a.m.events.Lagging = func([]command.Span) { reported++ }
	create := func(from, to int) {
		for n := from; n < to; n++ {
			a.createMember(groupTable, 7, n, 10)
		}
	}
	step := func() command.CopyState {
		move++
		b := departure(t, move, 2, 7)
		b.Rows, b.CopyOnly = 1, move > 21
		return a.do(b).(*command.DepartResult).Objects[0].Copy
	}
	create(500, 502)
	step()
	create(0, 2*maxStalledSteps)
	for range 2 * maxStalledSteps {
		step()
	}
	a.expect("while the copy makes progress", fmt.Sprint(reported, step() == command.CaughtUp), "0 true")
	for n := range maxStalledSteps {
		create(600+2*n, 602+2*n)
		step()
	}
	a.expect("with faster writers", fmt.Sprint(reported), "1")
}

// A replica that has restarted has forgotten the progress of a copy, but must store the same bytes as the others.
func TestRestartDuringStalledCopy(t *testing.T) {
	run := func(restarts bool) (command.CopyState, map[string]string) {
		a, _ := grouped(t, false)
		move := object.LocationVersion(20)
		createAndStep := func(rows ...int) command.CopyState {
			for _, n := range rows {
				a.createMember(groupTable, 7, n, 10)
			}
			move++
			b := departure(t, move, 2, 7)
			b.Rows, b.CopyOnly, b.OmitsStall = 1, move > 21, true
			return a.do(b).(*command.DepartResult).Objects[0].Copy
		}
		createAndStep(500, 501)
		for createAndStep() != command.CaughtUp {
		}
		if restarts {
			a.reopen()
		}
		return createAndStep(1, 2, 3, 4), content(t, a.space)
	}
	state, want := run(false)
	if _, got := run(true); state != command.Stalled || !maps.Equal(got, want) {
		t.Errorf("the copy has the state %d, want Stalled; the replicas are equal: %t", state, maps.Equal(got, want))
	}
}

// A bulk load that hits a hidden row of a copy is redirected, and does not report a duplicate key.
func TestHiddenRowsAreNotDuplicates(t *testing.T) {
	_, b, _ := copied(t)
	b.says("a load", &command.Prepare{Transaction: tx(1), Participants: two, Bulk: command.BulkPart{Spans: wholeTable(groupTable)}, Part: command.TransactionPart{
		Tables:  []command.TableVersion{{Table: groupTable, Schema: schemaVersion}},
		Effects: []command.Effect{effectOn(memberID(t, groupTable, 7, 4), 0, command.EffectPut, 0, rowOf(7, 4, "x"))},
	}}, "elsewhere")
}

// Dropping the last member table of a placement group deletes its copies.
func TestDropTableDeletesCopies(t *testing.T) {
	a, b, _ := copied(t)
	a.createMember(groupTable, 7, 1, 10)
	for _, f := range []*fixture{a, b} {
		for _, table := range groupTables {
			f.do(&command.DropTable{Table: table})
		}
		for key := range content(t, f.space) {
			if key[0] == stored.PrefixCopies || key[0] == stored.PrefixRewritten {
				t.Errorf("%q is left", key)
			}
		}
	}
}

// A destination forgets a copy whose tables were replaced, and the placement group can still move there.
func TestReplacingTablesDiscardsCopies(t *testing.T) {
	a, b, last := copied(t)
	for _, f := range []*fixture{a, b} {
		f.do(&command.DropTable{Table: groupTable})
	}
	b.expect("copies", fmt.Sprint(len(b.m.copies)), "0")
	a.createMember(groupSibling, 7, 1, 10)
	b.do(last.ArriveCommand(a.do(last).(*command.DepartResult)))
	b.expect("rows", fmt.Sprint(b.ofGroup(groupSibling, 7)), "1")
}

// Commands over key ranges do not see the hidden rows of a copy, and those rows do not count towards the placement
// group's size.
func TestRangesSkipHiddenRows(t *testing.T) {
	_, b, _ := copied(t)
	all := func() *command.Write {
		return &command.Write{Kind: command.Delete, Table: groupTable, Schema: schemaVersion, Spans: wholeTable(groupTable)}
	}
	b.expect("a write", outcome(b.write(all())), "0")
	vote := b.do(&command.Prepare{Transaction: tx(1), Participants: two, Part: command.TransactionPart{
		Tables: []command.TableVersion{{Table: groupTable, Schema: schemaVersion}},
		Ranges: []command.ReadRange{{Table: groupTable, Spans: wholeTable(groupTable)}}, Writes: []*command.Write{all()},
	}}).(*command.Vote)
	if !vote.Yes() || vote.Results[0].Affected != 0 {
		t.Errorf("a transaction that found no rows and deletes all rows: %s", voteText(vote))
	}
	budget := 1000
	if size, _, err := b.m.PlacementGroupSize(context.Background(), groupID(t, 7), &budget); err != nil || size.Objects != 0 {
		t.Errorf("size: %+v, %v", size, err)
	}
}

// Commands in the same log entry as an Arrive see the rows exactly from the switchover on. A state that was pinned
// earlier does not change.
func TestSwitchoverWithinSharedLogEntry(t *testing.T) {
	a, b, last := copied(t)
	deletion := func(n int, version object.LocationVersion) *command.Command {
		return b.command(&command.Write{Kind: command.Delete, Table: groupTable, Schema: schemaVersion,
			Targets: []command.Target{{ID: memberID(t, groupTable, 7, n), Version: version}}})
	}
	a.createMember(groupTable, 7, 1, 10)
	step := departure(t, 25, 2, 7)
	step.CopyOnly = true
	o := b.entry(b.command(step.ArriveCommand(a.do(step).(*command.DepartResult))), deletion(1, 0))
	if got := outcome(o[1].(*command.Result)); !strings.HasPrefix(got, "elsewhere") {
		t.Errorf("after a step: %s", got)
	}
	a.do(deletion(6, 10).Body)
	before := []*reads.PinnedState{must(a.m.Pin()), must(b.m.Pin())}
	defer before[0].Close()
	defer before[1].Close()
	o = b.entry(deletion(4, 0), deletion(6, 0), b.command(last.ArriveCommand(a.do(last).(*command.DepartResult))), deletion(4, last.Move))
	b.expect("after the switchover", fmt.Sprint(outcome(o[3].(*command.Result)), " ", b.ofGroup(groupTable, 7)), "1 99")
	for i, p := range before {
		q := must(p.Begin(&command.Read{Table: groupTable, Schema: schemaVersion, Spans: wholeTable(groupTable), Limit: -1, PushdownExpr: projectAll()}))
		defer q.Close()
		b.expect("pinned rows", fmt.Sprint(len(must(q.Next(context.Background())).Rows)), []string{"100", "0"}[i])
	}
}

// A read without a snapshot uses the spans that are hidden when it reads, not those at the time of Pin.
func TestSwitchoverDuringRead(t *testing.T) {
	a, _, last := copied(t)
	q := a.m.Begin(&command.Read{Table: groupTable, Schema: schemaVersion, Limit: -1, PushdownExpr: projectAll(),
		Targets: []command.Target{{ID: memberID(t, groupTable, 7, 4), Version: 10}}})
	defer q.Close()
	if err := q.Pin(); err != nil {
		t.Fatal(err)
	}
	a.do(last)
	if got := chunkOutcome(t, must(q.Next(context.Background()))); !strings.HasPrefix(got, "elsewhere") {
		t.Errorf("a departed row: %s", got)
	}
}

// A small placement group that does not fit in the rest of a step is deferred to the next step, not copied in
// pieces.
func TestSmallGroupsAreNotCopied(t *testing.T) {
	a, _ := grouped(t, false)
	for n := range 20 {
		a.createMember(groupTable, 7+n%2, n, 10)
	}
	b := departure(t, 20, 2, 7, 8)
	b.Rows = 15
	if d := a.do(b).(*command.DepartResult); !d.Objects[0].Gone || !d.Objects[1].Deferred || len(d.Members) != 10 {
		t.Errorf("%+v, %d rows", d.Objects, len(d.Members))
	}
}

// BenchmarkCatchingUp measures a step that copies rewritten rows. All rows of the placement group were written
// during the copy, and writes continue.
func BenchmarkCatchingUp(b *testing.B) {
	const rows, each = 100_000, 512
	source, _ := grouped(b, false)
	source.keepLog = false
	write := func(kind command.WriteKind, from, to int) {
		w := &command.Write{Kind: kind, Table: groupTable, Schema: schemaVersion}
		for n := from; n < to; n++ {
			w.Targets = append(w.Targets, command.Target{ID: memberID(b, groupTable, 7, -n), Version: 10, Row: rowOf(7, -n, "x")})
		}
		if kind == command.Update {
			w.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 2, Value: expr.NewConst(datum.NewText("y"), datum.Text)}}})
		}
		if got := source.write(w); got.Affected != int64(to-from) {
			b.Fatal(outcome(got))
		}
	}
	move := object.LocationVersion(20)
	step := func(maximum uint32) command.CopyState {
		move++
		d := departure(b, move, 2, 7)
		d.Rows, d.CopyOnly = maximum, move > 21
		state := source.do(d).(*command.DepartResult).Objects[0].Copy
		source.do(&command.CleanUpMove{Moves: []object.LocationVersion{move}})
		return state
	}
	for n := 0; n < rows; n += 100 {
		write(command.Create, n, n+100)
	}
	for step(512) != command.CaughtUp {
	}
	var steps int
	var longest time.Duration
	for b.Loop() {
		for _, c := range source.m.copies {
			c.Reached = ""
		}
		for n := 0; n < rows; n += 100 {
			write(command.Update, n, n+100)
		}
		for state := command.CatchingUp; state != command.CaughtUp; steps++ {
			write(command.Update, steps*7919%rows, steps*7919%rows+1)
			began := time.Now()
			state = step(each)
			longest = max(longest, time.Since(began))
		}
	}
	b.ReportMetric(float64(steps)/float64(b.N), "steps/op")
	b.ReportMetric(longest.Seconds()*1000, "longest-ms")
}

package state

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

const splitVersion object.LocationVersion = 100

// split is a slot split in which partition 1 gives the odd slots to partition 2.
type split struct {
	t             *testing.T
	source, added *fixture
	state         command.SplitState
}

// newSplit returns a split that has not begun. The static table has the keys from 0 to rows-1.
func newSplit(t *testing.T, rows int) *split {
	s := &split{t: t, source: newFixture(t, 1).allSlots(1), added: fixtureOf(t, 2)}
	for id := range rows {
		s.source.says("create", create(staticTable, id, id%100, 0), "1")
	}
	return s
}

func (s *split) command(step command.SplitStep) *command.SplitSlots {
	b := &command.SplitSlots{Step: step, Version: splitVersion, To: 2}
	for slot := object.HashSlot(1); slot < object.NumHashSlots && step == command.SplitBegin; slot += 2 {
		b.Slots = append(b.Slots, slot)
	}
	return b
}

func (s *split) leaves(key int) bool {
	return s.source.m.live.Tables.Get(staticTable).Desc.Slot(idOf(staticTable, key))%2 == 1
}

// key returns the lowest key that leaves, or that stays.
func (s *split) key(leaves bool) (key int) {
	for s.leaves(key) != leaves {
		key++
	}
	return key
}

// step executes a step that must not be rejected.
func (s *split) step(step command.SplitStep) {
	s.t.Helper()
	var outcome any
	if c := s.source.command(s.command(step)); step == command.SplitCopy {
		outcome = applyShared(s.t, []proposal{{to: []*fixture{s.source, s.added}, commands: []*command.Command{c, c}}})[0].results[0]
	} else {
		outcome = s.source.entry(c)[0]
	}
	result, ok := outcome.(*command.SplitResult)
	if !ok {
		s.t.Fatalf("step %d: %s", step, answer(outcome))
	}
	s.state = result.State
}

func (s *split) copyUntil(state command.SplitState) {
	s.t.Helper()
	for s.state < state {
		s.step(command.SplitCopy)
	}
}

func (s *split) handOver() {
	s.t.Helper()
	s.step(command.SplitBegin)
	s.copyUntil(command.SplitCaughtUp)
	s.step(command.SplitSwitch)
	s.copyUntil(command.SplitHandedOver)
}

func (s *split) purge() {
	s.t.Helper()
	for s.state < command.SplitDone {
		s.step(command.SplitPurge)
	}
}

func (f *fixture) allRows(table object.TableID, layout object.PartitionID) string {
	return chunkOutcome(f.t, f.read(&command.Read{Table: table, Spans: wholeTable(table), Layout: layout}))
}

// A split with random writes and restarts between its steps leaves each row, with its index entries, in exactly the
// partition of its slot.
func TestSlotSplitUnderWrites(t *testing.T) {
	count := command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: []*expr.Aggregate{must(expr.NewAggregate("count", true, nil, nil, false, nil))}})
	for seed := range uint64(effort.Pick(2, 6)) {
		rnd, s, model := rand.New(rand.NewPCG(seed, 1)), newSplit(t, 0), map[int]string{}
		s.source.build(staticTable, indexN)
		s.source.says("a row that is not hash-placed", create(directoryTable, 1, 1, 5), "1")
		write := func() {
			key := rnd.IntN(120)
			f, text := s.source, strings.Repeat("x", []int{1, 2, indexes.MinSummarizedRowBytes}[rnd.IntN(3)])
			if s.leaves(key) && s.state >= command.SplitSwitched {
				if f.says("write a row that has left", create(staticTable, key, 1, 0), "elsewhere"); s.state < command.SplitPurging {
					return
				}
				f = s.added
			}
			w := create(staticTable, key, rnd.IntN(100), 0)
			w.Targets[0].Row = rowOf(key, len(text)%100, text)
			if model[key] != "" {
				f.says("delete", remove(staticTable, key, 0), "1")
				delete(model, key)
			}
			if rnd.IntN(4) > 0 {
				f.says("create", w, "1")
				model[key] = fmt.Sprintf("%d,%d,%s", key, len(text)%100, text)
			}
		}
		check := func(f *fixture, has func(key int) bool) {
			var want []string
			for _, key := range slices.Sorted(maps.Keys(model)) {
				if has(key) {
					want = append(want, model[key])
				}
			}
			what := fmt.Sprintf("seed %d, partition %d, state %d", seed, f.m.partition, s.state)
			f.expect(what, f.allRows(staticTable, 0), strings.Join(want, " "))
			slices.Reverse(want)
			f.expect(what+", reversed", chunkOutcome(t, f.read(&command.Read{Table: staticTable, Spans: wholeTable(staticTable), Reverse: true})), strings.Join(want, " "))
			f.expect(what+", counted", chunkOutcome(t, f.read(&command.Read{Table: staticTable, Spans: wholeTable(staticTable), PushdownExpr: count})), fmt.Sprint(len(want)))
			f.checkIndexes()
		}
		for range 150 {
			write()
		}
		steps := 0
		for s.step(command.SplitBegin); s.state < command.SplitDone; steps++ {
			if rnd.IntN(3) == 0 {
				s.source.reopen()
				s.added.reopen()
				s.step(command.SplitBegin) // a new leader of the oracle starts again
			}
			s.source.m.limits.PlacementGroupObjects = 8
			for range rnd.IntN(4) {
				write()
			}
			switch {
			case s.state >= command.SplitHandedOver:
				s.step(command.SplitPurge)
			case s.state == command.SplitCaughtUp && rnd.IntN(2) == 0:
				s.step(command.SplitSwitch)
			default:
				s.step(command.SplitCopy)
			}
			check(s.source, func(key int) bool { return s.state < command.SplitSwitched || !s.leaves(key) })
			if s.state >= command.SplitHandedOver {
				check(s.added, s.leaves)
			}
		}
		a, b := s.source.m.Sizes(), s.added.m.Sizes()
		if int(a[staticTable].Objects+b[staticTable].Objects) != len(model) || a[directoryTable].Objects != 1 || b[directoryTable].Objects != 0 ||
			a[staticTable].Markers+b[staticTable].Markers != 0 || steps < 10 {
			t.Errorf("seed %d: sizes %v and %v for %d rows after %d steps", seed, a, b, len(model), steps)
		}
		if unbuilt := s.added.m.PendingIndexBuilds(); len(unbuilt) > 0 {
			t.Errorf("the new partition has not built %v", unbuilt)
		}
		for key := range content(t, s.source.space) {
			if key[0] == stored.PrefixSplit || key[0] == stored.PrefixSplitChanges {
				t.Errorf("the source still has the key %q", key)
			}
		}
	}
}

// Requests for key ranges that miss the new partition fail from the switch on, also for a table whose rows stay. A state
// that was pinned earlier still answers them.
func TestSlotSplitRejectsOldLayout(t *testing.T) {
	s := newSplit(t, 20)
	f := s.source
	before, pinned := f.allRows(staticTable, 1), must(f.m.Pin())
	defer pinned.Close()
	read := command.ReadRange{Table: directoryTable, Spans: wholeTable(directoryTable), Fingerprint: command.Fingerprint{Index: f.index}}
	validate := func() string {
		return answer(f.do(&command.Prepare{Transaction: tx(1), Participants: []object.PartitionID{1}, Part: command.TransactionPart{Tables: bothTables, Ranges: []command.ReadRange{read}}}))
	}
	s.step(command.SplitBegin)
	s.copyUntil(command.SplitCaughtUp)
	f.expect("before the switch", f.allRows(staticTable, 1)+validate(), before+"yes")
	f.expect("a replica that lags behind the sender's catalog", f.allRows(staticTable, 2), "busy")
	f.expect("an incomplete copy", chunkOutcome(t, s.added.point(staticTable, s.key(true), 0)), "busy")
	s.handOver()
	s.purge()
	f.reopen()
	for _, table := range []object.TableID{staticTable, directoryTable} {
		f.expect("scan", f.allRows(table, 1), "layout old")
		f.says("delete", &command.Write{Kind: command.Delete, Table: table, Spans: wholeTable(table), Layout: 1}, "layout old")
	}
	if got := validate(); !strings.HasPrefix(got, "conflict") {
		t.Errorf("a range that was read before the switch: %s", got)
	}
	read.Fingerprint.Index = f.index
	f.expect("a range that was read after it", validate()+f.allRows(directoryTable, 2), "yes")

	q := must(pinned.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable), PushdownExpr: projectAll(), Limit: -1, Layout: 1}))
	defer q.Close()
	f.expect("the pinned state", chunkOutcome(t, must(q.Next(context.Background()))), before)
	later := must(f.m.Pin())
	defer later.Close()
	if pinned.Layout() != 0 || later.Layout() != 2 {
		t.Errorf("the pinned states have the layouts %d and %d", pinned.Layout(), later.Layout())
	}
}

// A reader that sees the switch in the store before it is published must not report a hidden row as absent.
func TestReadDuringUnpublishedSwitch(t *testing.T) {
	s := newSplit(t, 20)
	f, key := s.source, s.key(true)
	s.step(command.SplitBegin)
	s.copyUntil(command.SplitCaughtUp)
	f.beforePublish = func() { f.expect("read", chunkOutcome(t, f.point(staticTable, key, 0)), "elsewhere") }
	s.step(command.SplitSwitch)
}

// The switch waits for a prepared transaction, whose writes reach the new partition. It does not wait for one that is
// still being staged, or if the copy has fallen behind.
func TestSwitchWaitsForLocks(t *testing.T) {
	s := newSplit(t, 20)
	f, key := s.source, s.key(true)
	s.step(command.SplitBegin)
	f.says("before the first round has ended", s.command(command.SplitSwitch), "locked")
	s.copyUntil(command.SplitCaughtUp)
	for range maxSwitchBacklog/64 + 1 {
		w := create(staticTable, key, key, 0)
		w.Targets[0].Row = rowOf(key, key, strings.Repeat("x", 64<<10))
		f.write(remove(staticTable, key, 0))
		f.write(w)
	}
	f.says("with a backlog", s.command(command.SplitSwitch), "locked")
	f.write(remove(staticTable, key, 0))
	f.write(create(staticTable, key, 0, 0))
	for range 3 {
		s.step(command.SplitCopy)
	}

	first, last := prep(tx(1), two, increment(staticTable, key, 0)), prep(tx(1), two)
	first.More, last.Continues = true, true
	f.yes(first)
	f.says("while a transaction is being staged", s.command(command.SplitSwitch), "locked")
	f.yes(last)
	switched := f.wantQueued("while it is prepared", s.command(command.SplitSwitch))
	writer := f.wantQueued("a later writer", increment(staticTable, key, 0))
	f.says("commit", commits(tx(1)), "rest 0")
	f.ended("the switch", switched, fmt.Sprint("split state ", command.SplitSwitched))
	f.ended("the later writer", writer, "elsewhere")
	s.copyUntil(command.SplitHandedOver)
	f.expect("the row", chunkOutcome(t, s.added.point(staticTable, key, 0)), fmt.Sprintf("%d,1,s", key))
}

// Forwarding markers go with their slots. Rows that came from other homes stay, and a location from before the split
// does not let the source create a row that has left.
func TestSlotSplitWithMovedRows(t *testing.T) {
	s := newSplit(t, 0)
	f := s.source
	var keys []int
	for key := 0; len(keys) < 3; key++ {
		if s.leaves(key) {
			keys = append(keys, key)
			f.says("create", create(staticTable, key, 1, 0), "1")
		}
	}
	away, returned := keys[0], keys[1]
	f.do(&command.Depart{Move: 10, To: 7, Objects: []object.ID{idOf(staticTable, away), idOf(staticTable, returned)}})
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{10}})
	f.do(&command.Arrive{Move: 11, Objects: []command.ArrivingObject{{ID: idOf(staticTable, returned), Row: rowOf(returned, 2, "s")}}})
	s.handOver()
	s.purge()
	f.expect("a row that has moved away", chunkOutcome(t, s.added.point(staticTable, away, 0)), "elsewhere p7@10")
	s.added.says("create it again", create(staticTable, away, 1, 0), "elsewhere p7@10")
	f.expect("a row that has come home", chunkOutcome(t, s.added.point(staticTable, returned, 0)), fmt.Sprintf("%d,2,s", returned))
	f.says("create it at its old location", create(staticTable, returned, 1, 11), "elsewhere")
	if size := f.m.Sizes()[staticTable]; size != (stored.Size{}) {
		t.Errorf("the source still has %+v", size)
	}
	f.do(&command.Arrive{Move: splitVersion + 1, Objects: []command.ArrivingObject{{ID: idOf(staticTable, away), Row: rowOf(away, 3, "s")}}})
	f.expect("a later move to the source", chunkOutcome(t, f.point(staticTable, away, splitVersion+1)), fmt.Sprintf("%d,3,s", away))
}

func TestSlotSplitOfPlacementGroups(t *testing.T) {
	s := newSplit(t, 0)
	desc := groupedTable(t, groupTable, true)
	s.source.do(&command.InstallTable{Table: desc})
	s.source.do(&command.InstallTable{Table: groupedTable(t, groupSibling, true)})
	const groups, moved = 40, 20
	for n := range groups * 6 {
		s.source.createMember([]object.TableID{groupTable, groupSibling}[n%2], n/6, n%6, 0)
	}
	for g := range moved {
		s.source.do(departure(t, object.LocationVersion(10+g), 7, g))
		s.source.do(&command.CleanUpMove{Moves: []object.LocationVersion{object.LocationVersion(10 + g)}})
	}
	s.source.m.limits.PlacementGroupObjects = 8
	s.handOver()
	for range 2 { // before and after the purge
		for g := range groups {
			owner, other, want := s.source, s.added, 3
			if desc.Slot(groupID(t, g))%2 == 1 {
				owner, other = other, owner
			}
			if g < moved {
				want = -1
				owner.expect("a row of a moved placement group", outcome(owner.createMember(groupTable, g, 9, 0)), fmt.Sprint("elsewhere p7@", 10+g))
			}
			if a, b, c := owner.ofGroup(groupTable, g), owner.ofGroup(groupSibling, g), other.ofGroup(groupTable, g); a != want || b != want || c != -1 {
				t.Errorf("placement group %d has %d and %d rows at its home, and %d in the other partition", g, a, b, c)
			}
		}
		s.purge()
	}
}

// A scan seeks over the hidden rows of a large placement group, in both directions.
func TestScanSeeksOverDepartedPlacementGroups(t *testing.T) {
	s, desc := newSplit(t, 0), groupedTable(t, groupTable, true)
	s.source.do(&command.InstallTable{Table: desc})
	var want []string
	for g := range 12 {
		for n := range 5 * g {
			if s.source.createMember(groupTable, g, n, 0); desc.Slot(groupID(t, g))%2 == 0 {
				want = append(want, fmt.Sprintf("%d,%d,x", g, n))
			}
		}
	}
	s.handOver()
	s.source.expect("forward", s.source.allRows(groupTable, 0), strings.Join(want, " "))
	slices.Reverse(want)
	s.source.expect("reverse", chunkOutcome(t, s.source.read(&command.Read{Table: groupTable, Spans: wholeTable(groupTable), Reverse: true})), strings.Join(want, " "))
}

// A copy lags if each round has to copy a large row again, although a round then takes only one step. One burst of
// writes is no reason to block writers.
func TestLaggingSlotSplitIsReported(t *testing.T) {
	s, reported := newSplit(t, 20), 0
	s.source.m.events.Lagging = func([]command.Span) { reported++ }
	s.step(command.SplitBegin)
	for range 2 * laggingRound {
		s.step(command.SplitCopy)
	}
	for round := range 2 {
		w := create(staticTable, s.key(true), 0, 0)
		w.Targets[0].Row = rowOf(s.key(true), 0, strings.Repeat("x", (caughtUpBacklog+round)<<10))
		s.source.write(remove(staticTable, s.key(true), 0))
		s.source.write(w)
		if s.step(command.SplitCopy); reported != round {
			t.Errorf("round %d: lag was reported %d times", round, reported)
		}
	}
}

// The new partition gets the schema changes that the source has executed, in bounded steps. The source rejects further
// changes from the switch until the new partition is in the catalog.
func TestSlotSplitCopiesSchema(t *testing.T) {
	s := newSplit(t, 20)
	f := s.source
	const first, tables = 100, 3 * splitStepTables
	for id := object.TableID(first); id < first+tables; id++ {
		f.do(&command.InstallTable{Table: testTable(t, id)})
	}
	f.do(&command.DropTable{Table: 5000})
	s.step(command.SplitBegin)
	if s.step(command.SplitCopy); s.added.m.live.Tables.Len() != splitStepTables {
		t.Errorf("one step has installed %d tables", s.added.m.live.Tables.Len())
	}
	s.copyUntil(command.SplitCaughtUp)
	altered := testTable(t, first)
	altered.Version++
	f.says("alter", &command.InstallTable{Table: altered}, "0")
	f.write(increment(staticTable, s.key(true), 0))
	f.says("drop", &command.DropTable{Table: staticTable}, "20")
	s.step(command.SplitSwitch)
	for _, state := range []command.SplitState{command.SplitSwitched, command.SplitHandedOver} {
		s.copyUntil(state)
		f.says("create", &command.InstallTable{Table: testTable(t, 99)}, "busy")
		f.says("drop", &command.DropTable{Table: first}, "busy")
	}
	s.added.reopen()
	if v := s.added.m.live; v.Tables.Len() != tables+1 || v.Tables.Get(first).Desc.Version != altered.Version || !v.Dropped.Has(staticTable) || !v.Dropped.Has(5000) ||
		len(s.added.m.Sizes()) > 0 {
		t.Errorf("the new partition has %d tables and the sizes %v", v.Tables.Len(), s.added.m.Sizes())
	}
	s.step(command.SplitPurge)
	f.says("create", &command.InstallTable{Table: testTable(t, 99)}, "0")
}

// A split waits for a bulk load that writes in place, and later bulk loads are staged so that it notices their rows.
func TestSlotSplitWithBulkLoads(t *testing.T) {
	plain := testTable(t, staticTable)
	plain.Indexes = nil
	s := &split{t: t, source: fixtureOf(t, 1, testTable(t, directoryTable), plain).allSlots(1), added: fixtureOf(t, 2)}
	f, key := s.source, s.key(true)
	load := func(n int) *command.Vote {
		b := stages(n, puts(key, 1, 0))
		b.Bulk.Spans = wholeTable(staticTable)
		return f.do(b).(*command.Vote)
	}
	if !load(1).InPlace {
		t.Fatal("the rows were staged")
	}
	f.says("begin", s.command(command.SplitBegin), "locked")
	f.do(aborts(tx(1)))
	s.step(command.SplitBegin)
	s.copyUntil(command.SplitCaughtUp)
	load(2)
	f.do(commits(tx(2)))
	s.handOver()
	f.expect("the loaded row", outcome(s.added.write(increment(staticTable, key, 0))), "1")
}

// The late commands of a deposed leader change nothing.
func TestStaleStepsOfSlotSplit(t *testing.T) {
	s := newSplit(t, 20)
	s.step(command.SplitBegin)
	s.step(command.SplitPurge)
	s.handOver()
	s.added.says("update", remove(staticTable, s.key(true), 0), "1")
	s.step(command.SplitCopy)
	s.purge()
	before := s.source.allRows(staticTable, 2) + s.added.allRows(staticTable, 2)
	for _, step := range []command.SplitStep{command.SplitBegin, command.SplitSwitch, command.SplitPurge} {
		s.step(step)
	}
	c := s.source.command(s.command(command.SplitCopy))
	late := applyShared(t, []proposal{{to: []*fixture{s.source, s.added}, commands: []*command.Command{c, c}}})[0]
	s.source.expect("a late copy step", answer(late.results[0]), "superseded")
	s.source.expect("the rows", s.source.allRows(staticTable, 2)+s.added.allRows(staticTable, 2), before)
	if rows := len(strings.Fields(s.source.allRows(staticTable, 2) + " " + s.added.allRows(staticTable, 2))); rows != 19 || s.source.m.split != nil {
		t.Errorf("%d rows, and the split is %+v", rows, s.source.m.split)
	}
}

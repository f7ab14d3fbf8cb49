package state

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// createMany creates objects of the static table.
func createMany(from, to int) *command.Write {
	w := &command.Write{Kind: command.Create, Table: staticTable, Schema: schemaVersion}
	for id := from; id < to; id++ {
		w.Targets = append(w.Targets, create(staticTable, id, id%100, 0).Targets...)
	}
	return w
}

func newIndexed(t *testing.T) *fixture {
	f := newFixture(t, 1).allSlots(1)
	for x := indexN; x <= lastIndex; x++ {
		f.build(staticTable, x)
	}
	return f
}

// Index entries count against the write budget of a log entry.
func TestIndexEntriesCountTowardWriteBudget(t *testing.T) {
	plain, indexed := newFixture(t, 1).allSlots(1), newIndexed(t)
	many, few := createMany(0, 4000), createMany(0, 2000)
	for _, c := range []struct {
		what   string
		f      *fixture
		bodies []command.Body
		want   bool
	}{
		{"without indexes", plain, []command.Body{many}, false},
		{"two of them", plain, []command.Body{many, prep(tx(1), two, many)}, true},
		{"with indexes", indexed, []command.Body{many}, true},
		{"fewer objects", indexed, []command.Body{few}, false},
		{"part of a transaction", indexed, []command.Body{prep(tx(1), two, many)}, true},
		{"a part that is staged", indexed, []command.Body{&command.Prepare{More: true, Part: command.TransactionPart{Writes: []*command.Write{many}}}}, false},
	} {
		if got := c.f.m.ExceedsEntryBudget(c.bodies...); got != c.want {
			t.Errorf("%s: costly is %v", c.what, got)
		}
	}
	if a, b := plain.m.MaxObjectsPerEntry(staticTable), indexed.m.MaxObjectsPerEntry(staticTable); b >= a || indexed.m.ExceedsEntryBudget(createMany(0, b)) || !indexed.m.ExceedsEntryBudget(createMany(0, b+1)) {
		t.Errorf("%d and %d objects per log entry", a, b)
	}
}

// A Finalize applies fewer objects if they have index entries, but always at least one.
func TestFinalizeCountsIndexEntries(t *testing.T) {
	const rows = 2 * maxCachedEffects
	for _, c := range []struct {
		f    *fixture
		want int
	}{{newFixture(t, 1).allSlots(1), 100}, {newIndexed(t), 50}} {
		c.f.says("prepare", prep(tx(1), two, createMany(0, rows)), "yes")
		left := func() int { return c.f.m.transactions.byID[tx(1)].Staged }
		c.f.says("conclude", &command.Finalize{Commit: []object.TransactionID{tx(1)}, Objects: 100}, "rest 1")
		if done := rows - left(); done != c.want {
			t.Errorf("%d objects were applied, want %d", done, c.want)
		}
		c.f.says("conclude", &command.Finalize{Commit: []object.TransactionID{tx(1)}, Objects: 1}, "rest 1")
		if done := rows - left(); done != c.want+1 {
			t.Errorf("%d objects were applied, want one more than %d", done, c.want)
		}
		c.f.checkIndexes()
	}
}

// A Depart defers the objects that do not fit in its log entry.
func TestDepartCountsIndexEntries(t *testing.T) {
	f := newIndexed(t)
	atOnce := f.m.MaxObjectsPerEntry(staticTable)
	rows := atOnce + 10
	f.says("create", createMany(0, rows/2), fmt.Sprint(rows/2))
	f.says("create", createMany(rows/2, rows), fmt.Sprint(rows-rows/2))
	b := &command.Depart{Move: 50, To: 2}
	for id := range rows {
		b.Objects = append(b.Objects, idOf(staticTable, id))
	}
	gone, deferred := 0, 0
	for _, d := range f.do(b).(*command.DepartResult).Objects {
		if d.Gone {
			gone++
		}
		if d.Deferred {
			deferred++
		}
	}
	if gone != atOnce || deferred != rows-atOnce {
		t.Errorf("%d of %d departed, %d were deferred", gone, rows, deferred)
	}
	f.checkIndexes()
}

// Long index entries cost more to write and to delete, even if most rows of the table have short ones.
func TestCostOfLongIndexEntries(t *testing.T) {
	const rows = 1000
	f := newIndexed(t)
	f.keepLog = false
	for i := range 5 {
		f.write(createMany(i*rows, (i+1)*rows))
	}
	long := createMany(5*rows, 6*rows)
	for i := range long.Targets {
		long.Targets[i].Row = rowOf(5*rows+i, i, strings.Repeat("x", 1000))
	}
	if short := createMany(6*rows, 7*rows); !f.m.ExceedsEntryBudget(long) || f.m.ExceedsEntryBudget(short) || f.m.Cost(long) < 2*f.m.Cost(short) {
		t.Errorf("creating them costs %v and %v", f.m.Cost(long), f.m.Cost(short))
	}
	f.write(long)

	removal := func(from int) (by *command.Write, effects *command.Prepare) {
		by = &command.Write{Kind: command.Delete, Table: staticTable, Schema: schemaVersion}
		effects = &command.Prepare{Participants: two[:1]}
		for id := from; id < from+rows; id++ {
			target := command.Target{ID: idOf(staticTable, id)}
			by.Targets = append(by.Targets, target)
			effects.Part.Effects = append(effects.Part.Effects, command.Effect{Target: target, Kind: command.EffectDelete, Revision: 1})
		}
		return by, effects
	}
	short, shortEffects := removal(0)
	all, allEffects := removal(5 * rows)
	if !f.m.ExceedsEntryBudget(all) || f.m.ExceedsEntryBudget(short) || !f.m.ExceedsEntryBudget(allEffects) || f.m.ExceedsEntryBudget(shortEffects) {
		t.Errorf("deleting them costs %v and %v, in a transaction %v and %v", f.m.Cost(all), f.m.Cost(short), f.m.Cost(allEffects), f.m.Cost(shortEffects))
	}

	deleted := func(from int) int64 {
		q := f.m.Evaluate(&command.EvaluateRequest{Write: &command.Write{Kind: command.Delete, Table: staticTable, Schema: schemaVersion,
			Spans: []command.Span{{Start: idOf(staticTable, from), End: idOf(staticTable, from+rows)}}}}, nil)
		defer q.Close()
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		return must(q.Run(context.Background())).Result.Affected
	}
	if all, short := deleted(5*rows), deleted(0); all > rows/2 || short != rows {
		t.Errorf("%d and %d objects are deleted per log entry", all, short)
	}
}

// In a large transaction, overwriting objects costs more than creating them, both when they are staged and when
// they are applied.
func TestCostOfOverwritesInLargeTransaction(t *testing.T) {
	const rows = 2 * maxCachedEffects
	f := newFixture(t, 1).allSlots(1)
	commit := func(n int, w *command.Write) time.Duration {
		f.says("prepare", prep(tx(n), two, w), "yes")
		finalize := &command.Finalize{Commit: []object.TransactionID{tx(n)}}
		defer f.says("conclude", finalize, "rest 0")
		return f.m.Cost(finalize)
	}
	deletion := createMany(0, rows)
	deletion.Kind = command.Delete
	for i := range deletion.Targets {
		deletion.Targets[i].Row = nil
	}
	if created, deleted := commit(1, createMany(0, rows)), commit(2, deletion); deleted <= created {
		t.Errorf("applied: %s to create, %s to delete", created, deleted)
	}
	stage := func(revision object.Revision) time.Duration {
		effect := command.Effect{Target: deletion.Targets[0], Kind: command.EffectDelete, Revision: revision}
		return f.m.Cost(&command.Prepare{More: true, Part: command.TransactionPart{Effects: []command.Effect{effect}}})
	}
	if absent, present := stage(0), stage(1); present <= absent {
		t.Errorf("staged: %s without an object, %s with one", absent, present)
	}
}

// A descriptor's cost includes its check constraints, so that several large descriptors are not installed in one
// log entry.
func TestCostOfDescriptors(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	large := &catalog.Table{Checks: []catalog.CheckConstraint{{Expr: make([]byte, 100<<10)}}}
	if cost := f.m.Cost(&command.InstallTable{Table: large}); cost < EntryCost/4 {
		t.Errorf("the cost is %v", cost)
	}
}

// longKeys returns a Write that creates n objects with long keys. Each index entry repeats its object's key.
func longKeys(n int) *command.Write {
	w := createMany(0, n)
	for i := range w.Targets {
		w.Targets[i].ID += object.ID(strings.Repeat("k", 15000))
	}
	return w
}

// A long key counts once per index, so one log entry writes, commits or moves fewer such objects.
func TestCostOfLongKeys(t *testing.T) {
	const rows = 100
	f, w := newIndexed(t), longKeys(rows)
	if !f.m.ExceedsEntryBudget(w) || newFixture(t, 1).allSlots(1).m.ExceedsEntryBudget(w) {
		t.Errorf("the costs are %v", f.m.Cost(w))
	}
	f.says("short keys", prep(tx(1), two, createMany(rows, 2*rows)), "yes")
	if less := f.m.LimitCost(&command.Finalize{Commit: []object.TransactionID{tx(1)}, Objects: 512}); less != nil {
		t.Errorf("short keys are applied by %+v", less)
	}
	f.says("long keys", prep(tx(2), two, w), "yes")
	finalize := &command.Finalize{Commit: []object.TransactionID{tx(2)}, Objects: 512}
	f.says("some", f.m.LimitCost(finalize), "rest 1")
	if done := rows - f.m.transactions.byID[tx(2)].Staged; done == 0 || done > 10 {
		t.Errorf("%d were applied", done)
	}
	f.says("the rest", finalize, "rest 0")
	depart := &command.Depart{Move: 50, To: 2}
	for i := range w.Targets {
		depart.Objects = append(depart.Objects, w.Targets[i].ID)
	}
	if gone := goneOf(f.do(f.m.LimitCost(depart))); gone == 0 || gone > 20 {
		t.Errorf("%d departed", gone)
	}
}

func goneOf(departed any) (n int) {
	for _, d := range departed.(*command.DepartResult).Objects {
		if d.Gone {
			n++
		}
	}
	return n
}

// Large rows are moved one at a time, and the rows that stay behind are not read.
func TestLargeRowsMoveOneAtATime(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	depart := &command.Depart{Move: 50, To: 2}
	for id := range 3 {
		w := create(staticTable, id, 0, 0)
		w.Targets[0].Row = rowOf(id, 0, strings.Repeat("x", 3<<20))
		f.write(w)
		depart.Objects = append(depart.Objects, w.Targets[0].ID)
	}
	f.reopen()
	if gone := goneOf(f.do(f.m.LimitCost(depart))); gone != 1 {
		t.Errorf("%d departed", gone)
	}
}

// The leader evaluates writes of many wide rows, and of long values that many constraints compare.
func TestExpensiveWritesAreEvaluatedOnLeader(t *testing.T) {
	f := newFixture(t, 1).allSlots(1)
	wide := testTable(t, staticTable)
	wide.Version++
	same := must(expr.NewOperator("=", columnS, columnS))
	for i := range 1000 {
		wide.Columns = append(wide.Columns, catalogColumn(fmt.Sprint("c", i), nil))
	}
	wide.Checks = slices.Repeat([]catalog.CheckConstraint{{Expr: expr.Append(nil, same)}}, 4)
	f.do(&command.InstallTable{Table: wide})
	long := createMany(0, 1)
	long.Targets[0].Row = rowOf(0, 0, strings.Repeat("x", 1<<20))
	for what, c := range map[string]struct {
		w    *command.Write
		want bool
	}{"few": {createMany(0, 100), true}, "many": {createMany(0, 500), false}, "a long one": {long, false}} {
		if c.w.Schema = wide.Version; f.m.HasBoundedCost(c.w) != c.want {
			t.Errorf("%s: evaluated during apply: %v", what, !c.want)
		}
	}
}

package state

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/internal/testhooks/testrand"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// baselineGroupedTable is groupedTable as release 0.1.0 describes it.
func baselineGroupedTable(t testing.TB, id object.TableID, static bool) *catalog.Table {
	d := groupedTable(t, id, static)
	d.Database = 0
	return d
}

// checkGroupSizes compares the size records, the lookups and the list of placement groups with a recount of the rows.
func (f *fixture) checkGroupSizes() {
	f.t.Helper()
	all := content(f.t, f.space)
	upto := object.ID(all[string(stored.GroupSizeKey(nil, ""))])
	records, wantRecords := make(map[object.ID]stored.Size), make(map[object.ID]stored.Size)
	visible := make(map[object.ID]stored.Size)
	for key, value := range all {
		id := object.ID(key[1:])
		if key[0] == stored.PrefixGroupSizes && id != "" {
			records[id] = must(stored.DecodeGroupSize([]byte(value)))
		}
		if key[0] != objects.Prefix || !f.m.live.Tables.Get(id.Table()).Desc.Grouped() {
			continue
		}
		t, size := f.m.live.Tables.Get(id.Table()).Desc, stored.Size{Objects: 1, Bytes: must(objects.Decode([]byte(value))).Size(id)}
		if prefix := t.GroupPrefix(id); id < upto {
			wantRecords[prefix] = wantRecords[prefix].Plus(size)
		}
		if f.m.hidden.Has(id) {
			size = stored.Size{}
		}
		visible[t.DirectoryID(id)] = visible[t.DirectoryID(id)].Plus(size)
	}
	if !maps.Equal(records, wantRecords) {
		f.t.Fatalf("partition %d stores the sizes %#v, want %#v", f.m.partition, records, wantRecords)
	}
	for group, want := range visible {
		budget := len(all) * 1024
		if upto == stored.LastID {
			budget = 0 // no row may be read
		}
		if got, known, err := f.m.PlacementGroupSize(context.Background(), group, &budget); got != want || !known || err != nil {
			f.t.Fatalf("partition %d: placement group %q has size %+v (%v, %v), want %+v", f.m.partition, group, got, known, err, want)
		}
	}
	maps.DeleteFunc(visible, func(_ object.ID, s stored.Size) bool { return s.Objects == 0 })
	budget := 300
	if upto == stored.LastID {
		budget = 3
	}
	if got := f.listGroups(budget, func() {}); !maps.Equal(got, visible) {
		f.t.Fatalf("partition %d lists %#v, want %#v", f.m.partition, got, visible)
	}
}

// listGroups adds up the pages of ListPlacementGroups.
func (f *fixture) listGroups(budget int, betweenPages func()) map[object.ID]stored.Size {
	f.t.Helper()
	sums := make(map[object.ID]stored.Size)
	for from := object.ID(""); ; betweenPages() {
		page, next, err := f.m.ListPlacementGroups(context.Background(), f.m.live.Members.Get(groupNumber), from, budget)
		if err != nil {
			f.t.Fatal(err)
		}
		for id, size := range page {
			sums[id] = sums[id].Plus(size)
		}
		if from = next; from == "" {
			return sums
		}
	}
}

// countStep applies one CountGroups, and reports whether rows are left.
func (f *fixture) countStep() bool {
	return len(f.do(&command.CountGroups{}).(*command.Result).Rest) > 0
}

// sizeModel applies random commands to the placement groups of two partitions.
type sizeModel struct {
	t        *testing.T
	r        *rand.Rand
	restarts bool
	parts    [2]*fixture
	tables   []object.TableID
	owner    [6]int // index into parts, for each placement group
	version  [6]object.LocationVersion
	move     object.LocationVersion
	txns     int
	seen     map[string]int
}

func (m *sizeModel) check() {
	m.t.Helper()
	for _, f := range m.parts {
		if m.restarts {
			f.reopen()
		} else {
			f.checkGroupSizes()
		}
	}
}

func (m *sizeModel) text() string {
	if m.r.IntN(40) == 0 {
		return strings.Repeat("x", indexes.MinSummarizedRowBytes)
	}
	return strings.Repeat("x", m.r.IntN(9))
}

// randomWrite returns a write by key or by range. Many fail or find no row.
func (m *sizeModel) randomWrite(group int) *command.Write {
	w := &command.Write{Kind: command.WriteKind(1 + m.r.IntN(3)), Table: m.tables[m.r.IntN(2)], Schema: schemaVersion}
	first := m.r.IntN(30)
	if w.Kind != command.Create && m.r.IntN(3) == 0 {
		w.Spans = []command.Span{{Start: memberID(m.t, w.Table, group, first), End: memberID(m.t, w.Table, group, first+5)}}
	}
	for n := first; n <= first+m.r.IntN(4) && w.Spans == nil; n++ {
		target := command.Target{ID: memberID(m.t, w.Table, group, n), Version: m.version[group]}
		if w.Kind == command.Create {
			target.Row = rowOf(group, n, m.text())
		}
		w.Targets = append(w.Targets, target)
	}
	if w.Kind == command.Update {
		value := expr.NewConst(datum.NewText(m.text()), datum.Text)
		w.PushdownExpr = command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 2, Value: value}}})
	}
	return w
}

// writeEntry applies several writes in one log entry. If extra is not nil, it is among them.
func (m *sizeModel) writeEntry(group int, extra command.Body) {
	f := m.parts[m.owner[group]]
	var commands []*command.Command
	for i := range 6 {
		if i == 3 && extra != nil {
			commands = append(commands, f.command(extra))
		}
		commands = append(commands, f.command(m.randomWrite(group)))
	}
	for _, result := range f.entry(commands...) {
		if r := result.(*command.Result); r.Err != nil {
			m.seen["failed write"]++
		} else if r.Affected > 0 {
			m.seen["write"]++
		}
	}
}

func (m *sizeModel) transact(group int) {
	f := m.parts[m.owner[group]]
	m.txns++
	b := prep(tx(m.txns), two, m.randomWrite(group), m.randomWrite(group))
	b.Part.Tables = []command.TableVersion{{Table: m.tables[0], Schema: schemaVersion}, {Table: m.tables[1], Schema: schemaVersion}}
	if !f.do(b).(*command.Vote).Yes() {
		return
	}
	m.check()
	if m.r.IntN(3) == 0 {
		f.do(aborts(tx(m.txns)))
		return
	}
	f.do(commits(tx(m.txns)))
	m.seen["commit"]++
}

// load commits more creations, updates and deletions than are cached, and applies them in several log entries.
func (m *sizeModel) load(group int, table object.TableID) {
	f := m.parts[m.owner[group]]
	var list []command.Effect
	for n := -maxCachedRows - 100; n < 0; n++ {
		e := effectOn(memberID(m.t, table, group, n), m.version[group], command.EffectPut, object.AnyRevision, rowOf(group, n, strings.Repeat("x", m.r.IntN(9))))
		if m.r.IntN(8) == 0 {
			e.Kind, e.Row = command.EffectDelete, nil
		}
		list = append(list, e)
	}
	m.txns++
	for i, b := range []*command.Prepare{sparseBatch(m.txns), sparseBatch(m.txns, list...), sparseEnd(m.txns)} {
		b.Continues, b.Bulk.Spans = i > 0, wholeTable(table)
		b.Part.Tables = []command.TableVersion{{Table: table, Schema: schemaVersion}}
		f.yes(b)
	}
	for f.installSome(m.txns, 600) {
		m.check()
	}
}

// moveGroup moves a placement group to the other partition, unless it cancels the copy of a large one.
func (m *sizeModel) moveGroup(group int) {
	from, to, id := m.parts[m.owner[group]], m.parts[1-m.owner[group]], groupID(m.t, group)
	for more := true; more; {
		m.move++
		b := &command.Depart{Move: m.move, To: to.m.partition, Objects: []object.ID{id}, Spans: from.m.live.PlacementGroupSpans(id)}
		var d *command.DepartResult
		if m.r.IntN(2) == 0 {
			d, _ = transfer(m.t, from, to, b)
			m.seen["single-entry step"]++
		} else {
			d = from.do(b).(*command.DepartResult)
			to.do(b.ArriveCommand(d))
		}
		from.do(&command.CleanUpMove{Moves: []object.LocationVersion{m.move}})
		if d.Objects[0].Gone {
			m.owner[group], m.version[group] = 1-m.owner[group], m.move
			m.seen[fmt.Sprint("move, copied: ", d.Objects[0].Copy == command.Switched)]++
		}
		m.writeEntry(group, nil)
		m.check()
		more = !d.Objects[0].Gone && d.Objects[0].Copy != command.NotCopied && m.r.IntN(6) > 0
	}
	m.move++
	for _, f := range m.parts {
		for len(f.do(&command.Discard{Move: m.move, Groups: []object.ID{id}}).(*command.Result).Rest) > 0 {
			m.check()
		}
	}
}

// truncate replaces a table with a new one. It drops the old one in the middle of a log entry that writes it.
func (m *sizeModel) truncate(group int) {
	next, old := groupedTable(m.t, slices.Max(m.tables)+1, false), m.r.IntN(2)
	for _, f := range m.parts {
		f.do(&command.InstallTable{Table: next})
	}
	drop := &command.DropTable{Table: m.tables[old]}
	m.writeEntry(group, drop)
	m.parts[1-m.owner[group]].do(drop)
	m.tables[old] = next.ID
}

func runSizeModel(t *testing.T, seed uint64, restarts bool, seen map[string]int) *sizeModel {
	m := &sizeModel{t: t, r: rand.New(rand.NewPCG(seed, 1)), restarts: restarts, tables: slices.Clone(groupTables), move: 20, seen: seen}
	for i := range m.parts {
		m.parts[i] = fixtureOf(t, object.PartitionID(i+1), baselineGroupedTable(t, groupTable, false), baselineGroupedTable(t, groupSibling, false))
	}
	for group := range m.owner {
		m.owner[group], m.version[group] = group%2, 10
		m.writeEntry(group, nil)
	}
	m.load(0, groupTable)
	m.load(2, groupSibling)
	m.load(0, groupSibling)
	for step := range 60 {
		switch group := m.r.IntN(len(m.owner)); {
		case step%8 == 2:
			m.writeEntry(step/8%2, &command.CountGroups{})
		case step%20 == 11:
			m.load(0, m.tables[m.r.IntN(2)])
		case step%25 == 24:
			m.truncate(group)
		case step%10 == 5:
			m.moveGroup(0)
		case step%5 == 3:
			m.moveGroup(group)
		case step%2 == 0:
			m.transact(group)
		default:
			m.writeEntry(group, nil)
		}
		m.check()
	}
	return m
}

// TestGroupSizesAgainstRecount begins with rows of release 0.1.0, and counts them while all kinds of commands change them. A
// replica that restarts after each step must store the same bytes as one that does not.
func TestGroupSizesAgainstRecount(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	r, seen := testrand.New(t), make(map[string]int)
	for range effort.Pick(2, 12) {
		seed := r.Uint64()
		steady, restarted := runSizeModel(t, seed, false, seen), runSizeModel(t, seed, true, seen)
		for i, f := range steady.parts {
			if !maps.Equal(content(t, f.space), content(t, restarted.parts[i].space)) {
				t.Fatalf("restarts have changed the stored state of partition %d", f.m.partition)
			}
		}
	}
	if len(seen) != 6 {
		t.Errorf("some kinds of steps have not occurred: %v", seen)
	}
}

// baselineRows returns a partition of release 0.1.0 with three placement groups of 900 rows.
func baselineRows(t *testing.T) *fixture {
	f := fixtureOf(t, 1, baselineGroupedTable(t, groupTable, false))
	for group := range 3 {
		w := &command.Write{Kind: command.Create, Table: groupTable}
		for n := range 900 {
			w.Targets = append(w.Targets, command.Target{ID: memberID(t, groupTable, group, n), Version: 10, Row: rowOf(group, n, "x")})
		}
		f.expect("create", outcome(f.write(w)), "900")
	}
	return f
}

func TestBaselineStoresNoGroupSizes(t *testing.T) {
	f := baselineRows(t)
	f.do(&command.InstallTable{Table: groupedTable(t, groupSibling, false)}) // it must not skip the count of the other table
	for key := range content(t, f.space) {
		if key[0] == stored.PrefixGroupSizes {
			t.Fatalf("%q is stored before CountGroups", key)
		}
	}
	budget := 100
	if _, known, err := f.m.PlacementGroupSize(t.Context(), groupID(t, 1), &budget); known || err != nil {
		t.Errorf("a size is known although the budget is too small: %v", err)
	}
	steps := 0
	for ; f.m.NeedsGroupCount(); steps++ {
		f.countStep()
		f.reopen()
	}
	f.expect("steps", fmt.Sprint(steps), "3")
}

// The count overtakes a listing whose first page has ended in the middle of a placement group.
func TestListGroupsDuringCount(t *testing.T) {
	f := baselineRows(t)
	got := f.listGroups(1000, func() {
		for f.countStep() {
		}
	})
	if want := f.listGroups(1000, func() {}); len(want) != 3 || !maps.Equal(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func TestGroupSizesDuringSlotSplit(t *testing.T) {
	s := newSplit(t, 0)
	s.source.do(&command.InstallTable{Table: groupedTable(t, groupTable, true)})
	s.source.m.limits.PlacementGroupObjects = 8
	for n := range 60 {
		s.source.createMember(groupTable, n/5, n, 0)
	}
	n := 60
	step := func(step command.SplitStep) {
		s.step(step)
		n++
		s.source.createMember(groupTable, n%12, n, 0)
		s.source.write(&command.Write{Kind: command.Delete, Table: groupTable, Targets: []command.Target{{ID: memberID(t, groupTable, n%12, n%12*5)}}})
		s.source.checkGroupSizes()
		s.added.checkGroupSizes()
	}
	for step(command.SplitBegin); s.state < command.SplitCaughtUp; {
		step(command.SplitCopy)
	}
	for step(command.SplitSwitch); s.state < command.SplitHandedOver; {
		step(command.SplitCopy)
	}
	for s.state < command.SplitDone {
		step(command.SplitPurge)
	}
	stays, left := s.source.listGroups(100, func() {}), s.added.listGroups(100, func() {})
	if len(left) == 0 || len(stays)+len(left) != 12 || s.added.m.NeedsGroupCount() {
		t.Errorf("the partitions have %d and %d placement groups", len(stays), len(left))
	}
}

// A log entry writes one size record for each placement group that has grown, and none for an update that keeps the size.
func TestGroupSizeRecordsPerEntry(t *testing.T) {
	f, _ := grouped(t, false)
	growth := func(bodies ...command.Body) int {
		batch := f.space.NewBatch()
		defer batch.Close()
		f.m.BeginEntry(f.log[len(f.log)-1], batch)
		for _, b := range bodies {
			must(f.m.Execute(command.AppendCommand(nil, f.command(b))))
		}
		f.m.applyCtx.flush()
		defer f.reopen()
		return len(f.m.groupSizes.growth)
	}
	f.createMember(groupTable, 7, 0, 10)
	member := func(group, n int) *command.Write {
		return &command.Write{Kind: command.Create, Conflict: command.ConflictFails, Table: groupTable, Schema: schemaVersion,
			Targets: []command.Target{{ID: memberID(t, groupTable, group, n), Version: 10, Row: rowOf(group, n, "y")}}}
	}
	deletion, plain := member(7, 0), create(directoryTable, 1, 1, 5)
	deletion.Kind, plain.Schema = command.Delete, schemaVersion
	got := fmt.Sprint(growth(member(7, 1), member(8, 1), member(7, 2)), growth(deletion, member(7, 0)), growth(plain))
	f.expect("changed records", got, "2 0 0")
}

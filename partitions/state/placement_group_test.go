package state

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

const (
	groupNumber  object.TableID = 50
	groupTable   object.TableID = 51
	groupSibling object.TableID = 52
)

// groupedTable returns a table with the primary key (id, n), whose placement groups are keyed by id.
func groupedTable(t testing.TB, id object.TableID, static bool) *catalog.Table {
	d := testTable(t, id)
	d.PrimaryKey, d.Database = []int{0, 1}, catalog.Database
	d.Placement = catalog.Placement{Static: static, Columns: []int{0}, Group: catalog.PlacementGroup{ID: groupNumber, Name: "g", Columns: 1}}
	return d
}

func memberID(t testing.TB, table object.TableID, group, n int) object.ID {
	key := must(datum.AppendKey(nil, datum.NewInt(int64(group)), datum.Int4))
	return object.NewID(table, must(datum.AppendKey(key, datum.NewInt(int64(n)), datum.Int4)))
}

func groupID(t testing.TB, group int) object.ID {
	return object.NewID(groupNumber, must(datum.AppendKey(nil, datum.NewInt(int64(group)), datum.Int4)))
}

// groupVersion returns the location version of the test's placement groups. It is 0 under static placement.
func groupVersion(static bool) object.LocationVersion {
	if static {
		return 0
	}
	return 10
}

// grouped returns two partitions with two tables that share placement groups. The first partition owns all hash
// slots.
func grouped(t testing.TB, static bool) (a, b *fixture) {
	a, b = newFixture(t, 1), newFixture(t, 2)
	a.allSlots(1)
	for _, f := range []*fixture{a, b} {
		f.do(&command.InstallTable{Table: groupedTable(t, groupTable, static)})
		f.do(&command.InstallTable{Table: groupedTable(t, groupSibling, static)})
	}
	return a, b
}

func (f *fixture) createMember(table object.TableID, group, n int, version object.LocationVersion) *command.Result {
	f.t.Helper()
	return f.write(&command.Write{Kind: command.Create, Table: table, Schema: schemaVersion,
		Targets: []command.Target{{ID: memberID(f.t, table, group, n), Version: version, Row: rowOf(group, n, "x")}}})
}

// ofGroup counts the rows of a placement group. It returns -1 if the partition does not own the placement group.
func (f *fixture) ofGroup(table object.TableID, group int) int {
	f.t.Helper()
	chunk := f.read(&command.Read{Table: table, Schema: schemaVersion, Home: true, Limit: -1, PushdownExpr: projectAll(),
		Spans: []command.Span{command.GroupSpan(table, groupID(f.t, group))}})
	if chunk.Rejection != nil {
		return -1
	}
	return len(chunk.Rows)
}

func departure(t testing.TB, move object.LocationVersion, to object.PartitionID, groups ...int) *command.Depart {
	b := &command.Depart{Move: move, To: to}
	for _, g := range groups {
		b.Objects = append(b.Objects, groupID(t, g))
		for _, table := range []object.TableID{groupTable, groupSibling} {
			b.Spans = append(b.Spans, command.GroupSpan(table, groupID(t, g)))
		}
	}
	return b
}

// TestPlacementGroupsMoveAtomically checks invariant 1 of ARCHITECTURE.md for placement groups. The rows in all member tables
// leave in one step and arrive in one step. Afterwards the source rejects new rows of the placement group.
func TestPlacementGroupsMoveAtomically(t *testing.T) {
	for _, static := range []bool{false, true} {
		t.Run(fmt.Sprintf("static=%t", static), func(t *testing.T) {
			a, b := grouped(t, static)
			version := groupVersion(static)
			for n := range 3 {
				a.expect("create", outcome(a.createMember(groupTable, 7, n, version)), "1")
			}
			a.createMember(groupSibling, 7, 1, version)
			a.createMember(groupTable, 8, 1, version)
			if got := a.ofGroup(groupTable, 7); got != 3 {
				t.Fatalf("the placement group has %d rows in its home partition", got)
			}
			depart := departure(t, 20, 2, 7)
			departed := a.do(depart).(*command.DepartResult)
			if len(departed.Members) != 4 || !departed.Objects[0].Gone {
				t.Fatalf("%+v departed", departed)
			}
			if again := a.do(depart).(*command.DepartResult); len(again.Members) != 4 || !again.Objects[0].Gone {
				t.Fatalf("after resending, %+v departed", again)
			}
			a.expect("create at the source", outcome(a.createMember(groupTable, 7, 9, version)), "elsewhere p2@20")
			if a.ofGroup(groupTable, 7) != -1 || a.ofGroup(groupTable, 8) != 1 {
				t.Fatal("the wrong placement group departed")
			}
			for range 2 { // Arrive is idempotent
				b.do(depart.ArriveCommand(departed))
			}
			if b.ofGroup(groupTable, 7) != 3 || b.ofGroup(groupSibling, 7) != 1 {
				t.Fatal("the placement group did not arrive completely")
			}
			b.expect("create at the destination", outcome(b.createMember(groupTable, 7, 9, 20)), "1")
			// Move it back, after the records of the first move may have been deleted.
			a.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}})
			for _, f := range []*fixture{a, b} {
				f.do(&command.RaiseVersionFloor{Floor: 25})
				f.reopen()
			}
			depart = departure(t, 30, 1, 7)
			a.do(depart.ArriveCommand(b.do(depart).(*command.DepartResult)))
			if a.ofGroup(groupTable, 7) != 4 || a.ofGroup(groupSibling, 7) != 1 || b.ofGroup(groupTable, 7) != -1 {
				t.Fatal("the placement group did not return completely")
			}
		})
	}
}

// While a placement group moves away and back, a concurrent read either finds all of its rows or is rejected.
func TestPlacementGroupReadsAreAtomicDuringMove(t *testing.T) {
	a, b := grouped(t, false)
	for n := range 3 {
		a.createMember(groupTable, 7, n, groupVersion(false))
	}
	var whole, rejected atomic.Int64
	var readers sync.WaitGroup
	ctx, stop := context.WithCancel(context.Background())
	for range 3 {
		readers.Go(func() {
			for ctx.Err() == nil {
				switch n := a.ofGroup(groupTable, 7); n {
				case 3:
					whole.Add(1)
				case -1:
					rejected.Add(1)
				default:
					t.Errorf("%d of 3 rows were read", n)
					return
				}
				runtime.Gosched()
			}
		})
	}
	from, to := a, b
	for move := object.LocationVersion(20); !t.Failed() && (move < 1000 || whole.Load() == 0 || rejected.Load() == 0); move++ {
		depart := departure(t, move, to.m.partition, 7)
		to.do(depart.ArriveCommand(from.do(depart).(*command.DepartResult)))
		from, to = to, from
		runtime.Gosched()
	}
	stop()
	readers.Wait()
}

// A placement group is released only if it has no rows. Afterwards, a create with the old location is rejected.
func TestOnlyEmptyPlacementGroupsAreReleased(t *testing.T) {
	a, _ := grouped(t, false)
	a.createMember(groupSibling, 7, 1, 10)
	if d := a.do(departure(t, 20, 0, 7, 8)).(*command.DepartResult); d.Objects[0].Gone || !d.Objects[1].Gone {
		t.Fatalf("%+v", d)
	}
	a.write(&command.Write{Kind: command.Delete, Table: groupSibling, Schema: schemaVersion,
		Targets: []command.Target{{ID: memberID(t, groupSibling, 7, 1), Version: 10}}})
	a.expect("an empty group", outcome(a.createMember(groupTable, 7, 1, 10)), "1")
	a.write(&command.Write{Kind: command.Delete, Table: groupTable, Schema: schemaVersion,
		Targets: []command.Target{{ID: memberID(t, groupTable, 7, 1), Version: 10}}})
	if d := a.do(departure(t, 21, 0, 7)).(*command.DepartResult); !d.Objects[0].Gone {
		t.Fatalf("%+v", d)
	}
	a.expect("after the release", outcome(a.createMember(groupTable, 7, 1, 10)), "elsewhere")
	a.expect("with a new location", outcome(a.createMember(groupTable, 7, 1, 22)), "1")
}

// A Depart that omits a member table of the placement group is rejected and moves nothing.
func TestDepartMustListAllMemberTables(t *testing.T) {
	a, _ := grouped(t, false)
	a.createMember(groupTable, 7, 1, 10)
	b := departure(t, 20, 2, 7)
	b.Spans = b.Spans[:1]
	if d := a.do(b).(*command.DepartResult); d.Rejection == nil || d.Rejection.Reason != command.SchemaNew || a.ofGroup(groupTable, 7) != 1 {
		t.Fatalf("%+v", d)
	}
}

// Depart.Rows can lower the number of rows that a step copies, but cannot raise it above the limit.
func TestDepartRowLimit(t *testing.T) {
	a, _ := grouped(t, false)
	w := &command.Write{Kind: command.Create, Table: groupTable, Schema: schemaVersion}
	for n := range 2*maxPlacementGroupObjects + 100 {
		w.Targets = append(w.Targets, command.Target{ID: memberID(t, groupTable, 7, n), Version: 10, Row: rowOf(7, n%900, "x")})
	}
	a.expect("create", outcome(a.write(w)), fmt.Sprint(len(w.Targets)))
	for i, want := range []struct{ rows, left int }{{50, 50}, {10 * maxPlacementGroupObjects, maxPlacementGroupObjects}, {0, maxPlacementGroupObjects}, {80, 50}} {
		depart := departure(t, object.LocationVersion(20+i), 2, 7)
		depart.Rows = uint32(want.rows)
		if d := a.do(depart).(*command.DepartResult); len(d.Members) != want.left {
			t.Errorf("a step of %d rows took %d, not %d", want.rows, len(d.Members), want.left)
		}
	}
}

// Only the partition that owns a placement group confirms that one of its rows is absent. It does so even if the
// sender has set MaybeStale.
func TestOnlyGroupOwnerConfirmsAbsence(t *testing.T) {
	a, _ := grouped(t, false)
	absent := func(group int) string {
		return a.validate(&command.TransactionPart{Tables: []command.TableVersion{{Table: groupTable, Schema: schemaVersion}},
			Effects: []command.Effect{{Target: command.Target{ID: memberID(t, groupTable, group, 5), Version: 10, MaybeStale: true}}}})
	}
	a.createMember(groupTable, 7, 1, 10)
	a.expect("in a local placement group", absent(7), "yes")
	a.expect("in an unknown placement group", absent(8), "elsewhere")
	a.do(departure(t, 20, 2, 7))
	a.expect("in a departed placement group", absent(7), "elsewhere p2@20")
}

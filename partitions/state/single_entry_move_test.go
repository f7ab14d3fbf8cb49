package state

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// transfer executes a Depart as a single-entry move between two partitions.
func transfer(t testing.TB, from, to *fixture, b *command.Depart) (departed *command.DepartResult, done bool) {
	t.Helper()
	o := applyShared(t, []proposal{{to: []*fixture{from, to}, commands: []*command.Command{from.command(b), to.command(b)}}})[0]
	return o.results[0].(*command.DepartResult), o.markApplied
}

// A placement group moves to another partition of the same Raft group without ever being in transit, in several
// steps if it is large. After each step nothing is outgoing, and all rows are in one of the partitions.
func TestSingleEntryMove(t *testing.T) {
	for _, static := range []bool{false, true} {
		t.Run(fmt.Sprintf("static=%t", static), func(t *testing.T) {
			a, b := grouped(t, static)
			version := groupVersion(static)
			rows := 100
			for n := range rows {
				a.createMember([]object.TableID{groupTable, groupSibling}[n%2], 7, 8*n, version)
			}
			move := object.LocationVersion(20)
			for steps := 0; ; steps++ {
				depart := departure(t, move, 2, 7)
				depart.Rows = 30
				departed, done := transfer(t, a, b, depart)
				if !done || len(departed.Members) > 0 {
					t.Fatalf("step %d: done %v, %d rows in the response", steps, done, len(departed.Members))
				}
				if again, done := transfer(t, a, b, depart); !done || again.Objects[0].Gone != departed.Objects[0].Gone {
					t.Fatalf("step %d again: done %v, %+v", steps, done, again)
				}
				b.do(depart.ArriveCommand(a.do(depart).(*command.DepartResult))) // as sent by a leader that missed the result
				if n := max(a.ofGroup(groupTable, 7)+a.ofGroup(groupSibling, 7), b.ofGroup(groupTable, 7)+b.ofGroup(groupSibling, 7)); n != rows || a.m.Outgoing() != 0 || len(a.m.movesInTransit) != 0 {
					t.Fatalf("step %d: %d rows of %d, %d moves outgoing", steps, n, rows, a.m.Outgoing())
				}
				for _, f := range []*fixture{a, b} {
					f.reopen()
				}
				if a.m.Outgoing() != 0 {
					t.Fatalf("step %d: %d moves outgoing after a restart", steps, a.m.Outgoing())
				}
				a.do(&command.CleanUpMove{Moves: []object.LocationVersion{move}})
				if again, done := transfer(t, a, b, depart); done {
					t.Fatalf("step %d was repeated after cleanup: %+v", steps, again)
				}
				if a.m.Outgoing() != 0 {
					t.Fatalf("step %d: %d moves outgoing after cleanup", steps, a.m.Outgoing())
				}
				if departed.Objects[0].Gone {
					if steps < 3 {
						t.Fatalf("the move took %d steps", steps+1)
					}
					break
				}
				a.expect("create among the copied rows", outcome(a.createMember(groupTable, 7, 1+steps, version)), "1")
				a.expect("create after the copied rows", outcome(a.createMember(groupSibling, 7, 900+steps, version)), "1")
				rows += 2
				move += 10
			}
			if n := b.ofGroup(groupTable, 7) + b.ofGroup(groupSibling, 7); n != rows || a.ofGroup(groupTable, 7) != -1 {
				t.Errorf("%d rows of %d have arrived", n, rows)
			}
		})
	}
}

func count(f *fixture) int {
	sizes := f.m.Sizes()
	return int(sizes[groupTable].Objects + sizes[groupSibling].Objects)
}

// A single-entry move does nothing if either partition has a conflicting lock or lacks one of the tables.
func TestSingleEntryMoveIsAllOrNothing(t *testing.T) {
	for _, where := range []int{0, 1} {
		a, b := grouped(t, false)
		a.createMember(groupTable, 7, 1, 10)
		both, depart := []*fixture{a, b}, departure(t, 20, 2, 7)
		both[where].says("a statement over a part of the group that has no rows", &command.Prepare{Transaction: transitID(1), Participants: two, Part: command.TransactionPart{
			Tables: []command.TableVersion{{Table: groupTable, Schema: schemaVersion}},
			Ranges: []command.ReadRange{{Table: groupTable, Spans: []command.Span{{Start: memberID(t, groupTable, 7, 500), End: memberID(t, groupTable, 7, 900)}}}},
		}}, "yes")
		if _, done := transfer(t, a, b, depart); done || count(a) != 1 || count(b) != 0 {
			t.Errorf("locked in partition %d: done %v, %d rows have stayed", where+1, done, count(a))
		}
		both[where].says("it ends", aborts(transitID(1)), "rest 0")
		both[where].do(&command.InstallTable{Table: groupedTable(t, groupSibling+1, false)})
		if _, done := transfer(t, a, b, depart); done {
			t.Errorf("the move finished although partition %d has a different table", where+1)
		}
		both[1-where].do(&command.InstallTable{Table: groupedTable(t, groupSibling+1, false)})
		depart.Spans = append(depart.Spans, command.GroupSpan(groupSibling+1, groupID(t, 7)))
		if _, done := transfer(t, a, b, depart); !done || count(b) != 1 {
			t.Errorf("finally: done %v", done)
		}
	}
}

// If a placement group has departed through an ordinary Depart and has not arrived, a single-entry retry completes
// the move.
func TestSingleEntryMoveCompletesStartedMove(t *testing.T) {
	a, b := grouped(t, false)
	a.createMember(groupTable, 7, 1, 10)
	depart := departure(t, 20, 2, 7)
	a.do(depart)
	if _, done := transfer(t, a, b, depart); !done || b.ofGroup(groupTable, 7) != 1 {
		t.Errorf("done %v, %d rows arrived", done, b.ofGroup(groupTable, 7))
	}
	a.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}})
	if a.m.Outgoing() != 0 || len(a.m.movesInTransit) != 0 {
		t.Errorf("%d moves outgoing", a.m.Outgoing())
	}
}

// Rows do not leave for a partition that has dropped all member tables of their placement group, because it would
// not accept them.
func TestNoMoveToPartitionThatDroppedTables(t *testing.T) {
	a, b := grouped(t, false)
	a.createMember(groupTable, 7, 1, 10)
	for _, table := range []object.TableID{groupTable, groupSibling} {
		b.do(&command.DropTable{Table: table})
	}
	if _, done := transfer(t, a, b, departure(t, 20, 2, 7)); done || count(a) != 1 {
		t.Errorf("done %v, %d rows have stayed", done, count(a))
	}
}

// If a log entry contains only the destination's part of a single-entry move, the destination takes no rows and
// does not fail.
func TestArrivalsNeedADeparture(t *testing.T) {
	a, b := grouped(t, false)
	a.createMember(groupTable, 7, 1, 10)
	depart := departure(t, 20, 2, 7)
	applyShared(t, []proposal{{to: []*fixture{b}, commands: []*command.Command{b.command(depart)}}})
	if count(a) != 1 || count(b) != 0 {
		t.Errorf("%d and %d rows", count(a), count(b))
	}
}

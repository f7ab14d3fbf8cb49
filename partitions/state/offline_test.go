package state

import (
	"fmt"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
)

// TestOfflineUndoesDepartures abandons moves that have left their source. The source gets the rows back only if
// they have not arrived.
func TestOfflineUndoesDepartures(t *testing.T) {
	for _, arrived := range []bool{false, true} {
		t.Run(fmt.Sprint("arrived=", arrived), func(t *testing.T) {
			const small, large, largeRows = 7, 8, 30
			f, _ := grouped(t, false)
			f.m.limits.PlacementGroupObjects = 25
			f.write(create(directoryTable, 1, 5, 10))
			f.createMember(groupTable, small, 1, 10)
			for n := range largeRows {
				f.createMember(groupTable, large, n, 10)
			}
			f.do(&command.Depart{Move: 20, To: 2, Objects: []object.ID{idOf(directoryTable, 1)}})
			f.do(departure(t, 21, 2, small))
			f.do(departure(t, 22, 2, large))
			if last := f.do(departure(t, 23, 2, large)).(*command.DepartResult); last.Objects[0].Copy != command.Switched {
				t.Fatalf("the large placement group has not switched over: %+v", last.Objects)
			}

			f.index++
			o := must(OpenOffline(1, f.space, replication.Entry{Index: f.index}))
			departed := must(o.UndoDepartures(func(object.PartitionID, object.LocationVersion) (bool, error) { return arrived, nil }))
			visible := make(map[object.ID]bool)
			err := o.Holdings(func(h Holding) error {
				if !h.Hidden {
					visible[h.ID] = true
				}
				return nil
			})
			if want := map[bool]int{false: 3}[arrived]; err != nil || len(departed) != want || len(visible) != want {
				t.Fatalf("%d departures and %d visible holdings, want %d: %v", len(departed), len(visible), want, err)
			}
			owner := Owner{Partition: 1}
			want := fmt.Sprint("1,5,s ", 1, largeRows)
			if arrived {
				owner, want = Owner{Partition: 2, Others: []object.PartitionID{1}}, "absent 0 0"
			}
			var owners []Owner
			for _, owner.ID = range []object.ID{idOf(directoryTable, 1), groupID(t, small), groupID(t, large)} {
				owners = append(owners, owner)
			}
			if err := o.ForgetMoves(101); err != nil {
				t.Fatal(err)
			}
			if err := o.SetOwners(owners, 100); err != nil {
				t.Fatal(err)
			}

			f.reopen()
			rows := func(group int) int {
				return len(f.read(&command.Read{Table: groupTable, Spans: []command.Span{command.GroupSpan(groupTable, groupID(t, group))}}).Rows)
			}
			f.expect("the rows", fmt.Sprintf("%s %d %d", chunkOutcome(t, f.point(directoryTable, 1, 100)), rows(small), rows(large)), want)
			f.checkIndexes()
		})
	}
}

package oracle

import (
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/oracle/state"
)

// A schema change must validate a row that is in no partition while the partitions are scanned, because its move began
// before the fence.
func TestValidationSeesRowInTransit(t *testing.T) {
	const null = "" // the model treats an empty row as NULL
	grouped := tableSpec("t", false)
	grouped.Table.Placement.Columns, grouped.Table.Placement.Group = []int{0}, catalog.PlacementGroup{Name: "rooms", Columns: 1}
	for _, c := range []struct {
		name    string
		spec    catalog.TableSpec
		row     string
		transit time.Duration
		want    string
	}{
		{"violating row", tableSpec("t", false), null, time.Second, pgerror.NotNullViolation},
		{"violating placement group", grouped, null, time.Second, pgerror.NotNullViolation},
		{"valid row", tableSpec("t", false), "x", time.Second, ""},
		{"stuck move", tableSpec("t", false), null, time.Hour, pgerror.SerializationFailure},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				o := startOracle(t)
				d, _, err := o.cache.CreateTable(o.ctx(), c.spec)
				if err != nil {
					t.Fatal(err)
				}
				o.putInTransit(d, c.row, c.transit)
				_, err = o.cache.AlterTable(o.ctx(), alter(d))
				if (err == nil) != (c.want == "") || err != nil && sqlState(err) != c.want {
					t.Errorf("SET NOT NULL returned %v, want SQLSTATE %q", err, c.want)
				}
			})
		})
	}
}

// putInTransit starts to move a new row of d, or its placement group, from partition 1 to partition 2. It returns after the
// departure. The row arrives when the given time has passed.
func (o *oracleUnderTest) putInTransit(d *catalog.Table, row string, transit time.Duration) {
	o.t.Helper()
	id := idOf(o.t, d.ID, 1)
	moved := d.DirectoryID(id)
	at, err := o.cache.Assign(o.ctx(), []catalog.LocationAssignment{{ID: moved, Partition: 1}})
	if err != nil {
		o.t.Fatal(err)
	}
	o.partitions.put(1, moved, row, at[0].Version)
	arrival := time.Now().Add(transit)
	o.partitions.mu.Lock()
	o.partitions.before = func(p object.PartitionID, body command.Body) error {
		if _, arrives := body.(*command.Arrive); !arrives {
			return nil
		}
		if time.Now().Before(arrival) {
			return errInjected
		}
		o.partitions.all[p].objects[id] = memoryObject{row: row} // the model does not move the rows of a placement group
		return nil
	}
	o.partitions.mu.Unlock()
	o.group.apply(&state.BeginMoves{To: 2, IDs: []object.ID{moved}})
	poll.Until(o.t, "the row has departed", func() bool { return len(o.partitions.copies(moved)) == 0 })
}

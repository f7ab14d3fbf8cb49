package service

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

// The leader counts the rows of release 0.1.0, but only after the upgrade is finalized.
func TestLeaderCountsGroups(t *testing.T) { bubble.Test(t, testLeaderCountsGroups) }

func testLeaderCountsGroups(t *testing.T) {
	var record atomic.Pointer[catalog.Cluster]
	record.Store(&catalog.Cluster{Version: format.MinVersion})
	n := NewCluster(t, New, 1, func(c *Config) { c.Cluster = record.Load })[0]
	ctx, table, rows := TestContext(t), Table(), CreateOf(10, RangeOf(3000)...)
	table.ID++
	table.Placement = catalog.Placement{Columns: []int{0}, Group: catalog.PlacementGroup{ID: 99, Name: "g", Columns: 1}}
	rows.Table = table.ID
	for i, target := range rows.Targets {
		rows.Targets[i].ID = object.NewID(table.ID, []byte(target.ID.Key()))
	}
	Must(n.Client.Execute(ctx, TestPartition, &command.InstallTable{Table: table}))
	MustWrite(t, n.Client, rows)

	machine := n.Service.replicas[TestPartition].machine
	time.Sleep(3 * indexCheckInterval)
	if !machine.NeedsGroupCount() {
		t.Fatal("the rows were counted before the finalization")
	}
	record.Store(&catalog.Cluster{Version: format.Version})
	poll.Until(t, "the rows are counted", func() bool { return !machine.NeedsGroupCount() })
	if page := Must(n.Client.ListPlacementGroups(ctx, TestPartition, []object.TableID{table.ID}, "")); len(page.Sizes) != 3000 {
		t.Errorf("%d placement groups are listed, want 3000", len(page.Sizes))
	}
}

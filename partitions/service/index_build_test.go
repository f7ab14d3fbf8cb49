package service

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	. "github.com/ssmr/ssmr/partitions/partitionstest"
)

// The leader builds an index even if no session waits for it.
func TestLeaderBuildsIndexes(t *testing.T) { bubble.Test(t, testLeaderBuildsIndexes) }

func testLeaderBuildsIndexes(t *testing.T) {
	nodes := NewClusterOf(t, New, 1, 1, nil)
	ctx := TestContext(t)
	ids := make([]int, 3000)
	for i := range ids {
		ids[i] = i
	}
	if result, err := nodes[0].Client.Write(ctx, TestPartition, CreateOf(10, ids...)); err != nil || result.Err != nil || result.Rejection != nil {
		t.Fatal(result, err)
	}
	next := Table()
	next.Version++
	next.Indexes = []catalog.Index{{OID: 77, Name: "x", Method: "btree", Keys: []catalog.IndexKey{{Column: 1, Type: datum.Int4}}, Reads: []int{1}}}
	if _, err := nodes[0].Client.Execute(ctx, TestPartition, &command.InstallTable{Table: next}); err != nil {
		t.Fatal(err)
	}
	machine := nodes[0].Service.replicas[TestPartition].machine
	poll.Until(t, "the index", func() bool { return len(machine.PendingIndexBuilds()) == 0 })
	if err := machine.CheckIndexes(); err != nil {
		t.Fatal(err)
	}
}

package registry

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/plugins/placement"
)

// TestRowsStayInTheirRegion checks that neither a policy's choice, its failure nor a row's current partition takes a row
// out of the region that its column names.
func TestRowsStayInTheirRegion(t *testing.T) {
	f := newFixture(t, nil)
	in := func(region string) map[string]string { return map[string]string{"region": region} }
	f.catalog.change(func(next *catalog.Snapshot) {
		next.Cluster.Nodes = []catalog.Node{{Name: "e", Labels: in("eu")}, {Name: "u", Labels: in("us")}}
		for i, p := range []struct {
			region string
			node   object.NodeID
		}{{"eu", "e"}, {"ap", "u"}, {"us", "u"}} { // the replica of partition 2 has yet to move
			next.Partitions[i].Require, next.Partitions[i].Replicas = in(p.region), []object.NodeID{p.node}
		}
	})
	var version object.SchemaVersion
	regional := func(policy string) *catalog.Table {
		version++
		return table(policy, func(t *catalog.Table) { t.Version, t.PrimaryKey, t.Rules.RegionKey = version, []int{0, 1}, 2 })
	}
	for _, c := range []struct {
		policy, hint string
		current      []object.PartitionID
	}{
		{policy: "hash"}, {policy: "least_loaded"}, {policy: "local"}, {policy: "local", hint: "error"}, {policy: "local", hint: "unknown"},
		{policy: "local", hint: "error", current: []object.PartitionID{3, 1, 1}},
		{policy: "least_loaded", current: []object.PartitionID{3, 1, 1}},
	} {
		r := request(regional(c.policy), c.hint, 2, 1, 3)
		if r.Current = c.current; c.current != nil {
			r.Bytes = make([]int64, 3)
		}
		for i, region := range []string{"eu", "us", "eu"} {
			r.Rows[i][1] = datum.NewText(region)
		}
		got, err := f.Place(context.Background(), r)
		if err != nil || got.Partitions[0] != 1 || got.Partitions[1] != 3 || got.Partitions[2] != 1 {
			t.Fatalf("%+v: got %+v, %v", c, got, err)
		}
		if got.Reasons[1] != "requires region us" || (got.Notice != "") != (c.policy == "local") {
			t.Errorf("%+v: got reason %q and notice %q", c, got.Reasons[1], got.Notice)
		}
	}
	for region, detail := range map[string]string{"ap": "still has a replica on node u", "EU": `not in region "EU"`, "": `not in region ""`} {
		r := request(regional("hash"), "", 1)
		r.Rows[0][1] = datum.NewText(region)
		got, err := f.Place(context.Background(), r)
		if e := pgerror.As(err); e == nil || e.Code != "55000" || !strings.Contains(e.Detail, detail) {
			t.Errorf("region %q: got %+v, %#v", region, got, err)
		}
	}
}

// TestRebalanceByRegion checks that a policy cannot move a placement group out of its region.
func TestRebalanceByRegion(t *testing.T) {
	f := newFixture(t, nil)
	of := rooms()
	of.Rules.RegionKey = 1
	f.catalog.change(func(next *catalog.Snapshot) {
		next.PutTable(of)
		for i, region := range []string{"eu", "us", "eu"} {
			next.Partitions[i].Labels = map[string]string{"region": region}
		}
	})
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("balances")})
	poll.Until(t, "the plugin declares that it rebalances", func() bool { return f.rebalances(of) })
	for region, c := range map[string]struct {
		from uint32
		want []placement.Move
	}{"us": {2, nil}, "eu": {1, []placement.Move{{Partition: 3, Reason: "requires region eu"}}}} {
		b := &placement.Balance{Groups: []placement.Group{{Key: []string{region}, Partition: c.from}}}
		if moves, _, err := f.Rebalance(context.Background(), of, region, b); err != nil || !slices.Equal(moves, c.want) {
			t.Errorf("region %s: got %+v, %v", region, moves, err)
		}
	}
}

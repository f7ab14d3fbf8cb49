package health

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// twoLeaders is a cluster in which node a leads partition 1 with all hash slots, and node b leads partition 2.
type twoLeaders struct {
	snap       catalog.Snapshot
	group      catalog.LocationInfo // of every placement group
	oracleDown bool
}

func (c *twoLeaders) Catalog() *catalog.Snapshot { return &c.snap }

func (c *twoLeaders) Lookup(object.ID) (catalog.LocationInfo, bool) { return c.group, true }

func (c *twoLeaders) Confirm(context.Context, []object.ID) ([]catalog.LocationInfo, error) {
	if c.oracleDown {
		return nil, errors.New("no leader")
	}
	return []catalog.LocationInfo{c.group}, nil
}

func newTwoLeaders() *twoLeaders {
	c := &twoLeaders{snap: catalog.Snapshot{
		Schemas:    catalog.NewSchemaSet(catalog.Schema{ID: catalog.PublicSchema, Name: "public"}),
		Partitions: []catalog.Partition{{ID: 1}, {ID: 2, RaftGroup: 1}},
		Cluster:    catalog.Cluster{RaftGroups: []catalog.RaftGroup{{ID: 0}, {ID: 1}}},
	}}
	for range object.NumHashSlots {
		c.snap.Slots = append(c.snap.Slots, object.Location{Partition: 1})
	}
	c.snap.PutTable(&catalog.Table{
		ID: 20000, OID: 20000, Schema: catalog.PublicSchema, Name: "tenant", Columns: []catalog.Column{{Name: "id", Type: datum.Int8}}, PrimaryKey: []int{0},
		Placement: catalog.Placement{Group: catalog.PlacementGroup{ID: 20001, Name: "tenant", Columns: 1}},
	})
	return c
}

func leaderStatus(h *Probes, query string) int {
	w := httptest.NewRecorder()
	h.ServeLeader(w, httptest.NewRequest(http.MethodGet, "/leader?"+query, nil))
	return w.Code
}

// want checks which nodes pass the check.
func (c *twoLeaders) want(t *testing.T, query, want string) {
	t.Helper()
	nodes, got := []object.NodeID{"a", "b"}, ""
	for _, node := range nodes {
		var h Probes
		h.Leaders.Store(&LeaderCheck{Node: node, Directory: c, FirstDatabase: "shop", LeaderOf: func(p object.PartitionID) object.NodeID { return nodes[p-1] }})
		if leaderStatus(&h, query) == http.StatusOK {
			got += string(node)
		}
		if h.Draining.Store(true); leaderStatus(&h, query) != http.StatusServiceUnavailable {
			t.Errorf("%s: node %s passes while it shuts down", query, node)
		}
	}
	if got != want {
		t.Errorf("%s: the nodes %q pass, want %q", query, got, want)
	}
}

func TestLeaderCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const database, tenant = "database=shop", "database=shop&group=tenant&key=7"
		c := newTwoLeaders()
		c.want(t, database, "a")
		c.want(t, tenant, "a") // it does not exist yet
		c.group.Partition = 2
		c.want(t, tenant, "b")
		for _, unknown := range []string{"database=x", "database=x&group=tenant&key=7", tenant + "x", tenant + "&key=8", tenant + "&schema=x", database + "&group=x&key=7"} {
			c.want(t, unknown, "a")
		}
		c.oracleDown = true
		c.want(t, tenant, "b")
		c.snap.Cluster.RaftGroups[0].PreferredLeader = "b"
		c.want(t, database, "ab")
		c.snap.Cluster.Nodes = []catalog.Node{{Name: "b", State: catalog.NodeDraining}}
		c.want(t, database, "a")
	})
}

func TestMalformedLeaderChecks(t *testing.T) {
	for _, query := range []string{"", "database=", "database=a&group=b", "database=a&key=1", "database=a&tenant=1", "database=%", "database=" + strings.Repeat("a", 2000)} {
		if got := leaderStatus(new(Probes), query); got != http.StatusBadRequest {
			t.Errorf("%.40s: got status %d, want 400", query, got)
		}
	}
	if got := leaderStatus(new(Probes), "database=a"); got != http.StatusServiceUnavailable {
		t.Errorf("a starting node answers with status %d, want 503", got)
	}
}

package rebalance

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/plugins/placement"
)

// fakeTenants is the part of a fakeCluster that concerns terms. Column n of the table of people is a tenant's plan.
type fakeTenants struct {
	plans  map[object.ID]string // nil unless the policy governs
	down   object.PartitionID   // its rows cannot be read
	limits catalog.Entry
	given  []string
	log    bytes.Buffer
}

func (c *fakeCluster) logger() *slog.Logger { return slog.New(slog.NewTextHandler(&c.log, nil)) }

func (c *fakeCluster) Governs(*catalog.Table) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.plans != nil
}

func (c *fakeCluster) Describe(*catalog.Table) (*placement.Table, []int, error) {
	return &placement.Table{Columns: []placement.Column{{Name: "owner"}, {Name: "n"}}}, []int{1}, nil
}

func (c *fakeCluster) Groups(_ context.Context, _ *catalog.Snapshot, _ map[object.TableID]*catalog.Table, _ func(object.ID) error) (all []status.PlacementGroup, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.where {
		all = append(all, status.PlacementGroup{ID: id})
	}
	return all, nil
}

func (c *fakeCluster) ReadTenants(_ context.Context, _ *catalog.Table, _ []int, groups []object.ID, visit func(object.ID, []datum.Datum) error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range groups {
		if c.where[id] == c.down {
			return errors.New("no leader")
		}
		if plan, ok := c.plans[id]; ok {
			_ = visit(id, []datum.Datum{datum.NewText(plan)})
		}
	}
	return nil
}

func (c *fakeCluster) ChangeLimits(_ context.Context, _ object.TableID, edit func(*catalog.LimitSet)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	change, err := c.limits.ChangeLimits("", edit)
	if len(change.Set) > 0 {
		c.limits = change.Set[0]
	}
	return err
}

func (c *fakeCluster) giveNode(_ context.Context, group object.ID, node object.NodeID) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.given = append(c.given, string(node))
	if node == "n9" {
		return errors.New("no such node")
	}
	pin := catalog.NewGroupPin(group, "n4")
	pin.ByPolicy = true
	c.snap.Cluster.SetPin(pin)
	return nil
}

func TestTerms(t *testing.T) {
	byPlan := map[string]placement.Terms{
		"large": {RateLimit: 500, Node: placement.AnyNode}, "lost": {RateLimit: 200, Node: "n9"}, "absurd": {RateLimit: 1, Node: placement.AnyNode},
	}
	synctest.Test(t, func(t *testing.T) {
		c, loop := start(t, 4)
		var ids []object.ID
		for _, g := range c.busy {
			ids = append(ids, g.ID)
		}
		want := func(step, want string) {
			t.Helper()
			var rates []int64
			for _, id := range ids {
				rates = append(rates, c.limits.Limits.Of(id).Rate)
			}
			if got := fmt.Sprintf("rates %v, asked for %q, %d moves", rates, c.given, len(c.requests)); got != want {
				t.Errorf("%s: got %s, want %s", step, got, want)
			}
			c.given, c.requests = nil, nil
		}
		c.do(func() {
			c.alter(func(t *catalog.Table) { t.PrimaryKey, t.Placement.IsPlugin = []int{0}, true })
			c.snap.Cluster.Version = format.Version
			c.plans = map[object.ID]string{ids[0]: "large", ids[1]: "lost", ids[2]: "lost", ids[3]: "absurd"}
			c.policy = func(_ string, b *placement.Balance) ([]placement.Move, error) {
				for i := range b.Groups {
					b.Terms = append(b.Terms, byPlan[b.TenantValue(i, "n").Text])
					b.Terms[i].Group = i
				}
				return nil, nil
			}
		}, 2*interval)
		want("two rounds", `rates [500 200 200 0], asked for ["" "n9" "n9"], 0 moves`)
		if status := loop.Statuses()[0].Status; status != "Rejected terms: 3. The first: no such node." || strings.Count(c.log.String(), "WARN") != 1 {
			t.Errorf("got the status %q, and the log:\n%s", status, &c.log)
		}

		c.do(func() { c.down, c.plans = c.where[ids[0]], map[object.ID]string{ids[0]: "large", ids[1]: "small"} }, interval)
		want("an outage, a downgrade and deletions", `rates [500 0 0 0], asked for [], 0 moves`)

		c.do(func() {
			c.down, c.busy, c.plans[ids[1]] = 0, nil, "large"
			c.snap.Cluster.SetPin(catalog.NewGroupPin(ids[2], "n3"))
			c.snap.Cluster.GroupPins[0].Partition = c.where[ids[0]]
			delete(c.plans, ids[0])
		}, interval)
		want("idle groups before the sweep", `rates [500 0 0 0], asked for [], 0 moves`)
		c.do(func() {}, sweepInterval)
		if !slices.ContainsFunc(c.requests, func(r catalog.MoveRequest) bool { return r.Pin == catalog.Unpin && r.IDs[0] == ids[0] }) {
			t.Errorf("the sweep has requested %+v", c.requests)
		}
		want("the sweep", `rates [0 500 0 0], asked for [""], 1 moves`)
	})
}

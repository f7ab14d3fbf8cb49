package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/cluster/placement"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// tenantMix is a variant of the scale-out benchmark. It divides the projects of the reference application, and thereby its rows and
// requests, among the tenants.
type tenantMix struct {
	name  string
	setup string
}

var tenantMixes = []tenantMix{
	{name: "tenants"},
	// By Zipf's law, the tenant of rank k has 1/k of the projects of the first. Each project's author has the project's id.
	{name: "unequal-tenants", setup: `
		CREATE TABLE share AS SELECT id, sum(1.0 / id) OVER (ORDER BY id) / sum(1.0 / id) OVER () AS up_to FROM tenant;
		UPDATE project p SET tenant_id = (SELECT min(id) FROM share WHERE up_to >= (p.id - 0.5) / (SELECT count(*) FROM project));
		UPDATE app_user u SET tenant_id = p.tenant_id FROM project p WHERE p.id = u.id;
		DROP TABLE share`},
}

// runTenantScaleOut compares the reference application in the first cluster size, without placement, with the other sizes after the
// advice and the server's balancing. Only one cluster runs at a time.
func runTenantScaleOut(r *reporter, o options, mixes []tenantMix) {
	fmt.Printf("# An application with default settings and %d clients, %s per measurement, sum of %d\n", o.totalClients, o.time, o.rounds)
	fmt.Printf("# The ratios divide the busiest node's CPU time per request on %d nodes, without the advice, by that of this line.\n", o.clusterSizes[0])
	fmt.Printf("# \"net\" subtracts the CPU time of an idle node. \"local %%\" is the share of single-partition transactions.\n")
	fmt.Printf("%-16s %5s %-7s %-7s %9s %11s %7s %9s %6s %6s %8s\n",
		"variant", "nodes", "request", "clients", "requests", "busiest µs", "net µs", "total µs", "ratio", "net", "local %")
	for _, mix := range mixes {
		baselines := make(map[string]busiestNode)
		for i, nodes := range o.clusterSizes {
			c := startTenantCluster(r, o, nodes, mix)
			routes := []string{"random"}
			if i > 0 {
				c.followAdvice()
				c.deleteNewComments()
				c.awaitBalancing()
				routes = append(routes, "routed")
			}
			idle := c.measureIdle()
			for _, request := range applicationRequests {
				for _, route := range routes {
					name := fmt.Sprintf("%s.%s.%s.%d", request.name, mix.name, route, nodes)
					var cost cpuCost
					local, err := placement.SinglePartitionShare(context.Background(), c.admin, func() error {
						cost = c.measure(name, len(c.conns)*nodes, c.sender(request.script, route == "routed"))
						return nil
					})
					c.check(err)
					busiest := cost.busiestNode(idle)
					if i == 0 {
						baselines[request.name] = busiest
					}
					ratio, net := busiest.gainsOver(baselines[request.name])
					fmt.Printf("%-16s %5d %-7s %-7s %9d %11.0f %7.0f %9.0f %6s %6s %8.0f\n",
						mix.name, nodes, request.name, route, cost.transactions, busiest.all, busiest.net, cost.total(), ratio, net, local)
				}
			}
			c.kill()
		}
	}
}

// tenantCluster is an applicationCluster with one database, whose clients choose a node for each request.
type tenantCluster struct {
	*applicationCluster
	conns [][]*pgx.Conn // by client and node
}

func startTenantCluster(r *reporter, o options, nodes int, mix tenantMix) *tenantCluster {
	c := &tenantCluster{applicationCluster: startApplicationCluster(r, o, nodes, 1)}
	connect := func(n *harness.Node) *pgx.Conn {
		return harness.Connect(r, n, func(cfg *pgx.ConnConfig) { cfg.Database = c.clients[0][0].Config().Database })
	}
	c.admin, c.conns = connect(c.Nodes[0]), make([][]*pgx.Conn, len(c.clients))
	for i := range c.conns {
		for _, n := range c.Nodes {
			c.conns[i] = append(c.conns[i], connect(n))
		}
	}
	c.check(placement.Apply(harness.StepContext(r), c.admin, mix.setup))
	return c
}

// sender sends a script for a random project. It uses the node that now leads the project's tenant if routed is true, and otherwise
// a random node.
func (c *tenantCluster) sender(script string, routed bool) sender {
	nodeOf := func(int) int { return rand.IntN(len(c.Nodes)) }
	if routed {
		var leaders []string
		c.scan("SELECT array_agg(ssmr.leader('tenant', tenant_id) ORDER BY id) FROM project", &leaders)
		nodeOf = func(project int) int {
			return slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Name == leaders[project-1] })
		}
	}
	return func(client int) error {
		project := placement.RandomProject()
		return placement.RunPreparedFor(context.Background(), c.conns[client][nodeOf(project)], script, project)
	}
}

// awaitBalancing requests pages until the server has balanced the tenants once, which takes a minute. It prints the server's decision.
func (c *tenantCluster) awaitBalancing() {
	var finished atomic.Bool
	send, stopped := c.sender(placement.PageScript, false), make(chan struct{})
	go func() {
		defer close(stopped)
		c.run(send, func(int64) bool { return !finished.Load() })
	}()
	var decision *string
	for deadline := time.Now().Add(awaitLimit); decision == nil && time.Now().Before(deadline); time.Sleep(time.Second) {
		c.scan("SELECT max(status) FROM ssmr.rebalancing WHERE moved = requested", &decision)
	}
	finished.Store(true)
	<-stopped
	if decision == nil {
		fmt.Printf("# %d nodes: the server has not balanced the tenants\n", len(c.Nodes))
		return
	}
	fmt.Printf("# %d nodes: %s\n", len(c.Nodes), *decision)
}

package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/cluster/placement"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	// applicationVariant is the variant of the scale-out benchmark that runs the reference application.
	applicationVariant = "application"
	// adviceRequests is the number of pages and of transactions from which the advice is computed.
	adviceRequests = 300
)

// applicationRequests are measured separately.
var applicationRequests = []struct{ name, title, script string }{
	{"page", "Page of three queries", placement.PageScript},
	{"write", "Write transaction", placement.TransactionScript},
}

// runApplicationScaleOut prints the CPU time per request of an ORM's schema, with default settings and clients at all
// nodes. Only one cluster runs at a time.
func runApplicationScaleOut(r *reporter, o options) {
	fmt.Printf("# An application with default settings and %d clients at all nodes, %s per measurement, sum of %d\n", o.totalClients, o.time, o.rounds)
	fmt.Printf("# The ratio divides the busiest node's CPU time per request on %d nodes, without the advice, by that of this line.\n", o.clusterSizes[0])
	fmt.Printf("%9s %-10s %5s %-7s %9s %11s %9s %6s\n", "databases", "schema", "nodes", "request", "requests", "busiest µs", "total µs", "ratio")
	chart := &scaleOutChart{sizes: o.clusterSizes, ratios: make(map[chartPoint][]float64)}
	for range o.runs {
		for _, databases := range []int{1, 12} {
			baselines := make(map[string]float64)
			for _, nodes := range o.clusterSizes {
				c := startApplicationCluster(r, o, nodes, databases)
				c.printCosts("unchanged", baselines, chart)
				if databases == 1 {
					c.followAdvice()
					c.printCosts("advised", baselines, chart)
				}
				c.kill()
			}
		}
	}
	panels := []string{applicationRequests[0].title, applicationRequests[1].title}
	fmt.Printf("# Median and range of the ratios of %d runs\n", o.runs)
	chart.print(panels...)
	if o.chart != "" {
		if err := os.WriteFile(o.chart, chart.svg(panels...), 0o644); err != nil {
			r.Fatal(err)
		}
	}
}

// applicationCluster is a cluster with the reference application in each of its databases.
type applicationCluster struct {
	*keyCluster // without its table
	options     options
	// clients holds each client's connections, one for each database, to one node.
	clients [][]*pgx.Conn
}

func startApplicationCluster(r *reporter, o options, nodes, databases int) *applicationCluster {
	cluster := harness.Prepare(r, nodes, o.serverFlags("--default-placement", "auto", "--limits-memory", "1GiB")...)
	enableProfiles(r, o, cluster.Nodes)
	cluster.Start()
	c := &applicationCluster{
		keyCluster: &keyCluster{cluster, r, harness.Connect(r, cluster.Nodes[0])}, options: o,
		clients: make([][]*pgx.Conn, (o.totalClients+nodes-1)/nodes*nodes),
	}
	c.await(balanced)
	for d := range databases {
		name := fmt.Sprintf("app%d", d+1)
		c.exec("CREATE DATABASE " + name)
		for i := range c.clients {
			c.clients[i] = append(c.clients[i], harness.Connect(r, c.Nodes[i%nodes], func(cfg *pgx.ConnConfig) { cfg.Database = name }))
		}
		c.check(placement.Apply(harness.StepContext(r), c.clients[0][d], placement.Schema))
	}
	return c
}

func (c *applicationCluster) kill() {
	for _, n := range c.Nodes {
		n.Kill()
	}
}

func (c *applicationCluster) check(err error) {
	if err != nil {
		c.r.Fatalf("the application on %d nodes: %v", len(c.Nodes), err)
	}
}

// followAdvice samples both kinds of requests, and applies the placement advice.
func (c *applicationCluster) followAdvice() {
	ctx, conn := harness.StepContext(c.r), c.clients[0][0]
	c.exec("SELECT pg_stat_statements_reset()")
	c.run(c.inAnyDatabase(placement.PageScript+placement.TransactionScript), func(done int64) bool { return done < adviceRequests })
	advice, err := placement.ShowAdvice(ctx, conn)
	if c.check(err); len(advice.Statements) == 0 {
		c.r.Fatalf("there is no advice on %d nodes:\n%s", len(c.Nodes), advice.Text)
	}
	c.check(advice.Apply(ctx, conn))
}

// printCosts measures each kind of request. It adds the results that baselines lacks to it.
func (c *applicationCluster) printCosts(schema string, baselines map[string]float64, chart *scaleOutChart) {
	databases, series := len(c.clients[0]), "One database, "+schema
	if databases > 1 {
		series = fmt.Sprint(databases, " databases")
	}
	c.deleteNewComments()
	for _, request := range applicationRequests {
		name := fmt.Sprintf("%s.%s.%d.%d", request.name, schema, databases, len(c.Nodes))
		cost := c.measure(name, databases*len(c.clients), c.inAnyDatabase(request.script))
		if baselines[request.name] == 0 {
			baselines[request.name] = cost.busiest()
		}
		ratio := baselines[request.name] / cost.busiest()
		chart.add(chartPoint{request.title, series, len(c.Nodes)}, ratio)
		fmt.Printf("%9d %-10s %5d %-7s %9d %11.0f %9.0f %6.2f\n", databases, schema, len(c.Nodes), request.name,
			cost.transactions, cost.busiest(), cost.total(), ratio)
	}
}

// deleteNewComments must precede a measurement of pages, which count the comments.
func (c *applicationCluster) deleteNewComments() {
	for _, conn := range c.clients[0] {
		c.check(placement.Apply(harness.StepContext(c.r), conn, "DELETE FROM comment WHERE body = 'hello'"))
	}
}

// sender sends one request for the client with the given index.
type sender func(client int) error

// inAnyDatabase sends a script to a random database of the client's node.
func (c *applicationCluster) inAnyDatabase(script string) sender {
	return func(client int) error {
		conns := c.clients[client]
		return placement.RunPrepared(context.Background(), conns[rand.IntN(len(conns))], script)
	}
}

// measure warms up the given number of connections, and then measures the requests. name is the prefix of the profiles.
func (c *applicationCluster) measure(name string, connections int, send sender) cpuCost {
	c.run(send, func(done int64) bool { return done < int64(max(500, 4*connections)) }) // each connection prepares its statements
	end := time.Now().Add(time.Duration(c.options.rounds) * c.options.time)
	awaitProfiles := startProfiles(c.options, c.Nodes, name)
	cost := c.run(send, func(int64) bool { return time.Now().Before(end) })
	c.check(awaitProfiles())
	return cost
}

// run lets each client send requests, for as long as more returns true for the number of completed ones.
func (c *applicationCluster) run(send sender, more func(done int64) bool) (cost cpuCost) {
	stopClocks := startClocks(c.Nodes)
	var done atomic.Int64
	var running sync.WaitGroup
	errs := make([]error, len(c.clients))
	for i := range c.clients {
		running.Go(func() {
			for errs[i] == nil && more(done.Load()) {
				errs[i] = send(i)
				done.Add(1)
			}
		})
	}
	running.Wait()
	c.check(cmp.Or(errs...))
	cost = stopClocks()
	cost.transactions = done.Load()
	return cost
}

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// scaleOutWarmUp is how long the clients run before each measurement.
const scaleOutWarmUp = 500 * time.Millisecond

// scaleOutVariant is one workload of the scale-out benchmark.
type scaleOutVariant struct {
	name      string
	statement string
	// multiPercent is the percentage of transactions that update a second row, in another partition.
	multiPercent int
	// atLeader means that each client connects to the node that leads its rows. A second row can be on any node.
	atLeader bool
}

// scaleOutVariants lists each workload twice, first with clients at any node.
var scaleOutVariants = []scaleOutVariant{
	{"read", readKey, 0, false}, {"read-leader", readKey, 0, true},
	{"update", updateKey, 0, false}, {"update-leader", updateKey, 0, true},
	{"multi1", updateKey, 1, false}, {"multi1-leader", updateKey, 1, true},
	{"multi10", updateKey, 10, false}, {"multi10-leader", updateKey, 10, true},
}

// runScaleOut prints the CPU time per transaction on clusters of several sizes.
func runScaleOut(r *reporter, o options) {
	wanted := func(name string) bool {
		return o.variants == "" || slices.Contains(strings.Split(o.variants, ","), name)
	}
	variants := slices.DeleteFunc(slices.Clone(scaleOutVariants), func(v scaleOutVariant) bool { return !wanted(v.name) })
	mixes := slices.DeleteFunc(slices.Clone(tenantMixes), func(m tenantMix) bool { return !wanted(m.name) })
	if wanted(applicationVariant) {
		runApplicationScaleOut(r, o)
	} else if len(variants)+len(mixes) == 0 {
		r.Fatalf("the scale-out benchmark has no variant %q", o.variants)
	}
	if len(mixes) > 0 {
		runTenantScaleOut(r, o, mixes)
	}
	if len(variants) > 0 {
		runKeyScaleOut(r, o, variants)
	}
}

// runKeyScaleOut measures accesses by key. All clusters run at the same time and are measured in turn, so that a change
// in the machine's speed affects them alike.
func runKeyScaleOut(r *reporter, o options, variants []scaleOutVariant) {
	clusters := startScaleOutClusters(r, o, "")
	if o.against != "" {
		clusters = append(clusters, startScaleOutClusters(r, o, o.against)...)
	}
	fmt.Printf("# This measures CPU time, not throughput: all nodes and clients share the %d CPUs of this machine.\n", runtime.NumCPU())
	fmt.Printf("# The ratios divide the busiest node's CPU time per transaction on %d nodes by that of this line. They estimate\n", o.clusterSizes[0])
	fmt.Printf("# the gain in throughput if each node had its own machine and CPU were the only limit.\n")
	fmt.Printf("# \"vs default\": the %d nodes have the default layout, and their clients use any node.\n", o.clusterSizes[0])
	fmt.Printf("# \"vs spread\": each of the %d nodes leads a Raft group, and their clients choose nodes as in this line.\n", o.clusterSizes[0])
	fmt.Printf("# \"net\" subtracts the CPU time of an idle node, and is otherwise like \"vs default\".\n")
	fmt.Printf("# %d rows of 100 bytes, %d clients per node, %s per measurement, sum of %d\n", rows, o.clients[0], o.time, o.rounds)
	for _, c := range clusters {
		c.printLayout()
		c.idle = c.measureIdle()
	}
	fmt.Printf("%-15s %-16s %12s %11s %9s %10s %6s %10s %14s\n",
		"variant", "nodes", "transactions", "busiest µs", "total µs", "vs default", "net", "vs spread", "per log entry")
	baselines := make(map[baseline]busiestNode)
	for _, v := range variants {
		// If one node leads all rows, it would have all clients, and the other nodes would be idle.
		measured := slices.DeleteFunc(slices.Clone(clusters), func(c *scaleOutCluster) bool { return v.atLeader && c.raftGroups < len(c.Nodes) })
		costs := make([]cpuCost, len(measured))
		for range o.rounds {
			for i, c := range measured {
				costs[i].add(c.measure(v))
			}
		}
		for i, c := range measured {
			c.printCost(v, costs[i], baselines)
		}
	}
}

// baseline identifies a measurement of the first cluster size.
type baseline struct {
	program, variant string
	spread           bool // every node leads a Raft group; otherwise the layout is the default
}

// printCost prints one line of results. baselines has the busiest node's CPU time in the earlier lines of the first
// cluster size, and printCost adds to it.
func (c *scaleOutCluster) printCost(v scaleOutVariant, cost cpuCost, baselines map[baseline]busiestNode) {
	busiest := cost.busiestNode(c.idle)
	if len(c.Nodes) == c.options.clusterSizes[0] {
		baselines[baseline{c.program, v.name, c.spread}] = busiest
		if c.raftGroups >= len(c.Nodes) {
			baselines[baseline{c.program, v.name, true}] = busiest
		}
	}
	vsDefault, net := busiest.gainsOver(baselines[baseline{c.program, strings.TrimSuffix(v.name, "-leader"), false}])
	vsSpread, _ := busiest.gainsOver(baselines[baseline{c.program, v.name, true}])
	perEntry := "-"
	if v.statement != readKey {
		perEntry = fmt.Sprintf("%.1f", float64(cost.logged)/float64(cost.entries))
	}
	fmt.Printf("%-15s %-16s %12d %11.1f %9.1f %10s %6s %10s %14s\n", v.name, c.name(), cost.transactions, busiest.all, cost.total(),
		vsDefault, net, vsSpread, perEntry)
}

// scaleOutCluster is a cluster of the scale-out benchmark, together with its client connections.
type scaleOutCluster struct {
	*keyCluster
	options     options
	program     string // the server binary; empty for that of this checkout
	spread      bool   // the cluster has a Raft group for each node, although by default it would have fewer
	raftGroups  int
	idle        cpuCost
	partitionOf map[int64]int // by key
	conns       map[*harness.Node][]*pgx.Conn
}

// startScaleOutClusters starts a cluster of each size. If some nodes of the first one lead nothing, it is followed by a
// spread cluster of the same size.
func startScaleOutClusters(r *reporter, o options, program string) (clusters []*scaleOutCluster) {
	for i, nodes := range o.clusterSizes {
		c := startScaleOutCluster(r, o, program, nodes, false)
		clusters = append(clusters, c)
		if i == 0 && c.raftGroups < nodes {
			clusters = append(clusters, startScaleOutCluster(r, o, program, nodes, true))
		}
	}
	return clusters
}

func startScaleOutCluster(r *reporter, o options, program string, nodes int, spread bool) *scaleOutCluster {
	r.Logf("starting and loading %d nodes", nodes)
	flags := o.serverFlags()
	if spread {
		flags = append(flags, "--raft-groups", strconv.Itoa(nodes), "--partitions", strconv.Itoa(2*nodes))
	}
	cluster := harness.Prepare(r, nodes, flags...)
	for _, n := range cluster.Nodes {
		n.UseBinary(program)
	}
	enableProfiles(r, o, cluster.Nodes)
	cluster.Start()
	c := &scaleOutCluster{
		keyCluster: loadKeys(r, cluster), options: o, program: program, spread: spread,
		partitionOf: make(map[int64]int), conns: make(map[*harness.Node][]*pgx.Conn),
	}
	c.scan("SELECT count(DISTINCT raft_group) FROM ssmr.partitions", &c.raftGroups)
	var keys []int64
	var partitions []int
	c.scan("SELECT array_agg(id), array_agg(_partition) FROM bench", &keys, &partitions)
	for i, key := range keys {
		c.partitionOf[key] = partitions[i]
	}
	c.warmCaches()
	return c
}

// warmCaches updates every row by its key, which puts it into the object caches of its replicas. The measurements are
// too short for that, so their results would depend on how many transactions came before.
func (c *scaleOutCluster) warmCaches() {
	const keysPerStatement = 200
	keysOf := make(map[int][]int64)
	for key, partition := range c.partitionOf {
		keysOf[partition] = append(keysOf[partition], key)
	}
	for _, keys := range keysOf {
		for some := range slices.Chunk(keys, keysPerStatement) {
			if _, err := c.admin.Exec(harness.StepContext(c.r), "UPDATE bench SET n = n + 1 WHERE id = ANY($1)", some); err != nil {
				c.r.Fatalf("warming up %s nodes: %v", c.name(), err)
			}
		}
	}
}

// name returns the number of nodes, followed by words that distinguish clusters of that size.
func (c *scaleOutCluster) name() string {
	name := strconv.Itoa(len(c.Nodes))
	if c.spread {
		name += "-spread"
	}
	if c.program != "" {
		name += "-other"
	}
	return name
}

// awaitBalance waits until the leaders are spread over the nodes.
func (c *scaleOutCluster) awaitBalance() {
	if c.raftGroups > 1 {
		c.await(balanced)
	}
}

// printLayout prints how evenly the rows are divided among the nodes.
func (c *scaleOutCluster) printLayout() {
	c.awaitBalance()
	leaders := c.leaders()
	var replicas []string
	c.scan("SELECT array_agg(array_to_string(replicas, ',') ORDER BY partition) FROM ssmr.partitions", &replicas)
	led, stored, copies := make(map[string]int), make(map[string]int), 0
	for _, partition := range c.partitionOf {
		led[leaders[partition-1]]++
		for node := range strings.SplitSeq(replicas[partition-1], ",") {
			stored[node]++
			copies++
		}
	}
	excess := func(byNode map[string]int, total int) float64 {
		return float64(slices.Max(slices.Collect(maps.Values(byNode)))*len(c.Nodes)) / float64(total)
	}
	fmt.Printf("# nodes: %s, partitions: %d, Raft groups: %d; a node leads at most %.2f and stores at most %.2f times the mean\n",
		c.name(), len(leaders), c.raftGroups, excess(led, rows), excess(stored, copies))
}

// leaders returns the name of each partition's leader. The leader of partition p has the index p-1.
func (c *scaleOutCluster) leaders() (names []string) {
	c.scan("SELECT array_agg(coalesce(leader, '') ORDER BY partition) FROM ssmr.partitions", &names)
	return names
}

// logEntries returns the number of log entries that all Raft groups have applied.
func (c *scaleOutCluster) logEntries() (n int64) {
	c.scan("SELECT sum(applied)::bigint FROM (SELECT max(applied) AS applied FROM ssmr.partitions GROUP BY raft_group) g", &n)
	return n
}

// keyClient is a connection and the keys from which it chooses.
type keyClient struct {
	conn *pgx.Conn
	keys []int64
}

// clients divides the clients evenly among the nodes. If the variant uses leaders, it omits the nodes that lead nothing.
func (c *scaleOutCluster) clients(v scaleOutVariant, leaders []string) (clients []keyClient) {
	keysAt := make(map[*harness.Node][]int64)
	for key, partition := range c.partitionOf {
		for _, n := range c.Nodes {
			if !v.atLeader || leaders[partition-1] == n.Name {
				keysAt[n] = append(keysAt[n], key)
			}
		}
	}
	each := c.options.clients[0] * len(c.Nodes) / len(keysAt)
	for n, keys := range keysAt {
		for len(c.conns[n]) < each {
			c.conns[n] = append(c.conns[n], harness.Connect(c.r, n))
		}
		for _, conn := range c.conns[n][:each] {
			clients = append(clients, keyClient{conn, keys})
		}
	}
	return clients
}

// transact runs one transaction of a variant.
func (c *scaleOutCluster) transact(client keyClient, v scaleOutVariant) error {
	key := client.keys[rand.IntN(len(client.keys))]
	statement, keys := v.statement, []any{key}
	if rand.IntN(100) < v.multiPercent {
		other := key
		for c.partitionOf[other] == c.partitionOf[key] {
			other = 1 + rand.Int64N(rows)
		}
		statement, keys = updateTwoKeys, append(keys, other)
	}
	tag, err := client.conn.Exec(context.Background(), statement, keys...)
	if err == nil && tag.RowsAffected() != int64(len(keys)) {
		return fmt.Errorf("%s returned %q for the keys %v", statement, tag, keys)
	}
	return err
}

// measure measures a variant while the leaders are balanced. It repeats the measurement if a leader has changed.
func (c *scaleOutCluster) measure(v scaleOutVariant) cpuCost {
	const attempts = 3
	for range attempts {
		c.awaitBalance()
		leaders := c.leaders()
		cost, err := c.run(v, c.clients(v, leaders))
		if err != nil {
			c.r.Fatalf("%s on %d nodes: %v", v.name, len(c.Nodes), err)
		}
		if slices.Equal(leaders, c.leaders()) {
			return cost
		}
		c.r.Logf("%s on %d nodes: a leader changed during the measurement", v.name, len(c.Nodes))
	}
	c.r.Fatalf("%s on %d nodes: leaders changed in all %d attempts; the machine may be overloaded", v.name, len(c.Nodes), attempts)
	return cpuCost{}
}

// run runs the clients, and counts their transactions and the nodes' CPU time after the warm-up.
func (c *scaleOutCluster) run(v scaleOutVariant, clients []keyClient) (cpuCost, error) {
	entries := c.logEntries()
	ctx, stop := context.WithCancelCause(context.Background())
	var done atomic.Int64
	var running sync.WaitGroup
	for _, client := range clients {
		running.Go(func() {
			for ctx.Err() == nil {
				if err := c.transact(client, v); err == nil {
					done.Add(1)
				} else if harness.SQLState(err) != "40001" {
					stop(err)
				}
			}
		})
	}
	time.Sleep(scaleOutWarmUp)
	awaitProfiles := startProfiles(c.options, c.Nodes, v.name+"."+c.name())
	stopClocks := startClocks(c.Nodes)
	before := done.Load()
	time.Sleep(c.options.time)
	cost := stopClocks()
	cost.transactions = done.Load() - before
	err := context.Cause(ctx)
	stop(nil)
	running.Wait()
	cost.logged, cost.entries = done.Load(), c.logEntries()-entries
	if err == nil && cost.transactions == 0 {
		err = errors.New("no transaction completed")
	}
	return cost, errors.Join(awaitProfiles(), err)
}

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/harness"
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

// runScaleOut prints the CPU time per transaction on clusters of several sizes. All clusters run at the same time and
// are measured in turn, so that a change in the machine's speed affects them alike.
func runScaleOut(r *reporter, o options) {
	variants := slices.DeleteFunc(slices.Clone(scaleOutVariants), func(v scaleOutVariant) bool { return o.variant != "" && v.name != o.variant })
	if len(variants) == 0 {
		r.Fatalf("the scale-out benchmark has no variant %q", o.variant)
	}
	var clusters []*scaleOutCluster
	for _, nodes := range o.clusterSizes {
		clusters = append(clusters, startScaleOutCluster(r, o, nodes))
	}
	fmt.Printf("# This measures CPU time, not throughput: all nodes and clients share the %d CPUs of this machine.\n", runtime.NumCPU())
	fmt.Printf("# \"ratio\" is the busiest node's CPU time per transaction on %d nodes, divided by that of this line. It estimates\n", o.clusterSizes[0])
	fmt.Printf("# the gain in throughput if each node had its own machine and CPU were the only limit.\n")
	fmt.Printf("# \"vs any\" is the same ratio, but the clients of the %d nodes use any node.\n", o.clusterSizes[0])
	fmt.Printf("# %d rows of 100 bytes, %d clients per node, %s per measurement, sum of %d\n", rows, o.clients[0], o.time, o.rounds)
	for _, c := range clusters {
		var partitions, groups int
		c.scan("SELECT count(*), count(DISTINCT raft_group) FROM ssmr.partitions", &partitions, &groups)
		fmt.Printf("# nodes: %d, partitions: %d, Raft groups: %d\n", len(c.Nodes), partitions, groups)
	}
	fmt.Printf("%-15s %6s %13s %11s %9s %7s %7s %14s\n", "variant", "nodes", "transactions", "busiest µs", "total µs", "ratio", "vs any", "per log entry")
	baselines := make(map[string]float64) // the busiest node of the first cluster, by variant
	for _, v := range variants {
		costs := make([]cpuCost, len(clusters))
		for range o.rounds {
			for i, c := range clusters {
				costs[i].add(c.measure(v))
			}
		}
		baselines[v.name] = costs[0].busiest()
		for i, cost := range costs {
			toAny, perEntry := "-", "-"
			if base, found := baselines[strings.TrimSuffix(v.name, "-leader")]; found && v.atLeader {
				toAny = fmt.Sprintf("%.2f", base/cost.busiest())
			}
			if v.statement != readKey {
				perEntry = fmt.Sprintf("%.1f", float64(cost.logged)/float64(cost.entries))
			}
			fmt.Printf("%-15s %6d %13d %11.1f %9.1f %7.2f %7s %14s\n", v.name, len(clusters[i].Nodes), cost.transactions,
				cost.busiest(), cost.total(), baselines[v.name]/cost.busiest(), toAny, perEntry)
		}
	}
}

// cpuCost holds the counts of one or more measurements.
type cpuCost struct {
	transactions int64
	nodes        []time.Duration // the CPU time of each node
	// logged transactions took this many log entries. Both counts include the warm-up.
	logged, entries int64
}

func (c *cpuCost) add(other cpuCost) {
	if c.nodes == nil {
		c.nodes = make([]time.Duration, len(other.nodes))
	}
	for i, used := range other.nodes {
		c.nodes[i] += used
	}
	c.transactions += other.transactions
	c.logged += other.logged
	c.entries += other.entries
}

// busiest returns the CPU time of the busiest node, in microseconds per transaction of the whole cluster.
func (c *cpuCost) busiest() float64 {
	return float64(slices.Max(c.nodes).Microseconds()) / float64(c.transactions)
}

// total returns the CPU time of all nodes, in microseconds per transaction.
func (c *cpuCost) total() float64 {
	var sum time.Duration
	for _, used := range c.nodes {
		sum += used
	}
	return float64(sum.Microseconds()) / float64(c.transactions)
}

// scaleOutCluster is a cluster of the scale-out benchmark, together with its client connections.
type scaleOutCluster struct {
	*keyCluster
	options     options
	partitionOf map[int64]int // by key
	conns       map[*harness.Node][]*pgx.Conn
}

func startScaleOutCluster(r *reporter, o options, nodes int) *scaleOutCluster {
	r.Logf("starting and loading %d nodes", nodes)
	cluster := harness.Prepare(r, nodes, o.serverFlags()...)
	if o.profileDir != "" {
		for _, n := range cluster.Nodes {
			n.Configure("--debug-listen", harness.FreePorts(r, 1)[0])
		}
	}
	cluster.Start()
	c := &scaleOutCluster{loadKeys(r, cluster), o, make(map[int64]int), make(map[*harness.Node][]*pgx.Conn)}
	var keys []int64
	var partitions []int
	c.scan("SELECT array_agg(id), array_agg(_partition) FROM bench", &keys, &partitions)
	for i, key := range keys {
		c.partitionOf[key] = partitions[i]
	}
	return c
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

// clients divides the clients evenly among the nodes. If the variant uses leaders, it omits the nodes that lead
// nothing, so a cluster with one Raft group has all clients at one node.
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
		c.await(balanced)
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
	cost := cpuCost{entries: -c.logEntries(), nodes: make([]time.Duration, len(c.Nodes))}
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
	profileErrs := make([]error, len(c.Nodes))
	for i, n := range c.Nodes {
		if c.options.profileDir != "" {
			running.Go(func() { profileErrs[i] = c.saveProfile(n, v) })
		}
		cost.nodes[i] = -n.ProcessorTime()
	}
	before := done.Load()
	time.Sleep(c.options.time)
	for i, n := range c.Nodes {
		cost.nodes[i] += n.ProcessorTime()
	}
	cost.transactions = done.Load() - before
	err := context.Cause(ctx)
	stop(nil)
	running.Wait()
	cost.logged, cost.entries = done.Load(), cost.entries+c.logEntries()
	if err == nil && cost.transactions == 0 {
		err = errors.New("no transaction completed")
	}
	return cost, errors.Join(append(profileErrs, err)...)
}

// saveProfile takes a CPU profile of a node for the duration of one measurement.
func (c *scaleOutCluster) saveProfile(n *harness.Node, v scaleOutVariant) error {
	response, err := http.Get(fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", n.Argument("--debug-listen"), max(1, int(c.options.time.Seconds()))))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	profile, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("could not profile %s: %s", n.Name, profile)
	}
	return os.WriteFile(filepath.Join(c.options.profileDir, fmt.Sprintf("%s.%d.%s.pprof", v.name, len(c.Nodes), n.Name)), profile, 0o644)
}

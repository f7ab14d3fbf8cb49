package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// cpuCost holds the counts of one or more measurements.
type cpuCost struct {
	transactions int64
	nodes        []time.Duration // the CPU time of each node
	elapsed      time.Duration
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
	c.elapsed += other.elapsed
	c.transactions += other.transactions
	c.logged += other.logged
	c.entries += other.entries
}

// busiest returns the CPU time of the busiest node, in microseconds per transaction of the whole cluster.
func (c *cpuCost) busiest() float64 {
	return float64(slices.Max(c.nodes).Microseconds()) / float64(c.transactions)
}

// busiestNode holds the result of cpuCost.busiest, with and without the CPU time that the nodes use even if they are idle.
type busiestNode struct{ all, net float64 }

// gainsOver formats the ratios of base to b. They are "-" if base is zero.
func (b busiestNode) gainsOver(base busiestNode) (all, net string) {
	if base == (busiestNode{}) {
		return "-", "-"
	}
	return fmt.Sprintf("%.2f", base.all/b.all), fmt.Sprintf("%.2f", base.net/b.net)
}

// busiestNode takes a result of measureIdle.
func (c *cpuCost) busiestNode(idle cpuCost) busiestNode {
	net := cpuCost{transactions: c.transactions}
	for i, used := range c.nodes {
		net.nodes = append(net.nodes, used-time.Duration(float64(idle.nodes[i])*c.elapsed.Seconds()/idle.elapsed.Seconds()))
	}
	return busiestNode{c.busiest(), net.busiest()}
}

// total returns the CPU time of all nodes, in microseconds per transaction.
func (c *cpuCost) total() float64 {
	var sum time.Duration
	for _, used := range c.nodes {
		sum += used
	}
	return float64(sum.Microseconds()) / float64(c.transactions)
}

// startClocks begins a measurement. The result ends it, and returns the times.
func startClocks(nodes []*harness.Node) (stop func() cpuCost) {
	began, used := time.Now(), make([]time.Duration, len(nodes))
	for i, n := range nodes {
		used[i] = -n.ProcessorTime()
	}
	return func() cpuCost {
		for i, n := range nodes {
			used[i] += n.ProcessorTime()
		}
		return cpuCost{nodes: used, elapsed: time.Since(began)}
	}
}

// measureIdle returns the CPU time that the nodes use without requests.
func (c *keyCluster) measureIdle() cpuCost {
	const duration = 4 * time.Second // the clocks advance in steps of 10 ms
	c.awaitBacklog()
	stop := startClocks(c.Nodes)
	time.Sleep(duration)
	return stop()
}

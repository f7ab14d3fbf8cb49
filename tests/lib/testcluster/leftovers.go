package testcluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	// leftoverLimit covers the longest lease, and the interval between the sweeps of temporary tables.
	leftoverLimit = 10 * time.Minute
	// electionLimit is how long a cluster may lack a leader before it counts as having lost a majority.
	electionLimit = 15 * time.Second
)

// checkLeftovers fails the test unless the running nodes release all transactions, locks, snapshots and temporary objects after
// their clients have gone. It repairs the network and the disks if it has to wait, but starts no node. A cluster that has lost
// a majority cannot clean up, and passes.
func (c *Cluster) checkLeftovers() {
	if c.t.Failed() || c.LeaksOnPurpose {
		return
	}
	c.Network.clients.Close()
	left, available := c.leftovers()
	if available && len(left) == 0 {
		return
	}
	c.repair()
	start := time.Now()
	for pause, lastAvailable := 10*time.Millisecond, start; ; pause = min(2*pause, time.Second) {
		time.Sleep(pause)
		left, available = c.leftovers()
		switch {
		case available && len(left) == 0, !available && time.Since(lastAvailable) > electionLimit:
			return
		case !available:
		case time.Since(start) > leftoverLimit:
			c.t.Fatalf("%s after the end of all sessions, the nodes still have:\n%s", leftoverLimit, strings.Join(left, "\n"))
			return
		default:
			lastAvailable = time.Now()
		}
	}
}

// leftovers asks all running nodes for their leftovers. available is false if the oracle or a partition has no running leader.
func (c *Cluster) leftovers() (left []string, available bool) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, n := range c.Nodes {
		s := Server(n)
		if s == nil {
			continue
		}
		for _, p := range s.Catalog().Partitions {
			if !slices.ContainsFunc(c.Nodes, func(other *harness.Node) bool { return leads(other, int(p.ID)) }) {
				return nil, false
			}
		}
		list, err := s.Leftovers(ctx)
		if err != nil {
			return nil, false
		}
		for _, item := range list {
			left = append(left, fmt.Sprint(n.Name, ": ", item))
		}
	}
	return left, true
}

// repair ends the failures that keep running nodes from finishing their work.
func (c *Cluster) repair() {
	c.Network.Heal(true)
	if c.Schedule != nil {
		c.Schedule.Stop()
	}
	for _, n := range c.Nodes {
		n.SetDisk("")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.pauses {
		p.Resume()
	}
}

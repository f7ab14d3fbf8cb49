package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	pauseClientsPerNode = 4
	// pauseMargin is how long the clients run before and after an event.
	pauseMargin = time.Second
)

// runPauses prints the longest pause of any client while a cluster grows from three nodes to four, and then loses one.
func runPauses(r *reporter, o options) {
	o.groups = 0
	c := loadKeys(r, harness.Start(r, 3, o.serverFlags()...))
	printPauseHeader(rows, 100)

	c.printPause("none", c.Nodes, func() { time.Sleep(pauseMargin) })
	c.printPause("a fourth node joins", c.Nodes, func() { c.Join() })
	c.printPause("4 partitions split into 8", c.Nodes, func() {
		c.exec("ALTER CLUSTER SET (partitions = 8)")
		c.await("SELECT count(*) = 8 AND min(slots) > 0 FROM ssmr.partitions")
	})
	c.printPause("a Raft group splits", c.Nodes, func() {
		c.exec("ALTER CLUSTER SET (raft_groups = 4)")
		c.await("SELECT count(*) > 1 OR count(child) > 0 FROM ssmr.raft_groups")
		c.exec("ALTER CLUSTER SET (allocator = 'paused')")
		c.await("SELECT count(*) > 1 AND count(leader) = count(*) AND count(operation) = 0 FROM ssmr.raft_groups")
	})
	c.printPause("more splits, replica moves, leader transfers", c.Nodes, func() {
		c.exec("ALTER CLUSTER SET (allocator = 'on')")
		c.await("SELECT min(leads_raft_groups) > 0 FROM ssmr.nodes")
		c.await(balanced)
	})
	last := len(c.Nodes) - 1
	c.printPause("election after a leader is killed", c.Nodes[:last], c.Nodes[last].Kill)
}

func printPauseHeader(rows, rowBytes int) {
	fmt.Printf("# longest time between two successful updates of one client; %d rows of %d bytes, %d clients per node\n", rows, rowBytes, pauseClientsPerNode)
	fmt.Printf("%-46s %9s %9s %7s %9s\n", "event", "seconds", "updates/s", "errors", "pause ms")
}

// printPause runs event while clients at the given nodes update random keys, and prints their longest pause.
func (c *keyCluster) printPause(name string, nodes []*harness.Node, event func()) {
	c.printPauseOf(updateKey, name, nodes, event)
}

// printPauseOf is printPause with another statement, whose parameter is the key.
// It returns the updates per second during the event.
func (c *keyCluster) printPauseOf(update, name string, nodes []*harness.Node, event func()) (rate float64) {
	var conns []*pgx.Conn
	for _, n := range nodes {
		for range pauseClientsPerNode {
			conns = append(conns, harness.Connect(c.r, n))
		}
	}
	var stop atomic.Bool
	var updates, failures atomic.Int64
	var running sync.WaitGroup
	pauses := make([]time.Duration, len(conns))
	for i, conn := range conns {
		running.Go(func() {
			defer conn.Close(context.Background())
			// A client stops only after a success, so that its last pause is complete.
			for last := time.Now(); ; {
				_, err := conn.Exec(context.Background(), update, 1+rand.Int64N(rows))
				pauses[i] = max(pauses[i], time.Since(last))
				if err != nil {
					if failures.Add(1); conn.IsClosed() || pauses[i] > awaitLimit {
						c.r.Logf("%s: a client gave up: %v", name, err)
						return
					}
					continue
				}
				updates.Add(1)
				if last = time.Now(); stop.Load() {
					return
				}
			}
		})
	}
	time.Sleep(pauseMargin)
	begun := time.Now()
	before := updates.Load()
	event()
	took := time.Since(begun)
	rate = float64(updates.Load()-before) / took.Seconds()
	time.Sleep(pauseMargin)
	stop.Store(true)
	running.Wait()
	fmt.Printf("%-46s %9.1f %9.0f %7d %9.0f\n", name, took.Seconds(), rate, failures.Load(), ms(slices.Max(append(pauses, 0))))
	return rate
}

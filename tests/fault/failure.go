package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

// failure is one kind of failure or operation that disturbs the workloads. To add one, add an entry to failures,
// crashes or operations.
type failure struct {
	name string
	help string
	// inject injects the failure once and undoes it before returning. Only skewClocks leaves its effect in place.
	inject func(*injector)
	// needsHooks is true if the failure needs a binary with fault injection hooks.
	needsHooks bool
	// minNodes is the size of the smallest cluster in which it is possible.
	minNodes int
	// addedNodes and removedNodes are the changes that an operation makes to the cluster's size.
	addedNodes, removedNodes int
	// losesData is true if the failure destroys data, and relies on all other nodes having a copy.
	losesData bool
}

// failures lists all kinds of failure.
var failures = []failure{
	{name: "kill", help: "kill -9 one node, sometimes two, and restart them", inject: kill},
	{name: "restart", help: "kill -9 all nodes at once and restart them", inject: restart},
	{name: "terminate", help: "SIGTERM one node, which must exit cleanly, and restart it", inject: terminate},
	{name: "pause", help: "SIGSTOP one node, sometimes two, for up to six seconds", inject: pause},
	{name: "netsplit", help: "cut nodes off from each other, in both directions or in one", inject: netsplit, minNodes: 2},
	{name: "broken-link", help: "cut single links, in one direction or both, until other nodes relay them", inject: brokenLinks, minNodes: replicationFactor},
	{name: "slow-net", help: "delay messages between nodes", inject: slowNet, minNodes: 2},
	{name: "clock", help: "make wall clocks jump by up to a day", inject: jumpClocks},
	{name: "skew", help: "the nodes' commit timestamps differ by seconds, and one wall clock by years", inject: skewClocks, needsHooks: true},
	{name: "oracle", help: "kill or pause the leader of the oracle while objects move", inject: oracleLost},
	{name: "step", help: "kill or pause the leader of the oracle at a step of a move or of a schema change", inject: failAtCrashPoint, needsHooks: true},
	{name: "disk-reserve", help: "some or all disks fill up to their reserve (only in virtual time)", inject: diskAtReserve, needsHooks: true},
	{name: "disk-full", help: "no space left on a node's disk", inject: diskFull, needsHooks: true},
	{name: "fsync", help: "fsync fails and drops the unsynced data", inject: fsyncFails, needsHooks: true},
	{name: "slow-disk", help: "fsync takes up to 200 ms", inject: slowDisk, needsHooks: true},
	{name: "stall", help: "fsync hangs on one node, and the others must accept writes", inject: stalledDisk, needsHooks: true},
	{name: "power", help: "power failure on some or all nodes: unsynced data is lost", inject: powerLost, needsHooks: true},
	{name: "torn", help: "a stopped node's newest write-ahead log is cut short or ends in garbage", inject: tornLog, minNodes: replicationFactor, losesData: true},
	{name: "flip", help: "a byte is flipped in any file of a stopped node", inject: flipByte, minNodes: replicationFactor, losesData: true},
	{name: "truncate", help: "any file of a stopped node is truncated", inject: truncateFile, minNodes: replicationFactor, losesData: true},
	{name: "missing", help: "any file of a stopped node, or a whole store, is removed", inject: removeFile, minNodes: replicationFactor, losesData: true},
	{name: "rollback", help: "a node's data directory, or a part of it, is replaced with an older copy", inject: rollBack, minNodes: replicationFactor, losesData: true},
}

// failureNamed looks up a name in the lists.
func failureNamed(name string, lists ...[]failure) (failure, bool) {
	for _, f := range slices.Concat(lists...) {
		if f.name == name {
			return f, true
		}
	}
	return failure{}, false
}

// injector gives a failure access to the cluster and to a source of randomness.
type injector struct {
	*testCluster
	chosen []failure
	counts map[string]int // how often each kind of failure was injected
	rnd    *rand.Rand
	stop   context.Context // cancelled when the run ends; a failure in progress is still undone
	tables []table         // the workloads' tables
	maxGap time.Duration   // maximum time between two failures
	victim *node           // the only node whose files are damaged
	// splitsByNodes is true once the injector requests a Raft group for each node, including the nodes that join later.
	splitsByNodes bool

	// newOperator returns a client for an operation, with the given stream of random numbers.
	newOperator func(stream uint64) *client
	operators   sync.WaitGroup
	requests    atomic.Int32 // number of operators that are running
	ledger      *ledger      // nil unless the run is a combination
	backups     backupLog
}

// maxFailureGap is the maximum time between two failures in a long run.
const maxFailureGap = 4 * time.Second

func (s *injector) randomNode() *node { return s.nodes[s.rnd.IntN(len(s.nodes))] }

// otherNode returns a random node other than n. The cluster must have one.
func (s *injector) otherNode(n *node) *node {
	return pick(s.rnd, slices.DeleteFunc(slices.Clone(s.nodes), func(other *node) bool { return other == n })...)
}

// randomNodes returns one random node, or sometimes two.
func (s *injector) randomNodes() []*node {
	n := 1
	if s.rnd.IntN(4) == 0 {
		n = 2
	}
	var out []*node
	for _, i := range s.rnd.Perm(len(s.nodes))[:min(n, len(s.nodes))] {
		out = append(out, s.nodes[i])
	}
	return out
}

// between returns a random duration.
func (s *injector) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(s.rnd.Int64N(int64(hi-lo)))
}

// wait sleeps for a random time, or until the run ends.
func (s *injector) wait(lo, hi time.Duration) {
	backoff.Sleep(s.stop, s.between(lo, hi))
}

// namesOf joins the names of nodes.
func namesOf(nodes []*node) string {
	text := ""
	for i, n := range nodes {
		if i > 0 {
			text += " and "
		}
		text += n.Name
	}
	return text
}

// run takes the cluster through the steps and then calls scaled. It injects random failures one at a time until the
// run ends.
func (s *injector) run(steps []scaleStep, scaled func()) {
	s.wait(s.maxGap/8, s.maxGap/2)
	s.scale(steps)
	scaled()
	for ; len(s.chosen) > 0 && s.stop.Err() == nil; s.wait(s.maxGap/4, s.maxGap) {
		s.injectOne()
	}
}

// injectOne injects a random failure.
func (s *injector) injectOne() { s.perform(pick(s.rnd, s.chosen...)) }

// perform injects a failure, unless the cluster is too small for it.
func (s *injector) perform(f failure) {
	if len(s.nodes) < f.minNodes {
		return
	}
	s.counts[f.name]++
	began := s.log.now()
	f.inject(s)
	s.losses.addWindow(began, s.log.now()+int64(failureGracePeriod))
}

package main

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/interleave"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	readyLimit = 90 * time.Second
	// exitTimeout bounds the wait for a process that should exit by itself.
	exitTimeout = 20 * time.Second
)

// testCluster is the cluster under test, with the controls for injecting failures.
type testCluster struct {
	// all lists every node that is a member at some time, and never changes. nodes lists the current members, and spare
	// the nodes that have yet to join. While the clients run, only the injector may use those two.
	all, nodes, spare []*node
	partitions        atomic.Int64 // number of partitions that are known to exist

	network   network
	schedule  *interleave.Schedule // nil unless goroutines pause
	roundTrip time.Duration        // between nodes, if no failure is injected
	log       *history
	verdict   *verdict
	losses    lockLossChecker
	logf      func(format string, args ...any)
	// hooks is true if the binary has fault injection hooks. clocks is true if the nodes' clocks are patched so
	// that they can jump.
	hooks, clocks bool
	// unavailable is true once a node has failed to return. Further waits and checks would only time out.
	unavailable   bool
	lastLockDump  atomic.Int64 // time of the last call to dumpLocks that took effect
	finishedSteps atomic.Int64 // of a combination's sequence
	crashing      atomic.Bool  // a crash point is set, so any process may exit
}

// network injects failures between nodes. See harness.Network.
type network interface {
	Cut(from, to string)
	Slow(from, to string, delay time.Duration)
	SetRoundTrip(d time.Duration)
	Heal(reset bool)
}

// node is one server with its fault injection controls.
type node struct {
	*harness.Node
	cluster *testCluster
	// leaving is true once the node is to be decommissioned. Its process may then exit at any time.
	leaving atomic.Bool

	mu    sync.Mutex // guards the fields below
	clock *clock
	// mayExit is true if the process is expected to exit, because it was killed or its disk is failing. An exit is
	// then not a violation.
	mayExit bool
}

// clusterConfig configures a testCluster.
type clusterConfig struct {
	nodes      int
	spare      int // number of nodes that join later
	partitions int
	groups     int           // number of Raft groups
	roundTrip  time.Duration // between nodes
	settings   []string      // extra arguments for all nodes
	program    string        // path of the ssmr-server binary; if it is empty, the run builds one
	oldProgram string        // if set, every second node runs it instead
	env        []string      // extra environment for all nodes
	hooks      bool          // program was built with the tag fault
	clocks     bool
	// virtual prepares a cluster in virtual time. If it is nil, the nodes are real processes.
	virtual func(clusterConfig) (*harness.Cluster, network)
	// schedule pauses the goroutines of nodes in virtual time. It may be nil.
	schedule *interleave.Schedule
}

// newTestCluster starts a cluster and waits until it is ready.
func newTestCluster(r harness.Reporter, cfg clusterConfig, log *history, v *verdict, logf func(string, ...any)) *testCluster {
	s := &testCluster{log: log, verdict: v, logf: logf, hooks: cfg.hooks, clocks: cfg.clocks, roundTrip: cfg.roundTrip, schedule: cfg.schedule}
	cfg.settings = append([]string{harness.Hash}, cfg.settings...) // the settings may override it
	var cluster *harness.Cluster
	if cfg.virtual != nil {
		cluster, s.network = cfg.virtual(cfg)
	} else {
		cluster = harness.Prepare(r, cfg.nodes, cfg.settings...)
	}
	for _, n := range cluster.Nodes {
		n.Configure("--partitions", strconv.Itoa(cfg.partitions), "--raft-groups", strconv.Itoa(cfg.groups))
	}
	s.partitions.Store(int64(cfg.partitions))
	for range cfg.spare {
		cluster.PrepareJoin()
	}
	if cfg.virtual == nil && len(cluster.Nodes) > 1 {
		s.network = harness.Interpose(r, cluster.Nodes, cfg.nodes)
	}
	for i, n := range cluster.Nodes {
		member := &node{Node: n, cluster: s}
		n.UseBinary(cfg.program)
		if cfg.oldProgram != "" && i%2 == 1 {
			n.UseBinary(cfg.oldProgram)
		}
		n.Setenv(cfg.env...)
		if cfg.hooks {
			n.EnableFaults()
		}
		s.all = append(s.all, member)
	}
	s.nodes, s.spare = s.all[:cfg.nodes], s.all[cfg.nodes:]
	r.Cleanup(func() { // runs before the harness kills the processes
		for _, n := range s.all {
			n.allowExit(true)
		}
	})
	for _, n := range s.nodes {
		n.start()
	}
	for _, n := range s.nodes {
		n.WaitReady(readyLimit)
		// A cluster that has grown rejects its initial size.
		n.Unconfigure("--partitions")
		n.Unconfigure("--raft-groups")
	}
	return s
}

// start starts the process and watches it. An unexpected exit is a violation.
func (n *node) start() {
	n.Start()
	n.mu.Lock()
	n.mayExit = false
	n.mu.Unlock()
	exited := n.Exited()
	go func() {
		<-exited
		n.mu.Lock()
		defer n.mu.Unlock()
		if !n.mayExit && !n.leaving.Load() && !n.cluster.crashing.Load() && n.Exited() == exited {
			n.cluster.verdict.add(violation{where: n.Name, what: "the process exited unexpectedly", text: n.Log(15)})
		}
	}()
	if n.cluster.clocks {
		n.patchClock()
	}
}

// allowExit sets whether the process may exit without causing a violation.
func (n *node) allowExit(may bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mayExit = may
}

// isVirtual reports whether a node that has been started runs in virtual time.
func (n *node) isVirtual() bool { return n.Pid() == 0 }

// alive reports whether the process is running.
func (n *node) alive() bool {
	select {
	case <-n.Exited():
		return false
	default:
		return true
	}
}

// kill kills the process with SIGKILL.
func (n *node) kill() {
	n.allowExit(true)
	n.Kill()
}

// terminate sends SIGTERM and checks that the process exits in time with code 0.
func (n *node) terminate() {
	n.allowExit(true)
	n.Signal(syscall.SIGTERM)
	select {
	case <-n.Exited():
		if code := n.Terminate(); code != 0 && !n.leaving.Load() {
			n.cluster.verdict.add(violation{where: n.Name, what: fmt.Sprintf("exit code %d after SIGTERM", code), text: n.Log(15)})
		}
	case <-time.After(exitTimeout + 10*time.Second):
		n.cluster.verdict.add(violation{where: n.Name, what: "the process did not exit after SIGTERM", text: n.Log(15)})
		n.Kill()
	}
}

// ensureServing waits until the node serves queries. It restarts the process if it has exited or exits during the
// wait. It also resumes all nodes, because they may have suspended themselves at a crash point.
// A leaving node is only restarted, because it may have been removed.
func (n *node) ensureServing() {
	if n.leaving.Load() && !n.alive() {
		n.start()
	}
	for began := time.Now(); !n.leaving.Load(); {
		if !n.alive() {
			n.start()
		}
		n.allowExit(true)
		for _, other := range n.cluster.nodes {
			other.Continue()
			if n.cluster.crashing.Load() && !other.alive() {
				other.start()
			}
		}
		if n.serves() || n.cluster.unavailable {
			break
		}
		// Raft elects no leader while each write of a vote outlasts the election timeout, and long pauses can have that effect.
		if s := n.cluster.schedule; s != nil && time.Since(began) > readyLimit/3 {
			s.Stop()
		}
		if time.Since(began) > readyLimit {
			n.cluster.verdict.add(violation{where: n.Name, what: fmt.Sprintf("the node did not serve queries again within %s", readyLimit), text: n.Log(25)})
			n.cluster.unavailable = true
			break
		}
		time.Sleep(50 * time.Millisecond)
	}
	n.allowExit(false)
}

// serves reports whether the node can execute a query that needs the other nodes.
func (n *node) serves() bool {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	conn, err := n.Connect(ctx)
	if err != nil {
		return false
	}
	defer conn.Close(ctx)
	var count int
	err = conn.QueryRow(ctx, "SELECT count(*) FROM ssmr.partitions WHERE leader IS NOT NULL").Scan(&count)
	return err == nil && count > 0
}

// healNetwork restores all links. If reset is true, it closes the connections on links that were cut.
func (s *testCluster) healNetwork(reset bool) {
	if s.network != nil {
		s.network.Heal(reset)
		s.network.SetRoundTrip(s.roundTrip)
	}
}

// dumpGoroutines makes all nodes write their stacks to their logs and exit.
func (s *testCluster) dumpGoroutines() {
	for _, n := range s.nodes {
		n.allowExit(true)
		n.Signal(syscall.SIGQUIT)
		n.Continue()
	}
	for _, n := range s.nodes {
		<-n.Exited()
	}
}

// heal undoes all failures and waits until all nodes serve.
func (s *testCluster) heal() {
	s.healNetwork(false)
	for _, n := range s.nodes {
		n.SetDisk("")
		n.Continue()
		n.setClockOffset(0)
		n.SetSkew(0, 0)
	}
	for _, n := range s.nodes {
		n.ensureServing()
	}
}

// oracleLeader asks the nodes in turn which node leads the oracle, and returns the first answer. If no node knows,
// it returns the node that was passed in.
func (s *testCluster) oracleLeader(otherwise *node) *node {
	for _, n := range s.nodes {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		conn, err := n.Connect(ctx)
		if err == nil {
			var name string
			err = conn.QueryRow(ctx, "SELECT node FROM ssmr.nodes WHERE leads_oracle").Scan(&name)
			_ = conn.Close(ctx)
			if i := slices.IndexFunc(s.nodes, func(n *node) bool { return n.Name == name }); err == nil && i >= 0 {
				cancel()
				return s.nodes[i]
			}
		}
		cancel()
	}
	return otherwise
}

// newestLog returns the newest file of the write-ahead log of one of a node's stores.
func (n *node) newestLog(store string) (string, error) {
	names, err := filepath.Glob(filepath.Join(n.Dir, store, "*.log"))
	if err != nil || len(names) == 0 {
		return "", fmt.Errorf("no log in %s: %v", filepath.Join(n.Dir, store), err)
	}
	slices.Sort(names) // Pebble pads the file numbers with leading zeros
	return names[len(names)-1], nil
}

// dumpLocks writes the unfinished transactions and locks to the history, at most once every two seconds.
func (s *testCluster) dumpLocks(why string) {
	now, last := s.log.now(), s.lastLockDump.Load()
	if now-last < int64(2*time.Second) || !s.lastLockDump.CompareAndSwap(last, now) {
		return
	}
	for _, n := range s.all {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		found, err := listTransactionsAndLocks(ctx, n)
		cancel()
		if err == nil {
			s.log.write(historyEntry{Who: "locks", Node: n.Name, From: now, To: s.log.now(), Do: why, Steps: found})
			return
		}
	}
}

// announce prints a failure that is being injected and writes it to the history.
func (s *testCluster) announce(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	s.logf("%7s  %s", time.Duration(s.log.now()).Round(10*time.Millisecond), text)
	now := s.log.now()
	s.log.write(historyEntry{Who: "failure", From: now, To: now, Do: text})
}

package server

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/oracle"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/state"
)

// startReplicas starts this node's replicas of the oracle and of the partitions.
func (n *Node) startReplicas(ctx context.Context) error {
	if err := n.openWitness(ctx); err != nil {
		return err
	}
	attempts, err := replication.OpenApplyAttempts(filepath.Join(n.dir.path, attemptsFile))
	if err != nil {
		return err
	}
	n.host, err = replication.NewHost(replication.Config{
		Network: n.transport, Member: memberOf(n.members.Record().Node(n.cfg.Node)), State: n.state, Log: n.logs, Attempts: attempts,
		Admit: n.witness.admit, ReplicaFailed: n.replicaFailed,
		Timing: replication.Timing{Heartbeat: n.cfg.Timing.Heartbeat}, Logger: n.log.With("part", "replication"),
	})
	if err != nil {
		return err
	}
	n.onClose("replicas", n.host.Close)
	n.witness.host.Store(n.host)
	n.addMetrics(n.readReplicaMetrics)
	n.watchOutages()
	n.service, err = partitions.NewService(partitions.Config{
		State: state.Limits{Memory: n.budget, TimeSlices: n.timeSlices}, DisableLeaderLocality: n.cfg.Cluster.Leadership == "stay", CheckAssign: oraclestate.CheckSingleEntryAssignment, Memory: n.budget,
		Cluster: n.clusterRecord, Logger: n.log.With("part", "partitions"),
	}, n.transport)
	if err != nil {
		return err
	}
	n.onClose("partitions", n.service.Close)
	n.client, err = partitions.NewClient(partitions.ClientConfig{
		Incarnation: n.dir.identity().Incarnation, Replicas: n.replicas, RaftGroup: n.raftGroupOf, Partitions: n.partitionIDs, MultipleRaftGroups: n.hasMultipleRaftGroups,
		LeaderTimeout: n.leaderWait(), CurrentLeaderTimeout: n.partitionLeaderWait, Logger: n.log.With("part", "partitions"),
	}, n.transport, n.service)
	if err != nil {
		return err
	}
	n.onClose("partition client", n.client.Close)

	nodes := n.nodes()
	if err := n.startOracle(nodes); err != nil {
		return err
	}
	if err := n.openPartitions(ctx, nodes); err != nil {
		return err
	}
	n.runUntilClosed("partition opener", n.openAddedPartitions)
	n.witness.replicasStarted.Store(true)
	n.monitor = newClusterMonitor(n)
	n.transport.Handle(methodChecksums, n.handleChecksums)
	n.transport.Handle(methodProblems, n.handleProblems)
	n.transport.Handle(methodMembers, n.handleMembers)
	n.transport.Handle(methodReplace, n.handleReplace)
	n.onClose("monitor", n.monitor.close)
	return nil
}

// isReplacement reports whether this node replaced an earlier member. Such a node joins existing Raft groups and
// never bootstraps them.
func (n *Node) isReplacement() bool {
	return n.dir.identity().Founders[n.cfg.Node] != n.dir.identity().DataDirID
}

// leaderWait returns how long statements wait for a leader. It is always longer than an election takes.
func (n *Node) leaderWait() time.Duration {
	return max(n.cfg.Timing.LeaderWait, 5*n.cfg.Timing.Heartbeat)
}

// nodes returns the members of the cluster in ascending order.
func (n *Node) nodes() []object.NodeID { return n.members.Names() }

// partition returns a partition's catalog entry, or nil if this node does not know it.
func (n *Node) partition(p object.PartitionID) *catalog.Partition {
	cache := n.cacheIfReady.Load()
	if cache == nil {
		return nil
	}
	return cache.Catalog().Partition(p)
}

// replicas returns the nodes that hold a replica of a partition.
func (n *Node) replicas(p object.PartitionID) []object.NodeID {
	if d := n.partition(p); d != nil {
		return d.Replicas
	}
	return nil
}

// hasMultipleRaftGroups reports whether the partitions are spread over more than one Raft group.
func (n *Node) hasMultipleRaftGroups() bool {
	cache := n.cacheIfReady.Load()
	if cache == nil {
		return false
	}
	all := cache.Catalog().Partitions
	for i := range all {
		if all[i].RaftGroup != all[0].RaftGroup {
			return true
		}
	}
	return false
}

// raftGroupOf returns the Raft group of a partition.
func (n *Node) raftGroupOf(p object.PartitionID) (object.RaftGroupID, bool) {
	if d := n.partition(p); d != nil {
		return d.RaftGroup, true
	}
	return 0, false
}

// partitionsOf returns the partitions of a Raft group.
func (n *Node) partitionsOf(g object.RaftGroupID) (list []object.PartitionID) {
	for _, p := range n.cache.Catalog().Partitions {
		if p.RaftGroup == g {
			list = append(list, p.ID)
		}
	}
	return list
}

func (n *Node) startOracle(nodes []object.NodeID) error {
	log := n.log.With("part", "oracle")
	machine := oraclestate.NewMachine()
	group, err := n.host.Start(replication.RaftGroupConfig{
		ID: object.OracleRaftGroup, Peers: nodes, Join: n.isReplacement(),
		ReplayCommitted: len(nodes) > 1, // for startWithoutMajority
		Machine: func(id object.StateMachineID) (replication.StateMachine, error) {
			if id == object.OracleMachine {
				return machine, nil
			}
			return n.service.StateMachine(id)
		},
	})
	if err != nil {
		return asDamage(err)
	}
	replica, err := group.Machine(object.OracleMachine)
	if err != nil {
		return err
	}
	n.oracle, err = oracle.NewService(oracle.ServiceConfig{Transport: n.transport, Logger: log}, machine, replica, n.client)
	if err != nil {
		return err
	}
	n.onClose("oracle", func() error { n.oracle.Close(); return nil })
	n.oracleClient, err = oracle.NewClient(oracle.ClientConfig{
		Transport: n.transport, Replicas: nodes, Local: n.oracle,
		CurrentLeaderTimeout: func() time.Duration { return n.leaderWaitFor(object.OracleRaftGroup) },
	})
	if err != nil {
		return err
	}
	n.cache, err = oracle.NewCache(oracle.CacheConfig{Bytes: n.cfg.Limits.LocationCacheBytes, Logger: log}, n.oracleClient)
	if err != nil {
		return err
	}
	n.cacheIfReady.Store(n.cache)
	n.onClose("oracle cache", func() error { n.cache.Close(); return nil })
	return nil
}

// openPartitions starts this node's replicas of the partitions in the catalog, and waits until all partitions are
// initialized. In a new cluster, the first node to reach the oracle supplies the partition layout.
func (n *Node) openPartitions(ctx context.Context, nodes []object.NodeID) error {
	if n.startWithoutMajority(ctx) {
		return n.openOwnPartitions()
	}
	described := initialPartitionLayout(nodes, n.cfg.Partitions, n.cfg.RaftGroups)
	ctx, cancel := context.WithCancel(ctx)
	initialised := make(chan error, 1)
	go func() {
		initialised <- n.retryDuringStartup(ctx, "waiting for the oracle and the partitions", func(ctx context.Context) error {
			return n.oracleClient.Initialise(ctx, described, n.initialCluster(described))
		})
	}()
	err := n.retryDuringStartup(ctx, "waiting for the oracle's leader", func(ctx context.Context) error {
		if err := n.cache.Refresh(ctx); err != nil {
			return err
		}
		if len(n.cache.Catalog().Partitions) == 0 {
			return errNotInitialised
		}
		return nil
	})
	if err == nil {
		err = n.openOwnPartitions()
	}
	if err != nil {
		cancel()
	}
	defer cancel()
	return errors.Join(err, <-initialised)
}

// openOwnPartitions starts the replicas that the catalog assigns to this node, unless they are open already. It also
// divides the cache memory among the partitions. Their object caches together are half as large as the block cache.
func (n *Node) openOwnPartitions() error {
	all := n.cache.Catalog().Partitions
	for _, p := range all {
		if slices.Contains(p.Replicas, n.cfg.Node) && !n.service.IsOpen(p.ID) {
			if err := n.openPartition(&p); err != nil {
				return err
			}
		}
	}
	n.service.ResizeCaches(int(n.cfg.Storage.CacheBytes)/2/len(all), int(columnBytes(&n.cfg.Config))/len(all))
	return nil
}

// openAddedPartitions opens new partitions as they appear in the catalog, until ctx ends.
func (n *Node) openAddedPartitions(ctx context.Context) {
	for known := 0; ; {
		changed := n.cache.Changed()
		if count := len(n.cache.Catalog().Partitions); count > known {
			if err := n.openOwnPartitions(); err != nil {
				n.fail(err)
				return
			}
			known = count
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (n *Node) openPartition(p *catalog.Partition) error {
	g := n.host.RaftGroup(p.RaftGroup)
	if g == nil {
		var err error
		if g, err = n.host.Start(replication.RaftGroupConfig{ID: p.RaftGroup, Peers: p.Replicas, Join: n.isReplacement(), Machine: n.service.StateMachine}); err != nil {
			return asDamage(err)
		}
	}
	return n.service.Open(p.ID, g)
}

// errNotInitialised is returned while the oracle has no partition layout.
var errNotInitialised = errors.New("the oracle is not initialized yet")

// retryDuringStartup calls f until it succeeds or ctx ends, and periodically logs why it is still waiting.
func (n *Node) retryDuringStartup(ctx context.Context, what string, f func(context.Context) error) error {
	const attempt, pause, logs = 5 * time.Second, 20 * time.Millisecond, 5 * time.Second
	logged := time.Now()
	for {
		attemptCtx, cancel := context.WithTimeout(ctx, attempt)
		err := f(attemptCtx)
		cancel()
		if err == nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		n.sessions.setStartupStatus(what)
		if time.Since(logged) > logs {
			n.log.Info(what, "reason", err)
			logged = time.Now()
		}
		if !backoff.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// replicationFactor is the number of replicas of each partition, if the cluster has that many nodes.
const replicationFactor = 3

// initialPartitionLayout assigns the partitions of a new cluster to Raft groups and nodes. Each Raft group costs
// messages and disk syncs regardless of its load, so the default (groups == 0) uses as few as possible. If every
// node holds all data, there is one Raft group, which the oracle shares. Otherwise there is one Raft group per
// node.
func initialPartitionLayout(nodes []object.NodeID, partitions, groups int) []catalog.Partition {
	first := object.OracleRaftGroup
	if len(nodes) > replicationFactor {
		first++ // the oracle's Raft group spans all nodes, so partitions cannot share it
	}
	if groups == 0 && len(nodes) <= replicationFactor {
		groups = 1
	} else if groups == 0 {
		groups = len(nodes)
	}
	out := make([]catalog.Partition, partitions)
	for i := range out {
		g := i % groups
		out[i] = catalog.Partition{ID: object.PartitionID(i + 1), Replicas: chooseReplicaNodes(nodes, g), RaftGroup: first + object.RaftGroupID(g)}
	}
	return out
}

// chooseReplicaNodes returns the nodes of the i-th Raft group: up to replicationFactor consecutive nodes, starting
// at the i-th.
func chooseReplicaNodes(nodes []object.NodeID, i int) []object.NodeID {
	out := make([]object.NodeID, 0, replicationFactor)
	for j := range min(replicationFactor, len(nodes)) {
		out = append(out, nodes[(i+j)%len(nodes)])
	}
	return out
}

package server

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/oracle"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/server/replicas"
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
	if n.disk, err = spill.Open(spill.Config{Dir: filepath.Join(n.dir.path, "temporary"), Bytes: n.cfg.Limits.TemporaryBytes}); err != nil {
		return err
	}
	n.host, err = replication.NewHost(replication.Config{
		Network: n.transport, State: n.state, Log: n.logs, Attempts: attempts,
		Admit: n.witness.admit, ReplicaFailed: n.replicaFailed, SplitApplied: func() { n.replicaManager.Wake() },
		Timing: replication.Timing{Heartbeat: n.cfg.Timing.Heartbeat}, Logger: n.log.With("part", "replication"),
		Limits: replication.Limits{TransferBytesPerSecond: n.cfg.Limits.TransferBytes},
	})
	if err != nil {
		return asDamage(err)
	}
	n.onClose("replicas", n.host.Close)
	n.witness.host.Store(n.host)
	n.addMetrics(n.readReplicaMetrics)
	n.service, err = partitions.NewService(partitions.Config{
		State: state.Limits{Memory: n.budget, TimeSlices: n.timeSlices}, DisableLeaderLocality: n.cfg.Cluster.Leadership == "stay", CheckAssign: oraclestate.CheckSingleEntryAssignment, Memory: n.budget,
		Disk: n.disk, Throttle: n.throttle, Cluster: n.clusterRecord, Logger: n.log.With("part", "partitions"),
	}, n.transport)
	if err != nil {
		return err
	}
	n.onClose("partitions", n.service.Close)
	n.client, err = partitions.NewClient(partitions.ClientConfig{
		Incarnation: n.dir.identity().Incarnation, Replicas: n.replicas, RaftGroup: n.raftGroupOf, Partitions: n.partitionIDs,
		LeaderTimeout: n.leaderWait(), CurrentLeaderTimeout: n.partitionLeaderWait, Logger: n.log.With("part", "partitions"),
	}, n.transport, n.service)
	if err != nil {
		return err
	}
	n.onClose("partition client", n.client.Close)

	saved, err := loadSavedCatalog(n.state)
	if err != nil {
		return asDamage(err)
	}
	if err := n.startOracleClient(); err != nil {
		return err
	}
	if err := n.bootReplicas(); err != nil {
		return asDamage(err)
	}
	if err := n.openPartitions(ctx, saved); err != nil {
		return err
	}
	n.runUntilClosed("replica manager", func(ctx context.Context) {
		if err := n.replicaManager.Run(ctx); err != nil {
			n.fail(asDamage(err))
		}
	})
	n.runUntilClosed("catalog saver", func(ctx context.Context) { n.keepCatalogSaved(ctx, saved) })
	n.runUntilClosed("oracle poller", n.pollOracle)
	n.witness.replicasStarted.Store(true)
	n.monitor = newClusterMonitor(n)
	n.transport.Handle(methodChecksums, n.handleChecksums)
	n.transport.Handle(methodProblems, n.handleProblems)
	n.transport.Handle(methodMembers, n.handleMembers)
	n.transport.Handle(methodReplace, n.handleReplace)
	n.onClose("monitor", n.monitor.close)
	return nil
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

// startOracleClient starts the oracle's client and cache.
func (n *Node) startOracleClient() (err error) {
	n.oracleClient, err = oracle.NewClient(oracle.ClientConfig{
		Transport: n.transport,
		Nodes: func() (replicas, all []object.NodeID) {
			if g := n.members.Record().RaftGroup(object.OracleRaftGroup); g != nil {
				replicas = g.Nodes()
			}
			return replicas, n.nodes()
		},
		CurrentLeaderTimeout: func() time.Duration { return n.leaderWaitFor(object.OracleRaftGroup) },
	})
	if err != nil {
		return err
	}
	n.oracleClient.SetLocal(nil)
	n.cache, err = oracle.NewCache(oracle.CacheConfig{Bytes: n.cfg.Limits.LocationCacheBytes, Logger: n.log.With("part", "oracle")}, n.oracleClient)
	if err != nil {
		return err
	}
	n.cacheIfReady.Store(n.cache)
	n.onClose("oracle cache", func() error { n.cache.Close(); return nil })
	return nil
}

// bootReplicas starts the replicas that this node had when it stopped, or founds the oracle of a new cluster.
func (n *Node) bootReplicas() error {
	services := &replicaServices{
		host: n.host, transport: n.transport, partitions: n.service, partitionClient: n.client,
		oracleClient: n.oracleClient, throttle: n.throttle, oracleLog: n.log.With("part", "oracle"),
		objectCacheBytes: int(n.cfg.Storage.CacheBytes) / 2, columnCacheBytes: int(columnBytes(&n.cfg.Config)),
	}
	n.onClose("oracle", func() error { services.closeOracle(); return nil })
	n.replicaManager = replicas.NewManager(replicas.Config{
		Node: n.cfg.Node, DataDirID: n.dir.identity().DataDirID, Host: n.host, Catalog: n.cache, Services: services, Logger: n.log.With("part", "replicas"),
		ReplayOracle: len(n.nodes()) > 1, // for startWithoutMajority
	})
	record := n.members.Record()
	if record.Revision == 0 { // this node is a founder, and has not seen the oracle yet
		record, _ = n.initialCluster()
	}
	return n.replicaManager.Boot(record)
}

// openPartitions serves this node's replicas of the partitions in the catalog, and waits until all partitions are
// initialized. In a new cluster, the first node to reach the oracle supplies the partition layout.
func (n *Node) openPartitions(ctx context.Context, saved *catalog.Snapshot) error {
	if n.startWithoutMajority(ctx, saved) {
		return asDamage(n.replicaManager.Sync())
	}
	record, layout := n.initialCluster()
	ctx, cancel := context.WithCancel(ctx)
	initialised := make(chan error, 1)
	go func() {
		initialised <- n.retryDuringStartup(ctx, "waiting for the oracle and the partitions", func(ctx context.Context) error {
			return n.oracleClient.Initialise(ctx, layout, *record)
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
		err = asDamage(n.replicaManager.Sync())
	}
	if err != nil {
		cancel()
	}
	defer cancel()
	return errors.Join(err, <-initialised)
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
			n.formation.introduceToAll(ctx, introduceTimeout) // peers reject a node that they no longer list, and do not visit it
		}
		if !backoff.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

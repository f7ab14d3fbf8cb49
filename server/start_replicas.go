package server

import (
	"context"
	"errors"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/oracle"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/service"
	"github.com/ssmr/ssmr/partitions/state"
	"github.com/ssmr/ssmr/server/cluster/clocksync"
	"github.com/ssmr/ssmr/server/cluster/clusterview"
	"github.com/ssmr/ssmr/server/cluster/formation"
	"github.com/ssmr/ssmr/server/durability/checksums"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/node/limits"
	"github.com/ssmr/ssmr/server/observe/monitor"
	"github.com/ssmr/ssmr/server/placement/replicas"
)

// openHost creates the host of the node's Raft groups, which has no replicas yet.
func (n *Node) openHost(context.Context) error {
	attempts, err := replication.OpenApplyAttempts(n.dir.File(datadir.AttemptsFile))
	if err != nil {
		return err
	}
	temporary := spill.Config{Dir: n.dir.File(datadir.TemporaryDir), Bytes: n.cfg.Limits.TemporaryBytes, CheckSpace: n.stores.disk.CheckTemporary}
	if n.stores.temporary, err = spill.Open(temporary); err != nil {
		return err
	}
	// A new leader asks its voters for the time, so this node must answer before it votes.
	n.replicas.clock = clocksync.New(clocksync.Config{
		Peers: n.peers, Now: time.Now, Skew: n.cfg.Env.ClockSkew, Logger: n.log.With("part", "clock"),
	})
	n.replicas.host, err = replication.NewHost(replication.Config{
		Network: n.peers.Transport, State: n.stores.state, Log: n.stores.log, Attempts: attempts, Space: n.stores.disk,
		Admit: n.history.Admit, SplitApplied: func() { n.replicas.manager.Wake() }, AwaitClock: n.replicas.clock.Await,
		ReplicaFailed: func(err error) {
			// A conflict means that the replica has a committed entry that the leader lacks. If a replica stops for any
			// other reason, the node keeps running.
			if errors.As(err, new(*replication.ConflictError)) {
				go n.life.fail(err)
			}
		},
		Timing: replication.Timing{Heartbeat: n.cfg.Timing.Heartbeat}, Logger: n.log.With("part", "replication"), CrashPoints: n.cfg.Env.CrashPoints,
		Limits: replication.Limits{TransferBytesPerSecond: n.cfg.Limits.TransferBytes}, Pause: n.cfg.Env.Pause,
	})
	if err != nil {
		return datadir.AsDamage(err)
	}
	n.life.onClose("replicas", n.replicas.host.Close)
	n.history.SetHost(n.replicas.host)
	n.replicas.comparer = checksums.New(n.peers, n.replicas.host, n.log)
	n.addMetrics(n.readReplicaMetrics)
	return nil
}

// openPartitions creates the service and the client of the partitions.
func (n *Node) openPartitions(context.Context) (err error) {
	n.view = clusterview.New(clusterview.Config{
		Peers: n.peers, Host: n.replicas.host, Formation: n.formation, Startup: n.clients, LeaderWait: leaderWait(n.cfg.Timing), Logger: n.log,
	})
	n.replicas.service, err = service.New(service.Config{
		State: state.Limits{Memory: n.resources.Budget, TimeSlices: n.resources.TimeSlices}, DisableLeaderLocality: n.cfg.Cluster.Leadership == "stay", CheckAssign: oraclestate.CheckSingleEntryAssignment, Memory: n.resources.Budget,
		ObjectCacheBytes: int(n.cfg.Storage.CacheBytes) / 2, ColumnCacheBytes: int(limits.ColumnBytes(&n.cfg.Config)), CheckSpace: n.checkSpace,
		Disk: n.stores.temporary, Throttle: n.resources.Throttle, Cluster: n.view.Cluster, Logger: n.log.With("part", "partitions"), CrashPoints: n.cfg.Env.CrashPoints,
		Unreachable: n.reports.probes.Unreachable.Load,
	}, n.peers.Transport)
	if err != nil {
		return err
	}
	n.life.onClose("partitions", n.replicas.service.Close)
	n.replicas.client, err = partitions.NewClient(client.Config{
		Incarnation: n.dir.Identity().Incarnation, Replicas: n.view.Replicas, RaftGroup: n.view.RaftGroupOf, Partitions: n.view.PartitionIDs,
		LeaderTimeout: leaderWait(n.cfg.Timing), CurrentLeaderTimeout: n.view.PartitionLeaderWait, CursorAge: n.cfg.Limits.SnapshotAge,
		CheckSpace: n.checkSpace, Logger: n.log.With("part", "partitions"), CrashPoints: n.cfg.Env.CrashPoints,
		Has: func(f format.Feature) bool { return n.view.Cache.Catalog().Cluster.Has(f) },
	}, n.peers.Transport, n.replicas.service)
	if err != nil {
		return err
	}
	n.life.onClose("partition client", n.replicas.client.Close)
	return nil
}

// startReplicas starts this node's replicas of the oracle and of the partitions, and waits for the catalog.
func (n *Node) startReplicas(ctx context.Context) error {
	saved, err := clusterview.LoadSavedCatalog(n.stores.state)
	if err != nil {
		return datadir.AsDamage(err)
	}
	cache := oracle.CacheConfig{Bytes: n.cfg.Limits.LocationCacheBytes, HasLeader: n.replicas.client.HasLeader, Logger: n.log.With("part", "oracle"), CrashPoints: n.cfg.Env.CrashPoints}
	if err := n.view.Connect(cache); err != nil {
		return err
	}
	n.life.onClose("oracle cache", func() error { n.view.Cache.Close(); return nil })
	if err := n.bootReplicas(); err != nil {
		return datadir.AsDamage(err)
	}
	if planted.Is(planted.BlockedStart) {
		_ = n.view.Cache.Refresh(ctx)
	}
	// The replicas must follow the catalog before startup waits for the cluster. The oracle may need them to finish work
	// that a crash has interrupted.
	n.life.run("replica manager", func(ctx context.Context) {
		if err := n.replicas.manager.Run(ctx); err != nil {
			n.life.fail(datadir.AsDamage(err))
		}
	})
	if err := n.view.AwaitCatalog(ctx, saved); err != nil {
		return err
	}
	if err := n.replicas.manager.Sync(); err != nil { // the first clients should find the partitions open
		return datadir.AsDamage(err)
	}
	n.life.run("catalog saver", func(ctx context.Context) { n.view.KeepCatalogSaved(ctx, n.stores.state, saved) })
	n.life.run("oracle poller", n.view.PollOracle)
	n.history.ReplicasStarted(n.view.Cache)
	return nil
}

// bootReplicas starts the replicas that this node had when it stopped, or founds the oracle of a new cluster.
func (n *Node) bootReplicas() error {
	services := &replicaServices{
		host: n.replicas.host, transport: n.peers.Transport, partitions: n.replicas.service, partitionClient: n.replicas.client,
		oracleClient: n.view.Oracle, oracleConfig: n.oracleConfig(),
	}
	n.replicas.services = services
	n.life.onClose("oracle", func() error { services.closeOracle(); return nil })
	n.replicas.manager = replicas.NewManager(replicas.Config{
		Node: n.cfg.Node, DataDirID: n.dir.Identity().DataDirID, Host: n.replicas.host, Catalog: n.view.Cache, Services: services, Logger: n.log.With("part", "replicas"),
		ReplayOracle: len(n.peers.Members.Names()) > 1, // for a start without a majority
	})
	record := n.peers.Members.Record()
	if record.Revision == 0 { // this node is a founder, and has not seen the oracle yet
		record, _ = n.formation.InitialCluster()
	}
	return n.replicas.manager.Boot(record)
}

// openMonitor starts answering questions about this node's replicas, and creates the monitor that asks them.
func (n *Node) openMonitor(context.Context) error {
	n.replicas.comparer.Serve()
	replacer := formation.NewReplacer(n.formation, n.peers, n.view.Cache, n.replicas.host)
	n.monitor = monitor.New(monitor.Dependencies{
		Peers: n.peers, Host: n.replicas.host, View: n.view, Catalog: n.view.Cache, Oracle: n.view.Oracle, Partitions: n.replicas.client,
		Introducer: n.formation, Replacements: replacer, Disks: n.stores.allDisks, Started: n.life.started,
	})
	n.life.onClose("monitor", n.monitor.Close)
	return nil
}

// openChangeLog starts the node's hybrid logical clock, and connects the change log to the oracle and the partitions.
func (n *Node) openChangeLog(ctx context.Context) error {
	n.life.run("clock synchronizer", n.replicas.clock.Run)
	n.replicas.changes = changelog.New(n.cfg.Node, n.peers.Transport.Clock(), n.view.Cache, n.replicas.client)
	n.addMetrics(n.readChangeLogMetrics)
	return n.resetChangeLog(ctx)
}

// followMembers keeps the member list equal to the catalog's, and records this node's address and labels there.
func (n *Node) followMembers(ctx context.Context) error {
	registrar := formation.NewRegistrar(n.formation, n.view.Cache, n.view.Oracle, n.history, n.replicas.host)
	n.life.run("member list", registrar.FollowCatalog)
	n.life.run("rollback watcher", registrar.WatchForRollback)
	registrar.ServeJoins()
	register, await := registrar.Registration()
	n.life.run("registration", register)
	return await(ctx)
}

// leaderWait returns how long statements wait for a leader. It is always longer than an election takes.
func leaderWait(t configs.Timing) time.Duration { return max(t.LeaderWait, 5*t.Heartbeat) }

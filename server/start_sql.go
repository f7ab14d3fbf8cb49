package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/loglimit"
	"github.com/ssmr/ssmr/internal/observe/trace"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/resource/admission"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/service"
	"github.com/ssmr/ssmr/planner"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/operations/jobs"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
	"github.com/ssmr/ssmr/plugins/builtin"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/server/cluster/admin"
	"github.com/ssmr/ssmr/server/cluster/drain"
	"github.com/ssmr/ssmr/server/cluster/upgrade"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/durability/purge"
	"github.com/ssmr/ssmr/server/node/adapters"
	"github.com/ssmr/ssmr/server/node/limits"
	"github.com/ssmr/ssmr/server/node/locks"
	"github.com/ssmr/ssmr/server/node/rpc"
	"github.com/ssmr/ssmr/server/node/sessions"
	"github.com/ssmr/ssmr/server/node/version"
	"github.com/ssmr/ssmr/server/observe/console"
	"github.com/ssmr/ssmr/server/observe/health"
	"github.com/ssmr/ssmr/server/observe/metrics"
	"github.com/ssmr/ssmr/server/observe/monitor"
	"github.com/ssmr/ssmr/server/placement/allocator"
	"github.com/ssmr/ssmr/server/placement/rebalance"
	"github.com/ssmr/ssmr/server/placement/registry"
	"github.com/ssmr/ssmr/server/placement/sampling"
)

// openUpgrades checks that this binary supports the cluster's version, and keeps the data directory at that version. The later
// steps assume format.ServedVersion, so it waits for that.
func (n *Node) openUpgrades(ctx context.Context) error {
	n.sql.upgrades = upgrade.New(upgrade.Config{
		Node: n.cfg.Node, DataDirID: n.dir.Identity().DataDirID, Supported: format.Supported(),
		RequireVersion: func(version int) error {
			n.peers.Transport.RequireVersion(version)
			// Always write the identity, because an earlier attempt may have changed it only in memory.
			return n.dir.Update(func(id *datadir.Identity) { id.Format = max(id.Format, version) })
		},
		Replicas: upgradedReplicas{n.replicas.host, n.replicas.service, n.stores.state},
		Record:   n.view.Cache, Transport: n.peers.Transport, Logger: n.log.With("part", "upgrade"), CrashPoints: n.cfg.Env.CrashPoints,
	})
	if err := n.sql.upgrades.Adopt(); err != nil {
		return err
	}
	n.life.run("version follower", func(ctx context.Context) {
		if err := n.sql.upgrades.Follow(ctx); err != nil {
			n.life.fail(err)
		}
	})
	return n.sql.upgrades.RaiseTo(ctx, format.ServedVersion)
}

// upgradedReplicas implements upgrade.Replicas.
type upgradedReplicas struct {
	host       *replication.Host
	partitions *service.Service
	*storage.Store
}

func (u upgradedReplicas) RaftGroups() (list []upgrade.Replica) {
	for _, g := range u.host.RaftGroups() {
		list = append(list, g)
	}
	return list
}

func (u upgradedReplicas) Converting() bool { return u.partitions.HasUncountedGroups() }

// pluginStartupWait limits how long startup waits for placement plugins. After that, clients are served, and the
// fallback policy places rows until the plugin is ready.
const pluginStartupWait = 3 * time.Second

// openPlacementPolicies creates the placement policy registry and starts the plugins.
func (n *Node) openPlacementPolicies(ctx context.Context) error {
	dir, err := filepath.Abs(n.cfg.PluginsDir())
	if err != nil {
		return err
	}
	log, cfg := n.log.With("part", "policies"), n.cfg.Plugins
	programs, err := host.New(host.Config{
		Dir: dir, SocketDir: n.dir.SocketDir(), Env: cfg.Env,
		CallTimeout: cfg.CallTimeout, StartTimeout: cfg.StartTimeout, HealthInterval: cfg.HealthInterval, MaxLogLinesPerSecond: cfg.LogLines, Logger: log,
	})
	if err != nil {
		return err
	}
	n.sql.policies = registry.New(registry.Config{
		Dir: dir, LazyStart: cfg.StartOnUse, CallTimeout: cfg.CallTimeout, StartTimeout: cfg.StartTimeout,
		SHA256: cfg.SHA256, Options: cfg.Options, Logger: log,
	}, registry.Dependencies{
		BuiltIn: builtin.Policies(), Host: programs, Catalog: n.view.Cache, PartitionStats: n.monitor.PartitionLoad, LocateGroups: n.monitor.PartitionsOfGroups,
	})
	n.life.onClose("policies", n.sql.policies.Close)
	rpc.Provide(n.peers, rpc.MethodPolicies, n.sql.policies.Statuses)
	ctx, cancel := context.WithTimeout(ctx, pluginStartupWait)
	defer cancel()
	n.sql.policies.AwaitPlugins(ctx)
	return nil
}

func (n *Node) openLocks(context.Context) (err error) {
	n.sql.locks, err = locks.New(locks.Config{
		Incarnation: n.dir.Identity().Incarnation, Peers: n.peers, Host: n.replicas.host, Oracle: n.view.Cache, Leader: n.view.Oracle, Partitions: n.replicas.client,
		Answers: n.view.Answers, Terminate: n.clients.EndSession, Logger: n.log.With("part", "advisory locks"),
	})
	if err == nil {
		n.life.onClose("advisory locks", func() error { n.sql.locks.Advisory.Close(); return nil })
	}
	return err
}

// openNotifications starts the LISTEN/NOTIFY service.
func (n *Node) openNotifications(context.Context) error {
	var err error
	n.sql.channels, err = notify.New(notify.Config{
		Transport: n.peers.Transport, Incarnation: n.dir.Identity().Incarnation, Informed: n.formation.Informed(), Terminate: n.clients.EndSession,
		Logger: n.log.With("part", "notifications"),
		Has:    func(f format.Feature) bool { return n.view.Cache.Catalog().Cluster.Has(f) },
	})
	if err == nil {
		n.peers.Members.Watch(func() { n.sql.channels.SetNodes(n.peers.Members.Names()) })
		n.life.onClose("notifications", func() error { n.sql.channels.Close(); return nil })
	}
	return err
}

// openTrace starts recording the objects that commands access. It returns nil if tracing is not configured.
func (n *Node) openTrace() (workload.Tracer, error) {
	if n.cfg.Trace.File == "" {
		return nil, nil
	}
	r, err := trace.NewRecorder(trace.Config{
		File: n.cfg.Trace.File, Size: n.cfg.Trace.SizeBytes, Node: n.cfg.Node, Region: n.cfg.Labels[catalog.RegionLabel],
		Catalog: n.view.Cache.Catalog, Logger: n.log.With("part", "trace"),
	})
	if err != nil {
		return nil, fmt.Errorf("trace (setting \"trace.file\"): %w", err)
	}
	n.life.onClose("trace", func() error {
		if dropped := r.Dropped(); dropped > 0 {
			n.log.Warn("some commands were dropped from the trace", "file", n.cfg.Trace.File, "commands", dropped)
		}
		return r.Close()
	})
	return sampling.Tracer{Recorder: r, Node: n.cfg.Node, Catalog: n.view.Cache.Catalog}, nil
}

// startExecutor creates the executor, and the parts that record the accesses of its transactions.
func (n *Node) startExecutor(context.Context) error {
	tracer, err := n.openTrace()
	if err != nil {
		return err
	}
	n.sql.samples = sampling.New(n.peers, n.view.Cache.Catalog, n.cfg.Env.Cores)
	n.life.run("workload sampler", n.sql.samples.Own.Run)
	n.sql.admin = &admin.Admin{Finalize: n.sql.upgrades.Finalize, Record: n.view.Cache, Ping: n.ping, PinnedGroup: n.view.Oracle.PinnedGroup}
	trials := &policyTrials{policies: n.sql.policies, cache: n.view.Cache}
	executor, err := execute.New(execute.Config{
		TransactionBytes: n.cfg.Limits.TransactionBytes, SnapshotAge: n.cfg.Limits.SnapshotAge, Logger: n.log.With("part", "execute"),
		ReferenceRows: n.cfg.Limits.ReferenceRows, ReferenceBytes: n.cfg.Limits.ReferenceBytes, StatisticsDir: n.dir.File(datadir.StatisticsDir),
	}, execute.Dependencies{
		Catalog: n.view.Cache, Directory: n.view.Cache, Schema: n.view.Cache, Mover: spaceCheckedMover{n.view.Cache, n.checkSpace}, Sequences: n.view.Cache,
		Partitions: adapters.Partitions{Client: n.replicas.client}, AtomicCreator: adapters.AtomicCreator{Cache: n.view.Cache, Client: n.replicas.client},
		Policies: n.sql.policies, Status: n.monitor, Leader: n.monitor.Leader, MoveToNode: n.sql.admin.MoveGroup, GroupSizes: n.monitor.GroupSizes,
		Trace: tracer, BeginCatalogTxn: func(id object.TransactionID, role object.RoleID) txn.CatalogTxn {
			return n.view.Cache.BeginCatalogTxn(id, role)
		},
		Await: n.sql.locks.RecordSchemaWait, ClaimTables: n.sql.locks.ClaimTables, LockLease: n.sql.locks, TryPolicy: trials.run,
		Delegations: n.replicas.client.Delegations(), StatisticsPeers: statisticsPeers{n.peers}, KeyChangeAge: n.keyChangeAge,
		BeginTentative: func() txn.TentativeSequences { return n.view.Cache.BeginTentative() },
		Admission:      admission.New(n.cfg.Env.Overloaded), Throttle: n.resources.Throttle, Sampler: n.sql.samples.Own, Samples: n.sql.samples, ResetSamples: n.sql.samples.Reset,
	})
	if err != nil {
		return err
	}
	n.life.onClose("executor", func() error { executor.Close(); return nil })
	n.sql.executor, trials.executor = executor, executor
	n.sql.rewrites = n.newRewriteEngine()
	// The rebalancer exists before it runs, so that its status and counters can be read.
	n.sql.rebalancer = rebalance.New(rebalance.Dependencies{
		Oracle: n.view.Cache, Policies: n.sql.policies, Monitor: n.monitor, Samples: n.sql.samples, Logger: n.log.With("part", "rebalancer"),
		Tenants: executor.Moves(), GiveNode: n.sql.admin.GiveNode,
		Active: func() bool { return n.view.LeadsOracle() && !n.stores.allDisks.AnyFull() },
	})
	rpc.Provide(n.peers, rpc.MethodRebalancing, n.sql.rebalancer.Statuses)
	rpc.Provide(n.peers, rpc.MethodGroupTraffic, executor.Scans().Traffic().Groups)
	rpc.Provide(n.peers, rpc.MethodBusiestGroups, func() []traffic.Group { return executor.Scans().Traffic().Busiest(console.MaxSampledGroups) })
	rpc.Provide(n.peers, rpc.MethodGroupWork, executor.GroupWork)
	rpc.Serve(n.peers, rpc.MethodKeyChangeAge, func(_ context.Context, table object.OID) ([]time.Duration, error) {
		return []time.Duration{executor.Transactions().KeyChanges.Age(table)}, nil
	})
	n.shareLimitedWork(executor.Limiter())
	rpc.Provide(n.peers, rpc.MethodLeadership, n.monitor.Leadership)
	n.sql.locks.ServeTables(executor.Transactions().Locks)
	n.life.run("lease of table locks", n.sql.locks.RenewLease)
	return nil
}

// keyChangeAge implements execute.Dependencies.KeyChangeAge.
func (n *Node) keyChangeAge(ctx context.Context, table object.OID) time.Duration {
	own := func() []time.Duration { return []time.Duration{math.MaxInt64} }
	ages, silent := rpc.CallEach(ctx, n.peers, rpc.MethodKeyChangeAge, table, own, nil)
	if len(silent) > 0 || len(ages) == 0 {
		return 0
	}
	return slices.Min(ages)
}

// shareLimitedWork exchanges the work of placement groups that have a rate limit with the other nodes.
func (n *Node) shareLimitedWork(l *traffic.Limiter) {
	rpc.Serve(n.peers, rpc.MethodLimitedWork, func(_ context.Context, r traffic.Report) ([]struct{}, error) { return nil, l.Receive(r) })
	n.life.run("rate limits", func(ctx context.Context) {
		l.Run(ctx, func(ctx context.Context, r traffic.Report) {
			rpc.CallAll(ctx, n.peers, rpc.MethodLimitedWork, r, func() []struct{} { return nil }, nil)
		})
	})
}

func (n *Node) startPlanner(context.Context) (err error) {
	cluster := sessions.Cluster{Port: n.clients, Peers: n.peers, Local: func() []pgcatalog.Activity { return n.sql.planner.Activity() }}
	n.sql.planner, err = planner.New(planner.Config{
		Version: version.String(), Database: n.cfg.Database, TimeSlices: n.resources.TimeSlices, Logger: n.log.With("part", "planner"), Audit: n.audit, MaxWorkMem: n.cfg.Limits.SortBytes, Disk: n.stores.temporary,
		SlowStatements: slog.New(loglimit.Unlimited(n.log.Handler())), Settings: n.settings(), Access: n.cfg.Access,
		AdoptsFirstClient: n.cfg.AccessIsDefault && n.cfg.PasswordFile == "",
		Memory:            n.resources.Budget,
		DefaultPlacement:  n.cfg.DefaultPlacement,
		Connections:       n.cfg.Limits.Connections,
		Snapshots:         service.DefaultMaxPins,
	}, planner.Dependencies{
		Executor: n.sql.executor, Backups: n.newBackupEngine(), Catalog: n.view.Cache, Policies: n.sql.policies, Locks: n.sql.locks.Advisory, Channels: n.sql.channels, Peers: cluster,
		Admin: n.sql.admin, Replication: n.newReplication(), Rewrites: n.sql.rewrites,
		Counters: n.callStatistics, JobKinds: []jobs.Kind{n.scheduledBackups(), jobs.GroupMoves(n.view.Cache.Catalog, n.sql.admin.CancelMove)},
	})
	if err == nil {
		n.serveStatistics()
		cluster.Serve()
		rpc.Provide(n.peers, rpc.MethodCounters, n.counters)
		n.serveSnapshots()
		stop := n.replicas.client.Delegations().Serve(n.sql.planner.RunDelegated)
		n.life.onClose("delegated statements", func() error { stop(); return nil })
	}
	return err
}

// settings returns the run-time parameters that derive from the node's configuration.
func (n *Node) settings() map[string]string {
	host, _, _ := net.SplitHostPort(n.cfg.Listen)
	_, port, _ := net.SplitHostPort(n.Addr().String())
	return map[string]string{
		"work_mem":                       fmt.Sprintf("%dkB", n.cfg.Limits.SortBytes>>10),
		"default_transaction_isolation":  n.cfg.Isolation,
		"log_min_duration_statement":     strconv.FormatInt(n.cfg.Log.MinDurationStatement.Milliseconds(), 10),
		"max_connections":                strconv.Itoa(n.cfg.Limits.Connections),
		"superuser_reserved_connections": strconv.Itoa(limits.ReservedConnections),
		"shared_buffers":                 fmt.Sprintf("%dkB", min(n.cfg.Storage.CacheBytes>>10, math.MaxInt32)),
		"listen_addresses":               cmp.Or(host, "*"),
		"port":                           cmp.Or(port, "0"),
		"ssl":                            strconv.FormatBool(n.ports.Certificates != nil),
	}
}

// ping fails unless a node answers the allocator's probe.
func (n *Node) ping(ctx context.Context, node object.NodeID) error {
	_, err := n.peers.Transport.Call(ctx, node, rpc.MethodLedGroups, nil)
	return err
}

// startAllocator runs the allocator whenever this node leads the oracle, and answers the probes of other leaders.
func (n *Node) startAllocator(context.Context) error {
	runner := allocator.NewRunner(allocator.Config{
		Catalog: n.view.Cache, Logger: n.log.With("part", "allocator"),
		DepartureTimeout: n.cfg.Timing.Drain + drain.RemovalTimeout, FollowsOracle: n.view.FollowsOracle, Usage: n.monitor.SampleWeights,
		PinnedGroup: n.view.Oracle.PinnedGroup,
		DiskFull:    func(node object.NodeID) bool { return n.stores.allDisks.Of(node).LacksSpace() },
		Probe: func(ctx context.Context, node object.NodeID) (allocator.Report, error) {
			return rpc.Call[allocator.Report](ctx, n.peers, node, rpc.MethodLedGroups, nil)
		},
		LeadsOracle: func() (uint64, bool) {
			g := n.replicas.host.RaftGroup(object.OracleRaftGroup)
			if g == nil {
				return 0, false
			}
			return g.Role().Term, g.IsLeader()
		},
	})
	rpc.Provide(n.peers, rpc.MethodLedGroups, n.replicas.manager.Report)
	rpc.Provide(n.peers, rpc.MethodUsage, func() []monitor.ReplicaUsage {
		return monitor.LocalUsage(n.view.Cache.Catalog(), n.replicas.service.TableUsage())
	})
	if env := n.cfg.Env; env.CPUTime != nil && env.Cores != nil {
		meter := &monitor.CPUMeter{CPUTime: env.CPUTime, Cores: env.Cores}
		rpc.Provide(n.peers, rpc.MethodCPUUse, func() []monitor.CPUUse { return meter.Use(n.replicas.service.TableUsage()) })
	}
	n.peers.Transport.Handle(rpc.MethodAllocatorSteps, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		if steps, ok := runner.Steps(); ok {
			return json.Marshal(steps)
		}
		notLeader := new(transport.NotLeader)
		if g := n.replicas.host.RaftGroup(object.OracleRaftGroup); g != nil {
			notLeader.Leader = g.Leader()
		}
		return nil, notLeader
	})
	n.addMetrics(func(s *metrics.Snapshot) { s.Allocator = metrics.NewAllocator(runner) })
	n.life.run("allocator", runner.Run)
	return nil
}

// serveClients exports the metrics of statements, starts the console and the throttle, and then admits clients.
func (n *Node) serveClients(context.Context) error {
	n.addMetrics(n.servingMetrics())
	rpc.Provide(n.peers, rpc.MethodWorkload, func() []monitor.Workload {
		totals := n.sql.planner.Workload()
		return []monitor.Workload{{Node: n.cfg.Node, Errors: totals.ByKind[usage.Failed].Count(), Latency: totals.All()}}
	})
	if c := n.http.Console; c != nil {
		n.life.run("console history", func(ctx context.Context) { c.Record(ctx, n.sampleForConsole) })
		n.life.run("console changes", func(ctx context.Context) { c.RecordChanges(ctx, n.view.Cache.Catalog, n.view.Cache.Changed) })
		n.life.onClose("console", func() error { c.Close(); return nil }) // before the components that its sessions use
	}
	n.life.run("throttle", func(ctx context.Context) { n.resources.Throttle.Run(ctx, n.monitor.CountStatements) })

	n.clients.Admit(sessions.Backend{Planner: n.sql.planner, Catalog: n.view.Cache, Peers: n.peers, Secret: n.dir.Identity().ClusterID()})
	n.reports.probes.SetServing(health.Readiness{Node: n.cfg.Node, Catalog: n.view.Cache, Partitions: n.replicas.client, State: n.stores.state, Log: n.stores.log, Disk: n.stores.disk}.Check)
	n.reports.probes.Leaders.Store(&health.LeaderCheck{
		Node: n.cfg.Node, Directory: n.view.Cache, LeaderOf: n.replicas.service.Leader, FirstDatabase: n.cfg.Database, Secret: n.dir.Identity().ClusterID(),
	})
	n.life.run("readiness check", n.reports.probes.CheckPeriodically)
	return nil
}

// startBackgroundWork starts the loops that clients do not wait for.
func (n *Node) startBackgroundWork(ctx context.Context) error {
	n.life.run("statistics sweeper", n.sweepStatistics)
	n.life.run("table statistics", n.sql.executor.Statistics().Run)
	n.life.run("temporary table sweeper", func(ctx context.Context) { sessions.SweepTemporaryTables(ctx, n.cfg.Node, n.view.Cache, n.sql.planner) })
	n.life.run("peer watchers", health.NewPeerWatcher(n.peers, n.dir, n.replicas.host, n.formation, n.view, &n.reports.probes, n.log).Run)
	n.reports.leadership = health.WatchLeadership(ctx, n.cfg.Node, n.replicas.host, n.view.PartitionsOf, n.log)
	n.life.onClose("leadership logger", n.reports.leadership.Close)
	n.life.run("placement group rebalancer", n.sql.rebalancer.Run)
	n.life.run("pinned placement groups", func(ctx context.Context) {
		n.sql.admin.MovePinnedGroups(ctx, spaceCheckedMover{n.view.Cache, n.checkSpace}, n.view.LeadsOracle, n.log.With("part", "allocator"))
	})
	n.life.run("jobs", func(ctx context.Context) { n.sql.planner.Jobs().Run(ctx, n.view.LeadsOracle) })
	n.life.run("replica comparison", func(ctx context.Context) { n.replicas.comparer.Run(ctx, n.cfg.Storage.CompareInterval, n.view.Cache) })
	purges := purge.Config{
		Interval: n.cfg.Storage.PurgeInterval, State: n.stores.state, LogStore: n.stores.log, PurgeFiles: n.sql.executor.Statistics().Purge, Logger: n.log.With("part", "purge"),
		Needed: func() bool { return n.view.Cache.Catalog().Cluster.HasRegions() },
		Logs: func() (logs []purge.Log) {
			for _, g := range n.replicas.host.RaftGroups() {
				logs = append(logs, g)
			}
			return logs
		},
	}
	n.life.run("purger", func(ctx context.Context) { purge.Run(ctx, purges) })
	n.startArchiver()
	n.drainer = &drain.Drainer{
		Node: n.cfg.Node, Grace: n.cfg.Timing.Drain, Members: n.peers.Members, Host: n.replicas.host, Clients: n.clients, Partitions: n.replicas.service,
		Locks: n.sql.locks.Advisory, Catalog: n.view.Cache, Failed: n.reports.probes.Failed.Load, Logger: n.log,
	}
	n.life.run("decommission watcher", n.drainer.WatchDecommission)
	return nil
}

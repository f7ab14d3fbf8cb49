package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/expr/collatefn"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions"
	partitionrpc "github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/service"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/planner"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
	"github.com/ssmr/ssmr/server/cluster/admin"
	"github.com/ssmr/ssmr/server/cluster/clocksync"
	"github.com/ssmr/ssmr/server/cluster/clusterview"
	"github.com/ssmr/ssmr/server/cluster/drain"
	"github.com/ssmr/ssmr/server/cluster/formation"
	"github.com/ssmr/ssmr/server/cluster/upgrade"
	"github.com/ssmr/ssmr/server/durability/checksums"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/durability/diskspace"
	"github.com/ssmr/ssmr/server/durability/history"
	"github.com/ssmr/ssmr/server/node/limits"
	"github.com/ssmr/ssmr/server/node/locks"
	"github.com/ssmr/ssmr/server/node/ports"
	"github.com/ssmr/ssmr/server/node/rpc"
	"github.com/ssmr/ssmr/server/node/sessions"
	"github.com/ssmr/ssmr/server/node/version"
	"github.com/ssmr/ssmr/server/observe/health"
	"github.com/ssmr/ssmr/server/observe/httpport"
	"github.com/ssmr/ssmr/server/observe/metrics"
	"github.com/ssmr/ssmr/server/observe/monitor"
	"github.com/ssmr/ssmr/server/placement/rebalance"
	"github.com/ssmr/ssmr/server/placement/registry"
	"github.com/ssmr/ssmr/server/placement/replicas"
	"github.com/ssmr/ssmr/server/placement/sampling"
)

// Config contains a node's configuration, its logger and its environment.
type Config struct {
	configs.Config
	Logger *slog.Logger // nil disables logging
	Env    Environment
}

// Node is a running server. The steps of Start set its fields.
type Node struct {
	// The process.
	cfg       Config
	log       *slog.Logger
	audit     *slog.Logger // nil if the audit log is off
	life      *lifecycle
	resources limits.Resources
	reports   reportParts

	// The ports for clients and operators.
	ports   *ports.Ports
	clients *sessions.Port
	http    *httpport.Server

	// Membership of the cluster.
	dir       *datadir.Dir
	peers     *rpc.Peers
	formation *formation.Formation
	history   *history.Checker

	// The data.
	stores   storeParts
	replicas replicaParts
	view     *clusterview.View
	monitor  *monitor.Monitor

	// Serving clients.
	sql     sqlParts
	drainer *drain.Drainer
}

// reportParts tell operators how the node is doing.
type reportParts struct {
	probes     health.Probes
	metrics    metrics.Sources
	leadership *health.LeadershipLog
}

// storeParts hold the node's files.
type storeParts struct {
	state, log *storage.Store
	temporary  *spill.Store
	disk       *diskspace.Monitor
	allDisks   *diskspace.Cluster
}

// replicaParts run the node's replicas, and reach those of other nodes.
type replicaParts struct {
	host     *replication.Host
	manager  *replicas.Manager
	services *replicaServices
	comparer *checksums.Comparer
	service  *service.Service
	client   *partitions.Client
	clock    *clocksync.Synchronizer
	changes  *changelog.Log
}

// sqlParts execute statements.
type sqlParts struct {
	upgrades   *upgrade.Service
	policies   *registry.Registry
	locks      *locks.Service
	channels   *notify.Broker
	samples    *sampling.Cluster
	rebalancer *rebalance.Loop
	admin      *admin.Admin
	rewrites   *rewrite.Engine
	executor   *execute.Executor
	planner    *planner.Backend
}

// Start boots a node and returns once it serves clients. It waits until the cluster is formed, or until ctx ends. A node
// that has a copy of the catalog waits only briefly for the oracle's leader. After an error nothing is left open. See
// also datadir.ErrRestart.
func Start(ctx context.Context, cfg Config) (_ *Node, err error) {
	if err := collatefn.CheckFrozenKeys(); err != nil {
		return nil, err
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	n := &Node{cfg: cfg, log: cfg.Logger.With("node", string(cfg.Node))}
	n.life = &lifecycle{started: time.Now(), probes: &n.reports.probes, failed: make(chan error, 1)}
	ctx, n.life.abortStart = context.WithCancel(ctx)
	n.resources = limits.Apply(&n.cfg.Config, cfg.Env.SharedHeap, n.log)
	defer func() {
		if err != nil {
			_ = n.stores.runStep(n.life.closeAll)
		}
	}()
	for _, step := range []func(context.Context) error{
		// start_member.go
		n.openAudit, n.checkPasswordFile, n.openClientPort, n.openDataDir, n.markDataDir, n.watchDiskSpace,
		n.openHTTPPorts, n.openClusterPort, n.openFormation,
		n.openState, n.openLog, n.watchDiskStalls, n.formCluster, n.checkHistory,
		// start_replicas.go
		n.openHost, n.openPartitions, n.handleFullDisks, n.startReplicas, n.openMonitor, n.openChangeLog, n.followMembers,
		// start_sql.go
		n.openUpgrades, n.openPlacementPolicies, n.openLocks, n.openNotifications, n.startExecutor, n.startPlanner,
		n.startAllocator, n.setFirstPassword, n.serveClients, n.startBackgroundWork,
	} {
		if err := n.stores.runStep(func() error { return step(ctx) }); err != nil {
			n.life.fail(cmp.Or(storeFailure(n.stores.state), storeFailure(n.stores.log), err))
			return nil, <-n.life.failed // the first failure, which may have caused this one
		}
	}
	return n, nil
}

// Failed returns a channel that delivers the node's fatal error. The caller must then shut the node down. If the
// error matches datadir.ErrRestart, the process should be restarted afterwards.
func (n *Node) Failed() <-chan error { return n.life.failed }

// Addr returns the address that clients connect to.
func (n *Node) Addr() net.Addr { return n.clients.Addr() }

// HTTPURL returns the URL of the HTTP port, without a trailing slash, or "" if the port is not open.
func (n *Node) HTTPURL() string { return n.http.URL }

// Catalog returns the node's copy of the catalog.
func (n *Node) Catalog() *catalog.Snapshot { return n.view.Cache.Catalog() }

// Partitions returns the status of the node's replicas of partitions.
func (n *Node) Partitions() []partitionrpc.Status { return n.replicas.service.Status() }

// Shutdown drains clients, transfers leadership and closes all components, in the reverse order of Start. When ctx
// ends, open transactions are aborted. Repeated calls return the first result. If a store has failed, Shutdown
// does not wait indefinitely for goroutines that are stuck in it.
func (n *Node) Shutdown(ctx context.Context) error {
	n.life.shutdown.Do(func() { n.life.err = n.stores.runStep(func() error { return n.stop(ctx) }) })
	return n.life.err
}

func (n *Node) stop(ctx context.Context) error {
	n.reports.probes.Draining.Store(true)
	n.stores.disk.StopWaiting()
	drained := n.clients.Shutdown(ctx)
	_ = n.reports.leadership.Close() // leadership changes during shutdown are expected
	n.replicas.service.StopLeaderTransfers()
	n.drainer.ReleasePeers(ctx)
	stopAvoiding := n.drainer.AvoidLeadership()
	defer stopAvoiding()
	n.history.PublishFinal()
	if errors.Is(drained, pgwire.ErrStatementStuck) {
		return drained // a hung session may still use the components
	}
	return errors.Join(drained, n.life.closeAll())
}

// Greeting returns the startup banner, which includes a command for connecting to the server.
func (n *Node) Greeting() string {
	host, port := ports.ConnectAddress(n.Addr())
	which := "none yet"
	if leads := n.ledPartitions(); len(leads) > 0 {
		which = strings.ReplaceAll(strings.Trim(fmt.Sprint(leads), "[]"), " ", ", ")
	}
	user := n.Catalog().RoleByID(catalog.BootstrapRole).Name
	join := ""
	if address := n.cfg.ClusterAddress(); address != "" {
		join = "  cluster     " + address + " (for --join)\n"
	}
	return fmt.Sprintf(`ssmr %s, node %s of %d

  connect     psql "host=%s port=%s user=%s dbname=%s"
  web         %s
%s  data        %s
  partitions  %d; this node leads: %s

`, version.String(), n.cfg.Node, len(n.peers.Members.Names()), host, port, user, n.cfg.Database, cmp.Or(n.HTTPURL(), "off"), join, n.dir.Path, len(n.Catalog().Partitions), which)
}

// LogGreeting logs the information in Greeting. Use it if all output must be log records.
func (n *Node) LogGreeting() {
	n.log.Info("serving clients", "version", version.String(), "nodes", len(n.peers.Members.Names()), "address", n.Addr().String(),
		"web", n.HTTPURL(), "data", n.dir.Path, "partitions", len(n.Catalog().Partitions), "leads", n.ledPartitions())
}

// ledPartitions returns the partitions that this node leads.
func (n *Node) ledPartitions() []object.PartitionID {
	leads := []object.PartitionID{}
	for _, s := range n.Partitions() {
		if s.Leading {
			leads = append(leads, s.Partition)
		}
	}
	return leads
}

package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/advisory"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/certs"
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/throttle"
	"github.com/ssmr/ssmr/internal/timeslice"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/partitions"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/planner"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/server/membership"
	"github.com/ssmr/ssmr/server/rebalance"
	"github.com/ssmr/ssmr/server/registry"
	"github.com/ssmr/ssmr/server/replicas"
	"github.com/ssmr/ssmr/server/upgrade"
)

// Config contains a node's configuration and its logger.
type Config struct {
	configs.Config
	Logger *slog.Logger // nil disables logging
}

// Node is a running server.
type Node struct {
	cfg     Config
	log     *slog.Logger
	started time.Time

	budget        *memory.Budget       // memory for work done on behalf of clients
	timeSlices    *timeslice.Scheduler // shares CPU time among long computations
	throttle      *throttle.Throttle   // paces background work
	disk          *spill.Store         // temporary files
	certs         *certs.Reloader      // nil if TLS is off
	audit         *slog.Logger         // nil if the audit log is off
	dir           *dataDir
	ports         listenPorts
	sql           net.Listener
	http          httpPort
	health        nodeHealth
	metrics       metricSources
	maxStoreFiles int // open file limit of each store
	transport     *cluster.Transport
	members       *membership.List
	formation     *clusterFormation
	state         *storage.Store
	logs          *storage.Store
	host          *replication.Host
	service       *partitions.Service
	client        *partitions.Client
	oracleClient  *oracle.Client
	cache         *oracle.Cache
	cacheIfReady  atomic.Pointer[oracle.Cache] // same as cache, for components that start before it
	policies      *registry.Registry
	rebalancer    *rebalance.Loop
	monitor       *clusterMonitor
	locks         *advisory.Manager
	channels      *notify.Broker
	leadershipLog *leadershipLogger
	executor      *execute.Executor
	samples       *clusterSamples
	planner       *planner.Backend
	upgrades      *upgrade.Service
	pgwire        *pgwire.Server
	sessions      sessionOpener
	witness       *historyWitness
	mismatches    checksumMismatches
	failed        chan error
	failOnce      sync.Once
	// replicaManager starts and deletes the replicas in host.
	replicaManager *replicas.Manager
	// abortStart cancels the steps of Start if the node fails during startup.
	abortStart context.CancelFunc

	// closers undo the steps of Start, and run in reverse order.
	closers  []closer
	shutdown sync.Once
	err      error
}

type closer struct {
	what  string
	close func() error
}

// Start boots a node and returns once it serves clients. It opens the client port, the data directory, the cluster
// port, the stores, the oracle, the partitions, the placement policies and the planner, in that order. It waits
// until the cluster is formed, or until ctx ends. A node that has a copy of the catalog waits only briefly for the
// oracle's leader. After an error nothing is left open. See also ErrRestart.
func Start(ctx context.Context, cfg Config) (_ *Node, err error) {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	n := &Node{cfg: cfg, log: cfg.Logger.With("node", string(cfg.Node)), started: time.Now(), throttle: throttle.New(), failed: make(chan error, 1)}
	ctx, n.abortStart = context.WithCancel(ctx)
	n.initMemoryBudget()
	n.applyFileLimits()
	defer func() {
		if err != nil {
			_ = n.runStep(n.closeAll)
		}
	}()
	for _, step := range []func(context.Context) error{
		n.openAudit, n.openCertificates, n.checkExposure, n.listen, n.openDataDir, n.serveHTTP, n.mountConsole, n.serveProfiles, n.openClusterPort, n.watchDiskSpace, n.openFormation, n.rejoinAfterFault, n.openState, n.openLog, n.formCluster,
		n.startReplicas, n.followMembers, n.openUpgrades, n.openPlacementPolicies, n.openAdvisoryLocks, n.openNotifications, n.startPlanner, n.startAllocator, n.exportServingMetrics, n.startConsole, n.startThrottle, n.serveClients, n.startTempTableSweeper, n.watchPeers, n.watchLeadership, n.startRebalancer, n.watchOrphanedBuilds, n.watchChecksums, n.startPurger, n.startBackupScheduler,
	} {
		if err := n.runStep(func() error { return step(ctx) }); err != nil {
			n.fail(cmp.Or(storeFailure(n.state), storeFailure(n.logs), err))
			return nil, <-n.failed // the first failure, which may have caused this one
		}
	}
	return n, nil
}

// onClose registers f to run at shutdown. The functions run in reverse order of registration.
func (n *Node) onClose(what string, f func() error) {
	n.closers = append(n.closers, closer{what, f})
}

// runUntilClosed runs f on its own goroutine. When the node closes, it cancels f's context and waits for f.
func (n *Node) runUntilClosed(what string, f func(context.Context)) {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	n.onClose(what, func() error { stop(); running.Wait(); return nil })
}

// runOnOracleLeader calls f once per interval until the node closes, skipping the call whenever this node does not
// lead the oracle.
func (n *Node) runOnOracleLeader(what string, interval time.Duration, f func(context.Context)) {
	n.runUntilClosed(what, func(ctx context.Context) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
			if g := n.host.RaftGroup(object.OracleRaftGroup); g != nil && g.IsLeader() {
				f(ctx)
			}
		}
	})
}

// fail reports a fatal error. Only the first one is kept.
func (n *Node) fail(err error) {
	n.failOnce.Do(func() {
		n.health.failed.Store(true)
		n.failed <- n.recordFault(err)
		n.abortStart()
	})
}

// Failed returns a channel that delivers the node's fatal error. The caller must then shut the node down. If the
// error matches ErrRestart, the process should be restarted afterwards.
func (n *Node) Failed() <-chan error { return n.failed }

// Addr returns the address that clients connect to.
func (n *Node) Addr() net.Addr { return n.sql.Addr() }

// Shutdown drains clients, transfers leadership and closes all components, in the reverse order of Start. When ctx
// ends, running statements are canceled. Repeated calls return the first result. If a store has failed, Shutdown
// does not wait indefinitely for goroutines that are stuck in it.
func (n *Node) Shutdown(ctx context.Context) error {
	n.shutdown.Do(func() { n.err = n.runStep(func() error { return n.stop(ctx) }) })
	return n.err
}

// failedStoreTimeout limits a startup or shutdown step after a store has failed.
const failedStoreTimeout = 8 * time.Second

// runStep runs a startup or shutdown step, and stops waiting for it if a failed store makes it hang.
func (n *Node) runStep(step func() error) error {
	failed := func(s *storage.Store) <-chan struct{} {
		if s == nil {
			return nil
		}
		return s.Failed()
	}
	return runWithHangTimeout(step, failed(n.state), failed(n.logs))
}

// runWithHangTimeout runs step and waits for it. After a store has failed it waits at most failedStoreTimeout,
// because operations in that store may never return.
func runWithHangTimeout(step func() error, state, logs <-chan struct{}) error {
	done := make(chan error, 1)
	go func() { done <- step() }()
	select {
	case err := <-done:
		return err
	case <-state:
	case <-logs:
	}
	select {
	case err := <-done:
		return err
	case <-time.After(failedStoreTimeout):
		return errors.New("timed out waiting for an operation in a failed store")
	}
}

func (n *Node) stop(ctx context.Context) error {
	n.health.draining.Store(true)
	drained := n.pgwire.Shutdown(ctx)
	_ = n.leadershipLog.close() // leadership changes during shutdown are expected
	n.service.StopLeaderTransfers()
	awaitLockHandover := n.service.DrainLocks(context.WithoutCancel(ctx))
	// Transfer leadership even if the grace period has expired. A transfer is faster than the election that the
	// other nodes would otherwise wait for.
	handover, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
	defer cancel()
	if err := n.host.Drain(handover); err != nil {
		n.log.Info("could not transfer leadership", "reason", err)
	}
	awaitLockHandover(handover)
	n.witness.publishFinal()
	if errors.Is(drained, pgwire.ErrStatementStuck) {
		return drained // a hung session may still use the components
	}
	return errors.Join(drained, n.closeAll())
}

func (n *Node) closeAll() error {
	var errs []error
	for _, c := range slices.Backward(n.closers) {
		if err := c.close(); err != nil {
			errs = append(errs, fmt.Errorf("could not close %s: %w", c.what, err))
		}
	}
	n.closers = nil
	return errors.Join(errs...)
}

// Greeting returns the startup banner, which includes a command for connecting to the server.
func (n *Node) Greeting() string {
	host, port := connectAddress(n.Addr())
	which := "none yet"
	if leads := n.ledPartitions(); len(leads) > 0 {
		which = strings.ReplaceAll(strings.Trim(fmt.Sprint(leads), "[]"), " ", ", ")
	}
	join := ""
	if address := n.cfg.ClusterAddress(); address != "" {
		join = "  cluster     " + address + " (for --join)\n"
	}
	return fmt.Sprintf(`ssmr %s, node %s of %d

  connect     psql "host=%s port=%s user=me dbname=%s"
  web         %s
%s  data        %s
  partitions  %d; this node leads: %s

`, Version(), n.cfg.Node, len(n.nodes()), host, port, cmp.Or(n.cfg.Database, catalog.MaintenanceDatabase), cmp.Or(n.HTTPURL(), "off"), join, n.dir.path, len(n.cache.Catalog().Partitions), which)
}

// LogGreeting logs the information in Greeting. Use it if all output must be log records.
func (n *Node) LogGreeting() {
	n.log.Info("serving clients", "version", Version(), "nodes", len(n.nodes()), "address", n.Addr().String(),
		"web", n.HTTPURL(), "data", n.dir.path, "partitions", len(n.cache.Catalog().Partitions), "leads", n.ledPartitions())
}

// ledPartitions returns the partitions that this node leads.
func (n *Node) ledPartitions() []object.PartitionID {
	leads := []object.PartitionID{}
	for _, s := range n.service.Status() {
		if s.Leading {
			leads = append(leads, s.Partition)
		}
	}
	return leads
}

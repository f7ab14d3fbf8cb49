package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/advisory"
	"github.com/ssmr/ssmr/internal/backoff"
	"github.com/ssmr/ssmr/internal/certs"
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/loglimit"
	"github.com/ssmr/ssmr/internal/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/planner"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/server/admin"
)

func (n *Node) openDataDir(context.Context) error {
	dir, err := openDataDir(&n.cfg.Config)
	if err != nil {
		return err
	}
	n.dir, n.members = dir, initialMembers(&n.cfg.Config, dir.identity())
	if dir.identityDamage != nil {
		n.log.Warn("restored the identity file from its copy", "reason", dir.identityDamage)
	}
	n.onClose("data directory", func() error { return errors.Join(dir.eraseIfRemoved(), dir.close()) })
	if dir.identity().Superseded {
		return errSuperseded(dir.path, n.cfg.Node)
	}
	return nil
}

// openCertificates loads the TLS certificates for the client and cluster ports.
func (n *Node) openCertificates(context.Context) error {
	ca, certificate, key, ok := n.cfg.TLSFiles()
	if !ok {
		return nil
	}
	reloader, err := certs.Load(certs.Files{CA: ca, Certificate: certificate, Key: key}, n.log.With("part", "tls"))
	if err != nil {
		return fmt.Errorf("could not load TLS certificates (settings \"tls\"): %w", err)
	}
	n.certs = reloader
	return nil
}

// reservedConnections is the number of connection slots reserved for superusers, so that they can terminate other
// sessions when the server is full.
const reservedConnections = 3

// listen opens the client port. It runs early, so that a port conflict is found before anything else starts. Until
// serveClients runs, clients get a "starting up" error.
func (n *Node) listen(context.Context) error {
	l, err := n.ports.sql.listen()
	if err != nil {
		return err
	}
	config := pgwire.Config{
		MaxConnections: n.cfg.Limits.Connections, ReservedConnections: reservedConnections, MaxMessageBytes: int(n.cfg.Limits.MessageBytes), Memory: n.budget, TimeSlices: n.timeSlices, Access: authBackend{n},
		Logger: n.log.With("part", "pgwire"), Audit: n.audit, ForwardCancel: n.forwardCancel,
	}
	if n.certs != nil {
		config.TLS = func() *tls.Config { return n.certs.ServerConfig(tls.VerifyClientCertIfGiven) }
	}
	if n.pgwire, err = pgwire.New(config, &n.sessions); err != nil {
		return errors.Join(err, l.Close())
	}
	n.sql = l
	served := make(chan struct{})
	go func() {
		defer close(served)
		if err := n.pgwire.Serve(l); !errors.Is(err, pgwire.ErrServerClosed) {
			n.fail(fmt.Errorf("client port: %w", err))
		}
	}()
	n.onClose("client port", func() error {
		err := n.pgwire.Shutdown(context.Background())
		<-served
		return err
	})
	return nil
}

// sessionOpener opens client sessions once the planner is ready.
type sessionOpener struct {
	planner       atomic.Pointer[planner.Backend]
	startupStatus atomic.Pointer[string] // what startup is waiting for; may be nil
}

// setStartupStatus records why startup is waiting. Rejected clients see the text in the error detail.
func (s *sessionOpener) setStartupStatus(what string) { s.startupStatus.Store(&what) }

// serving reports whether startup has reached the point at which clients can log in.
func (s *sessionOpener) serving() bool { return s.planner.Load() != nil }

func (s *sessionOpener) Open(ctx context.Context, start session.Startup) (session.Session, error) {
	if p := s.planner.Load(); p != nil {
		return p.Open(ctx, start)
	}
	e := errStartingUp()
	if what := s.startupStatus.Load(); what != nil {
		e.Detail = "The node is " + *what + "."
	}
	return nil, e
}

func errStartingUp() *pgerror.Error {
	return pgerror.New(pgerror.CannotConnectNow, "the database system is starting up")
}

// openClusterPort starts the cluster transport. A single node needs no port, because it only calls itself.
func (n *Node) openClusterPort(context.Context) error {
	listener := net.Listener(newNullListener())
	if n.ports.cluster.address != nil {
		l, err := n.ports.cluster.listen()
		if err != nil {
			return err
		}
		listener = l
	}
	t, err := cluster.Listen(listener, cluster.Config{
		Node: n.cfg.Node, Cluster: n.cfg.Cluster.Name, Peers: n.members.Addresses(), Certificates: n.certs, Memory: n.budget, MinVersion: n.dir.identity().Format,
		Logger: n.log.With("part", "cluster"), CrossEpochMethods: []uint16{methodIntroduce, methodAlive},
		GuestMethods: []uint16{methodIntroduce, methodJoin, methodReplace},
	})
	if err != nil {
		return err
	}
	t.SetEpoch(n.dir.identity().epoch())
	n.members.Watch(func() { t.SetPeers(n.members.Addresses()) })
	n.transport = t
	n.onClose("cluster port", t.Close)
	return nil
}

// openFormation starts answering the introductions of other nodes.
func (n *Node) openFormation(context.Context) error {
	n.formation = &clusterFormation{
		cfg: &n.cfg.Config, dir: n.dir, members: n.members, transport: n.transport, log: n.log, started: n.started,
		setStartupStatus: n.sessions.setStartupStatus, mismatchReasons: make(map[object.NodeID]string),
		onExpelled: func(err error) { go n.fail(err) }, // the caller may hold a lock that fail needs
	}
	if err := n.formation.assumeNextIdentity(); err != nil {
		return err
	}
	n.transport.Handle(methodIntroduce, n.formation.handleIntroduction)
	return nil
}

// formCluster waits until this node is a member of a cluster.
func (n *Node) formCluster(ctx context.Context) error {
	if err := n.formation.form(ctx); err != nil {
		return err
	}
	n.pgwire.SetNodeNumber(n.members.Record().Node(n.cfg.Node).Number)
	return nil
}

func (n *Node) openState(context.Context) (err error) {
	n.state, err = n.openStore("state store", stateDir, storage.Options{CacheBytes: n.cfg.Storage.CacheBytes})
	return err
}

func (n *Node) openLog(context.Context) (err error) {
	n.logs, err = n.openStore("log store", logDir, storage.Options{ForLog: true})
	return err
}

// openStore opens a store in the data directory, and fails the node if the store fails later.
func (n *Node) openStore(what, dir string, opts storage.Options) (*storage.Store, error) {
	opts.MemTableBytes, opts.MaxOpenFiles, opts.Logger = int(n.cfg.Storage.MemtableBytes), n.maxStoreFiles, n.log.With("part", what)
	opts.MustExist = n.dir.identity().Formed // the stores are created before the cluster is formed
	store, err := storage.Open(filepath.Join(n.dir.path, dir), opts)
	if err != nil {
		return nil, asDamage(err)
	}
	n.onClose(what, store.Close)
	n.runUntilClosed("failure watcher of the "+what, func(ctx context.Context) {
		select {
		case <-store.Failed():
			n.fail(storeFailure(store))
		case <-ctx.Done():
		}
	})
	return store, nil
}

// openAdvisoryLocks starts the advisory lock service. It tracks the locks of this node's sessions, and manages the
// locks of all nodes while this node leads the oracle.
func (n *Node) openAdvisoryLocks(context.Context) error {
	var err error
	n.locks, err = advisory.New(advisory.Config{
		Transport: n.transport, Incarnation: n.dir.identity().Incarnation, Nodes: n.lockHolders,
		Leads: func() (uint64, bool) {
			group := n.host.RaftGroup(object.OracleRaftGroup)
			if group == nil {
				return 0, false
			}
			role := group.Role()
			return role.Term, role.Leading
		},
		Confirm: func(ctx context.Context) error {
			if group := n.host.RaftGroup(object.OracleRaftGroup); group != nil {
				return group.Read(ctx, func() error { return nil })
			}
			return &cluster.NotLeader{}
		},
		AskLeader: n.oracleClient.Call,
		Deadlock: func(ctx context.Context, waiter object.TransactionID, waits []advisory.Wait) error {
			fences, err := n.cache.ReportFenceWait(ctx, object.TransactionID{}, object.TransactionID{})
			if err != nil {
				return err
			}
			return n.checkDeadlock(ctx, waiter, fences, waits)
		},
		Terminate: n.endSession, Logger: n.log.With("part", "advisory locks"),
	})
	if err == nil {
		n.onClose("advisory locks", func() error { n.locks.Close(); return nil })
	}
	return err
}

// lockHolders returns the nodes whose sessions may hold advisory locks. A new leader of the oracle has every member in
// its replica, even if the member list has not caught up yet.
func (n *Node) lockHolders() []object.NodeID {
	if local := n.oracleClient.Local(); local != nil {
		if record := &local.LocalCatalog().Cluster; record.Revision > n.members.Record().Revision {
			return record.Members()
		}
	}
	return n.nodes()
}

// openNotifications starts the LISTEN/NOTIFY service.
func (n *Node) openNotifications(context.Context) error {
	var err error
	n.channels, err = notify.New(notify.Config{
		Transport: n.transport, Incarnation: n.dir.identity().Incarnation, Informed: n.formation.informed, Terminate: n.endSession,
		Logger: n.log.With("part", "notifications"),
	})
	if err == nil {
		n.members.Watch(func() { n.channels.SetNodes(n.nodes()) })
		n.onClose("notifications", func() error { n.channels.Close(); return nil })
	}
	return err
}

// endSession terminates a session on this node.
func (n *Node) endSession(pid uint32, reason *pgerror.Error) { n.pgwire.Terminate(pid, reason) }

// startPlanner creates the planner and the executor.
func (n *Node) startPlanner(context.Context) error {
	tracer, err := n.openTrace()
	if err != nil {
		return err
	}
	n.startSampling()
	n.openRebalancer()
	executor, err := execute.New(execute.Config{
		TransactionBytes: n.cfg.Limits.TransactionBytes, SnapshotAge: n.cfg.Limits.SnapshotAge, Logger: n.log.With("part", "execute"),
		ReferenceRows: n.cfg.Limits.ReferenceRows, ReferenceBytes: n.cfg.Limits.ReferenceBytes, StatisticsDir: filepath.Join(n.dir.path, statisticsDir),
	}, execute.Dependencies{
		Catalog: n.cache, Directory: n.cache, Schema: n.cache, Mover: n.cache, Sequences: n.cache,
		Partitions: partitionsAdapter{n.client}, AtomicCreator: atomicCreator{n.cache, n.client}, Policies: n.policies, Status: n.monitor,
		Trace: tracer, BeginCatalogTxn: func(id object.TransactionID, role object.RoleID) execute.CatalogTxn {
			return n.cache.BeginCatalogTxn(id, role)
		},
		Await: n.recordSchemaWait, ClaimTables: n.claimTables, TryPolicy: n.tryPolicy,
		Throttle: n.throttle, Sampler: n.samples.own, Samples: n.samples, ResetSamples: n.samples.Reset,
	})
	if err != nil {
		return err
	}
	n.onClose("executor", func() error { executor.Close(); return nil })
	n.executor = executor
	n.transport.Handle(methodCounters, n.handleCounters)
	n.transport.Handle(methodGroupTraffic, n.handleGroupTraffic)
	n.transport.Handle(methodLeadership, n.handleLeadership)
	n.serveTableLocks()
	n.planner, err = planner.New(planner.Config{
		Version: Version(), Database: n.cfg.Database, TimeSlices: n.timeSlices, Logger: n.log.With("part", "planner"), Audit: n.audit, MaxWorkMem: n.cfg.Limits.SortBytes, Disk: n.disk,
		SlowStatements: slog.New(loglimit.Unlimited(n.log.Handler())), Settings: n.settings(), Access: n.cfg.Access,
	}, planner.Dependencies{
		Executor: executor, Backups: n.newBackupEngine(), Catalog: n.cache, Policies: n.policies, Locks: n.locks, Channels: n.channels, Peers: clusterSessions{n},
		Admin: &admin.Admin{Finalize: n.upgrades.Finalize, Record: n.cache},
	})
	if err == nil {
		n.serveSessions()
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
		"superuser_reserved_connections": strconv.Itoa(reservedConnections),
		"shared_buffers":                 fmt.Sprintf("%dkB", min(n.cfg.Storage.CacheBytes>>10, math.MaxInt32)),
		"listen_addresses":               cmp.Or(host, "*"),
		"port":                           cmp.Or(port, "0"),
		"ssl":                            strconv.FormatBool(n.certs != nil),
	}
}

// serveClients starts accepting client sessions.
func (n *Node) serveClients(context.Context) error {
	n.sessions.planner.Store(n.planner)
	n.health.setServing(n.checkReadiness)
	n.runUntilClosed("readiness check", n.health.checkPeriodically)
	return nil
}

// watchLeadership logs the leadership changes that happen after startup. The initial leaders are reported in the
// startup banner (see Greeting) instead, so watchLeadership first waits briefly for elections in progress to finish.
// Clients are already being served during the wait.
func (n *Node) watchLeadership(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for !n.allLeadersKnown() && ctx.Err() == nil {
		backoff.Sleep(ctx, 10*time.Millisecond)
	}
	n.leadershipLog = newLeadershipLogger(n.log, n.cfg.Node)
	n.onClose("leadership logger", n.leadershipLog.close)
	n.leadershipLog.watchAll(n.host, n.partitionsOf)
	return nil
}

// allLeadersKnown reports whether every Raft group on this node has a leader.
func (n *Node) allLeadersKnown() bool {
	for _, g := range n.host.RaftGroups() {
		if leader := g.Leader(); leader == "" || leader == n.cfg.Node && !g.IsLeader() {
			return false
		}
	}
	return true
}

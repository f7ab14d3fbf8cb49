package server

import (
	"context"
	"errors"
	"runtime"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/pgwire"
	"github.com/ssmr/ssmr/server/cluster/formation"
	"github.com/ssmr/ssmr/server/durability/datadir"
	"github.com/ssmr/ssmr/server/durability/diskspace"
	"github.com/ssmr/ssmr/server/durability/history"
	"github.com/ssmr/ssmr/server/durability/stall"
	"github.com/ssmr/ssmr/server/node/limits"
	"github.com/ssmr/ssmr/server/node/ports"
	"github.com/ssmr/ssmr/server/node/rpc"
	"github.com/ssmr/ssmr/server/node/sessions"
	"github.com/ssmr/ssmr/server/observe/console"
	"github.com/ssmr/ssmr/server/observe/httpport"
	"github.com/ssmr/ssmr/server/observe/metrics"
)

// openClientPort runs early, so that a port conflict is found before anything else starts.
func (n *Node) openClientPort(context.Context) (err error) {
	if n.ports, err = ports.New(&n.cfg.Config, n.log); err != nil {
		return err
	}
	if n.ports.Certificates != nil {
		n.life.run("certificate watcher", n.ports.Certificates.Watch)
	}
	n.ports.ListenWith(n.cfg.Env.Listen)
	l, err := n.ports.SQL.Listen()
	if err != nil {
		return err
	}
	n.clients, err = sessions.Listen(l, sessions.Config{Rules: n.cfg.Access, Fail: n.life.fail, Logger: n.log, Protocol: pgwire.Config{
		MaxConnections: n.cfg.Limits.Connections, ReservedConnections: limits.ReservedConnections, MaxMessageBytes: int(n.cfg.Limits.MessageBytes),
		Memory: n.resources.Budget, TimeSlices: n.resources.TimeSlices, TLS: n.ports.ServerTLS(), Logger: n.log.With("part", "pgwire"), Audit: n.audit,
	}})
	if err == nil {
		n.life.onClose("client port", n.clients.Close)
	}
	return err
}

func (n *Node) openDataDir(context.Context) error {
	dir, err := datadir.Open(&n.cfg.Config, n.cfg.Env.CrashPoints)
	if err != nil {
		return err
	}
	n.dir = dir
	if dir.IdentityDamage != nil {
		n.log.Warn("restored the identity file from its copy", "reason", dir.IdentityDamage)
	}
	n.life.onClose("data directory", func() error { return errors.Join(dir.EraseIfRemoved(), dir.Close()) })
	if dir.Identity().Superseded {
		return datadir.SupersededError(dir.Path, n.cfg.Node)
	}
	return nil
}

// openHTTPPorts serves the probes, the metrics, the console and the profiles. Until the node serves clients, the console
// reports that it is starting.
func (n *Node) openHTTPPorts(context.Context) (err error) {
	n.reports.metrics.Process = n.readProcessMetrics
	n.http, err = httpport.Open(httpport.Config{Port: n.ports.HTTP, Optional: n.cfg.HTTPListenIsDefault, TLS: n.ports.ServerTLS(), Logger: n.log},
		&n.reports.probes, metrics.Handler(n.reports.metrics.Snapshot, n.log.With("part", "metrics")))
	if err != nil {
		return err
	}
	n.life.onClose("HTTP port", n.http.Close)
	n.http.MountConsole(console.Config{
		Insecure: n.cfg.Insecure, Database: n.cfg.Database, Memory: n.resources.Budget, Logger: n.log.With("part", "console"), Audit: n.audit,
	}, console.Dependencies{Access: n.clients, Sessions: sessions.Connectionless{Port: n.clients}, Catalog: n.clients.Catalog})
	if n.ports.Debug.Address == nil {
		return nil
	}
	stop, err := httpport.ServeProfiles(n.ports.Debug, n.log)
	if err == nil {
		n.life.onClose("profiles", stop)
	}
	return err
}

// openClusterPort starts the cluster transport. A single node needs no port, because it only calls itself.
func (n *Node) openClusterPort(context.Context) error {
	listener := ports.NullListener()
	if n.ports.Cluster.Address != nil {
		l, err := n.ports.Cluster.Listen()
		if err != nil {
			return err
		}
		listener = l
	}
	members := formation.InitialMembers(&n.cfg.Config, n.dir.Identity())
	t, err := transport.Listen(listener, transport.Config{
		Node: n.cfg.Node, Cluster: n.cfg.Cluster.Name, Peers: members.Addresses(), Certificates: n.ports.Certificates, Memory: n.resources.Budget, MinVersion: max(n.dir.Identity().Format, format.ServedVersion),
		Logger: n.log.With("part", "cluster"), CrossEpochMethods: []uint16{rpc.MethodIntroduce, rpc.MethodAlive},
		GuestMethods: []uint16{rpc.MethodIntroduce, rpc.MethodJoin, rpc.MethodReplace}, Dial: n.cfg.Env.Dial,
	})
	if err != nil {
		return err
	}
	t.SetEpoch(n.dir.Identity().Epoch())
	members.Watch(func() { t.SetPeers(members.Addresses()) })
	n.peers = &rpc.Peers{Transport: t, Members: members}
	n.life.onClose("cluster port", t.Close)
	n.stores.allDisks = diskspace.NewCluster(n.stores.disk, n.peers)
	return nil
}

// openFormation starts answering the introductions of other nodes, and completes a repair of this node's data.
func (n *Node) openFormation(ctx context.Context) (err error) {
	n.formation, err = formation.New(&n.cfg.Config, formation.Dependencies{
		Dir: n.dir, Peers: n.peers, Startup: n.clients, Started: n.life.started, Fail: n.life.fail, Logger: n.log,
	})
	if err != nil {
		return err
	}
	n.life.formation.Store(n.formation)
	return n.formation.RejoinAfterFault(ctx)
}

func (n *Node) openState(context.Context) (err error) {
	const minCompactions, maxCompactions = 2, 8
	compactions := min(max(runtime.GOMAXPROCS(0)/2, minCompactions), maxCompactions) // leaves half of the processors to statements
	n.stores.state, err = n.openStore("state store", datadir.StateDir, storage.Options{CacheBytes: n.cfg.Storage.CacheBytes, Compactions: compactions})
	return err
}

func (n *Node) openLog(context.Context) (err error) {
	n.stores.log, err = n.openStore("log store", datadir.LogDir, storage.Options{ForLog: true})
	return err
}

// openStore opens a store in the data directory, and fails the node if the store fails later.
func (n *Node) openStore(what, dir string, opts storage.Options) (*storage.Store, error) {
	opts.MemTableBytes, opts.MaxOpenFiles, opts.Logger = int(n.cfg.Storage.MemtableBytes), n.resources.MaxStoreFiles, n.log.With("part", what)
	opts.FS = n.cfg.Env.FS
	opts.AwaitSpace = n.stores.disk.AwaitSpace
	opts.MustExist = n.dir.Identity().Formed // the stores are created before the cluster is formed
	store, err := storage.Open(n.dir.File(dir), opts)
	if err != nil {
		return nil, datadir.AsDamage(err)
	}
	n.life.onClose(what, store.Close)
	n.life.run("failure watcher of the "+what, func(ctx context.Context) {
		select {
		case <-store.Failed():
			n.life.fail(storeFailure(store))
		case <-ctx.Done():
		}
	})
	return store, nil
}

// minDiskStall is the lowest limit on the duration of a write or a sync.
const minDiskStall = 5 * time.Second

// watchDiskStalls takes the node out of the cluster while its disk does not answer.
func (n *Node) watchDiskStalls(context.Context) error {
	if planted.Is(planted.IgnoredStall) {
		return nil
	}
	limit := max(minDiskStall, leaderWait(n.cfg.Timing)/2) // leaves the waiting statements time for an election
	n.life.run("disk stall watcher", func(ctx context.Context) {
		stall.Watch(ctx, limit, []stall.Store{n.stores.log, n.stores.state}, func(stalled bool) {
			// Log last, because the log may be on the same disk.
			n.peers.Transport.SetStalled(stalled)
			n.reports.probes.DiskStalled.Store(stalled)
			if stalled {
				n.log.Error("disk has stalled; this node is out of service until the disk answers", "dir", n.dir.Path, "limit", limit)
			} else {
				n.log.Info("disk answers again", "dir", n.dir.Path)
			}
		})
	})
	return nil
}

// formCluster waits until this node is a member of a cluster.
func (n *Node) formCluster(ctx context.Context) error {
	if err := n.formation.Form(ctx); err != nil {
		return err
	}
	n.clients.SetNodeNumber(n.peers.Members.Record().Node(n.cfg.Node).Number)
	return nil
}

// checkHistory records this start, and stops the node if a peer shows that the data directory is an old copy.
func (n *Node) checkHistory(ctx context.Context) (err error) {
	n.history, err = history.New(ctx, history.Config{Dir: n.dir, Store: n.stores.log, Peers: n.peers, Fail: n.life.fail, Logger: n.log})
	if err == nil {
		n.life.run("history checker", n.history.Run)
	}
	return err
}

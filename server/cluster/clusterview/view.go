// Package clusterview is a node's local knowledge of its cluster: the catalog, the nodes of each partition, the oracle's
// leader, and the Raft groups that have lost their majority. It also obtains the first catalog when the node starts.
//
//	view := clusterview.New(cfg)  // the partitions' service and client can look up partitions from now on
//	err := view.Connect(cacheCfg) // starts the oracle's client and cache
//	err = view.AwaitCatalog(ctx, saved)
package clusterview

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// Config contains the parts of a node that a View uses.
type Config struct {
	Peers     *rpc.Peers
	Host      *replication.Host
	Formation Formation
	Startup   Startup
	// LeaderWait is how long statements wait for a leader while there is no outage.
	LeaderWait time.Duration
	Logger     *slog.Logger
}

// Formation has made the node a member. See formation.Formation.
type Formation interface {
	InitialCluster() (*catalog.Cluster, []catalog.Partition)
	Reintroduce(context.Context)
}

// Startup receives the reason why the node's start is waiting, or "". See sessions.Port.
type Startup interface {
	SetStartupStatus(what string)
}

// View is safe for concurrent use. Before Connect, only Cluster and the methods that look up partitions may be called.
type View struct {
	// Connect sets these.
	Oracle *oracle.Client
	Cache  *oracle.Cache

	cfg   Config
	ready atomic.Pointer[oracle.Cache] // same as Cache, for components that start before it
	// silentSince maps each node that does not answer pings to the time.Time of the first unanswered one.
	silentSince sync.Map
}

// New returns a view that knows no partitions yet.
func New(cfg Config) *View { return &View{cfg: cfg} }

// Connect starts the oracle's client and cache. The caller must close the cache.
func (v *View) Connect(cacheCfg oracle.CacheConfig) (err error) {
	v.Oracle, err = oracle.NewClient(oracle.ClientConfig{
		Transport: v.cfg.Peers.Transport,
		Nodes: func() (replicas, all []object.NodeID) {
			if g := v.cfg.Peers.Members.Record().RaftGroup(object.OracleRaftGroup); g != nil {
				replicas = g.Nodes()
			}
			return replicas, v.cfg.Peers.Members.Names()
		},
		CurrentLeaderTimeout: func() time.Duration { return v.leaderWaitFor(object.OracleRaftGroup) },
	})
	if err != nil {
		return err
	}
	v.Oracle.SetLocal(nil)
	v.Cache, err = oracle.NewCache(cacheCfg, v.Oracle)
	if err != nil {
		return err
	}
	v.ready.Store(v.Cache)
	return nil
}

// Cluster returns the cluster record as this node knows it. The record is empty early in startup.
func (v *View) Cluster() *catalog.Cluster {
	if cache := v.ready.Load(); cache != nil {
		return &cache.Catalog().Cluster
	}
	return new(catalog.Cluster)
}

// partition returns a partition's catalog entry, or nil if this node does not know it.
func (v *View) partition(p object.PartitionID) *catalog.Partition {
	cache := v.ready.Load()
	if cache == nil {
		return nil
	}
	return cache.Catalog().Partition(p)
}

// Replicas returns the nodes that hold a replica of a partition.
func (v *View) Replicas(p object.PartitionID) []object.NodeID {
	if d := v.partition(p); d != nil {
		return d.Replicas
	}
	return nil
}

// RaftGroupOf returns the Raft group of a partition.
func (v *View) RaftGroupOf(p object.PartitionID) (object.RaftGroupID, bool) {
	if d := v.partition(p); d != nil {
		return d.RaftGroup, true
	}
	return 0, false
}

// PartitionsOf returns the partitions of a Raft group.
func (v *View) PartitionsOf(g object.RaftGroupID) (list []object.PartitionID) {
	for _, p := range v.Cache.Catalog().Partitions {
		if p.RaftGroup == g {
			list = append(list, p.ID)
		}
	}
	return list
}

// PartitionIDs returns the IDs of all partitions, or nil early during startup.
func (v *View) PartitionIDs() []object.PartitionID {
	cache := v.ready.Load()
	if cache == nil {
		return nil
	}
	all := cache.Catalog().Partitions
	list := make([]object.PartitionID, len(all))
	for i, p := range all {
		list[i] = p.ID
	}
	return list
}

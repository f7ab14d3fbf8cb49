// Package sampling connects the record of the objects that transactions access to the rest of the cluster and to the
// trace file. A Cluster provides the samples of all nodes, and a Tracer writes every access of this node's transactions.
package sampling

import (
	"context"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/planner/sysviews/status"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// samplePageTimeout limits the transfer of one page of samples. Only nodes that have just responded are asked for pages.
const samplePageTimeout = 5 * time.Second

// Cluster implements workload.Source with the samples of all nodes.
type Cluster struct {
	// Own samples this node's transactions. The caller must run it.
	Own *workload.Sampler

	cluster *rpc.Peers
}

// New creates this node's sampler, and serves its samples to the other nodes. cores may be nil.
func New(peers *rpc.Peers, catalog func() *catalog.Snapshot, cores func() float64) *Cluster {
	own := workload.NewSampler(workload.Config{Node: peers.Self(), Catalog: catalog, Cores: cores})
	rpc.Serve(peers, rpc.MethodSampleSize, own.Size)
	rpc.Serve(peers, rpc.MethodSamplePage, own.Page)
	peers.Transport.Handle(rpc.MethodResetSamples, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		own.Reset()
		return nil, nil
	})
	return &Cluster{Own: own, cluster: peers}
}

// peers returns the other nodes.
func (s *Cluster) peers() (peers []peerSamples) {
	for _, name := range s.cluster.Members.Peers() {
		peers = append(peers, peerSamples{s.cluster, name})
	}
	return peers
}

// Samples implements workload.Source.
func (s *Cluster) Samples(ctx context.Context, q workload.Query) ([]workload.Sample, error) {
	nodes := []workload.Node{s.Own}
	for _, peer := range s.peers() {
		nodes = append(nodes, peer)
	}
	return workload.Collect(ctx, nodes, q)
}

// Reset discards the samples of all reachable nodes.
func (s *Cluster) Reset(ctx context.Context) error {
	s.Own.Reset()
	callCtx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, peer := range s.peers() {
		all.Go(func() { _, _ = s.cluster.Transport.Call(callCtx, peer.name, rpc.MethodResetSamples, nil) })
	}
	all.Wait()
	return context.Cause(ctx)
}

// Counters returns the numbers of committed transactions by scope, with the Node field unset.
func (s *Cluster) Counters() []status.Counter {
	return []status.Counter{
		{Name: "transactions_one_partition", Value: s.Own.Committed(workload.PartitionScope)},
		{Name: "transactions_one_raft_group", Value: s.Own.Committed(workload.RaftGroupScope)},
		{Name: "transactions_several_raft_groups", Value: s.Own.Committed(workload.ClusterScope)},
	}
}

// peerSamples implements workload.Node for another node.
type peerSamples struct {
	from *rpc.Peers
	name object.NodeID
}

// Size implements workload.Node.
func (p peerSamples) Size(ctx context.Context, f workload.Filter) (workload.Size, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.QueryTimeout)
	defer cancel()
	return rpc.Call[workload.Size](ctx, p.from, p.name, rpc.MethodSampleSize, f)
}

// Page implements workload.Node.
func (p peerSamples) Page(ctx context.Context, req workload.PageRequest) (workload.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, samplePageTimeout)
	defer cancel()
	return rpc.Call[workload.Page](ctx, p.from, p.name, rpc.MethodSamplePage, req)
}

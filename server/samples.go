package server

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/workload"
	"github.com/ssmr/ssmr/planner/status"
)

// These methods read and reset a node's samples of the workload. They need format version 8. Method numbers are part of
// the wire format, so never change them.
const (
	methodSampleSize   uint16 = 0x0360
	methodSamplePage   uint16 = 0x0361
	methodResetSamples uint16 = 0x0362
)

// samplePageTimeout limits the transfer of one page of samples. Only nodes that have just responded are asked for pages.
const samplePageTimeout = 5 * time.Second

// clusterSamples implements workload.Source with the samples of all nodes.
type clusterSamples struct {
	node *Node
	own  *workload.Sampler
}

// startSampling starts sampling this node's transactions, and serves the samples to the other nodes.
func (n *Node) startSampling() {
	own := workload.NewSampler(workload.Config{Node: n.cfg.Node, Catalog: n.cache.Catalog})
	n.samples = &clusterSamples{node: n, own: own}
	n.runUntilClosed("workload sampler", own.Run)
	n.transport.Handle(methodSampleSize, jsonHandler(own.Size))
	n.transport.Handle(methodSamplePage, jsonHandler(own.Page))
	n.transport.Handle(methodResetSamples, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		own.Reset()
		return nil, nil
	})
}

// jsonHandler returns the handler of a method whose request and response are JSON.
func jsonHandler[Request, Response any](handle func(context.Context, Request) (Response, error)) func(context.Context, object.NodeID, []byte) ([]byte, error) {
	return func(ctx context.Context, _ object.NodeID, message []byte) ([]byte, error) {
		var req Request
		if err := format.Unmarshal(message, &req); err != nil {
			return nil, err
		}
		response, err := handle(ctx, req)
		if err != nil {
			return nil, err
		}
		return json.Marshal(response)
	}
}

// peers returns the other nodes, or none if they may not take samples yet.
func (s *clusterSamples) peers() (peers []peerSamples) {
	if s.node.cache.Catalog().Cluster.Version < 8 {
		return nil
	}
	for _, name := range s.node.nodes() {
		if name != s.node.cfg.Node {
			peers = append(peers, peerSamples{s.node, name})
		}
	}
	return peers
}

// Samples implements workload.Source.
func (s *clusterSamples) Samples(ctx context.Context, q workload.Query) ([]workload.Sample, error) {
	nodes := []workload.Node{s.own}
	for _, peer := range s.peers() {
		nodes = append(nodes, peer)
	}
	return workload.Collect(ctx, nodes, q)
}

// Reset discards the samples of all reachable nodes.
func (s *clusterSamples) Reset(ctx context.Context) error {
	s.own.Reset()
	callCtx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, peer := range s.peers() {
		all.Go(func() { _, _ = s.node.transport.Call(callCtx, peer.name, methodResetSamples, nil) })
	}
	all.Wait()
	return context.Cause(ctx)
}

// counters returns the numbers of committed transactions by scope, with the Node field unset.
func (s *clusterSamples) counters() []status.Counter {
	return []status.Counter{
		{Name: "transactions_one_partition", Value: s.own.Committed(workload.PartitionScope)},
		{Name: "transactions_one_raft_group", Value: s.own.Committed(workload.RaftGroupScope)},
		{Name: "transactions_several_raft_groups", Value: s.own.Committed(workload.ClusterScope)},
	}
}

// peerSamples implements workload.Node for another node.
type peerSamples struct {
	from *Node
	name object.NodeID
}

// Size implements workload.Node.
func (p peerSamples) Size(ctx context.Context, f workload.Filter) (size workload.Size, err error) {
	err = p.call(ctx, peerQueryTimeout, methodSampleSize, f, &size)
	return size, err
}

// Page implements workload.Node.
func (p peerSamples) Page(ctx context.Context, req workload.PageRequest) (page workload.Page, err error) {
	err = p.call(ctx, samplePageTimeout, methodSamplePage, req, &page)
	return page, err
}

func (p peerSamples) call(ctx context.Context, timeout time.Duration, method uint16, req, response any) error {
	message, err := json.Marshal(req)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if message, err = p.from.transport.Call(ctx, p.name, method, message); err != nil {
		return err
	}
	return format.Unmarshal(message, response)
}

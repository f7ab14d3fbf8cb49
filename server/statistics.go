package server

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/server/node/rpc"
)

// statisticsSweepInterval is the time between two searches for the counters of dropped objects.
const statisticsSweepInterval = time.Minute

func (n *Node) serveStatistics() {
	rpc.Serve(n.peers, rpc.MethodStatistics, func(_ context.Context, req counters.Request) ([]counters.Report, error) {
		return n.sql.executor.CumulativeStatistics().Handle(req), nil
	})
	rpc.Serve(n.peers, rpc.MethodTableStatistics, func(_ context.Context, req statistics.Request) ([]statistics.Report, error) {
		return n.sql.executor.Statistics().Handle(req), nil
	})
}

// statisticsPeers implements statistics.Peers.
type statisticsPeers struct{ peers *rpc.Peers }

func (p statisticsPeers) Call(ctx context.Context, node object.NodeID, req statistics.Request) ([]statistics.Report, error) {
	return rpc.Call[[]statistics.Report](ctx, p.peers, node, rpc.MethodTableStatistics, req)
}

func (p statisticsPeers) CallAll(ctx context.Context, req statistics.Request) []statistics.Report {
	own := func() []statistics.Report { return nil }
	return rpc.CallAll(ctx, p.peers, rpc.MethodTableStatistics, req, own, func(r *statistics.Report, node object.NodeID) { r.Node = node })
}

// callStatistics implements planner.Dependencies.Counters.
func (n *Node) callStatistics(ctx context.Context, req counters.Request) []counters.Report {
	own := func() []counters.Report { return n.sql.executor.CumulativeStatistics().Handle(req) }
	return rpc.CallAll(ctx, n.peers, rpc.MethodStatistics, req, own, nil)
}

func (n *Node) sweepStatistics(ctx context.Context) {
	for backoff.Sleep(ctx, statisticsSweepInterval) {
		n.sql.executor.SweepCumulativeStatistics()
	}
}

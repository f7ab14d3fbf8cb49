package server

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/planner/counters"
	"github.com/ssmr/ssmr/server/rpc"
)

// statisticsSweepInterval is the time between two searches for the counters of dropped objects.
const statisticsSweepInterval = time.Minute

func (n *Node) serveStatistics() {
	rpc.Serve(n.peers, rpc.MethodStatistics, func(_ context.Context, req counters.Request) ([]counters.Report, error) {
		return n.sql.executor.CumulativeStatistics().Handle(req), nil
	})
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

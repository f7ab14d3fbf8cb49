package server

import (
	"context"
	"encoding/json"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/cluster"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/status"
	"github.com/ssmr/ssmr/server/allocator"
	"github.com/ssmr/ssmr/server/metrics"
)

// methodLedGroups is the allocator's probe, which a node answers with an allocator.Report.
// methodAllocatorSteps asks the oracle's leader for the rows of ssmr.allocator. Method numbers are part of the wire
// format, so never change them.
const (
	methodLedGroups      uint16 = 0x0340
	methodAllocatorSteps uint16 = 0x0341
)

// startAllocator runs the allocator whenever this node leads the oracle, and answers the probes of other leaders.
func (n *Node) startAllocator(context.Context) error {
	runner := allocator.NewRunner(allocator.Config{
		Catalog: n.cache, Probe: n.probe, Logger: n.log.With("part", "allocator"),
		LeadsOracle: func() (uint64, bool) {
			g := n.host.RaftGroup(object.OracleRaftGroup)
			if g == nil {
				return 0, false
			}
			return g.Role().Term, g.IsLeader()
		},
		FollowsOracle: func() bool { return n.votesIn(object.OracleRaftGroup) && n.oracleLeader() != "" },
	})
	n.transport.Handle(methodLedGroups, func(context.Context, object.NodeID, []byte) ([]byte, error) { return json.Marshal(n.allocatorReport()) })
	n.transport.Handle(methodAllocatorSteps, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		if steps, ok := runner.Steps(); ok {
			return json.Marshal(steps)
		}
		notLeader := new(cluster.NotLeader)
		if g := n.host.RaftGroup(object.OracleRaftGroup); g != nil {
			notLeader.Leader = g.Leader()
		}
		return nil, notLeader
	})
	n.addMetrics(func(s *metrics.Snapshot) { s.Allocator = allocatorMetrics(runner) })
	n.runUntilClosed("allocator", runner.Run)
	return nil
}

func (n *Node) allocatorReport() (r allocator.Report) {
	blocked := n.replicaManager.Blocked()
	for _, g := range n.host.RaftGroups() {
		if g.Err() != nil {
			r.Failed = append(r.Failed, g.ID())
		} else if g.IsLeader() {
			r.Leads = append(r.Leads, allocator.Leader{RaftGroup: g.ID(), Node: n.cfg.Node, Term: g.Role().Term, Progress: blocked[g.ID()]})
		}
	}
	return r
}

func (n *Node) probe(ctx context.Context, node object.NodeID) (r allocator.Report, err error) {
	answer, err := n.transport.Call(ctx, node, methodLedGroups, nil)
	if err == nil {
		err = format.Unmarshal(answer, &r)
	}
	return r, err
}

// clusterRecord returns the cluster record as this node knows it. The record is empty early in startup.
func (n *Node) clusterRecord() *catalog.Cluster {
	if cache := n.cacheIfReady.Load(); cache != nil {
		return &cache.Catalog().Cluster
	}
	return new(catalog.Cluster)
}

func allocatorMetrics(runner *allocator.Runner) *metrics.Allocator {
	m := &metrics.Allocator{Steps: map[string]int{allocator.Running: 0, allocator.Waiting: 0, allocator.Blocked: 0}, Started: runner.Started()}
	steps, _ := runner.Steps()
	for _, s := range steps {
		if m.Steps[s.State]++; s.State == allocator.Running {
			m.LongestRunning = max(m.LongestRunning, time.Since(s.Since))
		}
	}
	return m
}

// AllocatorSteps returns the pending steps of the allocator on the oracle's leader.
func (m *clusterMonitor) AllocatorSteps(ctx context.Context) ([]status.AllocatorStep, error) {
	answer, err := m.node.oracleClient.Call(ctx, methodAllocatorSteps, nil)
	if err != nil {
		return nil, err
	}
	var steps []allocator.Step
	if err := format.Unmarshal(answer, &steps); err != nil {
		return nil, err
	}
	rows := make([]status.AllocatorStep, len(steps))
	for i, s := range steps {
		rows[i] = status.AllocatorStep(s)
	}
	return rows, nil
}

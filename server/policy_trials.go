package server

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/oracle"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/server/placement/registry"
	"github.com/ssmr/ssmr/server/placement/trial"
)

// policyTrials connects package trial to the placement policies and the executor.
type policyTrials struct {
	policies *registry.Registry
	cache    *oracle.Cache
	executor *execute.Executor // set after the executor, which calls run, has been created
}

// run compares a changed placement policy with the version that runs on this node.
func (t *policyTrials) run(ctx context.Context, policy catalog.PlacementPolicy, rows *scans.RowSampler) (*plan.PolicyTrial, error) {
	running, candidate, stop, err := t.policies.StartDryRuns(ctx, policy)
	if err != nil {
		return nil, err
	}
	defer stop()
	samples, err := t.executor.Scans().RecentSamples(ctx, 0, func(bytes int64) error { return rows.Charge(ctx, bytes) })
	if err != nil {
		return nil, err
	}
	return trial.Run(ctx, trial.Input{Catalog: t.cache.Catalog(), Policy: policy.Name, Samples: samples, Rows: rows, Running: running, Candidate: candidate})
}

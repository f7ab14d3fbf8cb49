package main

import (
	"context"

	"github.com/ssmr/ssmr/plugins/placement"
)

// planColumn is the column of the tenant table that names a tenant's plan.
const planColumn = "plan"

// termsByPlan lists what each plan includes. Any other plan gets the defaults of LIMIT GROUP.
var termsByPlan = map[string]placement.Terms{
	"business":   {SizeLimit: 10 << 30, RateLimit: 100_000},
	"enterprise": {SizeLimit: 1 << 40, RateLimit: placement.NoLimit, Node: placement.AnyNode},
}

// plans governs tenants by their subscription plans.
type plans struct{}

// Name returns the policy's name.
func (plans) Name() string { return "plans" }

// Version returns the policy's version.
func (plans) Version() string { return "1.0" }

// ReadColumns returns the plan's column for a table that has it.
func (plans) ReadColumns(t placement.Table) []string {
	if t.Column(planColumn) < 0 {
		return nil
	}
	return []string{planColumn}
}

// Place spreads the tenants by hash.
func (plans) Place(_ context.Context, b *placement.Batch) ([]placement.Placement, error) {
	placed := make([]placement.Placement, len(b.Objects))
	for i := range b.Objects {
		placed[i] = placement.Placement{Partition: b.Objects[i].Home, Reason: "the home of its key"}
	}
	return placed, nil
}

// Govern returns terms for every tenant, so that a tenant that leaves a plan also loses what the plan included.
func (plans) Govern(_ context.Context, b *placement.Balance) ([]placement.Terms, error) {
	terms := make([]placement.Terms, len(b.Groups))
	for i := range terms {
		terms[i] = termsByPlan[b.TenantValue(i, planColumn).Text]
		terms[i].Group = i
	}
	return terms, nil
}

package registry

import (
	"cmp"
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/plugins/host"
)

// DryRun asks one version of a plugin about rows, under the same rules as Registry.Place. Its calls affect neither the
// statistics nor the caches of the policy. It is not safe for concurrent use.
type DryRun struct {
	registry *Registry // knows only this version, and has no goroutines
	score    plan.PolicyScore
}

// StartDryRuns starts the plugin of a changed policy alongside the running one, and returns a DryRun for each. It fails
// if Check would. The caller must call stop, and must not use the DryRuns afterwards or after ctx has ended.
func (r *Registry) StartDryRuns(ctx context.Context, policy catalog.PlacementPolicy) (running, candidate *DryRun, stop func(), err error) {
	p := r.lookupPluginWithRefresh(ctx, policy.Name)
	if p == nil {
		return nil, nil, nil, r.unknownPolicyError(policy.Name)
	}
	current, notRunning := p.awaitReady(ctx)
	p.mu.Lock()
	definition := p.running
	if current == nil {
		definition = p.wanted
	}
	p.mu.Unlock()
	c, err := r.startValidated(ctx, policy)
	if err != nil {
		return nil, nil, nil, err
	}
	r.log.Info("starting a dry run of a plugin, which will place no rows", "policy", policy.Name, "program", policy.Plugin)
	next, err := r.deps.Host.Activate(c)
	if err != nil {
		return nil, nil, nil, startError(policy, err)
	}
	return r.newDryRun(ctx, definition, current, notRunning), r.newDryRun(ctx, policy, next, nil), func() { next.Close() }, nil
}

// newDryRun returns the DryRun of a plugin. If plugin is nil, notRunning says why.
func (r *Registry) newDryRun(ctx context.Context, policy catalog.PlacementPolicy, plugin *host.Plugin, notRunning error) *DryRun {
	d := &DryRun{score: plan.PolicyScore{Plugin: policy.Plugin}}
	d.registry = &Registry{
		cfg: r.cfg, deps: r.deps, log: r.log, builtin: r.builtin, ctx: ctx,
		tables: make(map[object.TableID]*tableInfo), capabilities: make(map[object.TableID]*tableCapabilities),
		onFallback: func(rows int, why string) {
			d.score.Errors, d.score.FirstError = d.score.Errors+rows, cmp.Or(d.score.FirstError, why)
		},
	}
	p := newManagedPlugin(d.registry, policy)
	p.plugin, p.err = plugin, notRunning
	d.registry.plugins = map[string]*managedPlugin{policy.Name: p}
	if plugin != nil {
		d.score.Version = plugin.Version()
	}
	return d
}

// Place returns the partitions that the rows of the request would get, including those that the fallback chooses.
func (d *DryRun) Place(ctx context.Context, request routing.PlacementRequest) ([]object.PartitionID, error) {
	request.DryRun = true
	d.registry.configureTable(request.Table)
	began := time.Now()
	result, err := d.registry.Place(ctx, request)
	took := time.Since(began)
	d.score.Calls, d.score.Total, d.score.Max = d.score.Calls+1, d.score.Total+took, max(d.score.Max, took)
	return result.Partitions, err
}

// Score returns the plugin's name and version, and the calls and errors so far.
func (d *DryRun) Score() plan.PolicyScore { return d.score }

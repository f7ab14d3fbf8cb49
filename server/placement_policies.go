package server

import (
	"cmp"
	"context"
	"encoding/json"
	"path/filepath"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/status"
	"github.com/ssmr/ssmr/plugins/builtin"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/server/registry"
	"github.com/ssmr/ssmr/server/trial"
)

// Methods that collect rows for the tables in schema ssmr. Method numbers are part of the wire format, so never
// change them.
const (
	methodPolicies uint16 = 0x0303
	methodCounters uint16 = 0x0304
)

// pluginStartupWait limits how long startup waits for placement plugins. After that, clients are served, and the
// fallback policy places rows until the plugin is ready.
const pluginStartupWait = 3 * time.Second

// openPlacementPolicies creates the placement policy registry and starts the plugins.
func (n *Node) openPlacementPolicies(ctx context.Context) error {
	dir, err := filepath.Abs(n.cfg.PluginsDir())
	if err != nil {
		return err
	}
	log, cfg := n.log.With("part", "policies"), n.cfg.Plugins
	programs, err := host.New(host.Config{
		Dir: dir, SocketDir: n.dir.socketDir(), Env: cfg.Env,
		CallTimeout: cfg.CallTimeout, StartTimeout: cfg.StartTimeout, HealthInterval: cfg.HealthInterval, MaxLogLinesPerSecond: cfg.LogLines, Logger: log,
	})
	if err != nil {
		return err
	}
	n.policies = registry.New(registry.Config{
		Dir: dir, LazyStart: cfg.StartOnUse, CallTimeout: cfg.CallTimeout, StartTimeout: cfg.StartTimeout,
		SHA256: cfg.SHA256, Options: cfg.Options, Logger: log,
	}, registry.Dependencies{
		BuiltIn: builtin.Policies(), Host: programs, Catalog: n.cache, PartitionStats: n.monitor.partitionLoad, LocateGroups: n.locatePlacementGroups,
	})
	n.onClose("policies", n.policies.Close)
	n.transport.Handle(methodPolicies, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		return json.Marshal(n.policies.Statuses())
	})
	ctx, cancel := context.WithTimeout(ctx, pluginStartupWait)
	defer cancel()
	n.policies.AwaitPlugins(ctx)
	return nil
}

// tryPolicy compares a changed placement policy with the version that runs on this node.
func (n *Node) tryPolicy(ctx context.Context, policy catalog.PlacementPolicy, rows *execute.RowSampler) (*plan.PolicyTrial, error) {
	running, candidate, stop, err := n.policies.StartDryRuns(ctx, policy)
	if err != nil {
		return nil, err
	}
	defer stop()
	samples, err := n.executor.RecentSamples(ctx, 0, func(bytes int64) error { return rows.Charge(ctx, bytes) })
	if err != nil {
		return nil, err
	}
	return trial.Run(ctx, trial.Input{Catalog: n.cache.Catalog(), Policy: policy.Name, Samples: samples, Rows: rows, Running: running, Candidate: candidate})
}

// Policies returns the status of each placement policy on each node that responds, ordered by name and node.
func (m *clusterMonitor) Policies(ctx context.Context) ([]status.PlacementPolicy, error) {
	out, err := gatherFromNodes(ctx, m, methodPolicies, m.node.policies.Statuses, func(s *status.PlacementPolicy, node object.NodeID) { s.Node = node })
	slices.SortFunc(out, func(a, b status.PlacementPolicy) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node))
	})
	return out, err
}

package registry

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/plugins/host"
	"github.com/ssmr/ssmr/plugins/placement"
)

// Config configures a Registry.
type Config struct {
	// Dir is the plugin directory. The registry uses it only for error messages.
	Dir string
	// LazyStart delays starting a plugin until it is first used.
	LazyStart bool
	// CallTimeout is the deadline of a policy call. StartTimeout limits how long CREATE TABLE waits for a plugin to
	// start. Both are required.
	CallTimeout, StartTimeout time.Duration
	// SHA256 holds the required checksums of plugin executables, by file name.
	SHA256 map[string]string
	// Options holds policy-wide options, by policy name. Options in the catalog take precedence.
	Options map[string]map[string]string
	// Backoff is the initial delay before retrying a plugin that failed to start. Default: 200 ms.
	Backoff time.Duration
	Logger  *slog.Logger // nil discards log output
}

// Dependencies holds the components that a Registry uses.
type Dependencies struct {
	BuiltIn []placement.Policy
	Host    *host.Host // closed by Registry.Close
	Catalog Catalog
	// PartitionStats returns the size and traffic that the partitions last reported, without their labels. It may
	// omit partitions. The returned slice must never be modified afterwards.
	PartitionStats func() []placement.Partition
	// LocateGroups returns the partition of each placement group, or 0 for a group that does not exist. If it is
	// nil, policies get no locations of related groups.
	LocateGroups func(ctx context.Context, groups []object.ID) ([]object.PartitionID, error)
}

// Catalog is the node's copy of the oracle's catalog.
type Catalog interface {
	Catalog() *catalog.Snapshot
	// Changed returns a channel that is closed when a newer snapshot is available.
	Changed() <-chan struct{}
	Refresh(ctx context.Context) error
}

const (
	maxBackoff = 5 * time.Second
	// refreshTimeout limits the catalog refresh that is made to look for an unknown policy.
	refreshTimeout = 2 * time.Second
	// maxTables limits the size of each per-table cache.
	maxTables = 4096
)

// Registry holds the placement policies of one node. It is safe for concurrent use.
type Registry struct {
	cfg     Config
	deps    Dependencies
	log     *slog.Logger
	builtin map[string]*builtinPolicy
	total   policyStats // summed over all policies, including dropped ones
	// onFallback is called if the fallback has placed rows. It is set only in the registry of a DryRun.
	onFallback func(rows int, why string)

	ctx             context.Context // cancelled by Close
	cancel          context.CancelFunc
	running         sync.WaitGroup
	configureSignal chan struct{} // wakes configureTables

	mu      sync.RWMutex // guards the fields below
	plugins map[string]*managedPlugin
	// prestarted holds the plugins that Check has started, by policy name.
	prestarted   map[string]*prestartedPlugin
	tables       map[object.TableID]*tableInfo
	capabilities map[object.TableID]*tableCapabilities
	closed       bool
}

// builtinPolicy is a built-in policy with its call statistics.
type builtinPolicy struct {
	policy placement.Policy
	stats  policyStats
}

// New returns a Registry that follows the catalog in the background. The caller must close it.
func New(cfg Config, deps Dependencies) *Registry {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Backoff == 0 {
		cfg.Backoff = 200 * time.Millisecond
	}
	r := &Registry{
		cfg: cfg, deps: deps, log: cfg.Logger, builtin: make(map[string]*builtinPolicy), configureSignal: make(chan struct{}, 1),
		plugins: make(map[string]*managedPlugin), prestarted: make(map[string]*prestartedPlugin),
		tables: make(map[object.TableID]*tableInfo), capabilities: make(map[object.TableID]*tableCapabilities),
	}
	for _, policy := range deps.BuiltIn {
		r.builtin[policy.Name()] = &builtinPolicy{policy: policy}
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.running.Go(r.watchCatalog)
	r.running.Go(r.configureTables)
	return r
}

// Close stops all plugins. It is idempotent.
func (r *Registry) Close() error {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.cancel()
	err := r.deps.Host.Close()
	r.running.Wait()
	return err
}

// watchCatalog applies each new catalog snapshot until the registry is closed.
func (r *Registry) watchCatalog() {
	for {
		changed := r.deps.Catalog.Changed()
		r.applySnapshot(r.deps.Catalog.Catalog())
		select {
		case <-changed:
		case <-r.ctx.Done():
			return
		}
	}
}

// applySnapshot starts, upgrades and stops plugins to match a catalog snapshot, and evicts dropped tables from the
// caches. A stale snapshot never downgrades or stops a plugin.
func (r *Registry) applySnapshot(snap *catalog.Snapshot) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	for _, policy := range snap.Policies {
		p := r.plugins[policy.Name]
		if p == nil {
			p = newManagedPlugin(r, policy)
			r.plugins[policy.Name] = p
			r.running.Go(p.reconcileLoop)
			continue
		}
		p.setWanted(policy)
	}
	for name, p := range r.plugins {
		if !slices.ContainsFunc(snap.Policies, func(policy catalog.PlacementPolicy) bool { return policy.Name == name }) && p.version() <= snap.Version {
			p.drop()
			delete(r.plugins, name)
		}
	}
	for id := range r.tables {
		if snap.Tables.Get(id) == nil {
			delete(r.tables, id)
		}
	}
	for id := range r.capabilities {
		if snap.Tables.Get(id) == nil {
			delete(r.capabilities, id)
		}
	}
	r.requestConfigure()
}

// requestConfigure wakes configureTables without blocking.
func (r *Registry) requestConfigure() {
	select {
	case r.configureSignal <- struct{}{}:
	default:
	}
}

// AwaitPlugins waits until one attempt has been made to start each plugin in the catalog, or until ctx is done.
func (r *Registry) AwaitPlugins(ctx context.Context) {
	r.applySnapshot(r.deps.Catalog.Catalog())
	if r.cfg.LazyStart {
		return
	}
	r.mu.RLock()
	all := slices.Collect(maps.Values(r.plugins))
	r.mu.RUnlock()
	for _, p := range all {
		_, _ = p.awaitReady(ctx)
	}
}

// names returns the sorted names of all policies.
func (r *Registry) names() []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Sorted(func(yield func(string) bool) {
		for name := range r.builtin {
			if !yield(name) {
				return
			}
		}
		for name := range r.plugins {
			if !yield(name) {
				return
			}
		}
	})
}

// lookupPlugin returns the plugin of the named policy, or nil if this node knows none.
func (r *Registry) lookupPlugin(name string) *managedPlugin {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.plugins[name]
}

// lookupPluginWithRefresh is like lookupPlugin, but refreshes the catalog from the oracle if the policy is unknown.
// DDL uses it, because the policy may have just been created on another node.
func (r *Registry) lookupPluginWithRefresh(ctx context.Context, name string) *managedPlugin {
	r.applySnapshot(r.deps.Catalog.Catalog())
	if p := r.lookupPlugin(name); p != nil {
		return p
	}
	ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	if r.deps.Catalog.Refresh(ctx) == nil {
		r.applySnapshot(r.deps.Catalog.Catalog())
	}
	return r.lookupPlugin(name)
}

// unknownPolicyError returns the error for a policy that does not exist.
func (r *Registry) unknownPolicyError(name string) error {
	var names []string
	for _, s := range r.Statuses() {
		names = append(names, s.Name)
	}
	return pgerror.New(pgerror.UndefinedObject, "placement policy %q does not exist", name).
		WithHint("The placement policies are: %s. For a reference table, use placement = 'replicated'.", strings.Join(names, ", "))
}

// optionError converts a *placement.OptionError to an error for the client. It returns nil for any other error.
func optionError(err error) error {
	if wrong, ok := errors.AsType[*placement.OptionError](err); ok {
		return pgerror.New(pgerror.InvalidParameterValue, "%s", wrong.Error())
	}
	return nil
}

package registry

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/plugins/host"
)

// managedPlugin is this node's state for a placement policy that is implemented by a plugin. It keeps the running
// plugin in line with the catalog.
type managedPlugin struct {
	r    *Registry
	name string
	policyStats
	batcher requestBatcher
	cache   placementCache

	wake       chan struct{} // signals that wanted has changed
	needed     chan struct{} // closed on first use of the plugin
	neededOnce sync.Once
	dropped    chan struct{}
	dropOnce   sync.Once

	mu      sync.Mutex // guards the fields below
	wanted  catalog.PlacementPolicy
	plugin  *host.Plugin            // nil until the first successful start
	running catalog.PlacementPolicy // the definition that plugin was started from
	err     error                   // the error from the last attempt to start wanted
	tried   chan struct{}           // closed after the first attempt to start wanted
}

func newManagedPlugin(r *Registry, policy catalog.PlacementPolicy) *managedPlugin {
	return &managedPlugin{
		r: r, name: policy.Name, batcher: newRequestBatcher(), wanted: policy, tried: make(chan struct{}),
		wake: make(chan struct{}, 1), needed: make(chan struct{}), dropped: make(chan struct{}),
	}
}

// setWanted records a newer catalog definition of the policy and wakes reconcileLoop. It ignores older definitions.
func (p *managedPlugin) setWanted(policy catalog.PlacementPolicy) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if policy.Version <= p.wanted.Version {
		return
	}
	p.wanted = policy
	select {
	case <-p.tried:
		p.tried = make(chan struct{})
	default:
	}
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// version returns the catalog version of the wanted definition.
func (p *managedPlugin) version() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.wanted.Version
}

func (p *managedPlugin) drop() { p.dropOnce.Do(func() { close(p.dropped) }) }

// reconcileLoop keeps the wanted definition running, retrying with backoff, until the policy is dropped or the
// registry is closed.
func (p *managedPlugin) reconcileLoop() {
	defer func() {
		p.mu.Lock()
		plugin := p.plugin
		p.mu.Unlock()
		if plugin != nil {
			plugin.Close()
		}
	}()
	if p.r.cfg.LazyStart {
		select {
		case <-p.needed:
		case <-p.dropped:
			return
		case <-p.r.ctx.Done():
			return
		}
	}
	var delay backoff.Exponential
	for {
		var again <-chan time.Time
		if err := p.reconcile(); err != nil {
			again = time.After(delay.Next(p.r.cfg.Backoff, maxBackoff))
		}
		select {
		case <-p.wake:
			delay.Reset()
		case <-again:
		case <-p.dropped:
			return
		case <-p.r.ctx.Done():
			return
		}
	}
}

// reconcile makes one attempt to start the wanted definition and switch to it, unless it is already running.
func (p *managedPlugin) reconcile() error {
	p.mu.Lock()
	wanted, plugin, running, before := p.wanted, p.plugin, p.running, p.err
	p.mu.Unlock()
	if plugin != nil && running.Version == wanted.Version {
		return nil
	}
	c, err := p.r.startCandidate(wanted)
	switch {
	case err != nil:
	case plugin == nil:
		plugin, err = p.r.deps.Host.Activate(c)
	default:
		err = plugin.SwitchTo(c)
	}
	if err != nil && !errors.Is(err, host.ErrClosed) && (before == nil || before.Error() != err.Error()) {
		p.r.log.Warn("could not start placement policy on this node; retrying",
			"policy", p.name, "program", wanted.Plugin, "error", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
	if err == nil {
		p.plugin, p.running = plugin, wanted
		p.r.requestConfigure()
	}
	if p.wanted.Version == wanted.Version {
		select {
		case <-p.tried:
		default:
			close(p.tried)
		}
	}
	return err
}

// awaitReady waits until one attempt has been made to start the definition in p.wanted, and returns the running
// plugin. If the attempt failed, it returns the error together with the previous plugin, which is nil if none is
// running.
func (p *managedPlugin) awaitReady(ctx context.Context) (*host.Plugin, error) {
	p.neededOnce.Do(func() { close(p.needed) })
	p.mu.Lock()
	tried := p.tried
	p.mu.Unlock()
	select {
	case <-tried:
	case <-ctx.Done():
	case <-p.dropped:
	case <-p.r.ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.plugin == nil && p.err == nil {
		return nil, errors.New("plugin is starting")
	}
	return p.plugin, p.err
}

// current returns the running plugin, or an error if there is none. It does not block, except that with
// Config.LazyStart it waits up to Config.CallTimeout for the plugin's first start.
func (p *managedPlugin) current(ctx context.Context) (*host.Plugin, error) {
	p.mu.Lock()
	plugin, err := p.plugin, p.err
	p.mu.Unlock()
	switch {
	case plugin != nil:
		return plugin, nil
	case err == nil && p.r.cfg.LazyStart: // lazy start: wait for up to one call timeout
		ctx, cancel := context.WithTimeout(ctx, p.r.cfg.CallTimeout)
		defer cancel()
		if plugin, err = p.awaitReady(ctx); plugin != nil {
			return plugin, nil
		}
	case err == nil:
		err = errors.New("plugin is starting")
	}
	return nil, err
}

// hasStarted reports whether the plugin has ever started successfully. It stays true during a restart.
func (p *managedPlugin) hasStarted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.plugin != nil
}

// startCandidate returns the process that Check started for the policy, or starts a new one.
func (r *Registry) startCandidate(policy catalog.PlacementPolicy) (*host.Candidate, error) {
	if c := r.takePrestarted(policy); c != nil {
		return c, nil
	}
	spec, err := r.spec(policy)
	if err != nil {
		return nil, err
	}
	return r.deps.Host.StartCandidate(r.ctx, spec)
}

// missingDirError reports that the plugin directory does not exist. It wraps fs.ErrNotExist.
type missingDirError struct{ dir string }

func (e *missingDirError) Error() string {
	return fmt.Sprintf("plugin directory %s does not exist on this node (setting \"plugins.dir\")", e.dir)
}

func (*missingDirError) Unwrap() error { return fs.ErrNotExist }

// spec merges the policy's catalog definition with this node's configuration into a host.Spec.
func (r *Registry) spec(policy catalog.PlacementPolicy) (host.Spec, error) {
	spec := host.Spec{
		Name: policy.Name, Program: policy.Plugin, SHA256: policy.SHA256, PlainText: policy.PlainText,
		Options: maps.Clone(r.cfg.Options[policy.Name]),
	}
	if spec.Options == nil {
		spec.Options = make(map[string]string)
	}
	maps.Copy(spec.Options, policy.Options)
	if pin := r.cfg.SHA256[policy.Plugin]; pin != "" {
		if spec.SHA256 != "" && !strings.EqualFold(spec.SHA256, pin) {
			return spec, fmt.Errorf("policy requires %s to have SHA-256 checksum %s, but this node's configuration (setting \"plugins.sha256\") requires %s",
				policy.Plugin, spec.SHA256, pin)
		}
		spec.SHA256 = pin
	}
	if _, err := os.Stat(r.cfg.Dir); errors.Is(err, fs.ErrNotExist) {
		return spec, &missingDirError{r.cfg.Dir}
	}
	return spec, nil
}

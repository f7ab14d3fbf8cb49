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
	"github.com/ssmr/ssmr/plugins/host"
)

// managedPlugin is this node's state for a placement policy that is implemented by a plugin. It keeps the running
// plugin in line with the catalog.
type program struct {
	r    *Registry
	name string
	tally
	together together
	memory   memory

	wake    chan struct{} // signals that wanted has changed
	needed  chan struct{} // closed on first use of the plugin
	need    sync.Once
	dropped chan struct{}
	ending  sync.Once

	mu      sync.Mutex // guards the fields below
	wanted  catalog.Policy
	plugin  *host.Plugin   // nil until the first successful start
	running catalog.Policy // the definition that plugin was started from
	err     error          // the error from the last attempt to start wanted
	tried   chan struct{}  // closed after the first attempt to start wanted
}

func newProgram(r *Registry, policy catalog.Policy) *program {
	return &program{
		r: r, name: policy.Name, wanted: policy, tried: make(chan struct{}),
		wake: make(chan struct{}, 1), needed: make(chan struct{}), dropped: make(chan struct{}),
	}
}

// setWanted records a newer catalog definition of the policy and wakes reconcileLoop. It ignores older definitions.
func (p *program) want(policy catalog.Policy) {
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
func (p *program) version() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.wanted.Version
}

func (p *program) drop() { p.ending.Do(func() { close(p.dropped) }) }

// reconcileLoop keeps the wanted definition running, retrying with backoff, until the policy is dropped or the
// registry is closed.
func (p *program) keep() {
	defer func() {
		p.mu.Lock()
		plugin := p.plugin
		p.mu.Unlock()
		if plugin != nil {
			plugin.Close()
		}
	}()
	if p.r.cfg.OnUse {
		select {
		case <-p.needed:
		case <-p.dropped:
			return
		case <-p.r.ctx.Done():
			return
		}
	}
	for pause := p.r.cfg.Backoff; ; {
		var again <-chan time.Time
		if err := p.attempt(); err != nil {
			again = time.After(pause)
		}
		select {
		case <-p.wake:
			pause = p.r.cfg.Backoff
		case <-again:
			pause = min(2*pause, maxBackoff)
		case <-p.dropped:
			return
		case <-p.r.ctx.Done():
			return
		}
	}
}

// reconcile makes one attempt to start the wanted definition and switch to it, unless it is already running.
func (p *program) attempt() error {
	p.mu.Lock()
	wanted, plugin, running, before := p.wanted, p.plugin, p.running, p.err
	p.mu.Unlock()
	if plugin != nil && running.Version == wanted.Version {
		return nil
	}
	c, err := p.r.candidate(wanted)
	switch {
	case err != nil:
	case plugin == nil:
		plugin, err = p.r.deps.Host.Run(c)
	default:
		err = plugin.Adopt(c)
	}
	if err != nil && !errors.Is(err, host.ErrClosed) && (before == nil || before.Error() != err.Error()) {
		p.r.log.Warn("could not start placement policy on this node; retrying",
			"policy", p.name, "program", wanted.Program, "error", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
	if err == nil {
		p.plugin, p.running = plugin, wanted
		p.r.nudge()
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

// awaitReady waits for the first attempt to start the wanted definition. If that failed, it returns the error
// together with the previous plugin, which is nil if none is running.
func (p *program) ready(ctx context.Context) (*host.Plugin, error) {
	p.need.Do(func() { close(p.needed) })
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

// current returns the running plugin, or an error if there is none. It waits only if the plugin is started lazily.
func (p *program) now(ctx context.Context) (*host.Plugin, error) {
	p.mu.Lock()
	plugin, err := p.plugin, p.err
	p.mu.Unlock()
	switch {
	case plugin != nil:
		return plugin, nil
	case err == nil && p.r.cfg.OnUse: // lazy start: wait for up to one call timeout
		ctx, cancel := context.WithTimeout(ctx, p.r.cfg.CallTimeout)
		defer cancel()
		if plugin, err = p.ready(ctx); plugin != nil {
			return plugin, nil
		}
	case err == nil:
		err = errors.New("plugin is starting")
	}
	return nil, err
}

// hasStarted reports whether the plugin has ever started successfully. It stays true during a restart.
func (p *program) runs() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.plugin != nil
}

// startCandidate returns the process that Check started for the policy, or starts a new one.
func (r *Registry) candidate(policy catalog.Policy) (*host.Candidate, error) {
	if c := r.adopt(policy); c != nil {
		return c, nil
	}
	spec, err := r.spec(policy)
	if err != nil {
		return nil, err
	}
	return r.deps.Host.Try(r.ctx, spec)
}

// missingDirError reports that the plugin directory does not exist. It wraps fs.ErrNotExist.
type noFolder struct{ dir string }

func (e *noFolder) Error() string {
	return fmt.Sprintf("plugin directory %s does not exist on this node (key \"plugins.dir\")", e.dir)
}

func (*noFolder) Unwrap() error { return fs.ErrNotExist }

// spec merges the policy's catalog definition with this node's configuration into a host.Spec.
func (r *Registry) spec(policy catalog.Policy) (host.Spec, error) {
	spec := host.Spec{
		Name: policy.Name, Program: policy.Program, SHA256: policy.SHA256, PlainText: policy.PlainText,
		Options: maps.Clone(r.cfg.Options[policy.Name]),
	}
	if spec.Options == nil {
		spec.Options = make(map[string]string)
	}
	maps.Copy(spec.Options, policy.Options)
	if pin := r.cfg.SHA256[policy.Program]; pin != "" {
		if spec.SHA256 != "" && !strings.EqualFold(spec.SHA256, pin) {
			return spec, fmt.Errorf("policy requires %s to have SHA-256 checksum %s, but this node's configuration (key \"plugins.sha256\") requires %s",
				policy.Program, spec.SHA256, pin)
		}
		spec.SHA256 = pin
	}
	if _, err := os.Stat(r.cfg.Dir); errors.Is(err, fs.ErrNotExist) {
		return spec, &noFolder{r.cfg.Dir}
	}
	return spec, nil
}

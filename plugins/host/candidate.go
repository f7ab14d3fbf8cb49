package host

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/ssmr/ssmr/plugins/placement"
)

// Candidate is a plugin process that has started but does not serve placement requests yet; it can only validate
// table options. Pass it to Host.Activate or Plugin.SwitchTo, or close it. A candidate is not monitored, so a crash
// is noticed only when it is next used.
type Candidate struct {
	host *Host
	log  *slog.Logger
	proc *pluginProcess
	once sync.Once
}

// StartCandidate starts a plugin and calls its Describe method. It returns an error if the plugin cannot be used.
func (h *Host) StartCandidate(ctx context.Context, spec Spec) (*Candidate, error) {
	c := &Candidate{host: h, log: h.cfg.Logger.With("policy", spec.Name)}
	h.mu.Lock()
	if h.closed {
		h.mu.Unlock()
		return nil, ErrClosed
	}
	h.starting.Add(1)
	h.mu.Unlock()
	defer h.starting.Done()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.ctx, cancel)()
	proc, err := h.start(ctx, spec, c.log)
	awaitDeadline(ctx)
	if err != nil {
		return nil, err
	}
	c.proc = proc
	h.mu.Lock()
	defer h.mu.Unlock()
	h.open[c] = struct{}{}
	return c, nil
}

// Configure validates a table's options, like Plugin.Configure.
func (c *Candidate) Configure(ctx context.Context, options placement.Options, table placement.Table) (TableCapabilities, error) {
	limited, cancel := context.WithTimeout(ctx, c.host.cfg.StartTimeout)
	defer cancel()
	accepted, err := c.proc.configure(limited, options, table)
	awaitDeadline(ctx)
	return accepted, translateRPCError(err, c.host.cfg.StartTimeout)
}

// Version returns the version that the plugin reports.
func (c *Candidate) Version() string { return c.proc.description.GetVersion() }

// Close kills the process, unless Activate or SwitchTo has taken it over. Close is idempotent.
func (c *Candidate) Close() {
	if proc := c.takeProcess(); proc != nil {
		proc.kill()
	}
}

// takeProcess transfers ownership of the process to the caller. It returns nil on every call after the first.
func (c *Candidate) takeProcess() (proc *pluginProcess) {
	c.once.Do(func() {
		proc = c.proc
		c.host.forget(c)
	})
	return proc
}

// Activate turns a candidate into a Plugin that serves requests and is restarted when it fails.
func (h *Host) Activate(c *Candidate) (*Plugin, error) {
	p := &Plugin{host: h, log: c.log, stopped: make(chan struct{}), wake: make(chan struct{}, 1)}
	proc := c.takeProcess()
	if proc == nil {
		return nil, fmt.Errorf("policy %q: %w", c.proc.spec.Name, ErrClosed)
	}
	p.spec, p.state = proc.spec, Ready
	p.proc.Store(proc)
	h.mu.Lock()
	if h.closed {
		h.mu.Unlock()
		proc.kill()
		return nil, ErrClosed
	}
	h.open[p] = struct{}{}
	p.background.Go(p.supervise)
	h.mu.Unlock()
	p.log.Info("placement policy is ready", "version", proc.description.GetVersion(), "program", proc.spec.Program, "pid", proc.child.pid())
	return p, nil
}

// SwitchTo replaces the running process with the candidate's. New calls go to the new process, and calls in flight
// complete on the old one.
func (p *Plugin) SwitchTo(c *Candidate) error {
	proc := c.takeProcess()
	if proc == nil {
		return fmt.Errorf("policy %q: %w", c.proc.spec.Name, ErrClosed)
	}
	for {
		old := p.proc.Load()
		if !p.install(old, proc) {
			continue
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.state == Closed {
			p.proc.Store(nil)
			go proc.kill()
			return ErrClosed
		}
		p.backoff.Reset()
		if old != nil {
			p.background.Go(func() { p.retire(old) })
		}
		return nil
	}
}

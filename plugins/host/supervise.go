package host

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// maxHealthMisses is the number of consecutive failed health checks after which a plugin is restarted.
const maxHealthMisses = 2

// supervise monitors the process and restarts it whenever it fails, until Close is called.
func (p *Plugin) supervise() {
	ticker := time.NewTicker(p.host.cfg.HealthInterval)
	defer ticker.Stop()
	misses := 0
	for {
		proc := p.proc.Load()
		if proc == nil {
			if !p.restart() {
				return
			}
			misses = 0
			continue
		}
		select {
		case <-p.stopped:
			return
		case <-proc.exited():
			p.abandonProcess(proc, errors.New("plugin process exited"))
		case <-p.wake:
			p.mu.Lock()
			err := p.err
			broken := p.failures >= p.host.cfg.MaxFailures
			p.mu.Unlock()
			if broken {
				p.abandonProcess(proc, fmt.Errorf("plugin is not responding: %w", err))
			}
		case <-ticker.C:
			if err := p.checkHealth(proc); err == nil {
				misses = 0
			} else if misses++; misses >= maxHealthMisses {
				p.abandonProcess(proc, fmt.Errorf("health check failed: %w", err))
			}
		}
	}
}

// checkHealth runs one health check, limited by Config.HealthTimeout.
func (p *Plugin) checkHealth(proc *pluginProcess) error {
	ctx, cancel := context.WithTimeout(context.Background(), p.host.cfg.HealthTimeout)
	defer cancel()
	return proc.checkHealth(ctx)
}

// abandonProcess takes a failed process out of service and kills it. Calls then fail immediately until a new
// process is installed.
func (p *Plugin) abandonProcess(proc *pluginProcess, why error) {
	if !p.proc.CompareAndSwap(proc, nil) {
		return // SwitchTo has already replaced it
	}
	p.mu.Lock()
	p.err, p.failures = why, 0
	if p.state != Closed {
		p.state = Starting
	}
	if time.Since(proc.started) >= p.host.cfg.MaxBackoff {
		p.backoff.Reset()
	}
	p.mu.Unlock()
	p.log.Warn("restarting placement policy", "reason", why)
	proc.kill()
}

// restart tries to start the plugin, with backoff, until it succeeds. It returns false if the Plugin is closed
// first.
func (p *Plugin) restart() bool {
	for {
		select {
		case <-p.stopped:
			return false
		case <-time.After(p.nextBackoff()):
		}
		if p.proc.Load() != nil {
			return true // SwitchTo installed a process in the meantime
		}
		p.mu.Lock()
		spec := p.spec
		p.mu.Unlock()
		proc, err := p.start(spec)
		if err == nil {
			if !p.install(nil, proc) {
				proc.kill()
				return true
			}
			p.mu.Lock()
			p.restarts++
			p.mu.Unlock()
			return true
		}
		p.mu.Lock()
		p.err = err
		if p.state == Starting {
			p.state = Failed
		}
		p.mu.Unlock()
		p.log.Warn("could not start placement policy", "error", err)
	}
}

// nextBackoff doubles the restart delay, within the configured limits, and returns it.
func (p *Plugin) nextBackoff() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.backoff.Next(p.host.cfg.Backoff, p.host.cfg.MaxBackoff)
}

// start launches a new process. Close interrupts it.
func (p *Plugin) start(spec Spec) (*pluginProcess, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*p.host.cfg.StartTimeout)
	defer cancel()
	go func() {
		select {
		case <-p.stopped:
			cancel()
		case <-ctx.Done():
		}
	}()
	return p.host.start(ctx, spec, p.log)
}

// install makes proc the current process if p.proc still equals old. It reports whether it installed proc.
func (p *Plugin) install(old, proc *pluginProcess) bool {
	if !p.proc.CompareAndSwap(old, proc) {
		return false
	}
	p.mu.Lock()
	p.spec, p.err, p.failures = proc.spec, nil, 0
	if p.state != Closed {
		p.state = Ready
	}
	p.mu.Unlock()
	p.log.Info("placement policy is ready", "version", proc.description.GetVersion(), "program", proc.spec.Program, "pid", proc.child.pid())
	return true
}

// retire kills a replaced process after its calls in flight have had time to finish.
func (p *Plugin) retire(old *pluginProcess) {
	select {
	case <-time.After(2 * p.host.cfg.CallTimeout):
	case <-p.stopped:
	}
	old.kill()
}

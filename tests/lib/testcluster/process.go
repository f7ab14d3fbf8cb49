package testcluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/storage/storagetest"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/memnet"
	"github.com/ssmr/ssmr/server"
	"github.com/ssmr/ssmr/server/durability/datadir"
)

// processState says what a process can do. A process never returns from crashing or dead to an earlier state.
type processState int

const (
	running   processState = iota
	suspended              // its network calls, syncs and steps block
	crashing               // like suspended, until its data directory is detached
	dead                   // its network calls and syncs fail, so that its goroutines end without any effect
)

// process implements harness.Process with the goroutines of one server.
type process struct {
	m      *machine
	cfg    *configs.Config
	mount  mount
	output *os.File
	host   *memnet.Host
	files  *storagetest.PageCache

	terminate  func() // closes terminated, once
	terminated chan struct{}
	crashed    chan struct{} // closed in the state crashing
	exited     chan struct{}
	exitCode   int // set before exited is closed

	// m.mu guards these fields.
	state  processState
	server *server.Node // nil while it starts
}

func newProcess(m *machine, cfg *configs.Config, mount mount, output *os.File) *process {
	p := &process{
		m: m, cfg: cfg, mount: mount, output: output, host: m.cluster.Network.packets.Host(m.name), files: storagetest.NewPageCache(),
		terminated: make(chan struct{}), crashed: make(chan struct{}), exited: make(chan struct{}),
	}
	p.terminate = sync.OnceFunc(func() { close(p.terminated) })
	return p
}

func (p *process) Exited() <-chan struct{} { return p.exited }

func (p *process) ExitCode() int { return p.exitCode }

func (p *process) Signal(s syscall.Signal) {
	if s == syscall.SIGSTOP {
		defer atomically(func() {}) // the caller may copy the files, which then stay unchanged until time passes
	}
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	switch s {
	case syscall.SIGTERM, syscall.SIGINT:
		p.terminate()
	case syscall.SIGSTOP:
		p.setState(suspended)
	case syscall.SIGCONT:
		p.setState(running)
	default:
		p.setState(crashing)
	}
}

// setState changes the state, if that is possible. The caller holds m.mu.
func (p *process) setState(next processState) {
	if p.state >= crashing && next <= p.state {
		return
	}
	p.state = next
	switch next {
	case running:
		p.host.Resume()
	case suspended:
		p.host.Suspend()
	case crashing:
		p.host.Suspend()
		close(p.crashed)
	case dead:
		p.host.Close()
	}
	p.m.changed.Broadcast()
}

// isFrozen reports whether the goroutines of the process must wait. The caller holds m.mu.
func (p *process) isFrozen() bool { return p.state == suspended || p.state == crashing }

// supervise runs the server until it exits or crashes.
func (p *process) supervise() {
	ctx, discard := context.WithCancel(context.Background())
	defer discard()
	ended := make(chan int, 1)
	go func() { ended <- p.serve(ctx) }()
	select {
	case p.exitCode = <-ended: // after a failure, the stores may still be open
	case <-p.crashed:
		p.exitCode = -1
	}
	// The files and the log are detached first, so that they show no reaction to the death.
	atomically(func() { p.mount.detach(p.lostData(), p.m.cluster.TornPages) })
	_ = p.output.Close()
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	p.setState(dead)
	close(p.exited)
}

// lostData returns the parts of files that the death of the process endangers.
func (p *process) lostData() map[string]storagetest.Tail {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if p.m.disk != "power" {
		return nil
	}
	return p.files.Unsynced()
}

// Write appends to the node's log.
func (p *process) Write(text []byte) (int, error) {
	_, err := p.output.WriteString(p.mount.resolve(string(text)))
	return len(text), err
}

// serve does what the program ssmr-server does, and returns its exit code.
func (p *process) serve(ctx context.Context) int {
	cfg := server.Config{Config: *p.cfg, Logger: server.NewLogger(p, p.cfg.Log), Env: server.Environment{
		Listen: p.host.Listen, Dial: p.host.Dial, FS: disk{p.files, p}, ClockSkew: p.m.clockSkew, CrashPoints: p.pass,
		CPULoad: func() float64 { return 0 }, Overloaded: func() bool { return false }, SharedHeap: true, DiskSpace: p.m.diskSpace,
	}}
	if p.m.cluster.Schedule != nil {
		cfg.Env.Pause = p.followSchedule
	}
	for {
		err := server.Run(ctx, cfg, p.terminated, func(n *server.Node) {
			fmt.Fprint(p, n.Greeting())
			p.setServer(n)
		})
		p.setServer(nil)
		switch {
		case err == nil:
			return 0
		case !errors.Is(err, datadir.ErrRestart):
			fmt.Fprintln(p, "ssmr-server:", err)
			return 1
		}
	}
}

func (p *process) setServer(n *server.Node) {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	p.server = n
}

// pass is the server's crashpoint.Hook.
func (p *process) pass(point crashpoint.Point) {
	if p.m.cluster.Schedule != nil {
		p.followSchedule(point.String())
	}
	if !p.passCrashPoint(point) {
		return
	}
	pause := p.m.cluster.reachPause(p.m.node, point)
	if pause == nil {
		return
	}
	select {
	case <-pause.resumed:
	case <-p.crashed:
	}
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	p.waitWhileFrozen()
}

// followSchedule pauses a goroutine if Cluster.Schedule says so. A dead process gets no pauses, so that it ends soon.
func (p *process) followSchedule(point string) {
	// A proposer holds its partition's log admission here. The row lock table waits for that under a sync.Mutex, which would
	// stop virtual time.
	if point == "before ApplyLog" {
		return
	}
	select {
	case <-p.exited:
	default:
		p.m.cluster.Schedule.Pass(p.m.name, point)
	}
}

// passCrashPoint kills or suspends the process if point is its crash point. It returns false if the process is dead.
func (p *process) passCrashPoint(point crashpoint.Point) bool {
	m := p.m
	m.mu.Lock()
	defer m.mu.Unlock()
	if p.state == running && m.crashPoint.Pass(point) {
		fmt.Fprintln(p, "fault: crash point", point)
		if m.crashAction == "stop" {
			p.setState(suspended)
		} else {
			p.setState(crashing)
		}
		m.crashAction = ""
	}
	p.waitWhileFrozen()
	return p.state != dead
}

// waitWhileFrozen blocks until the process runs or is dead. The caller holds m.mu.
func (p *process) waitWhileFrozen() {
	for p.isFrozen() {
		p.m.changed.Wait()
	}
}

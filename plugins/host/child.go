package host

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-plugin/runner"
)

// spawnThread starts all child processes from one OS thread that lives as long as the host. This is needed because
// Linux sends the parent-death signal when the thread that started the child exits, not when the parent process
// does.
type spawnThread struct {
	calls chan func()
	done  chan struct{}
	once  sync.Once
}

func newSpawnThread() *spawnThread {
	s := &spawnThread{calls: make(chan func()), done: make(chan struct{})}
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
		for {
			select {
			case f := <-s.calls:
				f()
			case <-s.done:
				return
			}
		}
	}()
	return s
}

// run calls f on the spawn thread and returns its result.
func (s *spawnThread) run(f func() error) error {
	result := make(chan error, 1)
	select {
	case s.calls <- func() { result <- f() }:
		return <-result
	case <-s.done:
		return ErrClosed
	}
}

func (s *spawnThread) close() { s.once.Do(func() { close(s.done) }) }

// outputDrainTimeout is how long the host keeps reading the output of a process that has exited. It cannot wait for
// EOF, because the process's own children may keep the pipes open.
const outputDrainTimeout = 500 * time.Millisecond

// childProcess is the OS process of a plugin. It implements go-plugin's runner.Runner, so that the host can reap
// the process even if other processes still hold its output pipes.
type childProcess struct {
	starter  *spawnThread
	cmd      *exec.Cmd
	stdin    *os.File // EOF on this pipe signals to the plugin that the server is gone
	stdout   *handshakeReader
	stderr   *throttledReader
	throttle *outputThrottle

	ended chan struct{} // closed once the process has been reaped
	err   error         // result of cmd.Wait; valid after ended is closed

	mu      sync.Mutex // guards the fields below
	process *os.Process
	killed  bool
	reaped  bool
}

var _ runner.Runner = (*childProcess)(nil)

// newChild prepares a process but does not start it.
func (h *Host) newChild(path string, p *outputThrottle) *childProcess {
	c := &childProcess{starter: h.starter, cmd: exec.Command(path), throttle: p, ended: make(chan struct{})}
	for _, name := range h.cfg.Env {
		if value, ok := os.LookupEnv(name); ok {
			c.cmd.Env = append(c.cmd.Env, name+"="+value)
		}
	}
	c.cmd.Dir = h.cfg.Dir
	setProcessGroup(c.cmd)
	return c
}

// Start implements runner.Runner.
func (c *childProcess) Start(context.Context) error {
	ours, theirs, err := c.pipes()
	if err == nil {
		err = c.starter.run(c.cmd.Start)
	}
	for _, f := range theirs {
		_ = f.Close()
	}
	if err != nil {
		for _, f := range ours {
			_ = f.Close()
		}
		c.err = err
		close(c.ended)
		return err
	}
	c.mu.Lock()
	c.process = c.cmd.Process
	kill := c.killed
	c.mu.Unlock()
	if kill {
		c.killNow()
	}
	raiseOOMScore(c.process.Pid)
	go c.reap(ours)
	return nil
}

// pipes creates the pipes for the child's stdin, stdout and stderr. It returns the host's ends and the child's
// ends.
func (c *childProcess) pipes() (ours, theirs []*os.File, err error) {
	var r, w [3]*os.File
	for i := range r {
		if r[i], w[i], err = os.Pipe(); err != nil {
			return ours, theirs, err
		}
		if i == 0 {
			ours, theirs = append(ours, w[i]), append(theirs, r[i])
		} else {
			ours, theirs = append(ours, r[i]), append(theirs, w[i])
		}
	}
	c.cmd.Stdin, c.cmd.Stdout, c.cmd.Stderr = r[0], w[1], w[2]
	c.stdin, c.stdout, c.stderr = w[0], &handshakeReader{f: r[1]}, &throttledReader{f: r[2], throttle: c.throttle}
	return ours, theirs, nil
}

// reap waits for the process to exit and then kills the rest of its process group.
func (c *childProcess) reap(pipes []*os.File) {
	if awaitExit(c.process.Pid) {
		c.mu.Lock()
		killProcessGroup(c.process)
		c.reaped = true // the PID may be reused from now on
		c.mu.Unlock()
	}
	c.err = c.cmd.Wait()
	close(c.ended)
	time.AfterFunc(outputDrainTimeout, func() {
		for _, f := range pipes {
			_ = f.Close()
		}
	})
}

// Wait implements runner.Runner.
func (c *childProcess) Wait(context.Context) error {
	<-c.ended
	return c.err
}

// Kill implements runner.Runner.
func (c *childProcess) Kill(context.Context) error {
	c.killNow()
	return nil
}

// killNow sends SIGKILL to the process and its process group, which also kills a stopped process. If the process
// has not started yet, it is killed as soon as it starts.
func (c *childProcess) killNow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.killed = true
	if c.process == nil || c.reaped {
		return
	}
	select {
	case <-c.ended:
	default:
		killProcessGroup(c.process)
	}
}

// Diagnose implements runner.Runner.
func (c *childProcess) Diagnose(context.Context) string {
	return fmt.Sprintf("%s started but did not complete the placement policy handshake", c.cmd.Path)
}

// Stdout implements runner.Runner.
func (c *childProcess) Stdout() io.ReadCloser { return c.stdout }

// Stderr implements runner.Runner.
func (c *childProcess) Stderr() io.ReadCloser { return c.stderr }

// Name implements runner.Runner.
func (c *childProcess) Name() string { return c.cmd.Path }

// ID implements runner.Runner. It returns the process ID.
func (c *childProcess) ID() string { return strconv.Itoa(c.pid()) }

// pid returns the process ID, or 0 if the process has not started.
func (c *childProcess) pid() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.process == nil {
		return 0
	}
	return c.process.Pid
}

// PluginToHost implements runner.Runner.
func (c *childProcess) PluginToHost(network, address string) (string, string, error) {
	return network, address, nil
}

// HostToPlugin implements runner.Runner.
func (c *childProcess) HostToPlugin(network, address string) (string, string, error) {
	return network, address, nil
}

package host

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// A plugin that exits and leaves child processes is reaped and restarted, even if one child keeps its output pipe
// open. The children in its process group are killed.
func TestPluginLeavesChildProcesses(t *testing.T) {
	dir := programs(t, "leaves")
	h := newHost(t, Config{Dir: dir, CallTimeout: 30 * time.Second, Backoff: time.Millisecond, HealthInterval: time.Hour})
	p := open(t, h, "leaves")
	pid := p.Status().PID
	if _, err := p.Place(context.Background(), batch()); err == nil {
		t.Fatal("the plugin responded")
	}
	poll.Until(t, "another process is ready", func() bool { s := p.Status(); return s.State == Ready && s.PID != 0 && s.PID != pid })
	if err := syscall.Kill(pid, 0); !errors.Is(err, syscall.ESRCH) {
		t.Errorf("the process was not reaped: %v", err)
	}
	marks, _ := filepath.Glob(filepath.Join(dir, "child-*"))
	if len(marks) == 0 {
		t.Fatal("the plugin left no child process")
	}
	child, _ := strconv.Atoi(strings.TrimPrefix(filepath.Base(marks[0]), "child-"))
	poll.Until(t, "the child is dead", func() bool { return errors.Is(syscall.Kill(child, 0), syscall.ESRCH) || zombie(child) })
}

// Concurrent calls that fail together count as one failure. On an overloaded machine they can all time out although
// the plugin is healthy.
func TestConcurrentFailuresCountOnce(t *testing.T) {
	t.Parallel()
	h := newHost(t, Config{Dir: programs(t, "hangs"), CallTimeout: time.Second, HealthInterval: time.Hour})
	p := open(t, h, "hangs")
	ask := func(times int) {
		var calls sync.WaitGroup
		for range times {
			calls.Go(func() { _, _ = p.Place(context.Background(), batch()) })
		}
		calls.Wait()
	}
	failures := func() int {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.failures
	}
	ask(8)
	if got := failures(); got != 1 {
		t.Fatalf("8 concurrent calls count as %d failures", got)
	}
	ask(1)
	if got := failures(); got != 2 {
		t.Fatalf("after one more call there are %d failures", got)
	}
	pid := p.Status().PID
	ask(1)
	poll.Until(t, "the plugin is restarted", func() bool { s := p.Status(); return s.Restarts == 1 && s.PID != pid })
}

// The restart backoff doubles, up to a limit, as long as the plugin keeps exiting soon after it starts. Switching
// to another executable resets the backoff.
func TestBackoffGrows(t *testing.T) {
	t.Parallel()
	h := newHost(t, Config{Dir: programs(t, "crashes", "good"), CallTimeout: 30 * time.Second, Backoff: time.Millisecond, MaxBackoff: time.Minute})
	p := open(t, h, "crashes")
	pause := func() time.Duration {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.backoff.Last()
	}
	for i := range 6 {
		poll.Until(t, "the plugin is ready", func() bool { return p.Status().State == Ready })
		if _, err := p.Place(context.Background(), batch()); err == nil {
			t.Fatal("the plugin responded")
		}
		want := time.Millisecond << i
		poll.Until(t, "the backoff is "+want.String(), func() bool { return pause() == want })
	}
	if err := swap(context.Background(), p, Spec{Name: "x", Program: "policy-good"}); err != nil {
		t.Fatal(err)
	}
	if got := pause(); got != 0 {
		t.Errorf("a new executable starts with a backoff of %s", got)
	}
}

// A plugin inherits only the environment variables listed in Config.Env.
func TestEnvironment(t *testing.T) {
	t.Setenv("HOST_TEST_SECRET", "secret")
	t.Setenv("HOST_TEST_SHOWN", "shown")
	h := newHost(t, Config{Dir: programs(t, "env"), CallTimeout: 30 * time.Second, Env: []string{"HOST_TEST_SHOWN", "HOST_TEST_UNSET"}})
	placed, err := open(t, h, "env").Place(context.Background(), batch())
	if err != nil {
		t.Fatal(err)
	}
	env := "\n" + placed[0].Reason
	if !strings.Contains(env, "\nHOST_TEST_SHOWN=shown") || strings.Contains(env, "SECRET") || strings.Contains(env, "\nPATH=") || strings.Contains(env, "UNSET") {
		t.Errorf("the plugin sees %q", env)
	}
}

// A candidate can be switched to only once. An unused candidate is stopped when it or its host is closed.
func TestCandidate(t *testing.T) {
	t.Parallel()
	h := newHost(t, Config{Dir: programs(t, "good", "second"), CallTimeout: 30 * time.Second})
	p := open(t, h, "good")
	try := func() (*Candidate, int) {
		t.Helper()
		c, err := h.StartCandidate(context.Background(), Spec{Name: "x", Program: "policy-second"})
		if err != nil {
			t.Fatal(err)
		}
		return c, c.proc.child.pid()
	}
	dead := func(pid int) bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) }
	c, pid := try()
	if accepted, err := c.Configure(context.Background(), nil, *batch().Table); err != nil || len(accepted.ReplaceColumns) != 1 {
		t.Errorf("accepted %v, %v", accepted, err)
	}
	c.Close()
	if poll.Until(t, "a closed candidate is dead", func() bool { return dead(pid) }); !errors.Is(p.SwitchTo(c), ErrClosed) {
		t.Error("a closed candidate was adopted")
	}
	c, pid = try()
	if err := p.SwitchTo(c); err != nil {
		t.Fatal(err)
	}
	c.Close() // no effect: the plugin now owns the process
	if s := p.Status(); s.PID != pid || s.Version != "2" || s.Restarts != 0 {
		t.Errorf("status %+v", s)
	}
	if _, err := h.Activate(c); !errors.Is(err, ErrClosed) {
		t.Errorf("a candidate was used twice: %v", err)
	}
	_, pid = try()
	h.Close()
	poll.Until(t, "a candidate exits with its host", func() bool { return dead(pid) })
}

// Files that a killed server left in the socket directory are removed.
func TestStaleSocketsAreRemoved(t *testing.T) {
	sockets := filepath.Join(t.TempDir(), "sockets")
	left := filepath.Join(sockets, "plugin-dir1")
	if err := os.MkdirAll(left, 0o700); err != nil {
		t.Fatal(err)
	}
	h, err := New(Config{Dir: programs(t, "good"), SocketDir: sockets})
	if err != nil {
		t.Fatal(err)
	}
	open(t, h, "good")
	if entries, err := os.ReadDir(sockets); err != nil || len(entries) != 1 || entries[0].Name() == filepath.Base(left) {
		t.Errorf("the directory contains %v, %v", entries, err)
	}
	if err := h.Close(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(sockets); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory was not removed: %v", err)
	}
}

// A plugin's version string and placement reasons are truncated and sanitized to valid text.
func TestTextsAreBounded(t *testing.T) {
	h := newHost(t, Config{Dir: programs(t, "verbose"), CallTimeout: 30 * time.Second})
	answer, err := open(t, h, "verbose").Send(context.Background(), PlaceRequest{Batch: batch()})
	if err != nil {
		t.Fatal(err)
	}
	reason := answer.Placements[0].Reason
	if len(answer.Version) > maxName || len(reason) > MaxReasonBytes || !strings.HasPrefix(reason, "?ä") || !strings.HasSuffix(reason, "ä...") {
		t.Errorf("version %q, reason %q", answer.Version, reason)
	}
}

// late is a context that is canceled some time after its reported deadline, as happens when timers fire late on a
// busy machine.
type late struct {
	context.Context
	deadline time.Time
}

func (l late) Deadline() (time.Time, bool) { return l.deadline, true }

// Expiry of the caller's context does not count as a plugin failure, even if the plugin notices the deadline first.
func TestCallerTimeoutIsNotPluginFailure(t *testing.T) {
	h := newHost(t, Config{Dir: programs(t, "hangs"), CallTimeout: time.Minute})
	p := open(t, h, "hangs")
	ctx, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	for _, ctx := range []context.Context{late{ctx, time.Now().Add(100 * time.Millisecond)}, ctx} {
		if _, err := p.Place(ctx, batch()); !errors.Is(err, context.DeadlineExceeded) || ctx.Err() == nil {
			t.Errorf("%v; the caller's context: %v", err, ctx.Err())
		}
	}
	if s := p.Status(); s.Failed != 0 || s.Err != nil {
		t.Errorf("status %+v", s)
	}
}

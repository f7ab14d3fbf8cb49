package host

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/plugins/host/hosttest"
	"github.com/ssmr/ssmr/plugins/placement"
)

// programs returns a directory that contains a test plugin for each named behavior.
func programs(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		hosttest.InstallPlugin(t, dir, name)
	}
	return dir
}

// buffer is a log destination that is safe to read while it is being written.
type buffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func newHost(t *testing.T, cfg Config) *Host {
	t.Helper()
	cfg.SocketDir = t.TempDir()
	if cfg.HealthInterval == 0 {
		cfg.HealthInterval = 50 * time.Millisecond
	}
	if cfg.HealthTimeout == 0 { // do not mistake a slow machine for an unhealthy plugin
		cfg.HealthTimeout = time.Minute
	}
	if cfg.StartTimeout == 0 {
		cfg.StartTimeout = time.Minute
	}
	h, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		h.Close()
		left, _ := os.ReadDir(cfg.SocketDir)
		if len(left) > 0 {
			t.Errorf("%d socket directories were left behind", len(left))
		}
	})
	return h
}

func open(t *testing.T, h *Host, how string) *Plugin {
	t.Helper()
	p, err := h.Open(context.Background(), Spec{Name: how, Program: "policy-" + how})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func batch() *placement.Batch {
	return &placement.Batch{
		Table:      &placement.Table{Name: "t", Key: []string{"id"}, Columns: []placement.Column{{Name: "id", Type: "integer"}}},
		Objects:    []placement.Object{{Values: []placement.Value{{Text: "1"}}, Home: 3}},
		Partitions: []placement.Partition{{ID: 1}, {ID: 2}, {ID: 3}},
	}
}

func TestPlace(t *testing.T) {
	h := newHost(t, Config{Dir: programs(t, "good"), CallTimeout: 30 * time.Second})
	p := open(t, h, "good")
	placed, err := p.Place(context.Background(), batch())
	if err != nil || len(placed) != 1 || placed[0].Partition != 3 || placed[0].Reason != "home" {
		t.Fatalf("placed %v, %v", placed, err)
	}
	accepted, err := p.Configure(context.Background(), nil, *batch().Table)
	if err != nil || len(accepted.ReplaceColumns) != 1 || accepted.ReplaceColumns[0] != "country" || accepted.ReadColumns != nil || accepted.Process != p.CurrentProcess() {
		t.Fatalf("accepted %+v, %v", accepted, err)
	}
	var wrong *placement.OptionError
	if _, err := p.Configure(context.Background(), placement.Options{"wrong": "x"}, *batch().Table); !errors.As(err, &wrong) || wrong.Value != "x" {
		t.Fatalf("an invalid option returned %v", err)
	}
	s := p.Status()
	if s.Name != "good" || s.Version != "1" || s.State != Ready || s.Calls != 3 || s.Failed != 0 || s.PID == 0 || !s.Deterministic || len(s.SHA256) != 64 {
		t.Fatalf("status %+v", s)
	}
}

// A call to a misbehaving plugin fails by its deadline. An unresponsive plugin is killed and restarted.
func TestMisbehaviour(t *testing.T) {
	t.Parallel()
	cases := map[string]string{
		"hangs": "did not respond within", "crashes": "", "panics": "", "short": "0 placements for 1 objects",
		"huge": "", "garbage": "", "refuses": "not today",
	}
	var names []string
	for name := range cases {
		names = append(names, name)
	}
	dir := programs(t, names...)
	for name, want := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			limit := 30 * time.Second
			if name == "hangs" {
				limit = 300 * time.Millisecond
			}
			h := newHost(t, Config{Dir: dir, CallTimeout: limit, Backoff: time.Millisecond})
			p := open(t, h, name)
			pid := p.Status().PID
			for range 4 {
				placed, err := p.Place(context.Background(), batch())
				if err == nil {
					t.Fatalf("got a response: %v", placed)
				}
				if named := map[string]error{"hangs": ErrTimeout, "refuses": ErrRejected}[name]; named != nil && !errors.Is(err, ErrUnavailable) && !errors.Is(err, named) {
					t.Errorf("error %v is not %q", err, named)
				}
				if want != "" && !errors.Is(err, ErrUnavailable) && !strings.Contains(err.Error(), want) {
					t.Fatalf("error %q, want %q", err, want)
				}
			}
			if s := p.Status(); s.Failed != 4 {
				t.Fatalf("%d of 4 calls counted as failed", s.Failed)
			}
			if name == "refuses" || name == "short" {
				if s := p.Status(); s.PID != pid || s.Restarts != 0 {
					t.Fatal("a responsive plugin was restarted")
				}
				return
			}
			poll.Until(t, "another process is ready", func() bool { s := p.Status(); return s.State == Ready && s.PID != 0 && s.PID != pid })
		})
	}
}

// The health check detects a process that was stopped by SIGSTOP and kills it, without any Place call.
func TestSuspendedPlugin(t *testing.T) {
	h := newHost(t, Config{Dir: programs(t, "good"), Backoff: time.Millisecond, HealthTimeout: 500 * time.Millisecond})
	p := open(t, h, "good")
	pid := p.Status().PID
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "another process is ready", func() bool { s := p.Status(); return s.State == Ready && s.PID != pid })
	poll.Until(t, "the stopped process is dead", func() bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) })
	if _, err := p.Place(context.Background(), batch()); err != nil && !strings.Contains(err.Error(), "within") {
		t.Fatal(err)
	}
}

// A plugin's output is logged with the policy name and is rate-limited. Printing never blocks the plugin.
func TestOutputIsRateLimited(t *testing.T) {
	t.Parallel()
	log := &buffer{}
	h := newHost(t, Config{Dir: programs(t, "prints", "floods", "raw"), CallTimeout: 20 * time.Second, MaxLogLinesPerSecond: 10,
		HealthInterval: time.Hour, Logger: slog.New(slog.NewTextHandler(log, nil))})
	for _, name := range []string{"prints", "floods", "raw"} {
		p := open(t, h, name)
		for range 2 {
			if _, err := p.Place(context.Background(), batch()); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, want := range []string{"to stdout", "line 0\" policy=floods", "lines were dropped", "raw line\" policy=raw"} {
		poll.Until(t, "the log contains "+want, func() bool { return strings.Contains(log.String(), want) })
	}
	if n := strings.Count(log.String(), "\n"); n > 2000 {
		t.Errorf("%d lines were logged", n)
	}
}

func TestStartFails(t *testing.T) {
	dir := programs(t, "ends", "silent", "babbles", "good")
	if err := os.WriteFile(filepath.Join(dir, "policy-text"), []byte("no program"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "policy-broken"), []byte("\x7fELF broken"), 0o755); err != nil {
		t.Fatal(err)
	}
	h := newHost(t, Config{Dir: dir, StartTimeout: 30 * time.Second})
	impatient := newHost(t, Config{Dir: dir, StartTimeout: time.Second})
	if _, err := impatient.Open(context.Background(), Spec{Name: "x", Program: "policy-silent"}); err == nil || !strings.Contains(err.Error(), "timeout") {
		t.Errorf("a silent plugin: error %v", err)
	}
	for program, want := range map[string]string{
		"policy-ends": "policy-ends", "policy-babbles": "policy-babbles", "policy-text": "is not an executable file",
		"policy-broken": "policy-broken", "policy-none": "does not exist in", "../policy-good": "is not the name of a file", "": "is not the name of a file",
	} {
		_, err := h.Open(context.Background(), Spec{Name: "x", Program: program})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", program, err, want)
		}
	}
	_, err := h.Open(context.Background(), Spec{Name: "x", Program: "policy-good", SHA256: strings.Repeat("0", 64)})
	if err == nil || !strings.Contains(err.Error(), "SHA-256") {
		t.Errorf("a wrong checksum gives %v", err)
	}
	if _, sum, err := h.CheckExecutable(Spec{Program: "policy-good"}); err != nil {
		t.Error(err)
	} else if _, err := h.Open(context.Background(), Spec{Name: "x", Program: "policy-good", SHA256: strings.ToUpper(sum)}); err != nil {
		t.Error(err)
	}
}

// swap replaces the running process of p with one started from spec.
func swap(ctx context.Context, p *Plugin, spec Spec) error {
	c, err := p.host.StartCandidate(ctx, spec)
	if err != nil {
		return err
	}
	return p.SwitchTo(c)
}

func TestSwap(t *testing.T) {
	t.Parallel()
	h := newHost(t, Config{Dir: programs(t, "good", "second", "ends"), CallTimeout: 30 * time.Second, StartTimeout: 30 * time.Second})
	p := open(t, h, "good")
	ctx := context.Background()
	var calls sync.WaitGroup
	stop := make(chan struct{})
	for range 4 {
		calls.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if _, err := p.Place(ctx, batch()); err != nil {
					t.Errorf("a call failed while the policy was swapped: %v", err)
				}
			}
		})
	}
	if err := swap(ctx, p, Spec{Name: "good", Program: "policy-ends"}); err == nil {
		t.Error("a plugin that exits was swapped in")
	}
	if s := p.Status(); s.Name != "good" || s.State != Ready {
		t.Errorf("after a failed swap: %+v", s)
	}
	if err := swap(ctx, p, Spec{Name: "good", Program: "policy-second"}); err != nil {
		t.Error(err)
	}
	close(stop)
	calls.Wait()
	if s := p.Status(); s.Version != "2" || s.Failed != 0 {
		t.Errorf("after a swap: %+v", s)
	}
}

// A plugin process exits when its host process dies.
func TestDiesWithHost(t *testing.T) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), "HOST_TEST_DIR="+programs(t, "good"), "TMPDIR="+t.TempDir())
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	var pid int
	if _, scanErr := fmt.Sscanf(line, "pid %d", &pid); err != nil || scanErr != nil {
		t.Fatalf("%q, %v", line, err)
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	poll.Until(t, "the plugin is dead", func() bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) || zombie(pid) })
}

// zombie reports whether a process has exited but has not been reaped.
func zombie(pid int) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return err == nil && strings.Contains(string(b), ") Z ")
}

func TestClose(t *testing.T) {
	h := newHost(t, Config{Dir: programs(t, "good")})
	p := open(t, h, "good")
	pid := p.Status().PID
	h.Close()
	h.Close()
	if _, err := p.Place(context.Background(), batch()); !errors.Is(err, ErrUnavailable) {
		t.Errorf("a call after Close gives %v", err)
	}
	if _, err := h.Open(context.Background(), Spec{Name: "good", Program: "policy-good"}); !errors.Is(err, ErrClosed) {
		t.Errorf("Open after Close gives %v", err)
	}
	poll.Until(t, "the process is dead", func() bool { return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) })
}

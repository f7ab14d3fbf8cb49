package host

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Config configures a Host. Zero values select the defaults.
type Config struct {
	// Dir is the directory that holds the plugin executables. Required.
	Dir string
	// SocketDir is the directory for the plugins' Unix sockets. The host owns it and deletes anything that a killed
	// server left there. Its path should be short. Default: a new temporary directory.
	SocketDir string
	// Env lists the names of the server's environment variables that plugins inherit.
	Env []string
	// CallTimeout is the deadline of a Place or Replace call. Default: 50 ms.
	CallTimeout time.Duration
	// StartTimeout limits how long a plugin may take to start and respond to its first call. Default: 10 s.
	StartTimeout time.Duration
	// HealthInterval is the time between health checks, and HealthTimeout is the deadline of each. Defaults: 1 s
	// and 500 ms.
	HealthInterval, HealthTimeout time.Duration
	// MaxFailures is the number of consecutive failed calls after which the plugin is restarted. Default: 3.
	MaxFailures int
	// Backoff and MaxBackoff are the minimum and maximum delay before a restart. The delay doubles with each
	// restart, and is reset once the plugin has run for MaxBackoff. Defaults: 100 ms and 30 s.
	Backoff, MaxBackoff time.Duration
	// MaxResponseBytes limits the size of a plugin's response. Default: 4 MiB.
	MaxResponseBytes int
	// MaxLogLinesPerSecond limits how much of one plugin's output is logged. Further lines are dropped and counted.
	// Default: 50.
	MaxLogLinesPerSecond int
	Logger               *slog.Logger // nil discards log output
}

func (c Config) withDefaults() (Config, error) {
	if c.Dir == "" {
		return c, errors.New("host: plugin directory is required")
	}
	c.CallTimeout = cmp.Or(c.CallTimeout, 50*time.Millisecond)
	c.StartTimeout = cmp.Or(c.StartTimeout, 10*time.Second)
	c.HealthInterval = cmp.Or(c.HealthInterval, time.Second)
	c.HealthTimeout = cmp.Or(c.HealthTimeout, 500*time.Millisecond)
	c.MaxFailures = cmp.Or(c.MaxFailures, 3)
	c.Backoff = cmp.Or(c.Backoff, 100*time.Millisecond)
	c.MaxBackoff = cmp.Or(c.MaxBackoff, 30*time.Second)
	c.MaxResponseBytes = cmp.Or(c.MaxResponseBytes, 4<<20)
	c.MaxLogLinesPerSecond = cmp.Or(c.MaxLogLinesPerSecond, 50)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c, nil
}

// Spec describes how to start the plugin of a placement policy.
type Spec struct {
	// Name is the policy's name, used in messages and logs.
	Name string
	// Program is the file name of the executable in Config.Dir.
	Program string
	// SHA256 is the required checksum of the executable, in hexadecimal. If it is empty, any file is accepted.
	SHA256 string
	// Options are the policy-wide options (see placement.Initializer).
	Options map[string]string
	// PlainText disables mutual TLS, for plugins in languages whose go-plugin handshake lacks it. The socket is
	// still in a directory that other users cannot access.
	PlainText bool
}

// Host starts and supervises plugins. It is safe for concurrent use.
type Host struct {
	cfg      Config
	starter  *spawnThread
	ctx      context.Context // cancelled by Close
	cancel   context.CancelFunc
	starting sync.WaitGroup // StartCandidate calls in flight
	started  atomic.Uint64  // number of processes started; the source of ProcessIDs

	mu        sync.Mutex // guards the fields below
	open      map[interface{ Close() }]struct{}
	socketDir string // empty until the directory has been created
	closed    bool
}

// ErrClosed is returned by a Host, Plugin or Candidate that has been closed.
var ErrClosed = errors.New("already closed")

// New returns a Host. The caller must close it.
func New(cfg Config) (*Host, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if cfg.SocketDir != "" {
		if err := os.RemoveAll(cfg.SocketDir); err != nil {
			return nil, fmt.Errorf("could not clear plugin socket directory: %w", err)
		}
	}
	h := &Host{cfg: cfg, starter: newSpawnThread(), open: make(map[interface{ Close() }]struct{})}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	return h, nil
}

// Open starts a plugin and activates it. It returns an error if the plugin cannot be used.
func (h *Host) Open(ctx context.Context, spec Spec) (*Plugin, error) {
	c, err := h.StartCandidate(ctx, spec)
	if err != nil {
		return nil, err
	}
	return h.Activate(c)
}

// ensureSocketDir returns the socket directory, creating it on first use. go-plugin creates a subdirectory in it
// for each process. The path of a Unix socket is limited to about 100 bytes.
func (h *Host) ensureSocketDir() (string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.socketDir != "" {
		return h.socketDir, nil
	}
	dir := h.cfg.SocketDir
	var err error
	if dir == "" {
		dir, err = os.MkdirTemp("", "ssmr-")
	} else {
		err = os.Mkdir(dir, 0o700)
	}
	if err != nil {
		return "", fmt.Errorf("could not create plugin socket directory: %w", err)
	}
	h.socketDir = dir
	return dir, nil
}

func (h *Host) forget(what interface{ Close() }) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.open, what)
}

// Close stops all plugins. It is idempotent.
func (h *Host) Close() error {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	h.cancel()
	h.starting.Wait()
	h.mu.Lock()
	all := slices.Collect(maps.Keys(h.open))
	h.mu.Unlock()
	var closing sync.WaitGroup
	for _, what := range all {
		closing.Go(what.Close)
	}
	closing.Wait()
	h.starter.close()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.socketDir == "" {
		return nil
	}
	return os.RemoveAll(h.socketDir)
}

// notFoundError reports that a plugin executable does not exist. It wraps fs.ErrNotExist.
type notFoundError struct{ program, dir string }

func (m *notFoundError) Error() string {
	return fmt.Sprintf("executable %q does not exist in %s", m.program, m.dir)
}

func (*notFoundError) Unwrap() error { return fs.ErrNotExist }

// CheckExecutable finds a plugin's executable and verifies its checksum. It returns the file's path and actual
// checksum.
func (h *Host) CheckExecutable(spec Spec) (path, sum string, err error) {
	if spec.Program == "" || spec.Program != filepath.Base(spec.Program) || strings.HasPrefix(spec.Program, ".") {
		return "", "", fmt.Errorf("%q is not the name of a file in %s", spec.Program, h.cfg.Dir)
	}
	path = filepath.Join(h.cfg.Dir, spec.Program)
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return "", "", &notFoundError{program: spec.Program, dir: h.cfg.Dir}
	}
	if err != nil {
		return "", "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", "", err
	}
	if !info.Mode().IsRegular() || info.Mode()&0o111 == 0 {
		return "", "", fmt.Errorf("%s is not an executable file", path)
	}
	hash := sha256.New()
	if _, err := io.Copy(hash, f); err != nil {
		return "", "", err
	}
	sum = hex.EncodeToString(hash.Sum(nil))
	if spec.SHA256 != "" && !strings.EqualFold(spec.SHA256, sum) {
		return "", "", fmt.Errorf("%s has SHA-256 checksum %s, expected %s", path, sum, strings.ToLower(spec.SHA256))
	}
	return path, sum, nil
}

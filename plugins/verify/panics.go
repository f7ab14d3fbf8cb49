package verify

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/ssmr/ssmr/plugins/host"
)

// panicLog records the first line of each panic that the plugin prints.
type panicLog struct {
	mu    sync.Mutex // guards the fields below
	last  string     // the latest panic, until a check takes it
	known map[string]bool
}

// any reports whether the plugin has panicked at all.
func (p *panicLog) any() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last != "" || len(p.known) > 0
}

// take returns and clears the latest panic line, which is empty if the plugin exited without a panic. known is true
// if the same line was seen before.
func (p *panicLog) take() (line string, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	line, p.last = p.last, ""
	known = p.known[line]
	if line != "" && !known {
		if p.known == nil {
			p.known = make(map[string]bool)
		}
		p.known[line] = true
	}
	return line, known
}

// panicHandler is a slog.Handler that looks for panics in the plugin's output.
type panicHandler struct {
	slog.Handler
	panics *panicLog
}

// Enabled accepts info level and above regardless of the wrapped handler, so that all plugin output is inspected.
func (h panicHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo || h.Handler.Enabled(ctx, level)
}

// Handle records the line if it starts a panic, and forwards it to the wrapped handler.
func (h panicHandler) Handle(ctx context.Context, r slog.Record) error {
	if line := strings.TrimSpace(r.Message); strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
		h.panics.mu.Lock()
		h.panics.last = line
		h.panics.mu.Unlock()
	}
	if !h.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h panicHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return panicHandler{h.Handler.WithAttrs(attrs), h.panics}
}

// WithGroup implements slog.Handler.
func (h panicHandler) WithGroup(name string) slog.Handler {
	return panicHandler{h.Handler.WithGroup(name), h.panics}
}

// errCrashed means that a request made the plugin exit.
var errCrashed = errors.New("plugin crashed")

// isOutage reports whether a check failed because the plugin's process ended.
func isOutage(err error) bool {
	return errors.Is(err, errCrashed) || errors.Is(err, host.ErrUnavailable)
}

// awaitRestart waits until a new process has replaced the one that exited. By then all output of the old process
// has been read.
func (t *verifier) awaitRestart(ended host.ProcessID) {
	for began := time.Now(); time.Since(began) < processTimeout; time.Sleep(5 * time.Millisecond) {
		if now := t.plugin.CurrentProcess(); now != 0 && now != ended {
			return
		}
	}
}

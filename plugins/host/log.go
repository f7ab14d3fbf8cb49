package host

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// goPluginLoggerName is the logger name of go-plugin's own messages. Lines that a plugin prints arrive under a
// longer logger name, which has this one as a prefix.
const goPluginLoggerName = "plugin"

// newPluginLog returns a logger for go-plugin that forwards the plugin's standard error, and go-plugin's own
// messages, to sink.
func newPluginLog(sink *logSink) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: goPluginLoggerName, Output: io.Discard, Level: hclog.Debug})
	l.RegisterSink(sink)
	return l
}

// logSink writes a plugin's output to the server log, at most limit lines per second.
type logSink struct {
	log   *slog.Logger
	limit int

	mu          sync.Mutex // guards the fields below
	windowStart time.Time
	lines       int
	dropped     int
}

// maxLogLine is the maximum length of a logged line, in bytes.
const maxLogLine = 2 << 10

// Accept implements hclog.SinkAdapter. It logs go-plugin's own messages at debug level.
func (s *logSink) Accept(name string, level hclog.Level, msg string, args ...any) {
	if name == goPluginLoggerName || strings.HasPrefix(name, goPluginLoggerName+".stdio") {
		level = hclog.Debug
	} else if level == hclog.Debug && len(args) == 0 && !strings.HasPrefix(msg, "[") {
		level = hclog.Info // plain text without a log level
	}
	s.put(slogLevel(level), msg, args...)
}

// line logs a line of plain text at info level.
func (s *logSink) line(text string) { s.put(slog.LevelInfo, text) }

func (s *logSink) put(level slog.Level, msg string, args ...any) {
	ctx := context.Background()
	if !s.log.Enabled(ctx, level) {
		return
	}
	if !s.admit(time.Now()) {
		return
	}
	attrs := make([]any, 0, len(args))
	for i := 0; i+1 < len(args); i += 2 {
		if key := fmt.Sprint(args[i]); key != "timestamp" {
			attrs = append(attrs, key, TruncateText(fmt.Sprint(args[i+1]), maxLogLine))
		}
	}
	s.log.Log(ctx, level, TruncateText(msg, maxLogLine), attrs...)
}

// admit counts a line and reports whether the rate limit allows logging it.
func (s *logSink) admit(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.windowStart) >= time.Second {
		s.windowStart, s.lines = now, 0
	}
	s.lines++
	if s.lines <= s.limit {
		return true
	}
	if s.dropped++; s.dropped == 1 {
		time.AfterFunc(time.Second, s.logDropped)
	}
	return false
}

// logDropped logs the number of lines that the rate limit dropped.
func (s *logSink) logDropped() {
	s.mu.Lock()
	dropped := s.dropped
	s.dropped = 0
	s.mu.Unlock()
	s.log.Warn("plugin exceeded its log rate limit; lines were dropped", "lines", dropped)
}

func slogLevel(l hclog.Level) slog.Level {
	switch {
	case l >= hclog.Error:
		return slog.LevelError
	case l == hclog.Warn:
		return slog.LevelWarn
	case l == hclog.Info:
		return slog.LevelInfo
	}
	return slog.LevelDebug
}

// Package loglimit rate-limits log messages, so that a client that can trigger a message repeatedly cannot flood
// the log. Suppressed records are counted and summarized.
package loglimit

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Handler is a slog.Handler that passes on only the first few records of each message in an interval. At the end of
// the interval it logs how many it suppressed. Records below a configured level are never suppressed.
type Handler struct {
	next   slog.Handler
	limits *rateLimiter // shared with the handlers derived by WithAttrs and WithGroup
}

// maxMessages limits the number of distinct messages that are tracked. Additional messages share one counter per
// level.
const maxMessages = 1000

type rateLimiter struct {
	minLevel   slog.Level
	maxRecords int
	interval   time.Duration
	root       slog.Handler // logs the summaries, without any record's attributes

	mu   sync.Mutex // guards seen
	seen map[message]int
}

type message struct {
	level slog.Level
	text  string
}

// New returns a Handler that writes to next. For each distinct message, it passes on at most limit records in each
// interval of the given duration. Records below the given level are not limited.
func New(next slog.Handler, from slog.Level, limit int, every time.Duration) *Handler {
	return &Handler{next, &rateLimiter{minLevel: from, maxRecords: limit, interval: every, root: next, seen: make(map[message]int)}}
}

// Unlimited returns the underlying handler if h was created by New, and h itself otherwise.
func Unlimited(h slog.Handler) slog.Handler {
	if limited, ok := h.(*Handler); ok {
		return limited.next
	}
	return h
}

// Enabled implements slog.Handler.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// Handle implements slog.Handler.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= h.limits.minLevel && !h.limits.admit(message{r.Level, r.Message}) {
		return nil
	}
	return h.next.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &Handler{h.next.WithAttrs(attrs), h.limits}
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	return &Handler{h.next.WithGroup(name), h.limits}
}

// admit counts a record and reports whether it is within the limit. The first record of a message starts that
// message's interval.
func (l *rateLimiter) admit(m message) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.seen[m]; !known && len(l.seen) >= maxMessages {
		m.text = "messages of many kinds"
	}
	if l.seen[m]++; l.seen[m] == 1 {
		time.AfterFunc(l.interval, func() { l.finish(m) })
	}
	return l.seen[m] <= l.maxRecords
}

// finish ends a message's interval and logs the number of suppressed records, if there are any.
func (l *rateLimiter) finish(m message) {
	l.mu.Lock()
	more := l.seen[m] - l.maxRecords
	delete(l.seen, m)
	l.mu.Unlock()
	if more <= 0 {
		return
	}
	r := slog.NewRecord(time.Now(), m.level, m.text, 0)
	r.AddAttrs(slog.Int("more", more), slog.Duration("within", l.interval))
	_ = l.root.Handle(context.Background(), r)
}

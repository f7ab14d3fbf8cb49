package host

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

// Limits, in bytes, on strings that come from a plugin. They are needed because the strings are shown to users and
// stored with objects.
const (
	maxName = 64
	// MaxReasonBytes limits a placement reason. The oracle applies the same limit when it stores one.
	MaxReasonBytes = 200
	maxText        = 500
)

// TruncateText shortens s to at most the given number of bytes, ending it with "..." if it was longer. It also
// replaces NUL bytes and invalid UTF-8 with "?".
func TruncateText(s string, maxBytes int) string {
	s = strings.ReplaceAll(strings.ToValidUTF8(s, "?"), "\x00", "?")
	if len(s) <= maxBytes {
		return s
	}
	const dots = "..."
	n := maxBytes - len(dots)
	for !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n] + dots
}

// maxOutputBytesPerSecond limits how fast the host reads a plugin's output. A plugin that writes faster blocks.
const maxOutputBytesPerSecond = 256 << 10

// outputThrottle limits the rate at which a plugin's output is read, so that a flood of output costs the server
// little.
type outputThrottle struct {
	mu    sync.Mutex // guards the fields below
	since time.Time
	bytes int
}

// take records that n bytes were read. If that exceeds the limit, it sleeps for the rest of the current second.
func (p *outputThrottle) take(n int) {
	p.mu.Lock()
	now := time.Now()
	if now.Sub(p.since) >= time.Second {
		p.since, p.bytes = now, 0
	}
	p.bytes += n
	wait := time.Duration(0)
	if p.bytes > maxOutputBytesPerSecond {
		wait = time.Second - now.Sub(p.since)
	}
	p.mu.Unlock()
	time.Sleep(wait)
}

// handshakeReader reads the first line of a plugin's standard output, which holds the handshake. It discards the
// rest, because the SDK forwards printed output over a separate channel.
type handshakeReader struct {
	f    *os.File
	done bool
}

// Read returns the first line. After that it discards input until EOF.
func (r *handshakeReader) Read(b []byte) (int, error) {
	if r.done {
		_, _ = io.Copy(io.Discard, r.f)
		return 0, io.EOF
	}
	n, err := r.f.Read(b)
	if i := bytes.IndexByte(b[:n], '\n'); i >= 0 {
		r.done = true
		return i + 1, nil
	}
	return n, closedAsEOF(err)
}

// Close closes the pipe and unblocks Read.
func (r *handshakeReader) Close() error { return r.f.Close() }

// throttledReader reads a plugin's standard error at a limited rate.
type throttledReader struct {
	f        *os.File
	throttle *outputThrottle
}

// Read reads from the pipe and sleeps if the rate limit is exceeded.
func (r *throttledReader) Read(b []byte) (int, error) {
	n, err := r.f.Read(b)
	r.throttle.take(n)
	return n, closedAsEOF(err)
}

// Close closes the pipe and unblocks Read.
func (r *throttledReader) Close() error { return r.f.Close() }

// closedAsEOF converts os.ErrClosed to io.EOF.
func closedAsEOF(err error) error {
	if errors.Is(err, os.ErrClosed) {
		return io.EOF
	}
	return err
}

// lineWriter splits the output that the SDK forwards from a plugin into lines.
type lineWriter struct {
	throttle *outputThrottle
	line     func(string)
	rest     []byte // the incomplete last line
}

// Write buffers b and calls w.line for each complete line.
func (w *lineWriter) Write(b []byte) (int, error) {
	w.throttle.take(len(b))
	w.rest = append(w.rest, b...)
	for {
		line, rest, found := bytes.Cut(w.rest, []byte("\n"))
		if !found && len(line) < maxLogLine {
			return len(b), nil
		}
		w.line(string(line))
		w.rest = append(w.rest[:0], rest...)
	}
}

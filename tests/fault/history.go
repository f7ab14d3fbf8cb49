package main

import (
	"bufio"
	"encoding/json"
	"os"
	"sync"
	"time"
)

// history writes the events of a run to a file, one JSON object per line. Times are nanoseconds since the start of
// the run, on the monotonic clock.
type history struct {
	start time.Time
	file  string

	mu  sync.Mutex // guards the fields below
	f   *os.File
	w   *bufio.Writer
	err error
}

// historyEntry is one line of the history file. It records a client operation or an injected failure.
type historyEntry struct {
	Who     string   `json:"who"`              // name of the workload or background task
	Client  int      `json:"client,omitempty"` // ID of the workload's client
	Node    string   `json:"node,omitempty"`
	From    int64    `json:"from"`
	To      int64    `json:"to"`
	Do      string   `json:"do"`
	Outcome string   `json:"outcome,omitempty"`
	Got     string   `json:"got,omitempty"` // the result or the error
	Steps   []string `json:"steps,omitempty"`
}

func newHistory(file string) (*history, error) {
	f, err := os.Create(file)
	if err != nil {
		return nil, err
	}
	return &history{start: time.Now(), file: file, f: f, w: bufio.NewWriterSize(f, 1<<16)}, nil
}

// now returns the nanoseconds since the start of the run.
func (h *history) now() int64 { return int64(time.Since(h.start)) }

// write appends an entry. Any error is returned later by close.
func (h *history) write(l historyEntry) {
	text, err := json.Marshal(l)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err == nil {
		_, err = h.w.Write(append(text, '\n'))
	}
	if h.err == nil {
		h.err = err
	}
}

// close flushes and closes the file. It returns the first error that occurred while writing.
func (h *history) close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.w.Flush(); h.err == nil {
		h.err = err
	}
	if err := h.f.Close(); h.err == nil {
		h.err = err
	}
	return h.err
}

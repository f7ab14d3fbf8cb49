package trace

import (
	"cmp"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// Config configures a Recorder. Zero values select the defaults.
type Config struct {
	// File is the path of the trace file, which is appended to. Required.
	File string
	// Size limits the disk usage, in bytes. When the file reaches half of Size, it is renamed to <File>.1,
	// replacing any older one, and a new file is started. Default: 100 MB.
	Size int64
	Node object.NodeID
	// Region is the region of the node, if it has one.
	Region string
	// Catalog returns the current catalog snapshot, which supplies the partitions. Required.
	Catalog func() *catalog.Snapshot
	// Queue limits the number of commands that wait to be written, and QueueBytes limits their total size.
	// Defaults: 4096 and 32 MiB.
	Queue      int
	QueueBytes int64
	// LineBytes is the approximate maximum length of a line. Default: 1 MiB.
	LineBytes int
	Clock     func() time.Time // nil means time.Now
	Logger    *slog.Logger     // nil discards log output
}

func (c Config) withDefaults() (Config, error) {
	switch {
	case c.File == "":
		return c, errors.New("trace: Config.File is required")
	case c.Catalog == nil:
		return c, errors.New("trace: Config.Catalog is required")
	}
	c.Size = cmp.Or(c.Size, 100_000_000)
	c.Queue = cmp.Or(c.Queue, 4096)
	c.QueueBytes = cmp.Or(c.QueueBytes, 32<<20)
	c.LineBytes = cmp.Or(c.LineBytes, 1<<20)
	if c.Clock == nil {
		c.Clock = time.Now
	}
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c, nil
}

// Recorder writes a trace. Record is safe for concurrent use.
type Recorder struct {
	cfg         Config
	queue       chan queuedCommand
	queuedBytes atomic.Int64 // total size of the queued lines
	dropped     atomic.Int64 // number of commands that were not recorded

	mu     sync.RWMutex // read-locked while sending to queue, so that Close cannot close it then
	closed bool
	done   chan struct{} // closed when writeLoop has exited
	err    error         // result of writeLoop; valid after done is closed
}

// queuedCommand is an encoded line that waits to be written, with the tables that it refers to.
type queuedCommand struct {
	tables []*catalog.Table
	line   []byte
}

// NewRecorder opens the trace file and starts a recording.
func NewRecorder(cfg Config) (*Recorder, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	w := &fileWriter{cfg: cfg}
	if err := w.open(); err != nil {
		return nil, err
	}
	r := &Recorder{cfg: cfg, queue: make(chan queuedCommand, cfg.Queue), done: make(chan struct{})}
	go r.writeLoop(w)
	return r, nil
}

// Record records a command with n accesses. It obtains access i by calling touch(i), and does not call that function
// after it has returned. Record never blocks: if the writer cannot keep up, the command is dropped and counted in
// Dropped.
func (r *Recorder) Record(n int, touch func(i int) Access) {
	if n == 0 {
		return
	}
	c, err := r.encode(n, touch)
	if err != nil {
		r.cfg.Logger.Error("could not trace command", "error", err)
		r.dropped.Add(1)
		return
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.closed {
		return
	}
	size := int64(len(c.line))
	if r.queuedBytes.Add(size) <= r.cfg.QueueBytes {
		select {
		case r.queue <- c:
			return
		default:
		}
	}
	r.queuedBytes.Add(-size)
	r.dropped.Add(1)
}

func (r *Recorder) encode(n int, touch func(i int) Access) (queuedCommand, error) {
	var c queuedCommand
	l := Line{At: r.cfg.Clock().UTC()}
	size := 0
	for i := range n {
		t := touch(i)
		touched, err := recordOf(&t)
		if err != nil {
			return c, err
		}
		if size += touched.size(); size > r.cfg.LineBytes && len(l.Touches) > 0 {
			l.More = n - i
			break
		}
		l.Touches = append(l.Touches, touched)
		if len(c.tables) == 0 || c.tables[len(c.tables)-1] != t.Table {
			c.tables = append(c.tables, t.Table)
		}
	}
	var err error
	c.line, err = json.Marshal(l)
	return c, err
}

// size estimates the record's length as JSON.
func (t *AccessRecord) size() int {
	size := 60 + len(t.Index)
	for name, v := range t.Known {
		size += len(name) + len(v) + 6
	}
	for _, k := range t.Key {
		size += len(k) + 3
	}
	for _, v := range t.Values {
		if size += 5; v != nil {
			size += len(*v)
		}
	}
	for name, v := range t.Set {
		if size += len(name) + 8; v != nil {
			size += len(*v)
		}
	}
	return size
}

// Dropped returns the number of commands that were not recorded.
func (r *Recorder) Dropped() int64 { return r.dropped.Load() }

// Close writes the queued commands and closes the file. It returns an error if any write failed. Further calls
// return the same result.
func (r *Recorder) Close() error {
	r.mu.Lock()
	if !r.closed {
		r.closed = true
		close(r.queue)
	}
	r.mu.Unlock()
	<-r.done
	return r.err
}

// writeLoop runs in the goroutine that owns the file. It writes queued commands until the queue is closed.
func (r *Recorder) writeLoop(w *fileWriter) {
	defer close(r.done)
	var reported int64 // dropped commands already reported in the trace
	for c := range r.queue {
		r.queuedBytes.Add(-int64(len(c.line)))
		if r.err != nil {
			r.dropped.Add(1)
			continue
		}
		r.err = w.writeCommand(c)
		if dropped := r.dropped.Load(); r.err == nil && dropped > reported && len(r.queue) == 0 {
			r.err = w.writeLine(Line{Dropped: dropped - reported})
			reported = dropped
		}
		if r.err == nil && len(r.queue) == 0 {
			r.err = w.out.Flush()
		}
		if r.err != nil {
			r.cfg.Logger.Error("could not write trace; recording stopped", "file", r.cfg.File, "error", r.err)
		}
	}
	if dropped := r.dropped.Load(); r.err == nil && dropped > reported {
		r.err = w.writeLine(Line{Dropped: dropped - reported})
	}
	r.err = errors.Join(r.err, w.close())
}

// rotatedName returns the name that a trace file gets when it is rotated.
func rotatedName(file string) string { return file + ".1" }

// openFile opens a file for appending and returns its current size.
func openFile(name string) (*os.File, int64, error) {
	f, err := os.OpenFile(name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, info.Size(), nil
}

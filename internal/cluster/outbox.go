package cluster

import (
	"context"
	"net"
	"sync"
	"syscall"

	"github.com/ssmr/ssmr/internal/socket"
)

const (
	// maxPendingBytes limits the data queued for one connection. A sender blocks while the queue is full.
	outboxBytes = 16 << 20
	// maxInlineWrites limits how many writes a sender performs, including for other senders' frames, before it
	// hands over to the background goroutine.
	triesPerSend = 2
)

// frameWriter writes frames to a connection. If no write is in progress, the sender writes inline, as far as the
// socket accepts the data without blocking. Frames that other senders queue in that time are batched into the next
// write. Any write that would block is handed over to the run goroutine.
type outbox struct {
	conn net.Conn
	raw  syscall.RawConn // if nil, the run goroutine does all writes

	mu      sync.Mutex // guards the fields below
	pending []byte
	spare   []byte
	space   chan struct{} // closed when pending is emptied; nil if no sender waits
	writing bool          // a goroutine is writing, and will also write pending
	closed  bool

	// The fields below belong to the goroutine that set writing. It passes them to run by sending on wake.
	rest  []byte // remainder of a partial write, which precedes pending
	tried []byte // argument of try
	n     int    // result of try
	err   error  // result of try
	try   func(fd uintptr) bool

	wake chan struct{}
}

// newFrameWriter returns a frameWriter. The caller must start its run method in a goroutine.
func newOutbox(conn net.Conn) *outbox {
	o := &outbox{conn: conn, wake: make(chan struct{}, 1)}
	if c, ok := conn.(syscall.Conn); ok {
		o.raw, _ = c.SyscallConn()
	}
	o.try = func(fd uintptr) bool {
		for o.n < len(o.tried) {
			n, err := socket.Write(fd, o.tried[o.n:])
			if err != nil {
				if err != syscall.EAGAIN {
					o.err = err
				}
				return true
			}
			o.n += n
		}
		return true
	}
	return o
}

// send writes or queues one frame. It returns false, without queuing the frame, if the connection is closed or if
// ctx ends while the queue is full.
func (o *outbox) send(ctx context.Context, kind byte, id uint64, parts ...[]byte) bool {
	for {
		o.mu.Lock()
		if o.closed {
			o.mu.Unlock()
			return false
		}
		if len(o.pending) < outboxBytes {
			o.pending = appendFrame(o.pending, kind, id, parts...)
			o.push()
			return true
		}
		if o.space == nil {
			o.space = make(chan struct{})
		}
		space := o.space
		o.mu.Unlock()
		select {
		case <-space:
		case <-ctx.Done():
			return false
		}
	}
}

// sendControl sends a frame without a body. It ignores the queue limit, because there is at most one such frame per
// call.
func (o *outbox) sendSmall(kind byte, id uint64) {
	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		return
	}
	o.pending = appendFrame(o.pending, kind, id)
	o.push()
}

// flushAndUnlock ensures that the pending frames get written. The caller holds mu, which flushAndUnlock releases.
func (o *outbox) push() {
	if o.writing {
		o.mu.Unlock()
		return
	}
	o.writing = true
	for range triesPerSend {
		if o.raw == nil {
			break
		}
		o.tried, o.n, o.err = o.take(), 0, nil
		o.mu.Unlock()
		err := o.raw.Write(o.try)
		if err == nil {
			err = o.err
		}
		if err != nil {
			o.close()
			return
		}
		o.mu.Lock()
		if o.n < len(o.tried) {
			o.rest = o.tried[o.n:]
			break
		}
		o.recycle(o.tried)
		if len(o.pending) == 0 {
			o.writing = false
			o.mu.Unlock()
			return
		}
	}
	o.mu.Unlock()
	o.signal()
}

// take removes and returns the pending bytes. The caller holds mu.
func (o *outbox) take() []byte {
	b := o.pending
	o.pending, o.spare = o.spare[:0], nil
	if o.space != nil {
		close(o.space)
		o.space = nil
	}
	return b
}

// recycle keeps a written buffer for reuse. The caller holds mu.
func (o *outbox) recycle(b []byte) {
	if cap(b) <= 1<<20 {
		o.spare = b[:0]
	}
}

func (o *outbox) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// run performs the writes that senders hand over, until the frameWriter is closed.
func (o *outbox) run() {
	for range o.wake {
		for {
			o.mu.Lock()
			if o.closed {
				o.mu.Unlock()
				return
			}
			b := o.rest
			if o.rest = nil; b == nil {
				b = o.take()
			}
			if len(b) == 0 {
				o.recycle(b)
				o.writing = false
				o.mu.Unlock()
				break
			}
			o.mu.Unlock()
			if _, err := o.conn.Write(b); err != nil {
				o.close()
				return
			}
			o.mu.Lock()
			o.recycle(b)
			o.mu.Unlock()
		}
	}
}

// close closes the connection and discards any unwritten frames.
func (o *outbox) close() {
	o.mu.Lock()
	if !o.closed {
		o.closed = true
		if o.space != nil {
			close(o.space)
			o.space = nil
		}
	}
	o.mu.Unlock()
	_ = o.conn.Close()
	o.signal()
}

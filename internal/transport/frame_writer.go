package transport

import (
	"context"
	"net"
	"sync"
	"syscall"

	"github.com/ssmr/ssmr/internal/hlc"
)

const (
	// maxPendingBytes limits the data queued for one connection. A sender blocks while the queue is full.
	maxPendingBytes = 16 << 20
	// maxInlineWrites limits how many socket writes a sender performs before it hands over to the background
	// goroutine. Writes of frames that other senders have queued also count.
	maxInlineWrites = 2
)

// frameWriter writes frames to a connection. If no write is in progress, the sender writes inline, as far as the
// socket accepts the data without blocking. Frames that other senders queue in that time are batched into the next
// write. Any write that would block is handed over to the run goroutine.
type frameWriter struct {
	conn  net.Conn
	raw   syscall.RawConn // if nil, the run goroutine does all writes
	clock *hlc.Clock

	mu         sync.Mutex // guards the fields below
	pending    []byte
	spare      []byte
	spaceFreed chan struct{} // closed when pending is emptied; nil if no sender waits
	writing    bool          // a goroutine is writing, and will also write pending
	closed     bool
	sentClock  hlc.Timestamp // of the last frameClock

	// The fields below belong to the goroutine that set the writing flag. That goroutine hands them over to
	// frameWriter.run by sending on the wake channel.
	unwritten []byte // remainder of a partial write, which precedes pending
	tryBuf    []byte // argument of try
	n         int    // result of try
	err       error  // result of try
	try       func(fd uintptr) bool

	wake chan struct{}
}

// newFrameWriter returns a frameWriter. The caller must start its run method in a goroutine.
func newFrameWriter(conn net.Conn, clock *hlc.Clock) *frameWriter {
	o := &frameWriter{conn: conn, clock: clock, wake: make(chan struct{}, 1)}
	if c, ok := conn.(syscall.Conn); ok {
		o.raw, _ = c.SyscallConn()
	}
	o.try = func(fd uintptr) bool {
		for o.n < len(o.tryBuf) {
			n, err := syscall.Write(int(fd), o.tryBuf[o.n:])
			if err == syscall.EINTR {
				continue
			}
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
func (o *frameWriter) send(ctx context.Context, kind byte, id uint64, parts ...[]byte) bool {
	for {
		o.mu.Lock()
		if o.closed {
			o.mu.Unlock()
			return false
		}
		if len(o.pending) < maxPendingBytes {
			o.queueClock()
			o.pending = appendFrame(o.pending, kind, id, parts...)
			o.flushAndUnlock()
			return true
		}
		if o.spaceFreed == nil {
			o.spaceFreed = make(chan struct{})
		}
		space := o.spaceFreed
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
func (o *frameWriter) sendControl(kind byte, id uint64) {
	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		return
	}
	o.pending = appendFrame(o.pending, kind, id)
	o.flushAndUnlock()
}

// flushAndUnlock ensures that the pending frames get written. The caller holds mu, which flushAndUnlock releases.
func (o *frameWriter) flushAndUnlock() {
	if o.writing {
		o.mu.Unlock()
		return
	}
	o.writing = true
	for range maxInlineWrites {
		if o.raw == nil {
			break
		}
		o.tryBuf, o.n, o.err = o.take(), 0, nil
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
		if o.n < len(o.tryBuf) {
			o.unwritten = o.tryBuf[o.n:]
			break
		}
		o.recycle(o.tryBuf)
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
func (o *frameWriter) take() []byte {
	b := o.pending
	o.pending, o.spare = o.spare[:0], nil
	if o.spaceFreed != nil {
		close(o.spaceFreed)
		o.spaceFreed = nil
	}
	return b
}

// recycle keeps a written buffer for reuse. The caller holds mu.
func (o *frameWriter) recycle(b []byte) {
	if cap(b) <= 1<<20 {
		o.spare = b[:0]
	}
}

func (o *frameWriter) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// run performs the writes that senders hand over, until the frameWriter is closed.
func (o *frameWriter) run() {
	for range o.wake {
		for {
			o.mu.Lock()
			if o.closed {
				o.mu.Unlock()
				return
			}
			b := o.unwritten
			if o.unwritten = nil; b == nil {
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
func (o *frameWriter) close() {
	o.mu.Lock()
	if !o.closed {
		o.closed = true
		if o.spaceFreed != nil {
			close(o.spaceFreed)
			o.spaceFreed = nil
		}
	}
	o.mu.Unlock()
	_ = o.conn.Close()
	o.signal()
}

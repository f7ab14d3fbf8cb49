package socket

import (
	"net"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
)

// pollTime is how long a connection is polled. A client on the same machine that has its next statement ready sends it within
// that time, and one behind a network does not.
const pollTime = 100 * time.Microsecond

// Poller is busy polling for a set of connections. Where one of them alone is in use, and has just been answered
// at once, its reader does not go to sleep for a moment: to wake a thread, and the processor under it, takes as long as
// a short statement does. Where several are in use, or answers take longer, nobody polls. The zero value is ready.
type Poller struct {
	last atomic.Pointer[conn] // that something was read from
}

// Quick is the function Quick, for a connection of the set.
func (p *Poller) Quick(c net.Conn) net.Conn {
	c = Quick(c)
	if q, ok := c.(*conn); ok && runtime.NumCPU() > 1 {
		q.poller = p
	}
	return c
}

// poll is called when there was nothing to read. It reports whether something, or an error, has come meanwhile.
func (c *conn) poll(fd uintptr) bool {
	if c.poller == nil || !c.since.IsZero() || c.poller.last.Load() != c {
		return false
	}
	c.since = time.Now()
	for c.prompt && c.poller.last.Load() == c && time.Since(c.since) < pollTime {
		yield() // the client may be waiting for this processor
		if c.in.n, c.in.err = Read(fd, c.in.p); c.in.err != syscall.EAGAIN {
			return true
		}
	}
	return false
}

// heard notes that a read has ended.
func (c *conn) heard() {
	if c.poller == nil {
		return
	}
	alone := c.poller.last.Load() == c
	if !alone {
		c.poller.last.Store(c)
	}
	c.prompt = alone && (c.since.IsZero() || time.Since(c.since) < pollTime)
	c.since = time.Time{}
}

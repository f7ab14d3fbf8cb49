package socket

import (
	"net"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
)

// busyPollDuration is how long a connection is busy-polled. A local client that has its next statement ready sends
// it within this time, but a remote client does not.
const busyPollDuration = 100 * time.Microsecond

// Poller provides busy polling for a set of connections. If only one connection is active and its last read
// completed quickly, its reader spins briefly instead of sleeping. Waking a thread and its CPU takes as long as
// executing a short statement. There is no polling if several connections are active or reads take longer. The zero
// value is ready to use.
type Poller struct {
	last atomic.Pointer[fastConn] // the connection that was read most recently
}

// Wrap is like the function Wrap, and also adds the connection to the Poller's set.
func (p *Poller) Wrap(c net.Conn) net.Conn {
	c = Wrap(c)
	if q, ok := c.(*fastConn); ok && runtime.NumCPU() > 1 {
		q.poller = p
	}
	return c
}

// busyPoll spins after a read has found no data. It reports whether data or an error arrived.
func (c *fastConn) busyPoll(fd uintptr) bool {
	if c.poller == nil || !c.waitStart.IsZero() || c.poller.last.Load() != c {
		return false
	}
	c.waitStart = time.Now()
	for c.shouldPoll && c.poller.last.Load() == c && time.Since(c.waitStart) < busyPollDuration {
		yield() // the client may be waiting for this CPU
		if c.in.n, c.in.err = Read(fd, c.in.p); c.in.err != syscall.EAGAIN {
			return true
		}
	}
	return false
}

// recordRead records that a read has completed, and decides whether the next read may busy-poll.
func (c *fastConn) recordRead() {
	if c.poller == nil {
		return
	}
	alone := c.poller.last.Load() == c
	if !alone {
		c.poller.last.Store(c)
	}
	c.shouldPoll = alone && (c.waitStart.IsZero() || time.Since(c.waitStart) < busyPollDuration)
	c.waitStart = time.Time{}
}

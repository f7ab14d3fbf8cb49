package pgwire

import (
	"errors"
	"os"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/notify"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
)

// interrupts are what others want of a connection. conn.mu guards them.
type interrupts struct {
	terminated  *pgerror.Error // why the connection is to end
	waits       bool           // for the client's next message
	interrupted bool           // something is wanted
}

// terminate ends the connection: what it executes is cancelled, and the client is told the reason.
func (c *conn) terminate(reason *pgerror.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.terminated != nil {
		return
	}
	c.terminated = reason
	c.cancel(reason)
	_ = c.net.SetWriteDeadline(time.Now().Add(time.Second)) // the client may not read
	c.interrupt()
}

// interrupt has the connection look what is wanted, before it waits for its client or at once. mu is held.
func (c *conn) interrupt() {
	c.interrupted = true
	if c.waits {
		c.wake()
	}
}

// terminationReason returns why the connection is to end; nil: it is not.
func (c *conn) terminationReason() *pgerror.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.terminated
}

// report tells the client of an error. Where the connection is to end it hears why.
func (c *conn) report(err error) {
	if reason := c.terminationReason(); reason != nil {
		c.broken = reason
		return
	}
	c.w.sendError("ERROR", c.clientError(err))
}

// wakeIdle has the client told of notifications. One that is not idle hears them when it is.
func (c *conn) wakeIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.interrupt()
}

// notify tells the client of notifications, if it is in no transaction.
func (c *conn) notify() {
	l, ok := c.session.(session.Listener)
	if !ok || c.session.Status() != session.Idle {
		return
	}
	if c.tell == nil {
		c.tell = func(n notify.Notification) {
			c.w.send(&pgproto3.NotificationResponse{PID: n.PID, Channel: n.Channel, Payload: n.Payload})
			_ = c.w.flushFull()
		}
	}
	l.Notifications(c.tell)
}

// await waits until the client sends something. It fails with over where that takes longer than limit; 0: no
// limit. A client that is idle is told of notifications.
func (c *conn) await(idle bool, limit time.Duration, over *pgerror.Error) error {
	for {
		if limit > 0 { // before others may set it to now
			c.expect(limit)
		}
		reason, wanted := c.listen()
		if reason != nil {
			return reason
		}
		if wanted && idle {
			c.notify()
		}
		_, err := c.r.r.Peek(1)
		woken := c.stopListening()
		if limit > 0 || woken {
			c.expect(0)
		}
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, os.ErrDeadlineExceeded) || c.srv.isDraining():
			return err
		case !woken:
			return over
		}
	}
}

// listen begins to wait for the client's next message. wanted says that somebody has interrupted before.
func (c *conn) listen() (reason *pgerror.Error, wanted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wanted = c.interrupted
	c.interrupted, c.waits = false, true
	return c.terminated, wanted
}

// stopListening reports whether somebody has interrupted since listen, and so ended the wait.
func (c *conn) stopListening() (woken bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waits = false
	return c.interrupted
}

// Cancel cancels what the session with a process id executes. It reports whether there is one.
func (s *Server) Cancel(pid uint32) bool {
	c := s.connection(pid)
	if c != nil {
		c.cancelRunning(errCancelRequest)
	}
	return c != nil
}

// Terminate ends the session with a process id; its client is told the reason, or of an administrator's command.
// It reports whether there is one.
func (s *Server) Terminate(pid uint32, reason *pgerror.Error) bool {
	c := s.connection(pid)
	if c != nil {
		if reason == nil {
			reason = errShutdown
		}
		c.terminate(reason)
	}
	return c != nil
}

func (s *Server) connection(pid uint32) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.conns[pid]
}

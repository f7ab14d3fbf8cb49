package pgwire

import (
	"errors"
	"os"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

// interruptState holds the requests that other goroutines make of a connection. It is guarded by conn.mu.
type interruptState struct {
	terminated  *pgerror.Error // the reason for terminating the connection; nil if not terminated
	waiting     bool           // the connection is blocked waiting for client input
	interrupted bool           // a termination, drain or notification is pending
}

// terminate cancels the running statement and makes the connection close, sending reason to the client.
func (c *conn) terminate(reason *pgerror.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.terminated != nil {
		return
	}
	c.terminated = reason
	c.cancel(reason)
	_ = c.net.SetWriteDeadline(time.Now().Add(time.Second)) // the client may have stopped reading
	c.interrupted = true
	c.wake() // even in the middle of a message
}

// interrupt flags a pending request and wakes the connection if it is waiting for input. c.mu must be held.
func (c *conn) interrupt() {
	c.interrupted = true
	if c.waiting {
		c.wake()
	}
}

// terminationReason returns the reason passed to terminate, or nil if terminate has not been called.
func (c *conn) terminationReason() *pgerror.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.terminated
}

// reportError sends an error to the client. If the connection is being terminated, the client gets the termination
// reason instead, unless that would hide that a statement may have taken effect.
func (c *conn) reportError(err error) {
	if reason := c.terminationReason(); reason != nil {
		if e := pgerror.As(err); e != nil && (e.Code == pgerror.StatementCompletionUnknown || e.Code == reason.Code) {
			reason = e // the session may have added a detail to the reason
		}
		c.fatalErr = reason
		return
	}
	c.w.sendError("ERROR", c.clientError(err))
}

// wakeIdle prompts the connection to deliver pending notifications and to check for a drain. A busy connection does so
// when it next becomes idle.
func (c *conn) wakeIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.interrupt()
}

// sendNotifications queues pending LISTEN/NOTIFY notifications, unless the session is in a transaction.
func (c *conn) sendNotifications() {
	l, ok := c.session.(session.Listener)
	if !ok || c.session.Status() != session.Idle {
		return
	}
	if c.sendNotification == nil {
		c.sendNotification = func(n notify.Notification) {
			c.w.send(&pgproto3.NotificationResponse{PID: n.PID, Channel: n.Channel, Payload: n.Payload})
			_ = c.w.flushIfFull()
		}
	}
	l.Notifications(c.sendNotification)
}

// awaitInput blocks until the client sends data. If that takes longer than limit, it returns the error in the
// parameter over. A limit of 0 means no limit. If idle is true, awaitInput delivers notifications while it waits.
func (c *conn) awaitInput(idle bool, limit time.Duration, over *pgerror.Error) error {
	for {
		if limit > 0 { // must precede beginWait, or it could overwrite a wake-up
			c.setReadTimeout(limit)
		}
		reason, wanted := c.beginWait()
		if reason != nil {
			return reason
		}
		if wanted && idle {
			c.sendNotifications()
			if c.drained() {
				return errShutdown
			}
		}
		_, err := c.r.r.Peek(1)
		woken := c.endWait()
		if limit > 0 || woken {
			c.setReadTimeout(0)
		}
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return err
		case !woken:
			return over
		}
	}
}

// beginWait marks the connection as waiting for input. It returns the termination reason, if any, and whether an
// interrupt was pending.
func (c *conn) beginWait() (reason *pgerror.Error, wanted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	wanted = c.interrupted
	c.interrupted, c.waiting = false, true
	return c.terminated, wanted
}

// endWait clears the waiting mark and reports whether an interrupt has arrived since beginWait.
func (c *conn) endWait() (woken bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = false
	return c.interrupted
}

// Cancel cancels the running statement of the session with the given process ID. It reports whether that session
// exists.
func (s *Server) Cancel(pid uint32) bool {
	c := s.connection(pid)
	if c != nil {
		c.cancelRunning(errCancelRequest)
	}
	return c != nil
}

// Terminate closes the session with the given process ID and reports whether it exists. The client receives reason
// or, if reason is nil, PostgreSQL's "administrator command" error.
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

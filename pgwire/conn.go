package pgwire

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/lib/socket"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

// conn is a client connection. One goroutine serves it. Other goroutines may call only cancelRunning,
// needsDisconnectCheck, cancelIfDisconnected, terminate, endStream, wake and wakeIdle.
type conn struct {
	srv              *Server
	net              net.Conn
	socket           net.Conn          // the raw connection underneath TLS
	certificate      *x509.Certificate // the server certificate presented to the client; nil without TLS
	log              *slog.Logger
	r                *messageReader
	w                messageWriter
	session          session.Session
	pid              uint32
	reserved         bool // uses a connection slot that is reserved for superusers
	secret           uint32
	memory           *memory.Account           // charged for all work on behalf of this client
	sendNotification func(notify.Notification) // sends a NotificationResponse; created on first use

	// skipping is true after an error in the extended query protocol. Messages are then discarded until Sync.
	skipping bool
	// idle is true from sending ReadyForQuery until the wait for the next message starts.
	idle       bool
	rows       rowSink   // result sink of the running statement
	paramMeter bindMeter // accounts for decoding the current Bind's parameters
	// fatalErr is the error that will close the connection at the next read, or nil if the connection is usable.
	fatalErr error

	// reported holds the parameter values last sent to the client. changed holds the updates to send before the
	// next ReadyForQuery.
	reported map[string]string
	changed  []reportedParameter

	ctx        context.Context // context of the running statement
	mu         sync.Mutex      // guards the fields below
	cancel     context.CancelCauseFunc
	running    bool
	streaming  bool // in copy-both mode; the connection's own goroutines read it without mu
	clientLost bool // the client has disconnected; its buffered statements are not started
	interruptState
}

func newConn(s *Server, nc net.Conn) *conn {
	c := &conn{srv: s, net: nc, socket: nc, reported: make(map[string]string), log: s.cfg.Logger.With("client", nc.RemoteAddr().String())}
	c.memory = s.cfg.Memory.Open()
	c.w.w, c.w.memory.Account, c.paramMeter.memory.Account = nc, c.memory, c.memory
	c.r = newMessageReader(flushingReader{c}, s.cfg.MaxMessageBytes, c.memory)
	c.r.timeSlices = s.cfg.TimeSlices
	c.ctx, c.cancel = context.WithCancelCause(s.base)
	return c
}

// flushingReader flushes buffered output before each read from the client. A client that waits for a response
// therefore gets it, and a pipelining client is served with few writes.
type flushingReader struct{ c *conn }

func (f flushingReader) Read(p []byte) (int, error) {
	if !f.c.streaming { // otherwise another goroutine owns the writer
		if err := f.c.w.flush(); err != nil {
			return 0, err
		}
	}
	n, err := f.c.net.Read(p)
	waited := socket.WaitedForInput(f.c.socket)
	if waited {
		f.c.r.slice = timeslice.TimeSlice{}
	} else {
		f.c.r.checkTimeSlice()
	}
	if waited || n < len(p) {
		f.c.r.uncheckedLeft = uncheckedMessages
	}
	return n, err
}

// beginCancellable marks the connection as running, so that cancel requests take effect, and returns the context to
// run in.
func (c *conn) beginCancellable() context.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil && c.srv.base.Err() == nil && !c.clientLost && c.terminated == nil {
		c.ctx, c.cancel = context.WithCancelCause(c.srv.base)
	}
	c.running = true
	select {
	case c.srv.statementStarted <- struct{}{}:
	default:
	}
	return c.ctx
}

func (c *conn) endCancellable() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = false
}

// cancelRunning cancels the running statement, if there is one.
func (c *conn) cancelRunning(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running {
		c.cancel(cause)
	}
}

// needsDisconnectCheck reports whether a statement is running and its client is not known to have disconnected.
func (c *conn) needsDisconnectCheck() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running && !c.clientLost
}

// cancelIfDisconnected cancels the running statement if the client has closed the connection.
func (c *conn) cancelIfDisconnected() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running && !c.clientLost && socket.HungUp(c.socket) {
		c.clientLost = true
		c.cancel(errClientLost)
	}
}

// wake interrupts a blocked read by expiring the read deadline.
func (c *conn) wake() { _ = c.net.SetReadDeadline(time.Now()) }

// Notice sends a notice to the client.
func (c *conn) Notice(n session.Notice) { c.w.sendNotice(n) }

// reportedParameter is a run-time parameter whose value is sent to the client in ParameterStatus.
type reportedParameter struct{ name, value string }

// ParameterStatus records a parameter's new value. It is sent before the next ReadyForQuery, unless the client
// already has that value.
func (c *conn) ParameterStatus(name, value string) {
	c.changed = slices.DeleteFunc(c.changed, func(p reportedParameter) bool { return p.name == name })
	c.changed = append(c.changed, reportedParameter{name, value})
}

// sendReadyForQuery queues changed parameters and pending notifications, followed by ReadyForQuery.
func (c *conn) sendReadyForQuery() {
	if c.fatalErr != nil {
		return
	}
	for _, p := range c.changed {
		if known, ok := c.reported[p.name]; !ok || known != p.value {
			c.w.send(&pgproto3.ParameterStatus{Name: p.name, Value: p.value})
			c.reported[p.name] = p.value
		}
	}
	c.changed = c.changed[:0]
	c.sendNotifications()
	c.w.ready(c.session.Status())
	c.idle = true
}

// nextMessage waits for the client's next message. If the client is idle, the session's idle timeout applies.
func (c *conn) nextMessage() (pgproto3.FrontendMessage, error) {
	if c.fatalErr != nil {
		return nil, c.fatalErr
	}
	var limit time.Duration
	var over *pgerror.Error
	idle := c.idle
	if idle {
		limit, over = c.session.IdleLimit()
		c.idle = false
		if c.drained() {
			return nil, errShutdown
		}
	}
	if c.r.r.Buffered() == 0 {
		c.r.releaseLargeBuffer()
		if err := c.awaitInput(idle, limit, over); err != nil {
			return nil, err
		}
	}
	return c.r.next(c.srv.base)
}

// drained reports whether the connection must close because of Server.Drain. It is valid only between ReadyForQuery and the
// next message, because the status does not show an implicit transaction.
func (c *conn) drained() bool { return c.srv.isDraining() && c.session.Status() == session.Idle }

// setReadTimeout sets the read deadline to limit from now; 0 clears it. If the connection is being terminated, the
// deadline expires immediately.
func (c *conn) setReadTimeout(limit time.Duration) {
	var until time.Time
	if limit > 0 {
		until = time.Now().Add(limit)
	}
	_ = c.net.SetReadDeadline(until)
	if c.terminationReason() != nil {
		c.wake()
	}
}

// recoverPanic must be deferred. It logs a panic and reports it to the client, so that only this connection ends
// rather than the whole process.
func (c *conn) recoverPanic() {
	if p := recover(); p != nil {
		c.log.Error("client connection handler panicked", "panic", p, "stack", string(debug.Stack()))
		c.fatal(pgerror.OpaqueInternal())
	}
}

// run serves messages until the connection ends.
func (c *conn) run() {
	defer func() { _ = c.w.flush() }()
	defer c.recoverPanic()
	for {
		msg, err := c.nextMessage()
		if err != nil {
			var skipped *skippedMessageError
			if !errors.As(err, &skipped) {
				c.reportFatalReadError(err)
				return
			}
			c.handleSkipped(skipped)
			continue
		}
		if _, ok := msg.(*pgproto3.Terminate); ok {
			return
		}
		ctx := c.beginCancellable()
		c.handle(ctx, msg)
		c.endCancellable()
		if c.w.flushIfFull() != nil {
			return
		}
	}
}

// handle processes one client message.
func (c *conn) handle(ctx context.Context, msg pgproto3.FrontendMessage) {
	if _, ok := msg.(*pgproto3.Sync); ok {
		c.sync(ctx, c.skipping)
		return
	}
	if c.skipping {
		return
	}
	var err error
	switch m := msg.(type) {
	case *pgproto3.Query:
		c.query(ctx, m.String)
	case *pgproto3.FunctionCall:
		c.reportError(pgerror.NotSupported("the function call message"))
		c.sync(ctx, true)
	case *pgproto3.Parse:
		err = c.parse(ctx, m)
	case *pgproto3.Bind:
		err = c.bind(ctx, m)
	case *pgproto3.Describe:
		err = c.describe(m)
	case *pgproto3.Execute:
		err = c.execute(ctx, m)
	case *pgproto3.Close:
		err = c.closeNamed(m)
	case *pgproto3.Flush:
		err = c.w.flush()
	default:
		// CopyData, CopyDone and CopyFail outside of COPY are left over from a failed COPY. PostgreSQL ignores
		// them, and so must we.
	}
	if err != nil {
		c.reportError(err)
		c.skipping = true
	}
}

// handleSkipped reports the error for a message that the reader had to skip (see skippedMessageError). The
// connection then continues as if executing that message had failed.
func (c *conn) handleSkipped(err *skippedMessageError) {
	if c.skipping {
		return
	}
	c.reportError(err)
	if err.kind == 'Q' || err.kind == 'F' {
		c.sync(c.beginCancellable(), true)
		c.endCancellable()
		return
	}
	c.skipping = true
}

// reportFatalReadError sends the client a FATAL error if the read failed because of a protocol error, a timeout or
// a termination.
func (c *conn) reportFatalReadError(err error) {
	if e := pgerror.As(err); e != nil {
		c.fatal(e)
		return
	}
	if reason := c.terminationReason(); reason != nil {
		c.fatal(reason)
	}
}

func (c *conn) fatal(e *pgerror.Error) {
	_ = c.net.SetWriteDeadline(time.Now().Add(time.Second))
	c.w.sendError("FATAL", e)
	_ = c.w.flush()
}

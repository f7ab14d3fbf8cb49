package pgwire

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// errCopyDone is the cause with which a stream is cancelled when the client sends CopyDone.
var errCopyDone = errors.New("the client has ended the stream")

// CopyBoth implements session.Streamer.
func (c *conn) CopyBoth(ctx context.Context, receive func([]byte) error, send func(context.Context) error) error {
	c.w.sendRaw('W', func(b []byte) []byte { return append(b, 0, 0, 0) }) // text format, no columns
	if err := c.w.flush(); err != nil {
		return err
	}
	switch err := c.stream(ctx, receive, send); {
	case errors.Is(err, errCopyDone):
		c.w.sendEmpty('c')
		c.w.commandComplete("COPY 0") // libpq expects this in addition to the tag of the command
		return c.w.err
	case c.w.err != nil:
		c.fatalErr = c.w.err
		return err
	default:
		return err
	}
}

// stream runs both directions of the copy-both mode, and returns the reason why the first of them has ended.
func (c *conn) stream(ctx context.Context, receive func([]byte) error, send func(context.Context) error) error {
	c.setStreaming(true)
	defer c.setStreaming(false)
	if c.srv.isDraining() {
		c.endStream()
	}
	ctx, cancel := context.WithCancelCause(ctx)
	stop := afterDone(ctx, func() { _ = c.net.SetWriteDeadline(time.Now().Add(partialMessageTimeout)) })
	var receiver sync.WaitGroup
	defer func() {
		cancel(nil)
		receiver.Wait()
		if stop(); c.terminationReason() == nil {
			_ = c.net.SetWriteDeadline(time.Time{})
		}
	}()
	receiver.Go(func() { cancel(c.receiveStream(ctx, receive)) })
	cancel(send(ctx))
	return context.Cause(ctx)
}

// receiveStream passes the client's CopyData messages to receive. It always ends with an error.
func (c *conn) receiveStream(ctx context.Context, receive func([]byte) error) error {
	for {
		msg, err := c.nextCopyMessage(ctx, 0, errShutdown) // without a limit, only a termination interrupts the read
		if err != nil {
			return err
		}
		switch m := msg.(type) {
		case *pgproto3.CopyData:
			if err := receive(m.Data); err != nil {
				return err
			}
		case *pgproto3.CopyDone:
			return errCopyDone
		case *pgproto3.Flush, *pgproto3.Sync:
		case *pgproto3.Terminate:
			c.fatalErr = io.EOF
			return errClientLost
		default:
			c.fatalErr = errOutOfSync
			return pgerror.New(pgerror.ProtocolViolation, "invalid standby message type \"%c\"", c.r.head[0])
		}
	}
}

func (c *conn) setStreaming(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.streaming = on
}

// endStream terminates the connection if it is in copy-both mode, which a drain would otherwise wait for in vain.
func (c *conn) endStream() {
	c.mu.Lock()
	streaming := c.streaming
	c.mu.Unlock()
	if streaming {
		c.terminate(errShutdown)
	}
}

// Flush implements session.Streamer.
func (c *conn) Flush() error { return c.w.flush() }

package pgwire

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// errOutOfSync closes the connection if the client sends an unexpected message during COPY, as PostgreSQL does.
var errOutOfSync = pgerror.New(pgerror.ProtocolViolation, "terminating connection because protocol synchronization was lost")

// copyFormats returns the format codes for CopyInResponse and CopyOutResponse.
func copyFormats(columns int, binary bool) (overall byte, formats []uint16) {
	formats = make([]uint16, columns)
	if binary {
		overall = 1
		for i := range formats {
			formats[i] = 1
		}
	}
	return overall, formats
}

// CopyIn implements session.Copier. It sends CopyInResponse.
func (c *conn) CopyIn(columns int, binary bool) error {
	overall, formats := copyFormats(columns, binary)
	c.w.send(&pgproto3.CopyInResponse{OverallFormat: overall, ColumnFormatCodes: formats})
	return c.w.flush()
}

// CopyOut implements session.Copier. It queues CopyOutResponse.
func (c *conn) CopyOut(columns int, binary bool) error {
	overall, formats := copyFormats(columns, binary)
	c.w.send(&pgproto3.CopyOutResponse{OverallFormat: overall, ColumnFormatCodes: formats})
	return c.w.err
}

// WriteCopy implements session.Copier. It queues a CopyData message and flushes if the buffer is full.
func (c *conn) WriteCopy(ctx context.Context, minBytes int64, f func([]byte) []byte) error {
	if minBytes > maxRetainedOutputBytes {
		if minBytes > maxOutputMessage {
			return errRowTooLarge(minBytes)
		}
		if err := c.w.memory.Set(ctx, int64(len(c.w.buf))+2*minBytes); err != nil {
			return err
		}
	}
	start := len(c.w.buf)
	if c.w.sendRaw('d', f); ctx.Err() != nil {
		c.w.buf = c.w.buf[:start]
		return context.Cause(ctx)
	}
	if size := len(c.w.buf) - start; size > maxOutputMessage {
		c.w.buf = c.w.buf[:start]
		return errRowTooLarge(int64(size))
	}
	if len(c.w.buf) >= flushAtBytes {
		defer waits.Begin(ctx, waits.Client).End()
	}
	return c.w.flushIfFull()
}

// CopyDone implements session.Copier. It queues a CopyDone message.
func (c *conn) CopyDone() error {
	c.w.sendEmpty('c')
	return c.w.err
}

// ReadCopy implements session.Copier. It returns the payload of the next CopyData message, or io.EOF after
// CopyDone.
func (c *conn) ReadCopy(ctx context.Context) ([]byte, error) {
	defer waits.Begin(ctx, waits.Client).End()
	for {
		limit, over := c.session.IdleLimit()
		msg, err := c.nextCopyMessage(ctx, limit, over)
		if err != nil {
			return nil, err
		}
		switch m := msg.(type) {
		case *pgproto3.CopyData:
			return c.r.withBufferedCopyData(m.Data), nil
		case *pgproto3.CopyDone:
			c.r.copied = nil
			return nil, io.EOF
		case *pgproto3.CopyFail:
			return nil, pgerror.New(pgerror.QueryCanceled, "COPY from stdin failed: %s", m.Message)
		case *pgproto3.Flush, *pgproto3.Sync: // some clients send these right after Execute
		default:
			c.fatalErr = errOutOfSync
			return nil, pgerror.New(pgerror.ProtocolViolation, "unexpected message type 0x%02X during COPY from stdin", c.r.head[0])
		}
	}
}

// partialMessageTimeout is how long a client may take to finish sending a message after its COPY has been
// cancelled.
const partialMessageTimeout = 10 * time.Second

// nextCopyMessage waits for a message during COPY, until ctx is done. It fails with over after limit, unless that is 0. A
// partly received message is read to its end even after cancellation, because the connection cannot resume in the
// middle of a message.
func (c *conn) nextCopyMessage(ctx context.Context, limit time.Duration, over *pgerror.Error) (pgproto3.FrontendMessage, error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	if c.r.hasFullMessage() {
		return c.checkCopyRead(c.r.next(ctx))
	}
	c.setReadTimeout(limit)
	stop := afterDone(ctx, c.wake)
	_, err := c.r.r.Peek(messageHeadBytes)
	stop()
	begun := err == nil || c.r.r.Buffered() > 0
	var msg pgproto3.FrontendMessage
	if begun {
		c.setReadTimeout(limit)
		stop = afterDone(ctx, func() { c.setReadTimeout(partialMessageTimeout) })
		msg, err = c.checkCopyRead(c.r.next(ctx))
		stop()
	} else if !errors.Is(err, os.ErrDeadlineExceeded) { // io.EOF must not pass for CopyDone
		msg, err = c.checkCopyRead(nil, err)
	}
	c.setReadTimeout(0)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return msg, err
	}
	switch {
	case ctx.Err() != nil:
		if err = context.Cause(ctx); begun {
			c.fatalErr = errOutOfSync
		}
	default:
		err, c.fatalErr = over, over
	}
	return nil, err
}

// afterDone is like context.AfterFunc, except that stop waits for f to return if f has already started.
func afterDone(ctx context.Context, f func()) (stop func()) {
	called := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() { f(); close(called) })
	return func() {
		if !cancel() {
			<-called
		}
	}
}

// checkCopyRead passes on the result of a read. It marks the connection as unusable after any error other than a
// skipped message.
func (c *conn) checkCopyRead(msg pgproto3.FrontendMessage, err error) (pgproto3.FrontendMessage, error) {
	var skipped *skippedMessageError
	if err != nil && !errors.As(err, &skipped) {
		if c.fatalErr = err; pgerror.As(err) == nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			err = errClientLost
		}
	}
	return msg, err
}

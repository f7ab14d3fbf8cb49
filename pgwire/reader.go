package pgwire

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	readBufferBytes  = 8 << 10
	messageHeadBytes = 5 // type byte and length
	// maxRetainedBodyBytes is the size of the largest body buffer that is reused for the next message.
	maxRetainedBodyBytes = 64 << 10
)

// skippedMessageError means that a message was consumed but cannot be processed, because its body is malformed or
// there was no memory for it. The connection can continue with the next message.
type skippedMessageError struct {
	kind  byte
	cause error
}

func (e *skippedMessageError) Error() string { return e.cause.Error() }
func (e *skippedMessageError) Unwrap() error { return e.cause }

// messageReader reads and decodes client messages. A returned message is valid only until the next read. Large
// buffers are released before waiting for input, so that an idle connection holds little memory.
type messageReader struct {
	r    *bufio.Reader
	max  int
	head [messageHeadBytes]byte // type and length of the last message
	body []byte
	decodedMessages
	memory        memory.Reservation // reserved for a message larger than maxRetainedBodyBytes
	copied        []byte             // see withBufferedCopyData
	timeSlices    *timeslice.Scheduler
	slice         timeslice.TimeSlice // time slice for messages that are processed back to back
	lastServed    time.Time           // when checkTimeSlice last returned
	uncheckedLeft int                 // messages left to read before the next checkTimeSlice
}

// decodedMessages holds one reusable struct for each message type.
type decodedMessages struct {
	bind     pgproto3.Bind
	parse    pgproto3.Parse
	describe pgproto3.Describe
	execute  pgproto3.Execute
	close    pgproto3.Close
	query    pgproto3.Query
	sync     pgproto3.Sync
	flush    pgproto3.Flush
	term     pgproto3.Terminate
	function pgproto3.FunctionCall
	copyData pgproto3.CopyData
	copyDone pgproto3.CopyDone
	copyFail pgproto3.CopyFail
}

func newMessageReader(r io.Reader, limit int, account *memory.Account) *messageReader {
	return &messageReader{r: bufio.NewReaderSize(r, readBufferBytes), max: limit, memory: memory.Reservation{Account: account}}
}

// releaseLargeBuffer frees the body buffer and its memory reservation if the last message was large.
func (r *messageReader) releaseLargeBuffer() {
	if cap(r.body) > maxRetainedBodyBytes {
		r.body, r.decodedMessages = nil, decodedMessages{}
		r.memory.Release()
	}
}

// uncheckedMessages is the number of messages that are processed without calling checkTimeSlice after the server has
// caught up with the client's input. That is enough for one statement, from Parse to Sync. The check reads the
// clock, and doing that for every message would add 5% to the cost of a point read.
const uncheckedMessages = 5

// checkTimeSlice is called before processing a message that was available without waiting, and yields if the time
// slice is used up. If the previous message took longer than a slice, it must have waited for I/O or yielded by
// itself, so a new slice starts.
func (r *messageReader) checkTimeSlice() {
	if time.Since(r.lastServed) >= timeslice.SliceDuration {
		r.slice = timeslice.TimeSlice{}
	}
	_ = r.timeSlices.Next(&r.slice) // ignore memory errors: each message is checked against the budget
	r.lastServed = time.Now()
}

// next reads one message. After a *skippedMessageError, the caller should report the error and continue. After a
// *pgerror.Error, it should report the error and close the connection. Any other error is an I/O error.
func (r *messageReader) next(ctx context.Context) (pgproto3.FrontendMessage, error) {
	r.releaseLargeBuffer()
	if r.uncheckedLeft > 0 {
		r.uncheckedLeft--
	} else if r.r.Buffered() > 0 {
		r.checkTimeSlice()
	}
	if _, err := io.ReadFull(r.r, r.head[:]); err != nil {
		return nil, err
	}
	kind := r.head[0]
	msg := r.message(kind)
	if msg == nil {
		return nil, pgerror.New(pgerror.ProtocolViolation, "invalid frontend message type %d", kind)
	}
	n := int64(binary.BigEndian.Uint32(r.head[1:])) - 4
	if n < 0 {
		return nil, pgerror.New(pgerror.ProtocolViolation, "invalid message length")
	}
	if n > int64(r.max) {
		return nil, pgerror.New(pgerror.ProtocolViolation, "message of %d bytes is longer than the limit of %d bytes", n, r.max)
	}
	body, err := r.read(ctx, int(n))
	if e := pgerror.As(err); e != nil {
		return nil, &skippedMessageError{kind, e}
	}
	if err != nil {
		return nil, err
	}
	if err := decode(msg, body); err != nil {
		return nil, &skippedMessageError{kind, pgerror.New(pgerror.ProtocolViolation, "malformed message of type %q", kind)}
	}
	return msg, nil
}

// hasFullMessage reports whether the next message is completely buffered.
func (r *messageReader) hasFullMessage() bool {
	b, _ := r.r.Peek(r.r.Buffered())
	return len(b) >= messageHeadBytes && int64(binary.BigEndian.Uint32(b[1:]))+1 <= int64(len(b))
}

// withBufferedCopyData returns the data of a CopyData message, followed by that of the CopyData messages that are
// buffered after it. Many clients send a message for each row. The result is valid until the next read.
func (r *messageReader) withBufferedCopyData(data []byte) []byte {
	buffered, _ := r.r.Peek(r.r.Buffered())
	rest := buffered
	for len(rest) >= messageHeadBytes && rest[0] == 'd' && len(data) < readBufferBytes {
		size := int64(binary.BigEndian.Uint32(rest[1:])) + 1
		if size < messageHeadBytes || size > int64(min(len(rest), r.max)) {
			break
		}
		if len(rest) == len(buffered) { // data may alias the buffer
			data = append(r.copied[:0], data...)
		}
		data, rest = append(data, rest[messageHeadBytes:size]...), rest[size:]
		r.copied = data
	}
	_, _ = r.r.Discard(len(buffered) - len(rest)) // cannot fail, because the bytes are buffered
	return data
}

// syncFollows reports whether the buffered input continues with a Sync, possibly after Close and Flush messages.
func (r *messageReader) syncFollows() bool {
	b, _ := r.r.Peek(r.r.Buffered())
	for len(b) >= 5 {
		switch b[0] {
		case 'S':
			return true
		case 'C', 'H':
		default:
			return false
		}
		n := int64(binary.BigEndian.Uint32(b[1:])) + 1
		if n < 5 || n > int64(len(b)) {
			return false
		}
		b = b[n:]
	}
	return false
}

// message returns the reusable struct for a message type byte, or nil if the type is unknown.
func (r *messageReader) message(kind byte) pgproto3.FrontendMessage {
	switch kind {
	case 'B':
		return &r.bind
	case 'E':
		return &r.execute
	case 'P':
		return &r.parse
	case 'D':
		return &r.describe
	case 'S':
		return &r.sync
	case 'Q':
		return &r.query
	case 'C':
		return &r.close
	case 'H':
		return &r.flush
	case 'X':
		return &r.term
	case 'F':
		return &r.function
	case 'd':
		return &r.copyData
	case 'c':
		return &r.copyDone
	case 'f':
		return &r.copyFail
	}
	return nil
}

// read returns the next n bytes. If there is not enough memory for them, it discards them and returns SQLSTATE
// 53200.
func (r *messageReader) read(ctx context.Context, n int) ([]byte, error) {
	if n > maxRetainedBodyBytes {
		return r.readLarge(ctx, n)
	}
	if cap(r.body) < n {
		r.body = make([]byte, max(n, 1024))
	}
	b := r.body[:n]
	_, err := io.ReadFull(r.r, b)
	return b, err
}

// readLarge reads a large body and grows the buffer as data arrives, so that a false length cannot force a large
// allocation. It reserves twice the buffer size, to cover growing the buffer and the strings that decode creates.
func (r *messageReader) readLarge(ctx context.Context, n int) ([]byte, error) {
	r.body = nil
	for size, got := min(n, 1<<20), 0; ; size = min(n, 2*size) {
		if err := r.memory.Set(ctx, 2*int64(size)); err != nil {
			r.body = nil
			r.memory.Release()
			if _, gone := r.r.Discard(n - got); gone != nil {
				return nil, gone
			}
			return nil, err
		}
		grown := make([]byte, size)
		copy(grown, r.body)
		r.body = grown
		if _, err := io.ReadFull(r.r, grown[got:]); err != nil || size == n {
			return grown, err
		}
		got = size
	}
}

// decode decodes body into msg. The pgproto3 decoders panic on some malformed bodies, so it converts a panic to an
// error.
func decode(msg pgproto3.FrontendMessage, body []byte) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = errors.New("malformed")
		}
	}()
	return msg.Decode(body)
}

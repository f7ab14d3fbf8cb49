package pgwire

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/jackc/pgproto3/v2"

	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/turns"
)

const (
	readBufferBytes  = 8 << 10
	messageHeadBytes = 5 // its type, and its length
	// keptBodyBytes is the largest message body whose memory is kept for the next.
	keptBodyBytes = 64 << 10
)

// errSkipped says that a message was whole and is not served: its content was malformed, or
// there was no memory for it. The place in the stream is kept.
type errSkipped struct {
	kind  byte
	cause error
}

func (e *errSkipped) Error() string { return e.cause.Error() }
func (e *errSkipped) Unwrap() error { return e.cause }

// reader reads messages. What it returns is valid until the next call, which lets go of it
// before it waits: an idle client holds little.
type reader struct {
	r    *bufio.Reader
	max  int
	head [messageHeadBytes]byte // of the last message: its kind and length
	body []byte
	decoded
	memory memory.Hold // of a message beyond keptBodyBytes
	turns  *turns.Turns
	turn   turns.Turn // of the messages that are served without waiting for the client
	served time.Time  // when the last of them came
	free   int        // messages that are read before the next turn is asked for
}

// decoded is the last message of each kind.
type decoded struct {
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

func newReader(r io.Reader, limit int, account *memory.Account) *reader {
	return &reader{r: bufio.NewReaderSize(r, readBufferBytes), max: limit, memory: memory.Hold{Account: account}}
}

// drop lets go of a large message.
func (r *reader) drop() {
	if cap(r.body) > keptBodyBytes {
		r.body, r.decoded = nil, decoded{}
		r.memory.Release()
	}
}

// freeMessages are those of one statement, from Parse to Sync. A client that is not ahead of the server sends so many in one turn: to look
// at the clock for each takes a twentieth of a point read's time.
const freeMessages = 5

// takeTurn is called before a message that was not waited for. If the one before took longer than a turn it has waited, for
// a disk or another node, or has taken turns itself: what comes behind it begins anew.
func (r *reader) takeTurn() {
	if time.Since(r.served) >= turns.Length {
		r.turn = turns.Turn{}
	}
	_ = r.turns.Next(&r.turn) // messages take from the budget, and are refused one by one
	r.served = time.Now()
}

// next reads one message. Errors are *errSkipped (tell the client and go on), a
// *pgerror.Error (tell the client and close) or one of the connection.
func (r *reader) next(ctx context.Context) (pgproto3.FrontendMessage, error) {
	r.drop()
	if r.free > 0 {
		r.free--
	} else if r.r.Buffered() > 0 {
		r.takeTurn()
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
		return nil, &errSkipped{kind, e}
	}
	if err != nil {
		return nil, err
	}
	if err := decode(msg, body); err != nil {
		return nil, &errSkipped{kind, pgerror.New(pgerror.ProtocolViolation, "malformed message of type %q", kind)}
	}
	return msg, nil
}

// whole reports whether the next message has arrived as a whole.
func (r *reader) whole() bool {
	b, _ := r.r.Peek(r.r.Buffered())
	return len(b) >= messageHeadBytes && int64(binary.BigEndian.Uint32(b[1:]))+1 <= int64(len(b))
}

// syncFollows reports whether, of what has arrived, a Sync comes next, or behind
// messages that execute nothing.
func (r *reader) syncFollows() bool {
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

// message returns the message that a type byte stands for; nil for none.
func (r *reader) message(kind byte) pgproto3.FrontendMessage {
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

// read returns the next n bytes. Where there is no memory for them they are skipped, and
// the error is 53200.
func (r *reader) read(ctx context.Context, n int) ([]byte, error) {
	if n > keptBodyBytes {
		return r.readLarge(ctx, n)
	}
	if cap(r.body) < n {
		r.body = make([]byte, max(n, 1024))
	}
	b := r.body[:n]
	_, err := io.ReadFull(r.r, b)
	return b, err
}

// readLarge has memory grow with the bytes that arrive, so a length that is a lie costs
// nothing. Twice as much is taken: for growing, and for the strings that decode makes.
func (r *reader) readLarge(ctx context.Context, n int) ([]byte, error) {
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

// decode fills msg from a body. The decoders of pgproto3 index beyond the end of
// some malformed bodies; that is an error like any other here.
func decode(msg pgproto3.FrontendMessage, body []byte) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = errors.New("malformed")
		}
	}()
	return msg.Decode(body)
}

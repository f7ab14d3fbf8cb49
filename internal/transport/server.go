package transport

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
)

// maxConcurrentHandlers limits the running handlers of one connection. At the limit the connection is no longer
// read, which applies backpressure to the peer.
const maxConcurrentHandlers = 1 << 14

// maxUncountedBytes is the largest request or response that is not charged to the memory budget. A connection's own
// buffers are larger than this.
const maxUncountedBytes = 64 << 10

// Handler serves a call. It owns req, and must return when ctx ends. It runs on its own goroutine unless it was
// registered with HandleInline.
type Handler func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error)

// registeredMethod is the handler of a method number, with its options.
type registeredMethod struct {
	handle   Handler
	inline   bool // runs on the goroutine that reads the connection
	critical bool // never rejected for lack of memory
}

// serveCalls handles the calls of one connection until it is closed.
func (t *Transport) serveCalls(conn net.Conn, from object.NodeID, epoch string) {
	ctx, stop := context.WithCancel(t.ctx)
	defer stop()
	out := newFrameWriter(conn, &t.clock)
	defer out.close()
	if !t.spawn(out.run) {
		return
	}

	var mu sync.Mutex
	cancels := make(map[uint64]context.CancelFunc)
	slots := make(chan struct{}, maxConcurrentHandlers)
	handlers := workerPool{work: make(chan func())}
	defer handlers.close()
	defer stop()

	var rounds responseRounds
	r := bufio.NewReaderSize(conn, 64<<10)
	for {
		kind, id, size, err := readFrameHeader(r)
		if err != nil {
			return
		}
		var member *fanout.Member
		if kind == frameRequest || kind == frameRequestMore {
			member, kind = rounds.join(kind), frameRequest
		}
		held := memory.Reservation{}
		if kind == frameRequest && size > maxUncountedBytes && !t.reserveRequestMemory(r, &held, size) {
			if _, err := r.Discard(size); err != nil {
				return
			}
			out.reply(ctx, member, id, nil, ErrOverloaded)
			continue
		}
		body, err := wire.ReadFull(r, nil, size)
		if err != nil {
			return
		}
		switch kind {
		case frameClock:
			t.clock.Observe(hlc.Timestamp(id))
		case frameCancel:
			mu.Lock()
			cancel := cancels[id]
			mu.Unlock()
			if cancel != nil {
				cancel()
			}
		case frameRequest:
			if len(body) < 10 {
				return
			}
			number := binary.BigEndian.Uint16(body)
			m := t.methodFor(number, epoch)
			if m.inline {
				answer, err := t.dispatch(ctx, from, number, m.handle, body[10:])
				out.reply(ctx, member, id, answer, err)
				held.Release()
				held.Account.Close()
				continue
			}
			timeout := time.Duration(binary.BigEndian.Uint64(body[2:10])) * time.Microsecond
			callCtx, cancel := withTimeout(ctx, timeout)
			mu.Lock()
			cancels[id] = cancel
			mu.Unlock()
			slots <- struct{}{}
			handlers.run(func() {
				defer func() { // also runs if the handler calls runtime.Goexit
					held.Release()
					held.Account.Close()
					cancel()
					mu.Lock()
					delete(cancels, id)
					mu.Unlock()
					<-slots
				}()
				answer, err := t.dispatch(callCtx, from, number, m.handle, body[10:])
				if len(answer) > maxUncountedBytes {
					if held.Account == nil {
						held.Account = t.cfg.Memory.Open()
					}
					held.ForceAdd(int64(len(answer)))
				}
				// The call's deadline has passed, so the caller is about to time out by itself. Send no reply: if
				// this error reached the caller before its own timeout, the caller could mistake it for a failure of
				// this node and retry.
				if errors.Is(err, context.DeadlineExceeded) && callCtx.Err() != nil {
					return
				}
				out.reply(ctx, member, id, answer, err)
			})
		default:
			return
		}
	}
}

// reserveRequestMemory charges a large request to the memory budget before it is read, and reports whether that
// succeeded. It does not wait for memory, because other calls share the connection.
func (t *Transport) reserveRequestMemory(r *bufio.Reader, held *memory.Reservation, size int) bool {
	held.Account = t.cfg.Memory.Open()
	head, err := r.Peek(2)
	if err != nil || t.method(binary.BigEndian.Uint16(head)).critical {
		held.ForceAdd(int64(size))
		return true
	}
	return held.Try(int64(size))
}

func withTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, timeout)
}

func (t *Transport) method(number uint16) registeredMethod {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.methods[number]
}

// reply sends the response to a call.
func (o *frameWriter) reply(ctx context.Context, member *fanout.Member, id uint64, answer []byte, err error) {
	if err != nil {
		o.sendInRound(ctx, member, frameError, id, nil, appendError(nil, err))
		return
	}
	o.sendInRound(ctx, member, frameResponse, id, nil, answer)
}

// dispatch runs the handler of a method. A handler that panics fails its call,
// not the node.
func (t *Transport) dispatch(ctx context.Context, from object.NodeID, method uint16, h Handler, req []byte) (answer []byte, err error) {
	if h == nil {
		return nil, &noHandlerError{method}
	}
	defer func() {
		if p := recover(); p != nil {
			t.cfg.Logger.Error("call handler panicked", "method", fmt.Sprintf("0x%04x", method), "from", from, "panic", p)
			answer, err = nil, fmt.Errorf("internal error in method 0x%04x", method)
		}
	}()
	answer, err = h(ctx, from, req)
	if err == nil && len(answer) > maxFrameBytes-frameHeader {
		return nil, fmt.Errorf("response of %d bytes exceeds the maximum frame size", len(answer))
	}
	return answer, err
}

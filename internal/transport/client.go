package transport

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
)

const (
	connectionsPerPeer = 2
	maxCallsWaiting    = 1 << 16
	dialTimeout        = 2 * time.Second
	redialAfterFailure = 100 * time.Millisecond
)

// peerClient makes calls to one other node.
type peerClient struct {
	t    *Transport
	node object.NodeID
	next atomic.Uint32
	conn [connectionsPerPeer]connSlot

	rejection atomic.Pointer[RejectedError] // from the last handshake; nil if it succeeded
	stalled   atomic.Bool                   // see Transport.IsStalled
	roundTrip roundTripMeter
	silence   silenceDetector
	relay     relayState

	resultChannels sync.Pool // empty values of type chan callResult
}

// connSlot holds one pooled connection. The connection is dialed on first use, and again after it is lost.
type connSlot struct {
	mu       sync.Mutex // guards the fields below
	current  *callConn
	dialing  chan struct{} // closed when the current dial ends; nil if not dialing
	failedAt time.Time
	failure  error
}

// callConn is an outgoing connection together with its in-flight calls.
type callConn struct {
	out  *frameWriter
	node object.NodeID

	mu      sync.Mutex
	waiting map[uint64]chan callResult
	lastID  uint64
	dead    bool
}

type callResult struct {
	body []byte
	err  error
}

func (p *peerClient) call(ctx context.Context, method uint16, req []byte) ([]byte, error) {
	if len(req) > maxFrameBytes/2 {
		return nil, fmt.Errorf("request of %d bytes exceeds the maximum size", len(req))
	}
	if p.silence.silent.Load() {
		return nil, fmt.Errorf("%s: %w: %w", p.node, ErrUnreachable, errSilent)
	}
	p.silence.start.Do(func() { p.t.spawn(p.watchSilence) })
	p.silence.started.Add(1)
	defer p.silence.ended.Add(1)
	member, slot := fanout.From(ctx), &p.conn[0] // the requests of a round must share a connection
	if member == nil {
		slot = &p.conn[p.next.Add(1)%connectionsPerPeer]
	}
	return p.callOn(ctx, slot, member, method, req)
}

// callOn makes a call on the connection of a slot. member may be nil.
func (p *peerClient) callOn(ctx context.Context, slot *connSlot, member *fanout.Member, method uint16, req []byte) ([]byte, error) {
	c, err := p.connection(ctx, slot)
	if err != nil {
		return nil, err
	}
	ch, ok := p.resultChannels.Get().(chan callResult)
	if !ok {
		ch = make(chan callResult, 1)
	}
	id, err := c.register(ch)
	if err != nil {
		p.resultChannels.Put(ch)
		return nil, err
	}
	var head [10]byte
	binary.BigEndian.PutUint16(head[:2], method)
	if deadline, ok := ctx.Deadline(); ok {
		binary.BigEndian.PutUint64(head[2:], uint64(max(time.Until(deadline).Microseconds(), 1)))
	}
	sent := time.Now()
	if !c.out.sendInRound(ctx, member, frameRequest, id, head[:], req) {
		if c.unregister(id) {
			p.resultChannels.Put(ch)
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, fmt.Errorf("%s: %w", p.node, ErrUnreachable)
	}
	select {
	case a := <-ch:
		if a.err == nil {
			p.roundTrip.record(sent, time.Since(sent))
		}
		p.resultChannels.Put(ch)
		return a.body, a.err
	case <-ctx.Done():
		if c.unregister(id) {
			p.resultChannels.Put(ch)
			member.Flush() // the cancellation must follow the request
			c.out.sendControl(frameCancel, id)
			return nil, fmt.Errorf("%w: %w", ErrInterrupted, ctx.Err())
		}
		a := <-ch
		p.resultChannels.Put(ch)
		return a.body, a.err
	}
}

// connection returns a live connection, and dials one if necessary. Concurrent callers share one dial.
func (p *peerClient) connection(ctx context.Context, slot *connSlot) (*callConn, error) {
	for {
		slot.mu.Lock()
		if c := slot.current; c != nil && !c.isDead() {
			slot.mu.Unlock()
			return c, nil
		}
		if slot.dialing == nil {
			if time.Since(slot.failedAt) < redialAfterFailure {
				err := slot.failure
				slot.mu.Unlock()
				return nil, fmt.Errorf("%s: %w: %v", p.node, ErrUnreachable, err)
			}
			done := make(chan struct{})
			if !p.t.spawn(func() { p.dialSlot(slot, done) }) {
				slot.mu.Unlock()
				return nil, ErrClosed
			}
			slot.dialing = done
		}
		done := slot.dialing
		slot.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
			return nil, fmt.Errorf("%s: %w: %w", p.node, ErrUnreachable, ctx.Err())
		}
	}
}

// dialSlot dials the connection for a slot, and closes done when the attempt has ended.
func (p *peerClient) dialSlot(slot *connSlot, done chan struct{}) {
	ctx, cancel := context.WithTimeout(p.t.ctx, dialTimeout)
	defer cancel()
	conn, err := p.t.dial(ctx, p.node, purposeCalls)
	var c *callConn
	if err == nil {
		c = &callConn{out: newFrameWriter(conn, &p.t.clock), node: p.node, waiting: make(map[uint64]chan callResult)}
		if !p.t.spawn(c.out.run) || !p.t.spawn(func() {
			defer p.t.untrack(conn)
			c.receive(conn, &p.silence.responses)
		}) {
			c.out.close()
			c, err = nil, ErrClosed
		}
	}
	p.recordRejection(err)
	slot.mu.Lock()
	defer slot.mu.Unlock()
	slot.dialing = nil
	if err != nil {
		slot.failedAt, slot.failure = time.Now(), err
	} else {
		slot.current, slot.failedAt = c, time.Time{}
	}
	close(done)
}

// recordRejection logs why the peer rejected a handshake, unless it gave the same reason the last time.
// Callers treat such a peer as unreachable and retry, so the reason would otherwise go unnoticed.
func (p *peerClient) recordRejection(err error) {
	rejection, rejected := errors.AsType[*RejectedError](err)
	stalled := rejected && rejection.Reason == stalledRejection
	switch wasStalled := p.stalled.Swap(stalled); {
	case err == nil:
		p.rejection.Store(nil)
	case stalled:
		if !wasStalled {
			p.t.cfg.Logger.Warn("the disk of a peer has stalled", "peer", p.node)
		}
	case rejected && rejection.Reason != notMemberRejection:
		if last := p.rejection.Swap(rejection); last == nil || *last != *rejection {
			p.t.cfg.Logger.Warn("a peer rejected this node", "peer", p.node, "reason", rejection.Reason)
		}
	}
}

func (c *callConn) isDead() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.dead
}

func (c *callConn) register(ch chan callResult) (uint64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.dead {
		return 0, fmt.Errorf("%s: %w", c.node, ErrUnreachable)
	}
	if len(c.waiting) >= maxCallsWaiting {
		return 0, fmt.Errorf("%s: %w", c.node, ErrOverloaded)
	}
	c.lastID++
	c.waiting[c.lastID] = ch
	return c.lastID, nil
}

// unregister cancels the wait for a call's response. It returns false if the response has been, or is about to be,
// sent on the call's channel.
func (c *callConn) unregister(id uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.waiting[id]
	delete(c.waiting, id)
	return ok
}

// receive delivers and counts the responses until the connection fails.
func (c *callConn) receive(conn net.Conn, responses *atomic.Uint64) {
	r := bufio.NewReaderSize(conn, 64<<10)
	for {
		kind, id, body, err := readFrame(r)
		if err != nil {
			c.fail(err)
			return
		}
		if kind == frameClock {
			c.out.clock.Observe(hlc.Timestamp(id))
			continue
		}
		responses.Add(1)
		a := callResult{body: body}
		if kind == frameError {
			a = callResult{err: decodeError(c.node, body)}
		}
		c.mu.Lock()
		ch, ok := c.waiting[id]
		delete(c.waiting, id)
		c.mu.Unlock()
		if ok {
			ch <- a
		}
	}
}

// fail closes the connection and fails all of its in-flight calls.
func (c *callConn) fail(cause error) {
	c.out.close()
	c.mu.Lock()
	waiting := c.waiting
	c.waiting = nil
	c.dead = true
	c.mu.Unlock()
	if errors.Is(cause, net.ErrClosed) {
		cause = errors.New("connection closed")
	}
	for _, ch := range waiting {
		ch <- callResult{err: fmt.Errorf("%s: %w: %v", c.node, ErrInterrupted, cause)}
	}
}

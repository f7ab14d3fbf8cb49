package transport

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
)

// A frozen machine, or a network that drops packets, reports no error. Calls would wait for their deadlines, and after a long
// outage their connections would wait up to two more minutes for TCP's next retransmission. The transport therefore probes a peer
// that is called but does not respond. If the probe times out, the peer is silent: its connections are closed, and calls to it
// fail at once until it answers a probe.
const (
	probeInterval = 500 * time.Millisecond
	probeTimeout  = dialTimeout
	// probeMethod has no handler, so that a node of any version and epoch answers it with an error.
	probeMethod = 0
)

var errSilent = errors.New("the node does not respond")

// silenceDetector is the part of a peerClient that decides whether the peer is silent.
type silenceDetector struct {
	start  sync.Once
	silent atomic.Bool
	// started and ended count calls other than probes.
	started, ended atomic.Uint64
	responses      atomic.Uint64
	// conn carries only probes, which must not queue behind large messages.
	conn connSlot
}

// IsSilent reports whether calls to a node fail at once, because it has stopped responding.
func (t *Transport) IsSilent(node object.NodeID) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	p := t.peers[node]
	return p != nil && p.silence.silent.Load() && !p.stalled.Load()
}

// watchSilence runs until the transport is closed or the peer is replaced.
func (p *peerClient) watchSilence() {
	d := &p.silence
	var ended, responses uint64
	for backoff.Sleep(p.t.ctx, probeInterval) && p.isCurrent() {
		unanswered := d.started.Load() > ended && d.responses.Load() == responses
		ended = d.ended.Load()
		if unanswered {
			// If the probe fails early, calls fail by themselves too.
			if began := time.Now(); !p.probe() && time.Since(began) >= probeTimeout {
				p.awaitResponse()
			}
		}
		responses = d.responses.Load()
	}
}

// awaitResponse treats the peer as silent until it answers a probe.
func (p *peerClient) awaitResponse() {
	p.t.cfg.Logger.Debug("peer does not respond; closing its connections", "peer", p.node)
	p.silence.silent.Store(true)
	defer p.silence.silent.Store(false)
	for p.isCurrent() {
		p.closeCalls(errSilent)
		if !backoff.Sleep(p.t.ctx, redialAfterFailure) || p.probe() {
			return
		}
	}
}

// closeCalls closes the connections for calls. The next call dials again.
func (p *peerClient) closeCalls(cause error) {
	p.silence.conn.fail(cause)
	for i := range p.conn {
		p.conn[i].fail(cause)
	}
}

// probe reports whether the peer responds to a probe, or to any other call during the wait.
func (p *peerClient) probe() bool {
	ctx, cancel := context.WithTimeout(p.t.ctx, probeTimeout+2*p.roundTrip.estimate())
	defer cancel()
	before := p.silence.responses.Load()
	_, _ = p.callOn(ctx, &p.silence.conn, nil, probeMethod, nil)
	return p.silence.responses.Load() != before
}

func (p *peerClient) isCurrent() bool {
	p.t.mu.RLock()
	defer p.t.mu.RUnlock()
	return p.t.peers[p.node] == p
}

// fail closes the slot's connection, if it has one.
func (s *connSlot) fail(cause error) {
	s.mu.Lock()
	c := s.current
	s.mu.Unlock()
	if c != nil {
		c.fail(cause)
	}
}

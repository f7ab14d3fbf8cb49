package transport

import (
	"context"

	"github.com/ssmr/ssmr/internal/lib/fanout"
)

// The requests of one fanout.Round to a node travel as one message: a series of frames, in which all but the last have
// the kind frameRequestMore. The node answers with one message too, unless some handlers are slow. Each request keeps its
// own ID, deadline, cancellation and error.

// maxCombinedBytes is the largest request or response that waits for others.
const maxCombinedBytes = 16 << 10

// sendInRound is like send, but lets a small frame wait for the other members of a round. member may be nil.
func (o *frameWriter) sendInRound(ctx context.Context, member *fanout.Member, kind byte, id uint64, head, body []byte) bool {
	if member != nil && len(body) <= maxCombinedBytes && o.hasSpace() {
		frame := make([]byte, 0, frameHeader+len(head)+len(body))
		if member.Hold(o, appendFrame(frame, kind, id, head, body)) {
			return true
		}
	}
	member.Leave()
	return o.send(ctx, kind, id, head, body)
}

func (o *frameWriter) hasSpace() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.closed && len(o.pending) < maxPendingBytes
}

// SendTogether implements fanout.Destination. If the connection is closed, its reader fails the calls.
func (o *frameWriter) SendTogether(frames [][]byte) {
	const kindOffset = 4
	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		return
	}
	o.queueClock()
	for i, frame := range frames {
		if frame[kindOffset] == frameRequest && i < len(frames)-1 {
			frame[kindOffset] = frameRequestMore
		}
		o.pending = append(o.pending, frame...)
	}
	o.flushAndUnlock()
}

// responseRounds forms a round from the responses to each series of requests on a connection.
type responseRounds struct{ open *fanout.Round }

// join must be called for each request frame. It returns nil if the request came alone.
func (r *responseRounds) join(kind byte) *fanout.Member {
	if r.open == nil {
		if kind == frameRequest {
			return nil
		}
		r.open = new(fanout.Round)
	}
	member := r.open.Join()
	if kind == frameRequest {
		r.open.Seal()
		r.open = nil
	}
	return member
}

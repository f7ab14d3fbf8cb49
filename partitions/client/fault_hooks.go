package client

import (
	"context"
	"math/rand/v2"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
)

// withInjectedErrors returns a function that calls ask, but may lose the request or the reply.
func withInjectedErrors[T any](ctx context.Context, r *Router, ask func(object.NodeID) (T, error)) func(object.NodeID) (T, error) {
	return func(node object.NodeID) (none T, _ error) {
		switch {
		case inject.Now(inject.NotLeader):
			return none, &transport.NotLeader{}
		case inject.Now(inject.RequestLost):
			return none, transport.ErrInterrupted
		case inject.Now(inject.LeaderTimeout):
			switch rand.IntN(3) { // in the third case, no replica was reachable
			case 0:
				discardReply(r, node, ask)
				r.outcomeUnknown = true
			case 1: // the request was lost
				r.outcomeUnknown = true
			}
			return none, r.noResponse(ctx, ErrLeaderTimeout)
		case inject.Now(inject.ReplyLost):
			discardReply(r, node, ask)
			return none, transport.ErrInterrupted
		}
		return ask(node)
	}
}

// discardReply calls ask for its effect. It closes the cursor of a read, because injections would otherwise reach the
// limit on open cursors.
func discardReply[T any](r *Router, node object.NodeID, ask func(object.NodeID) (T, error)) {
	reply, err := ask(node)
	if chunk, ok := any(reply).(*command.ReadChunk); ok && err == nil {
		r.c.CloseCursor(r.p, chunk.Cursor)
	}
}

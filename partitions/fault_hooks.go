package partitions

import (
	"context"
	"math/rand/v2"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
)

// The functions in this file have an effect only in tests. See packages inject and crashpoint.

// withInjectedErrors returns a function that calls ask, but may lose the request or the reply.
func withInjectedErrors[T any](ctx context.Context, r *leaderRouter, ask func(object.NodeID) (T, error)) func(object.NodeID) (T, error) {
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
			return none, r.noResponse(ctx, errLeaderTimeout)
		case inject.Now(inject.ReplyLost):
			discardReply(r, node, ask)
			return none, transport.ErrInterrupted
		}
		return ask(node)
	}
}

// discardReply calls ask for its effect. It closes the cursor of a read, because injections would otherwise reach the
// limit on open cursors.
func discardReply[T any](r *leaderRouter, node object.NodeID, ask func(object.NodeID) (T, error)) {
	reply, err := ask(node)
	if chunk, ok := any(reply).(*command.ReadChunk); ok && err == nil {
		r.c.CloseCursor(r.p, chunk.Cursor)
	}
}

// injectedRejection returns a rejectionError for the commands of one log entry, or nil. No earlier attempt of the
// commands may be in the log.
func injectedRejection(commands []command.Body) error {
	_, writes := commands[0].(*command.Write)
	b, prepares := commands[0].(*command.Prepare)
	switch {
	case !writes && !prepares:
	case inject.Now(inject.Busy):
		return rejectionError(command.Busy)
	case (writes || len(b.Part.Writes)+len(b.Part.Ranges) > 0) && inject.Now(inject.StaleEvaluation):
		return rejectionError(command.EvaluationStale)
	case mayAwait(commands[0]) && inject.Now(inject.NotArrived):
		return rejectionError(command.NotArrived)
	case writes:
	case b.Grant != (command.LockGrant{}) && inject.Now(inject.LocksLost):
		return rejectionError(command.LocksLost)
	case !b.Wait && inject.Now(inject.PrepareLocked):
		if len(b.Participants) > len(commands) && rand.IntN(2) == 0 {
			return rejectionError(command.RowLocked)
		}
		return rejectionError(command.Locked)
	}
	return nil
}

// passProposal calls Hook.Before or Hook.After for a command that this leader proposes.
func (a *logAdmission) passProposal(ctx context.Context, point func(crashpoint.Hook, context.Context, any), body command.Body) {
	if a.crashPoints == nil {
		return
	}
	if b, ok := body.(*command.Prepare); ok && len(b.BulkLoadSpans) > 0 {
		ctx = crashpoint.Within(ctx, crashpoint.BulkLoad)
	}
	point(a.crashPoints, ctx, crashpoint.Proposal{Command: body})
}

// passCrashPoint marks the point after the entry's proposal. Call it before the entry is finished or detached.
func (e admittedEntry) passCrashPoint(ctx context.Context) {
	if e.a.crashPoints == nil {
		return
	}
	e.a.mu.Lock()
	body := e.a.inFlight[e.a.head+int(e.number-e.a.first)].body
	e.a.mu.Unlock()
	e.a.passProposal(ctx, crashpoint.Hook.After, body)
}

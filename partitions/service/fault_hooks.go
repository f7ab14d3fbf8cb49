package service

import (
	"context"
	"math/rand/v2"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// The functions in this file have an effect only in tests. See packages inject and crashpoint.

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
	if b, ok := body.(*command.Prepare); ok && len(b.Bulk.Spans) > 0 {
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

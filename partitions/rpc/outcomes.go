package rpc

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// RejectionOf returns the rejection in an outcome, or nil.
func RejectionOf(outcome any) *command.Rejection {
	switch o := outcome.(type) {
	case *command.Result:
		return o.Rejection
	case *command.DepartResult:
		return o.Rejection
	case *command.Vote:
		return o.Rejection
	}
	return nil
}

// WasCanceled reports whether an outcome is a rejection with command.Cancelled.
func WasCanceled(outcome any) bool {
	rejection := RejectionOf(outcome)
	return rejection != nil && rejection.Reason == command.Cancelled
}

// AsVote converts partition p's outcome of a Prepare to a vote.
func AsVote(p object.PartitionID, outcome any) (*command.Vote, error) {
	switch o := outcome.(type) {
	case *command.Vote:
		return o, nil
	case *command.Result: // the replica failed before it looked at the part
		if o.Rejection != nil || o.Err != nil {
			return &command.Vote{Rejection: o.Rejection, Err: o.Err}, nil
		}
	}
	return nil, pgerror.New(pgerror.InternalError, "partition %d answered a transaction with %T", p, outcome)
}

// Commits reports whether body was a complete transaction and outcome shows that it committed.
func Commits(body command.Body, outcome any) bool {
	b, ok := body.(*command.Prepare)
	if !ok || len(b.Participants) > 1 || b.More {
		return false
	}
	vote, ok := outcome.(*command.Vote)
	return ok && vote.Yes() && !b.Continues && !slices.ContainsFunc(vote.Results, func(r *command.Result) bool { return len(r.Rest) > 0 })
}

// RejectionVote returns a vote that rejects a Prepare.
func RejectionVote(reason command.RejectionReason) *command.Vote {
	return &command.Vote{Rejection: &command.Rejection{Reason: reason}}
}

// RejectedOutcome wraps a rejection in the outcome type that matches the command.
func RejectedOutcome(body command.Body, rejection *command.Rejection) any {
	switch body.(type) {
	case *command.Depart:
		return &command.DepartResult{Rejection: rejection}
	case *command.Prepare:
		return &command.Vote{Rejection: rejection}
	}
	return &command.Result{Rejection: rejection}
}

// SingleEntryRejection builds the outcomes of a log entry that is not proposed because commands[at] was rejected.
func SingleEntryRejection(assign []byte, commands []Command, at int, reason command.RejectionReason) []any {
	outcomes := make([]any, 0, len(commands)+1)
	if assign != nil {
		outcomes = append(outcomes, new(command.AssignResult))
	}
	for i, c := range commands {
		why := command.Aborted
		if i == at {
			why = reason
		}
		outcomes = append(outcomes, RejectedOutcome(c.Body, &command.Rejection{Reason: why}))
	}
	return outcomes
}

// ReturningTooLargeVote returns the vote for a statement whose RETURNING rows exceed MaxReturningBytes.
func ReturningTooLargeVote() *command.Vote {
	return &command.Vote{Err: pgerror.New(pgerror.ProgramLimitExceeded, "RETURNING produces more than %d bytes", MaxReturningBytes)}
}

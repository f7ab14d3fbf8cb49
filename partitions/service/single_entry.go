package service

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/state"
)

// ExecuteSingleEntry implements rpc.Service.
func (s *Service) ExecuteSingleEntry(ctx context.Context, from object.NodeID, assign []byte, commands []rpc.Command, resent bool) (_ []any, err error) {
	if len(commands) == 0 {
		return nil, rpc.ErrMalformed
	}
	replicas, addressed := make([]*replica, len(commands)), make([]replication.AddressedCommand, 0, len(commands)+1)
	if assign != nil {
		addressed = append(addressed, replication.AddressedCommand{To: object.OracleMachine, Command: assign})
	}
	for i, c := range commands {
		r, err := s.replica(c.Partition)
		if err != nil {
			return nil, err
		}
		if !state.CanUseSingleEntry(c.Body) {
			return nil, rpc.ErrMalformed
		}
		if i > 0 && r.group.ID() != replicas[0].group.ID() {
			return nil, rpc.ErrSeparated
		}
		replicas[i] = r
		addressed = append(addressed, replication.AddressedCommand{To: c.Partition.Machine(), Command: c.Encoded})
	}
	if assign != nil && replicas[0].group.ID() != object.OracleRaftGroup {
		return nil, rpc.ErrSeparated
	}
	if !replicas[0].group.IsLeader() {
		return nil, replicas[0].notLeader()
	}
	replicas[0].origins.Record(from)
	for i, r := range replicas {
		if ready, err := r.awaitMovingObjects(ctx, commands[i].Body); err != nil {
			return nil, err
		} else if !ready && !resent {
			r.rejected.Add(1)
			return rpc.SingleEntryRejection(assign, commands, i, command.NotArrived), nil
		}
	}
	bodies := make([]command.Body, len(commands))
	for i := range commands {
		bodies[i] = commands[i].Body
	}
	pass, err := replicas[0].acquireCommandLocks(ctx, resent, bodies...)
	var why rejectionError
	switch {
	case errors.As(err, &why) && !resent:
		replicas[0].rejected.Add(1)
		return rpc.SingleEntryRejection(assign, commands, 0, command.RejectionReason(why)), nil
	case err != nil && why == 0:
		return nil, err
	}
	committed := false
	defer func() { replicas[0].releaseCommandLocks(pass, committed, err) }()
	if err := replicas[0].locks.awaitCheckpoint(ctx); err != nil {
		return nil, err
	}
	for i, c := range commands {
		if with := withCurrentGrant(c.Body, pass); with != nil {
			commands = slices.Clone(commands) // a local client may send the slice again
			commands[i] = c.WithBody(with)
			addressed[len(addressed)-len(commands)+i].Command = commands[i].Encoded
		}
	}
	result, err := evaluateAndPropose(ctx, pass.Term(), replicas, commands, addressed, resent, why != 0)
	if errors.Is(err, replication.ErrTooLarge) {
		return rpc.SingleEntryRejection(assign, commands, 0, command.Cancelled), nil
	}
	if err != nil {
		return nil, err
	}
	outcomes, several := result.([]any)
	if !several {
		outcomes = []any{result}
	}
	first := len(outcomes) - len(replicas)
	committed = !slices.ContainsFunc(outcomes[first:], func(o any) bool {
		vote, ok := o.(*command.Vote)
		return !ok || !vote.Yes()
	})
	for i, r := range replicas {
		r.recordExecuted(commands[i].Body, outcomes[first+i])
	}
	return outcomes, nil
}

// evaluateAndPropose evaluates the commands of unbounded cost, then proposes all commands in one log entry. The
// caller sets late if it has to reject the commands but an earlier attempt may be in the log. evaluateAndPropose
// then executes nothing, and only fetches the outcome of that attempt (see OutcomeProbes).
func evaluateAndPropose(ctx context.Context, lockTerm uint64, replicas []*replica, commands []rpc.Command, addressed []replication.AddressedCommand, resent, late bool) (any, error) {
	bounded := !late
	for i, r := range replicas {
		bounded = bounded && !r.needsEvaluation(commands[i].Body, len(commands))
	}
	first := len(addressed) - len(commands)
	switch {
	case bounded:
	case resent:
		commands = rpc.OutcomeProbes(commands)
		for i, c := range commands {
			addressed[first+i].Command = c.Encoded
		}
	case first > 0: // evaluation needs the locations, which the oracle has not assigned yet
		return nil, replication.ErrTooLarge
	default:
		return executeEvaluated(ctx, lockTerm, replicas, commands)
	}
	cost := costOf(replicas, commands)
	if b, ok := commands[0].Body.(*command.Prepare); ok && cost > state.EntryCost && !resent && len(b.Participants) == len(commands) {
		return nil, replication.ErrTooLarge
	}
	e, err := replicas[0].admission.proposeSingleEntry(ctx, replicas[0].group, lockTerm, commands, addressed, cost)
	if err != nil {
		return nil, err
	}
	return e.result(ctx)
}

// costOf returns the total estimated execution time of the commands.
func costOf(replicas []*replica, commands []rpc.Command) (all time.Duration) {
	for i, r := range replicas {
		all += r.machine.Cost(commands[i].Body)
	}
	return all
}

package service

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/replication"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// needsEvaluation reports whether the leader must evaluate body before proposing it. commands is the number of
// commands in the log entry.
func (r *replica) needsEvaluation(body command.Body, commands int) bool {
	return !r.machine.HasBoundedCost(body) || validatesOnLeader(body, commands) || r.mayCarryOtherRegions(body, commands)
}

// mayCarryOtherRegions reports whether body may contain the values of another region's rows, which must not be logged.
// All participants of a write get the same expression, with all parameters of the statement.
func (r *replica) mayCarryOtherRegions(body command.Body, commands int) bool {
	b, ok := body.(*command.Prepare)
	return ok && len(b.Participants) > commands && slices.ContainsFunc(b.Part.Writes, func(w *command.Write) bool {
		return len(w.PushdownExpr) > 0 && r.machine.MaySpanRegions(w.Table)
	})
}

// inheritQueue registers the commands in the state machine's lock queue as in flight, once per term. A previous
// leader may have proposed them, and they execute whenever their lock is released.
func (r *replica) inheritQueue() {
	r.inheritMu.Lock()
	defer r.inheritMu.Unlock()
	role := r.group.Role()
	if !role.Leading || role.Term == r.inheritedTerm {
		return
	}
	for _, p := range r.machine.Waiting() {
		r.admission.trackQueued(r.id, p)
	}
	r.inheritedTerm = role.Term
}

// executeEvaluated executes commands of one Raft group in one log entry, after evaluating those that need it on the
// leader. For a single command it returns that command's outcome, and for several an []any of outcomes. lockTerm is the
// argument of checkTerm.
func executeEvaluated(ctx context.Context, lockTerm uint64, replicas []*replica, commands []rpc.Command) (any, error) {
	a, g := replicas[0].admission, replicas[0].group
	role := g.Role()
	if !role.Leading {
		return nil, replicas[0].notLeader()
	}
	list, reads := make([]*leaderEvaluation, len(commands)), make([]*readSet, 0, len(commands))
	defer func() {
		for _, v := range list {
			if v != nil {
				v.close()
			}
		}
	}()
	for i, c := range commands {
		if !replicas[i].needsEvaluation(c.Body, len(commands)) {
			continue
		}
		v, err := newEvaluation(ctx, replicas[i], c.Body, len(commands))
		if err != nil && pgerror.As(err) == nil {
			return nil, err
		} else if err != nil {
			return failureOutcome(commands, i, &command.Vote{Err: pgerror.As(err)}), nil
		}
		list[i], reads = v, append(reads, v.reads)
	}
	began := time.Now()
	var pause backoff.Exponential
evaluating:
	for round := 0; ; round++ {
		ready, all := slices.Clone(commands), true
		for i, v := range list {
			if v == nil {
				continue
			}
			if round == optimisticRounds {
				v.reads.latch()
			}
			vote, err := v.run(ctx, round == 0)
			if err != nil {
				return nil, err
			}
			if vote.Rejection != nil && vote.Rejection.Reason == command.Locked && (v.wait == 0 || time.Since(began) < v.wait) {
				// The wait timed out. Release the latch so that it does not block other writers needlessly, then
				// retry. A no-wait evaluation is rejected at once, so it would spin without the pause.
				v.reads.unlatch()
				if !backoff.Sleep(ctx, pause.Next(minEvaluationPause, maxEvaluationPause)) {
					return nil, ctx.Err()
				}
				round = -1
				continue evaluating
			}
			if !vote.Yes() {
				return failureOutcome(commands, i, vote), nil
			}
			body, last := v.next(role.Term)
			if vote, err := v.awaitBulkLoads(ctx, body); err != nil {
				return nil, err
			} else if vote != nil {
				return failureOutcome(commands, i, vote), nil
			}
			all = all && last
			ready[i] = rpc.Command{Partition: commands[i].Partition, Encoded: encodeNext(commands[i].Encoded, body, last), Body: body}
		}
		// The check of the read sets and the proposal are one step, so no conflicting write can enter the log between
		// them. The commands carry the term, because this node does not see the writes of another leader.
		e, entered, err := a.proposeEvaluated(ctx, g, lockTerm, ready, costOf(replicas, ready), reads)
		switch {
		case errors.Is(err, replication.ErrTooLarge):
			return failureOutcome(commands, 0, &command.Vote{Err: pgerror.New(pgerror.ProgramLimitExceeded,
				"changes of the statement in one partition do not fit in a log entry")}), nil
		case err != nil:
			return nil, err
		case !entered:
			continue
		}
		outcome, err := e.result(ctx)
		if vote, ok := outcome.(*command.Vote); err != nil || all || !ok || !vote.Yes() {
			return outcome, err
		}
		return list[0].stageRest(ctx, role.Term, ready[0].Body.(*command.Prepare), commands[0].Encoded)
	}
}

// failureOutcome builds the outcome of a log entry that is not executed because commands[at] failed with vote.
func failureOutcome(commands []rpc.Command, at int, vote *command.Vote) any {
	if len(commands) > 1 {
		outcomes := rpc.SingleEntryRejection(nil, commands, at, command.Aborted)
		outcomes[at] = vote
		return outcomes
	}
	if _, ok := commands[0].Body.(*command.Write); ok {
		return &command.Result{Rejection: vote.Rejection, Err: vote.Err}
	}
	return vote
}

// stageRest stages the changes that did not fit in the first command. While it runs, other writers are blocked by
// the locks that the first command took. If staging fails, the transaction is aborted in this partition and the
// command must not be resent.
func (v *leaderEvaluation) stageRest(ctx context.Context, term uint64, first *command.Prepare, encoded []byte) (any, error) {
	v.reads.close()
	v.staged = true
	body, last := first, false
	for {
		v.bufferRows(body.Evaluated.Results[0].Rows)
		if v.returningBytes > rpc.MaxReturningBytes {
			return v.abort(ctx, rpc.ReturningTooLargeVote()), nil
		}
		clear(v.changes[:len(body.Part.Effects)])
		v.changes = v.changes[len(body.Part.Effects):]
		if len(v.changes) == 0 && len(v.remaining) > 0 {
			v.changes = nil
			_ = v.held.Set(ctx, min(v.returningBytes, v.held.Bytes())) // only releases memory, so it cannot fail
			vote, err := v.evaluate(ctx, true)
			if err != nil || !vote.Yes() {
				return v.abort(ctx, vote), nil
			}
		}
		body, last = v.next(term)
		if err := v.r.cfg.CheckSpace.AdmitPart(v.r.id, &body.Part); err != nil {
			return v.abort(ctx, &command.Vote{Err: pgerror.As(err)}), nil
		}
		e, err := v.r.propose(ctx, encodeNext(encoded, body, last), body)
		if err != nil {
			return v.abort(ctx, nil), nil
		}
		outcome, err := e.result(ctx)
		vote, ok := outcome.(*command.Vote)
		switch {
		case last && errors.Is(err, transport.ErrInterrupted):
			return nil, err // it may be prepared; any other error would imply that nothing is staged
		case err != nil || !ok || !vote.Yes():
			return v.abort(ctx, vote), nil
		case last:
			whole := *vote.Results[0]
			whole.Rows = append(v.rows, whole.Rows...)
			return &command.Vote{Results: []*command.Result{&whole}, Timestamp: vote.Timestamp}, nil
		}
	}
}

// bufferRows buffers the RETURNING rows of changes that have been staged.
func (v *leaderEvaluation) bufferRows(rows [][]byte) {
	v.rows = append(v.rows, rows...)
	for _, row := range rows {
		v.returningBytes += int64(len(row))
	}
}

// encodeNext encodes a command built by leaderEvaluation.next. Only the last command carries the ID of the client's
// original command. The others have no ID.
func encodeNext(sent []byte, body *command.Prepare, last bool) []byte {
	if last {
		return command.WithBody(sent, body)
	}
	return command.AppendCommand(nil, &command.Command{Body: body})
}

// abort discards the staged changes of a transaction that is not prepared and never will be. It returns the given
// vote. A nil vote means that the leader could not continue, and abort then returns a command.EvaluationStale
// rejection.
func (v *leaderEvaluation) abort(ctx context.Context, vote *command.Vote) *command.Vote {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	body := &command.Finalize{Abort: []object.TransactionID{v.body.(*command.Prepare).Transaction}}
	e, err := v.r.propose(ctx, command.AppendCommand(nil, &command.Command{Body: body}), body)
	if err == nil {
		_, _ = e.result(ctx) // if this fails, the sender or the leader's recovery aborts it later
	}
	if vote == nil {
		vote = rpc.RejectionVote(command.EvaluationStale)
	}
	return vote
}

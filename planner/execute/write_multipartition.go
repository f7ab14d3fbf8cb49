package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
)

// transact executes the write atomically on several partitions. If some objects have moved, it returns nil without
// having written anything, and the caller must run another round.
func (w *writeOperation) transact(ctx context.Context, groups []partitionBatch) error {
	parts, err := w.buildParts(ctx, groups)
	if err != nil {
		return err
	}
	t := &command.Transaction{Parts: parts}
	wait := retryBackoff{budget: w.x.cfg.RetryBudget, rand: w.x.cfg.Rand}
	for tries := 1; ; tries++ {
		wait.pauseLimit = 0
		votes, err := w.x.deps.Partitions.Transact(ctx, t)
		if err != nil {
			return writeError(ctx, err)
		}
		verdict, err := w.countVotes(ctx, groups, votes, tries, &wait)
		switch {
		case err != nil:
			return err
		case verdict == outcomeCommitted:
			return w.recordResults(ctx, groups, votes)
		case verdict == outcomeRedirected:
			return nil
		}
		w.f.retried()
	}
}

// buildParts builds one transaction part for each batch.
func (w *writeOperation) buildParts(ctx context.Context, groups []partitionBatch) ([]command.ParticipantPart, error) {
	parts := make([]command.ParticipantPart, len(groups))
	for i, g := range groups {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		cmd, err := w.commandFor(ctx, g)
		if err != nil {
			return nil, err
		}
		parts[i] = command.ParticipantPart{Partition: g.part, Part: command.TransactionPart{Writes: []*command.Write{cmd}}}
	}
	return parts, nil
}

// voteOutcome is the combined result of the partitions' votes.
type voteOutcome uint8

const (
	outcomeCommitted  voteOutcome = iota // all partitions executed their part
	outcomeRedirected                    // nothing was executed, because some objects have moved
	outcomeRetry                         // nothing was executed; send the same request again
)

// countVotes combines the partitions' votes into an outcome, and handles any rejections.
func (w *writeOperation) countVotes(ctx context.Context, groups []partitionBatch, votes []*command.Vote, tries int, wait *retryBackoff) (voteOutcome, error) {
	if len(votes) != len(groups) {
		return outcomeCommitted, internalError("got %d votes for %d parts", len(votes), len(groups))
	}
	sum, unasked := outcomeCommitted, -1
	for i, v := range votes {
		switch {
		case v.Yes():
			continue
		case v.Rejection != nil && v.Rejection.Reason == command.Aborted:
			unasked = i // usually caused by another partition's vote
			continue
		case v.Err != nil:
			return outcomeCommitted, v.Err
		case w.cmd.Home && v.Rejection != nil && v.Rejection.Reason == command.WrongPartition:
			w.cmd.Home, sum = false, outcomeRedirected
			continue
		case v.Rejection == nil:
			return outcomeCommitted, internalError("partition %d reported a read conflict for a write without reads", groups[i].part)
		case w.ranges.spans == nil && isRoutingResult(v.Rejection, false, tries):
			w.handleRejection(groups[i], v.Rejection)
			sum = outcomeRedirected
			continue
		}
		if v.Rejection.Reason == command.NotArrived {
			wait.pauseLimit = transitPause
		}
		if err := w.x.handleRejection(ctx, groups[i].part, w.table, v.Rejection, wait); err != nil {
			return outcomeCommitted, err
		}
		if sum == outcomeCommitted {
			sum = outcomeRetry
		}
	}
	if sum == outcomeCommitted && unasked >= 0 {
		return outcomeRetry, w.x.handleRejection(ctx, groups[unasked].part, w.table, votes[unasked].Rejection, wait)
	}
	return sum, nil
}

// recordResults records the results of a committed write from all partitions. Objects reported as absent need no
// further confirmation.
func (w *writeOperation) recordResults(ctx context.Context, groups []partitionBatch, votes []*command.Vote) error {
	for i, g := range groups {
		if len(votes[i].Results) != 1 || votes[i].Results[0] == nil {
			return internalError("partition %d returned %d results for one write", g.part, len(votes[i].Results))
		}
		if err := w.recordResult(ctx, g, votes[i].Results[0]); err != nil {
			return err
		}
	}
	return nil
}

package dml

import (
	"context"
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// errRangeLocked means that a transaction has locked a row in the key ranges of a write. Nothing was written.
var errRangeLocked = errors.New("dml: a row in the key ranges is locked")

// transact executes the write atomically on several partitions. If some objects have moved, it returns nil without
// having written anything, and the caller must run another round.
func (w *writeOperation) transact(ctx context.Context, batches []routing.Batch) error {
	parts, err := w.buildParts(ctx, batches)
	if err != nil {
		return err
	}
	t := &command.Transaction{Parts: parts, ReportsRowLocks: w.ranges.spans != nil && !w.ranges.waits}
	wait := w.svc.router.NewBackoff()
	for tries := 1; ; tries++ {
		wait.PauseLimit = 0
		votes, err := w.svc.deps.Partitions.Transact(wait.Attempt(ctx), t)
		if err != nil {
			return routing.WriteError(ctx, err)
		}
		verdict, err := w.countVotes(ctx, batches, votes, tries, &wait)
		switch {
		case err != nil:
			return err
		case verdict == outcomeCommitted:
			return w.recordResults(ctx, batches, votes)
		case verdict == outcomeRedirected:
			return nil
		}
		w.Stats.RecordRetry()
	}
}

// buildParts builds one transaction part for each batch.
func (w *writeOperation) buildParts(ctx context.Context, batches []routing.Batch) ([]command.ParticipantPart, error) {
	parts := make([]command.ParticipantPart, len(batches))
	for i, batch := range batches {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		cmd, err := w.commandFor(ctx, batch)
		if err != nil {
			return nil, err
		}
		parts[i] = command.ParticipantPart{Partition: batch.Partition, Part: command.TransactionPart{Writes: []*command.Write{cmd}}}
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
func (w *writeOperation) countVotes(ctx context.Context, batches []routing.Batch, votes []*command.Vote, tries int, wait *routing.Backoff) (voteOutcome, error) {
	if len(votes) != len(batches) {
		return outcomeCommitted, fmt.Errorf("dml: got %d votes for %d parts", len(votes), len(batches))
	}
	sum, aborted := outcomeCommitted, -1
	for i, v := range votes {
		switch {
		case v.Yes():
			continue
		case v.Rejection != nil && v.Rejection.Reason == command.Aborted:
			aborted = i // usually caused by another partition's vote
			continue
		case v.Err != nil:
			return outcomeCommitted, v.Err
		case w.cmd.Home && v.Rejection != nil && v.Rejection.Reason == command.WrongPartition:
			w.cmd.Home, sum = false, outcomeRedirected
			continue
		case v.Rejection == nil:
			return outcomeCommitted, fmt.Errorf("dml: partition %d reported a read conflict for a write without reads", batches[i].Partition)
		case w.ranges.spans != nil && !w.ranges.waits && v.Rejection.Reason == command.RowLocked:
			return outcomeCommitted, errRangeLocked
		case w.ranges.spans == nil && routing.Answered(v.Rejection, false, tries):
			w.HandleRejection(batches[i], v.Rejection)
			sum = outcomeRedirected
			continue
		}
		if v.Rejection.Reason == command.NotArrived {
			wait.PauseLimit = routing.TransitPause
		}
		if err := w.svc.router.HandleRejection(ctx, batches[i].Partition, w.Table, v.Rejection, wait); err != nil {
			return outcomeCommitted, err
		}
		if sum == outcomeCommitted {
			sum = outcomeRetry
		}
	}
	if sum == outcomeCommitted && aborted >= 0 {
		return outcomeRetry, w.svc.router.HandleRejection(ctx, batches[aborted].Partition, w.Table, votes[aborted].Rejection, wait)
	}
	return sum, nil
}

// recordResults records the results of a committed write from all partitions. Objects reported as absent need no
// further confirmation.
func (w *writeOperation) recordResults(ctx context.Context, batches []routing.Batch, votes []*command.Vote) error {
	for i, batch := range batches {
		if len(votes[i].Results) != 1 || votes[i].Results[0] == nil {
			return fmt.Errorf("dml: partition %d returned %d results for one write", batch.Partition, len(votes[i].Results))
		}
		if err := w.recordResult(ctx, batch, votes[i].Results[0]); err != nil {
			return err
		}
	}
	return nil
}

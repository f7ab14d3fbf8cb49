package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
)

// transact executes the write atomically on several partitions. If some objects have moved, it returns nil without
// having written anything, and the caller must run another round.
func (w *writing) transact(ctx context.Context, groups []group) error {
	parts, err := w.shares(ctx, groups)
	if err != nil {
		return err
	}
	t := &command.Transaction{Parts: parts}
	wait := waiter{patience: w.x.cfg.Patience, rand: w.x.cfg.Rand}
	for tries := 1; ; tries++ {
		wait.most = 0
		votes, err := w.x.deps.Partitions.Transact(ctx, t)
		if err != nil {
			return unanswered(ctx, err)
		}
		verdict, err := w.count(ctx, groups, votes, tries, &wait)
		switch {
		case err != nil:
			return err
		case verdict == isDone:
			return w.takeAll(ctx, groups, votes)
		case verdict == isElsewhere:
			return nil
		}
		w.f.retried()
	}
}

// buildParts builds one transaction part for each batch.
func (w *writing) shares(ctx context.Context, groups []group) ([]command.Share, error) {
	parts := make([]command.Share, len(groups))
	for i, g := range groups {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		cmd, err := w.part(ctx, g)
		if err != nil {
			return nil, err
		}
		parts[i] = command.Share{Partition: g.part, Part: command.Part{Writes: []*command.Write{cmd}}}
	}
	return parts, nil
}

// voteOutcome is the combined result of the partitions' votes.
type verdict uint8

const (
	isDone      verdict = iota // all partitions executed their part
	isElsewhere                // nothing was executed, because some objects have moved
	isAgain                    // nothing was executed; send the same request again
)

// countVotes combines the partitions' votes into an outcome, and handles any rejections.
func (w *writing) count(ctx context.Context, groups []group, votes []*command.Vote, tries int, wait *waiter) (verdict, error) {
	if len(votes) != len(groups) {
		return isDone, internalError("got %d votes for %d parts", len(votes), len(groups))
	}
	sum, unasked := isDone, -1
	for i, v := range votes {
		switch {
		case v.Yes():
			continue
		case v.Refusal != nil && v.Refusal.Reason == command.Aborted:
			unasked = i // usually caused by another partition's vote
			continue
		case v.Err != nil:
			return isDone, v.Err
		case w.cmd.Home && v.Refusal != nil && v.Refusal.Reason == command.Elsewhere:
			w.cmd.Home, sum = false, isElsewhere
			continue
		case v.Refusal == nil:
			return isDone, internalError("partition %d reported a read conflict for a write without reads", groups[i].part)
		case w.ranges.spans == nil && final(v.Refusal, false, tries):
			w.refused(groups[i], v.Refusal)
			sum = isElsewhere
			continue
		}
		if v.Refusal.Reason == command.Awaited {
			wait.most = transitPause
		}
		if err := w.x.remedy(ctx, groups[i].part, w.table, v.Refusal, wait); err != nil {
			return isDone, err
		}
		if sum == isDone {
			sum = isAgain
		}
	}
	if sum == isDone && unasked >= 0 {
		return isAgain, w.x.remedy(ctx, groups[unasked].part, w.table, votes[unasked].Refusal, wait)
	}
	return sum, nil
}

// recordResults records the results of a committed write from all partitions. Objects reported as absent need no
// further confirmation.
func (w *writing) takeAll(ctx context.Context, groups []group, votes []*command.Vote) error {
	for i, g := range groups {
		if len(votes[i].Results) != 1 || votes[i].Results[0] == nil {
			return internalError("partition %d returned %d results for one write", g.part, len(votes[i].Results))
		}
		if err := w.take(ctx, g, votes[i].Results[0]); err != nil {
			return err
		}
	}
	return nil
}

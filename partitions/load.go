package partitions

import (
	"context"
	"errors"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/partitions/attempt"
)

// errNotStaged says that a participant has not taken a command of a load. Its share says why.
var errNotStaged = errors.New("a participant has not taken a part of the load")

// load is run for a transaction with a load. The participants stage their parts and lock the load's ranges, one after another;
// then they stage the load side by side; then one more command prepares each. Until that one is sent the transaction
// cannot be committed, whatever became of the others.
func (x *transaction) load(ctx context.Context, l *command.Load) ([]*command.Vote, error) {
	x.register()
	x.loaded = l.Spans
	err := x.lockLoad()
	if err == nil {
		err = l.Stream(x.stageLoad)
	}
	x.abandoned = err != nil
	for i := range x.shares {
		x.shares[i].chunks = []chunk{{}}
	}
	x.begin(attempt.New(x.participants, false))
	votes, failure := x.await(ctx)
	if err != nil && !errors.Is(err, errNotStaged) {
		return nil, err
	}
	return votes, failure
}

// lockLoad sends each participant its part, and has it lock the load's ranges. The parts come first: key ranges that were read
// are compared before the load is in them.
func (x *transaction) lockLoad() error {
	for i := range x.shares {
		s := &x.shares[i]
		var commands []*command.Prepare
		for _, c := range split(s.part) {
			commands = append(commands, &command.Prepare{Part: c.part})
		}
		for _, b := range append(commands, &command.Prepare{Loaded: x.loaded}) {
			vote := x.sendMore(s, b)
			if vote == nil || !vote.Yes() {
				s.vote = vote
				return errNotStaged
			}
		}
	}
	return nil
}

// stageLoad is a command.Stage. The loads of a node take turns, so that others' commands are not behind a batch of each.
func (x *transaction) stageLoad(parts []command.Share) ([]*command.Vote, error) {
	select {
	case x.c.loading <- struct{}{}:
		defer func() { <-x.c.loading }()
	case <-x.ctx.Done():
		return nil, x.c.notExecuted(x.ctx, x.participants[0])
	}
	votes := make([]*command.Vote, len(parts))
	var sending sync.WaitGroup
	for i := range parts {
		s := x.share(parts[i].Partition)
		if s == nil { // it was added meanwhile
			votes[i] = refusedVote(command.Aborted)
			continue
		}
		sending.Go(func() { votes[i] = x.sendMore(s, &command.Prepare{Part: parts[i].Part, Loaded: x.loaded}) })
	}
	sending.Wait()
	for _, v := range votes {
		if v == nil {
			return nil, errNotStaged
		}
	}
	return votes, nil
}

// sendMore sends a participant a command that is not its last. The vote is nil where the attempt cannot go on.
func (x *transaction) sendMore(s *share, b *command.Prepare) *command.Vote {
	if x.ctx.Err() != nil {
		s.err = x.c.notExecuted(x.ctx, s.partition)
		return nil
	}
	b.Transaction, b.Participants, b.Owner, b.Grant = x.id, x.participants, x.owner, s.grant
	b.Wait, b.More, b.Continues = true, true, s.sent > 0
	patience := orderedTime // it may hold locks that others wait for
	if len(b.Loaded) > 0 && len(b.Part.Effects) > 0 {
		patience = 0 // it meets none
	}
	outcome, err := x.c.sendWaiting(x.ctx, s.partition, patience, b)
	var vote *command.Vote
	if err == nil {
		vote, err = asVote(s.partition, outcome)
	}
	switch {
	case err != nil:
		s.err = err
		return nil
	case vote.Refusal != nil && (vote.Refusal.Reason == command.Aborted || vote.Refusal.Reason == command.Expired):
		return nil // the next attempt begins anew
	case vote.Yes():
		s.sent++
	}
	return vote
}

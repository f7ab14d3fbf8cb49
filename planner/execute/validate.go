package execute

import (
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/rwset"
)

// maxValidations limits the rounds of validation before falling back to a snapshot.
const maxValidations = 5

// validate proves that there was one instant at which all reads of the transaction were valid. held lists the
// partitions that have just been read at a common instant.
//
// That instant qualifies if the other partitions report no relevant changes. If data has changed but compares equal
// to the earlier read, it may have differed in between. The candidate instant then moves to the time of the
// comparison, and the other partitions are asked again. (An object with an unchanged revision never differed.) For
// ids without a location, the oracle is asked before the partitions, and the time of its answer is the candidate
// instant. later is true if the proven instant is not the one at which held was read.
func (t *Transaction) validate(ctx context.Context, stats *routing.Stats, held []object.PartitionID) (later bool, err error) {
	doubt := t.readWriteSet.InDoubt()
	if doubt {
		held, later = nil, true
	}
	for range maxValidations {
		u := t.readWriteSet.PendingValidation(held, doubt)
		if len(u.Objects)+len(u.Partitions) == 0 {
			return later, nil
		}
		if err := t.compare(ctx, stats, &u); err != nil {
			return false, err
		}
		later = later || len(u.MayHaveReverted) > 0
		switch doubted := t.readWriteSet.InDoubt(); {
		case len(u.MayHaveReverted) == 0:
			held, doubt = slices.Concat(held, u.Partitions), false
		case len(u.MayHaveReverted) == 1 && !doubted:
			held, doubt = u.MayHaveReverted, false
		default:
			held, doubt = nil, doubted
		}
	}
	return true, t.compareInSnapshot(ctx, stats)
}

// compare asks partitions for their changes, and compares the reads that these may affect.
func (t *Transaction) compare(ctx context.Context, stats *routing.Stats, u *rwset.PendingValidation) error {
	p, err := t.newRouter(ctx, stats, u.Objects, u.Ranges, false)
	if err != nil {
		return err
	}
	for {
		if err := p.place(ctx); err != nil {
			return err
		}
		shares, err := p.buildParts(ctx)
		if err != nil {
			return err
		}
		questions := make([]command.ValidateRequest, len(shares), len(shares)+len(u.Partitions))
		for i := range shares {
			questions[i].Part = shares[i].Part
		}
		at := make([]int, len(u.Partitions)) // index in questions for each of u.Partitions
		for n, p := range u.Partitions {
			i := slices.IndexFunc(shares, func(s command.ParticipantPart) bool { return s.Partition == p })
			if i < 0 {
				i, shares, questions = len(shares), append(shares, command.ParticipantPart{Partition: p}), append(questions, command.ValidateRequest{})
			}
			at[n], questions[i].Since = i, u.Since[n]
		}
		answers, err := t.validateParts(ctx, shares, func(ctx context.Context, i int) (*command.ValidateResult, error) {
			return t.x.deps.Partitions.Validate(ctx, shares[i].Partition, &questions[i])
		})
		if err != nil {
			return err
		}
		if done, err := p.processVotes(ctx, shares, votesOf(answers)); err != nil {
			return err
		} else if !done {
			continue
		}
		for n, p := range u.Partitions {
			t.readWriteSet.RecordChanges(p, &answers[at[n]].Changes)
		}
		return nil
	}
}

// compareInSnapshot compares the whole read set with one snapshot.
func (t *Transaction) compareInSnapshot(ctx context.Context, stats *routing.Stats) error {
	p, err := t.newRouter(ctx, stats, t.readWriteSet.Objects(), t.readWriteSet.Ranges(), false)
	if err != nil {
		return err
	}
	for {
		if err := p.place(ctx); err != nil {
			return err
		}
		shares, err := p.buildParts(ctx)
		if err != nil {
			return err
		}
		parts := make([]object.PartitionID, len(shares))
		for i := range shares {
			parts[i] = shares[i].Partition
		}
		snapshot, err := t.x.deps.Partitions.Snapshot(ctx, parts)
		if err != nil {
			return routing.ReadError(ctx, err)
		}
		answers, err := t.validateParts(ctx, shares, func(ctx context.Context, i int) (*command.ValidateResult, error) {
			return validateIn(ctx, snapshot, &shares[i])
		})
		snapshot.Close()
		if err != nil {
			return err
		}
		if done, err := p.processVotes(ctx, shares, votesOf(answers)); err != nil {
			return err
		} else if !done {
			continue
		}
		for i, p := range parts {
			t.readWriteSet.RecordChanges(p, &answers[i].Changes)
		}
		return nil
	}
}

// validateIn compares one partition's part of the read set with a snapshot, using a read without targets.
func validateIn(ctx context.Context, snapshot routing.Snapshot, s *command.ParticipantPart) (*command.ValidateResult, error) {
	if len(s.Part.Tables) == 0 {
		return &command.ValidateResult{}, nil
	}
	first := s.Part.Tables[0]
	chunk, err := snapshot.Read(ctx, s.Partition, &command.Read{
		Table: first.Table, Schema: first.Schema, Limit: -1, View: command.StateView{Track: true, Checks: &s.Part},
	})
	if err != nil {
		return nil, err
	}
	return &command.ValidateResult{
		Vote: command.Vote{Rejection: chunk.Rejection, Err: chunk.Err, Conflict: chunk.Conflict}, Changes: chunk.Changes,
	}, nil
}

func votesOf(answers []*command.ValidateResult) []*command.Vote {
	votes := make([]*command.Vote, len(answers))
	for i, a := range answers {
		votes[i] = &a.Vote
	}
	return votes
}

// maxInlineObjects is the number of objects that can be compared in less time than it takes to start a goroutine.
const maxInlineObjects = 16

// validateParts calls compare for each part. The calls run in parallel, except for small parts of local partitions.
func (t *Transaction) validateParts(ctx context.Context, shares []command.ParticipantPart, compare func(context.Context, int) (*command.ValidateResult, error)) ([]*command.ValidateResult, error) {
	answers, errs := make([]*command.ValidateResult, len(shares)), make([]error, len(shares))
	one := func(i int) {
		defer t.x.router.RecoverPanic(&errs[i])
		answers[i], errs[i] = compare(ctx, i)
	}
	var wait sync.WaitGroup
	var slots chan struct{}
	var here []int
	for i := range shares {
		s := &shares[i]
		short := len(s.Part.Effects) <= maxInlineObjects && len(s.Part.Ranges) == 0
		if short && t.x.deps.Partitions.LeadsLocally(s.Partition) || i == len(shares)-1 { // run the last part inline, since the caller would only wait
			here = append(here, i)
			continue
		}
		if slots == nil {
			slots = make(chan struct{}, t.x.cfg.Parallelism)
		}
		slots <- struct{}{}
		wait.Go(func() {
			defer func() { <-slots }()
			one(i)
		})
	}
	for _, i := range here {
		one(i)
	}
	wait.Wait()
	for _, err := range errs {
		if err != nil {
			return nil, routing.ReadError(ctx, err)
		}
	}
	return answers, nil
}

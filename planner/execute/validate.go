package execute

import (
	"context"
	"slices"
	"sync"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/footprint"
)

// maxValidations bounds the rounds of questions before a snapshot is taken.
const maxValidations = 5

// validate sees to it that there was a moment at which everything that the transaction has read was as it
// was when it was read: then all is of one state. held are partitions that have just been read, at one instant.
//
// That instant is the moment, if the others say that what was read there has not changed since. Where
// something has changed, and is found to be as it was read all the same, it may have been different then: the
// moment is when it was compared, and the others are asked once more. (An object with the same revision was
// never different.) Of what had no location the oracle is asked before the partitions, and its answer is the moment.
// later says that the moment is not the instant of held.
func (t *Transaction) validate(ctx context.Context, f *facts, held []object.PartitionID) (later bool, err error) {
	doubt := t.print.InDoubt()
	if doubt {
		held, later = nil, true
	}
	for range maxValidations {
		u := t.print.Unproven(held, doubt)
		if len(u.Objects)+len(u.Partitions) == 0 {
			return later, nil
		}
		if err := t.compare(ctx, f, &u); err != nil {
			return false, err
		}
		later = later || len(u.Fleeting) > 0
		switch doubted := t.print.InDoubt(); {
		case len(u.Fleeting) == 0:
			held, doubt = slices.Concat(held, u.Partitions), false
		case len(u.Fleeting) == 1 && !doubted:
			held, doubt = u.Fleeting, false
		default:
			held, doubt = nil, doubted
		}
	}
	return true, t.compareAtOnce(ctx, f)
}

// compare asks partitions what has changed, and compares what may have.
func (t *Transaction) compare(ctx context.Context, f *facts, u *footprint.Unproven) error {
	p, err := t.propose(ctx, f, u.Objects, u.Ranges, false)
	if err != nil {
		return err
	}
	for {
		if err := p.place(ctx); err != nil {
			return err
		}
		shares, err := p.shares(ctx)
		if err != nil {
			return err
		}
		questions := make([]command.Validate, len(shares), len(shares)+len(u.Partitions))
		for i := range shares {
			questions[i].Part = shares[i].Part
		}
		at := make([]int, len(u.Partitions)) // their questions
		for n, p := range u.Partitions {
			i := slices.IndexFunc(shares, func(s command.Share) bool { return s.Partition == p })
			if i < 0 {
				i, shares, questions = len(shares), append(shares, command.Share{Partition: p}), append(questions, command.Validate{})
			}
			at[n], questions[i].Since = i, u.Since[n]
		}
		answers, err := t.ask(ctx, shares, func(ctx context.Context, i int) (*command.Validation, error) {
			return t.x.deps.Partitions.Validate(ctx, shares[i].Partition, &questions[i])
		})
		if err != nil {
			return err
		}
		if done, err := p.take(ctx, shares, votesOf(answers)); err != nil {
			return err
		} else if !done {
			continue
		}
		for n, p := range u.Partitions {
			t.print.Told(p, &answers[at[n]].Changes)
		}
		return nil
	}
}

// compareAtOnce compares all that was read with the state of one instant.
func (t *Transaction) compareAtOnce(ctx context.Context, f *facts) error {
	p, err := t.propose(ctx, f, t.print.Objects(), t.print.Ranges(), false)
	if err != nil {
		return err
	}
	for {
		if err := p.place(ctx); err != nil {
			return err
		}
		shares, err := p.shares(ctx)
		if err != nil {
			return err
		}
		parts := make([]object.PartitionID, len(shares))
		for i := range shares {
			parts[i] = shares[i].Partition
		}
		snapshot, err := t.x.deps.Partitions.Snapshot(ctx, parts)
		if err != nil {
			return lost(ctx, err)
		}
		answers, err := t.ask(ctx, shares, func(ctx context.Context, i int) (*command.Validation, error) {
			return validateIn(ctx, snapshot, &shares[i])
		})
		snapshot.Close()
		if err != nil {
			return err
		}
		if done, err := p.take(ctx, shares, votesOf(answers)); err != nil {
			return err
		} else if !done {
			continue
		}
		for i, p := range parts {
			t.print.Told(p, &answers[i].Changes)
		}
		return nil
	}
}

// validateIn compares a part with a snapshot, by a read of nothing.
func validateIn(ctx context.Context, snapshot Snapshot, s *command.Share) (*command.Validation, error) {
	if len(s.Part.Tables) == 0 {
		return &command.Validation{}, nil
	}
	first := s.Part.Tables[0]
	chunk, err := snapshot.Read(ctx, s.Partition, &command.Read{
		Table: first.Table, Schema: first.Schema, Limit: -1, View: command.View{Track: true, Checks: &s.Part},
	})
	if err != nil {
		return nil, err
	}
	return &command.Validation{
		Vote: command.Vote{Refusal: chunk.Refusal, Err: chunk.Err, Conflict: chunk.Conflict}, Changes: chunk.Changes,
	}, nil
}

func votesOf(answers []*command.Validation) []*command.Vote {
	votes := make([]*command.Vote, len(answers))
	for i, a := range answers {
		votes[i] = &a.Vote
	}
	return votes
}

// maxShort bounds the objects that are compared in less time than another goroutine needs to begin.
const maxShort = 16

// ask has partitions compare, in parallel unless that is done at once.
func (t *Transaction) ask(ctx context.Context, shares []command.Share, compare func(context.Context, int) (*command.Validation, error)) ([]*command.Validation, error) {
	answers, errs := make([]*command.Validation, len(shares)), make([]error, len(shares))
	one := func(i int) {
		defer t.x.caught(&errs[i])
		answers[i], errs[i] = compare(ctx, i)
	}
	var wait sync.WaitGroup
	var slots chan struct{}
	var here []int
	for i := range shares {
		s := &shares[i]
		short := len(s.Part.Effects) <= maxShort && len(s.Part.Ranges) == 0
		if short && t.x.deps.Partitions.Near(s.Partition) || i == len(shares)-1 { // the caller would only wait
			here = append(here, i)
			continue
		}
		if slots == nil {
			slots = make(chan struct{}, t.x.cfg.Parallelism)
		}
		slots <- struct{}{}
		wait.Go(func() {
			defer func() { <-slots }()
			growStack()
			one(i)
		})
	}
	for _, i := range here {
		one(i)
	}
	wait.Wait()
	for _, err := range errs {
		if err != nil {
			return nil, lost(ctx, err)
		}
	}
	return answers, nil
}

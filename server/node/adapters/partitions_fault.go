//go:build fault

package adapters

import (
	"context"
	"math/rand/v2"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/internal/transport"
	"github.com/ssmr/ssmr/partitions/client"
)

// The methods in this file override those of the embedded client, to inject the results that concurrent sessions can
// cause for a statement. Reads are executed first, because a rejected read keeps the locks that it has taken.

// Read calls partitions.Client.Read, and may replace its result.
func (c Partitions) Read(ctx context.Context, p object.PartitionID, q *command.Read) (*command.ReadChunk, error) {
	chunk, err := c.Client.Read(ctx, p, q)
	if err != nil || chunk.Err != nil {
		return chunk, err
	}
	vote, err := injectedReadFailure(p, q.Schema, q.Targets, &q.View)
	if err == nil && vote.Yes() {
		return chunk, nil
	}
	if c.CloseCursor(p, chunk.Cursor); err != nil {
		return nil, err
	}
	return &command.ReadChunk{Rejection: vote.Rejection, Conflict: vote.Conflict, Grant: chunk.Grant}, nil
}

// Evaluate calls partitions.Client.Evaluate, and may replace its result.
func (c Partitions) Evaluate(ctx context.Context, p object.PartitionID, e *command.EvaluateRequest) (*command.EvaluateResult, error) {
	result, err := c.Client.Evaluate(ctx, p, e)
	if err != nil || result.Err != nil {
		return result, err
	}
	switch vote, err := injectedReadFailure(p, e.Write.Schema, e.Write.Targets, &e.View); {
	case err != nil:
		return nil, err
	case !vote.Yes():
		return &command.EvaluateResult{Rejection: vote.Rejection, Conflict: vote.Conflict, Grant: result.Grant}, nil
	}
	return result, nil
}

// Write calls partitions.Client.Write, unless it injects a rejection.
func (c Partitions) Write(ctx context.Context, p object.PartitionID, w *command.Write) (*command.Result, error) {
	if r := injectedRejection(w.Schema, w.Targets); r != nil {
		return &command.Result{Rejection: r}, nil
	}
	return c.Client.Write(ctx, p, w)
}

// Validate calls partitions.Client.Validate, unless it injects a failure.
func (c Partitions) Validate(ctx context.Context, p object.PartitionID, v *command.ValidateRequest) (*command.ValidateResult, error) {
	if vote := injectedVote(&v.Part); !vote.Yes() {
		return &command.ValidateResult{Vote: vote}, nil
	}
	return c.Client.Validate(ctx, p, v)
}

// Transact calls partitions.Client.Transact, unless it injects a failure of one participant.
func (c Partitions) Transact(ctx context.Context, t *command.Transaction) ([]*command.Vote, error) {
	if len(t.Parts) > 0 {
		at := rand.IntN(len(t.Parts))
		if vote := injectedVote(&t.Parts[at].Part); !vote.Yes() {
			votes := make([]*command.Vote, len(t.Parts))
			for i := range votes {
				votes[i] = &command.Vote{Rejection: &command.Rejection{Reason: command.Aborted}}
			}
			votes[at] = &vote
			return votes, nil
		}
	}
	return c.Client.Transact(ctx, t)
}

// injectedReadFailure returns a yes vote and no error if the read keeps its result.
func injectedReadFailure(p object.PartitionID, schema object.SchemaVersion, targets []command.Target, view *command.StateView) (command.Vote, error) {
	if inject.Now(inject.ReadFailed) {
		return command.Vote{}, &client.NoResponseError{Partition: p, Cause: transport.ErrInterrupted}
	}
	if len(view.Overlay) > 0 { // a partition never redirects the transaction's own writes
		targets = nil
	}
	if r := injectedRejection(schema, targets); r != nil || view.Checks == nil {
		return command.Vote{Rejection: r}, nil
	}
	return command.Vote{Conflict: injectedConflict(view.Checks)}, nil
}

func injectedVote(part *command.TransactionPart) (vote command.Vote) {
	switch {
	case len(part.Writes) > 0:
		vote.Rejection = injectedRejection(part.Writes[0].Schema, part.Writes[0].Targets)
	case len(part.Effects) > 0 && len(part.Tables) > 0:
		vote.Rejection = injectedRejection(part.Tables[0].Schema, []command.Target{part.Effects[0].Target})
	}
	if vote.Yes() {
		vote.Conflict = injectedConflict(part)
	}
	return vote
}

func injectedRejection(schema object.SchemaVersion, targets []command.Target) *command.Rejection {
	switch {
	case inject.Now(inject.StaleDescriptor):
		return &command.Rejection{Reason: command.SchemaOld, Schema: schema + 1}
	case len(targets) > 0 && !targets[0].ID.Table().HoldsCopies() && inject.Now(inject.StaleLocation):
		return &command.Rejection{Reason: command.WrongPartition, Objects: []command.Redirect{{ID: targets[0].ID}}}
	}
	return nil
}

func injectedConflict(reads *command.TransactionPart) *command.Conflict {
	switch {
	case len(reads.Ranges) > 0 && inject.Now(inject.Conflict):
		return &command.Conflict{Table: reads.Ranges[0].Table}
	case len(reads.Effects) > 0 && inject.Now(inject.Conflict):
		return &command.Conflict{ID: reads.Effects[0].ID, Table: reads.Effects[0].ID.Table()}
	}
	return nil
}

package commit

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
)

// singleEntryAttempts is how many times a transaction within one Raft group tries a single-entry commit. An attempt
// can conflict only with the locks of two-phase commits, which are held for a round or two. If all attempts fail,
// the transaction waits in the lock queues instead, so that later transactions cannot starve it.
const singleEntryAttempts = 3

// ErrNotSingleEntry is returned by AssignAndCreate if the transaction cannot be executed in one entry of the
// oracle's log. Nothing was changed.
var ErrNotSingleEntry = errors.New("the partitions do not share the oracle's log, or the parts are too large")

// AssignAndCreate executes a transaction that creates objects whose IDs have no location yet. assign is an oracle
// command that assigns the locations in the same log entry. It makes one attempt and does not wait for locks.
//
// The transaction is committed if all votes are yes. Otherwise it has no effect, and the caller should look up the
// IDs, because they may already have locations. version is the version of the new locations, or 0 if it is unknown.
// The error is ErrNotSingleEntry or one of the errors of Transact.
func (c *Coordinator) AssignAndCreate(ctx context.Context, t *command.Transaction, assign []byte) (version object.LocationVersion, votes []*command.Vote, err error) {
	participants, err := participantsOf(t)
	if err != nil {
		return 0, nil, err
	}
	if len(participants) == 0 || c.cfg.RaftGroup == nil || !rpc.FitsOneEntry(t.Parts) {
		return 0, nil, ErrNotSingleEntry
	}
	for _, p := range participants {
		if g, known := c.cfg.RaftGroup(p); !known || g != object.OracleRaftGroup {
			return 0, nil, ErrNotSingleEntry
		}
	}
	if err := c.cfg.CheckSpace.AdmitParts(t.Parts); err != nil {
		return 0, nil, err
	}
	x := c.newAttempt(ctx, participants, t.Parts)
	assigned, votes, err := x.commitSingleEntry(ctx, assign)
	if err != nil {
		return 0, nil, err
	}
	if len(participants) == 1 {
		c.Counters.OnePartition.Add(1)
	} else {
		c.Counters.SeveralPartitions.Add(1)
	}
	return assigned.Version, votes, nil
}

// commitSingleEntry makes one single-entry attempt, which includes the oracle if assign is not nil. It returns the
// votes in the order of the parts. The transaction is committed if all are yes. A command.Cancelled rejection means
// that the transaction does not fit in one log entry, or that a split has separated its participants.
func (x *attempt) commitSingleEntry(ctx context.Context, assign []byte) (*command.AssignResult, []*command.Vote, error) {
	j := x.c.client.NewSingleEntry(assign, len(x.states))
	defer j.End()
	for i := range x.states {
		s := &x.states[i]
		if err := j.Add(ctx, s.partition, &command.Prepare{
			Transaction: x.id, Participants: x.participants, Owner: x.owner, Revision: x.revision, Grant: s.grant, Placed: assign != nil, Part: *s.part,
		}); err != nil {
			return nil, nil, err
		}
	}
	// The entry is either in the log or not, so a crash of this node leaves nothing to recover.
	outcomes, err := j.Send(ctx)
	if err != nil {
		return nil, nil, err
	}
	assigned := new(command.AssignResult)
	if assign != nil {
		var ok bool
		if assigned, ok = outcomes[0].(*command.AssignResult); !ok {
			return nil, nil, pgerror.New(pgerror.InternalError, "the oracle answered an assignment with %T", outcomes[0])
		}
		outcomes = outcomes[1:]
	}
	votes, committed := make([]*command.Vote, len(x.states)), true
	for i := range x.states {
		s := &x.states[i]
		vote, err := rpc.AsVote(s.partition, outcomes[i])
		if err != nil {
			return nil, nil, err
		}
		// An earlier copy of the command may have committed. No transaction record exists that Resolve could find, so the outcome
		// stays unknown.
		if vote.Rejection != nil && vote.Rejection.Reason == command.Expired {
			return nil, nil, &client.NoResponseError{Partition: s.partition, Unknown: true, Cause: client.ErrOutcomeExpired}
		}
		votes[s.index], committed = vote, committed && vote.Yes()
	}
	x.committedInOneEntry = committed
	if committed {
		x.c.Counters.OneEntry.Add(1)
	}
	return assigned, votes, nil
}

// commitSinglePartition commits a transaction with one participant in one log entry. It returns a nil vote if the
// part is too large for that. Any work that was already executed then stays staged.
func (x *attempt) commitSinglePartition(ctx context.Context, wait bool) (*command.Vote, error) {
	s := &x.states[0]
	if !rpc.FitsOneEntry([]command.ParticipantPart{{Part: *s.part}}) {
		// A part that cannot be split, such as one large row, is still committed here. Its only command commits in one phase
		// and leaves no transaction record, so two-phase commit would resolve a lost reply as an abort.
		if s.chunks = splitIntoChunks(s.part); len(s.chunks) > 1 {
			return nil, nil
		}
	}
	s.chunks = []prepareChunk{{part: *s.part}}
	// After a change of leader, the command is resent under the same command ID. The new leader has the saved outcome if the
	// first copy was applied, so the writes happen at most once.
	outcome, err := x.c.client.Send(ctx, s.partition, &command.Prepare{
		Transaction: x.id, Participants: x.participants, Wait: wait, Owner: x.owner, Revision: x.revision, Grant: s.grant, Part: s.chunks[0].part,
	})
	if err != nil {
		return nil, err
	}
	vote, err := rpc.AsVote(s.partition, outcome)
	if err != nil {
		return nil, err
	}
	switch {
	case canceledVote(vote): // too large for one log entry
		s.chunks = splitIntoChunks(s.part)
		if len(s.chunks) == 1 { // add an empty final chunk, which casts the vote
			s.chunks = append(s.chunks, prepareChunk{part: command.TransactionPart{Tables: s.part.Tables}})
		}
		return nil, nil
	case vote.Yes() && s.recordYes(vote):
		return nil, nil // s now holds the remaining work
	}
	if vote.Rejection != nil && vote.Rejection.Reason == command.Expired {
		return nil, &client.NoResponseError{Partition: s.partition, Unknown: true, Cause: client.ErrOutcomeExpired}
	}
	x.committedInOneEntry = vote.Yes()
	return vote, nil
}

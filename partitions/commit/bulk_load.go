package commit

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
	"github.com/ssmr/ssmr/partitions/client"
	"github.com/ssmr/ssmr/partitions/rpc"
	"github.com/ssmr/ssmr/partitions/twophase"
)

// errNotStaged means that a participant did not accept a command of a bulk load. The reason is in its
// participantState.
var errNotStaged = errors.New("a participant could not stage part of the bulk load")

// bulkLoadLockTimeout replaces LockHolderTimeout once a sparse bulk load has staged rows. It is longer, so that a small
// transaction restarts first if the two wait for each other.
const bulkLoadLockTimeout = 3 * rpc.LockHolderTimeout

// runBulkLoad makes one commit attempt for a transaction with a bulk load. It has three phases. First, one
// participant after another stages its part of the transaction and locks the bulk load's key ranges. Then all
// participants stage the loaded rows concurrently. Finally, each participant receives a last command that prepares
// it. Until those last commands are sent, the transaction cannot commit, whatever the outcome of the earlier ones.
func (x *attempt) runBulkLoad(ctx context.Context, l *command.BulkLoad) ([]*command.Vote, error) {
	// Staging can take minutes. Unless the attempt is registered first, the leaders take it for an orphan and abort it.
	x.register()
	x.bulkLoad = *l
	x.ctx = crashpoint.Within(x.ctx, crashpoint.BulkLoad)
	// The ranges are locked before the first row is staged, because other commands look for staged rows only in locked ranges. If
	// this node crashes before begin, recovery finds no participant prepared and discards the rows.
	err := x.lockBulkLoad()
	if err == nil {
		err = l.Stream(x.stageBulkLoad)
	}
	if err == nil && l.Sparse {
		err = x.awaitSharedRanges()
	}
	// The protocol runs even after an error, because its abort discards the staged rows.
	x.abandoned = err != nil
	for i := range x.states {
		x.states[i].chunks = []prepareChunk{{}}
		if x.abandoned && x.states[i].reserved { // the reservation may have caused the failure, and makes each abort slow
			l.ReservesRanges = false
		}
	}
	x.begin(twophase.New(x.participants, false))
	votes, failure := x.await(ctx)
	if err != nil && !errors.Is(err, errNotStaged) {
		return nil, x.notCommittedError(ctx, x.participants[0], err)
	}
	return votes, failure
}

// lockBulkLoad sends each participant its part of the transaction, and then locks the bulk load's key ranges there.
// The part is sent first, so that the transaction's range reads are validated before the loaded rows appear in those
// ranges.
func (x *attempt) lockBulkLoad() error {
	for i := range x.states {
		s := &x.states[i]
		var commands []*command.Prepare
		for _, c := range splitIntoChunks(s.part) {
			commands = append(commands, &command.Prepare{Part: c.part})
		}
		for _, b := range append(commands, &command.Prepare{Bulk: command.BulkPart{Spans: x.bulkLoad.Spans}}) {
			vote := x.sendNonFinal(s, b, rpc.LockHolderTimeout)
			if vote == nil || !vote.Yes() {
				s.vote = vote
				return errNotStaged
			}
		}
	}
	return nil
}

// awaitSharedRanges waits for the transactions that have locked ranges of a sparse bulk load while it was staged. The last
// commands would wait for them too, but would meanwhile block the readers of the participants that are already prepared.
func (x *attempt) awaitSharedRanges() error {
	var sending sync.WaitGroup
	var failed atomic.Bool
	for i := range x.states {
		sending.Go(func() {
			s := &x.states[i]
			if vote := x.sendNonFinal(s, &command.Prepare{Bulk: command.BulkPart{Spans: x.bulkLoad.Spans}}, bulkLoadLockTimeout); vote == nil || !vote.Yes() {
				s.vote = vote
				failed.Store(true)
			}
		})
	}
	sending.Wait()
	if failed.Load() {
		return errNotStaged
	}
	return nil
}

// stageBulkLoad implements command.StageFunc. A node stages only one batch of loaded rows at a time, across all of
// its bulk loads. Otherwise, concurrent bulk loads would each queue a batch ahead of other commands.
func (x *attempt) stageBulkLoad(parts []command.ParticipantPart) ([]*command.Vote, error) {
	select {
	case x.c.bulkLoadSlot <- struct{}{}:
		defer func() { <-x.c.bulkLoadSlot }()
	case <-x.ctx.Done():
		return nil, client.NotExecuted(x.ctx, x.participants[0])
	}
	if err := x.c.cfg.CheckSpace.AdmitParts(parts); err != nil {
		return nil, err
	}
	reserves := x.bulkLoad.ReservesRanges && isLargeInsert(parts)
	votes := make([]*command.Vote, len(parts))
	var sending sync.WaitGroup
	for i := range parts {
		s := x.stateOf(parts[i].Partition)
		if s == nil { // the partition was added after the attempt started
			votes[i] = rpc.RejectionVote(command.Aborted)
			continue
		}
		sending.Go(func() { votes[i] = x.sendBatch(s, parts[i].Part, reserves) })
	}
	sending.Wait()
	if slices.Contains(votes, nil) {
		return nil, errNotStaged
	}
	if !x.bulkLoad.Sparse || !slices.ContainsFunc(votes, rowLockedVote) && !slices.ContainsFunc(votes, canceledVote) {
		return votes, nil
	}
	x.blocked = make(map[object.PartitionID][]object.ID)
	for i := range parts {
		if s := x.stateOf(parts[i].Partition); s != nil {
			s.vote, x.blocked[s.partition] = rpc.RejectionVote(command.RowLocked), rpc.EffectIDs(parts[i].Part.Effects)
		}
	}
	return nil, errNotStaged
}

// minReservedBytes is the size of a table's first batch from which a reservation is worth its log entry.
const minReservedBytes = 32 << 10

// isLargeInsert reports whether a batch changes no existing object, and has at least minReservedBytes.
func isLargeInsert(parts []command.ParticipantPart) bool {
	bytes := 0
	for i := range parts {
		for _, e := range parts[i].Part.Effects {
			if e.Revision != 0 {
				return false
			}
			bytes += len(e.ID) + len(e.Row)
		}
	}
	return bytes >= inject.Shrink(inject.BulkLoad, minReservedBytes, 1)
}

// sendBatch is like sendNonFinal for a participant's part of a batch. If reserves is set and the part is the first of its span,
// sendBatch tries to reserve the span beforehand.
func (x *attempt) sendBatch(s *participantState, part command.TransactionPart, reserves bool) *command.Vote {
	spans := x.bulkLoad.Spans
	at := slices.IndexFunc(spans, func(span command.Span) bool { return len(part.Effects) > 0 && span.Has(part.Effects[0].ID) })
	if at >= 0 && spans[at] != s.loadedSpan {
		s.loadedSpan = spans[at]
		if reserves {
			ranges := []command.ReadRange{{Table: spans[at].Start.Table(), Spans: []command.Span{spans[at]}}}
			vote := x.sendNonFinal(s, &command.Prepare{Bulk: command.BulkPart{ReservesRange: true}, Part: command.TransactionPart{Tables: part.Tables, Ranges: ranges}}, 0)
			if vote == nil {
				return nil
			}
			s.reserved = s.reserved || vote.InPlace
		}
	}
	vote := x.sendNonFinal(s, &command.Prepare{Part: part, Bulk: command.BulkPart{Spans: spans, DefersIndexes: x.bulkLoad.DefersIndexes}}, bulkLoadLockTimeout)
	if s.reserved && vote != nil && vote.Rejection != nil && vote.Rejection.Reason == command.NotArrived {
		return nil // the arrival may be waiting for the reservation, which only an abort ends
	}
	return vote
}

// sendNonFinal sends a participant a Prepare that is not the last one of the transaction, and returns the vote. It
// returns nil if the attempt cannot continue. It waits for locks only up to lockTimeout, because others may be waiting
// for the transaction.
func (x *attempt) sendNonFinal(s *participantState, b *command.Prepare, lockTimeout time.Duration) *command.Vote {
	if x.ctx.Err() != nil {
		s.err = client.NotExecuted(x.ctx, s.partition)
		return nil
	}
	b.Wait = !b.Bulk.ReservesRange
	b.More = true
	x.completePrepare(s, b)
	outcome, err := x.c.client.SendWithLockTimeout(x.ctx, s.partition, lockTimeout, b)
	var vote *command.Vote
	if err == nil {
		vote, err = rpc.AsVote(s.partition, outcome)
	}
	switch {
	// Unlike a lost vote, this reply needs no Resolve. The command has More set, so it cannot have prepared the participant.
	case err != nil:
		s.err = err
		return nil
	case vote.Rejection != nil && (vote.Rejection.Reason == command.Aborted || vote.Rejection.Reason == command.Expired):
		return nil // the next attempt starts from the beginning
	case vote.Yes():
		s.sent++
	}
	return vote
}

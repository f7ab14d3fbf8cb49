package state

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// A placement group moves between two partitions of the same Raft group in a single log entry. Both partitions
// receive the same Depart command. On each replica, the destination takes the rows directly from the source's
// result. The rows therefore appear neither in the log nor in outgoing markers, and no request has to wait for them
// to arrive.

// checkSingleEntryMove checks whether the placement groups can leave or enter this partition now. It returns nil if
// they can, and a rejection otherwise.
func (x *applyContext) checkSingleEntryMove(b *command.Depart) (answer any, err error) {
	live := x.m.live
	x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixMoves, b.Move, "")
	state, found, err := x.batch.Get(nil, x.key)
	if err != nil {
		return nil, err
	}
	// These cases include every reason for which depart or arrive rejects a command. The source applies its step first, so the
	// destination could not reject the rows later.
	switch {
	case b.Move < live.Floor, found && state[0] == stored.MoveCleanedUp:
		return rejectCommand(b, command.Superseded), nil
	case !live.DepartCoversAllTables(b), slices.ContainsFunc(b.Spans, func(s command.Span) bool { return !live.Knows(s.Start.Table()) }),
		slices.ContainsFunc(b.Objects, func(id object.ID) bool { return !live.Knows(id.Table()) }): // all tables of these placement groups were dropped
		return rejectCommand(b, command.SchemaNew), nil
	case !x.m.locks.Idle() && x.mustWait(b):
		return rejectCommand(b, command.Locked), nil
	}
	return nil, nil
}

// applySingleEntryMove applies a Depart on either the source or the destination partition. The destination takes
// the rows from the source's result, which is the last element of earlier. Both partitions have passed
// checkSingleEntryMove, so neither may reject its step: the rows would be lost.
func (x *applyContext) applySingleEntryMove(b *command.Depart, earlier []any) (*command.DepartResult, error) {
	if b.To != x.m.partition {
		departed, err := x.depart(b, true)
		if err == nil && departed.Rejection != nil {
			return nil, errMoveRejected(b, departed.Rejection)
		}
		return departed, err
	}
	var departed *command.DepartResult
	if len(earlier) > 0 {
		departed, _ = earlier[len(earlier)-1].(*command.DepartResult)
	}
	if departed == nil { // a correct node never sends such an entry
		return rejectCommand(b, command.Superseded).(*command.DepartResult), nil
	}
	// Both steps are in one storage batch, so a replica that crashes finds the rows in exactly one partition. A repeated entry
	// has no effect, because arrive has recorded the move.
	arrive := b.ArriveCommand(departed)
	departed.Members = nil
	arrived, err := x.arrive(arrive)
	if err == nil && arrived.Rejection != nil {
		return nil, errMoveRejected(b, arrived.Rejection)
	}
	return &command.DepartResult{}, err
}

func errMoveRejected(b *command.Depart, r *command.Rejection) error {
	return fmt.Errorf("%w: move %d is rejected after a yes vote, for reason %v", errInvariant, b.Move, r.Reason)
}

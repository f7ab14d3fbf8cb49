package snapshot

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/inject"
)

// undecidedChanges lists the prepared transactions and outgoing moves of a pinned state whose visibility depends on
// partitions outside the snapshot.
type undecidedChanges struct {
	transactions []object.TransactionID
	moves        []object.LocationVersion
	dependOn     []object.PartitionID
}

// resolve decides which in-flight changes are visible. It returns false if the snapshot must be taken again.
func (s *sharedSnapshot) resolve(ctx context.Context, src *Source) bool {
	for _, part := range s.parts {
		s.resolvePrepared(part)
		if s.resolveMoves(ctx, src, part) != nil {
			return false
		}
	}
	return !inject.Now(inject.SnapshotInconsistent)
}

// stateOf returns the state of a transaction in the pinned state. It must not be called after the snapshot is shared.
func (part *snapshotPartition) stateOf(id object.TransactionID) command.TransactionState {
	if part.states == nil {
		part.states = make(map[object.TransactionID]command.TransactionState, len(part.pinned.Transactions))
		for _, t := range part.pinned.Transactions {
			part.states[t.ID] = t.State
		}
	}
	return part.states[id]
}

// resolvePrepared includes the prepared transactions that all participants have prepared or committed in their pinned
// states.
func (s *sharedSnapshot) resolvePrepared(part *snapshotPartition) {
	for _, t := range part.pinned.Transactions {
		if t.State != command.TransactionPrepared {
			continue
		}
		// This is the rule that decides the commit, applied to the snapshot's instant. The client may already have been
		// answered, so the snapshot cannot ignore a transaction just because its second phase has not run.
		committed, decided := true, true
		for _, p := range t.Participants {
			if other := s.parts[p]; other == nil {
				decided, part.undecided.dependOn = false, append(part.undecided.dependOn, p)
			} else if state := other.stateOf(t.ID); state != command.TransactionPrepared && state != command.TransactionCommitted {
				committed = false
			}
		}
		if !decided {
			part.undecided.transactions = append(part.undecided.transactions, t.ID)
		} else if committed {
			part.include = append(part.include, t.ID)
		}
	}
}

// resolveMoves keeps the objects of unfinished moves visible in their source, unless the pinned state of their destination
// has them.
func (s *sharedSnapshot) resolveMoves(ctx context.Context, src *Source, from *snapshotPartition) (err error) {
	byDestination := make(map[object.PartitionID][]object.LocationVersion)
	for _, m := range from.pinned.Outgoing {
		byDestination[m.To] = append(byDestination[m.To], m.Move)
	}
	for p, moves := range byDestination {
		var arrived []bool
		switch to := s.parts[p]; {
		case to == nil:
			from.undecided.moves, from.undecided.dependOn = append(from.undecided.moves, moves...), append(from.undecided.dependOn, p)
			continue
		case to.local != nil:
			arrived, err = to.local.Arrived(moves)
		default:
			arrived, err = src.client.At(to.pinned.Pin.Node).MovesArrived(ctx, p, to.pinned.Pin, moves)
		}
		if err != nil {
			return err
		}
		for i, move := range moves {
			if !arrived[i] {
				from.outgoing = append(from.outgoing, move)
			}
		}
	}
	slices.Sort(from.outgoing)
	return nil
}

// missingPartitions returns the further partitions that a snapshot needs for reading the given tables, or any table if
// there are none. It makes the tables of the other undecided changes unreadable.
func (s *Snapshot) missingPartitions(ctx context.Context, tables []object.TableID) (more []object.PartitionID) {
	// A read of any table may join the copies of a reference table, in a pushed-down expression.
	mayRead := func(t object.TableID) bool { return t.HoldsCopies() || slices.Contains(tables, t) }
	for p, part := range s.parts {
		if len(part.undecided.dependOn) == 0 {
			continue
		}
		if len(more) == 0 && len(tables) > 0 {
			changed, err := s.src.undecidedTables(ctx, p, part)
			if err == nil && !slices.ContainsFunc(changed, mayRead) {
				if s.unreadable == nil {
					s.unreadable = make(map[object.PartitionID][]object.TableID)
				}
				s.unreadable[p] = changed
				continue
			}
		}
		more = append(more, part.undecided.dependOn...)
	}
	return more
}

// undecidedTables returns the tables that the undecided changes of a pinned state affect.
func (src *Source) undecidedTables(ctx context.Context, p object.PartitionID, part *snapshotPartition) ([]object.TableID, error) {
	changes, pin := &part.undecided, part.pinned.Pin
	if part.local != nil {
		return part.local.TablesOf(changes.transactions, changes.moves)
	}
	return src.client.At(pin.Node).UndecidedTables(ctx, p, pin, changes.transactions, changes.moves)
}

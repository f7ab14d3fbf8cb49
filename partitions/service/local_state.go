package service

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// PinLocal pins the latest state of this node's replica of p, or returns nil if it cannot do so without waiting for a transaction.
// from and following are as for Read.
func (s *Service) PinLocal(ctx context.Context, from object.NodeID, p object.PartitionID, following bool) command.LocalState {
	r, err := s.replica(p)
	if err != nil || !following && !r.group.IsLeader() {
		return nil
	}
	state := r.machine.BeginLocal()
	if r.linearizableRead(ctx, following, state.Pin) != nil {
		state.Close()
		return nil
	}
	if !following {
		r.origins.Record(from)
	}
	return &localState{state, r}
}

// localState adds the scans of a state to the load of its replica.
type localState struct {
	*reads.LocalState
	r *replica
}

// Scan implements command.LocalState.
func (l *localState) Scan(s *command.LocalScan) error {
	l.r.answered.Add(1)
	table, isScan := s.Table, len(s.IDs) == 0 && !s.Home
	err := l.LocalState.Scan(s)
	l.r.tableLoad.record(table, isScan, catalog.RowLoad(s.Scanned, 0))
	return cmp.Or(l.r.checkOpen(), err)
}

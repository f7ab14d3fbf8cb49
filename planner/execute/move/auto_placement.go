package move

import (
	"cmp"
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// Scans of a table with catalog.AutoPolicy ask only the partitions that its descriptor lists. This file maintains that list.

// listDestination must be called before each request for moves. If the descriptor lacks the destination, listDestination adds it
// and returns routing.ErrReplan. The statement has then not moved anything yet.
func (s *searcher) listDestination(ctx context.Context) error {
	p := &s.m.Table.Placement
	at, listed := slices.BinarySearch(p.MovedTo, s.to)
	if !p.IsAuto() || listed || s.returnsHome() {
		return nil
	}
	return cmp.Or(s.st.SetMovedTo(ctx, s.m.Table, slices.Insert(slices.Clone(p.MovedTo), at, s.to)), routing.ErrReplan)
}

// returnsHome reports whether the moved rows will follow the slot of their database again.
func (s *searcher) returnsHome() bool {
	return s.to == 0 || s.m.Pin != catalog.Pin && s.to == s.snap.SlotPartition(s.m.Table.Placement.Slot)
}

// unlistPartitions empties the list if the statement has returned the last moved row. The oracle decides that. A failure only
// leaves scans slower.
func (s *searcher) unlistPartitions(ctx context.Context) {
	if len(s.m.Table.Placement.MovedTo) > 0 && s.returnsHome() {
		_ = s.st.SetMovedTo(ctx, s.m.Table, nil)
	}
}

// partitionsChanged reports whether the list or the home of the table may have changed during the statement.
func (s *searcher) partitionsChanged() bool {
	t, snap := s.m.Table, s.svc.deps.Catalog.Catalog()
	now := snap.Tables.Get(t.ID)
	return t.Placement.IsAuto() && (now == nil || now.Version != t.Version || snap.Layout() != s.snap.Layout())
}

package move

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// moveToNode executes MOVE ... TO NODE, which must select exactly one placement group.
func (s *searcher) moveToNode(ctx context.Context) (Result, error) {
	m := s.m
	if s.svc.deps.MoveToNode == nil {
		return Result{}, pgerror.NotSupported("MOVE ... TO NODE here")
	}
	var group object.ID
	err := s.selectGroups(ctx, func(found object.ID) error {
		if group != "" {
			return pgerror.New(pgerror.CardinalityViolation, "more than one placement group matches the condition of MOVE GROUP ... TO NODE").
				WithHint("Each placement group gets its own partition, so move them one at a time.")
		}
		group = found
		return nil
	})
	if err != nil {
		return Result{}, err
	}
	if group == "" {
		return Result{}, pgerror.New(pgerror.UndefinedObject, "there is no such placement group to move to node %q", m.Node).
			WithDetail("The statement has selected no row.")
	}
	if err := s.svc.deps.MoveToNode(ctx, group, m.Node); err != nil {
		return Result{}, err
	}
	return Result{Moved: 1}, nil
}

// selectGroups calls add once for each placement group that the statement selects.
func (s *searcher) selectGroups(ctx context.Context, add func(object.ID) error) error {
	s.onlySelects = true
	s.decided = func(_ context.Context, c moveCandidate, _ object.PartitionID, _ catalog.PlacementOrigin) error {
		return add(c.id)
	}
	for _, s.m = range append([]*plan.Move{s.m}, s.m.Others...) {
		objects, all, err := s.resolve(ctx)
		if err == nil && !all {
			err = s.search(ctx, objects)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

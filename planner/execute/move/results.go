package move

import (
	"context"
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// summary counts the outcomes of a MOVE.
type summary struct {
	moved  int64
	failed int64 // objects whose move failed
	pinned int64 // objects that were not moved because a user has pinned them
	// canceled counts placement groups whose move was reverted, because another request wants them in their
	// original partition.
	canceled int64
}

func (s *summary) record(_ *catalog.MoveRequest, results []catalog.MoveResult) (barred bool) {
	for _, r := range results {
		switch r {
		case catalog.Moved:
			s.moved++
		case catalog.MoveUnknown, catalog.Deferred:
			s.failed++
		case catalog.Pinned:
			s.pinned++
		case catalog.MoveCancelled:
			s.canceled++
		case catalog.Barred:
			barred = true
		}
	}
	return barred
}

// finalError returns the statement's error, if any, with the number of completed moves in its detail.
func (s *summary) finalError(err error) error {
	if err == nil && s.canceled > 0 {
		err = pgerror.New(pgerror.QueryCanceled, "the move was cancelled: the placement groups stay where they are").
			WithHint("Another MOVE GROUP requested their current partition, or was cancelled.")
	}
	if err == nil && s.failed > 0 {
		err = pgerror.New(pgerror.SerializationFailure, "some objects could not be moved").
			WithDetail("No objects were moved.").
			WithHint("Try again. SELECT * FROM ssmr.moves shows the reason.")
	}
	if err == nil || s.moved == 0 {
		return err
	}
	if errors.Is(err, routing.ErrReplan) {
		err = routing.ErrSchemaChanged()
	}
	e := pgerror.As(err)
	if e == nil {
		return err
	}
	copied := *e
	if copied.Code == pgerror.SerializationFailure || copied.Code == pgerror.CannotConnectNow {
		copied.Code = pgerror.StatementCompletionUnknown
	}
	copied.Detail = fmt.Sprintf("%d objects were moved and remain in their new partitions.", s.moved)
	if s.moved == 1 {
		copied.Detail = "One object was moved and remains in its new partition."
	}
	return &copied
}

// dryRun counts the objects and bytes that a MOVE would transfer, by route.
type dryRun map[route]*plan.PlannedMove

// route is a pair of source and destination partitions.
type route struct{ from, to object.PartitionID }

// newDryRun makes a search count objects instead of moving them.
func newDryRun(s *searcher) dryRun {
	d, place := dryRun{}, s.policy
	s.policy = func(ctx context.Context, request routing.PlacementRequest) (routing.PlacementResult, error) {
		request.DryRun, request.Shifts = true, d.shifts()
		return place(ctx, request)
	}
	s.decided = func(_ context.Context, c moveCandidate, to object.PartitionID, _ catalog.PlacementOrigin) error {
		if to != 0 && c.from != to {
			d.count(c, to)
		}
		return nil
	}
	return d
}

func (d dryRun) count(c moveCandidate, to object.PartitionID) {
	r := route{c.from, to}
	f := d[r]
	if f == nil {
		f = &plan.PlannedMove{From: c.from, To: to}
		d[r] = f
	}
	f.Objects++
	f.Bytes += c.bytes
}

// shifts returns the number of bytes by which each partition would grow, given the moves counted so far.
func (d dryRun) shifts() map[object.PartitionID]int64 {
	shifts := make(map[object.PartitionID]int64)
	for _, f := range d {
		shifts[f.From] -= f.Bytes
		shifts[f.To] += f.Bytes
	}
	return shifts
}

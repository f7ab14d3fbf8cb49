package execute

import (
	"context"
	"errors"
	"fmt"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/plan"
)

// moveSum is what a MOVE has done.
type moveSum struct {
	moved  int64
	left   int64 // objects whose move failed
	pinned int64 // objects that stay where a user has moved them
	// returned are groups that went back, because another one wants them where they were.
	returned int64
}

func (s *moveSum) took(_ *catalog.MoveRequest, results []catalog.MoveResult) (barred bool) {
	for _, r := range results {
		switch r {
		case catalog.Moved:
			s.moved++
		case catalog.MoveUnknown, catalog.Deferred:
			s.left++
		case catalog.Pinned:
			s.pinned++
		case catalog.MoveCancelled:
			s.returned++
		case catalog.Barred:
			barred = true
		}
	}
	return barred
}

// tell tells the client what it may not expect.
func (s *moveSum) tell(client *Settings) {
	if s.pinned == 0 {
		return
	}
	what := "one object stays where it is, because it was moved there by hand and is pinned"
	if s.pinned > 1 {
		what = fmt.Sprintf("%d objects stay where they are, because they were moved there by hand and are pinned", s.pinned)
	}
	client.notice(plan.Notice{Code: "00000", Message: what})
}

// ended adds to an error what was moved.
func (s *moveSum) ended(err error) error {
	if err == nil && s.returned > 0 {
		err = pgerror.New(pgerror.QueryCanceled, "the move was cancelled: groups stay where they are").
			WithHint("Another MOVE GROUP wants them there, or has been cancelled.")
	}
	if err == nil && s.left > 0 {
		err = pgerror.New(pgerror.SerializationFailure, "some objects could not be moved").
			WithDetail("None was moved.").
			WithHint("Try again; SELECT * FROM ssmr.moves tells why.")
	}
	if err == nil || s.moved == 0 {
		return err
	}
	if errors.Is(err, ErrReplan) {
		err = errSchemaChanged()
	}
	e := pgerror.As(err)
	if e == nil {
		return err
	}
	copied := *e
	if copied.Code == pgerror.SerializationFailure || copied.Code == pgerror.CannotConnectNow {
		copied.Code = pgerror.StatementCompletionUnknown
	}
	copied.Detail = fmt.Sprintf("%d objects were moved, and stay where they are now.", s.moved)
	if s.moved == 1 {
		copied.Detail = "One object was moved, and stays where it is now."
	}
	return &copied
}

// dryRun counts what a MOVE would move, by route.
type dryRun map[route]*plan.FactMove

// route is from where to where.
type route struct{ from, to object.PartitionID }

// newDryRun has a search count in place of moving.
func newDryRun(s *moveSearch) dryRun {
	d, place := dryRun{}, s.policy
	s.policy = func(ctx context.Context, request PlaceRequest) (Places, error) {
		request.DryRun, request.Shifts = true, d.shifts()
		return place(ctx, request)
	}
	s.decided = func(_ context.Context, c candidate, to object.PartitionID, _ catalog.Origin) error {
		if to != 0 && c.from != to {
			d.count(c, to)
		}
		return nil
	}
	return d
}

func (d dryRun) count(c candidate, to object.PartitionID) {
	r := route{c.from, to}
	f := d[r]
	if f == nil {
		f = &plan.FactMove{From: c.from, To: to}
		d[r] = f
	}
	f.Objects++
	f.Bytes += c.bytes
}

// shifts is by how much partitions would grow, as far as the run has come.
func (d dryRun) shifts() map[object.PartitionID]int64 {
	shifts := make(map[object.PartitionID]int64)
	for _, f := range d {
		shifts[f.From] -= f.Bytes
		shifts[f.To] += f.Bytes
	}
	return shifts
}

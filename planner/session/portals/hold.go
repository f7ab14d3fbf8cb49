package portals

import (
	"context"
	"math"

	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// PrepareCommit reads the remaining rows of the transaction's WITH HOLD cursors, so that they can outlive it, and closes
// its other portals.
func (set *Set) PrepareCommit(ctx context.Context, settings *stmt.Settings) error {
	for _, p := range set.byName {
		var err error
		switch {
		case p.detached:
		case !p.hold:
			if p != set.Active {
				set.Drop(p)
			}
		case p.scroll != nil:
			_, err = p.scroll.load(ctx, math.MaxInt64)
		case !p.Done:
			err = p.Run.Materialize(ctx, settings)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// DetachHeld gives the WITH HOLD cursors to the session after their transaction has committed.
func (set *Set) DetachHeld() {
	for _, p := range set.byName {
		if p.hold {
			p.detached, p.savepointDepth = true, -1
		}
	}
}

// BufferBeforeWrite buffers the remaining rows of each open portal that the given write could affect. It is called
// before every statement that writes. A portal must show the rows that its transaction saw when the portal started.
// But some plans start new reads after they have returned their first row, and those reads would see the write.
func (set *Set) BufferBeforeWrite(ctx context.Context, writes *plan.Plan) error {
	for _, p := range set.byName {
		if set.isRunning(p) || p.Done {
			continue
		}
		if err := p.Run.BufferBefore(ctx, writes); err != nil {
			p.Run.Close()
			p.Done = true
			p.scroll = nil
			return err
		}
	}
	return nil
}

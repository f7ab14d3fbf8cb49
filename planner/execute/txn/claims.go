package txn

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
)

// claimConflict means that a commit has found a claim in place of an entry that it was creating without a lock.
type claimConflict struct {
	index  *globalindex.Index
	id     object.ID
	ifLive error // the error of the commit if the claim has a row
}

func (c *claimConflict) Error() string { return c.ifLive.Error() }

// resolveClaim returns nil if err is a conflict with a dead claim, which it has removed. The commit can then try again. It does not wait
// for an insert that is in flight, because deadlock detection would not see that wait.
func (c *committer) resolveClaim(ctx context.Context, err error) error {
	conflict, ok := errors.AsType[*claimConflict](err)
	if !ok {
		return err
	}
	switch live, err := c.mgr.deps.RemoveClaim(ctx, conflict.index, conflict.id); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return c.state.Fail(errUpsertOvertaken(conflict.index.Table))
	case live:
		return c.state.Fail(conflict.ifLive)
	}
	return nil
}

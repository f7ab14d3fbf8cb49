package move

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// limit executes LIMIT GROUP ... WHERE.
func (s *searcher) limit(ctx context.Context, change catalog.LimitChange) (Result, error) {
	kind := s.m.Table.Placement.Group.ID
	s.selectsAbsent = change.To == catalog.GroupLimits{} // the limits of a deleted tenant can be reset
	var keys []catalog.KeyDigest
	err := s.selectGroups(ctx, func(group object.ID) error {
		keys = append(keys, catalog.DigestOf(group))
		return s.memory.Add(ctx, groupBytes)
	})
	if err != nil {
		return Result{}, err
	}
	if len(keys) == 0 {
		return Result{}, pgerror.New(pgerror.UndefinedObject, "there is no such placement group to limit").WithDetail("The statement has selected no row.")
	}
	return Result{Moved: int64(len(keys))}, s.svc.ChangeLimits(ctx, kind, func(l *catalog.LimitSet) {
		for _, key := range keys {
			l.ByUser.Set(key, change.Apply(l.ByUser[key]))
		}
	})
}

// ChangeLimits atomically edits the limits of the placement groups with a catalog.PlacementGroup.ID. It may call edit several
// times; see catalog.Entry.ChangeLimits.
func (svc *Service) ChangeLimits(ctx context.Context, kind object.TableID, edit func(*catalog.LimitSet)) error {
	var loop retry.Loop
	for {
		snap := svc.deps.Catalog.Catalog()
		g := snap.Groups.Get(kind)
		if g == nil {
			return routing.ErrReplan
		}
		change, err := snap.LimitHolder(g).ChangeLimits(g.Placement.Group.Name, edit)
		if len(change.Set) == 0 {
			return err
		}
		err = svc.deps.ChangeEntries(loop.Attempt(ctx), change)
		if !routing.IsSerializationFailure(err) || !loop.Retry(ctx, retry.Doubtful) {
			return err
		}
	}
}

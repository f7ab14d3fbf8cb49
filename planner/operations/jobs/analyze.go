package jobs

import (
	"context"
	"errors"

	"github.com/ssmr/ssmr/planner/execute/routing"
)

// analyses lists a job for each table whose statistics are due for renewal. A table stays due if its job fails or is canceled.
func (d *Dependencies) analyses(ctx context.Context) (list []Job, _ error) {
	cache := d.Executor.Statistics()
	version, snap := cache.Version(), d.Catalog.Catalog()
	for _, t := range cache.Due(ctx) {
		if t.IsView() || t.Shadow || snap.InStagedSchema(t) || snap.Temporary(t) {
			continue
		}
		j := tableJob(snap, t, t.OID, "ANALYZE", t.Name)
		j.Run = func(ctx context.Context, s Session) error {
			t := d.Catalog.Catalog().TableByOID(t.OID)
			if t == nil || t.Fenced || cache.ChangedSince(version, t) {
				return nil
			}
			s.Settings().JobProgress(j.Progress)
			err := cache.Refresh(ctx, t, true)
			if err == nil || Canceled(ctx) {
				return err
			}
			if !errors.Is(err, routing.ErrReplan) { // usually a partition has no leader
				d.Logger.Debug("could not sample table", "table", t.Name, "reason", withoutRows(err, t))
			}
			return nil
		}
		list = append(list, j)
	}
	return list, nil
}

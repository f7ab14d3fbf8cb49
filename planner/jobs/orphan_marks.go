package jobs

import (
	"context"
	"time"
)

// markLockTimeout limits how long a check makes new writers of a table wait for earlier ones.
const markLockTimeout = 100 * time.Millisecond

// parentChecks lists a job for each table with catalog.ForeignKey.Orphans. It clears the mark if all rows have parents again.
func (d *Dependencies) parentChecks(context.Context) (list []Job, _ error) {
	snap := d.Catalog.Catalog()
	for t := range snap.GroupedTables.Values() {
		if !t.HasOrphans() || t.Fenced || t.Shadow || snap.InStagedSchema(t) || snap.Temporary(t) {
			continue
		}
		j := tableJob(snap, t, t.OID, "CHECK PARENTS", t.Name)
		j.Run = func(ctx context.Context, s Session) error {
			settings := *s.Settings()
			settings.LockTimeout = markLockTimeout
			settings.JobProgress(j.Progress)
			if err := d.Executor.DML().UnmarkOrphans(ctx, t, &settings); err != nil { // usually the table is busy
				d.Logger.Debug("could not check for rows without a parent", "table", t.Name, "reason", withoutRows(err, t))
			}
			return nil
		}
		list = append(list, j)
	}
	return list, nil
}

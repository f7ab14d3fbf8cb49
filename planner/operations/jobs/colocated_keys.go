package jobs

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

const (
	// minColocationDelay is the least time between two checks of a key.
	minColocationDelay = 10 * time.Second
	// colocationPauseFactor limits the checks of a key to a small part of the time, because each one may scan its table.
	colocationPauseFactor = 100
)

// colocationChecker gives foreign keys back the mark catalog.ForeignKey.Colocated once no row refers to another placement group.
type colocationChecker struct {
	*Dependencies
	checks schedule[object.OID]
}

// list returns a job for each key that could have the mark, and whose check is due.
func (c *colocationChecker) list(context.Context) (list []Job, _ error) {
	snap := c.Catalog.Catalog()
	for t := range snap.GroupedTables.Values() {
		if len(t.ForeignKeys) == 0 || t.Fenced || t.Shadow || t.InSchemaGroup() || snap.InStagedSchema(t) || snap.Temporary(t) {
			continue
		}
		for _, k := range t.ForeignKeys {
			if k.RoutesSearches() || !k.Valid() || !t.CanColocate(&k, snap.TableByOID(k.Parent)) || !c.checks.isDue(k.OID, time.Second) {
				continue
			}
			j := tableJob(snap, t, k.OID, "CHECK COLOCATION", k.Name)
			j.Run = func(ctx context.Context, s Session) error {
				settings := *s.Settings()
				settings.LockTimeout = markLockTimeout
				settings.JobProgress(j.Progress)
				began := time.Now()
				if err := c.Executor.RestoreColocatedKey(ctx, t.OID, k.OID, &settings); err != nil { // usually the table is busy
					c.Logger.Debug("could not check whether a foreign key is colocated", "table", t.Name, "reason", withoutRows(err, t))
				}
				c.checks.postpone(k.OID, max(minColocationDelay, colocationPauseFactor*time.Since(began)))
				return nil
			}
			list = append(list, j)
		}
	}
	return list, nil
}

package planner

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/resource/quota"
)

// unmarkLockTimeout limits how long UnmarkOrphans makes new writers of a table wait for earlier ones.
const unmarkLockTimeout = 100 * time.Millisecond

// UnmarkOrphans clears catalog.ForeignKey.Orphans of the tables whose rows all have parents again. One node should call it periodically.
func (b *Backend) UnmarkOrphans(ctx context.Context, sessions BackgroundSessions, jobs *quota.Jobs) {
	snap := b.deps.Catalog.Catalog()
	marked := slices.DeleteFunc(slices.Collect(snap.GroupedTables.Values()), func(t *catalog.Table) bool {
		return !t.HasOrphans() || t.Fenced || t.Shadow || isStaged(snap, t.Schema) || snap.Temporary(t)
	})
	startByDatabase(jobs, marked, b.databaseOfTable, func(t *catalog.Table) {
		err := b.runJob(ctx, sessions, snap.SchemaByID(t.Schema).Database, func(ctx context.Context, s *Session) error {
			settings := *s.settings.Derived.Execution
			settings.LockTimeout = unmarkLockTimeout
			return b.deps.Executor.DML().UnmarkOrphans(ctx, t, &settings)
		})
		if err != nil { // the next call tries again
			b.cfg.Logger.Debug("could not check for rows without a parent", "table", t.Name, "reason", err)
		}
	})
}

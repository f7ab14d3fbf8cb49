package planner

import (
	"context"
	"time"
)

// unmarkLockTimeout limits how long UnmarkOrphans makes new writers of a table wait for earlier ones.
const unmarkLockTimeout = 100 * time.Millisecond

// UnmarkOrphans clears catalog.ForeignKey.Orphans of the tables whose rows all have parents again. One node should call it periodically.
func (b *Backend) UnmarkOrphans(ctx context.Context, sessions BackgroundSessions) {
	snap := b.deps.Catalog.Catalog()
	for t := range snap.GroupedTables.Values() {
		if !t.HasOrphans() || t.Fenced || t.Shadow || snap.Temporary(t) {
			continue
		}
		err := b.runJob(ctx, sessions, snap.SchemaByID(t.Schema).Database, func(ctx context.Context, s *Session) error {
			settings := *s.settings.derived.execution
			settings.LockTimeout = unmarkLockTimeout
			return b.deps.Executor.DML().UnmarkOrphans(ctx, t, &settings)
		})
		if err != nil { // the next call tries again
			b.cfg.Logger.Debug("could not check for rows without a parent", "table", t.Name, "reason", err)
		}
	}
}

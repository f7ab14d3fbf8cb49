package jobs

import (
	"context"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
	"github.com/ssmr/ssmr/planner/session/settings"
)

// markLockTimeout limits how long a check makes new writers of a table wait for earlier ones.
const markLockTimeout = 100 * time.Millisecond

// parentChecker looks after the tables with catalog.ForeignKey.Orphans.
type parentChecker struct {
	*Dependencies
	releases schedule[object.OID] // by dropped key
}

// list returns a job for each such table. It clears the mark if all rows have parents again.
func (c *parentChecker) list(context.Context) (list []Job, _ error) {
	snap := c.Catalog.Catalog()
	for t := range snap.GroupedTables.Values() {
		if !t.HasOrphans() || t.Fenced || t.Shadow || snap.InStagedSchema(t) || snap.Temporary(t) {
			continue
		}
		j := tableJob(snap, t, t.OID, "CHECK PARENTS", t.Name)
		j.Run = func(ctx context.Context, s Session) error {
			settings := *s.Settings()
			settings.LockTimeout = markLockTimeout
			settings.JobProgress(j.Progress)
			if err := c.Executor.DML().UnmarkOrphans(ctx, t, &settings); err != nil { // usually the table is busy
				c.Logger.Debug("could not check for rows without a parent", "table", t.Name, "reason", withoutRows(err, t))
				return nil
			}
			return c.release(ctx, s, t.OID)
		}
		list = append(list, j)
	}
	return list, nil
}

// release makes a table await its key if that key was dropped, and some rows have no parent. Such rows show that the key will not
// return soon, and each commit that adds one locks the parent table.
func (c *parentChecker) release(ctx context.Context, s Session, table object.OID) error {
	snap := c.Catalog.Catalog()
	t := snap.TableByOID(table)
	if t == nil || !t.HasOrphans() || !t.FollowsDroppedKey() || c.Rewrites == nil || !c.releases.isDue(t.Placement.Follow, 0) {
		return nil
	}
	defer c.releases.postpone(t.Placement.Follow, time.Minute)
	c.Logger.Info("placing a table by hash, because rows lack the parents of its dropped foreign key", "table", t.Name)
	statement := fmt.Sprintf("ALTER TABLE %s.%s SET ('%s' = %s)",
		expr.QuoteIdent(snap.SchemaName(t.Schema)), expr.QuoteIdent(t.Name), catalog.FollowOption, sqlquote.Literal(t.FollowOptionValue()))
	task := rewrite.Task{Command: "ALTER TABLE", Statements: []string{statement}, Role: ownerOf(snap, t), SearchPath: settings.ByKey("search_path").Boot}
	return s.ForRewrite(task, func(as rewrite.Session) error { return c.Rewrites.Run(ctx, as, task) })
}

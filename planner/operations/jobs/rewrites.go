package jobs

import (
	"cmp"
	"context"

	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// rewriteGrace exceeds the lease on a consumer of the change log, which a new owner must acquire.
const rewriteGrace = 2 * changelog.LeaseTime

// rewrites lists the online changes of placement. See "Surviving the loss of the node" in ../rewrite/DESIGN.md.
func (d *Dependencies) rewrites(ctx context.Context) (list []Job, _ error) {
	records, err := d.Rewrites.Records(ctx)
	for _, r := range records {
		j := Job{Key: r.Name, Database: r.Database, Role: r.Role, Grace: rewriteGrace}
		j.Progress.Command = cmp.Or(r.Command, "ALTER TABLE")
		for _, id := range r.Tables {
			if t := d.Catalog.Catalog().Tables.Get(id); t != nil {
				j.Progress.ID = t.Name
			}
		}
		j.OwnedBy = func(s *pgcatalog.Activity) bool { // a node that has restarted assigns the same process IDs again
			return r.PID != 0 && s.PID == r.PID && s.DatabaseOID == r.Database && s.Job.Command != "" && (r.Command == "" || r.Command == s.Job.Command)
		}
		j.Abort = func(ctx context.Context, _ Session) error { return d.Rewrites.Abort(ctx, r) }
		j.Run = func(ctx context.Context, s Session) error {
			if r.Statements == nil { // its node failed before it stored the task
				return d.Rewrites.Abort(ctx, r)
			}
			stopping := func() bool { return ctx.Err() != nil && !Canceled(ctx) }
			return s.ForRewrite(r.Task, func(as rewrite.Session) error { return d.Rewrites.Resume(ctx, as, r, stopping) })
		}
		list = append(list, j)
	}
	return list, err
}

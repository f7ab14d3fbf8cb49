package jobs

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/planner/operations/advisor"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
)

// reviewPeriod is how long after spreading the server may undo it. A later workload says little about the earlier one.
const reviewPeriod = 24 * time.Hour

// spreadReviewer measures the databases that were spread because of their load, and undoes a loss.
type spreadReviewer struct {
	*Dependencies
	reviews schedule[spreading]
}

// spreading identifies the latest automatic spreading of an owner's tables.
type spreading struct {
	tableOwner
	at int64 // see catalog.AutoSpread.At
}

// list returns a job for each spreading that has settled, and that this node has not yet confirmed.
func (r *spreadReviewer) list(context.Context) (list []Job, _ error) {
	snap := r.Catalog.Catalog()
	if snap.Cluster.Settings.NoAutoSpread {
		return nil, nil
	}
	latest := make(map[tableOwner]int64)
	for t := range snap.Tables.Values() {
		if t.Spread.Baseline == 0 || time.Since(time.UnixMicro(t.Spread.At)) > reviewPeriod || t.Shadow || snap.InStagedSchema(t) {
			continue
		}
		owner := tableOwner{snap.SchemaByID(t.Schema).Database, ownerOf(snap, t)}
		latest[owner] = max(latest[owner], t.Spread.At)
	}
	settling := settlingTime(&snap.Cluster)
	for owner, at := range latest {
		if key := (spreading{owner, at}); time.Since(time.UnixMicro(at)) >= settling && r.reviews.isDue(key, 0) {
			run := func(ctx context.Context, s Session) error { return r.review(ctx, s, key, settling) }
			list = append(list, Job{Key: key, Database: owner.database, Run: run})
		}
	}
	return list, nil
}

// review undoes a spreading if two measurements show a loss, so that a single report or import does not decide.
func (r *spreadReviewer) review(ctx context.Context, s Session, key spreading, pause time.Duration) error {
	next := pause
	defer func() { r.reviews.postpone(key, next) }()
	fixed := func(snap *catalog.Snapshot, t *catalog.Table) bool {
		return ownerOf(snap, t) != key.role || rewrite.Obstacle(t) != ""
	}
	advice, err := r.measure(ctx, s, key.database, advisor.Review, fixed)
	if err == nil && len(advice.Changes) > 0 {
		if !backoff.Sleep(ctx, pause) {
			return context.Cause(ctx)
		}
		advice, err = r.measure(ctx, s, key.database, advisor.Review, fixed)
	}
	if err != nil || advice.Prediction == nil {
		return err
	}
	log := r.Logger.With("database", catalog.DatabaseOrInitial(key.database), "reason", advice.Summary)
	if len(advice.Changes) == 0 {
		log.Info("keeping tables spread")
		next = reviewPeriod
		return nil
	}
	log.Warn("undoing automatic spreading", "statements", advice.Statements())
	return r.runSpreading(ctx, s, key.tableOwner, advice, rewrite.Task{SpreadReason: advice.Summary, UndoesSpread: true})
}

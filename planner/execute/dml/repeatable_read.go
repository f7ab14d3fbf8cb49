package dml

import (
	"context"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/scans"
)

// snapshotCheck says how a write of a REPEATABLE READ transaction is compared with the transaction's snapshot.
type snapshotCheck struct {
	scanner *scans.Scanner // nil if the write is not compared
	// matched is true if the targets were found in the snapshot. They must then be unchanged even if they no longer exist or
	// pass the filter.
	matched bool
}

// rejectConcurrentUpdates fails if the write acts on a row that has changed since the snapshot. This takes precedence over an
// error in the answers, which the new row may have caused. A plain INSERT reports a duplicate key instead.
func (w *writeOperation) rejectConcurrentUpdates(ctx context.Context, answers []partitionEvaluation) error {
	check, creates := w.snapshot, w.cmd.Kind == command.Create
	if check.scanner == nil || creates && w.cmd.Conflict == command.ConflictFails {
		return nil
	}
	latest := make(map[object.ID]object.Revision)
	for _, a := range answers {
		for i := range a.got.Effects {
			if e := &a.got.Effects[i]; check.matched || e.Revision != 0 && (creates || e.Kind != command.EffectNone) {
				latest[e.ID] = e.Revision
			}
		}
		if check.matched {
			for _, n := range a.got.Result.Absent {
				latest[w.Items[a.batch.Items[n]].ID] = 0
			}
		}
	}
	for i := range w.Items {
		if it := &w.Items[i]; check.matched && it.NoLocation {
			latest[it.ID] = 0
		}
	}
	return check.scanner.RequireRevisions(ctx, w.Table, latest)
}

package scans

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// ExplainStage calls ExplainAccess for the first scan of a stage.
func (sc *Scanner) ExplainStage(ctx context.Context, s plan.Stage) error {
	scan, ok := plan.FirstScan(s)
	if !ok {
		return nil
	}
	return sc.ExplainAccess(ctx, scan.Access, scan.Lock == nil, sc.readsCopy(scan))
}

// ExplainAccess resolves and locates the keys of an access. The keys stay unresolved if they cannot be computed,
// as when a prepared EXPLAIN lacks parameter values. Set the argument alone if this kind of statement contacts only the home partition when its key
// ranges have one. Otherwise key ranges are reported as contacting all partitions. Set copied if it reads a copy of a
// reference table.
func (sc *Scanner) ExplainAccess(ctx context.Context, a *plan.Access, alone, copied bool) error {
	if a.Entries != nil && sc.Tx == nil && sc.Snapshot == nil && sc.Settings.MaxStaleness == 0 { // the statement would run in a transaction
		sc.Tx = sc.svc.deps.Txns.Begin(txn.Options{Memory: sc.Settings.Memory, Actor: sc.Settings.Actor, Owner: sc.Settings.Owner})
		defer func() {
			sc.Tx.Rollback()
			sc.Tx = nil
		}()
	}
	if a.ByHintedKey() || a.ParentKeys != nil {
		sc.attempt = localAttempt{access: a} // show the guess that an execution would start with
	}
	objects, err := sc.Resolve(a, false)
	if err != nil {
		if operator.DependsOnValues(err) {
			return nil
		}
		return err
	}
	sc.Stats.Resolved(len(objects.IDs), len(objects.Spans))
	t := a.Table
	if copied {
		t, objects = sc.inLocalCopy(t, objects)
	}
	if objects.Spans != nil {
		if home := sc.HomePartition(ctx, t, &objects); alone && home != 0 {
			sc.Stats.RecordHomeOnly(home)
			return nil
		}
		_, _, err := sc.readable(t)
		return err
	}
	if len(objects.IDs) == 0 {
		return nil
	}
	return sc.ExplainLocations(ctx, t, objects.IDs)
}

// ExplainLocations locates objects, and records their partitions for EXPLAIN.
func (sc *Scanner) ExplainLocations(ctx context.Context, t *catalog.Table, ids []object.ID) error {
	var tr routing.Tracker
	if err := tr.Begin(ctx, sc.svc.router, sc.Stats, sc.Tx.ReadWriteSet(), t, ids); err != nil {
		return err
	}
	if err := tr.Locate(ctx); err != nil {
		return err
	}
	batches, err := tr.Batches(ctx, nil, len(ids))
	sc.Stats.RecordRound(t, tr.Items, batches)
	return err
}

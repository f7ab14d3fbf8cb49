package ddl

import (
	"context"
	"errors"
	"reflect"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// CREATE INDEX CONCURRENTLY and DROP INDEX CONCURRENTLY block no transaction. They proceed in steps, each of which is
// compatible with the writers of the step before. See "Concurrent index changes" in planner/execute/DESIGN.md.

// indexSet holds the OIDs of the indexes that a statement works on.
type indexSet = map[object.OID]bool

// isConcurrent reports whether the statement changes its indexes in steps.
func (dx *executor) isConcurrent() bool {
	return dx.Plan.ChangesIndexesConcurrently() && dx.Tx == nil
}

// alterConcurrently creates or drops the indexes of a. old is the descriptor that a was planned with.
func (dx *executor) alterConcurrently(ctx context.Context, a *plan.AlterTable, old *catalog.Table) error {
	dropped := make(indexSet)
	for _, x := range old.Indexes {
		if !slices.ContainsFunc(a.Spec.Table.Indexes, func(kept catalog.Index) bool { return kept.OID == x.OID }) {
			dropped[x.OID] = true
		}
	}
	if len(dropped) > 0 {
		return dx.dropConcurrently(ctx, old, dropped)
	}
	if err := dx.outwait(ctx, old, lockmode.Share); err != nil {
		return err
	}
	change := a.Spec
	change.OldestWriter = old.Version // an earlier version may use a value column for a dropped index
	change.Table = editIndexes(change.Table, func(x *catalog.Index) {
		if x.OID == 0 && x.Global() {
			x.Phase = catalog.DeleteOnly
		}
	})
	return dx.alterAndComplete(ctx, a, change, lockmode.ShareUpdateExclusive)
}

// enlistWriters returns a descriptor with which the indexes can be backfilled, because partitions accept only the writers that
// maintain them.
func (dx *executor) enlistWriters(ctx context.Context, t *catalog.Table, own indexSet) (_ *catalog.Table, err error) {
	if anyIndex(t, own, func(x *catalog.Index) bool { return x.IsIn(catalog.Unmaintained) }) {
		return nil, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "the index is being dropped")
	}
	maintain := func(t *catalog.Table) *catalog.Table {
		return editIndexes(t, func(x *catalog.Index) {
			if own[x.OID] {
				x.Phase = ""
			}
		})
	}
	if anyIndex(t, own, func(x *catalog.Index) bool { return x.Phase != "" }) {
		if t, err = dx.takeStep(ctx, t, own, maintain); err != nil {
			return nil, err
		}
	}
	return dx.takeStep(ctx, t, own, maintain) // this step only excludes the older writers
}

// dropConcurrently executes DROP INDEX CONCURRENTLY. Until the second step, a failure leaves the indexes as they were.
func (dx *executor) dropConcurrently(ctx context.Context, t *catalog.Table, own indexSet) error {
	before := indexesOf(t, own)
	defer dx.startProgress(ctx, t, before[0].OID, own).end() // otherwise another node would take the index for an orphaned build
	first, err := dx.takeStep(ctx, t, own, func(t *catalog.Table) *catalog.Table { return retired(t, own) })
	if err != nil {
		return err
	}
	isRebuilt := func(x *catalog.Index) bool { return x.Global() && !x.Building }
	if err = dx.retireIndexes(ctx, first, own, isRebuilt); err == nil {
		return nil
	}
	if !slices.ContainsFunc(before, func(x catalog.Index) bool { return x.Building }) {
		undo := underLock(descriptorChange(first, markValid(first, own)), lockmode.ShareUpdateExclusive)
		callCtx, stop := interrupt.WithGracePeriod(ctx, answerGrace)
		defer stop()
		if _, failed := dx.schema().AlterTable(callCtx, undo); failed == nil {
			return err
		}
	}
	return pgerror.New(pgerror.StatementCompletionUnknown, "DROP INDEX CONCURRENTLY was interrupted").
		WithDetail("The cause was: %v. The index will be either dropped or rebuilt in the background.", err).
		WithHint("Repeat the statement with IF EXISTS.")
}

// retireIndexes takes indexes through their remaining phases, and removes them. It stops if one of them must stay.
func (dx *executor) retireIndexes(ctx context.Context, t *catalog.Table, own indexSet, mustStay func(*catalog.Index) bool) error {
	var loop retry.Loop
	for len(indexesOf(t, own)) > 0 {
		ctx := loop.Attempt(ctx)
		if anyIndex(t, own, mustStay) {
			return routing.ErrSchemaChanged()
		}
		next, err := dx.takeStep(ctx, t, own, func(t *catalog.Table) *catalog.Table { return retired(t, own) })
		if errors.Is(err, routing.ErrReplan) {
			if !loop.Retry(ctx, retry.Doubtful) {
				return routing.ErrSchemaChanged()
			}
			next, err = dx.awaitUnfenced(ctx, t.OID)
		}
		if err != nil {
			return err
		}
		t = next
	}
	return nil
}

// retired returns a copy of t in which the indexes are one step closer to their removal.
func retired(t *catalog.Table, own indexSet) *catalog.Table {
	next := editIndexes(t, func(x *catalog.Index) {
		switch {
		case !own[x.OID] || !x.Global():
			return
		case !x.CreatesEntries():
			x.Phase = catalog.Unmaintained
			return
		case x.Building:
			x.Phase = catalog.DeleteOnly
		default:
			x.Building, x.Phase = true, catalog.WriteOnly
		}
		// After two revisions, partitions reject the plans that assume complete entries.
		x.EntriesRevision++
		x.CompatibleRevision = x.EntriesRevision
	})
	if !anyIndex(t, own, (*catalog.Index).DeletesEntries) {
		next.Indexes = slices.DeleteFunc(next.Indexes, func(x catalog.Index) bool { return own[x.OID] })
		next.DropUnusedIndexStorage()
	}
	return next
}

// takeStep waits for the transactions that may use descriptors older than t. It then publishes an edited descriptor that rejects
// their writes, because a node may not have answered. It returns ErrReplan if another session has changed the indexes.
func (dx *executor) takeStep(ctx context.Context, t *catalog.Table, own indexSet, edit func(*catalog.Table) *catalog.Table) (*catalog.Table, error) {
	mode := lockmode.Share
	if anyIndex(t, own, func(x *catalog.Index) bool { return x.IsIn(catalog.WriteOnly) }) {
		mode = lockmode.AccessExclusive // readers too
	}
	if err := dx.outwait(ctx, t, mode); err != nil {
		return nil, err
	}
	now := dx.Catalog().Tables.Get(t.ID)
	if now == nil || !reflect.DeepEqual(indexesOf(t, own), indexesOf(now, own)) {
		return nil, routing.ErrReplan
	}
	if now.Version != t.Version && anyIndex(t, own, func(x *catalog.Index) bool { return x.Unique && !x.Building }) {
		return nil, routing.ErrReplan // a new foreign key may depend on the index
	}
	change := descriptorChange(now, edit(now))
	change.OldestWriter = t.Version
	return dx.alter(ctx, change, lockmode.ShareUpdateExclusive)
}

func (dx *executor) outwait(ctx context.Context, t *catalog.Table, mode lockmode.Mode) error {
	return dx.svc.deps.Txns.Locks.Outwait(ctx, dx.lockWait(), locking.TableLock{Table: t, Mode: mode})
}

// editIndexes returns a copy of t whose indexes have been passed to edit.
func editIndexes(t *catalog.Table, edit func(*catalog.Index)) *catalog.Table {
	next := *t
	next.Indexes = slices.Clone(t.Indexes)
	for i := range next.Indexes {
		edit(&next.Indexes[i])
	}
	return &next
}

func indexesOf(t *catalog.Table, own indexSet) []catalog.Index {
	return slices.DeleteFunc(slices.Clone(t.Indexes), func(x catalog.Index) bool { return !own[x.OID] })
}

func anyIndex(t *catalog.Table, own indexSet, matches func(*catalog.Index) bool) bool {
	return slices.ContainsFunc(t.Indexes, func(x catalog.Index) bool { return own[x.OID] && matches(&x) })
}

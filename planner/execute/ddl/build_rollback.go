package ddl

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// addedConstraints lists the indexes and foreign keys that a statement has added to a table or is validating.
type addedConstraints struct {
	table      object.OID
	made       map[object.OID]bool // indexes and foreign keys that the statement created
	checked    []object.OID        // existing ones that the statement validates
	concurrent bool                // the removal must let transactions with older plans continue
	// dropsValid is true if the statement is building local indexes that are already valid in the catalog. Otherwise a valid
	// index was completed by another session.
	dropsValid bool
}

// all returns the OIDs of both kinds.
func (a *addedConstraints) all() map[object.OID]bool {
	own := make(map[object.OID]bool)
	maps.Copy(own, a.made)
	for _, id := range a.checked {
		own[id] = true
	}
	return own
}

// isCompleted reports whether an index must stay although the statement has failed.
func (a *addedConstraints) isCompleted(x *catalog.Index) bool { return !x.Building && !a.dropsValid }

// removeFrom returns a copy of t without the added constraints, or nil if there is nothing to remove. A constraint
// that another session has completed in the meantime is kept, because that session relies on it.
func (a *addedConstraints) removeFrom(t *catalog.Table) *catalog.Table {
	isDropped := func(id object.OID, unfinished bool) bool {
		return unfinished && (a.made[id] || slices.Contains(a.checked, id))
	}
	next := *t
	next.Indexes = slices.DeleteFunc(slices.Clone(t.Indexes), func(x catalog.Index) bool {
		return isDropped(x.OID, !a.isCompleted(&x))
	})
	next.ForeignKeys = slices.DeleteFunc(slices.Clone(t.ForeignKeys), func(k catalog.ForeignKey) bool { return isDropped(k.OID, k.Building) })
	if len(next.Indexes) == len(t.Indexes) && len(next.ForeignKeys) == len(t.ForeignKeys) {
		return nil
	}
	next.DropUnusedIndexStorage()
	return &next
}

// remainsIn reports whether t, which may be nil, has an index or foreign key that the statement created.
func (a *addedConstraints) remainsIn(t *catalog.Table) bool {
	return t != nil && (slices.ContainsFunc(t.Indexes, func(x catalog.Index) bool { return a.made[x.OID] }) ||
		slices.ContainsFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return a.made[k.OID] }))
}

// maxRollbackTime limits how long a rollback is retried in the background. The build is then left orphaned, as if
// this node had stopped.
const maxRollbackTime = 24 * time.Hour

// rollbackGrace is how long a canceled statement lets other transactions finish before it removes its index or constraint.
const rollbackGrace = 2 * time.Second

// rollBackBuild removes the indexes and foreign keys that a failed statement added to a table, even if the table has
// been altered since. It waits for the transactions that hold conflicting locks, because the removal makes them fail.
// After the statement is canceled or times out, it waits only for rollbackGrace. If a transaction holds the table or the
// oracle is unreachable, the rollback continues in the background.
//
// It returns the statement's error. That is failure, unless the additions may stay: another node completes a build
// that has no session, and may do so before this node reaches the oracle again.
func (dx *executor) rollBackBuild(ctx context.Context, a *addedConstraints, failure error) error {
	svc := dx.svc
	a.concurrent = dx.isConcurrent()
	if t := dx.Catalog().TableByOID(a.table); t != nil && a.removeFrom(t) != nil && !errors.Is(failure, routing.ErrLockTimeout) {
		waiting, stop := interrupt.WithGracePeriod(ctx, rollbackGrace)
		defer stop()
		if a.concurrent {
			_ = dx.retireIndexes(waiting, t, a.all(), a.isCompleted) // after an error, they are removed at once
		} else if release, err := dx.lock(waiting, inMode(catalog.LockModeOfChange(t, a.removeFrom(t)), t)); err == nil {
			defer release()
		}
	}
	ctx = retry.WithBudget(context.WithoutCancel(ctx)) // the build may have used up both the time and the budget
	var loop retry.Loop
	for again := true; again; again = loop.Retry(ctx, retry.Doubtful) {
		err := svc.tryRollBackBuild(loop.Attempt(ctx), a)
		if err == nil && a.remainsIn(dx.Catalog().TableByOID(a.table)) {
			return errBuildNotRolledBack(failure)
		}
		if err == nil {
			return failure
		}
		if !routing.NotExecuted(err) {
			if len(a.made) > 0 {
				failure = errBuildNotRolledBack(failure)
				a.dropsValid = false // the client is told to check the table, and may rely on a valid index that it finds
			}
			break
		}
	}
	svc.deps.Background(func(ctx context.Context) {
		var lost error
		defer svc.router.RecoverPanic(&lost)
		for deadline := time.Now().Add(maxRollbackTime); interrupt.Sleep(ctx, locking.SchemaPollInterval) == nil; {
			err := svc.tryRollBackBuild(ctx, a)
			if err == nil {
				return
			}
			if time.Now().After(deadline) {
				svc.cfg.Logger.Warn("could not remove the indexes and constraints of a failed statement", "table", a.table, "error", err)
				return
			}
		}
	})
	return failure
}

// AbortBuild removes the unfinished indexes or foreign keys that the plan of wr would validate, as if their statement had been
// canceled. wr must have no transaction.
func (svc *Service) AbortBuild(ctx context.Context, wr *dml.Writer) error {
	dx := svc.executorOf(wr)
	a := &addedConstraints{table: wr.Plan.Tables[0].OID, checked: wr.Plan.Root.(*plan.AlterTable).Validate}
	canceled, cancel := context.WithCancel(ctx)
	cancel()
	for started := false; ; started = true {
		t, err := dx.awaitUnfenced(ctx, a.table)
		if dx.Catalog().TableByOID(a.table) == nil {
			return nil
		} else if err != nil {
			return err
		}
		if left, _ := unfinishedConstraints(t, a.all()); len(left) == 0 {
			return nil
		}
		if !started { // after a failure, the rollback continues in the background
			dx.startCatalog = svc.deps.Catalog.Catalog()
			_ = dx.rollBackBuild(canceled, a, nil)
		}
	}
}

// errBuildNotRolledBack returns the 40003 error for a failed build whose index or constraint may stay.
func errBuildNotRolledBack(failure error) error {
	e := pgerror.New(pgerror.StatementCompletionUnknown, "could not remove the index or constraint after its build failed").
		WithHint("The build may still be completed. Check ssmr.jobs and the definition of the table.")
	if cause := pgerror.As(failure); cause != nil {
		return e.WithDetail("The build failed with SQLSTATE %s: %s.", cause.Code, cause.Message)
	}
	return e
}

// answerGrace is how long a canceled statement keeps waiting to learn whether the oracle has added its index or
// constraint.
const answerGrace = time.Second

// tryRollBackBuild is one attempt of rollBackBuild.
func (svc *Service) tryRollBackBuild(ctx context.Context, a *addedConstraints) error {
	if err := svc.deps.Catalog.Refresh(ctx); err != nil {
		return err
	}
	t := svc.deps.Catalog.Catalog().TableByOID(a.table)
	if t == nil {
		return nil
	}
	next := a.removeFrom(t)
	switch {
	case next == nil:
		return nil
	case !t.Holder.IsZero():
		return routing.ErrSchemaChanged()
	}
	mode := catalog.LockModeOfChange(t, next)
	if a.concurrent { // only the transactions that have written global entries fail
		mode = lockmode.ShareUpdateExclusive
	}
	_, err := svc.deps.Schema.AlterTable(ctx, underLock(descriptorChange(t, next), mode))
	return err
}

// descriptorChange returns the catalog change that replaces descriptor t with next.
func descriptorChange(t, next *catalog.Table) catalog.TableChange {
	return catalog.TableChange{Base: catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}, Table: next}
}

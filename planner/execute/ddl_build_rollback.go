package execute

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
)

// addedConstraints lists the indexes and foreign keys that a statement has added to a table or is validating.
type addedConstraints struct {
	table   object.OID
	made    map[object.OID]bool // indexes and foreign keys that the statement created
	checked []object.OID        // existing ones that the statement validates
}

// removeFrom returns a copy of t without the added constraints, or nil if there is nothing to remove. A constraint
// that another session has completed in the meantime is kept, because that session relies on it.
func (a *addedConstraints) removeFrom(t *catalog.Table) *catalog.Table {
	isDropped := func(id object.OID, unfinished bool) bool {
		return unfinished && (a.made[id] || slices.Contains(a.checked, id))
	}
	next := *t
	next.Indexes = slices.DeleteFunc(slices.Clone(t.Indexes), func(x catalog.Index) bool { return isDropped(x.OID, x.Building || !x.Global()) })
	next.ForeignKeys = slices.DeleteFunc(slices.Clone(t.ForeignKeys), func(k catalog.ForeignKey) bool { return isDropped(k.OID, k.Building) })
	if len(next.Indexes) == len(t.Indexes) && len(next.ForeignKeys) == len(t.ForeignKeys) {
		return nil
	}
	next.DropUnusedValueColumns()
	return &next
}

// maxRollbackTime limits how long a rollback is retried in the background. The build is then left orphaned, as if
// this node had stopped.
const maxRollbackTime = 24 * time.Hour

// rollbackGrace is how long a canceled statement lets other transactions finish before it removes its index or constraint.
const rollbackGrace = 2 * time.Second

// rollBackBuild removes the indexes and foreign keys that a failed statement added to a table, even if the table has
// been altered since. It waits for the transactions that are using the table, because the removal makes them fail.
// After the statement is canceled or times out, it waits only for rollbackGrace. If a transaction holds the table or the
// oracle is unreachable, the rollback continues in the background.
func (dx *ddlExecutor) rollBackBuild(ctx context.Context, a *addedConstraints, failure error) {
	x := dx.e.x
	if t := dx.e.catalog().TableByOID(a.table); t != nil && a.removeFrom(t) != nil && !errors.Is(failure, routing.ErrLockTimeout) {
		waiting, stop := interrupt.WithGracePeriod(ctx, rollbackGrace)
		defer stop()
		if release, err := dx.lockTablesExclusive(waiting, []*catalog.Table{t}); err == nil {
			defer release()
		}
	}
	for range x.cfg.MaxRounds {
		err := x.tryRollBackBuild(context.WithoutCancel(ctx), a)
		if err == nil {
			return
		}
		if !routing.NotExecuted(err) {
			break
		}
	}
	x.background.start(func(ctx context.Context) {
		var lost error
		defer x.router.RecoverPanic(&lost)
		for deadline := time.Now().Add(maxRollbackTime); interrupt.Sleep(ctx, schemaPollInterval) == nil; {
			err := x.tryRollBackBuild(ctx, a)
			if err == nil {
				return
			}
			if time.Now().After(deadline) {
				x.cfg.Logger.Warn("could not remove the indexes and constraints of a failed statement", "table", a.table, "error", err)
				return
			}
		}
	})
}

// answerGrace is how long a canceled statement keeps waiting to learn whether the oracle has added its index or
// constraint.
const answerGrace = time.Second

// tryRollBackBuild is one attempt of rollBackBuild.
func (x *Executor) tryRollBackBuild(ctx context.Context, a *addedConstraints) error {
	if err := x.deps.Catalog.Refresh(ctx); err != nil {
		return err
	}
	t := x.deps.Catalog.Catalog().TableByOID(a.table)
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
	_, err := x.deps.Schema.AlterTable(ctx, descriptorChange(t, next))
	return err
}

// descriptorChange returns the catalog change that replaces descriptor t with next.
func descriptorChange(t, next *catalog.Table) catalog.TableChange {
	return catalog.TableChange{Base: catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}, Table: next}
}

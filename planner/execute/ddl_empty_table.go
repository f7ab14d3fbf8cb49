package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
)

// Migrations and dumps add most indexes and constraints to tables that have no rows. There is then nothing to build,
// validate or rewrite, and one catalog change suffices.

// alterEmptyTable executes the change of a table's descriptor in one step if the table is empty. Otherwise it does
// nothing, and done is false.
func (dx *ddlExecutor) alterEmptyTable(ctx context.Context, a *plan.AlterTable) (done bool, err error) {
	old := dx.e.catalog().Tables.Get(a.Spec.Base.ID)
	switch {
	case old == nil || old.BuildsInProgress() != nil || !concernsOnlyOwnRows(a):
		return false, nil
	case dx.e.tx != nil:
		if !dx.e.tx.isUnusedNewTable(old.ID) {
			return false, nil
		}
		t, err := dx.alter(ctx, withoutBuilds(a.Spec))
		if err == nil && a.PlanRewrite != nil {
			_, err = a.PlanRewrite(ctx, t, dx.e.tx.ownedTable(old.ID)) // reports an invalid conversion
		}
		return true, err
	case !needsBuild(a.Spec.Table) || a.Spec.NeedsValidation() || old.Version != a.Spec.Base.Version || foreignKeysMayUseNewIndex(old, a.Spec.Table):
		return false, nil
	}
	if empty, err := dx.hasNoCommittedRows(ctx, old); err != nil || !empty {
		return false, err
	}
	change := withoutBuilds(a.Spec)
	change.Empty = []int{0} // the oracle checks again after it has fenced the table
	_, err = dx.alter(ctx, change)
	if e := pgerror.As(err); e != nil && e.Code == pgerror.NotNullViolation {
		return true, routing.ErrReplan
	}
	return true, err
}

// completeEmptyReplacement is completeTable for a table t that replaces one without rows, as ADD PRIMARY KEY does in a
// dump. The transaction then has no rows to commit. done is false if the replaced table has rows.
func (dx *ddlExecutor) completeEmptyReplacement(ctx context.Context, a *plan.AlterTable, t *catalog.Table) (done bool, err error) {
	old := dx.e.tx.ownedTable(a.Spec.Base.ID)
	if !a.Spec.Rekeyed || old == nil || dx.e.tx.hasUsed(old.ID) || !concernsOnlyOwnRows(a) || waivesChecks(a) {
		return false, nil
	}
	if published := dx.e.x.deps.Catalog.Catalog().Tables.Get(old.ID); published == nil || published.Version != old.Version {
		// The transaction has altered the table before, and the scan does not send its uncommitted descriptors.
		if err := dx.e.tx.schema.installDescriptors(ctx, []*catalog.Table{old}); err != nil {
			return false, err
		}
	}
	if empty, err := dx.hasNoCommittedRows(ctx, old); err != nil || !empty { // the transaction holds the table, so it stays empty
		return false, err
	}
	if _, err = a.PlanRewrite(ctx, t, old); err == nil && t.BuildsInProgress() != nil {
		_, err = dx.alter(ctx, withoutBuilds(descriptorChange(t, t)))
	}
	return true, err
}

// concernsOnlyOwnRows reports whether a change is complete once the table's own rows conform to the new descriptor.
func concernsOnlyOwnRows(a *plan.AlterTable) bool {
	return len(a.Validate)+len(a.Recheck) == 0 && a.Spec.Table.Placement.AwaitedKey == ""
}

// foreignKeysMayUseNewIndex reports whether a change adds an index to a table that already has foreign keys. A write to
// a parent table searches the table even while it is fenced, so the index must not be valid before the oracle has
// checked that the table is empty.
func foreignKeysMayUseNewIndex(old, wanted *catalog.Table) bool {
	return len(old.ForeignKeys) > 0 && slices.ContainsFunc(wanted.Indexes, func(x catalog.Index) bool { return x.Building })
}

// hasNoCommittedRows is like isEmpty, but scans the latest state outside the transaction.
func (dx *ddlExecutor) hasNoCommittedRows(ctx context.Context, t *catalog.Table) (bool, error) {
	sub, latest := dx.e.subExecution(ctx, nil), *dx.e.settings
	defer sub.Close()
	sub.settings, latest.MaxStaleness = &latest, 0
	return sub.ddl.isEmpty(ctx, t)
}

// isEmpty reports whether the statement sees no rows in t.
func (dx *ddlExecutor) isEmpty(ctx context.Context, t *catalog.Table) (bool, error) {
	rows, err := dx.openViolatingRows(t, nil)
	if err != nil {
		return false, err
	}
	defer rows.Close()
	_, found, err := rows.Next(ctx)
	return !found, err
}

// withoutBuilds returns a change in which the indexes and foreign keys that need a build are already valid.
func withoutBuilds(change catalog.TableChange) catalog.TableChange {
	t := *change.Table
	t.Indexes, t.ForeignKeys = slices.Clone(t.Indexes), slices.Clone(t.ForeignKeys)
	for i := range t.Indexes {
		t.Indexes[i].Building = false
	}
	for i := range t.ForeignKeys {
		t.ForeignKeys[i].Building = false
	}
	change.Table = &t
	return change
}

// isUnusedNewTable reports whether the transaction has created a table, and has neither read nor written it since.
func (t *Transaction) isUnusedNewTable(id object.TableID) bool {
	return t.ownedTable(id) != nil && t.x.deps.Catalog.Catalog().Tables.Get(id) == nil && !t.hasUsed(id)
}

// hasUsed reports whether the transaction may have written a table.
func (t *Transaction) hasUsed(id object.TableID) bool {
	for table := range t.readWriteSet.Tables() {
		if table.ID.Original() == id {
			return true
		}
	}
	return t.hasBulkLoad(id)
}

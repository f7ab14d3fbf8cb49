package ddl

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Migrations and dumps add most indexes and constraints to tables that have no rows. There is then nothing to build,
// validate or rewrite, and one catalog change suffices.

// alterEmptyTable executes the change of a table's descriptor in one step if the table is empty. Otherwise it does
// nothing, and done is false.
func (dx *executor) alterEmptyTable(ctx context.Context, a *plan.AlterTable) (done bool, err error) {
	old := dx.Catalog().Tables.Get(a.Spec.Base.ID)
	switch {
	case old == nil || old.BuildsInProgress() != nil || !concernsOnlyOwnRows(a):
		return false, nil
	case dx.Tx != nil:
		if !dx.Tx.Buffer.IsUnusedNewTable(old.ID) {
			return false, nil
		}
		t, err := dx.alter(ctx, plan.WithoutBuilds(a.Spec), lockmode.AccessExclusive)
		if err == nil && a.PlanRewrite != nil {
			_, err = a.PlanRewrite(ctx, t, dx.Tx.OwnedTable(old.ID)) // reports an invalid conversion
		}
		return true, err
	case !plan.NeedsBuild(a.Spec.Table) || a.Spec.NeedsValidation() || old.Version != a.Spec.Base.Version || foreignKeysMayUseNewIndex(old, a.Spec.Table):
		return false, nil
	}
	if empty, err := dx.hasNoCommittedRows(ctx, old); err != nil || !empty {
		return false, err
	}
	change := plan.WithoutBuilds(a.Spec)
	change.Empty = []int{0} // the oracle checks again after it has fenced the table
	_, err = dx.alter(ctx, change, dx.lockModeOf(a))
	if pgerror.HasCode(err, pgerror.NotNullViolation) {
		return true, routing.ErrReplan
	}
	return true, err
}

// completeEmptyReplacement is completeTable for a table t that replaces one without rows, as ADD PRIMARY KEY does in a
// dump. The transaction then has no rows to commit. done is false if the replaced table has rows.
func (dx *executor) completeEmptyReplacement(ctx context.Context, a *plan.AlterTable, t *catalog.Table) (done bool, err error) {
	old := dx.Tx.OwnedTable(a.Spec.Base.ID)
	if !a.Spec.Rekeyed || old == nil || dx.Tx.Buffer.HasUsed(old.ID) || !concernsOnlyOwnRows(a) || waivesChecks(a) {
		return false, nil
	}
	if published := dx.svc.deps.Catalog.Catalog().Tables.Get(old.ID); published == nil || published.Version != old.Version {
		// The transaction has altered the table before, and the scan does not send its uncommitted descriptors.
		if err := dx.Tx.Schema.InstallDescriptors(ctx, []*catalog.Table{old}); err != nil {
			return false, err
		}
	}
	if empty, err := dx.hasNoCommittedRows(ctx, old); err != nil || !empty { // the transaction holds the table, so it stays empty
		return false, err
	}
	if _, err = a.PlanRewrite(ctx, t, old); err == nil && t.BuildsInProgress() != nil {
		_, err = dx.alter(ctx, plan.WithoutBuilds(descriptorChange(t, t)), lockmode.AccessExclusive)
	}
	return true, err
}

// concernsOnlyOwnRows reports whether a change is complete once the table's own rows conform to the new descriptor.
func concernsOnlyOwnRows(a *plan.AlterTable) bool {
	return len(a.Validate)+len(a.Recheck) == 0 && a.Spec.Table.Placement.AwaitedKey == "" && !a.Spec.Table.FollowsDroppedKey()
}

// foreignKeysMayUseNewIndex reports whether a change adds an index to a table that already has foreign keys. A write to
// a parent table searches the table even while it is fenced, so the index must not be valid before the oracle has
// checked that the table is empty.
func foreignKeysMayUseNewIndex(old, wanted *catalog.Table) bool {
	return len(old.ForeignKeys) > 0 && slices.ContainsFunc(wanted.Indexes, func(x catalog.Index) bool { return x.Building })
}

// hasNoCommittedRows reports whether t is empty in the latest state, outside the transaction.
func (dx *executor) hasNoCommittedRows(ctx context.Context, t *catalog.Table) (bool, error) {
	sc := dx.svc.deps.Scans.Open(ctx, stmt.Spec{Settings: dx.Settings, Stats: dx.Stats})
	defer sc.Close()
	return sc.IsEmpty(ctx, t)
}

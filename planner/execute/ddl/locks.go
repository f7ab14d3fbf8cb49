package ddl

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// lock calls locking.Manager.LockForSchemaChange for the statement.
func (dx *executor) lock(ctx context.Context, tables []locking.TableLock, objects ...object.OID) (release func(), err error) {
	return dx.svc.deps.Txns.Locks.LockForSchemaChange(ctx, dx.Tx.Tables(), dx.lockWait(), tables, objects...)
}

func (dx *executor) lockWait() locking.LockWait {
	return locking.LockWait{Timeout: dx.Settings.LockTimeout, Concurrently: dx.Tx == nil && dx.Plan.ChangesIndexesConcurrently(), WaitsAs: dx.Settings.WaitsAs}
}

// lockForDetach locks the tables of DETACH PARTITION CONCURRENTLY in one request. If it locked them in turn, it would block
// the parent while it waits for a subtable.
func (dx *executor) lockForDetach(ctx context.Context, a *plan.AlterTable) (release func(), err error) {
	refs := []catalog.TableRef{a.Spec.Base}
	for _, f := range a.Following {
		refs = append(refs, f.Spec.Base)
	}
	wait := dx.lockWait()
	wait.Concurrently = true
	return dx.svc.deps.Txns.Locks.LockForSchemaChange(ctx, dx.Tx.Tables(), wait, inMode(lockmode.AccessExclusive, dx.tablesOf(refs)...))
}

func (dx *executor) lockExclusive(ctx context.Context, tables []*catalog.Table, objects ...object.OID) (release func(), err error) {
	return dx.lock(ctx, inMode(lockmode.AccessExclusive, tables...), objects...)
}

// useTables takes ACCESS SHARE on tables that an uncommitted descriptor refers to. The catalog transaction could not replay its
// steps while another change has fenced one of them.
func (dx *executor) useTables(ctx context.Context, oids ...object.OID) error {
	for _, oid := range oids {
		if t := dx.Catalog().TableByOID(oid); t != nil && dx.Tx.OwnedTable(t.ID) == nil {
			if err := dx.Tx.Tables().UseRelatedTable(ctx, t, lockmode.AccessShare); err != nil {
				return err
			}
		}
	}
	return nil
}

// tablesReadBy returns the other tables in the query of a view, or in the row security policies of a table.
func tablesReadBy(t *catalog.Table) (oids []object.OID) {
	if t.View != nil {
		for _, n := range t.View.Names {
			oids = append(oids, n.Table)
		}
	}
	for i := range t.Security.Policies {
		for _, n := range t.Security.Policies[i].Names() {
			oids = append(oids, n.Table)
		}
	}
	return slices.DeleteFunc(oids, func(oid object.OID) bool { return oid == t.OID })
}

func inMode(mode lockmode.Mode, tables ...*catalog.Table) []locking.TableLock {
	locks := make([]locking.TableLock, len(tables))
	for i, t := range tables {
		locks[i] = locking.TableLock{Table: t, Mode: mode}
	}
	return locks
}

// lockModeOf returns the lock that a takes on its table. It suffices for all steps, so the statement never upgrades it.
func (dx *executor) lockModeOf(a *plan.AlterTable) lockmode.Mode {
	i := slices.IndexFunc(dx.Plan.Tables, func(t *catalog.Table) bool { return t.ID == a.Spec.Base.ID && t.Version == a.Spec.Base.Version })
	if i < 0 || dx.Plan.Root != a || a.PlanRewrite != nil || a.Spec.Rekeyed || len(a.Recheck)+len(a.Following)+len(a.Altered) > 0 {
		return lockmode.AccessExclusive
	}
	return catalog.LockModeOfChange(dx.Plan.Tables[i], a.Spec.Table)
}

// lockModeOfStep returns the lock for the change that completes a build.
func (dx *executor) lockModeOfStep(t, next *catalog.Table) lockmode.Mode {
	if dx.isConcurrent() {
		return lockmode.ShareUpdateExclusive
	}
	return catalog.LockModeOfChange(t, next)
}

// underLock returns a change that leaves other transactions the access that a lock mode permits.
func underLock(change catalog.TableChange, mode lockmode.Mode) catalog.TableChange {
	change.Keeps = catalog.AccessDuring(mode)
	return change
}

package txn

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
)

// This file changes the marks of foreign keys under table locks. See "Disabled triggers" and "Colocated foreign keys" in ../DESIGN.md.

// MarkOrphans allows the transaction to commit rows of a following table without their parents. No other transaction can
// write the parent table afterwards. The caller must hold the following table in ROW EXCLUSIVE mode.
func (ts *SchemaChanges) MarkOrphans(ctx context.Context, t *catalog.Table) error {
	if ts.state.Delegated {
		return delegation.ErrUnsuitable
	}
	if err := ts.replace(ctx, t.FollowedKey().Parent, lockmode.ShareRowExclusive, unchanged); err != nil {
		return err
	}
	t = ts.catalogs.Visible().TableByOID(t.OID)
	if t == nil || t.HasOrphans() {
		return nil
	}
	if err := ts.expireSearchesThrough(ctx, t); err != nil {
		return err
	}
	return ts.replace(ctx, t.OID, lockmode.AccessExclusive, func(t *catalog.Table) *catalog.Table { return t.WithOrphans(true) })
}

// UnmarkOrphans clears the mark of a following table, and blocks its writers. The caller must then check that it has no orphans.
func (ts *SchemaChanges) UnmarkOrphans(ctx context.Context, t *catalog.Table) error {
	return ts.replace(ctx, t.OID, lockmode.ShareRowExclusive, func(t *catalog.Table) *catalog.Table { return t.WithOrphans(false) })
}

// MarkUnverified makes the writers of both tables maintain catalog.ForeignKey.Colocated for a key of t. It waits for earlier writers,
// so the caller can check the existing rows after the commit.
func (ts *SchemaChanges) MarkUnverified(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey) error {
	if k.Parent != t.OID {
		if err := ts.replace(ctx, k.Parent, lockmode.ShareRowExclusive, unchanged); err != nil {
			return err
		}
	}
	return ts.replace(ctx, t.OID, lockmode.ShareRowExclusive, func(t *catalog.Table) *catalog.Table {
		now := t.ForeignKeyByOID(k.OID)
		if now == nil || now.Colocated || !t.CanColocate(now, ts.catalogs.Visible().TableByOID(now.Parent)) {
			return t
		}
		t = t.WithColocated(k.OID, true)
		t.ForeignKeyByOID(k.OID).Unverified = true
		return t
	})
}

// expireSearchesThrough invalidates the plans of the tables whose searches find a placement group through the followed key of t.
func (ts *SchemaChanges) expireSearchesThrough(ctx context.Context, t *catalog.Table) error {
	for _, r := range ts.catalogs.Visible().ReferencingKeys(t) {
		if x, _ := t.UniqueKey(r.Key.ParentColumns); !t.PlacedByParent(x) || !r.Table.Grouped() {
			continue
		}
		err := ts.replace(ctx, r.Table.OID, lockmode.AccessExclusive, unchanged)
		if err == nil && r.Followed() {
			err = ts.expireSearchesThrough(ctx, r.Table)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func unchanged(t *catalog.Table) *catalog.Table { return t }

// replace locks a table and gives it a new descriptor version. The error is routing.ErrReplan if the table is rewritten or
// dropped during the wait for the lock.
func (ts *SchemaChanges) replace(ctx context.Context, table object.OID, mode lockmode.Mode, change func(*catalog.Table) *catalog.Table) error {
	t := ts.catalogs.Visible().TableByOID(table)
	if t == nil {
		return routing.ErrReplan
	}
	release, err := ts.mgr.Locks.LockForSchemaChange(ctx, ts.tables, locking.LockWait{Timeout: ts.locks.Timeout()}, []locking.TableLock{{Table: t, Mode: mode}})
	if err != nil {
		return err
	}
	defer release()
	if err := ts.mgr.RefreshCatalog(ctx); err != nil {
		return err
	}
	t = ts.catalogs.Visible().Tables.Get(t.ID)
	if t == nil {
		return routing.ErrReplan
	}
	t, err = ts.Begin().AlterTable(ctx, catalog.TableChange{
		Base: catalog.TableRef{ID: t.ID, Version: t.Version, Name: t.Name}, Table: change(t), Keeps: catalog.AccessDuring(mode),
	})
	if err := ts.Finish(ctx, err); err != nil {
		return err
	}
	return ts.InstallDescriptors(ctx, []*catalog.Table{t})
}

package ddl

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Locks on schemas order the changes that could not both commit, because the tables of a schema must agree on its placement. See
// oracle/DESIGN.md, "Schema groups".

func (dx *executor) lockSchema(ctx context.Context, schema object.OID, mode lockmode.Mode) (release func(), err error) {
	return dx.svc.deps.Txns.Locks.LockSchema(ctx, dx.Tx.Tables(), dx.Settings.LockTimeout, schema, mode)
}

// lockSchemas takes the locks on schemas that a statement needs before it locks any table.
func (dx *executor) lockSchemas(ctx context.Context, root plan.Root) (release func(), err error) {
	switch r := root.(type) {
	case *plan.CreateTable:
		if !r.Exists && !r.Spec.Table.IsView() {
			return dx.enterSchema(ctx, r.Spec.Table)
		}
	case *plan.AlterTable:
		if old := dx.Catalog().Tables.Get(r.Spec.Base.ID); old != nil && !r.NoOp && !old.IsView() && old.Schema != r.Spec.Table.Schema {
			return dx.lockForSetSchema(ctx, old, r)
		}
	case *plan.ChangeSchema:
		if r.ChangesPlacement {
			return dx.lockForPlacement(ctx, r)
		}
		return dx.lockSchema(ctx, r.Change.Schema.ID, lockmode.RowExclusive)
	}
	return func() {}, nil
}

// enterSchema locks the schema to which the statement adds t. It returns ErrReplan if the schema's placement has changed.
func (dx *executor) enterSchema(ctx context.Context, t *catalog.Table) (release func(), err error) {
	unlock, err := dx.lockSchema(ctx, t.Schema, lockmode.RowExclusive)
	if err != nil {
		return nil, err
	}
	snap := dx.Catalog()
	if s := snap.SchemaByID(t.Schema); s != nil && !s.Admits(t) {
		unlock()
		return nil, routing.ErrReplan
	}
	if !t.InSchemaGroup() || snap.HasStoredTables(t.Schema) {
		return unlock, nil
	}
	// Outside a transaction, the two locks have different owners, which could wait for each other through a queued request.
	unlock()
	return dx.lockSchema(ctx, t.Schema, lockmode.ShareUpdateExclusive) // t creates the placement group
}

func (dx *executor) lockForSetSchema(ctx context.Context, old *catalog.Table, a *plan.AlterTable) (release func(), err error) {
	leaving := []*catalog.Table{old}
	if emptied := dx.emptiedSchemaGroups(leaving); emptied != nil {
		if release, err = dx.lockExclusive(ctx, leaving, emptied...); err != nil {
			return nil, err
		}
		release() // a table leaves a schema group only in a transaction, which retains the locks
	}
	moved := a.Spec.Table
	for _, f := range a.Following {
		if f.Spec.Base.ID == old.ID && !f.NoOp {
			moved = f.Spec.Table
		}
	}
	return dx.enterSchema(ctx, moved)
}

// lockForPlacement locks a schema and its tables at once, because a later wait could deadlock after much work. It returns
// ErrReplan if the schema has got another table.
func (dx *executor) lockForPlacement(ctx context.Context, c *plan.ChangeSchema) (release func(), err error) {
	if err := dx.writer.RejectPendingEvents("ALTER SCHEMA", dx.Plan.Tables); err != nil {
		return nil, err
	}
	if release, err = dx.lockExclusive(ctx, dx.Plan.Tables, c.Change.Schema.ID); err != nil {
		return nil, err
	}
	planned := func(t *catalog.Table, a *plan.AlterTable) bool { return t.ID == a.Spec.Base.ID }
	if err = dx.svc.deps.Txns.RefreshCatalog(ctx); err == nil && !slices.EqualFunc(dx.Catalog().StoredTablesIn(c.Change.Schema.ID), c.Tables, planned) {
		err = routing.ErrReplan
	}
	if err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// emptiedSchemaGroups returns the schemas whose committed placement groups end if they lose these tables, which may be nil.
func (dx *executor) emptiedSchemaGroups(leaving []*catalog.Table) (schemas []object.OID) {
	committed, counts := dx.svc.deps.Catalog.Catalog(), make(map[object.OID]int)
	for _, t := range leaving {
		if t != nil && t.InSchemaGroup() && committed.Groups.Get(t.Placement.Group.ID) != nil {
			counts[t.Schema]++
		}
	}
	for schema, n := range counts {
		if n == len(dx.Catalog().StoredTablesIn(schema)) {
			schemas = append(schemas, schema)
		}
	}
	return schemas
}

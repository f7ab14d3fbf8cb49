package executetest

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
)

// catalogTxn implements execute.CatalogTxn. It does not reserve tables, so two transactions that change the schema
// discover their conflict only at commit.
type catalogTxn struct {
	w     *FakeCluster
	steps []catalogTxnStep
	own   map[object.TableID]*catalog.Table

	public, snapshot *catalog.Snapshot
	failed           error
	decision         *catalog.Table
}

// catalogTxnStep is one edit, with the last id allocated before it, so that a replay allocates the same ids.
type catalogTxnStep struct {
	make catalogEdit
	last uint64
}

// Catalog returns the node's catalog with the uncommitted changes applied.
func (d *catalogTxn) Catalog() *catalog.Snapshot {
	if public := d.w.Catalog(); public != d.public {
		next := public
		for _, s := range d.steps {
			made, _, err := applyEdit(next, s.last, s.make)
			if err != nil {
				d.failed = pgerror.New(pgerror.SerializationFailure, "the schema was changed by another transaction")
				break
			}
			next = made
		}
		d.public, d.snapshot = public, next
	}
	return d.snapshot
}

func (d *catalogTxn) change(make catalogEdit) error {
	now := d.Catalog()
	d.w.mu.Lock()
	last := d.w.index
	next, end, err := applyEdit(now, last, make)
	d.w.index = end
	d.w.mu.Unlock()
	if err != nil {
		return err
	}
	for id, t := range next.Tables.All() {
		if now.Tables.Get(id) != t {
			d.own[id] = t
		}
	}
	for id, t := range now.Tables.All() {
		if next.Tables.Get(id) == nil { // its rows may be read to fill the table that replaces it
			d.own[id] = t
		}
	}
	d.steps, d.snapshot = append(d.steps, catalogTxnStep{make, last}), next
	return nil
}

func (d *catalogTxn) CreateTable(_ context.Context, spec catalog.TableSpec) (t *catalog.Table, created bool, err error) {
	err = d.change(createTableEdit(spec, &t, &created))
	return t, created, err
}

func (d *catalogTxn) AlterTable(_ context.Context, c catalog.TableChange) (t *catalog.Table, err error) {
	err = d.change(alterTableEdit(c, &t))
	return t, err
}

func (d *catalogTxn) Drop(_ context.Context, c catalog.DropRequest) error {
	return d.change(dropEdit(c))
}

func (d *catalogTxn) TruncateTables(_ context.Context, c catalog.TruncateRequest) error {
	return d.change(truncateEdit(c))
}

func (d *catalogTxn) ChangeRoles(_ context.Context, c catalog.RoleChange) error {
	return d.change(changeRolesEdit(c))
}

func (d *catalogTxn) ChangeSchema(_ context.Context, c catalog.SchemaChange) error {
	return d.change(changeSchemaEdit(c))
}

func (d *catalogTxn) ChangeEntries(_ context.Context, c catalog.EntryChange) error {
	return d.change(changeEntriesEdit(c))
}

func (d *catalogTxn) ChangeDefinitions(_ context.Context, c catalog.DefinitionChange) error {
	return d.change(changeDefinitionsEdit(c))
}

func (d *catalogTxn) AllocateSequence(_ context.Context, id object.OID, count int) (catalog.SequenceBlock, error) {
	return d.w.allocate(d.Catalog(), id, count)
}

func (d *catalogTxn) AllocateOrdered(ctx context.Context, id object.OID, count int) (catalog.SequenceBlock, error) {
	return d.AllocateSequence(ctx, id, count)
}

func (d *catalogTxn) RestartSequence(_ context.Context, id object.OID, to catalog.SequencePosition) error {
	return d.w.restart(d.Catalog(), id, to)
}

func (d *catalogTxn) SequencePosition(_ context.Context, id object.OID) (catalog.SequencePosition, error) {
	return d.w.position(d.Catalog(), id)
}

func (d *catalogTxn) Own(id object.TableID) *catalog.Table { return d.own[id] }
func (d *catalogTxn) Changed() bool                        { return len(d.steps) > 0 }
func (d *catalogTxn) Bytes() int64                         { return int64(len(d.steps)) << 10 }
func (d *catalogTxn) Failed() error                        { return d.failed }
func (d *catalogTxn) Mark() int                            { return len(d.steps) }

// Undo rolls back to mark. It assigns new versions to the remaining changed tables, because partitions may have
// installed a version that was rolled back.
func (d *catalogTxn) Undo(mark int) int {
	if mark == len(d.steps) {
		return mark
	}
	d.steps, d.public = d.steps[:mark:mark], nil
	d.Catalog()
	_ = d.change(func(s *catalog.Snapshot, number func() uint64) error {
		for id := range d.own {
			if old := s.Tables.Get(id); old != nil {
				t := *old
				t.Version = object.SchemaVersion(number())
				s.PutTable(&t)
			}
		}
		return nil
	})
	return len(d.steps)
}

// Prepare fails if the changes cannot be applied to the newest catalog.
func (d *catalogTxn) Prepare(ctx context.Context, alone bool) (*catalog.Table, error) {
	if err := d.w.Refresh(ctx); err != nil {
		return nil, err
	}
	d.Catalog()
	if d.failed != nil {
		return nil, d.failed
	}
	if alone {
		d.Commit(ctx)
		return nil, nil
	}
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	d.w.index++
	d.decision = catalog.DecisionTable(object.TableID(d.w.index))
	return d.decision, nil
}

func (d *catalogTxn) Commit(context.Context) {
	next := d.Catalog()
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	d.w.publish(next)
	if d.decision != nil {
		d.w.drop(d.decision.ID)
	}
}

// Rollback restores the committed descriptors in all partitions.
func (d *catalogTxn) Rollback() {
	d.w.mu.Lock()
	defer d.w.mu.Unlock()
	for id := range d.own {
		for _, p := range d.w.partitions {
			p.applied++
			if p.tables[id] = d.w.catalog.Tables.Get(id); p.tables[id] == nil {
				delete(p.tables, id)
			}
		}
	}
}

func (d *catalogTxn) Abandon() {}

// CancelsOut returns false, so that every transaction takes the general path.
func (d *catalogTxn) CancelsOut() bool { return false }

func (d *catalogTxn) Discard(context.Context) { d.Rollback() }

package ddl

import (
	"context"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/dml"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file decides whether existing rows allow catalog.ForeignKey.Colocated. See "Colocated foreign keys" in ../DESIGN.md.

// keyRef names a foreign key in any version of its table's descriptor.
type keyRef struct{ table, key object.OID }

// noteRewrittenKeys records the foreign keys whose values or placement groups a completed change may have replaced.
func (dx *executor) noteRewrittenKeys(a *plan.AlterTable) {
	if !a.Spec.Rekeyed && len(a.Recheck) == 0 {
		return
	}
	for _, r := range dx.Catalog().KeysFromAndTo(dx.Catalog().TableByOID(a.Spec.Table.OID)) {
		if ref := (keyRef{r.Table.OID, r.Key.OID}); (a.Spec.Rekeyed || slices.Contains(a.Recheck, ref.key)) && !slices.Contains(dx.rewrittenKeys, ref) {
			dx.rewrittenKeys = append(dx.rewrittenKeys, ref)
		}
	}
}

// markRewrittenKeys sets or clears the marks of dx.rewrittenKeys. It runs at the end of the statement, when the following
// tables have been rewritten too.
func (dx *executor) markRewrittenKeys(ctx context.Context) error {
	for _, ref := range dx.rewrittenKeys {
		if err := dx.markRewrittenKey(ctx, ref); err != nil {
			return err
		}
	}
	return nil
}

func (dx *executor) markRewrittenKey(ctx context.Context, ref keyRef) error {
	snap := dx.Catalog()
	child := snap.TableByOID(ref.table)
	k := child.ForeignKeyByOID(ref.key)
	if k == nil {
		return nil
	}
	colocated := child.CanColocate(k, snap.TableByOID(k.Parent))
	if colocated {
		// New versions stop the writers of both tables, including those whose plans do not know the mark.
		for _, id := range slices.Compact([]object.OID{k.Parent, child.OID}) {
			t := dx.Catalog().TableByOID(id)
			t, err := dx.alter(ctx, descriptorChange(t, t), lockmode.ShareRowExclusive)
			if err == nil {
				err = dx.Tx.Schema.InstallDescriptors(ctx, []*catalog.Table{t})
			}
			if err != nil {
				return err
			}
			child = t
		}
		if k = child.ForeignKeyByOID(ref.key); k == nil {
			return nil
		}
	}
	var err error
	if colocated && !k.NotValid { // VALIDATE CONSTRAINT will check the rows
		colocated, err = dx.rowsAreColocated(ctx, child, k)
	}
	if err != nil || colocated == k.Colocated && !k.Unverified {
		return err
	}
	mode := lockmode.ShareRowExclusive
	if !colocated { // readers rely on the mark
		mode = lockmode.AccessExclusive
	}
	_, err = dx.alter(ctx, descriptorChange(child, child.WithColocated(k.OID, colocated)), mode)
	return err
}

// VerifyColocatedKeys confirms or clears the marks of a table that are catalog.ForeignKey.Unverified. wr must have no transaction.
// It blocks neither readers nor writers.
func (svc *Service) VerifyColocatedKeys(ctx context.Context, wr *dml.Writer, table object.OID) error {
	dx := svc.executorOf(wr)
	var loop retry.Loop
	for again := true; again; again = loop.Retry(ctx, retry.Doubtful) {
		ctx := loop.Attempt(ctx)
		t, err := dx.awaitUnfenced(ctx, table)
		if err == nil {
			dx.startCatalog = svc.deps.Catalog.Catalog()
			err = dx.verifyColocatedKeys(ctx, t)
		}
		if !errors.Is(err, routing.ErrReplan) {
			return err
		}
	}
	return routing.ErrSchemaChanged()
}

// RestoreColocatedKey marks a valid foreign key as colocated if all rows allow that. wr must have no transaction. If a first scan
// finds no row in the way, it blocks the writers of both tables briefly, and waits for them for at most the lock timeout.
func (svc *Service) RestoreColocatedKey(ctx context.Context, wr *dml.Writer, table, key object.OID) error {
	dx := svc.executorOf(wr)
	t, err := dx.awaitUnfenced(ctx, table)
	k := t.ForeignKeyByOID(key)
	if k == nil || k.RoutesSearches() {
		return err
	}
	if !k.Colocated {
		dx.startCatalog = svc.deps.Catalog.Catalog()
		if colocated, err := dx.rowsAreColocated(ctx, t, k); !colocated {
			return err
		}
		if err := dx.markUnverified(ctx, t, k); err != nil {
			return err
		}
	}
	return svc.VerifyColocatedKeys(ctx, wr, table)
}

func (dx *executor) markUnverified(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey) error {
	settings := dx.Settings
	tx := dx.svc.deps.Txns.Begin(txn.Options{Isolation: txn.ReadCommitted, Memory: settings.Memory, Database: settings.Database, LosesDeadlocks: true})
	defer tx.Rollback()
	if err := tx.BeginStatement(ctx, &plan.Plan{}, settings.LockTimeout); err != nil {
		return err
	}
	if err := tx.Schema.MarkUnverified(ctx, t, k); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

// verifyColocatedKeys fails with routing.ErrReplan if t changes during the check, as when a writer clears a mark.
func (dx *executor) verifyColocatedKeys(ctx context.Context, t *catalog.Table) error {
	next := t
	for i := range t.ForeignKeys {
		if k := &t.ForeignKeys[i]; k.Unverified {
			colocated, err := dx.rowsAreColocated(ctx, t, k)
			if err != nil {
				return err
			}
			next = next.WithColocated(k.OID, colocated)
		}
	}
	_, err := dx.alter(ctx, descriptorChange(t, next), lockmode.ShareUpdateExclusive)
	return err
}

var errSeparated = errors.New("ddl: a row is not in the placement group of its parent")

// rowsAreColocated reports whether all existing rows of t are in the placement groups of the parents that k names.
func (dx *executor) rowsAreColocated(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey) (bool, error) {
	if parent := dx.Catalog().TableByOID(k.Parent); parent == nil || !t.CanColocate(k, parent) {
		return false, nil
	}
	c := &constraint.Set{Table: t, Keys: []*catalog.ForeignKey{k}}
	b := &constraintBuilder{Set: c, progress: &buildProgress{}, columns: c.Reads()}
	var batch []deferred.Separation
	listed, bytes := make(map[deferred.Separation]bool), 0
	check := func() error {
		err := b.rejectSeparations(ctx, dx, batch)
		clear(listed)
		batch, bytes = batch[:0], 0
		return err
	}
	err := b.scanAll(ctx, dx, dx.Tx == nil, func(row []datum.Datum, _ object.Location) error {
		key := constraint.ReferenceOf(constraint.RowChange{New: row}, k)
		if key.Values == nil {
			return nil
		}
		key.Group = constraint.GroupValues(t, row)
		separation, err := constraint.SeparationOf(ctx, t, key)
		if err != nil || listed[separation] {
			return err
		}
		listed[separation], batch, bytes = true, append(batch, separation), bytes+len(separation.Values)+len(separation.Group)
		if len(batch) < scans.RowsPerBatch(t) && bytes < scans.BatchBytes {
			return nil
		}
		return check()
	})
	if err == nil && len(batch) > 0 {
		err = check()
	}
	if errors.Is(err, errSeparated) {
		return false, nil
	}
	return err == nil, err
}

// rejectSeparations returns errSeparated unless the rows of a batch are with the parents of the builder's only key.
func (b *constraintBuilder) rejectSeparations(ctx context.Context, dx *executor, batch []deferred.Separation) error {
	tx := dx.Tx
	if tx == nil {
		tx = dx.svc.deps.Txns.Begin(txn.Options{Isolation: txn.ReadCommitted, Memory: dx.Settings.Memory})
		defer tx.Rollback()
	}
	sub := dx.step(ctx, dx.StepSpec(tx, stmt.NoUserCode))
	defer sub.Close()
	separated, err := sub.constraints.AnySeparated(ctx, catalog.ReferencingKey{Table: b.Table, Key: b.Keys[0]}, batch)
	switch {
	case errors.Is(err, routing.ErrRestart) && dx.Tx == nil: // the build starts again, but the statement cannot
		return routing.ErrReplan
	case err != nil:
		return err
	case separated:
		return errSeparated
	}
	return tx.Buffer.SpillIfLarge(ctx)
}

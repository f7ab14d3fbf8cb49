package ddl

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/planner/execute/constraint"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/locking"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// A constraint is added to an existing table in two steps. First it is enforced for all new writes. Then the
// existing rows are validated, by sorting if possible (see buildSorted), and otherwise a few hundred per transaction.
// If a row violates the constraint, the constraint is removed again. An explicit transaction that adds a constraint
// blocks the table's writers, and does all of this work inside that transaction.

// buildConstraints builds the indexes and foreign keys that a schema change added, and validates those listed in
// a.Validate. t is the table's descriptor after the change. On failure the additions are rolled back.
func (dx *executor) buildConstraints(ctx context.Context, a *plan.AlterTable, t *catalog.Table) error {
	adds := &addedConstraints{table: t.OID, checked: a.Validate}
	if !a.NoOp {
		adds.made = newConstraintOIDs(a.Spec.Table, t)
	}
	own := adds.all()
	if len(own) == 0 {
		return nil
	}
	progress := dx.startProgress(ctx, t, slices.Min(slices.Collect(maps.Keys(own))), own)
	defer progress.end()
	if dx.Tx != nil {
		return dx.buildIndexesThenKeys(ctx, t, own, progress)
	}
	err := dx.buildWithRetry(ctx, t, own, progress)
	nodeStops := dx.Settings.Internal && errors.Is(context.Cause(ctx), context.Canceled) // another node resumes the build again
	if err == nil || nodeStops {
		return err
	}
	return dx.rollBackBuild(ctx, adds, err)
}

// buildIndexesThenKeys builds the indexes before the foreign keys, which may reference them.
func (dx *executor) buildIndexesThenKeys(ctx context.Context, t *catalog.Table, own map[object.OID]bool, progress *buildProgress) error {
	keys := make(map[object.OID]bool)
	for i := range t.ForeignKeys {
		if id := t.ForeignKeys[i].OID; own[id] {
			keys[id] = true
			delete(own, id)
		}
	}
	for _, some := range []map[object.OID]bool{own, keys} {
		if len(some) == 0 {
			continue
		}
		if err := dx.buildWithRetry(ctx, t, some, progress); err != nil {
			return err
		}
		t = dx.Catalog().TableByOID(t.OID)
	}
	return nil
}

// buildWithRetry builds the given indexes and foreign keys and marks them valid. It restarts if the table is
// altered concurrently.
func (dx *executor) buildWithRetry(ctx context.Context, t *catalog.Table, own map[object.OID]bool, progress *buildProgress) error {
	var loop retry.Loop
	for {
		ctx := loop.Attempt(ctx)
		err := dx.buildOnce(ctx, t, own, progress)
		if !errors.Is(err, routing.ErrReplan) {
			return err
		}
		if dx.Tx != nil || !loop.Retry(ctx, retry.Doubtful) {
			return routing.ErrSchemaChanged()
		}
		if t, err = dx.awaitUnfenced(ctx, t.OID); err != nil {
			return err
		}
		left, gone := unfinishedConstraints(t, own)
		if gone {
			return routing.ErrSchemaChanged()
		}
		if len(left) == 0 { // another session has finished the build
			return nil
		}
	}
}

// awaitUnfenced waits, subject to lock_timeout, until no schema change is in progress on a table, and returns its
// descriptor.
func (dx *executor) awaitUnfenced(ctx context.Context, id object.OID) (*catalog.Table, error) {
	defer waits.Begin(ctx, waits.TableLock).End()
	for since := time.Now(); ; {
		if err := interrupt.Sleep(ctx, locking.SchemaPollInterval); err != nil {
			return nil, err
		}
		if err := dx.svc.deps.Txns.RefreshCatalog(ctx); err != nil {
			return nil, err
		}
		switch t, timeout := dx.Catalog().TableByOID(id), dx.Settings.LockTimeout; {
		case t == nil:
			return nil, routing.ErrSchemaChanged()
		case !t.Fenced:
			return t, nil
		case timeout > 0 && time.Since(since) > timeout:
			return nil, routing.ErrLockTimeout
		}
	}
}

// unfinishedConstraints takes a set of indexes and foreign keys, own, and returns those that still have to be built.
// gone is true if any member of the set has been dropped from the table.
func unfinishedConstraints(t *catalog.Table, own map[object.OID]bool) (left []object.OID, gone bool) {
	found := 0
	for i := range t.Indexes {
		if x := &t.Indexes[i]; own[x.OID] {
			if found++; x.Building {
				left = append(left, x.OID)
			}
		}
	}
	for i := range t.ForeignKeys {
		if k := &t.ForeignKeys[i]; own[k.OID] {
			if found++; !k.Valid() {
				left = append(left, k.OID)
			}
		}
	}
	return left, found < len(own)
}

// newConstraintOIDs returns the OIDs of the unbuilt indexes and foreign keys that a schema change added. wanted is
// the requested descriptor, in which they have no OIDs yet, and t is the descriptor after the change.
func newConstraintOIDs(wanted, t *catalog.Table) map[object.OID]bool {
	own := make(map[object.OID]bool)
	for _, x := range t.Indexes {
		if x.Building && slices.ContainsFunc(wanted.Indexes, func(w catalog.Index) bool {
			return w.Entries == 0 && w.Name == x.Name && w.IsCompanion() == x.IsCompanion()
		}) {
			own[x.OID] = true
		}
	}
	for _, k := range t.ForeignKeys {
		if k.Building && slices.ContainsFunc(wanted.ForeignKeys, func(w catalog.ForeignKey) bool { return w.OID == 0 && w.Name == k.Name }) {
			own[k.OID] = true
		}
	}
	return own
}

func (dx *executor) buildOnce(ctx context.Context, t *catalog.Table, own map[object.OID]bool, progress *buildProgress) (err error) {
	if !dx.isConcurrent() && anyIndex(t, own, func(x *catalog.Index) bool { return x.Phase != "" }) { // another session is dropping it
		return routing.ErrSchemaChanged()
	}
	// If one run of the build has begun to remove an index and another has revived it, partitions may still accept writers that
	// create no entries.
	wasRevived := dx.Tx == nil && anyIndex(t, own, func(x *catalog.Index) bool { return x.Building && x.CompatibleRevision != 0 })
	if dx.isConcurrent() || wasRevived {
		if t, err = dx.enlistWriters(ctx, t, own); err != nil {
			return err
		}
	}
	c := &constraint.Set{Table: t}
	var local []catalog.Index
	for i := range t.Indexes {
		switch x := &t.Indexes[i]; {
		case !own[x.OID]:
		case !x.Global():
			local = append(local, *x)
		case !dx.Tx.HasBulkLoad(x.Entries): // skip indexes whose entries rewriteTable has bulk loaded
			c.Indexes = append(c.Indexes, x)
		}
	}
	for i := range t.ForeignKeys {
		if own[t.ForeignKeys[i].OID] {
			c.Keys = append(c.Keys, &t.ForeignKeys[i])
		}
	}
	if dx.Tx != nil {
		if err := dx.Tx.Schema.InstallDescriptors(ctx, []*catalog.Table{t}); err != nil {
			return err
		}
	}
	values, err := plan.UnbuiltIndexValues(t, local)
	if err != nil {
		return err
	}
	if len(values) > 0 && len(c.Indexes) > 0 { // without value columns, global indexes can be built by sorting
		if err := dx.buildRows(ctx, &constraint.Set{Table: t, Indexes: c.Indexes}, nil, progress); err != nil {
			return err
		}
		c.Indexes = nil
		progress.restart()
	}
	if err := dx.buildRows(ctx, c, values, progress); err != nil {
		return err
	}
	for i := range local {
		if err := dx.validateExclusion(ctx, t, &local[i]); err != nil {
			return err
		}
	}
	valid := markValid(t, own)
	mode := dx.lockModeOfStep(t, valid)
	for _, k := range c.Keys {
		if k.Colocated {
			if valid.ForeignKeyByOID(k.OID).Colocated, err = dx.rowsAreColocated(ctx, t, k); err != nil {
				return err
			}
		}
	}
	if valid.FollowsDroppedKey() && valid.FollowEqualKey(t.FollowedKey()) {
		mode = lockmode.AccessExclusive
	}
	release, err := dx.lock(ctx, inMode(mode, t))
	if err != nil {
		return err
	}
	defer release()
	_, err = dx.schema().AlterTable(context.WithoutCancel(ctx), underLock(descriptorChange(t, valid), mode))
	return dx.finish(ctx, err)
}

// markValid returns a copy of t in which the given indexes and foreign keys are marked as valid.
func markValid(t *catalog.Table, own map[object.OID]bool) *catalog.Table {
	next := *editIndexes(t, func(x *catalog.Index) {
		if own[x.OID] {
			x.Building, x.Phase = false, ""
		}
	})
	next.ForeignKeys = slices.Clone(t.ForeignKeys)
	for i := range next.ForeignKeys {
		if k := &next.ForeignKeys[i]; own[k.OID] {
			k.Building, k.NotValid = false, false
		}
	}
	return &next
}

// buildLocalIndexes makes all partitions build the local indexes that a schema change added, and waits for them. t
// is the descriptor after the change. A partition maintains an index from the first build step and uses it once it
// is complete. Indexes created in a transaction, and the local entries of unique indexes, are built in the
// background instead.
func (dx *executor) buildLocalIndexes(ctx context.Context, wanted, t *catalog.Table) error {
	own := make(map[object.OID]bool)
	for i := range t.Indexes {
		x := &t.Indexes[i]
		isNew := slices.ContainsFunc(wanted.Indexes, func(w catalog.Index) bool {
			return w.OID == 0 && w.Name == x.Name && w.IsCompanion() == x.IsCompanion()
		})
		if isNew && !x.Global() && index.New(t, x) != nil {
			own[x.OID] = true
		}
	}
	if len(own) == 0 || dx.Tx != nil {
		return nil
	}
	parts, _, err := dx.svc.router.TablePartitions(t, dx.Stats)
	if err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(own)) {
		progress := dx.startProgress(ctx, t, id, own)
		err = cmp.Or(err, dx.svc.deps.Txns.BuildLocalIndex(ctx, parts, t, id, progress.addRows))
		progress.end()
	}
	if err = cmp.Or(context.Cause(ctx), err); err == nil {
		return nil
	}
	return dx.rollBackBuild(ctx, &addedConstraints{table: t.OID, made: own, dropsValid: true}, err)
}

package txn

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// A deferred constraint is checked at commit. Until then the transaction keeps records for it: the keys that were
// referenced or removed (for a foreign key), or the rows that were written (for a unique constraint).
//
// The check looks only at the final state. A key is valid if it has a parent row or if no row references it. A row
// is valid if it owns its index entry. It is therefore harmless to keep the record of a write that was rolled back
// to a savepoint. A record that passes its check while a savepoint exists must be kept, because a rollback may undo
// the write that made it valid.
//
// The records under the OID of a following table belong to no constraint. They name rows that may lack their parents even after
// the commit, and SET CONSTRAINTS ignores them.

// DeferredChecks holds the constraint checks that a transaction has deferred.
type DeferredChecks struct {
	tx          *Transaction
	pending     map[object.OID]*deferredConstraint // checks pending until COMMIT
	checked     []checkedConstraint                // checks that passed after a savepoint, oldest first
	bytes       int64                              // memory size of their recent keys
	checker     Checker                            // from the first statement that deferred a check
	modes       constraintModes
	savedModes  []constraintModes // value of modes at each savepoint
	orphans     bool              // see HasOrphans
	regroupings int               // see BeginRegrouping
}

// deferredConstraint holds the pending checks of one deferred constraint.
type deferredConstraint struct {
	table object.OID
	keys  DeferredKeys
}

// checkedConstraint is a deferred constraint that has passed its check. The field savepoints is the number of
// savepoints that existed at that time.
type checkedConstraint struct {
	*deferredConstraint
	id         object.OID
	savepoints int
}

// constraintModes holds the effect of SET CONSTRAINTS. A value is immutable once in use, because savepoints keep
// copies of it.
type constraintModes struct {
	all   *bool               // set by SET CONSTRAINTS ALL; nil means each constraint's default
	named map[object.OID]bool // per-constraint settings, which override all
}

// Defers reports whether a constraint is currently deferred beyond the end of the statement.
func (dc *DeferredChecks) Defers(constraint object.OID, deferrable, deferred bool) bool {
	if dc.tx.SingleStatement() || !deferrable {
		return false
	}
	if now, ok := dc.modes.named[constraint]; ok {
		return now
	}
	if dc.modes.all != nil {
		return *dc.modes.all
	}
	return deferred
}

// Checker runs the pending checks of a constraint in the transaction that has deferred them.
type Checker interface {
	// CheckUnique checks a unique constraint, and updates its index.
	CheckUnique(ctx context.Context, t *catalog.Table, x *catalog.Index, keys *DeferredKeys) error
	// CheckForeignKey checks foreign key k of table t.
	CheckForeignKey(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, keys *DeferredKeys) error
	// PlaceOrphans moves the recorded rows of a following table to their parents, or else to the default placement group.
	PlaceOrphans(ctx context.Context, t *catalog.Table, keys *DeferredKeys) error
	// CheckSeparations reports whether one of the separations of foreign key k has rows whose parent is not in their placement group.
	CheckSeparations(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, list []Separation) (bool, error)
}

// Add records a pending check of a deferred constraint. It calls newChecker if no other check is pending. It charges the
// memory immediately, because each of many constraints keeps its own copy of the key.
func (dc *DeferredChecks) Add(ctx context.Context, table *catalog.Table, constraint object.OID, key DeferredKey, newChecker func() Checker) error {
	if len(dc.pending) == 0 {
		dc.pending, dc.checker = make(map[object.OID]*deferredConstraint), newChecker()
	}
	d := dc.pending[constraint]
	if d == nil {
		d = &deferredConstraint{table: table.OID}
		dc.pending[constraint] = d
	}
	dc.orphans = dc.orphans || key.Values != "" && key.Row != ""
	ks := &d.keys
	if _, ok := ks.recent[key]; ok {
		return nil
	}
	if ks.recent == nil {
		ks.recent = make(map[DeferredKey]struct{})
	}
	ks.recent[key] = struct{}{}
	ks.bytes += key.size()
	if dc.bytes += key.size(); dc.bytes > dc.tx.maxDeferredBytes() {
		if err := dc.flush(ctx); err != nil {
			return err
		}
	}
	return dc.tx.ChargeMemory(ctx)
}

// Pending reports whether a constraint has pending checks.
func (dc *DeferredChecks) Pending(constraint object.OID) bool { return dc.pending[constraint] != nil }

// HasOrphans reports whether the transaction may see rows of following tables outside the placement groups of their parents.
// It remains true after the rows have moved, because a cursor or a rollback to a savepoint may bring back the earlier state.
func (t *Transaction) HasOrphans() bool { return t != nil && t.Deferred.orphans }

// HasStrays is like HasOrphans, but is also true between BeginRegrouping and EndRegrouping.
func (t *Transaction) HasStrays() bool {
	return t != nil && (t.Deferred.orphans || t.Deferred.regroupings > 0)
}

// BeginRegrouping records that a running statement may have separated rows from their parents. A statement that fails need not
// call EndRegrouping, because HasStrays only makes the transaction slower.
func (t *Transaction) BeginRegrouping() { t.Deferred.regroupings++ }

// EndRegrouping records that the rows have joined their parents.
func (t *Transaction) EndRegrouping() { t.Deferred.regroupings-- }

// SetConstraints implements SET CONSTRAINTS for the given constraints, or for all if keys is nil. Constraints that
// become immediate are checked now. After an error their checks and trigger events are pending again.
func (t *Transaction) SetConstraints(ctx context.Context, keys []object.OID, deferred bool) error {
	if t.failed != nil {
		return t.failed
	}
	return t.WithSavepoint(func() error { return t.setConstraints(ctx, keys, deferred) })
}

func (t *Transaction) setConstraints(ctx context.Context, keys []object.OID, deferred bool) error {
	if keys == nil {
		t.Deferred.modes = constraintModes{all: &deferred}
	} else {
		named := maps.Clone(t.Deferred.modes.named)
		if named == nil {
			named = make(map[object.OID]bool)
		}
		for _, k := range keys {
			named[k] = deferred
		}
		t.Deferred.modes.named = named
	}
	if err := t.Triggers.fireDeferred(ctx, false); err != nil {
		return err
	}
	return t.Deferred.Check(ctx, false)
}

// Limits on repeating a deferred check whose read was interrupted.
const (
	maxCheckRestarts     = 16
	maxCheckRestartDelay = 100 * time.Millisecond
)

// Check runs the pending checks of deferred constraints. If all is false, it runs only the checks of constraints
// that are no longer deferred. It retries if a read was interrupted, or if the table at the other end of a foreign key
// has been altered, because COMMIT cannot be restarted. If only is not empty, all other constraints are skipped.
func (dc *DeferredChecks) Check(ctx context.Context, all bool, only ...object.OID) error {
	t := dc.tx
	var delay backoff.Exponential
	for round := 1; ; round++ {
		table, err := dc.checkOnce(ctx, all, only)
		if errors.Is(err, routing.ErrRestart) && t.failed == nil && round <= maxCheckRestarts && !planted.Is(planted.RestartedCommit) {
			if err := interrupt.Sleep(ctx, delay.Next(time.Millisecond, maxCheckRestartDelay)); err != nil {
				return err
			}
			continue
		}
		if !errors.Is(err, routing.ErrReplan) {
			return err
		}
		if round >= t.mgr.cfg.MaxRounds {
			return t.fail(txnstate.ErrTableChanged(table.Name))
		}
		if err := t.mgr.RefreshCatalog(ctx); err != nil {
			return err
		}
	}
}

// checkOnce makes one attempt for dc.check. On error it also returns the table of the failing constraint.
func (dc *DeferredChecks) checkOnce(ctx context.Context, all bool, only []object.OID) (*catalog.Table, error) {
	again := false
	for _, id := range slices.Sorted(maps.Keys(dc.pending)) {
		d := dc.pending[id]
		table, x, k := dc.constraint(id, d.table)
		var err error
		switch {
		case len(only) > 0 && !slices.Contains(only, id), id == d.table && !all:
			continue
		case id == d.table && table != nil && table.Follows():
			err, again = dc.checker.PlaceOrphans(ctx, table, &d.keys), true
		case x != nil && (all || !dc.Defers(id, x.Deferrable, x.Deferred)):
			err = dc.checker.CheckUnique(ctx, table, x, &d.keys)
		case k != nil && (all || !dc.Defers(id, k.Deferrable, k.Deferred)):
			err = dc.checker.CheckForeignKey(ctx, table, k, &d.keys)
			again = dc.orphans // moving a row defers the checks of its unique constraints
		case x != nil || k != nil:
			continue
		}
		if err != nil {
			return table, err
		}
		dc.noteChecked(id, d)
	}
	if again {
		return dc.checkOnce(ctx, all, only)
	}
	return nil, nil
}

// CheckBeforeRewrite runs the pending checks of foreign keys whose columns are about to get new values or types,
// because the recorded key values would be meaningless afterwards. It marks each foreign key as checked even if
// nothing was pending for it. That mark makes a ROLLBACK TO an earlier savepoint discard the key values that are
// recorded after the rewrite, which have the new types.
func (dc *DeferredChecks) CheckBeforeRewrite(ctx context.Context, keys []object.OID) error {
	if len(keys) == 0 {
		return nil
	}
	for t := range dc.tx.Catalog().GroupedTables.Values() {
		if slices.Contains(keys, t.Placement.Follow) { // the rewrite places all of its rows
			dc.noteChecked(t.OID, cmp.Or(dc.pending[t.OID], &deferredConstraint{}))
		}
	}
	for _, id := range keys {
		d := cmp.Or(dc.pending[id], &deferredConstraint{})
		if table, _, k := dc.constraint(id, d.table); k != nil {
			if err := dc.checker.CheckForeignKey(ctx, table, k, &d.keys); err != nil {
				return err
			}
		}
		dc.noteChecked(id, d)
	}
	return nil
}

// noteChecked records that the pending checks of a constraint have passed.
func (dc *DeferredChecks) noteChecked(id object.OID, d *deferredConstraint) {
	delete(dc.pending, id)
	dc.checked = append(dc.checked, checkedConstraint{d, id, dc.tx.readWriteSet.Savepoints()})
	dc.releaseChecked(dc.tx.readWriteSet.Savepoints())
}

// forget releases the memory and disk space of checks that are no longer needed.
func (dc *DeferredChecks) forget(d *deferredConstraint) {
	dc.bytes -= d.keys.bytes
	d.keys.older.Clear()
}

// releaseChecked updates dc.checked after savepoints were released, so that no entry counts more savepoints than
// remain. It discards the entries that no rollback can restore: all of them if no savepoint remains, and otherwise all but
// the first of each constraint since the latest savepoint.
func (dc *DeferredChecks) releaseChecked(savepoints int) {
	first := len(dc.checked)
	for first > 0 && dc.checked[first-1].savepoints >= savepoints {
		first--
	}
	kept := dc.checked[:first]
	for _, c := range dc.checked[first:] {
		sameConstraint := func(k checkedConstraint) bool { return k.id == c.id }
		if savepoints == 0 || slices.ContainsFunc(kept[first:], sameConstraint) {
			dc.forget(c.deferredConstraint)
		} else {
			c.savepoints = savepoints
			kept = append(kept, c)
		}
	}
	clear(dc.checked[len(kept):])
	dc.checked = kept
}

// savepoint records the constraint modes for a new savepoint.
func (dc *DeferredChecks) savepoint() { dc.savedModes = append(dc.savedModes, dc.modes) }

// release is called after RELEASE SAVEPOINT, with the number of savepoints that remain. It discards the state that
// was kept for the released savepoints.
func (dc *DeferredChecks) release(savepoints int) {
	dc.releaseChecked(savepoints)
	dc.savedModes = dc.savedModes[:savepoints]
}

// rollbackTo handles a rollback to the savepoint with the given number, counting from 1. Checks that passed after
// the savepoint become pending again. If the same constraint has collected new pending checks since it passed, the
// new ones are discarded, because the writes that caused them were rolled back.
func (dc *DeferredChecks) rollbackTo(savepoints int) {
	dc.savedModes = dc.savedModes[:savepoints]
	dc.modes = dc.savedModes[savepoints-1]
	for n := len(dc.checked); n > 0 && dc.checked[n-1].savepoints >= savepoints; n-- {
		c := dc.checked[n-1]
		dc.checked = dc.checked[:n-1]
		if later := dc.pending[c.id]; later != nil {
			dc.forget(later)
			delete(dc.pending, c.id)
		}
		if !c.keys.empty() {
			dc.pending[c.id] = c.deferredConstraint
		}
	}
}

// constraint looks up a deferred constraint by OID. Both x and k are nil if it has been dropped.
func (dc *DeferredChecks) constraint(id, table object.OID) (_ *catalog.Table, x *catalog.Index, k *catalog.ForeignKey) {
	in := dc.tx.Catalog().TableByOID(table)
	if in == nil {
		return nil, nil, nil
	}
	for i := range in.Indexes {
		if in.Indexes[i].OID == id {
			return in, &in.Indexes[i], nil
		}
	}
	for i := range in.ForeignKeys {
		if k := &in.ForeignKeys[i]; k.OID == id {
			return in, nil, k
		}
	}
	return in, nil, nil
}

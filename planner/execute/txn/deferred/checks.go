package deferred

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/execute/txn/txnstate"
)

// Node holds the settings and counters that the transactions of a node share.
type Node struct {
	NewBackoff     func() routing.Backoff
	RefreshCatalog func(context.Context) error
	TriggerCalls   atomic.Int64
}

// Checks holds the constraint checks that a transaction has deferred.
type Checks struct {
	node     *Node
	state    *txnstate.State
	catalogs *txnstate.Catalogs
	memory   *txnstate.Memory

	pending     map[object.OID]*deferredConstraint // checks pending until COMMIT
	checked     []checkedConstraint                // checks that passed after a savepoint, oldest first
	checker     Checker                            // from the first statement that deferred a check
	modes       constraintModes
	savedModes  []constraintModes // value of modes at each savepoint
	orphans     bool              // see HasOrphans
	regroupings int               // see BeginRegrouping
}

// NewChecks returns the empty checks of a transaction.
func NewChecks(node *Node, state *txnstate.State, catalogs *txnstate.Catalogs, memory *txnstate.Memory) Checks {
	return Checks{node: node, state: state, catalogs: catalogs, memory: memory}
}

// Clear drops the checks of a transaction that has ended.
func (dc *Checks) Clear() { dc.pending, dc.checked, dc.orphans = nil, nil, false }

// deferredConstraint holds the pending checks of one deferred constraint.
type deferredConstraint struct {
	table object.OID
	keys  Keys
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
func (dc *Checks) Defers(constraint object.OID, deferrable, deferred bool) bool {
	if dc.state.SingleStatement() || !deferrable {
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
	// CheckUnique checks a unique constraint and updates its index, or checks an exclusion constraint.
	CheckUnique(ctx context.Context, t *catalog.Table, x *catalog.Index, keys *Keys) error
	// CheckForeignKey checks foreign key k of table t.
	CheckForeignKey(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, keys *Keys) error
	// PlaceOrphans moves the recorded rows of a following table to their parents, or else to the default placement group.
	PlaceOrphans(ctx context.Context, t *catalog.Table, keys *Keys) error
	// CheckSeparations reports whether one of the separations of foreign key k has rows whose parent is not in their placement group.
	CheckSeparations(ctx context.Context, t *catalog.Table, k *catalog.ForeignKey, list []Separation) (bool, error)
}

// Add records a pending check of a deferred constraint. It calls newChecker if no other check is pending. It charges the
// memory immediately, because each of many constraints keeps its own copy of the key.
func (dc *Checks) Add(ctx context.Context, table *catalog.Table, constraint object.OID, key Key, newChecker func() Checker) error {
	if len(dc.pending) == 0 {
		dc.pending = make(map[object.OID]*deferredConstraint)
		dc.checker = newChecker()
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
		ks.recent = make(map[Key]struct{})
	}
	ks.recent[key] = struct{}{}
	ks.bytes += key.size()
	dc.memory.DeferredBytes += key.size()
	if dc.memory.DeferredBytes > dc.memory.MaxDeferredBytes() {
		if err := dc.flush(ctx); err != nil {
			return err
		}
	}
	return dc.memory.Charge(ctx)
}

// Pending reports whether a constraint has pending checks.
func (dc *Checks) Pending(constraint object.OID) bool { return dc.pending[constraint] != nil }

// AnyPending reports whether some constraint has pending checks.
func (dc *Checks) AnyPending() bool { return len(dc.pending) > 0 }

// HasOrphans reports whether a check was ever recorded for rows outside the placement group of their parent.
func (dc *Checks) HasOrphans() bool { return dc.orphans }

// IsRegrouping is true between BeginRegrouping and EndRegrouping.
func (dc *Checks) IsRegrouping() bool { return dc.regroupings > 0 }

// BeginRegrouping records that a running statement may have separated rows from their parents. A statement that fails need not
// call EndRegrouping, because IsRegrouping only makes the transaction slower.
func (dc *Checks) BeginRegrouping() { dc.regroupings++ }

// EndRegrouping records that the rows have joined their parents.
func (dc *Checks) EndRegrouping() { dc.regroupings-- }

// SetModes defers the given constraints, or all if keys is nil, or makes them immediate. It checks nothing.
func (dc *Checks) SetModes(keys []object.OID, deferred bool) {
	if keys == nil {
		dc.modes = constraintModes{all: &deferred}
	} else {
		named := maps.Clone(dc.modes.named)
		if named == nil {
			named = make(map[object.OID]bool)
		}
		for _, k := range keys {
			named[k] = deferred
		}
		dc.modes.named = named
	}
}

// Check runs the pending checks of deferred constraints. If all is false, it runs only the checks of constraints
// that are no longer deferred. It retries if a read was interrupted, or if the table at the other end of a foreign key
// has been altered, because COMMIT cannot be restarted. If only is not empty, all other constraints are skipped.
func (dc *Checks) Check(ctx context.Context, all bool, only ...object.OID) error {
	wait := dc.node.NewBackoff()
	for {
		table, err := dc.checkOnce(wait.Attempt(ctx), all, only)
		if errors.Is(err, routing.ErrRestart) && dc.state.Err() == nil && !planted.Is(planted.RestartedCommit) && wait.Retry(ctx, retry.Doubtful) {
			wait.ShouldWait = true
			if err := wait.Sleep(ctx); err != nil {
				return err
			}
			continue
		}
		if !errors.Is(err, routing.ErrReplan) {
			return err
		}
		if !wait.Retry(ctx, retry.Doubtful) {
			return dc.state.Fail(txnstate.ErrTableChanged(table.Name))
		}
		if err := dc.node.RefreshCatalog(ctx); err != nil {
			return err
		}
	}
}

// checkOnce makes one attempt for Check. On error it also returns the table of the failing constraint.
func (dc *Checks) checkOnce(ctx context.Context, all bool, only []object.OID) (*catalog.Table, error) {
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
func (dc *Checks) CheckBeforeRewrite(ctx context.Context, keys []object.OID) error {
	if len(keys) == 0 {
		return nil
	}
	for t := range dc.catalogs.Visible().GroupedTables.Values() {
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
func (dc *Checks) noteChecked(id object.OID, d *deferredConstraint) {
	delete(dc.pending, id)
	dc.checked = append(dc.checked, checkedConstraint{d, id, dc.state.Set.Savepoints()})
	dc.releaseChecked(dc.state.Set.Savepoints())
}

// forget releases the memory and disk space of checks that are no longer needed.
func (dc *Checks) forget(d *deferredConstraint) {
	dc.memory.DeferredBytes -= d.keys.bytes
	d.keys.older.Clear()
}

// releaseChecked updates dc.checked after savepoints were released, so that no entry counts more savepoints than
// remain. It discards the entries that no rollback can restore: all of them if no savepoint remains, and otherwise all but
// the first of each constraint since the latest savepoint.
func (dc *Checks) releaseChecked(savepoints int) {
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

// Savepoint records the constraint modes for a new savepoint.
func (dc *Checks) Savepoint() { dc.savedModes = append(dc.savedModes, dc.modes) }

// Release is called after RELEASE SAVEPOINT, with the number of savepoints that remain. It discards the state that
// was kept for the released savepoints.
func (dc *Checks) Release(savepoints int) {
	dc.releaseChecked(savepoints)
	dc.savedModes = dc.savedModes[:savepoints]
}

// RollbackTo handles a rollback to the savepoint with the given number, counting from 1. Checks that passed after
// the savepoint become pending again. If the same constraint has collected new pending checks since it passed, the
// new ones are discarded, because the writes that caused them were rolled back.
func (dc *Checks) RollbackTo(savepoints int) {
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
func (dc *Checks) constraint(id, table object.OID) (_ *catalog.Table, x *catalog.Index, k *catalog.ForeignKey) {
	in := dc.catalogs.Visible().TableByOID(table)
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

// Separation names rows that may be in another placement group than their parent: those in one placement group that have one
// value of a foreign key.
type Separation struct {
	Values     string    // an encoded tuple, in the order of the foreign key's columns
	FromParent bool      // the values have the parent's column types
	Group      object.ID // the directory ID of the placement group
}

package constraint

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// Writer is the upper layer that executes the writes which constraints cause. The methods that change rows return
// the checks that these changes need in turn.
type Writer interface {
	// WriteEntries creates or deletes index entries. ids is sorted. values has the entries to create.
	WriteEntries(ctx context.Context, kind command.WriteKind, n *globalindex.Index, ids []object.ID, values map[object.ID][]datum.Datum) error
	// ApplyAction executes a referential action.
	ApplyAction(ctx context.Context, a *Action) ([]Pending, error)
	// Regroup moves the rows of a following table that match a condition into the placement groups of their parents.
	Regroup(ctx context.Context, t *catalog.Table, where expr.Expr) ([]Pending, error)
	// DeferredChecker returns a checker that remains valid after the statement has ended.
	DeferredChecker() txn.Checker
}

// Enforcer maintains global indexes and enforces foreign keys after a statement's writes.
type Enforcer struct {
	*stmt.Statement
	scanner *scans.Scanner
	writer  Writer // nil in a step that only reads

	unchecked       []Pending // foreign key checks queued by writes and referential actions
	reassigned      bool      // true once a referential action has assigned values other than NULL
	postponedUnique bool      // true if a deferrable unique constraint must be checked after the last write
	severalWrites   bool      // see ExpectSeveralWrites
}

// New returns the enforcer for the statement of sc.
func New(sc *scans.Scanner, w Writer) Enforcer {
	return Enforcer{Statement: &sc.Statement, scanner: sc, writer: w}
}

// Unchecked returns the row changes that AfterWrite has queued for EnforceForeignKeys.
func (ce *Enforcer) Unchecked() []Pending { return ce.unchecked }

// ExpectSeveralWrites postpones the checks of deferrable unique constraints until Finish.
func (ce *Enforcer) ExpectSeveralWrites() { ce.severalWrites = true }

// CheckInserted enforces the foreign keys of new rows at once.
func (ce *Enforcer) CheckInserted(ctx context.Context, c *Set, rows []RowChange) error {
	ce.unchecked = append(ce.unchecked, Pending{c, rows})
	return ce.EnforceForeignKeys(ctx)
}

// Finish must be called after the last write of a statement. It enforces the foreign keys, including their actions, and
// checks the deferrable unique constraints that AfterWrite has postponed.
func (ce *Enforcer) Finish(ctx context.Context) error {
	if err := ce.EnforceForeignKeys(ctx); err != nil || !ce.postponedUnique {
		return err
	}
	return ce.Tx.Deferred.Check(ctx, false)
}

// AfterWrite maintains global indexes after a write and fails on a unique violation. Only the final state
// of the rows is checked. Foreign key checks are queued for EnforceForeignKeys, because another write of the same
// statement may still insert the parent or delete the children.
func (ce *Enforcer) AfterWrite(ctx context.Context, c *Set, changes []RowChange) error {
	if len(changes) == 0 {
		return nil
	}
	for _, x := range c.Indexes {
		keep := ce.MaintainIndexEntries
		if ce.Tx.Deferred.Defers(x.OID, x.Deferrable, x.Deferred) {
			keep = ce.deferEntries
		} else if x.Deferrable && (ce.severalWrites || ce.Plan.HasModifyingCTE() || ce.Plan.Routines.MayWrite()) { // more writes may follow
			keep, ce.postponedUnique = ce.deferEntries, true
		}
		if err := keep(ctx, c.Table, x, changes); err != nil {
			return err
		}
	}
	if len(c.Keys)+len(c.Referrers) > 0 {
		ce.unchecked = append(ce.unchecked, Pending{c, changes})
	}
	return nil
}

// Pending is a set of row changes whose foreign keys have not been enforced yet.
type Pending struct {
	of      *Set
	changes []RowChange
}

// EnforceForeignKeys enforces the foreign keys from and to the modified tables. It works breadth first, like
// PostgreSQL's trigger queue. At each level, actions that modify rows run before NO ACTION and RESTRICT checks, so
// that rows deleted by a cascade cause no violation. Finally, the rows of following tables join their new parents.
func (ce *Enforcer) EnforceForeignKeys(ctx context.Context) error {
	changed, followed := false, ce.Plan.Routines.MayWrite() // a routine may have deleted rows, as a cascade can
	strays := regrouper{ce: ce}
	for len(ce.unchecked) > 0 {
		level := ce.unchecked
		ce.unchecked = nil
		if err := strays.note(ctx, level); err != nil {
			return err
		}
		for _, restricting := range []bool{false, true} {
			for _, rows := range level {
				if err := ce.applyReferentialActions(ctx, rows, restricting); err != nil {
					return err
				}
			}
		}
		changed = changed || len(ce.unchecked) > 0
		for _, rows := range level {
			for _, k := range rows.of.Keys {
				if err := ce.enforceForeignKey(ctx, rows, k, changed || followed); err != nil {
					return err
				}
			}
			followed = followed || len(rows.of.Referrers) > 0 // cascades may have deleted rows of later writes
		}
	}
	if err := strays.run(ctx); err != nil {
		return err
	}
	if changed && ce.Tx.SingleStatement() {
		return ce.Tx.Deferred.Check(ctx, false)
	}
	return nil
}

// defersKey reports whether the check of a foreign key is deferred. In a statement that is its own transaction, an
// INITIALLY DEFERRED key counts as deferred only while other row changes, such as those of cascades, still await
// enforcement.
func (ce *Enforcer) defersKey(k *catalog.ForeignKey) bool {
	return ce.Tx.Deferred.Defers(k.OID, k.Deferrable, k.Deferred) || ce.Tx.SingleStatement() && k.Deferred && len(ce.unchecked) > 0
}

// enforceForeignKey checks that the rows have parent rows, or queues the check if the key is deferred. changed is
// true if referential actions may have modified the rows since they were written.
func (ce *Enforcer) enforceForeignKey(ctx context.Context, rows Pending, k *catalog.ForeignKey, changed bool) error {
	t := rows.of.Table
	switch {
	case ce.defersKey(k):
	case changed:
		return ce.RejectOrphans(ctx, t, k, rows.changes)
	default:
		return ce.FindParents(ctx, t, k, rows.changes)
	}
	for i, change := range rows.changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if key := ReferenceOf(change, k); key.Values != nil {
			if err := ce.deferKey(ctx, t, k, key); err != nil {
				return err
			}
		}
	}
	return nil
}

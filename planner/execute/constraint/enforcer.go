package constraint

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/scans"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/txn/deferred"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Writer is the upper layer that executes the writes which constraints cause. The methods that change rows must do
// so within Enforcer.RunStep, because these changes need checks in turn.
type Writer interface {
	// WriteEntries creates or deletes index entries. ids is sorted. values has the entries to create.
	WriteEntries(ctx context.Context, kind command.WriteKind, n *globalindex.Index, ids []object.ID, values map[object.ID][]datum.Datum) error
	// WriteClaims tries to create index entries outside the transaction, without waiting. It returns those that are durable.
	WriteClaims(ctx context.Context, n *globalindex.Index, ids []object.ID, values map[object.ID][]datum.Datum) []object.ID
	// LockWait returns the wait policy for the keys of new rows.
	LockWait() command.LockWaitPolicy
	// FireEarlyTriggers fires the AFTER triggers that precede the foreign keys of the latest writes. referenced is true if a key
	// references one of their tables.
	FireEarlyTriggers(ctx context.Context, referenced bool) error
	// ApplyAction executes a referential action.
	ApplyAction(ctx context.Context, s *Step, a *Action) error
	// Regroup moves the rows of a following table that match a condition into the placement groups of their parents.
	Regroup(ctx context.Context, s *Step, t *catalog.Table, where expr.Expr) error
	// DeferredChecker returns a checker that remains valid after the statement has ended.
	DeferredChecker() deferred.Checker
}

// Enforcer maintains global indexes and enforces foreign keys after a statement's writes.
type Enforcer struct {
	*stmt.Statement
	scanner *scans.Scanner
	writer  Writer
	step    *Step // nil unless another Enforcer has requested the write

	unchecked     pendingQueue // foreign key checks queued by writes and referential actions
	blocked       pendingQueue // new rows that lack an index entry; see maintainAcrossBatches
	postponed     []object.OID // exclusion and deferrable unique constraints that must be checked after the last write
	reassigned    bool         // true once a referential action has assigned values other than NULL
	severalWrites bool         // see ExpectSeveralWrites
	regrouping    bool         // see announceStrays
	keepsGroups   bool         // no row has changed its placement group; see CheckReplaced

	// searches holds the plans that find the children of a single key. A cascade along a chain repeats them for each row.
	searches map[searchID]*plan.Scan
}

// New returns the enforcer for the statement of sc.
func New(sc *scans.Scanner, w Writer) Enforcer {
	return Enforcer{Statement: &sc.Statement, scanner: sc, writer: w}
}

// ExpectSeveralWrites announces that the statement writes its rows in batches. The checks of deferrable unique constraints are
// then postponed until Finish.
//
// A row must not take over a primary key from a row of a later batch if ON UPDATE CASCADE references that key, because the
// actions run in the order of the batches.
func (ce *Enforcer) ExpectSeveralWrites() { ce.severalWrites = true }

// CheckInserted enforces the foreign keys of new rows at once.
func (ce *Enforcer) CheckInserted(ctx context.Context, c *Set, rows []RowChange) error {
	if err := ce.watchKeys(ctx, c, rows); err != nil {
		return err
	}
	if err := ce.queueKeyChecks(ctx, pending{c, rows}); err != nil {
		return err
	}
	return ce.enforceForeignKeys(ctx)
}

// Finish must be called after the last write of a statement. It enforces the foreign keys, including their actions, and
// checks the exclusion and deferrable unique constraints that AfterWrite has postponed.
func (ce *Enforcer) Finish(ctx context.Context) error {
	if err := ce.createBlockedEntries(ctx); err != nil {
		return err
	}
	if err := ce.enforceForeignKeys(ctx); err != nil || len(ce.postponed) == 0 {
		return err
	}
	return ce.Tx.Deferred.Check(ctx, false, ce.postponed...)
}

// AfterWrite maintains global indexes after a write and fails on a unique violation. Only the final state
// of the rows is checked. Foreign key checks are queued for Finish, because another write of the same
// statement may still insert the parent or delete the children. The caller must not modify changes afterwards.
func (ce *Enforcer) AfterWrite(ctx context.Context, c *Set, changes []RowChange) error {
	if len(changes) == 0 {
		return nil
	}
	if err := ce.watchKeys(ctx, c, changes); err != nil {
		return err
	}
	for _, x := range c.Indexes {
		keep := ce.MaintainIndexEntries
		if x.IsExclusion() {
			keep = ce.noteExclusions
		} else if ce.Tx.Deferred.Defers(x.OID, x.Deferrable, x.Deferred) || x.Deferrable && ce.postpone(x) {
			keep = ce.deferEntries
		} else if ce.severalWrites && ce.entriesCanWait(c, x) {
			keep = ce.maintainAcrossBatches
		}
		if err := keep(ctx, c.Table, x, changes); err != nil {
			return err
		}
	}
	switch {
	case len(c.Keys)+len(c.Referrers) == 0:
		return nil
	case ce.step != nil:
		return ce.step.written(ctx, pending{c, changes})
	}
	return ce.queueKeyChecks(ctx, pending{c, changes})
}

// watchKeys records the effects of a write on placement groups that no foreign key check will reveal.
func (ce *Enforcer) watchKeys(ctx context.Context, c *Set, changes []RowChange) error {
	if err := ce.watchColocatedKeys(ctx, c, changes); err != nil {
		return err
	}
	return ce.adoptOrphans(ctx, c, changes)
}

// postpone leaves the check of a deferrable unique constraint to Finish if the statement may have other writes. It reports
// whether it did.
func (ce *Enforcer) postpone(x *catalog.Index) bool {
	owner := ce
	if ce.step != nil {
		owner = ce.step.parent
	}
	if slices.Contains(owner.postponed, x.OID) {
		return true
	}
	if !ce.severalWrites && !ce.Plan.HasModifyingCTE() && !ce.Plan.Routines.MayWrite() {
		return false
	}
	owner.postponed = append(owner.postponed, x.OID)
	return true
}

// queueKeyChecks queues those changes of a write that matter to a foreign key.
func (ce *Enforcer) queueKeyChecks(ctx context.Context, p pending) error {
	if slices.ContainsFunc(p.changes, p.of.keepsKeys) {
		all := p.changes
		p.changes = nil
		for _, c := range all {
			if !p.of.keepsKeys(c) {
				p.changes = append(p.changes, c)
			}
		}
	}
	if len(p.changes) == 0 {
		return nil
	}
	if err := ce.announceStrays(ctx, p); err != nil {
		return err
	}
	return ce.enqueue(ctx, &ce.unchecked, p)
}

// enforceForeignKeys enforces the foreign keys from and to the modified tables. It works breadth first, like
// PostgreSQL's trigger queue. At each level, actions that modify rows run before NO ACTION and RESTRICT checks, so
// that rows deleted by a cascade cause no violation. Finally, the rows of following tables join their new parents.
func (ce *Enforcer) enforceForeignKeys(ctx context.Context) error {
	if ce.unchecked.Len() == 0 {
		return nil
	}
	changed, followed := false, ce.Plan.Routines.MayWrite() // a routine may have deleted rows, as a cascade can
	strays := regrouper{ce: ce}
	for ce.unchecked.Len() > 0 {
		level := ce.unchecked.take()
		if err := ce.writer.FireEarlyTriggers(ctx, level.hasReferrers); err != nil {
			return err
		}
		if err := ce.enforceReferrers(ctx, level); err != nil {
			return err
		}
		changed = changed || ce.unchecked.Len() > 0
		err := ce.eachPending(ctx, level, func(rows pending) error {
			for _, k := range rows.of.Keys {
				if err := ce.enforceForeignKey(ctx, rows, k, changed || followed); err != nil {
					return err
				}
			}
			followed = followed || len(rows.of.Referrers) > 0 // cascades may have deleted rows of later writes
			return strays.note(ctx, rows)
		})
		if err != nil {
			return err
		}
		level.Clear()
	}
	if err := strays.run(ctx); err != nil {
		return err
	}
	if ce.regrouping {
		ce.regrouping = false
		ce.Tx.Deferred.EndRegrouping()
	}
	if changed && ce.Tx.SingleStatement() {
		return ce.Tx.Deferred.Check(ctx, false)
	}
	return nil
}

// enforceReferrers runs the actions, and then the checks, of the foreign keys that reference the rows of a level.
func (ce *Enforcer) enforceReferrers(ctx context.Context, level pendingQueue) error {
	if !level.hasReferrers {
		return nil
	}
	for _, restricting := range []bool{false, true} {
		if err := ce.eachPending(ctx, level, func(rows pending) error { return ce.applyReferentialActions(ctx, rows, restricting) }); err != nil {
			return err
		}
	}
	return nil
}

// defersKey reports whether the check of a foreign key is deferred. In a statement that is its own transaction, an
// INITIALLY DEFERRED key counts as deferred only while other row changes, such as those of cascades, still await
// enforcement.
func (ce *Enforcer) defersKey(k *catalog.ForeignKey) bool {
	return ce.Tx.Deferred.Defers(k.OID, k.Deferrable, k.Deferred) || ce.Tx.SingleStatement() && k.Deferred && ce.unchecked.Len() > 0
}

// enforceForeignKey checks that the rows have parent rows, or queues the check if the key is deferred. changed is
// true if referential actions may have modified the rows since they were written.
func (ce *Enforcer) enforceForeignKey(ctx context.Context, rows pending, k *catalog.ForeignKey, changed bool) error {
	t := rows.of.Table
	switch {
	case rows.of.Waives(k):
		return nil
	case ce.defersKey(k):
	case changed:
		return ce.rejectOrphansOf(ctx, t, k, rows.changes, func(c RowChange) scans.ForeignKeyValue { return watchedReference(t, k, c) })
	default:
		return ce.FindParents(ctx, t, k, rows.changes)
	}
	for i, change := range rows.changes {
		if err := interrupt.Poll(ctx, i); err != nil {
			return err
		}
		if key := watchedReference(t, k, change); key.Values != nil {
			if err := ce.deferKey(ctx, t, k, key); err != nil {
				return err
			}
		}
	}
	return nil
}

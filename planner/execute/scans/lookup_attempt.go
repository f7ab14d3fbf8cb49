package scans

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// maxAttemptResultBytes limits the result that an attempt computes before it returns the first row. A larger result is
// streamed from a snapshot of all partitions.
const maxAttemptResultBytes = 4 << 20

// localAttempt is an attempt to execute a statement in a guessed placement group. If the guess cannot be confirmed, the
// attempt fails with errNotAtHome before it has had an effect or returned a row. The zero value means that the
// statement is not making such an attempt.
type localAttempt struct {
	// access is the statement's only access path, if the statement reads, locks or writes the guessed rows directly.
	access *plan.Access
	locks  bool // the access locks or writes its rows
	// rowHint means that the access reads the row of a row hint, which must match its condition.
	rowHint bool
	// byIndex means that the guesses come from an unlocked read of the global index, and not from hints.
	byIndex bool
	// expected is the number of rows that must exist to confirm the guess. existing counts the rows that the access has
	// locked and seen, whether or not they match its condition.
	expected, existing int
	lookup             idLookup
	guessed            rowsByKey

	// homeSnapshot is true if the statement reads a snapshot of the guessed partition instead of one of all partitions.
	homeSnapshot bool
	// unpinned is true if the statement guesses instead that its rows do not change; see unpinnedReads.
	unpinned bool
}

// rule returns the optimization that the attempt belongs to.
func (a *localAttempt) rule() rule.Rule {
	if a.unpinned {
		return rule.UnpinnedReads
	}
	return rule.LocalAttempt
}

// Runner is the upper layer that runs a statement for TryLocally.
type Runner interface {
	// Begin executes or opens the statement. oneCommand is true if the attempt accesses a single key, so that it needs no
	// transaction for consistency.
	Begin(ctx context.Context, oneCommand bool) error
	// Reset discards the state of the upper layers after an attempt that has had no effect.
	Reset()
}

// TryLocally makes the local attempts that suit the statement. If done is false, the statement must still be executed.
func (sc *Scanner) TryLocally(ctx context.Context, r Runner) (done bool, err error) {
	attempt, ok := sc.firstAttempt()
	for ok {
		if !sc.Settings.Rules.Apply(attempt.rule()) {
			break
		}
		if err := sc.makeAttempt(ctx, r, &attempt); !errors.Is(err, errNotAtHome) {
			return true, err
		}
		attempt, ok = sc.attemptAfter(&attempt)
	}
	return false, nil
}

// firstAttempt returns the attempt to start with. ok is false if none suits the statement.
func (sc *Scanner) firstAttempt() (attempt localAttempt, ok bool) {
	if sc.Settings.Cursor || sc.Tx == nil && sc.Settings.MaxStaleness > 0 || sc.Tx.Snapshot() != nil || sc.Tx.ChangesSchema() {
		return attempt, false
	}
	if sc.Plan.ByGlobalIndex() {
		if a, _, _ := sc.Plan.OnlyAccess(); a != nil && sc.suitsHintedRead(a) {
			return localAttempt{access: a, rowHint: true}, true
		}
	}
	return sc.attemptWithoutHintedRead()
}

// attemptWithoutHintedRead is firstAttempt for a statement that cannot simply read the row of a row hint.
func (sc *Scanner) attemptWithoutHintedRead() (attempt localAttempt, ok bool) {
	if !sc.guessesGroups() {
		if sc.suitsUnpinnedReads() {
			return localAttempt{unpinned: true}, true
		}
		return localAttempt{homeSnapshot: true}, sc.readsNamedGroups() && sc.suitsHomeSnapshot()
	}
	_, isQuery := sc.Plan.ExecutedPlan().Root.(*plan.Query)
	switch a, locks, filter := sc.Plan.OnlyAccess(); {
	case a == nil, sc.Plan.SkipsChangedRows():
	case !locks && isQuery && a.ByHintedKey() && a.Entries.IsSingleKey():
		return localAttempt{access: a}, true
	case locks && (a.ByHintedKey() || a.ParentKeys != nil && !sc.Tx.ValidatesReads()):
		// A second attempt would give a row a second chance to pass a condition such as random() < 0.5.
		return localAttempt{access: a, locks: true}, filter == nil || expr.VolatilityOf(filter) != expr.Volatile
	}
	return localAttempt{homeSnapshot: true}, sc.suitsHomeSnapshot()
}

// guessesGroups reports whether the statement may select rows without naming their placement group.
func (sc *Scanner) guessesGroups() bool {
	hasOtherKey := func(t *catalog.Table) bool {
		return t.Grouped() && (globalindex.Any(t) || slices.ContainsFunc(t.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Colocated }))
	}
	return slices.ContainsFunc(sc.Plan.Tables, stmt.HasGuessableGroups) || slices.ContainsFunc(sc.Plan.Tables, hasOtherKey) &&
		slices.ContainsFunc(sc.Plan.Accesses(), func(a *plan.Access) bool { return a.ColocatedKey != 0 || a.Table.Grouped() && sc.usesRowHint(a) })
}

// attemptAfter returns the attempt that follows a failed one. ok is false if there is none.
func (sc *Scanner) attemptAfter(failed *localAttempt) (attempt localAttempt, ok bool) {
	switch {
	case failed.rowHint:
		return sc.attemptWithoutHintedRead()
	case failed.access == nil || sc.Tx.ValidatesReads():
		return attempt, false
	case failed.access.ParentKeys != nil: // the parent may be in the guessed group, but have no matching child
		return localAttempt{homeSnapshot: true}, sc.suitsHomeSnapshot()
	}
	return localAttempt{access: failed.access, locks: failed.locks, byIndex: true}, len(failed.guessed) > 0
}

// suitsHomeSnapshot reports whether a snapshot of one guessed partition may suffice for the statement, and the statement
// can be repeated if it does not.
func (sc *Scanner) suitsHomeSnapshot() bool {
	p := sc.Plan.ExecutedPlan()
	if sc.Tx.ValidatesReads() || sc.Plan.CallsVolatile || p.LocksRows && sc.Tx == nil || p.HasModifyingCTE() || len(sc.svc.deps.Catalog.Catalog().Partitions) == 1 ||
		slices.ContainsFunc(sc.Plan.Tables, func(t *catalog.Table) bool { return !t.Grouped() && !t.Placement.Replicated && !t.IsView() }) {
		return false
	}
	suits := false
	switch root := p.Root.(type) {
	case *plan.Query: // makeAttempt can release the locks of a join
		suits = (p.LocksRows || p.LockOf(root.Stage) == nil) && (sc.Tx != nil || !p.ByGlobalIndex())
	case *plan.Modify: // it locks nothing before it has read the snapshot, unless a subquery does
		suits = sc.Tx != nil && p.LockOf(nil) == nil
	case *plan.ModifyRows: // it has a savepoint
		suits = sc.Tx != nil
	}
	guesses := func(a *plan.Access) bool { return a.ByHintedKey() || a.FindsGroupByParent() || sc.usesRowHint(a) }
	return suits && (slices.ContainsFunc(p.Accesses(), guesses) || sc.readsNamedGroups())
}

// makeAttempt executes or opens the statement. If it fails with errNotAtHome, the statement can begin again, and attempt
// has the guesses that were made.
func (sc *Scanner) makeAttempt(ctx context.Context, r Runner, attempt *localAttempt) (err error) {
	params := sc.Env.Params
	sc.attempt = *attempt
	switch {
	case attempt.unpinned:
		err = sc.beginUnpinned(ctx, r)
	case sc.Tx != nil && attempt.hasSeveralKeys(): // some rows may be locked or written before one is missed
		err = sc.Tx.WithSavepoint(func() error { return sc.beginLocally(ctx, r) })
	case attempt.homeSnapshot && sc.Plan.LocksRows: // a savepoint would also release the locks that a restart should keep
		since := sc.Tx.Locks.Count()
		if err = sc.beginLocally(ctx, r); errors.Is(err, errNotAtHome) {
			err = cmp.Or(sc.Tx.Locks.UnlockOthers(ctx, since, nil), err)
		}
	default:
		err = sc.beginLocally(ctx, r)
	}
	if *attempt = sc.attempt; err == nil && len(attempt.guessed) > 0 {
		attempt.lookup.confirmed(attempt.guessed)
	}
	if errors.Is(err, errNotAtHome) {
		sc.Reset()
		r.Reset()
		sc.Env.Params, sc.scanState = params, scanState{}
	}
	return err
}

// beginLocally executes or opens the statement, and reads as much of a query's result as it takes to confirm the guess.
func (sc *Scanner) beginLocally(ctx context.Context, r Runner) error {
	if err := r.Begin(ctx, sc.attempt.access != nil && !sc.attempt.hasSeveralKeys()); err != nil {
		return err
	}
	if _, query := sc.Plan.Root.(*plan.Query); !query {
		return nil
	}
	if sc.attempt.unpinned || sc.attempt.homeSnapshot && sc.Plan.ReadsAfterFirstRow() {
		input := &attemptResult{Rows: sc.Rows, bytesLeft: min(maxAttemptResultBytes, sc.Settings.WorkMemBytes()/2)}
		sc.Rows = nil // Materialize closes it
		rows, err := sc.Run.Materialize(ctx, input)
		if err != nil {
			return sc.StreamError(err, false)
		}
		sc.Rows = rows
		return nil
	}
	first, ok, err := sc.Rows.Next(ctx)
	if err != nil {
		return sc.StreamError(err, false)
	}
	sc.Rows = &peekedRows{Rows: sc.Rows, first: first, pending: ok, ended: !ok}
	return nil
}

// hasSeveralKeys reports whether the attempt may address more than one row by its primary key.
func (a *localAttempt) hasSeveralKeys() bool {
	return a.access != nil && a.access.Entries != nil && !a.access.Entries.IsSingleKey()
}

// guess returns the probable rows of the keys. It reads the global index, without a lock, for keys that have no guess.
func (a *localAttempt) guess(ctx context.Context, l idLookup, keys []object.ID) (guessed rowsByKey, err error) {
	if !a.byIndex {
		if guessed, err = l.guess(ctx, keys); err != nil {
			return nil, err
		}
	}
	a.lookup, a.guessed = l, guessed
	l.sc.Stats.RecordGroupHints(len(guessed), 0)
	if len(guessed) == len(keys) {
		return guessed, nil
	}
	rows, err := l.readIndex(ctx, guessed.missing(keys), l.sc.reader(0))
	if err != nil {
		return nil, err
	}
	l.sc.Stats.EndIndexLookup()
	maps.Copy(rows, guessed)
	return rows, nil
}

// expects reports whether an access must find its rows to confirm a guess.
func (a *localAttempt) expects(access *plan.Access) bool { return a.access == access && a.expected > 0 }

// check fails with errNotAtHome if an access has seen too few rows to confirm the guess. found is the number of rows
// that it knows to exist.
func (a *localAttempt) check(access *plan.Access, found int64) error {
	if a.access == access && max(found, int64(a.existing)) < int64(a.expected) {
		return errNotAtHome
	}
	return nil
}

// takeGuessedSnapshot takes the snapshot of an attempt with homeSnapshot set.
func (sc *Scanner) takeGuessedSnapshot(ctx context.Context) error {
	home := sc.guessPartition(ctx)
	if home == 0 { // one index entry is cheaper than a snapshot of all partitions
		sc.attempt.byIndex = true
		home = sc.guessPartition(ctx)
	}
	if home != 0 {
		return sc.takeHomeSnapshot(ctx, home)
	}
	return errNotAtHome
}

// guessPartition returns the partition that the statement's lookups will probably read, or 0 if there is no guess. The
// guessed placement group becomes the current one.
func (sc *Scanner) guessPartition(ctx context.Context) object.PartitionID {
	if !sc.attempt.homeSnapshot && !sc.guessesGroups() {
		return 0
	}
	subquery := sc.Env.Subquery
	defer func() { sc.Env.Subquery = subquery }()
	sc.Env.Subquery = nil // a subquery's scan would need the guess itself
	for _, a := range sc.Plan.Accesses() {
		// A scan whose keys depend on other rows has no guess, or an error, before those rows are read.
		if t, id, err := sc.guessFirstObject(ctx, a); err == nil && id != "" {
			sc.Locality().Note(t, id)
			return sc.Locality().Partition(ctx, sc.svc.router)
		}
	}
	return 0
}

// guessFirstObject returns an object in the placement group that an access probably reads, or "" if there is no guess.
func (sc *Scanner) guessFirstObject(ctx context.Context, a *plan.Access) (*catalog.Table, object.ID, error) {
	var l idLookup
	var keys []object.ID
	switch {
	case a.JoinedGroup != nil:
		return sc.guessFirstObject(ctx, a.JoinedGroup.Anchor)
	case a.ByHintedKey():
		named, err := a.Entries.Resolve(&sc.Env)
		if err != nil {
			return nil, "", err
		}
		l, keys = idLookup{sc, a.Table, a.Index}, named.IDs
	case a.Table.Grouped() && sc.usesRowHint(a):
		row, err := sc.guessRow(ctx, a)
		return a.Table, row, err
	case a.ParentKeys != nil:
		var p *ParentKeyResolver
		if p, keys = sc.parentKeys(a); len(keys) == 0 {
			return nil, "", nil
		}
		if p.keyContainsGroup() {
			return p.LookupTable, keys[0], nil
		}
		l = idLookup{sc, p.Table, p.Index}
	case a.Table.Grouped() && a.SinglePartition():
		first, err := sc.firstNamedObject(a)
		return a.Table, first, err
	}
	if len(keys) == 0 || !plan.UsesGroupHints(l.table, l.index) {
		return nil, "", nil
	}
	keys = keys[:min(len(keys), maxParentKeys)]
	if sc.attempt.homeSnapshot && sc.attempt.byIndex {
		rows, err := l.guessOrSample(ctx, keys, sc.reader(0))
		return l.table, rows[keys[0]], err
	}
	rows, err := l.guess(ctx, keys)
	return l.table, rows[keys[0]], err
}

// attemptResult is a row stream that fails with errNotAtHome if it becomes too large.
type attemptResult struct {
	operator.Rows
	bytesLeft int64
}

// Next implements operator.Rows.
func (r *attemptResult) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	row, ok, err := r.Rows.Next(ctx)
	if r.bytesLeft -= operator.RowBytes(row); ok && r.bytesLeft < 0 {
		return nil, false, errNotAtHome
	}
	return row, ok, err
}

// peekedRows is a row stream whose first row has already been read.
type peekedRows struct {
	operator.Rows
	first          []datum.Datum
	pending, ended bool
}

// Next implements operator.Rows.
func (r *peekedRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	switch {
	case r.pending:
		r.pending = false
		return r.first, true, nil
	case r.ended:
		return nil, false, nil
	}
	return r.Rows.Next(ctx)
}

// ConfirmGuess must be called after a write, with the number of rows that it knows to exist. If those are too few to
// confirm a guess, the error makes TryLocally start its next attempt.
func (sc *Scanner) ConfirmGuess(access *plan.Access, found int64) error {
	return sc.attempt.check(access, found)
}

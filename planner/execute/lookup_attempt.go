package execute

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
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
	// byIndex means that the guesses come from an unlocked read of the global index, and not from hints.
	byIndex bool
	// expected is the number of rows that must exist to confirm the guess. existing counts the rows that the access has
	// locked and seen, whether or not they match its condition.
	expected, existing int
	lookup             idLookup
	guessed            rowsByKey

	// homeSnapshot is true if the statement reads a snapshot of the guessed partition instead of one of all partitions.
	homeSnapshot bool
}

// hasGuessableGroups reports whether a statement may select rows of t without naming their placement group.
func hasGuessableGroups(t *catalog.Table) bool { return t.Grouped() && t.HiddenKey() }

// tryLocally makes the local attempts that suit the statement. If done is false, the statement must still be executed.
func (e *Execution) tryLocally(ctx context.Context) (done bool, err error) {
	attempt, ok := e.firstAttempt()
	for ok {
		if err := e.makeAttempt(ctx, &attempt); !errors.Is(err, errNotAtHome) {
			return true, err
		}
		failed := attempt
		if attempt, ok = e.attemptAfter(&failed); !ok && failed.locks && failed.access.ByHintedKey() && e.tx != nil {
			// Without a snapshot, READ COMMITTED would lock the index entries before the rows. That could deadlock with a
			// DELETE, and would make SKIP LOCKED wait.
			if err := e.scanner.takeStatementSnapshot(ctx); err != nil {
				return true, err
			}
		}
	}
	return false, nil
}

// firstAttempt returns the attempt to start with. ok is false if none suits the statement.
func (e *Execution) firstAttempt() (attempt localAttempt, ok bool) {
	if !slices.ContainsFunc(e.plan.Tables, hasGuessableGroups) || e.settings.Cursor ||
		e.tx == nil && e.settings.MaxStaleness > 0 || e.tx != nil && (e.tx.reads.snapshot != nil || e.tx.ChangesSchema()) {
		return attempt, false
	}
	_, isQuery := e.plan.ExecutedPlan().Root.(*plan.Query)
	switch a, locks, filter := e.plan.OnlyAccess(); {
	case a == nil:
	case !locks && isQuery && a.ByHintedKey() && a.Entries.IsSingleKey():
		return localAttempt{access: a}, true
	case locks && (a.ByHintedKey() || a.ParentKeys != nil && !e.validatesReads()):
		// A second attempt would give a row a second chance to pass a condition such as random() < 0.5.
		return localAttempt{access: a, locks: true}, filter == nil || expr.VolatilityOf(filter) != expr.Volatile
	}
	return localAttempt{homeSnapshot: true}, e.suitsHomeSnapshot()
}

// attemptAfter returns the attempt that follows a failed one. ok is false if there is none.
func (e *Execution) attemptAfter(failed *localAttempt) (attempt localAttempt, ok bool) {
	switch {
	case failed.access == nil || e.validatesReads():
		return attempt, false
	case failed.access.ParentKeys != nil: // the parent may be in the guessed group, but have no matching child
		return localAttempt{homeSnapshot: true}, e.suitsHomeSnapshot()
	}
	return localAttempt{access: failed.access, locks: failed.locks, byIndex: true}, len(failed.guessed) > 0
}

// validatesReads reports whether the statement is in a transaction whose reads are validated.
func (e *Execution) validatesReads() bool { return e.tx != nil && !e.tx.opts.ReadCommitted }

// suitsHomeSnapshot reports whether a snapshot of one guessed partition may suffice for the statement, and the statement
// can be repeated if it does not.
func (e *Execution) suitsHomeSnapshot() bool {
	p := e.plan.ExecutedPlan()
	if e.validatesReads() || e.plan.CallsVolatile || p.LocksRows || p.HasModifyingCTE() || len(e.x.deps.Catalog.Catalog().Partitions) == 1 ||
		slices.ContainsFunc(e.plan.Tables, func(t *catalog.Table) bool { return !t.Grouped() && !t.Placement.Replicated && !t.IsView() }) {
		return false
	}
	suits := false
	switch root := p.Root.(type) {
	case *plan.Query:
		suits = p.LockOf(root.Stage) == nil && (e.tx != nil || !p.ByGlobalIndex())
	case *plan.Modify: // it locks nothing before it has read the snapshot, unless a subquery does
		suits = e.tx != nil && p.LockOf(nil) == nil
	case *plan.ModifyRows: // it has a savepoint
		suits = e.tx != nil
	}
	return suits && slices.ContainsFunc(p.Accesses(), func(a *plan.Access) bool { return a.ByHintedKey() || a.ParentKeys != nil })
}

// makeAttempt executes or opens the statement. If it fails with errNotAtHome, the execution can begin again, and attempt
// has the guesses that were made.
func (e *Execution) makeAttempt(ctx context.Context, attempt *localAttempt) (err error) {
	params := e.env.Params
	e.scanner.attempt = *attempt
	if e.tx != nil && attempt.hasSeveralKeys() { // some rows may be locked or written before one is missed
		err = e.tx.withSavepoint(func() error { return e.beginLocally(ctx) })
	} else {
		err = e.beginLocally(ctx)
	}
	if *attempt = e.scanner.attempt; err == nil && len(attempt.guessed) > 0 {
		attempt.lookup.confirmed(attempt.guessed)
	}
	if errors.Is(err, errNotAtHome) {
		if e.rows != nil {
			e.rows.Close()
		}
		e.run.Close()
		e.scanner.releaseSnapshot()
		e.rows, e.env.Params, e.scanner, e.writer, e.constraints = nil, params, scanner{e: e}, writer{e: e}, constraintEnforcer{e: e}
		e.prepare()
	}
	return err
}

// beginLocally executes or opens the statement, and reads as much of a query's result as it takes to confirm the guess.
func (e *Execution) beginLocally(ctx context.Context) error {
	if err := e.beginWithReadView(ctx); err != nil {
		return err
	}
	if _, query := e.plan.Root.(*plan.Query); !query {
		return nil
	}
	if e.scanner.attempt.homeSnapshot && e.plan.ReadsAfterFirstRow() {
		input := &attemptResult{Rows: e.rows, bytesLeft: min(maxAttemptResultBytes, e.settings.workMem()/2)}
		e.rows = nil // Materialize closes it
		rows, err := e.run.Materialize(ctx, input)
		if err != nil {
			return e.streamError(err)
		}
		e.rows = rows
		return nil
	}
	first, ok, err := e.rows.Next(ctx)
	if err != nil {
		return e.streamError(err)
	}
	e.rows = &peekedRows{Rows: e.rows, first: first, pending: ok, ended: !ok}
	return nil
}

// hasSeveralKeys reports whether the attempt may address more than one row by its primary key.
func (a *localAttempt) hasSeveralKeys() bool {
	return a.access != nil && a.access.Entries != nil && !a.access.Entries.IsSingleKey()
}

// isOneCommand reports whether the attempt accesses a single key, so that it needs no transaction for consistency.
func (a *localAttempt) isOneCommand() bool { return a.access != nil && !a.hasSeveralKeys() }

// guess returns the probable rows of the keys. It reads the global index, without a lock, for keys that have no guess.
func (a *localAttempt) guess(ctx context.Context, l idLookup, keys []object.ID) (guessed rowsByKey, err error) {
	if !a.byIndex {
		if guessed, err = l.guess(ctx, keys); err != nil {
			return nil, err
		}
	}
	a.lookup, a.guessed = l, guessed
	l.e.stats.RecordGroupHints(len(guessed), 0)
	if len(guessed) == len(keys) {
		return guessed, nil
	}
	rows, err := l.readIndex(ctx, guessed.missing(keys), l.e.scanner.reader(0))
	if err != nil {
		return nil, err
	}
	l.e.stats.EndIndexLookup()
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
func (sc *scanner) takeGuessedSnapshot(ctx context.Context) error {
	if home := sc.guessPartition(ctx); home != 0 {
		return sc.takeHomeSnapshot(ctx, home)
	}
	return errNotAtHome
}

// guessPartition returns the partition that the statement's lookups will probably read, or 0 if there is no guess. The
// guessed placement group becomes the current one.
func (sc *scanner) guessPartition(ctx context.Context) object.PartitionID {
	e := sc.e
	if !slices.ContainsFunc(e.plan.Tables, hasGuessableGroups) {
		return 0
	}
	subquery := e.env.Subquery
	defer func() { e.env.Subquery = subquery }()
	e.env.Subquery = nil // a subquery's scan would need the guess itself
	for _, a := range e.plan.Accesses() {
		// A scan whose keys depend on other rows has no guess, or an error, before those rows are read.
		if t, id, err := sc.guessFirstObject(ctx, a); err == nil && id != "" {
			e.locality().note(t, id)
			return e.currentPartition(ctx)
		}
	}
	return 0
}

// guessFirstObject returns an object in the placement group that an access probably reads, or "" if there is no guess.
func (sc *scanner) guessFirstObject(ctx context.Context, a *plan.Access) (*catalog.Table, object.ID, error) {
	var l idLookup
	var keys []object.ID
	switch {
	case a.ByHintedKey():
		named, err := a.Entries.Resolve(&sc.e.env)
		if err != nil {
			return nil, "", err
		}
		l, keys = idLookup{sc.e, a.Table, a.Index}, named.IDs
	case a.ParentKeys != nil:
		var p *parentKeyResolver
		if p, keys = sc.parentKeys(a); len(keys) == 0 {
			return nil, "", nil
		}
		if p.keyContainsGroup() {
			return p.lookupTable, keys[0], nil
		}
		l = idLookup{sc.e, p.table, p.index}
	case a.Table.Grouped() && a.SinglePartition():
		named, err := a.Resolve(&sc.e.env)
		if len(named.Spans) > 0 {
			return a.Table, named.Spans[0].Start, err
		} else if len(named.IDs) > 0 {
			return a.Table, named.IDs[0], err
		}
	}
	if len(keys) == 0 || !plan.UsesGroupHints(l.table, l.index) {
		return nil, "", nil
	}
	rows, err := l.guess(ctx, keys[:1])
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

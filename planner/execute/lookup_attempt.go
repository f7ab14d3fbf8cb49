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

// localAttempt is a first attempt to execute a statement in a guessed placement group. If the guess cannot be
// confirmed, the attempt fails with errNotAtHome before it has had an effect or returned a row. The zero value means
// that the statement is not making such an attempt.
type localAttempt struct {
	// access is the statement's only access path, if the statement reads, locks or writes the guessed rows directly.
	access *plan.Access
	// expected is the number of rows that the access must find to confirm the guess.
	expected int
	lookup   idLookup
	guessed  rowsByKey

	// homeSnapshot is true if the statement reads a snapshot of the guessed partition instead of one of all partitions.
	homeSnapshot bool
}

// planLocalAttempt returns the attempt that suits the statement. ok is false if there is none.
func (e *Execution) planLocalAttempt() (attempt localAttempt, ok bool) {
	validated := e.tx != nil && !e.tx.opts.ReadCommitted
	if !slices.ContainsFunc(e.plan.Tables, hasGuessableGroups) || e.settings.Cursor ||
		e.tx == nil && e.settings.MaxStaleness > 0 || e.tx != nil && (e.tx.reads.snapshot != nil || e.tx.ChangesSchema()) {
		return attempt, false
	}
	query, isQuery := e.plan.ExecutedPlan().Root.(*plan.Query)
	switch a, locks, filter := e.plan.OnlyAccess(); {
	case a == nil:
	case !locks && isQuery && a.ByHintedKey() && a.Entries.IsSingleKey():
		return localAttempt{access: a}, true
	case locks && (a.ByHintedKey() || a.ParentKeys != nil && !validated):
		// A second attempt would give a row a second chance to pass a condition such as random() < 0.5.
		return localAttempt{access: a}, filter == nil || expr.VolatilityOf(filter) != expr.Volatile
	}
	if !isQuery || validated || e.plan.CallsSession || e.plan.ReadsAndWrites() || e.plan.ExecutedPlan().LockOf(query.Stage) != nil ||
		e.tx == nil && e.plan.ByGlobalIndex() || len(e.x.deps.Catalog.Catalog().Partitions) == 1 {
		return attempt, false
	}
	guessable := func(s *plan.Scan) bool { return s.Access.ByHintedKey() || s.Access.ParentKeys != nil }
	return localAttempt{homeSnapshot: true}, slices.ContainsFunc(e.plan.ExecutedPlan().Scans(query.Stage), guessable) &&
		!slices.ContainsFunc(e.plan.Tables, func(t *catalog.Table) bool { return !t.Grouped() && !t.Placement.Replicated && !t.IsView() })
}

// hasGuessableGroups reports whether a statement may select rows of t without naming their placement group.
func hasGuessableGroups(t *catalog.Table) bool { return t.Grouped() && t.HiddenKey() }

// tryLocally makes a local attempt, if one suits the statement. If done is false, the statement must still be executed.
func (e *Execution) tryLocally(ctx context.Context) (done bool, err error) {
	attempt, ok := e.planLocalAttempt()
	if !ok {
		return false, nil
	}
	params := e.env.Params
	e.scanner.attempt = attempt
	if e.tx != nil && attempt.hasSeveralKeys() { // some rows may be locked or written before one is missed
		err = e.tx.withSavepoint(func() error { return e.beginLocally(ctx) })
	} else {
		err = e.beginLocally(ctx)
	}
	if !errors.Is(err, errNotAtHome) {
		if made := &e.scanner.attempt; err == nil && len(made.guessed) > 0 {
			made.lookup.confirmed(made.guessed)
		}
		return true, err
	}
	if e.rows != nil {
		e.rows.Close()
	}
	e.run.Close()
	e.scanner.releaseSnapshot()
	e.rows, e.env.Params, e.scanner, e.writer = nil, params, scanner{e: e}, writer{e: e}
	e.prepare()
	return false, nil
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
		input := e.rows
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
func (a *localAttempt) guess(ctx context.Context, l idLookup, keys []object.ID) (rowsByKey, error) {
	guessed, err := l.guess(ctx, keys)
	if err != nil {
		return nil, err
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

// check fails with errNotAtHome if an access has found too few rows to confirm the guess.
func (a *localAttempt) check(access *plan.Access, found int64) error {
	if a.access == access && found < int64(a.expected) {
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

// guessPartition returns the partition that a query's lookups will probably read, or 0 if there is no guess. The guessed
// placement group becomes the current one.
func (sc *scanner) guessPartition(ctx context.Context) object.PartitionID {
	e := sc.e
	p := e.plan.ExecutedPlan()
	query, ok := p.Root.(*plan.Query)
	if !ok || !slices.ContainsFunc(e.plan.Tables, hasGuessableGroups) {
		return 0
	}
	for _, s := range p.Scans(query.Stage) {
		// A scan whose keys depend on other rows has no guess, or an error, before those rows are read.
		if t, id, err := sc.guessFirstObject(ctx, s.Access); err == nil && id != "" {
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
	}
	if len(keys) == 0 || !plan.UsesGroupHints(l.table, l.index) {
		return nil, "", nil
	}
	rows, err := l.guess(ctx, keys[:1])
	return l.table, rows[keys[0]], err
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

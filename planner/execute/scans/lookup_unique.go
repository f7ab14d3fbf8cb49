package scans

import (
	"context"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/globalindex"
	"github.com/ssmr/ssmr/planner/execute/projection"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// This file finds a row by a secondary unique key without its index entry, which is usually in another partition. A row hint maps
// the ID of the entry to that of the row. See ../DESIGN.md.

// usesRowHint reports whether the statement may guess the row of an access.
func (sc *Scanner) usesRowHint(a *plan.Access) bool {
	if !a.BySecondaryKey() || sc.Tx.ValidatesReads() || sc.Tx.Wrote(a.Table) || sc.Plan.CallsVolatile || !sc.Settings.Rules.Enabled(rule.RowHint) {
		return false
	}
	p := sc.Plan.ExecutedPlan()
	query, ok := p.Root.(*plan.Query)
	return ok && !p.LocksRows && !p.HasModifyingCTE() && p.LockOf(query.Stage) == nil
}

// suitsHintedRead reports whether a query with a single access can confirm a row hint by its own condition. An aggregate would
// return a row even if none matched.
func (sc *Scanner) suitsHintedRead(a *plan.Access) bool {
	if !sc.usesRowHint(a) {
		return false
	}
	scan, _ := plan.FirstScan(sc.Plan.ExecutedPlan().Root.(*plan.Query).Stage)
	return len(scan.Program.Aggregates) == 0
}

// hintedRow returns the row that probably has an index entry, or "". A delegate falls back on the guess of the session's node.
func (sc *Scanner) hintedRow(a *plan.Access, entry object.ID) object.ID {
	row := sc.svc.hints.rows.Get(entry)
	if row == "" && sc.Settings.IsDelegated() {
		row = sc.Locality().ID()
	}
	if row == "" || row.Table() != a.Table.ID {
		return ""
	}
	rule.RowHint.Record()
	return row
}

// guessRow is guessFirstObject for an access that uses a row hint.
func (sc *Scanner) guessRow(ctx context.Context, a *plan.Access) (object.ID, error) {
	named, err := a.Entries.Resolve(&sc.Env)
	if err != nil || len(named.IDs) != 1 {
		return "", err
	}
	if sc.attempt.homeSnapshot && sc.attempt.byIndex {
		n, err := globalindex.New(a.Table, a.Index)
		if err != nil {
			return "", err
		}
		entries, err := sc.ReadByIDs(ctx, n.EntryTable, n.RowColumns(), named.IDs, 0)
		if err != nil {
			return "", err
		}
		sc.Stats.EndIndexLookup()
		sc.rememberRow(n, named.IDs[0], entries[named.IDs[0]])
	}
	return sc.hintedRow(a, named.IDs[0]), nil
}

// resolveByRowHint returns the row that a local attempt should read for an index entry, or "" if the entry must be read.
func (sc *Scanner) resolveByRowHint(ctx context.Context, a *plan.Access, n *globalindex.Index, entry object.ID) (object.ID, error) {
	direct := sc.attempt.access == a
	if !direct && !((sc.attempt.homeSnapshot || sc.local != nil) && sc.usesRowHint(a)) {
		return "", nil
	}
	id := sc.hintedRow(a, entry)
	switch {
	case direct && id == "":
		return "", errNotAtHome
	case direct || id == "":
		return id, nil
	}
	found, err := sc.ReadInSnapshot(ctx, a.Table, a.Index.Reads, []object.ID{id})
	if err != nil || found[id] == nil {
		return "", err
	}
	row := projection.Expand(a.Table, a.Index.Reads, found[id])
	if actual, _, err := n.Entry(&sc.Env, row); err != nil || actual != entry {
		return "", err
	}
	return id, nil
}

// rememberRow updates the hint of an index entry that has been read. values is nil if the entry does not exist.
func (sc *Scanner) rememberRow(n *globalindex.Index, entry object.ID, values []datum.Datum) {
	var row object.ID
	if values != nil {
		row, _ = n.RowOf(values) // no hint after an error
	}
	sc.svc.hints.rows.Put(entry, row)
	if row != "" && n.Table.Grouped() {
		sc.svc.loadHintsIfDue(n, 1)
	}
}

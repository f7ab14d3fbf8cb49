package execute

import (
	"context"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// This file has the steps that a session's node takes for a statement with routines. See "Routines" in delegation/DESIGN.md.

// maxRedirectDelay is how long routines may compute before their first access to a table, if they are to start again elsewhere.
const maxRedirectDelay = 20 * time.Millisecond

// mayDelegateRoutines makes the checks that only a statement with routines needs.
func (e *Execution) mayDelegateRoutines() bool {
	st := e.st
	return st.Settings.Calls.Portable && st.Plan == st.Plan.ExecutedPlan() && !st.Settings.HasRowLimit && !st.Settings.Untracked &&
		e.startCatalog.Cluster.Has(format.DelegatedRoutines)
}

// namesRows reports whether the tables of a statement can show which node should run it.
func namesRows(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Tables, func(t *catalog.Table) bool { return !t.IsView() && !t.Placement.Replicated })
}

// expectedPartition is like scans.Scanner.SolePartition, but includes the statement's routines.
func (e *Execution) expectedPartition(ctx context.Context) (object.PartitionID, object.ID) {
	switch p, redirect := e.st.Plan, e.st.Settings.Calls.Redirect; {
	case redirect != nil:
		return redirect.Partition, redirect.Locality
	case p.Routines.Any() && !namesRows(p):
		return 0, ""
	}
	return e.writer.Scanner.SolePartition(ctx)
}

// delegateAlone is delegate for a statement for which the session has begun a transaction, because it runs routines. The delegate
// commits in a transaction of its own.
func (e *Execution) delegateAlone(ctx context.Context) (done bool, err error) {
	st, tx := e.st, e.st.Tx
	if !st.Settings.Calls.Alone || !e.x.mayDelegate(st.Settings, tx) {
		return false, nil
	}
	recording := st.Stats.Recording()
	st.Tx = nil
	st.Stats.SetRecording(nil) // the delegate samples that transaction
	if e.ranAlone, err = e.delegate(ctx); !e.ranAlone {
		st.Tx = tx
		st.Stats.SetRecording(recording)
	}
	return e.ranAlone, err
}

// RanAloneElsewhere reports whether a statement with delegation.Calls.Alone has committed without the session's transaction.
func (e *Execution) RanAloneElsewhere() bool { return e.ranAlone }

// watchFirstAccess asks the routines of a statement that names no rows for a delegation.Redirect, unless it could not be delegated.
func (e *Execution) watchFirstAccess() bool {
	st := e.st
	if namesRows(st.Plan) || !e.x.mayDelegate(st.Settings, st.Tx) || !canDelegate(st.Plan, st.Settings) || !e.mayDelegateRoutines() {
		return false
	}
	if key, ok := st.Settings.Describe(new(delegation.Statement)); !ok || !e.x.delegated.history.ShouldTry(key) {
		return false
	}
	st.Tx.FirstAccess = &delegation.FirstAccess{NeedsLeader: st.Plan.Routines.MayWrite(), Until: e.x.deps.Clock.Now().Add(maxRedirectDelay)}
	return true
}

// redirectCaller returns a delegation.Redirect if this is the first access of a watched routine, and another node has its rows.
func (e *Execution) redirectCaller(ctx context.Context) error {
	st := e.st
	if st.Tx == nil || st.Tx.FirstAccess == nil || st.Plan.IsQueryOrDML() && !namesRows(st.Plan) && !writesRows(st.Plan) {
		return nil
	}
	first := st.Tx.FirstAccess
	st.Tx.FirstAccess = nil
	if !canRunElsewhere(st.Plan) || e.x.deps.Clock.Now().After(first.Until) {
		return nil
	}
	partition, locality := e.writer.Scanner.SolePartition(ctx)
	if ds := e.x.deps.Delegations; partition == 0 || ds.NodeFor(partition, first.NeedsLeader) == ds.Self() {
		return nil
	}
	return &delegation.Redirect{Partition: partition, Locality: locality}
}

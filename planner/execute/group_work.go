package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/execute/txn"
)

// GroupWork returns the cumulative work that this node has done for each placement group.
func (x *Executor) GroupWork() []traffic.Report { return x.groupWork.Reports() }

// Limiter returns the enforcer of the limits of placement groups on this node.
func (x *Executor) Limiter() *traffic.Limiter { return x.limiter }

// startMeter begins to measure the execution if it is a client's query or DML on tables with placement groups.
func (e *Execution) startMeter() {
	st := e.st
	p := st.Plan.ExecutedPlan()
	anyTable := func(test func(*catalog.Table) bool) bool {
		return slices.ContainsFunc(p.Tables, test) || slices.ContainsFunc(p.Watched, test) // rows are routed to the latter
	}
	if p.IsQueryOrDML() && !st.Settings.Internal && !st.Settings.Untracked && anyTable((*catalog.Table).Grouped) {
		st.Meter = traffic.NewMeter(e.x.deps.Clock, st.Settings.Metered)
	}
	if st.Meter != nil && anyTable(e.x.limiter.Limits) {
		st.Meter.Enforce(e.x.limiter, limitSituation(st.Settings, st.Tx))
	}
}

// limitSituation describes a statement to the limiter. tx may be nil.
func limitSituation(settings *stmt.Settings, tx *txn.Transaction) traffic.Situation {
	s := traffic.Situation{Delegated: settings.IsDelegated()}
	if tx != nil {
		s.HoldsLocks, s.Committing = tx.Locks.HasGrants(), tx.Triggers.FiresForCommit()
	}
	return s
}

// ChargeMessage waits until a placement group is within its rate limit, and charges a logical decoding message to it. tx is the
// session's transaction, or nil if there is none.
func (x *Executor) ChargeMessage(ctx context.Context, group object.ID, settings *stmt.Settings, tx *txn.Transaction) error {
	meter := traffic.NewMeter(x.deps.Clock, settings.Metered)
	defer meter.Charge(x.groupWork, 0)
	meter.Enforce(x.limiter, limitSituation(settings, tx))
	return meter.AdmitMessage(ctx, group)
}

// pauseMeter stops the execution's time if the client may take any time to ask for the next row. Otherwise the time keeps
// running, which saves reading the clock for each row.
func (e *Execution) pauseMeter() {
	if st := e.st; st.Meter != nil && (st.Settings.Cursor || st.Settings.HasRowLimit || st.Rows == nil || e.ended) {
		st.Meter.Pause()
	}
}

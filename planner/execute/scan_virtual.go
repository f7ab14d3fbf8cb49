package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/status"
)

// virtualRows returns the rows of a table in schema ssmr, or of a sequence. They are computed on the first call of
// Next.
type virtualRows struct {
	e     *Execution
	table *plan.VirtualTable
	kept  *operator.BufferedRows
}

func (r *virtualRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.kept == nil {
		var made [][]datum.Datum
		var err error
		if r.table.Kind == plan.SequenceRelation {
			made, err = r.e.scanner.sequenceRow(ctx, r.table.Sequence)
		} else {
			made, err = r.e.scanner.virtual(ctx, r.table)
		}
		if err != nil {
			return nil, false, interrupt.Cause(ctx, err)
		}
		r.kept = &operator.BufferedRows{Rows: made}
	}
	return r.kept.Next(ctx)
}

func (r *virtualRows) Close() {
	if r.kept != nil {
		r.kept.Close()
	}
}

// TableSizes returns the number of objects and bytes of each table, as reported by the partitions.
func (x *Executor) TableSizes(ctx context.Context) (map[object.TableID]status.Size, error) {
	if x.deps.Status == nil {
		return nil, nil
	}
	return x.deps.Status.TableSizes(ctx)
}

// Contention returns the table and row locks that transactions hold, and the transactions that they are waiting
// for.
func (x *Executor) Contention(ctx context.Context) (pgcatalog.LockState, error) {
	if x.deps.Status == nil {
		return pgcatalog.LockState{}, nil
	}
	return status.Contention(ctx, x.deps.Status)
}

// virtual computes the rows of a table in schema ssmr.
func (sc *scanner) virtual(ctx context.Context, t *plan.VirtualTable) ([][]datum.Datum, error) {
	e := sc.e
	if t.Kind == plan.StatementsTable && e.settings.Catalog != nil {
		return status.StatementRows(e.settings.Catalog()), nil
	}
	if e.x.deps.Status == nil {
		return nil, nil
	}
	snap := e.catalog()
	if e.settings.Catalog != nil {
		snap = snap.ForDatabase(e.settings.Catalog().Snapshot.Database)
	}
	if t.Kind == plan.CrossingsTable || t.Kind == plan.LocalityTable {
		return sc.sampledRows(ctx, t, snap)
	}
	return status.Rows(ctx, t, e.x.deps.Status, snap, e.actor(), sc.sessions)
}

// sessions returns the sessions of all nodes that respond.
func (sc *scanner) sessions() ([]pgcatalog.Activity, error) {
	if sc.e.settings.Catalog == nil || sc.e.settings.Catalog().Sessions == nil {
		return nil, nil
	}
	return sc.e.settings.Catalog().Sessions()
}

package scans

import (
	"cmp"
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// virtualRows returns the rows of a table in schema ssmr, or of a sequence. They are computed on the first call of
// Next.
type virtualRows struct {
	sc    *Scanner
	table *plan.VirtualTable
	kept  *operator.BufferedRows
}

func (r *virtualRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	if r.kept == nil {
		var made [][]datum.Datum
		var err error
		if r.table.Kind == plan.SequenceRelation {
			made, err = r.sc.sequenceRow(ctx, r.table.Sequence)
		} else {
			made, err = r.sc.virtual(ctx, r.table)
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

// virtual computes the rows of a table in schema ssmr.
func (sc *Scanner) virtual(ctx context.Context, t *plan.VirtualTable) ([][]datum.Datum, error) {
	if t.Kind == plan.StatementsTable && sc.Settings.Catalog != nil {
		return status.StatementRows(sc.Settings.Catalog()), nil
	}
	if sc.svc.deps.Status == nil {
		return nil, nil
	}
	snap, viewer := sc.Catalog(), status.Viewer{Actor: sc.Actor(), Reserve: func(bytes int64) error { return sc.Held.Add(ctx, bytes) }}
	if sc.Settings.Catalog != nil {
		viewer.InitialDatabase = sc.Settings.Catalog().FirstDatabase
		snap = snap.ForDatabase(sc.Settings.Catalog().Snapshot.Database)
	}
	if t.Kind == plan.CrossingsTable || t.Kind == plan.LocalityTable {
		return sc.sampledRows(ctx, t, snap)
	}
	if t.Kind == plan.JobsTable && sc.Settings.Jobs != nil {
		return sc.Settings.Jobs.Rows(ctx, viewer)
	}
	return status.Rows(ctx, t, sc.svc.deps.Status, snap, viewer)
}

// sequenceRow returns the single row of SELECT ... FROM a sequence.
func (sc *Scanner) sequenceRow(ctx context.Context, sequence object.OID) ([][]datum.Datum, error) {
	p, err := sc.svc.deps.Txns.SequencePosition(ctx, sc.Tx, sequence)
	if err != nil {
		return nil, err
	}
	return [][]datum.Datum{{datum.NewInt(p.Last), datum.NewInt(0), datum.NewBool(p.Called)}}, nil
}

// ssmr.crossings and ssmr.locality describe the last crossingsWindow. The other constants limit the samples that they
// read, and the encoded size of these.
const (
	crossingsWindow  = 5 * time.Minute
	crossingsSamples = 8192
	crossingsBytes   = 4 << 20
)

// RecentSamples returns the cluster's samples of the period that ssmr.crossings describes, oldest first. The arguments
// are described in workload.Query.
func (svc *Service) RecentSamples(ctx context.Context, database object.OID, reserve func(bytes int64) error) ([]workload.Sample, error) {
	if svc.deps.Samples == nil {
		return nil, nil
	}
	return svc.deps.Samples.Samples(ctx, workload.Query{
		Filter:     workload.Filter{Since: svc.deps.Now().Add(-crossingsWindow), Database: database},
		MaxSamples: crossingsSamples, MaxBytes: crossingsBytes, Reserve: reserve,
	})
}

// sampledRows computes the rows of ssmr.crossings or ssmr.locality.
func (sc *Scanner) sampledRows(ctx context.Context, t *plan.VirtualTable, snap *catalog.Snapshot) ([][]datum.Datum, error) {
	if sc.svc.deps.Samples == nil || sc.Settings.Catalog == nil {
		return nil, nil
	}
	held := memory.Reservation{Account: sc.Settings.Memory}
	defer held.Release()
	samples, err := sc.svc.RecentSamples(ctx, cmp.Or(snap.Database, catalog.Database), func(bytes int64) error { return held.Add(ctx, bytes) })
	if err != nil {
		return nil, err
	}
	samples = workload.Current(samples, snap)
	if t.Kind == plan.LocalityTable {
		return [][]datum.Datum{status.LocalityRow(samples, snap)}, nil
	}
	summary := workload.Summarize(samples, snap)
	return status.CrossingRows(&summary, snap, sc.Settings.Catalog()), nil
}

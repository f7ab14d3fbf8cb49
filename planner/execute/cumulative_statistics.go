package execute

import (
	"context"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/statistics"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// CumulativeStatistics returns the root of this node's counters.
func (x *Executor) CumulativeStatistics() *counters.Set { return &x.cumulative }

// SweepCumulativeStatistics frees the counters of dropped databases, tables, indexes and placement groups. See
// counters.Set.Sweep.
func (x *Executor) SweepCumulativeStatistics() {
	snap, exists := x.deps.Catalog.Catalog(), map[object.OID]bool{catalog.Database: true}
	for _, d := range snap.Databases() {
		exists[d.OID] = true
	}
	for t := range snap.TablesByOID.Values() {
		exists[t.OID], exists[pgcatalog.KeyIndexOID(t.OID)] = true, true
		for i := range t.Indexes {
			exists[t.Indexes[i].OID] = true
		}
	}
	x.cumulative.Sweep(exists)
	x.groupWork.Retain(func(id object.TableID) bool { return snap.Groups.Get(id) != nil })
}

// sample implements statistics.Config.Sample, and counts the sample as an analysis of the table.
func (x *Executor) sample(ctx context.Context, t *catalog.Table, automatic bool) (*statistics.Table, error) {
	result, err := x.scans.Statistics(ctx, t)
	if schema := x.deps.Catalog.Catalog().SchemaByID(t.Schema); err == nil && schema != nil {
		count, last := counters.Analyzes, counters.LastAnalyze
		if automatic {
			count, last = counters.AutoAnalyzes, counters.LastAutoAnalyze
		}
		table := x.cumulative.Child(catalog.DatabaseOrInitial(schema.Database)).Child(t.OID)
		table.Add(count, 1)
		table.SetTime(last, datum.Micros(x.deps.Clock.Now()))
	}
	return result, err
}

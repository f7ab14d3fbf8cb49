package scans

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// CountScan counts the access path that EXPLAIN shows for a, and returns the counter for the rows that it examines.
func (sc *Scanner) CountScan(a *plan.Access, p *plan.PushdownExpr) counters.Counter {
	table := sc.CountersOf(a.Table)
	if a.Entries == nil && a.Lookup == nil && len(a.Or) == 0 {
		if a.All && !p.KeyOrder {
			table.Add(counters.SeqScans, 1)
			return counters.Counter{Set: table, Kind: counters.SeqRows}
		}
		if !a.All && len(a.Alternatives) == 0 {
			return counters.Counter{}
		}
	}
	rows := counters.Counter{Set: table, Kind: counters.IndexRows} // the rows of several indexes count only for the table
	switch {
	case len(a.Or) > 0:
		countIndexScan(table, a.Table, a.Index)
		for _, other := range a.Or {
			countIndexScan(table, a.Table, other.Index)
		}
	case a.Entries != nil || a.Lookup == nil:
		rows.Set = countIndexScan(table, a.Table, a.Index)
	case a.Lookup.Or != nil:
		for _, other := range a.Lookup.Or {
			countIndexScan(table, a.Table, other.Index)
		}
	default:
		rows.Set = countIndexScan(table, a.Table, a.Lookup.Index)
	}
	return rows
}

// countIndexScan counts a scan of x, or of the storage key if x is nil. It returns the counters of that index.
func countIndexScan(table *counters.Set, t *catalog.Table, x *catalog.Index) *counters.Set {
	id := pgcatalog.KeyIndexOID(t.OID)
	if x != nil {
		id = t.DeclaredIndex(x).OID // users do not see companions
	}
	index := table.Child(id)
	index.Add(counters.IndexScans, 1)
	return index
}

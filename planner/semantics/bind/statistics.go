package bind

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plans/statistics"
)

// statistics returns the statistics that the optimizer may use for t, or nil if there are none.
//
// The sampled values are omitted if row-level security or a security_barrier view hides rows of t from the
// statement. The optimizer evaluates the statement's conditions on those values, and EXPLAIN shows the resulting
// estimates, so a client could otherwise probe for the values in hidden rows.
func (b *RowSecurityBinder) statistics(t *catalog.Table) *statistics.Table {
	if b.config.Statistics == nil {
		return nil
	}
	s := b.config.Statistics(t)
	// A statement that reads t through an ancestor is subject to the policies and views of that ancestor.
	for above := t; s != nil && above != nil; above = b.config.Catalog.ParentOf(above) {
		if b.rowsHidden[above.OID] || b.belowBarrier(above) {
			return s.WithoutValues()
		}
	}
	return s
}

// belowBarrier reports whether a security_barrier view of the statement reads t, directly or through other views.
func (b *RowSecurityBinder) belowBarrier(t *catalog.Table) bool {
	var seen map[object.OID]bool
	var reads func(view *catalog.Table) bool
	reads = func(view *catalog.Table) bool {
		if view == nil || !view.IsView() || seen[view.OID] {
			return false
		}
		if seen == nil {
			seen = make(map[object.OID]bool)
		}
		seen[view.OID] = true
		for _, n := range view.View.Names[1:] {
			if n.Table == t.OID || reads(b.config.Catalog.TableByOID(n.Table)) {
				return true
			}
		}
		return false
	}
	return slices.ContainsFunc(b.names.Tables, func(v *catalog.Table) bool { return IsBarrier(v) && reads(v) })
}

// IsBarrier reports whether t is a view with the option security_barrier.
func IsBarrier(t *catalog.Table) bool { return t.IsView() && t.View.Barrier }

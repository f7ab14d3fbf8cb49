package reads

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/conflicts"
	"github.com/ssmr/ssmr/partitions/state/indexes"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// applyIndexLookup restricts the read to the objects that its index lookup finds.
func (q *Query) applyIndexLookup() error {
	l, env := q.read.Lookup, &q.evaluator.Env
	first := q.results.TopNLimit()
	var needed datum.ColumnSet
	if q.visibleState.HasNoLayers() && !q.read.View.Track && len(q.overlay) == 0 && len(q.prog.Joins) == 0 {
		needed = q.prog.Needed
	}
	if l.Order == 0 || first == 0 || len(l.Spans) != 1 || q.read.View.Track && !q.visibleState.HasNoLayers() || q.prog.VolatileFilter {
		return indexes.RestrictScan(env, &q.visibleState.LayeredView, q.t, l, q.prog, needed, q.m.Config.WorkMemBytes)
	}
	f, err := indexes.NewScanner(env, &q.visibleState.LayeredView, q.t, l, needed, q.m.Config.WorkMemBytes)
	if f == nil || err != nil {
		return err
	}
	// Among equal rows, the sort keeps the lowest primary keys, which a forward scan finds first. A tracked read
	// needs all ties, because validation covers them.
	skipTies := !q.read.View.Track && !l.Reverse && f.SortsBy(q.prog.SortColumns)
	looked, whole, err := f.CollectTopN(first, skipTies, func(id object.ID, r objects.Record) (bool, error) {
		if !slices.ContainsFunc(q.spans, func(s command.Span) bool { return s.Start <= id && id < s.End }) {
			return false, nil
		}
		if overridden, err := q.visibleState.IsOverridden(id); overridden || err != nil {
			return false, err // the index entry is outdated, and the scan visits the layer's object anyway
		}
		accepted, err := q.accepts(r)
		if !conflicts.InReadSet(accepted, err) {
			return false, err
		}
		if q.overlay.find(id) != nil { // the overlay replaces this object
			return false, nil
		}
		q.matches.add([]byte(id))
		return true, nil
	})
	if err != nil || !whole {
		return err
	}
	q.looked = looked
	return q.visibleState.RestrictTo(env, f.Matches)
}

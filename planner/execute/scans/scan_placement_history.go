package scans

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/move"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

// placementHistoryRows returns the placement history of objects.
type placementHistoryRows struct {
	sc     *Scanner
	table  *catalog.Table
	ids    []object.ID
	places []catalog.PlacementEvent
}

// openHistory opens the row stream for SHOW PLACEMENT HISTORY.
func (sc *Scanner) openHistory(h *plan.PlacementHistory) (operator.Rows, error) {
	objects, err := h.Access.Resolve(&sc.Env)
	if err != nil {
		return nil, err
	}
	ids := objects.IDs
	if len(objects.Spans) > 0 { // the start of the range identifies the placement group
		ids = []object.ID{objects.Spans[0].Start}
	}
	if h.Index != nil {
		key := &ParentKeyResolver{Table: h.Table, Index: h.Index, LookupTable: h.Table.EntryTable(h.Table.BareIndex(h.Index))}
		if ids, err = sc.rowsOfEntries(sc.Run.Context(), key, ids); err != nil {
			return nil, err
		}
	}
	return &placementHistoryRows{sc: sc, table: h.Table, ids: ids}, nil
}

func (r *placementHistoryRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	for len(r.places) == 0 {
		if len(r.ids) == 0 {
			return nil, false, nil
		}
		if err := r.ask(ctx, r.ids[0]); err != nil {
			return nil, false, err
		}
		r.ids = r.ids[1:]
	}
	p := &r.places[0]
	r.places = r.places[1:]
	return status.PlacementHistoryRow(p), true, nil
}

// ask fetches an object's history from the directory. An object of a static table that has no directory entry is in
// its home partition.
func (r *placementHistoryRows) ask(ctx context.Context, id object.ID) error {
	svc := r.sc.svc
	places, err := svc.deps.Directory.History(ctx, id)
	if err != nil {
		return svc.router.OracleError(ctx, err)
	}
	if len(places) == 0 && r.table.Placement.Static {
		home := svc.deps.Catalog.Catalog().Home(r.table, id).Partition
		if home == 0 {
			return routing.ErrNotFormed()
		}
		places = []catalog.PlacementEvent{{To: home, PlacementOrigin: catalog.PlacementOrigin{Policy: r.table.Placement.Policy, Reason: move.HomeReason(r.table)}}}
	}
	if !r.sc.Actor().MayReadPlacement(r.table) { // the reason may quote a row of another table in the placement group
		places = slices.Clone(places)
		for i := range places {
			places[i].Reason = ""
		}
	}
	r.places = places
	return nil
}

func (r *placementHistoryRows) Close() { r.ids, r.places = nil, nil }

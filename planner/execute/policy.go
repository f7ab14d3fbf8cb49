package execute

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/operator"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/status"
)

// changePolicy makes, changes or drops a policy. Its program has to run on this node, and
// to accept the tables that are placed by it, before the oracle hears of it.
func (e *Execution) changePolicy(ctx context.Context, c *plan.ChangePolicy) error {
	if c.Missing {
		e.settings.notice(plan.MissingPolicyNotice(c.Change.Policy.Name))
		return nil
	}
	if !c.Change.Drop {
		if err := e.x.deps.Policies.Check(ctx, c.Change.Policy); err != nil {
			return interrupted(ctx, err)
		}
	}
	return schemaError(ctx, e.x.deps.Schema.ChangePolicy(ctx, c.Change))
}

func (e *Execution) changePartition(ctx context.Context, c *plan.ChangePartition) error {
	return schemaError(ctx, e.x.deps.Schema.ChangePartition(ctx, c.Change))
}

// HomeReason is the reason of an object of a static table that was never moved.
const HomeReason = "the home of its key"

// historyRows is the stream of the places of objects.
type historyRows struct {
	e      *Execution
	table  *catalog.Table
	ids    []object.ID
	places []catalog.Placed
}

// openHistory makes the stream of SHOW PLACEMENT HISTORY.
func (e *Execution) openHistory(h *plan.PlacementHistory) (operator.Rows, error) {
	objects, err := h.Access.Resolve(&e.env)
	if err != nil {
		return nil, err
	}
	ids := objects.IDs
	if len(objects.Spans) > 0 { // what they begin with tells the group
		ids = []object.ID{objects.Spans[0].Start}
	}
	return &historyRows{e: e, table: h.Table, ids: ids}, nil
}

func (r *historyRows) Next(ctx context.Context) ([]datum.Datum, bool, error) {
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
	return status.PlacedRow(p), true, nil
}

// ask asks the directory about an object. One of a static table that it has no entry of
// is where its key says.
func (r *historyRows) ask(ctx context.Context, id object.ID) error {
	x := r.e.x
	places, err := x.deps.Directory.History(ctx, id)
	if err != nil {
		return x.unasked(ctx, err)
	}
	if len(places) == 0 && r.table.Placement.Static {
		home := x.deps.Catalog.Catalog().Home(r.table, id).Partition
		if home == 0 {
			return errNotFormed()
		}
		places = []catalog.Placed{{To: home, Origin: catalog.Origin{Policy: r.table.Placement.Policy, Reason: HomeReason}}}
	}
	if !r.e.actor().MayReadPlacement(r.table) { // the reason may quote a row of another table in the placement group
		places = slices.Clone(places)
		for i := range places {
			places[i].Reason = ""
		}
	}
	r.places = places
	return nil
}

func (r *historyRows) Close() { r.ids, r.places = nil, nil }

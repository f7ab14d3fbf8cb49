package status

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Rebalancing is a row of ssmr.rebalancing. It describes the latest round for the placement groups of one name.
type Rebalancing struct {
	Node    object.NodeID  `json:"node"`
	Group   object.TableID `json:"group"` // catalog.PlacementGroup.ID
	Policy  string         `json:"policy"`
	Started time.Time      `json:"started"`
	// Groups and Samples count what the policy was given.
	Groups  int `json:"groups"`
	Samples int `json:"samples"`
	// Requested counts the policy's allowed moves, and Moved those that have been executed so far.
	Requested int `json:"requested"`
	Moved     int `json:"moved"`
	// Status is the policy's explanation, or the reason why the round failed. It may quote keys.
	Status string `json:"status"`
}

func rebalancingRows(ctx context.Context, in Source, snap *catalog.Snapshot, actor *catalog.Actor) ([][]datum.Datum, error) {
	list, err := in.Rebalancing(ctx)
	if err != nil {
		return nil, err
	}
	var out [][]datum.Datum
	for _, r := range list {
		g := snap.Groups.Get(r.Group)
		if !isVisible(snap, g) {
			continue
		}
		if !actor.MayReadPlacement(g) {
			r.Status = ""
		}
		out = append(out, []datum.Datum{
			text(snap.SchemaName(g.Schema)), text(g.ForPolicy().Placement.Group.Name), text(r.Policy), text(r.Node), datum.TimestampTZOf(r.Started),
			integer(r.Groups), integer(r.Samples), integer(r.Requested), integer(r.Moved), textOrNull(r.Status),
		})
	}
	return out, nil
}

package status

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/object"
)

func placementGroupRows(ctx context.Context, in Source, snap *catalog.Snapshot, actor *catalog.Actor) ([][]datum.Datum, error) {
	list, err := in.Groups(ctx)
	if err != nil {
		return nil, err
	}
	out := make([][]datum.Datum, 0, len(list))
	for i := range list {
		s := &list[i]
		g := snap.Groups[s.ID.Table()]
		if !isVisible(snap, g) {
			continue
		}
		row := []datum.Datum{
			text(g.Placement.Group.Name), text(strings.Join(PlacementGroupKey(g, s.ID), ", ")), integer(s.Placed.To), datum.TimestampTZOf(s.Placed.At),
			datum.Null, datum.Null, datum.NewFloat(s.CommandsPerSecond), datum.NewBool(s.Placed.Pinned), textOrNull(s.Placed.Reason),
			text(snap.SchemaName(g.Schema)),
		}
		if !actor.MayReadPlacement(g) {
			row[1], row[8] = datum.Null, datum.Null // hide the key and the reason
		}
		if s.Size != nil {
			row[4], row[5] = datum.NewInt(s.Size.Objects), datum.NewInt(s.Size.Bytes)
		}
		out = append(out, row)
	}
	return out, nil
}

// PlacementGroupKey returns the key columns of a placement group as text. t is one of the tables that use the
// placement group.
func PlacementGroupKey(t *catalog.Table, id object.ID) []string {
	types := t.KeyTypes()[:t.Placement.Group.Columns]
	key, err := datum.DecodeKey([]byte(id.Key()), types)
	if err != nil {
		return nil
	}
	texts := make([]string, len(key))
	for i, v := range key {
		texts[i] = datum.TextOf(v, types[i], nil)
	}
	return texts
}

// PlacementHistoryRow returns a row of SHOW PLACEMENT HISTORY.
func PlacementHistoryRow(p *catalog.PlacementEvent) []datum.Datum {
	row := []datum.Datum{
		datum.TimestampTZOf(p.At), datum.Null, integer(p.To), textOrNull(p.User), textOrNull(p.Policy), textOrNull(p.Version),
		textOrNull(p.Reason), datum.NewBool(p.Pinned),
	}
	if p.From != 0 {
		row[1] = integer(p.From)
	}
	return row
}

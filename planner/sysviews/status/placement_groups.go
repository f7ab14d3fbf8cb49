package status

import (
	"context"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// groupRowBytes estimates the memory that a row of ssmr.groups needs while the view is computed, apart from its key.
const groupRowBytes = 1 << 10

func placementGroupRows(ctx context.Context, in Source, snap *catalog.Snapshot, viewer Viewer) ([][]datum.Datum, error) {
	visible, readable := make(map[object.TableID]*catalog.Table), make(map[object.TableID]bool)
	limits := make(map[object.TableID]*catalog.LimitSet)
	for id, g := range snap.Groups.All() {
		if isVisible(snap, g) {
			visible[id], readable[id] = g, viewer.Actor.MayReadPlacement(g)
			limits[id] = new(snap.LimitsOf(id))
		}
	}
	list, err := in.Groups(ctx, snap, visible, func(id object.ID) error {
		if viewer.Reserve == nil {
			return nil
		}
		return viewer.Reserve(groupRowBytes + 3*int64(len(id)))
	})
	if err != nil {
		return nil, err
	}
	out := make([][]datum.Datum, len(list))
	for i := range list {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		s := &list[i]
		g := describeGroup(snap, visible[s.ID.Table()], s.ID, readable[s.ID.Table()])
		limit := limits[s.ID.Table()].Of(s.ID)
		row := []datum.Datum{
			text(g.Name), datum.Null, integer(s.Placed.To), datum.TimestampTZOf(s.Placed.At),
			datum.Null, datum.Null, datum.NewFloat(s.CommandsPerSecond), datum.NewBool(s.Placed.Pinned), datum.Null,
			text(g.Schema), datum.Null, datum.Null, datum.Null, datum.Null, limitOrNull(limit.Size), limitOrNull(limit.Rate),
		}
		if g.Readable {
			row[1], row[8] = text(g.Key), textOrNull(s.Placed.Reason)
		}
		if s.Size != nil {
			row[4], row[5] = datum.NewInt(s.Size.Objects), datum.NewInt(s.Size.Bytes)
		}
		if w := s.Work; w != nil {
			row[10], row[11], row[12] = datum.NewInt(w.RowsRead), datum.NewInt(w.RowsWritten), datum.NewFloat(w.Time.Seconds()*1000)
			row[13] = datum.NewFloat(w.Delay.Seconds() * 1000)
		}
		out[i] = row
	}
	return out, nil
}

func limitOrNull(limit int64) datum.Datum {
	if limit == 0 {
		return datum.Null
	}
	return datum.NewInt(limit)
}

// PlacementGroupDescription identifies a placement group to one role.
type PlacementGroupDescription struct {
	Schema, Name string
	// Readable is true if the role may see the key, and the reason for the placement. Otherwise Key is empty.
	Readable bool
	Key      string
}

// DescribePlacementGroup returns what actor may know about a placement group. It reports false if the placement
// group's tables do not exist in snap's database.
func DescribePlacementGroup(snap *catalog.Snapshot, actor *catalog.Actor, id object.ID) (d PlacementGroupDescription, ok bool) {
	g := snap.Groups.Get(id.Table())
	if !isVisible(snap, g) {
		return d, false
	}
	return describeGroup(snap, g, id, actor.MayReadPlacement(g)), true
}

func describeGroup(snap *catalog.Snapshot, g *catalog.Table, id object.ID, readable bool) PlacementGroupDescription {
	d := PlacementGroupDescription{Schema: snap.SchemaName(g.Schema), Name: g.ForPolicy().Placement.Group.Name, Readable: readable}
	if readable {
		d.Key = strings.Join(PlacementGroupKey(snap, g, id), ", ")
	}
	return d
}

// PlacementGroupKey returns the key columns of a placement group as text. t is one of the tables that use the
// placement group.
func PlacementGroupKey(snap *catalog.Snapshot, t *catalog.Table, id object.ID) []string {
	if t.InSchemaGroup() {
		return []string{snap.SchemaGroupKey(t)}
	}
	types := t.KeyTypes()[:t.Placement.Group.Columns]
	key, err := datum.DecodeKey([]byte(id.Key()), types)
	if err != nil {
		return nil
	}
	texts := make([]string, len(key))
	for i, v := range key {
		texts[i] = datum.TextOf(v, types[i], &datum.Format{Labels: snap})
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

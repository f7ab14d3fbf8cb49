package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// The rows of a placement group (catalog.PlacementGroup) have no ownership markers of their own. A single marker,
// stored under the placement group's id, determines the ownership of all its rows. In the owning partition that
// marker is stored.Vacant, which means that the partition owns the id but stores no object under it. With static
// placement, the home partition needs no marker, just as it needs none for single objects.

// maxPlacementGroupObjects (see Limits.PlacementGroupObjects) and maxPlacementGroupBytes limit the placement group
// rows that leave in one move step. Changing them would change the result of replaying existing logs.
const (
	maxPlacementGroupObjects = 1024
	maxPlacementGroupBytes   = 1 << 20
)

// moveStepBudget returns the budget for the placement group rows that one move step may transfer. The argument is
// the limit in command.Depart.Rows; 0 selects the maximum.
func (x *applyContext) moveStepBudget(rows uint32) writeBudget {
	bytes := maxPlacementGroupBytes
	if rows > 0 {
		bytes = int(min(rows, maxPlacementGroupObjects)) << 10
	}
	return writeBudget{x.m.limits.stepRows(rows) * objectCost, bytes}
}

// stepRows returns how many placement group rows one move step may take.
func (l *Limits) stepRows(rows uint32) int {
	if rows > 0 {
		return min(l.PlacementGroupObjects, int(min(rows, maxPlacementGroupObjects)))
	}
	return l.PlacementGroupObjects
}

// claimPlacementGroup records that this partition owns the placement group of a newly created object, at the
// object's location version.
func (x *applyContext) claimPlacementGroup(id object.ID, version object.LocationVersion) error {
	t := x.m.live.Tables.Get(id.Table())
	if version == 0 || t == nil || !t.Desc.Grouped() {
		return nil
	}
	group := t.Desc.DirectoryID(id)
	m, marked, err := x.Marker(group)
	if err != nil || marked && m.Kind == stored.Vacant {
		return err
	}
	return x.Mark(group, stored.Marker{Kind: stored.Vacant, Version: version})
}

// claimPlacementGroups calls claimPlacementGroup for every object that a Write has created.
func (x *applyContext) claimPlacementGroups(o *writes.Executor) error {
	for i, c := range o.Targets {
		if c.Present && c.Command == x.command {
			if err := x.claimPlacementGroup(c.ID, o.Versions[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// departPlacementGroup moves a placement group out of the partition, or releases an empty one. A placement group
// that is too large for one step is copied instead.
func (x *applyContext) departPlacementGroup(b *command.Depart, id object.ID, left *writeBudget, answer *command.DepartResult) (command.DepartedObject, error) {
	stays, deferred := command.DepartedObject{}, command.DepartedObject{Deferred: true}
	c := x.m.copies[id]
	m, marked, err := x.Marker(id)
	switch {
	case err != nil, x.m.live.PlacementTable(id) == nil, b.To == x.m.partition, marked && m.Version >= b.Move, c != nil && (c.Hidden || b.To == 0):
		return stays, err
	case b.To == 0:
		return x.releasePlacementGroup(b, id)
	case !left.hasCapacity(), b.CopyOnly && c == nil:
		return deferred, nil
	}
	// The scans below read the storage batch. Without the flush, they would miss the earlier writes of this log entry, and those
	// would stay behind.
	x.flush()
	if c != nil {
		return x.copyStep(b, c, left, answer)
	}
	first := *left == x.moveStepBudget(b.Rows)
	rows, upto, err := x.readPlacementGroupRows(id, "", left)
	switch {
	case err != nil, len(rows) == 0:
		return stays, err
	case upto != stored.LastID && !first: // the placement group may fit into the next step
		return deferred, nil
	}
	answer.Members = appendMembers(answer.Members, rows)
	if upto != stored.LastID {
		// Tracking begins in the log entry that reads the first rows, so every later write to them is marked. This partition
		// keeps serving the placement group, however long the oracle takes to continue.
		x.saveCopy(&stored.PlacementGroupCopy{Group: id, Move: b.Move, Upto: upto})
		return command.DepartedObject{Copy: command.Copying}, nil
	}
	var spans []command.Span // for each table, from its first row to its last
	for _, row := range rows {
		_, row.Cached = x.m.Cache.GetUncommitted(row.ID)
		x.objects[row.ID] = row
		x.removeMovedObject(row)
		if len(spans) == 0 || spans[len(spans)-1].Start.Table() != row.ID.Table() {
			spans = append(spans, command.Span{Start: row.ID})
		}
		spans[len(spans)-1].End = row.ID + "\x00"
	}
	return command.DepartedObject{Gone: true}, x.markPlacementGroupDeparted(b, id, spans)
}

// releasePlacementGroup gives up ownership of a placement group if it has no rows.
func (x *applyContext) releasePlacementGroup(b *command.Depart, id object.ID) (command.DepartedObject, error) {
	// A row that an earlier command of this log entry has created must prevent the release.
	x.flush()
	if _, upto, err := x.readPlacementGroupRows(id, "", &writeBudget{}); err != nil || upto != stored.LastID {
		return command.DepartedObject{}, err
	}
	if x.m.live.IsHome(x.m.live.PlacementTable(id), id) {
		return command.DepartedObject{Gone: true}, x.Unmark(id)
	}
	return command.DepartedObject{Gone: true}, x.setExpiringMarker(id, stored.Marker{Kind: stored.Released, Version: b.Move})
}

// readPlacementGroupRows reads the rows of a placement group starting at from, as far as the budget allows. upto is
// the id of the first row not read, or stored.LastID if all were read. The write buffer must have been flushed.
func (x *applyContext) readPlacementGroupRows(group, from object.ID, budget *writeBudget) (rows []*writes.BufferedObject, upto object.ID, err error) {
	upto = stored.LastID
	for _, s := range x.m.live.PlacementGroupSpans(group) {
		if s.Start = max(s.Start, from); s.Start >= s.End {
			continue
		}
		err = x.Scan(s, func(c *writes.BufferedObject, size int) (bool, error) {
			if !budget.hasCapacity() {
				upto = c.ID
				return false, nil
			}
			budget.charge(x.m.live.Tables.Get(c.ID.Table()), size, 0)
			c.Record.Row = slices.Clone(c.Record.Row)
			rows = append(rows, c)
			return true, nil
		})
		if err != nil || upto != stored.LastID {
			break
		}
	}
	return rows, upto, err
}

func appendMembers(members []command.ArrivingObject, rows []*writes.BufferedObject) []command.ArrivingObject {
	for _, c := range rows {
		members = append(members, command.ArrivingObject{ID: c.ID, Row: c.Record.Row, Revision: c.Record.Revision})
	}
	return members
}

// markPlacementGroupDeparted records that a placement group has left. It also puts a marker at the start of each
// span, so that range validation notices that the rows have left.
func (x *applyContext) markPlacementGroupDeparted(b *command.Depart, group object.ID, spans []command.Span) error {
	m := stored.Marker{Kind: stored.Departed, Version: b.Move, To: b.To, DepartedAt: x.index}
	for _, s := range spans {
		rows := m
		rows.Upto = s.End
		if err := x.setExpiringMarker(s.Start, rows); err != nil {
			return err
		}
	}
	if x.m.live.IsHome(x.m.live.PlacementTable(group), group) {
		m.Kind = stored.Forwarding
		return x.Mark(group, m)
	}
	return x.setExpiringMarker(group, m)
}

// writeOutgoingMarkers stores the rows of departed placement groups until the move is cleaned up. For rows that
// were only copied, it stores just the ids.
func (x *applyContext) writeOutgoingMarkers(move object.LocationVersion, members []command.ArrivingObject) {
	for i := range members {
		a := &members[i]
		d := command.DepartedObject{Gone: true, Row: a.Row, Revision: a.Revision}
		if x.m.copyOfRow(a.ID) != nil {
			d = command.DepartedObject{Copy: command.Copying}
		}
		x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixOutgoing, move, a.ID)
		x.value = stored.AppendDeparture(x.value[:0], &d)
		x.batch.Set(x.key, x.value)
	}
}

// departedMembers reads the placement group rows that an earlier execution of the Depart removed or copied.
func (x *applyContext) departedMembers(b *command.Depart) (members []command.ArrivingObject, err error) {
	if len(b.Spans) == 0 {
		return nil, nil
	}
	x.flush()
	lower, upper := stored.MoveRange(stored.PrefixOutgoing, b.Move)
	err = stored.ScanRange(x.batch, lower, upper, func(key, value []byte) error {
		d, err := stored.DecodeDeparture(value)
		a, found := command.ArrivingObject{ID: object.ID(key[9:]), Row: slices.Clone(d.Row), Revision: d.Revision}, d.Row != nil
		if d.Copy != command.NotCopied {
			a, found, err = x.rereadCopiedRow(b.Move, a.ID)
		}
		if found {
			members = append(members, a)
		}
		return err
	})
	return members, err
}

// receivePlacementGroup handles the arrival of a placement group's id. If the placement group is still being copied
// here, it makes sure that a hidden copy exists. Otherwise it sets a vacant marker to record that this partition now
// owns the placement group. The home partition owns the placement group without a marker, so there it removes the
// marker instead.
func (x *applyContext) receivePlacementGroup(move object.LocationVersion, a *command.ArrivingObject) error {
	// The id precedes its rows in the command, so the copy is hidden before its first row is stored. The source still accepts
	// writes, and no reader may see the rows in both partitions.
	if x.m.copies[a.ID] != nil {
		x.flush() // the write buffer has hidden rows as absent
	} else if a.Row != nil {
		x.saveCopy(&stored.PlacementGroupCopy{Group: a.ID, Move: move, Hidden: true})
	}
	switch {
	case a.Row != nil:
		return nil
	case x.m.live.IsHome(x.m.live.PlacementTable(a.ID), a.ID):
		return x.Unmark(a.ID)
	}
	return x.Mark(a.ID, stored.Marker{Kind: stored.Vacant, Version: move})
}

// receivePlacementGroupRow stores an arriving row of a placement group. A row of a hidden copy may replace an
// earlier version. Any other row is known to be new here, because its placement group was in another partition.
func (x *applyContext) receivePlacementGroupRow(move object.LocationVersion, a *command.ArrivingObject) error {
	if c := x.m.copyOfRow(a.ID); c != nil && c.Hidden {
		return x.receiveCopiedRow(move, c, a)
	}
	if a.Row != nil {
		x.assumeAbsent(a.ID)
		x.Put(x.objects[a.ID], objects.Record{Version: move, Revision: a.Revision, Row: a.Row})
	}
	return nil
}

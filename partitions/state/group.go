package state

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// Rows of a group (catalog.Group) stand where their group stands: what is remembered of the
// group's id decides, and nothing of their own. A partition that has a group remembers its id as
// vacant, as one that it owns and that has no object. At the home of a group with static placement
// it remembers nothing, as of objects there.

// maxGroupObjects (Limits.GroupObjects) and maxGroupBytes bound the rows of groups that leave in one step. They are part of the
// meaning of logs.
const (
	maxGroupObjects = 1024
	maxGroupBytes   = 1 << 20
)

// groupRoom is what one step takes of groups; rows is as in command.Depart.
func (x *entry) groupRoom(rows uint32) room {
	bytes := maxGroupBytes
	if rows > 0 {
		bytes = int(min(rows, maxGroupObjects)) << 10
	}
	return room{x.m.limits.stepRows(rows) * objectCost, bytes}
}

// stepRows is how many rows of groups one step may take.
func (l *Limits) stepRows(rows uint32) int {
	if rows > 0 {
		return min(l.GroupObjects, int(min(rows, maxGroupObjects)))
	}
	return l.GroupObjects
}

// found notes that the group of a new object is here, with the location version that the object
// has got.
func (x *entry) found(id object.ID, version object.LocationVersion) error {
	t := x.m.live.Tables[id.Table()]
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

// foundAll is found for what a Create has made.
func (x *entry) foundAll(o *writes.Writing) error {
	for i, c := range o.Targets {
		if c.Present && c.Command == x.command {
			if err := x.found(c.ID, o.Versions[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// departGroup takes a group out, or gives up one that has no rows. One that is too large for a step is copied.
func (x *entry) departGroup(b *command.Depart, id object.ID, left *room, answer *command.Departed) (command.Departure, error) {
	stays, deferred := command.Departure{}, command.Departure{Deferred: true}
	c := x.m.copies[id]
	m, marked, err := x.Marker(id)
	switch {
	case err != nil, x.m.live.Placing(id) == nil, b.To == x.m.partition, marked && m.Version >= b.Move, c != nil && (c.Hidden || b.To == 0):
		return stays, err
	case b.To == 0:
		return x.releaseGroup(b, id)
	case !left.left(), b.CopyOnly && c == nil:
		return deferred, nil
	}
	x.flush()
	if c != nil {
		return x.copyMore(b, c, left, answer)
	}
	first := *left == x.groupRoom(b.Rows)
	rows, upto, err := x.groupRows(id, "", left)
	switch {
	case err != nil, len(rows) == 0:
		return stays, err
	case upto != stored.LastID && !first: // it may fit into the next step
		return deferred, nil
	}
	answer.Members = appendMembers(answer.Members, rows)
	if upto != stored.LastID {
		x.keepCopy(&stored.Copy{Group: id, Move: b.Move, Upto: upto})
		return command.Departure{Copy: command.Copying}, nil
	}
	var spans []command.Span // from the first row of each table to its last
	for _, row := range rows {
		_, row.Kept = x.m.Cache.Newest(row.ID)
		x.objects[row.ID] = row
		x.takeOut(row)
		if len(spans) == 0 || spans[len(spans)-1].Start.Table() != row.ID.Table() {
			spans = append(spans, command.Span{Start: row.ID})
		}
		spans[len(spans)-1].End = row.ID + "\x00"
	}
	return command.Departure{Gone: true}, x.leave(b, id, spans)
}

// releaseGroup gives up a group, if it has no rows.
func (x *entry) releaseGroup(b *command.Depart, id object.ID) (command.Departure, error) {
	x.flush()
	if _, upto, err := x.groupRows(id, "", &room{}); err != nil || upto != stored.LastID {
		return command.Departure{}, err
	}
	if x.m.live.Home(x.m.live.Placing(id), id) {
		return command.Departure{Gone: true}, x.Unmark(id)
	}
	return command.Departure{Gone: true}, x.expire(id, stored.Marker{Kind: stored.Released, Version: b.Move})
}

// groupRows reads the rows of a group from an id on, as far as there is room. upto is the id of the next one, or stored.LastID.
// Cells have to be flushed before.
func (x *entry) groupRows(group, from object.ID, room *room) (rows []*writes.Cell, upto object.ID, err error) {
	upto = stored.LastID
	for _, s := range x.m.live.GroupSpans(group) {
		if s.Start = max(s.Start, from); s.Start >= s.End {
			continue
		}
		err = x.Scan(s, func(c *writes.Cell, size int) (bool, error) {
			if !room.left() {
				upto = c.ID
				return false, nil
			}
			room.take(x.m.live.Tables[c.ID.Table()], size, 0)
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

func appendMembers(members []command.Arrival, rows []*writes.Cell) []command.Arrival {
	for _, c := range rows {
		members = append(members, command.Arrival{ID: c.ID, Row: c.Record.Row, Revision: c.Record.Revision})
	}
	return members
}

// leave notes that a group has left. A marker at the start of each span tells of its rows to who compares ranges.
func (x *entry) leave(b *command.Depart, group object.ID, spans []command.Span) error {
	m := stored.Marker{Kind: stored.Departed, Version: b.Move, To: b.To, Left: x.index}
	for _, s := range spans {
		rows := m
		rows.Upto = s.End
		if err := x.expire(s.Start, rows); err != nil {
			return err
		}
	}
	if x.m.live.Home(x.m.live.Placing(group), group) {
		m.Kind = stored.Forwarding
		return x.Mark(group, m)
	}
	return x.expire(group, m)
}

// keepOutgoing keeps rows of groups that have left until they are settled; of those that were copied, the ids.
func (x *entry) keepOutgoing(move object.LocationVersion, members []command.Arrival) {
	for i := range members {
		a := &members[i]
		d := command.Departure{Gone: true, Row: a.Row, Revision: a.Revision}
		if x.m.copyOfRow(a.ID) != nil {
			d = command.Departure{Copy: command.Copying}
		}
		x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixOutgoing, move, a.ID)
		x.value = stored.AppendDeparture(x.value[:0], &d)
		x.batch.Set(x.key, x.value)
	}
}

// departedMembers reads the rows of the groups that a Depart has taken out, or copied.
func (x *entry) departedMembers(b *command.Depart) (members []command.Arrival, err error) {
	if len(b.Spans) == 0 {
		return nil, nil
	}
	x.flush()
	lower, upper := stored.MoveRange(stored.PrefixOutgoing, b.Move)
	err = stored.ScanRange(x.batch, lower, upper, func(key, value []byte) error {
		d, err := stored.DecodeDeparture(value)
		a, found := command.Arrival{ID: object.ID(key[9:]), Row: slices.Clone(d.Row), Revision: d.Revision}, d.Row != nil
		if d.Copy != command.NotCopied {
			a, found, err = x.copyAgain(b.Move, a.ID)
		}
		if found {
			members = append(members, a)
		}
		return err
	})
	return members, err
}

// arriveGroup notes that a group lives here from now on, or at its home again; or that it is being copied here.
func (x *entry) arriveGroup(move object.LocationVersion, a *command.Arrival) error {
	if x.m.copies[a.ID] != nil {
		x.flush() // cells say that hidden rows are not there
	} else if a.Row != nil {
		x.keepCopy(&stored.Copy{Group: a.ID, Move: move, Hidden: true})
	}
	switch {
	case a.Row != nil:
		return nil
	case x.m.live.Home(x.m.live.Placing(a.ID), a.ID):
		return x.Unmark(a.ID)
	}
	return x.Mark(a.ID, stored.Marker{Kind: stored.Vacant, Version: move})
}

// arriveMember puts a row of a group in. But in a copy it cannot be here: its group was elsewhere.
func (x *entry) arriveMember(move object.LocationVersion, a *command.Arrival) error {
	if c := x.m.copyOfRow(a.ID); c != nil && c.Hidden {
		return x.arriveCopy(move, c, a)
	}
	if a.Row != nil {
		x.knownAbsent(a.ID)
		x.Put(x.objects[a.ID], objects.Record{Version: move, Revision: a.Revision, Row: a.Row})
	}
	return nil
}

package state

import (
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// A group that is too large for one step is copied while it lives on at its source, which notes what is written of the rows that it
// has copied, and copies that again. The destination keeps the rows in their places, hidden. When little is left, one step switches: the
// rows are hidden at the source, and shown at the destination. What is hidden in the end is discarded (DESIGN.md, "Large groups").

// copyOfRow returns what is remembered of the copy of a row's group; nil where there is none.
func (m *Machine) copyOfRow(id object.ID) *stored.Copy {
	if len(m.copies) == 0 {
		return nil
	}
	if t := m.live.Tables[id.Table()]; t != nil && t.Desc.Grouped() {
		return m.copies[t.Desc.DirectoryID(id)]
	}
	return nil
}

// keepCopy stores what is remembered of a copy.
func (x *entry) keepCopy(c *stored.Copy) {
	x.m.copies[c.Group] = c
	x.batch.Set(stored.AppendObjectKey(nil, stored.PrefixCopies, c.Group), stored.AppendCopy(nil, c))
}

// dropCopy forgets a copy. Rows that are left of it are the partition's from then on.
func (x *entry) dropCopy(c *stored.Copy) {
	delete(x.m.copies, c.Group)
	x.batch.Delete(stored.AppendObjectKey(nil, stored.PrefixCopies, c.Group))
	x.hiddenChanged()
}

// hiddenChanged derives anew what is hidden. Cells say what was, so they go.
func (x *entry) hiddenChanged() {
	x.flush()
	x.m.HiddenChanges()
	var loaded objects.Hidden
	for _, t := range x.m.transactions.byID {
		loaded = t.AppendHidden(loaded)
	}
	x.m.hidden = x.m.copies.Hidden(loaded)
}

// touchTables has those who compare what they have read know that all rows of a copy have gone, or come.
func (x *entry) touchTables(c *stored.Copy) {
	for _, t := range c.Tables {
		x.touchTable(t)
	}
}

func (x *entry) touchTable(t object.TableID) {
	x.m.sizes.touch(t)
	x.m.Changes.ChangedTable(x.index, t)
}

// rewrittenKey is that of the note that a row has to be copied again.
func rewrittenKey(id object.ID) []byte {
	return stored.AppendObjectKey(nil, stored.PrefixRewritten, id)
}

// noteRewritten notes that a row was written, if it has to be copied again for that.
func (x *entry) noteRewritten(id object.ID) {
	if c := x.m.copyOfRow(id); c != nil && !c.Hidden && id < c.Upto {
		x.batch.Set(rewrittenKey(id), nil)
	}
}

// copyMore is a step of a group that is being copied. It switches where nothing is left, and the Depart allows it.
func (x *entry) copyMore(b *command.Depart, c *stored.Copy, room *room, answer *command.Departed) (d command.Departure, err error) {
	var rows []*writes.Cell
	if rows, c.Upto, err = x.groupRows(c.Group, c.Upto, room); err != nil {
		return d, err
	}
	c.Move, answer.Members = b.Move, appendMembers(answer.Members, rows)
	if d.Copy = command.Copying; c.Upto == stored.LastID {
		copied := len(answer.Members)
		if d.Copy, err = x.copyRewritten(c, room, answer); err != nil {
			return d, err
		}
		d.Copy = x.noteProgress(c, d.Copy, answer.Members[copied:])
	}
	if d.Copy != command.CaughtUp || b.CopyOnly {
		x.keepCopy(c)
		return d, nil
	}
	c.Hidden, c.Left, c.Tables = true, b.Move, x.m.live.Members[c.Group.Table()]
	x.keepCopy(c)
	x.hiddenChanged()
	x.touchTables(c)
	return command.Departure{Gone: true, Copy: command.Switched}, x.leave(b, c.Group, x.m.live.GroupSpans(c.Group))
}

// lateSteps is how many steps that catch up may make no progress before a copy lags. The oracle's pauses are short by then.
const lateSteps = 64

// noteProgress returns the state of a copy after a step, and tells of one that lags. Steps begin with the first row that was rewritten: they
// make progress while they end at a later one than any before.
func (x *entry) noteProgress(c *stored.Copy, state command.CopyState, copied []command.Arrival) command.CopyState {
	switch last := len(copied) - 1; {
	case state == command.CaughtUp:
		c.Reached = stored.LastID
	case last >= 0 && copied[last].ID > c.Reached:
		c.Reached, c.Late = copied[last].ID, 0
	default:
		if c.Late++; c.Late >= lateSteps && x.m.events.Lagging != nil {
			x.m.events.Lagging(x.m.live.GroupSpans(c.Group))
		}
		return command.Stalled
	}
	return state
}

// errNoRoom ends a scan.
var errNoRoom = errors.New("no room")

// copyRewritten copies the rows of a group that were written since they were copied, as far as there is room.
//
// Their notes are deleted as a range where no step has come so far, and else one by one: ranges that lie in each other cost every reader of
// the store the square of their number.
func (x *entry) copyRewritten(c *stored.Copy, room *room, answer *command.Departed) (command.CopyState, error) {
	for _, s := range x.m.live.GroupSpans(c.Group) {
		before := len(answer.Members)
		err := stored.ScanRange(x.batch, rewrittenKey(s.Start), rewrittenKey(s.End), func(key, _ []byte) error {
			if !room.left() {
				return errNoRoom
			}
			a, err := x.copyOf(object.ID(key[1:]))
			room.take(x.m.live.Tables[a.ID.Table()], len(a.Row), 0)
			room.cost -= 2 * coldCost // each is in a block of its own, here and at the destination
			answer.Members = append(answer.Members, a)
			return err
		})
		copied := answer.Members[before:]
		for ; len(copied) > 0 && copied[0].ID <= c.Reached; copied = copied[1:] {
			x.batch.Delete(rewrittenKey(copied[0].ID))
		}
		if len(copied) > 0 {
			x.batch.DeleteRange(rewrittenKey(copied[0].ID), rewrittenKey(copied[len(copied)-1].ID+"\x00"))
		}
		if err == errNoRoom {
			return command.CatchingUp, nil
		}
		if err != nil {
			return 0, err
		}
	}
	return command.CaughtUp, nil
}

// copyOf is a row as it is stored, hidden or not; without Row where there is none. Cells have to be flushed before.
func (x *entry) copyOf(id object.ID) (command.Arrival, error) {
	r, kept := x.m.Cache.Newest(id)
	var err error
	if !kept || r.More > 0 {
		r, _, err = x.read(id)
	}
	return command.Arrival{ID: id, Row: slices.Clone(r.Row), Revision: r.Revision}, err
}

// copyAgain is the row that a step has copied, for who repeats that. It is left out where it was written since: a later step has
// it then. So are all when there has been a later step, since this one has arrived.
func (x *entry) copyAgain(move object.LocationVersion, id object.ID) (a command.Arrival, found bool, err error) {
	if c := x.m.copyOfRow(id); c == nil || c.Move != move {
		return a, false, nil
	}
	_, rewritten, err := x.batch.Get(nil, rewrittenKey(id))
	if err != nil || rewritten {
		return a, false, err
	}
	a, err = x.copyOf(id)
	return a, true, err
}

// arriveCopy puts a row into a copy, or takes it out.
func (x *entry) arriveCopy(move object.LocationVersion, c *stored.Copy, a *command.Arrival) error {
	if at, found := slices.BinarySearch(c.Tables, a.ID.Table()); !found {
		c.Tables = slices.Insert(slices.Clone(c.Tables), at, a.ID.Table())
		x.hiddenChanged()
	}
	if a.ID >= c.Upto {
		x.knownAbsent(a.ID)
		c.Upto = a.ID + "\x00"
	}
	cell, err := x.stored(a.ID)
	switch {
	case err != nil:
	case a.Row == nil:
		x.Remove(cell)
	default:
		x.Put(cell, objects.Record{Version: move, Revision: a.Revision, Row: a.Row})
	}
	return err
}

// arrivedCopies ends an Arrive: copies go on, or their groups live here from now on.
func (x *entry) arrivedCopies(b *command.Arrive) {
	for i := range b.Objects {
		switch c := x.m.copies[b.Objects[i].ID]; {
		case c == nil || c.Move > b.Move:
		case b.Objects[i].Row != nil:
			c.Move = b.Move
			x.keepCopy(c)
			x.flush() // cells of hidden rows are not for other commands
		default:
			x.dropCopy(c)
			x.touchTables(c)
		}
	}
}

// discard ends copies, as far as there is room.
func (x *entry) discard(b *command.Discard) (*command.Result, error) {
	x.flush()
	defer x.flush()
	room := x.groupRoom(0)
	for _, group := range b.Groups {
		c := x.m.copies[group]
		if c == nil || c.Move > b.Move {
			continue
		}
		c.Move = b.Move
		if err := x.removeHidden(c, &room); err == errNoRoom {
			x.keepCopy(c)
			return &command.Result{Rest: []command.Span{{End: c.Upto}}}, nil
		} else if err != nil {
			return nil, err
		}
		if !c.Hidden {
			for _, s := range x.m.live.GroupSpans(group) {
				x.batch.DeleteRange(rewrittenKey(s.Start), rewrittenKey(s.End))
			}
		}
		x.dropCopy(c)
	}
	return &command.Result{}, nil
}

// removeHidden removes the hidden rows of a copy, from the last one on. It fails with errNoRoom where some are left.
func (x *entry) removeHidden(c *stored.Copy, room *room) error {
	for _, t := range slices.Backward(c.Tables) {
		s := command.GroupSpan(t, c.Group)
		if s.End = min(s.End, c.Upto); s.Start >= s.End {
			continue
		}
		if err := x.scanStored(x.batch.NewIterator, s, nil, true, func(cell *writes.Cell, size int) (bool, error) {
			if !room.left() {
				return false, errNoRoom
			}
			room.take(x.m.live.Tables[t], size, 0)
			c.Upto = cell.ID
			x.Remove(cell)
			return true, nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// dropCopies forgets what copies have of a table that was dropped, those of groups that no table has any more, and hidden ones
// that have no table left: their source may have forgotten them, so that no Discard comes.
func (x *entry) dropCopies(t object.TableID) {
	if len(x.m.copies) > 0 {
		x.batch.DeleteRange(stored.TableRange(stored.PrefixRewritten, t))
	}
	exists := func(t object.TableID) bool { return x.m.live.Tables[t] != nil }
	for group, c := range x.m.copies { // the order does not matter
		if x.m.live.Members[group.Table()] == nil || c.Hidden && !slices.ContainsFunc(c.Tables, exists) {
			x.dropCopy(c)
		}
	}
}

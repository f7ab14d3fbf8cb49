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

// A placement group that is too large to move in one step is copied while the source keeps serving it. The source
// records writes to rows that it has already copied, and copies those rows again. The destination stores the rows
// under their final keys but hides them. When little is left to copy, one step switches over: the rows become
// hidden at the source and visible at the destination. Rows that remain hidden are discarded afterwards (see
// DESIGN.md, "Large placement groups").

// copyOfRow returns the copy state of the row's placement group, or nil if the placement group is not being copied.
func (m *Machine) copyOfRow(id object.ID) *stored.Copy {
	if len(m.copies) == 0 {
		return nil
	}
	if t := m.live.Tables[id.Table()]; t != nil && t.Desc.Grouped() {
		return m.copies[t.Desc.DirectoryID(id)]
	}
	return nil
}

// saveCopy records the state of a placement group copy in memory and in the store.
func (x *entry) keepCopy(c *stored.Copy) {
	x.m.copies[c.Group] = c
	x.batch.Set(stored.AppendObjectKey(nil, stored.PrefixCopies, c.Group), stored.AppendCopy(nil, c))
}

// dropCopy deletes the state of a placement group copy. Any of its rows that are still stored become visible.
func (x *entry) dropCopy(c *stored.Copy) {
	delete(x.m.copies, c.Group)
	x.batch.Delete(stored.AppendObjectKey(nil, stored.PrefixCopies, c.Group))
	x.hiddenChanged()
}

// rebuildHiddenSpans recomputes the hidden key spans. It first flushes the write buffer, whose contents reflect the
// old visibility.
func (x *entry) hiddenChanged() {
	x.flush()
	x.m.HiddenChanges()
	var loaded objects.Hidden
	for _, t := range x.m.transactions.byID {
		loaded = t.AppendHidden(loaded)
	}
	x.m.hidden = x.m.copies.Hidden(loaded)
}

// touchTables marks the copy's tables as changed, so that read validation notices that the placement group's rows
// have left or arrived.
func (x *entry) touchTables(c *stored.Copy) {
	for _, t := range c.Tables {
		x.touchTable(t)
	}
}

func (x *entry) touchTable(t object.TableID) {
	x.m.sizes.touch(t)
	x.m.Changes.ChangedTable(x.index, t)
}

// rewrittenKey returns the key that marks a row as needing to be copied again.
func rewrittenKey(id object.ID) []byte {
	return stored.AppendObjectKey(nil, stored.PrefixRewritten, id)
}

// noteRewritten marks a written row for copying again, if its placement group is being copied and the row was
// already copied.
func (x *entry) noteRewritten(id object.ID) {
	if c := x.m.copyOfRow(id); c != nil && !c.Hidden && id < c.Upto {
		x.batch.Set(rewrittenKey(id), nil)
	}
}

// copyStep copies the next rows of a placement group. If no rows are left and the Depart allows it, the step also
// switches the placement group over to the destination.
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

// maxStalledSteps is the number of catch-up steps without progress after which a copy counts as lagging. By then
// the oracle has already shortened its pauses between steps.
const lateSteps = 64

// noteProgress returns the state of a copy after a catch-up step, and fires Events.Lagging if the copy lags. Every
// step starts at the first rewritten row, so a step makes progress only if it ends at a later row than all previous
// steps.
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

// errBudgetExhausted stops a scan when the write budget is used up.
var errNoRoom = errors.New("write budget exhausted")

// copyRewritten copies the rows of a placement group that were written after they were copied, as far as the budget
// allows.
//
// The rewritten marks are removed with a range deletion only in key ranges that no earlier step has reached, and
// individually elsewhere. Nested range tombstones would cost every reader of the store time quadratic in their
// number.
func (x *entry) copyRewritten(c *stored.Copy, room *room, answer *command.Departed) (command.CopyState, error) {
	for _, s := range x.m.live.GroupSpans(c.Group) {
		before := len(answer.Members)
		err := stored.ScanRange(x.batch, rewrittenKey(s.Start), rewrittenKey(s.End), func(key, _ []byte) error {
			if !room.left() {
				return errNoRoom
			}
			a, err := x.copyOf(object.ID(key[1:]))
			room.take(x.m.live.Tables[a.ID.Table()], len(a.Row), 0)
			room.cost -= 2 * coldCost // each row is in a different block, here and at the destination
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

// readRowForCopy returns a row as it is stored, even if it is hidden. Row is nil if the row does not exist. The
// write buffer must have been flushed.
func (x *entry) copyOf(id object.ID) (command.Arrival, error) {
	r, kept := x.m.Cache.Newest(id)
	var err error
	if !kept || r.More > 0 {
		r, _, err = x.read(id)
	}
	return command.Arrival{ID: id, Row: slices.Clone(r.Row), Revision: r.Revision}, err
}

// rereadCopiedRow reads a copied row again when a copy step is retried. It omits the row if it was written since,
// because a later step will copy it. It omits every row if a later step has run, because that proves that this step
// arrived.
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

// receiveCopiedRow writes a row into the hidden copy of a placement group, or deletes it if the source has deleted
// it.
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

// updateCopiesAfterArrival is the last step of an Arrive. For each placement group, it either records the progress
// of the copy or, on switchover, makes the rows visible.
func (x *entry) arrivedCopies(b *command.Arrive) {
	for i := range b.Objects {
		switch c := x.m.copies[b.Objects[i].ID]; {
		case c == nil || c.Move > b.Move:
		case b.Objects[i].Row != nil:
			c.Move = b.Move
			x.keepCopy(c)
			x.flush() // other commands must not see buffered hidden rows
		default:
			x.dropCopy(c)
			x.touchTables(c)
		}
	}
}

// discard ends placement group copies and deletes their hidden rows, as far as the budget allows.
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

// removeHidden deletes the hidden rows of a copy in descending order. It returns errBudgetExhausted if some rows
// remain.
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

// dropCopies cleans up copy state after table t was dropped. It deletes the table's rewritten marks, the copies of
// placement groups that no table uses any more, and hidden copies that have no table left. The source may have
// forgotten such a hidden copy, so no Discard would come for it.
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

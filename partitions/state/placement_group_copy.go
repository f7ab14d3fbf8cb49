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
func (m *Machine) copyOfRow(id object.ID) *stored.PlacementGroupCopy {
	if len(m.copies) == 0 {
		return nil
	}
	if t := m.live.Tables.Get(id.Table()); t != nil && t.Desc.Grouped() {
		return m.copies[t.Desc.DirectoryID(id)]
	}
	return nil
}

// saveCopy records the state of a placement group copy in memory and in the store.
func (x *applyContext) saveCopy(c *stored.PlacementGroupCopy) {
	x.m.copies[c.Group] = c
	x.batch.Set(stored.AppendObjectKey(nil, stored.PrefixCopies, c.Group), stored.AppendCopy(nil, c))
}

// dropCopy deletes the state of a placement group copy. Any of its rows that are still stored become visible.
func (x *applyContext) dropCopy(c *stored.PlacementGroupCopy) {
	delete(x.m.copies, c.Group)
	x.batch.Delete(stored.AppendObjectKey(nil, stored.PrefixCopies, c.Group))
	x.rebuildHiddenSpans()
}

// rebuildHiddenSpans recomputes the hidden key spans. It first flushes the write buffer, whose contents reflect the
// old visibility.
func (x *applyContext) rebuildHiddenSpans() {
	x.flush()
	x.m.InvalidateHidden()
	var loaded objects.HiddenSpans
	for _, t := range x.m.transactions.byID {
		loaded = t.AppendHidden(loaded)
	}
	if x.m.split.Switched() {
		for t := range x.m.live.Tables.Values() {
			loaded = x.m.split.AppendHidden(loaded, t.Desc)
		}
	}
	x.m.hidden = x.m.copies.Hidden(loaded)
}

// touchTables marks the copy's tables as changed, so that read validation notices that the placement group's rows
// have left or arrived.
func (x *applyContext) touchTables(c *stored.PlacementGroupCopy) {
	for _, t := range c.Tables {
		x.touchTable(t)
	}
}

func (x *applyContext) touchTable(t object.TableID) {
	x.m.sizes.touch(t)
	x.m.Changes.ChangedTable(x.index, t)
}

// rewrittenKey returns the key that marks a row as needing to be copied again.
func rewrittenKey(id object.ID) []byte {
	return stored.AppendObjectKey(nil, stored.PrefixRewritten, id)
}

// noteRewritten marks a written row for copying again, if its placement group is being copied and the row was
// already copied.
func (x *applyContext) noteRewritten(id object.ID) {
	if c := x.m.copyOfRow(id); c != nil && !c.Hidden && id < c.Upto {
		x.batch.Set(rewrittenKey(id), nil)
	}
}

// copyStep copies the next rows of a placement group. If no rows are left and the Depart allows it, the step also
// switches the placement group over to the destination.
func (x *applyContext) copyStep(b *command.Depart, c *stored.PlacementGroupCopy, budget *writeBudget, answer *command.DepartResult) (d command.DepartedObject, err error) {
	var rows []*writes.BufferedObject
	if rows, c.Upto, err = x.readPlacementGroupRows(c.Group, c.Upto, budget); err != nil {
		return d, err
	}
	c.Move, answer.Members = b.Move, appendMembers(answer.Members, rows)
	if d.Copy = command.Copying; c.Upto == stored.LastID {
		copied := len(answer.Members)
		if d.Copy, err = x.copyRewritten(c, budget, answer); err != nil {
			return d, err
		}
		d.Copy = x.noteProgress(c, d.Copy, answer.Members[copied:])
	}
	// A copy-only step has not waited for locks, so it must not switch over even if it has caught up. A prepared transaction may
	// still have staged writes here.
	if d.Copy != command.CaughtUp || b.CopyOnly {
		x.saveCopy(c)
		return d, nil
	}
	// The last rows are read, and ownership ends, in one log entry, so no write can come between. The rows are hidden instead of
	// deleted: after a crash of the oracle's leader, the repeated Depart reads them again.
	c.Hidden, c.DepartedBy, c.Tables = true, b.Move, x.m.live.Members.Get(c.Group.Table())
	x.saveCopy(c)
	x.rebuildHiddenSpans()
	x.touchTables(c)
	return command.DepartedObject{Gone: true, Copy: command.Switched}, x.markPlacementGroupDeparted(b, c.Group, x.m.live.PlacementGroupSpans(c.Group))
}

// maxStalledSteps is the number of catch-up steps without progress after which a copy counts as lagging. By then
// the oracle has already shortened its pauses between steps.
const maxStalledSteps = 64

// noteProgress returns the state of a copy after a catch-up step, and fires Events.Lagging if the copy lags. Every
// step starts at the first rewritten row, so a step makes progress only if it ends at a later row than all previous
// steps.
//
// After a step that has copied rows, the choice between Stalled and CatchingUp depends on state that is not replicated. It must
// not be stored: see command.Depart.OmitsStall and outcomeToSave.
func (x *applyContext) noteProgress(c *stored.PlacementGroupCopy, state command.CopyState, copied []command.ArrivingObject) command.CopyState {
	switch last := len(copied) - 1; {
	case state == command.CaughtUp:
		c.Reached = stored.LastID
	case last >= 0 && copied[last].ID > c.Reached:
		c.Reached, c.StalledSteps = copied[last].ID, 0
	default:
		if c.StalledSteps++; c.StalledSteps >= maxStalledSteps && x.m.events.Lagging != nil {
			x.m.events.Lagging(x.m.live.PlacementGroupSpans(c.Group))
		}
		return command.Stalled
	}
	return state
}

// errBudgetExhausted stops a scan when the write budget is used up.
var errBudgetExhausted = errors.New("write budget exhausted")

// copyRewritten copies the rows of a placement group that were written after they were copied, as far as the budget
// allows.
//
// It then removes the marks that noteRewritten set for those rows. It uses a range deletion only in key ranges that
// no earlier step has reached, and deletes the other marks one by one. This avoids nested range tombstones, which
// slow down every reader of the store quadratically in their number.
func (x *applyContext) copyRewritten(c *stored.PlacementGroupCopy, budget *writeBudget, answer *command.DepartResult) (command.CopyState, error) {
	for _, s := range x.m.live.PlacementGroupSpans(c.Group) {
		before := len(answer.Members)
		err := stored.ScanRange(x.batch, rewrittenKey(s.Start), rewrittenKey(s.End), func(key, _ []byte) error {
			if !budget.hasCapacity() {
				return errBudgetExhausted
			}
			a, err := x.readRowForCopy(object.ID(key[1:]))
			budget.charge(x.m.live.Tables.Get(a.ID.Table()), len(a.Row), 0)
			budget.cost -= 2 * cacheMissCost // each row is in a different block, here and at the destination
			answer.Members = append(answer.Members, a)
			return err
		})
		// The marks are deleted before the rows have arrived. That is safe because the oracle repeats this step until they have,
		// and a write in between sets its mark again.
		copied := answer.Members[before:]
		for ; len(copied) > 0 && copied[0].ID <= c.Reached; copied = copied[1:] {
			x.batch.Delete(rewrittenKey(copied[0].ID))
		}
		if len(copied) > 0 {
			x.batch.DeleteRange(rewrittenKey(copied[0].ID), rewrittenKey(copied[len(copied)-1].ID+"\x00"))
		}
		if err == errBudgetExhausted {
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
func (x *applyContext) readRowForCopy(id object.ID) (command.ArrivingObject, error) {
	r, kept := x.m.Cache.GetUncommitted(id)
	var err error
	if !kept || r.OmittedBytes > 0 {
		r, _, err = x.read(id)
	}
	return command.ArrivingObject{ID: id, Row: slices.Clone(r.Row), Revision: r.Revision}, err
}

// rereadCopiedRow reads a copied row again, to rebuild the result of a copy step that is being retried. It returns
// found = false if the row was written after that step, because a later step will copy the row. It also returns
// false if a later step has already run, which proves that the destination received the rows of the retried step.
func (x *applyContext) rereadCopiedRow(move object.LocationVersion, id object.ID) (a command.ArrivingObject, found bool, err error) {
	if c := x.m.copyOfRow(id); c == nil || c.Move != move {
		return a, false, nil
	}
	_, rewritten, err := x.batch.Get(nil, rewrittenKey(id))
	if err != nil || rewritten {
		return a, false, err
	}
	a, err = x.readRowForCopy(id)
	return a, true, err
}

// receiveCopiedRow writes a row into the hidden copy of a placement group, or deletes it if the source has deleted
// it.
func (x *applyContext) receiveCopiedRow(move object.LocationVersion, c *stored.PlacementGroupCopy, a *command.ArrivingObject) error {
	if at, found := slices.BinarySearch(c.Tables, a.ID.Table()); !found {
		c.Tables = slices.Insert(slices.Clone(c.Tables), at, a.ID.Table())
		x.rebuildHiddenSpans()
	}
	if a.ID >= c.Upto {
		x.assumeAbsent(a.ID)
		c.Upto = a.ID + "\x00"
	}
	cell, err := x.objectIncludingHidden(a.ID)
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
func (x *applyContext) updateCopiesAfterArrival(b *command.Arrive) {
	for i := range b.Objects {
		switch c := x.m.copies[b.Objects[i].ID]; {
		case c == nil || c.Move > b.Move:
		case b.Objects[i].Row != nil:
			c.Move = b.Move
			x.saveCopy(c)
			x.flush() // other commands must not see buffered hidden rows
		default:
			x.dropCopy(c)
			x.touchTables(c)
		}
	}
}

// discard ends placement group copies and deletes their hidden rows, as far as the budget allows.
func (x *applyContext) discard(b *command.Discard) (*command.Result, error) {
	x.flush()
	defer x.flush()
	budget := x.moveStepBudget(0)
	for _, group := range b.Groups {
		c := x.m.copies[group]
		// A late Discard from an old oracle leader must not delete the copy of a newer move.
		if c == nil || c.Move > b.Move {
			continue
		}
		c.Move = b.Move
		if err := x.removeHidden(c, &budget); err == errBudgetExhausted {
			x.saveCopy(c)
			return &command.Result{Rest: []command.Span{{End: c.Upto}}}, nil
		} else if err != nil {
			return nil, err
		}
		if !c.Hidden {
			for _, s := range x.m.live.PlacementGroupSpans(group) {
				x.batch.DeleteRange(rewrittenKey(s.Start), rewrittenKey(s.End))
			}
		}
		// The record is deleted last, because it hides the rows. After a crash between two commands, the remaining rows are still
		// hidden and c.Upto says where to continue.
		x.dropCopy(c)
	}
	return &command.Result{}, nil
}

// removeHidden deletes the hidden rows of a copy in descending order. It returns errBudgetExhausted if some rows
// remain.
func (x *applyContext) removeHidden(c *stored.PlacementGroupCopy, budget *writeBudget) error {
	for _, t := range slices.Backward(c.Tables) {
		s := command.GroupSpan(t, c.Group)
		if s.End = min(s.End, c.Upto); s.Start >= s.End {
			continue
		}
		if err := x.scanStored(x.batch.NewIterator, s, nil, true, func(cell *writes.BufferedObject, size int) (bool, error) {
			if !budget.hasCapacity() {
				return false, errBudgetExhausted
			}
			budget.charge(x.m.live.Tables.Get(t), size, 0)
			c.Upto = cell.ID
			x.Remove(cell)
			return true, nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// dropCopies cleans up the state of placement group copies after table t was dropped. It deletes t's rewritten marks
// and the copies of placement groups that no table uses any more. It also deletes each hidden copy whose tables have
// all been dropped, because the source partition may have forgotten that copy, and then no Discard would come for
// it.
func (x *applyContext) dropCopies(t object.TableID) {
	if len(x.m.copies) > 0 {
		x.batch.DeleteRange(stored.TableRange(stored.PrefixRewritten, t))
	}
	exists := func(t object.TableID) bool { return x.m.live.Tables.Get(t) != nil }
	for group, c := range x.m.copies { // the order does not matter
		if x.m.live.Members.Get(group.Table()) == nil || c.Hidden && !slices.ContainsFunc(c.Tables, exists) {
			x.dropCopy(c)
		}
	}
}

package state

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// This file holds the source's side of a slot split, and slot_split_copy.go the steps that both partitions execute. See
// DESIGN.md, "Slot splits".

// Limits of a slot split. Changing them would change the result of replaying existing logs.
const (
	// splitStepRows limits the rows that one step copies or deletes. See applyContext.moveStepBudget.
	splitStepRows = 512
	// splitScanCost limits the keys that one step examines. A key costs 1, and 1 more for each KiB of its value.
	splitScanCost = 4096
	// splitRangeCost is the cost of starting to scan a table.
	splitRangeCost = 32
	// caughtUpBacklog is the backlog at which the source asks for the switch. The switch is rejected if the backlog has
	// grown beyond maxSwitchBacklog meanwhile, because clients wait until it is copied.
	caughtUpBacklog  = splitStepRows
	maxSwitchBacklog = 4 * splitStepRows
)

// SplitsInto returns the new partition of the slot split that this partition is copying rows for, or 0. It is safe for
// concurrent use.
func (m *Machine) SplitsInto() object.PartitionID {
	if v := m.PublishedSchema.Load(); v != nil && v.Slots.Pending != m.partition {
		return v.Slots.Pending
	}
	return 0
}

// AwaitsSwitch reports whether this partition is the source of a slot split and still has the slots. It is safe for
// concurrent use.
func (m *Machine) AwaitsSwitch() bool {
	v := m.PublishedSchema.Load()
	return v != nil && v.Slots.Pending != m.partition && v.Slots.Layout < v.Slots.Pending
}

// LargeTransactions returns the transactions that are being staged in several commands, or that have more effects left to
// apply than the switch of a slot split could wait for. It is safe for concurrent use.
func (m *Machine) LargeTransactions() (ids []object.TransactionID) {
	l := &m.transactions
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, t := range l.byID {
		if t.State == command.TransactionPreparing && t.held.Count() > 0 || t.Staged > maxSwitchBacklog || len(t.BulkLoads) > 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

// splitFor returns the split that b is a step of, or nil if that split is not in progress.
func (m *Machine) splitFor(b *command.SplitSlots) *stored.SlotSplit {
	if s := m.split; s != nil && s.Version == b.Version && s.To == b.To {
		return s
	}
	return nil
}

// handsOverSchema reports whether schema changes must wait, because the new partition would get them neither from this
// partition nor from the oracle.
func (m *Machine) handsOverSchema() bool {
	return m.split.Switched() && m.split.State < command.SplitPurging
}

// maySwitch reports whether b is a switch that can be executed once the locks are free. It never waits for a
// transaction that is still being staged, because that can take minutes and all later commands would wait too.
func (m *Machine) maySwitch(b *command.SplitSlots) bool {
	s := m.splitFor(b)
	if s == nil || b.Step != command.SplitSwitch || s.Switched() || s.Round == 0 || s.Backlog+s.NextBacklog > maxSwitchBacklog {
		return false
	}
	for _, t := range m.transactions.byID {
		if t.State == command.TransactionPreparing {
			return false
		}
	}
	return true
}

// splitSlots executes any step but command.SplitCopy, which needs both partitions.
func (x *applyContext) splitSlots(b *command.SplitSlots) (_ any, err error) {
	m, s := x.m, x.m.splitFor(b)
	switch {
	// The split has ended here, but the oracle may not have logged that. Its next leader repeats the purge, and a late SplitBegin
	// must not start the split again.
	case s == nil && b.Version <= m.live.Slots.Version:
		return &command.SplitResult{State: command.SplitDone}, nil
	case m.split == nil && b.Step == command.SplitBegin && b.To > m.partition:
		if slices.ContainsFunc(m.hidden, func(h objects.HiddenSpan) bool { return m.isStatic(h.Start.Table()) }) {
			return rejectCommand(b, command.Locked), nil // a bulk load is writing in place
		}
		s = &stored.SlotSplit{Version: b.Version, To: b.To, Slots: catalog.NewSlotSet(b.Slots), State: command.SplitCopying}
		m.split = s
		x.setPending(b.To)
	case s == nil:
		return rejectCommand(b, command.Superseded), nil
	case b.Step == command.SplitSwitch && !s.Switched():
		// The switch may have waited for locks, and the backlog may have grown since it was queued.
		if !m.maySwitch(b) {
			return rejectCommand(b, command.Locked), nil
		}
		x.switchSlots(s)
	// Until the handover is complete, some rows exist only here.
	case b.Step == command.SplitPurge && s.State >= command.SplitHandedOver:
		err = x.purgeSlots(s)
	}
	x.splitChanged = true
	return &command.SplitResult{State: s.State}, err
}

func (m *Machine) isStatic(id object.TableID) bool {
	t := m.live.Tables.Get(id)
	return t != nil && t.Desc.Placement.Static
}

func (x *applyContext) setPending(p object.PartitionID) {
	slots := *x.m.live.Slots
	slots.Pending = p
	x.setSlots(slots)
}

// saveSplit stores the progress of the split if the log entry has changed it.
func (x *applyContext) saveSplit() {
	switch {
	case !x.splitChanged:
	case x.m.split == nil:
		x.batch.Delete([]byte{stored.PrefixSplit})
	default:
		x.batch.Set([]byte{stored.PrefixSplit}, stored.AppendSlotSplit(nil, x.m.split))
	}
	x.splitChanged = false
}

// copiedBySplit reports whether the new partition receives an object or a placement group: it hashes to one of the slots
// of the split, or is a copy of a reference table's row.
func (m *Machine) copiedBySplit(id object.ID) bool {
	t := m.live.PlacementTable(id)
	return t != nil && t.Desc.Placement.Static && (t.Desc.ID.HoldsCopies() || m.split.Slots.Has(t.Desc.Slot(id)))
}

// noteSplitChange makes the next round copy a written row, unless round 0 has yet to reach it.
func (x *applyContext) noteSplitChange(c *writes.BufferedObject) {
	s := x.m.split
	if s == nil || s.Switched() || !x.m.copiedBySplit(c.ID) || planted.Is(planted.LostRewrite) ||
		s.Round == 0 && string(objects.AppendKey(nil, c.ID)) >= s.Cursor {
		return
	}
	// The mark is in the storage batch of the write, so no crash can separate the two. It belongs to the next round, because the
	// current one may have passed the row, and deletes its own marks when it ends.
	x.batch.Set(stored.SplitChangeKey(s.Round+1, c.ID), nil)
	s.NextBacklog += 1 + uint64(len(c.Record.Row)>>10)
	x.splitChanged = true
}

// switchSlots gives up the slots and hides their rows. No transaction may hold a lock.
func (x *applyContext) switchSlots(s *stored.SlotSplit) {
	x.flush() // notes the earlier writes of this log entry
	// The source gives up the slots before the new partition gets them, so the two never accept writes to the same row. The rows
	// are only hidden, because the remaining rounds still read them.
	s.State = command.SplitSwitched
	slots := *x.m.live.Slots
	for i := range slots.Owned {
		slots.Owned[i] &^= s.Slots[i]
	}
	slots.Version, slots.Layout, slots.SplitAt = s.Version, s.To, x.index
	x.setSlots(slots)
}

// purgeSlots deletes the next rows and forwarding markers that the new partition has taken over, and ends the split
// after the last.
func (x *applyContext) purgeSlots(s *stored.SlotSplit) error {
	// The oracle purges only after it has logged the new partition. The first step thus proves that schema changes reach that
	// partition directly, and this one may accept them again.
	if s.State == command.SplitHandedOver {
		s.State, s.Cursor = command.SplitPurging, ""
		x.setPending(0)
	}
	x.flush()
	var markers []object.ID
	done, err := x.walkSlots(s,
		func(id object.ID, _ stored.Marker) { markers = append(markers, id) },
		func(id object.ID, r objects.Record) {
			c := &writes.BufferedObject{ID: id, Present: true, Record: r}
			_, c.Cached = x.m.Cache.GetUncommitted(id)
			x.objects[id] = c
			x.Remove(c)
		})
	for i := 0; i < len(markers) && err == nil; i++ {
		err = x.Unmark(markers[i])
	}
	x.flush()
	// The split's record hides the rows, so it ends only with the last of them. After a crash before that, the purge continues at
	// the stored cursor.
	if done {
		s.State, x.m.split = command.SplitDone, nil
		x.rebuildHiddenSpans()
	}
	return err
}

// walkSlots passes the forwarding markers and the rows of the split's slots to the callbacks, including hidden rows.
// Except during the purge, it also passes the copies of reference tables. It starts at s.Cursor and advances it as far as
// the limits of a step allow. done is true if it has reached the end. A row is valid only during its callback. The write
// buffer must have been flushed.
func (x *applyContext) walkSlots(s *stored.SlotSplit, marker func(object.ID, stored.Marker), row func(object.ID, objects.Record)) (done bool, err error) {
	budget, scan := x.moveStepBudget(splitStepRows), splitScanCost
	visit := func(key, value []byte) error {
		if scan <= 0 || !budget.hasCapacity() {
			s.Cursor = string(key)
			return errBudgetExhausted
		}
		scan -= 1 + len(value)>>10
		switch id := object.ID(key[1:]); {
		case !x.m.copiedBySplit(id):
		case key[0] == stored.PrefixMarkers:
			m, err := stored.DecodeMarker(value)
			if err == nil && m.Kind == stored.Forwarding {
				budget.cost -= objectCost
				marker(id, m)
			}
			return err
		default:
			r, err := objects.Decode(value)
			if err != nil {
				return err
			}
			budget.charge(x.m.live.Tables.Get(id.Table()), len(r.Row), 0)
			row(id, r)
		}
		return nil
	}
	tables := slices.Sorted(maps.Keys(x.m.sizes.byTable))
	for _, prefix := range []byte{stored.PrefixMarkers, objects.Prefix} {
		for _, id := range tables {
			lower, upper := stored.TableRange(prefix, id)
			t, size := x.m.live.PlacementTable(object.NewID(id, nil)), x.m.sizes.byTable[id]
			if string(upper) <= s.Cursor || t == nil || !t.Desc.Placement.Static || id.HoldsCopies() && s.State == command.SplitPurging ||
				prefix == stored.PrefixMarkers && size.Markers == 0 || prefix == objects.Prefix && size.Objects == 0 {
				continue
			}
			scan -= splitRangeCost
			if err := scanFrom(x.batch, s.Cursor, lower, upper, visit); err == errBudgetExhausted {
				return false, nil
			} else if err != nil {
				return false, err
			}
		}
	}
	return true, nil
}

// scanFrom is like stored.ScanRange, but skips the keys before cursor.
func scanFrom(r storage.Reader, cursor string, lower, upper []byte, each func(key, value []byte) error) error {
	return stored.ScanRange(r, []byte(max(cursor, string(lower))), upper, each)
}

package state

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/planted"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
	"github.com/ssmr/ssmr/partitions/state/writes"
)

// depart removes the objects of a move from the source partition. It stores its result, so that a retry gets the
// same answer. The result is kept until the move is cleaned up or the version floor passes the move's version.
// atOnce is true if the objects arrive at their destination in the same log entry.
func (x *applyContext) depart(b *command.Depart, atOnce bool) (*command.DepartResult, error) {
	// The records below the floor are gone, so a late command from an old oracle leader would look like a new move.
	if b.Move < x.m.live.Floor {
		return rejectCommand(b, command.Superseded).(*command.DepartResult), nil
	}
	x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixMoves, b.Move, "")
	state, found, err := x.batch.Get(nil, x.key)
	if err != nil {
		return nil, err
	}
	// A retry must get the first answer, whatever has been locked or altered since. Executing it again would find the
	// objects absent, and their rows would never arrive.
	if found {
		if kind, _, err := stored.DecodeMove(state); err != nil || kind == stored.MoveCleanedUp {
			return rejectCommand(b, command.Superseded).(*command.DepartResult), err
		}
		return x.replayDepart(b)
	}
	if !x.m.live.DepartCoversAllTables(b) {
		return rejectCommand(b, command.SchemaNew).(*command.DepartResult), nil
	}
	answer := &command.DepartResult{Objects: make([]command.DepartedObject, len(b.Objects))}
	left, groups := writeBudget{maxCost, maxDepartBytes}, x.moveStepBudget(b.Rows)
	if b.Rows > 0 {
		left = writeBudget{2 * groups.cost, 2 * groups.bytes}
	}
	all := left.bytes
	locked := make(map[object.ID]bool, len(b.Locked))
	for _, id := range b.Locked {
		locked[id] = true
	}
	for i, id := range b.Objects {
		var d command.DepartedObject
		switch {
		case locked[id]:
			d.Locked = true
			if x.m.copies[id] != nil && !x.m.copies[id].Hidden {
				d.Copy = command.Copying
			}
		case len(b.Spans) > 0 || b.CopyOnly:
			d, err = x.departPlacementGroup(b, id, &groups, answer)
		default:
			d, err = x.departOne(b, id, &left, left.bytes == all)
		}
		if err != nil {
			return nil, err
		}
		answer.Objects[i] = d
		if b.OmitsStall && d.Copy == command.Stalled {
			d.Copy = command.CatchingUp
		}
		// The row is saved in the same storage batch that removes the object, so no crash can separate the two. Until the
		// arrival, this is its only copy.
		x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixOutgoing, b.Move, id)
		x.value = stored.AppendDepartureHeader(x.value[:0], &d)
		x.batch.SetParts(x.key, x.value, d.Row)
	}
	if !atOnce {
		x.writeOutgoingMarkers(b.Move, answer.Members)
	}
	kind := stored.MoveDeparted
	if atOnce || b.CopyOnly {
		kind = stored.MoveNoTransit
	} else {
		// From this log entry on, a scan of both partitions could find the objects in neither. A Prepare over their ranges is
		// rejected until the arrival is reported. The kind is stored below, so a restart does not end that.
		x.m.NoteInFlight()
		x.m.addOutgoing(1)
		x.m.addMoveInTransit(b.Move, b.To)
	}
	x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixMoves, b.Move, "")
	x.value = binary.AppendUvarint(append(x.value[:0], kind), uint64(b.To))
	x.batch.Set(x.key, x.value)
	return answer, nil
}

// addMoveInTransit records a move whose objects are in no partition until they arrive.
func (m *Machine) addMoveInTransit(move object.LocationVersion, to object.PartitionID) {
	if to == 0 { // a release moves no objects
		return
	}
	if m.movesInTransit == nil {
		m.movesInTransit = make(map[object.LocationVersion]bool)
	}
	m.movesInTransit[move] = true
}

// hasObjectsInTransit reports whether an object has left one of the spans and is not yet known to have arrived at
// its destination.
func (x *applyContext) hasObjectsInTransit(spans []command.Span) (left bool, err error) {
	for _, s := range spans {
		if slices.ContainsFunc(x.m.hidden.Overlapping(s), func(h objects.HiddenSpan) bool { return x.m.movesInTransit[h.DepartedBy] }) {
			return true, nil
		}
	}
	for move := range x.m.movesInTransit { // any match suffices, so map order does not matter
		for i := range spans {
			lower := stored.AppendVersionKey(nil, stored.PrefixOutgoing, move, spans[i].Start)
			upper := stored.AppendVersionKey(nil, stored.PrefixOutgoing, move, spans[i].End)
			if err := stored.ScanRange(x.batch, lower, upper, func(_, value []byte) error {
				_, gone, err := stored.DecodeOutgoing(value)
				left = left || gone
				return err
			}); err != nil || left {
				return left, err
			}
		}
	}
	return false, nil
}

// departOne removes one object for a move, if possible. The first object of a Depart may exceed the byte budget.
func (x *applyContext) departOne(b *command.Depart, id object.ID, budget *writeBudget, first bool) (command.DepartedObject, error) {
	stays := command.DepartedObject{}
	c, err := x.Object(id)
	if err != nil {
		return stays, err
	}
	m, marked, err := x.Marker(id)
	if err != nil {
		return stays, err
	}
	t := x.m.live.Tables.Get(id.Table())
	switch {
	case marked && m.Version >= b.Move || c.Present && c.Record.Version >= b.Move:
		// The id has a newer location version, so this move is obsolete for it.
		return stays, nil
	case b.To == 0:
		// The oracle chose the id for release without a lock, and the object may have been created since. The order of this log
		// decides: a later create finds the id released.
		if c.Present {
			return stays, nil
		}
		if t != nil && x.m.live.IsHome(t, id) {
			// The id is being released at its home partition. Static placement makes this partition the owner again,
			// so no marker is needed.
			return command.DepartedObject{Gone: true}, x.Unmark(id)
		}
		return command.DepartedObject{Gone: true}, x.setExpiringMarker(id, stored.Marker{Kind: stored.Released, Version: b.Move})
	case !c.Present || t == nil || b.To == x.m.partition:
		return stays, nil
	}
	if budget.cost <= 0 || budget.bytes < c.Record.RowBytes() && !first {
		return command.DepartedObject{Deferred: true}, nil
	}
	if err := x.Load(c); err != nil {
		return stays, err
	}
	row := c.Record.Row
	if len(row) < storage.LargeValue { // large rows are never overwritten; see Batch.SetParts
		row = append([]byte(nil), row...)
	}
	budget.charge(t, len(row), 0)
	// The revision moves with the row, so that a transaction that read it here can validate it at the destination.
	gone := command.DepartedObject{Gone: true, Row: row, Revision: c.Record.Revision}
	x.removeMovedObject(c)
	if x.m.live.IsHome(t, id) {
		// A node without a cached location always asks the home partition, so this marker must not expire.
		return gone, x.Mark(id, stored.Marker{Kind: stored.Forwarding, Version: b.Move, To: b.To, DepartedAt: x.index})
	}
	return gone, x.setExpiringMarker(id, stored.Marker{Kind: stored.Departed, Version: b.Move, To: b.To, DepartedAt: x.index})
}

// removeMovedObject removes an object that is moving to another partition.
func (x *applyContext) removeMovedObject(c *writes.BufferedObject) {
	if planted.Is(planted.DoubleMove) {
		return
	}
	x.Remove(c)
	if planted.Is(planted.LeftEntry) {
		c.OldIndexEntries = nil
	}
}

// setExpiringMarker sets a marker that expires when the version floor passes its version.
func (x *applyContext) setExpiringMarker(id object.ID, m stored.Marker) error {
	x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixExpiries, m.Version, id)
	x.batch.Set(x.key, nil)
	return x.Mark(id, m)
}

// replayDepart rebuilds the result of a Depart that was already executed.
func (x *applyContext) replayDepart(b *command.Depart) (*command.DepartResult, error) {
	answer := &command.DepartResult{Objects: make([]command.DepartedObject, len(b.Objects))}
	for i, id := range b.Objects {
		x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixOutgoing, b.Move, id)
		v, found, err := x.batch.Get(nil, x.key)
		if err != nil {
			return nil, err
		}
		if !found {
			continue
		}
		if answer.Objects[i], err = stored.DecodeDeparture(v); err != nil {
			return nil, err
		}
	}
	var err error
	answer.Members, err = x.departedMembers(b)
	return answer, err
}

// arrive stores the objects of a move at the destination. Each object is stored at most once per move.
func (x *applyContext) arrive(b *command.Arrive) (*command.Result, error) {
	live := x.m.live
	// The records of arrivals below the floor are gone, so a late command from an old oracle leader would store outdated rows.
	if b.Move < live.Floor {
		return rejectCommand(b, command.Superseded).(*command.Result), nil
	}
	// All tables are checked before the first write, because a rejected command must have no effect.
	for i := range b.Objects {
		if !live.Knows(b.Objects[i].ID.Table()) {
			return rejectCommand(b, command.SchemaNew).(*command.Result), nil
		}
	}
	result := &command.Result{}
	// A new oracle leader repeats the command. Storing the rows again would bring back those that were deleted since.
	if came, err := x.Arrived(b.Move, ""); err != nil || came {
		return result, err
	}
	for i := range b.Objects {
		if t := live.Tables.Get(b.Objects[i].ID.Table()); t != nil && t.Desc.Grouped() {
			if err := x.receivePlacementGroupRow(b.Move, &b.Objects[i]); err != nil {
				return nil, err
			}
			result.Affected++
			continue
		}
		came, err := x.arriveOne(b.Move, &b.Objects[i])
		if err != nil {
			return nil, err
		}
		if came {
			result.Affected++
		}
	}
	// A switchover reveals the copy only after the last rows are stored. While it is hidden, they replace their earlier versions
	// instead of counting as new.
	x.updateCopiesAfterArrival(b)
	// This record also ends the wait of requests for ids that the oracle had planned to move, but that did not depart.
	x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixArrivals, b.Move, "")
	x.batch.Set(x.key, nil)
	x.m.arrivals = true
	return result, nil
}

func (x *applyContext) arriveOne(move object.LocationVersion, a *command.ArrivingObject) (came bool, err error) {
	if x.m.live.Dropped.Has(a.ID.Table()) {
		return false, nil
	}
	if came, err = x.Arrived(move, a.ID); err != nil || came {
		return false, err
	}
	x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixArrivals, move, a.ID)
	x.batch.Set(x.key, nil)
	m, marked, err := x.Marker(a.ID)
	if err != nil {
		return false, err
	}
	if x.m.live.Members.Get(a.ID.Table()) != nil {
		if marked && m.Version > move {
			return false, nil // the placement group has already moved on
		}
		return false, x.receivePlacementGroup(move, a)
	}
	c, err := x.Object(a.ID)
	if err != nil {
		return false, err
	}
	if marked && m.Version > move || c.Present {
		return false, nil // the object has already moved on, or is already here
	}
	// The marker of an earlier departure is removed together with the arrival. A forwarding marker never expires, and would
	// redirect requests after the object is deleted here.
	if err := x.Unmark(a.ID); err != nil {
		return false, err
	}
	if a.Row != nil {
		revision := a.Revision
		if revision == 0 { // never stored, because in a read set it means that the object is absent
			revision = x.revision()
		}
		x.Put(c, objects.Record{Version: move, Revision: revision, Row: a.Row})
	}
	return a.Row != nil, nil
}

// cleanUpMoves deletes the outgoing markers of finished moves. If b.Arrived is set, it keeps the markers and only
// records that the moves have arrived.
func (x *applyContext) cleanUpMoves(b *command.CleanUpMove) (*command.Result, error) {
	for _, move := range b.Moves {
		x.key = stored.AppendVersionKey(x.key[:0], stored.PrefixMoves, move, "")
		state, found, err := x.batch.Get(nil, x.key)
		if err != nil {
			return nil, err
		}
		if !found {
			continue
		}
		kind, to, err := stored.DecodeMove(state)
		if err != nil {
			return nil, err
		}
		if kind == stored.MoveCleanedUp {
			continue
		}
		delete(x.m.movesInTransit, move)
		// The oracle may not have logged the finish yet. If its leader crashes now, the next one repeats the Depart and
		// needs the stored answer.
		if b.Arrived {
			if kind == stored.MoveDeparted {
				x.value = binary.AppendUvarint(append(x.value[:0], stored.MoveArrived), uint64(to))
				x.batch.Set(x.key, x.value)
			}
			continue
		}
		// A tombstone stays until the floor passes it, so that a late Depart is not executed as a new one.
		x.batch.Set(x.key, []byte{stored.MoveCleanedUp})
		lower, upper := stored.MoveRange(stored.PrefixOutgoing, move)
		x.batch.DeleteRange(lower, upper)
		if stored.IsOutgoing(kind) {
			x.m.addOutgoing(-1)
		}
	}
	return &command.Result{}, nil
}

// forgetMovesBelow removes the moves below floor from the in-transit set and from the count of outgoing moves.
// Raising the version floor cleans them up implicitly.
func (x *applyContext) forgetMovesBelow(floor object.LocationVersion) (err error) {
	lower, upper := stored.VersionRange(stored.PrefixMoves, 0, floor)
	it, err := x.batch.NewIterator(lower, upper)
	if err != nil {
		return err
	}
	maps.DeleteFunc(x.m.movesInTransit, func(move object.LocationVersion, _ bool) bool { return move < floor })
	for ok := it.First(); ok; ok = it.Next() {
		if kind, _, err := stored.DecodeMove(it.Value()); err == nil && stored.IsOutgoing(kind) {
			x.m.addOutgoing(-1)
		}
	}
	return it.Close()
}

// purgeExpiredMarkers deletes up to maxPurgedMarkers markers that the version floor has passed. It returns the
// number of markers that it examined.
func (x *applyContext) purgeExpiredMarkers() (int, error) {
	x.flush()
	lower, upper := stored.VersionRange(stored.PrefixExpiries, 0, x.m.live.Floor)
	it, err := x.batch.NewIterator(lower, upper)
	if err != nil {
		return 0, err
	}
	var ids []object.ID
	var last []byte
	for ok := it.First(); ok && len(ids) < maxPurgedMarkers; ok = it.Next() {
		key := it.Key()
		if len(key) < 9 {
			_ = it.Close()
			return 0, stored.Corrupt("expiry")
		}
		last = append(last[:0], key...)
		ids = append(ids, object.ID(key[9:]))
	}
	if err := it.Close(); err != nil || len(ids) == 0 {
		return 0, err
	}
	x.batch.DeleteRange(lower, append(last, 0))
	for _, id := range ids {
		m, marked, err := x.Marker(id)
		if err != nil {
			return 0, err
		}
		// A later move may have replaced the marker for which the expiry was recorded.
		if marked && m.Expired(x.m.live.Floor) {
			if err := x.Unmark(id); err != nil {
				return 0, err
			}
		}
	}
	return len(ids), nil
}

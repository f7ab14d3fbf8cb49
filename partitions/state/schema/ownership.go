package schema

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// MarkerSource provides the markers and arrival records that decide ownership.
type MarkerSource interface {
	// Marker returns the marker of an id, if it has one.
	Marker(id object.ID) (stored.Marker, bool, error)
	// Arrived reports whether an object has arrived with a move. With an empty id, it reports whether the move's
	// batch has arrived.
	Arrived(move object.LocationVersion, id object.ID) (bool, error)
}

// Ownership is the partition's relation to an id for which it stores no object.
type Ownership uint8

const (
	Owned     Ownership = iota // the id belongs here, and a create may store its object
	Elsewhere                  // another partition owns the id, or the oracle must be asked
	Awaited                    // the object is moving here and has not arrived yet
)

// ResolveOwnership decides who owns an id for which the partition stores no object. target carries the location
// that the sender believes in. For Elsewhere, where is the known location, if any. For Owned, version is the
// location version that a create gives the object.
//
// The partition owns the id in three cases:
//
//   - static placement assigns it here, and no marker says that it has left;
//   - it has a vacant marker;
//   - the sender's location version is newer than any marker.
//
// Markers below the version floor expire, so a sender's version below the floor is not accepted for a create. A
// version that stems from a move is accepted only after the move has arrived.
func (v *Schema) ResolveOwnership(t *Table, src MarkerSource, target *command.Target, creating bool) (st Ownership, where object.Location, version object.LocationVersion, err error) {
	id := t.Desc.DirectoryID(target.ID) // a row has the ownership of its placement group
	m, found, err := src.Marker(id)
	if err != nil {
		return 0, where, 0, err
	}
	if found && m.Kind == stored.Vacant {
		return Owned, where, max(m.Version, target.Version), nil
	}
	if found && m.Expired(v.Floor) {
		found = false
	}
	switch {
	case found && target.Version <= m.Version:
		return Elsewhere, m.Location(), 0, nil
	case !found && v.IsHome(t, target.ID):
		return Owned, where, 0, nil
	case target.Version == 0:
		return Elsewhere, where, 0, nil
	case v.Slots.Layout != 0 && t.Desc.Placement.Static && target.Version < v.Slots.Version:
		// The object may have come home with that move, and then left with its slot, which leaves no marker.
		return Elsewhere, where, 0, nil
	case target.Version < v.Floor:
		if creating || found {
			return Elsewhere, where, 0, nil
		}
		return Owned, where, 0, nil
	case !target.Arriving && !t.Desc.Placement.Static:
		return Owned, where, target.Version, nil
	}
	st, err = v.ownershipAfterMove(src, target.Version, id)
	return st, where, target.Version, err
}

// IsVacant reports whether an id has a vacant marker. Rows of placement groups never have one, so the lookup is
// skipped for them.
func (t *Table) IsVacant(src MarkerSource, id object.ID) (bool, error) {
	if t.Desc.Grouped() {
		return false, nil
	}
	m, found, err := src.Marker(id)
	return found && m.Kind == stored.Vacant, err
}

// ownershipAfterMove decides ownership for a location version that stems from a move.
func (v *Schema) ownershipAfterMove(src MarkerSource, move object.LocationVersion, id object.ID) (Ownership, error) {
	arrived, err := src.Arrived(move, id)
	if err != nil || arrived {
		return Owned, err
	}
	// If the rest of the move's batch has arrived, the move did not include this object, which is therefore still at
	// its old location.
	if arrived, err = src.Arrived(move, ""); err != nil || arrived {
		return Elsewhere, err
	}
	return Awaited, nil
}

// ResolveOwnershipForRead is like ResolveOwnership, but also applies ConfirmOwnership.
func (v *Schema) ResolveOwnershipForRead(t *Table, src MarkerSource, target *command.Target, creating bool) (Ownership, object.Location, error) {
	st, where, _, err := v.ResolveOwnership(t, src, target, creating)
	if err == nil {
		st, err = t.ConfirmOwnership(st, src, target)
	}
	return st, where, err
}

// ConfirmOwnership corrects the result of ResolveOwnership for a target that has MaybeStale set. The sender's location
// may be out of date, so Owned becomes Elsewhere. The exception is a row whose placement group has a vacant marker here,
// which proves that this partition owns it.
func (t *Table) ConfirmOwnership(st Ownership, src MarkerSource, target *command.Target) (Ownership, error) {
	if st != Owned || !target.MaybeStale {
		return st, nil
	}
	if t.Desc.Grouped() {
		if m, found, err := src.Marker(t.Desc.DirectoryID(target.ID)); found && m.Kind == stored.Vacant || err != nil {
			return Owned, err
		}
	}
	return Elsewhere, nil
}

// AddToRejection adds a target that the partition does not own to the rejection r, which may be nil, and returns the
// result. The reason is command.WrongPartition if any target is Elsewhere, and command.NotArrived if all are
// Awaited.
func AddToRejection(r *command.Rejection, st Ownership, id object.ID, where object.Location) *command.Rejection {
	switch st {
	case Elsewhere:
		if r == nil || r.Reason == command.NotArrived {
			r = &command.Rejection{Reason: command.WrongPartition}
		}
		r.Objects = append(r.Objects, command.Redirect{ID: id, Location: where})
	case Awaited:
		if r == nil {
			r = &command.Rejection{Reason: command.NotArrived}
		}
	}
	return r
}

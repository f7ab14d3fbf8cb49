package schema

import (
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Source is where a standing is looked up.
type Source interface {
	// Marker returns what is remembered of an id.
	Marker(id object.ID) (stored.Marker, bool, error)
	// Arrived reports whether an object has arrived with a move; with an empty id,
	// whether anything has.
	Arrived(move object.LocationVersion, id object.ID) (bool, error)
}

// Standing says how the partition stands to an id that it holds no object of.
type Standing uint8

const (
	Owned     Standing = iota // nothing is there, and a create may put it there
	Elsewhere                 // another partition owns it, or the oracle knows
	Awaited                   // it is on its way
)

// Stand says how the partition stands to an id that it holds no object of. target is what the sender believes in. For
// Elsewhere, where is what is known; for Owned, version is the location version that a create
// gives the object.
//
// What makes an id the partition's: the static rule, unless a marker says that it
// left; a marker that says that it is vacant; or a location version of the sender
// that is newer than any marker. Markers are forgotten below the floor, where no
// version of a sender counts for a create any more. A version that was made by a
// move counts only after the arrival.
func (v *Schema) Stand(t *Table, src Source, target *command.Target, creating bool) (st Standing, where object.Location, version object.LocationVersion, err error) {
	id := t.Desc.DirectoryID(target.ID) // what its group stands for, it stands for
	m, found, err := src.Marker(id)
	if err != nil {
		return 0, where, 0, err
	}
	if found && m.Kind == stored.Vacant {
		return Owned, where, max(m.Version, target.Version), nil
	}
	if found && m.Void(v.Floor) {
		found = false
	}
	switch {
	case found && target.Version <= m.Version:
		return Elsewhere, m.Location(), 0, nil
	case !found && v.Home(t, target.ID):
		return Owned, where, 0, nil
	case target.Version == 0:
		return Elsewhere, where, 0, nil
	case target.Version < v.Floor:
		if creating || found {
			return Elsewhere, where, 0, nil
		}
		return Owned, where, 0, nil
	case !target.Arriving && !t.Desc.Placement.Static:
		return Owned, where, target.Version, nil
	}
	st, err = v.arrival(src, target.Version, id)
	return st, where, target.Version, err
}

// Vacant reports whether an id is remembered as vacant. That of a group's row never is, so it is not looked for.
func (t *Table) Vacant(src Source, id object.ID) (bool, error) {
	if t.Desc.Grouped() {
		return false, nil
	}
	m, found, err := src.Marker(id)
	return found && m.Kind == stored.Vacant, err
}

// arrival decides about a version that was made by a move.
func (v *Schema) arrival(src Source, move object.LocationVersion, id object.ID) (Standing, error) {
	arrived, err := src.Arrived(move, id)
	if err != nil || arrived {
		return Owned, err
	}
	// The others of its batch have come: it was left out, and lives where it lived.
	if arrived, err = src.Arrived(move, ""); err != nil || arrived {
		return Elsewhere, err
	}
	return Awaited, nil
}

// StandAbsent is Stand for an object that is not here, beside the log. creating is as there. A sender need not be sure
// where the partition is: it remembers the groups that it has.
func (v *Schema) StandAbsent(t *Table, src Source, target *command.Target, creating bool) (Standing, object.Location, error) {
	st, where, _, err := v.Stand(t, src, target, creating)
	if st != Owned || !target.Unsure || err != nil {
		return st, where, err
	}
	if t.Desc.Grouped() {
		if m, found, err := src.Marker(t.Desc.DirectoryID(target.ID)); found && m.Kind == stored.Vacant || err != nil {
			return Owned, where, err
		}
	}
	return Elsewhere, object.Location{}, nil
}

// Refuse adds a target that is not the partition's to the refusal of a
// command or read. What is elsewhere outweighs what is awaited.
func Refuse(r *command.Refusal, st Standing, id object.ID, where object.Location) *command.Refusal {
	switch st {
	case Elsewhere:
		if r == nil || r.Reason == command.Awaited {
			r = &command.Refusal{Reason: command.Elsewhere}
		}
		r.Objects = append(r.Objects, command.Redirect{ID: id, Location: where})
	case Awaited:
		if r == nil {
			r = &command.Refusal{Reason: command.Awaited}
		}
	}
	return r
}

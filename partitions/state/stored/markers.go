package stored

import (
	"encoding/binary"
	"fmt"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// MarkerKind says what is remembered of an id that the partition holds no object
// of. On disk: append only.
type MarkerKind byte

const (
	// Vacant: the id was assigned to this partition with the marker's version, and
	// its object was deleted. The partition owns it until it is released.
	Vacant MarkerKind = iota + 1
	// Departed: the object was moved to the marker's partition; the version is that
	// of the move. The partition does not own it.
	Departed
	// Forwarding is Departed at the object's home: it stays when the floor passes.
	Forwarding
	// Released: the id was given up, so that its entry in the directory can go.
	Released
)

// Marker is what is remembered of an id. A newer version always replaces an older.
type Marker struct {
	Kind    MarkerKind
	Version object.LocationVersion
	To      object.PartitionID
	Left    uint64 // the log entry that the object left in; 0 where it did not, or was not noted
	// Upto is set where the marker is that of a group's row: all rows of the group from there up to this id have left.
	Upto object.ID
}

// AppendMarker encodes a marker.
func AppendMarker(dst []byte, m Marker) []byte {
	dst = append(dst, byte(m.Kind))
	dst = binary.AppendUvarint(dst, uint64(m.Version))
	dst = binary.AppendUvarint(dst, uint64(m.To))
	if m.Left > 0 || m.Upto != "" {
		dst = binary.AppendUvarint(dst, m.Left)
	}
	return append(dst, m.Upto...)
}

// DecodeMarker is the inverse.
func DecodeMarker(b []byte) (Marker, error) {
	if len(b) == 0 || b[0] < byte(Vacant) || b[0] > byte(Released) {
		return Marker{}, Corrupt("marker")
	}
	version, n := binary.Uvarint(b[1:])
	if n <= 0 {
		return Marker{}, Corrupt("marker")
	}
	to, m := binary.Uvarint(b[1+n:])
	if m <= 0 || to > 1<<32-1 {
		return Marker{}, Corrupt("marker")
	}
	out := Marker{Kind: MarkerKind(b[0]), Version: object.LocationVersion(version), To: object.PartitionID(to)}
	if rest := b[1+n+m:]; len(rest) > 0 {
		var k int
		if out.Left, k = binary.Uvarint(rest); k <= 0 {
			return Marker{}, Corrupt("marker")
		}
		out.Upto = object.ID(rest[k:])
	}
	return out, nil
}

// Location is where the marker sends who asks; zero means "ask the oracle".
func (m Marker) Location() object.Location {
	if m.Kind == Departed || m.Kind == Forwarding {
		return object.Location{Partition: m.To, Version: m.Version}
	}
	return object.Location{}
}

// Void reports whether the floor has ended the marker: what it says follows from
// the floor alone then.
func (m Marker) Void(floor object.LocationVersion) bool {
	return (m.Kind == Departed || m.Kind == Released) && m.Version < floor
}

// Corrupt is the error of a key or value that nobody writes.
func Corrupt(what string) error { return fmt.Errorf("state: %s: %w", what, storage.ErrCorrupt) }

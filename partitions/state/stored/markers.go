package stored

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
)

// MarkerKind is the status of an id for which the partition stores no object. The values are stored on disk, so
// only append new ones.
type MarkerKind byte

const (
	// Vacant means that the id was assigned to this partition at the marker's version, and its object was deleted.
	// The partition owns the id until it is released.
	Vacant MarkerKind = iota + 1
	// Departed means that the object moved to the marker's partition. The marker's version is that of the move.
	// This partition does not own the id.
	Departed
	// Forwarding is like Departed, but at the object's home partition. It does not expire when the version floor
	// passes it.
	Forwarding
	// Released means that the partition gave up the id, so that the oracle can delete its directory entry.
	Released
)

// Marker records the ownership status of an id that has no object here. A marker with a newer version always
// replaces an older one.
type Marker struct {
	Kind       MarkerKind
	Version    object.LocationVersion
	To         object.PartitionID
	DepartedAt uint64 // log index at which the object left; 0 if it did not leave or this was not recorded
	// Upto is set if the marker stands for a range of a placement group's rows. All rows from the marker's id up to,
	// but not including, Upto have left the partition.
	Upto object.ID
}

// AppendMarker encodes a marker.
func AppendMarker(dst []byte, m Marker) []byte {
	dst = append(dst, byte(m.Kind))
	dst = binary.AppendUvarint(dst, uint64(m.Version))
	dst = binary.AppendUvarint(dst, uint64(m.To))
	if m.DepartedAt > 0 || m.Upto != "" {
		dst = binary.AppendUvarint(dst, m.DepartedAt)
	}
	return append(dst, m.Upto...)
}

// DecodeMarker decodes the output of AppendMarker.
func DecodeMarker(b []byte) (Marker, error) {
	r := wire.NewReader(b, storage.ErrCorrupt)
	m := Marker{Kind: MarkerKind(r.Byte()), Version: object.LocationVersion(r.Uvarint()), To: object.PartitionID(r.Uvarint32())}
	if r.Len() > 0 {
		m.DepartedAt = r.Uvarint()
		m.Upto = object.ID(r.Rest())
	}
	if r.Err() != nil || m.Kind < Vacant || m.Kind > Released {
		return Marker{}, Corrupt("marker")
	}
	return m, nil
}

// Location returns the location to which requests for the id are redirected. The zero value means "ask the oracle".
func (m Marker) Location() object.Location {
	if m.Kind == Departed || m.Kind == Forwarding {
		return object.Location{Partition: m.To, Version: m.Version}
	}
	return object.Location{}
}

// Expired reports whether the marker is a Departed or Released marker whose version is below the version floor. It
// is then redundant, because the floor already shows that a location of that age is out of date.
func (m Marker) Expired(floor object.LocationVersion) bool {
	return (m.Kind == Departed || m.Kind == Released) && m.Version < floor
}

// Corrupt returns the error for a malformed key or value. what names the kind of data.
func Corrupt(what string) error { return fmt.Errorf("state: %s: %w", what, storage.ErrCorrupt) }

// MarkedTables is a superset of the tables that have ever had a marker. A table must be added before its first marker becomes
// visible. It is safe for concurrent use.
type MarkedTables [64]atomic.Uint64

// Add adds a table, and possibly others.
func (m *MarkedTables) Add(t object.TableID) { m[t/64%64].Or(1 << (t % 64)) }

// Excludes reports whether a table is known to have no markers. m may be nil.
func (m *MarkedTables) Excludes(t object.TableID) bool {
	return m != nil && m[t/64%64].Load()&(1<<(t%64)) == 0
}

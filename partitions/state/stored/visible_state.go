package stored

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/lib/persistent"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// VisibleState is the state that a read sees, apart from the transaction's own overlay. It combines the stored
// objects with selected staged effects and outgoing moves. A staged effect overrides a stored object. A stored
// object overrides an outgoing one, because an object that is both has moved back.
type VisibleState struct {
	objects.LayeredView
	include  []object.TransactionID   // transactions whose staged effects are visible
	Outgoing []object.LocationVersion // moves whose objects are still visible here, newest first
	// PlacementGroups is keyed by the id of each set of placement groups. For the placement groups in those sets,
	// VisibleState.Marker reads the marker through the Store's cache. The field must therefore be set only if the
	// Store has a cache.
	PlacementGroups persistent.Map[object.TableID, []object.TableID]
	// Marked, if not nil, saves the lookups of markers in most tables. An insert then needs a single lookup, which cannot be torn.
	Marked *MarkedTables
}

// NewVisibleState returns a state that also shows the staged effects of the transactions in include and the objects
// of the moves in outgoing. hidden holds the hidden spans of r.
func NewVisibleState(r storage.Reader, hidden objects.HiddenSpans, include []object.TransactionID, outgoing []object.LocationVersion) VisibleState {
	s := VisibleState{LayeredView: objects.LayeredView{Store: objects.Store{Reader: r}, Hidden: hidden.Except(include, outgoing)}}
	if len(include) > 0 {
		s.include = slices.SortedFunc(slices.Values(include), CompareTransactions)
		s.include = slices.Compact(s.include)
	}
	if len(outgoing) > 0 {
		s.Outgoing = slices.Sorted(slices.Values(outgoing))
		slices.Reverse(s.Outgoing)
		s.Outgoing = slices.Compact(s.Outgoing)
	}
	for _, t := range s.include {
		s.Over = append(s.Over, objects.Layer{Prefix: AppendStagedPrefix(nil, t), Decode: DecodeStaged})
	}
	for _, move := range s.Outgoing {
		prefix := AppendVersionKey(nil, PrefixOutgoing, move, "")
		s.Under = append(s.Under, objects.Layer{Prefix: prefix, Decode: func(b []byte) (objects.Record, bool, error) {
			r, gone, err := DecodeOutgoing(b)
			r.Version = move
			return r, gone, err
		}})
	}
	return s
}

// CompareTransactions orders transactions by node, incarnation and sequence.
func CompareTransactions(a, b object.TransactionID) int {
	return cmp.Or(strings.Compare(string(a.Node), string(b.Node)), cmp.Compare(a.Incarnation, b.Incarnation),
		cmp.Compare(a.Sequence, b.Sequence))
}

// Stored returns a Lookup for the stored state alone, without staged effects or outgoing moves.
func (s *VisibleState) Stored() Lookup { return Lookup{Store: s.Store} }

// Arrived reports whether an object has arrived with a move; see Lookup.Arrived.
func (s *VisibleState) Arrived(move object.LocationVersion, id object.ID) (bool, error) {
	return s.Stored().Arrived(move, id)
}

// Marker returns the marker of an id. The staged effects of included transactions override the stored marker.
func (s *VisibleState) Marker(id object.ID) (Marker, bool, error) {
	var key []byte
	for _, t := range s.include {
		key = append(AppendStagedPrefix(key[:0], t), id...)
		b, found, err := s.Reader.Get(nil, key)
		if err != nil {
			return Marker{}, false, err
		}
		if !found {
			continue
		}
		e, err := DecodeEffect(b)
		switch {
		case err != nil:
			return Marker{}, false, err
		case e.Vacant:
			return Marker{Kind: Vacant, Version: e.Record.Version}, true, nil
		case e.Unmark || e.Present:
			return Marker{}, false, nil
		}
	}
	if s.Marked.Excludes(id.Table()) {
		return Marker{}, false, nil
	}
	if s.PlacementGroups.Get(id.Table()) != nil {
		return s.Stored().PlacementGroupMarker(id)
	}
	return s.Stored().Marker(id)
}

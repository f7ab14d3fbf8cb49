package stored

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// Visible is the state that a read sees, without its overlay: what is stored, and what
// counts as being there beside it. A staged effect stands for what is stored, and
// that for what is outgoing: an object that is both has come back.
type Visible struct {
	objects.State
	include  []object.TransactionID   // their staged effects count
	Outgoing []object.LocationVersion // moves whose objects count as being here; newest first
	// Groups has the numbers of groups as its keys, where the Store has a cache.
	Groups map[object.TableID][]object.TableID
}

// NewVisible is a state in which the staged effects of some transactions, and the
// objects of some moves, count. hidden is what the reader's state hides.
func NewVisible(r storage.Reader, hidden objects.Hidden, include []object.TransactionID, outgoing []object.LocationVersion) Visible {
	s := Visible{State: objects.State{Store: objects.Store{Reader: r}, Hidden: hidden.Except(include, outgoing)}}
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

// Stored is what is stored alone.
func (s *Visible) Stored() State { return State{Store: s.Store} }

// Arrived is as in what is stored.
func (s *Visible) Arrived(move object.LocationVersion, id object.ID) (bool, error) {
	return s.Stored().Arrived(move, id)
}

// Marker returns what is remembered of an id: by the commit of an included
// transaction, or as it is stored.
func (s *Visible) Marker(id object.ID) (Marker, bool, error) {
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
	if s.Groups[id.Table()] != nil {
		return s.Stored().GroupMarker(id)
	}
	return s.Stored().Marker(id)
}

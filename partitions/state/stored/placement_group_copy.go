package stored

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// PlacementGroupCopy is the progress of a large placement group that is being copied from or to this partition.
type PlacementGroupCopy struct {
	Group object.ID
	Move  object.LocationVersion // the move of the latest copy step
	// Hidden is true if another partition owns the placement group. The rows stored here are then invisible, and all
	// of them sort before Upto. If Hidden is false, this partition owns the placement group, and the rows before
	// Upto have been copied to the destination.
	Hidden bool
	Upto   object.ID
	// These fields are set only for a hidden copy. Tables lists, in ascending order, the tables that may have rows.
	// DepartedBy is the move that took the placement group away, if this partition owned it before.
	Tables     []object.TableID
	DepartedBy object.LocationVersion
	// These fields are neither stored nor replicated. Reached is the furthest row that a catch-up step has copied,
	// and StalledSteps counts the steps since Reached last advanced.
	Reached      object.ID
	StalledSteps int
}

// LastID sorts after every object id.
const LastID object.ID = "\xff\xff\xff\xff\xff"

// PlacementGroupCopies holds a partition's copies, keyed by placement group id.
type PlacementGroupCopies map[object.ID]*PlacementGroupCopy

// AppendCopy encodes c without its placement group id, which is in the key.
func AppendCopy(dst []byte, c *PlacementGroupCopy) []byte {
	hidden := uint64(0)
	if c.Hidden {
		hidden = 1
	}
	for _, n := range []uint64{uint64(c.Move), hidden, uint64(c.DepartedBy)} {
		dst = binary.AppendUvarint(dst, n)
	}
	dst = wire.AppendBytes(dst, c.Upto)
	for _, t := range c.Tables {
		dst = binary.AppendUvarint(dst, uint64(t))
	}
	return dst
}

// ReadCopies reads the state of all placement group copies.
func ReadCopies(r storage.Reader) (PlacementGroupCopies, error) {
	all := PlacementGroupCopies{}
	return all, Scan(r, PrefixCopies, func(key, value []byte) error {
		d := wire.NewReader(value, storage.ErrCorrupt)
		c := &PlacementGroupCopy{Group: object.ID(key), Move: object.LocationVersion(d.Uvarint()), Hidden: d.Uvarint() != 0, DepartedBy: object.LocationVersion(d.Uvarint()), Upto: object.ID(d.Bytes())}
		for d.Len() > 0 {
			c.Tables = append(c.Tables, object.TableID(d.Uvarint()))
		}
		if d.Err() != nil {
			return Corrupt("placement group copy")
		}
		all[c.Group] = c
		return nil
	})
}

// Hidden returns all hidden spans in sorted order. The argument holds the spans of bulk loads and of a slot split, to
// which Hidden appends the spans of the hidden copies.
func (all PlacementGroupCopies) Hidden(loaded objects.HiddenSpans) objects.HiddenSpans {
	h := loaded
	for _, c := range all {
		for _, t := range c.Tables {
			h = append(h, objects.HiddenSpan{Span: command.GroupSpan(t, c.Group), DepartedBy: c.DepartedBy})
		}
	}
	slices.SortFunc(h, func(a, b objects.HiddenSpan) int { return cmp.Compare(a.Start, b.Start) })
	return h
}

// ReadHidden reads all hidden spans from the store.
func ReadHidden(r storage.Reader) (objects.HiddenSpans, error) {
	copies, err := ReadCopies(r)
	if err != nil {
		return nil, err
	}
	loaded, err := appendHiddenBySplit(nil, r)
	if err != nil {
		return nil, err
	}
	err = ReadTransactions(r, func(t *Transaction) error {
		loaded = t.AppendHidden(loaded)
		return nil
	})
	return copies.Hidden(loaded), err
}

package stored

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
)

// Copy is what a partition remembers of a large group that moves from it, or to it.
type Copy struct {
	Group object.ID
	Move  object.LocationVersion // of the last step
	// Hidden says that the group lives elsewhere: its rows here are not the partition's, and all of them are before Upto.
	// Otherwise it lives here, and those before Upto have been copied.
	Hidden bool
	Upto   object.ID
	// Of one that is hidden: the tables that may have rows, ascending, and the move by which it has left, if it has lived here.
	Tables []object.TableID
	Left   object.LocationVersion
	// Not stored, and no part of the state: the last row that was copied again, and the steps since one has come as far.
	Reached object.ID
	Late    int
}

// LastID is behind the ids of all objects.
const LastID object.ID = "\xff\xff\xff\xff\xff"

// Copies are those of a partition, by their groups.
type Copies map[object.ID]*Copy

// AppendCopy encodes all but the group.
func AppendCopy(dst []byte, c *Copy) []byte {
	hidden := uint64(0)
	if c.Hidden {
		hidden = 1
	}
	for _, n := range []uint64{uint64(c.Move), hidden, uint64(c.Left)} {
		dst = binary.AppendUvarint(dst, n)
	}
	dst = appendText(dst, c.Upto)
	for _, t := range c.Tables {
		dst = binary.AppendUvarint(dst, uint64(t))
	}
	return dst
}

// ReadCopies reads all.
func ReadCopies(r storage.Reader) (Copies, error) {
	all := Copies{}
	return all, Scan(r, PrefixCopies, func(key, value []byte) error {
		d := Decoder{Rest: value}
		c := &Copy{Group: object.ID(key), Move: object.LocationVersion(d.Uint()), Hidden: d.Uint() != 0, Left: object.LocationVersion(d.Uint()), Upto: d.id()}
		for len(d.Rest) > 0 {
			c.Tables = append(c.Tables, object.TableID(d.Uint()))
		}
		if d.Bad {
			return Corrupt("copy of a group")
		}
		all[c.Group] = c
		return nil
	})
}

// Hidden adds to the spans of loads where the rows are of those that are hidden, and sorts all.
func (all Copies) Hidden(loaded objects.Hidden) objects.Hidden {
	h := loaded
	for _, c := range all {
		for _, t := range c.Tables {
			h = append(h, objects.HiddenSpan{Span: command.GroupSpan(t, c.Group), Left: c.Left})
		}
	}
	slices.SortFunc(h, func(a, b objects.HiddenSpan) int { return cmp.Compare(a.Start, b.Start) })
	return h
}

// ReadHidden returns all that is hidden in a state.
func ReadHidden(r storage.Reader) (objects.Hidden, error) {
	copies, err := ReadCopies(r)
	if err != nil {
		return nil, err
	}
	var loaded objects.Hidden
	err = ReadTransactions(r, func(t *Transaction) error {
		loaded = t.AppendHidden(loaded)
		return nil
	})
	return copies.Hidden(loaded), err
}

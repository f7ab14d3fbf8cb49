package command

import (
	"errors"
	"iter"

	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
)

// LoadIndex is one step of building a local index from sorted entries. Only a partition's leader issues it, from format
// version 10 on.
//
// The leader first repeats the command with Since set to 0, until Result.Rest is empty. From then on, writes maintain the
// index and mark the entries that they change. The leader then sends the entries of any later snapshot, preferably in key
// order. The partition stores those that are not marked.
type LoadIndex struct {
	Table object.TableID
	Index object.OID
	// Since is the log index at which the load began. The command is rejected as Superseded if that load has ended.
	Since uint64
	// Entries is built with AppendIndexEntry.
	Entries []byte
	// Last marks the index as built. All other entries of the snapshot must have been applied.
	Last bool
}

// AppendIndexEntry appends an entry to LoadIndex.Entries. key does not include the prefix of the index.
func AppendIndexEntry(dst, key, value []byte) []byte {
	return wire.AppendBytes(wire.AppendBytes(dst, key), value)
}

var errIndexEntry = errors.New("malformed index entry")

// All yields the keys and values of the entries. It stops at a malformed entry, which decoded commands do not have.
func (b *LoadIndex) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for r := wire.NewReader(b.Entries, errIndexEntry); r.Len() > 0; {
			if key, value := r.Bytes(), r.Bytes(); r.Err() != nil || !yield(key, value) {
				return
			}
		}
	}
}

func appendLoadIndex(dst []byte, b *LoadIndex) []byte {
	dst = appendUint(appendUint(appendUint(dst, uint64(b.Table)), uint64(b.Index)), b.Since)
	return wire.AppendBytes(wire.AppendBool(dst, b.Last), b.Entries)
}

func (r *reader) loadIndex() *LoadIndex {
	b := &LoadIndex{Table: object.TableID(r.Uvarint32()), Index: object.OID(r.Uvarint32()), Since: r.Uvarint(), Last: r.Bool(), Entries: r.Bytes()}
	entries := wire.NewReader(b.Entries, errIndexEntry)
	for entries.Len() > 0 && entries.Err() == nil {
		_, _ = entries.Bytes(), entries.Bytes()
	}
	if entries.Err() != nil {
		r.Reject("malformed index entry")
	}
	return b
}

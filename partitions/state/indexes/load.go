package indexes

import (
	"encoding/binary"
	"errors"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// ErrNotLoading means that an index was dropped, built or reset after its load began.
var ErrNotLoading = errors.New("index is not being loaded")

// LoadSource computes the entries of an index that is being loaded, from a snapshot of its partition.
type LoadSource struct {
	// Since identifies the load; see command.LoadIndex.
	Since uint64

	snapshot storage.Reader
	table    *schema.Table // maintains only the index
}

// NewLoadSource returns ErrNotLoading unless the index is being loaded in the snapshot.
func NewLoadSource(snapshot storage.Reader, table object.TableID, id object.OID) (*LoadSource, error) {
	state, _, err := snapshot.Get(nil, stored.AppendIndexKey(nil, stored.PrefixIndexes, table, id))
	if err != nil {
		return nil, err
	}
	s := &LoadSource{Since: stored.LoadingSince(state), snapshot: snapshot}
	if s.Since == 0 {
		return nil, ErrNotLoading
	}
	encoded, _, err := snapshot.Get(nil, stored.AppendTableKey(nil, stored.PrefixTables, table))
	if err != nil {
		return nil, err
	}
	desc, err := command.DecodeTable(encoded)
	if err != nil {
		return nil, err
	}
	if s.table, err = schema.NewTable(desc); err != nil {
		return nil, err
	}
	if !s.table.MaintainIndex(id) {
		return nil, stored.Corrupt("index")
	}
	return s, nil
}

// Scan visits all objects of the table, including hidden ones. It calls entry for each entry of an object, with the
// arguments of command.AppendIndexEntry, and then calls done with the object's size. It stops at the first error.
func (s *LoadSource) Scan(entry func(key, value []byte) error, done func(bytes int) error) error {
	var w Writer
	var key, value []byte
	keyOffset, inverted := 1+len(s.table.ObjectID(nil)), s.table.Indexes[0].Inverted()
	lower, upper := stored.TableRange(objects.Prefix, s.table.Desc.ID)
	return stored.ScanRange(s.snapshot, lower, upper, func(id, encoded []byte) error {
		record, err := objects.Decode(encoded)
		if err != nil {
			return err
		}
		primaryKey := id[keyOffset:]
		e, _ := cutEntry(w.EntriesOf(s.table, record.Row))
		keys, terms := e.keys, []byte(nil)
		if inverted {
			keys, terms = index.CutTerm(e.keys)
		}
		value = append(binary.AppendUvarint(value[:0], uint64(len(primaryKey))), e.included...)
		for ; keys != nil; keys, terms = index.CutTerm(terms) {
			key = append(append(key[:0], keys...), primaryKey...)
			if err := entry(key, value); err != nil {
				return err
			}
		}
		return done(len(encoded))
	})
}

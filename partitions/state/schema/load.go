package schema

import (
	"encoding/binary"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Load reads a partition's schema from the store.
func Load(r storage.Reader, partition object.PartitionID) (*Schema, error) {
	v := &Schema{Partition: partition, Dropped: TableSet{}}
	var err error
	if v.Slots, err = LoadSlots(r); err != nil {
		return nil, err
	}
	if v.Floor, err = stored.NewLookup(r).Floor(); err != nil {
		return nil, err
	}
	l := loader{Schema: v, tables: make(map[object.TableID]*Table)}
	for _, part := range []struct {
		prefix byte
		each   func(key, value []byte) error
	}{
		{stored.PrefixTables, l.loadTable}, {stored.PrefixDropped, l.loadDropped}, {stored.PrefixIndexes, l.loadIndex},
	} {
		if err := stored.Scan(r, part.prefix, part.each); err != nil {
			return nil, err
		}
	}
	for id, t := range l.tables {
		v.SetTable(id, t)
	}
	return v, nil
}

// loader keeps the tables out of a Schema until their indexes have been read.
type loader struct {
	*Schema
	tables map[object.TableID]*Table
}

func (l loader) loadTable(key, value []byte) error {
	id, err := stored.TableOfKey(key)
	if err != nil {
		return err
	}
	desc, err := command.DecodeSharedTable(value)
	if err != nil {
		return err
	}
	t, err := NewTable(desc)
	if err != nil {
		return err
	}
	t.Partition = l.Partition
	l.tables[id] = t
	return nil
}

func (l loader) loadDropped(key, _ []byte) error {
	id, err := stored.TableOfKey(key)
	l.Dropped.Add(id)
	return err
}

// loadIndex restores the state of one local index. Its table must already be loaded.
func (l loader) loadIndex(key, value []byte) error {
	if len(key) != 8 {
		return stored.Corrupt("index key")
	}
	t, id := l.tables[object.TableID(binary.BigEndian.Uint32(key))], object.OID(binary.BigEndian.Uint32(key[4:]))
	if t == nil || len(value) == 0 || !t.MaintainIndex(id) {
		return stored.Corrupt("index")
	}
	switch value[0] {
	case stored.IndexBuilt:
		t.MarkIndexBuilt(id)
	case stored.IndexLoading:
		t.MarkIndexLoading(id)
	}
	return nil
}

package state

import (
	"bytes"
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// offlineBatchRows limits the rows that SetCopies writes in one batch.
const offlineBatchRows = 1024

// Rows passes the partition's rows of a table to the callback. A row is valid only during the call.
func (o *Offline) Rows(table object.TableID, each func(id object.ID, row []byte)) error {
	lower, upper := stored.TableRange(objects.Prefix, table)
	return stored.ScanRange(o.space, lower, upper, func(key, value []byte) error {
		r, err := objects.Decode(value)
		if err == nil {
			each(object.ID(key[1:]), r.Row)
		}
		return err
	})
}

// SetCopies makes the partition's copy of a reference table equal to the given originals. It reports whether the copy
// differed.
func (o *Offline) SetCopies(table object.TableID, originals map[object.ID][]byte) (differed bool, err error) {
	changes := maps.Clone(originals) // a nil row deletes the copy
	err = o.Rows(table.Copies(), func(id object.ID, row []byte) {
		id = id.Original()
		if changes[id] = originals[id]; bytes.Equal(row, originals[id]) {
			delete(changes, id)
		}
	})
	if err != nil {
		return false, err
	}
	for ids := range slices.Chunk(slices.Sorted(maps.Keys(changes)), offlineBatchRows) {
		err := o.edit(func(x *applyContext) error {
			for _, id := range ids {
				c, err := x.Object(id.CopyIn(o.m.partition))
				switch {
				case err != nil:
					return err
				case changes[id] == nil:
					x.Remove(c)
				default:
					x.Put(c, objects.Record{Revision: x.revision(), Row: changes[id]})
				}
			}
			return nil
		})
		if err != nil {
			return false, err
		}
	}
	return len(changes) > 0, nil
}

package columns

import (
	"bytes"
	"slices"
	"sort"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// maxPatchedFactor is the factor by which a patched chunk may exceed MaxRows and MaxBytes. Without it, every insert into a full
// chunk would rebuild it.
const maxPatchedFactor = 2

// edit is the change of one object of a chunk.
type edit struct {
	at      int           // the object's row, or the row before which it belongs
	existed bool          // the chunk has the object
	row     []datum.Datum // its values, indexed like Chunk.Columns; nil if it does not exist
}

// Patched returns a copy of c with the current values of its stale objects. The function read returns the values of an object,
// indexed like Columns, or nil if the object does not exist. It need only decode the cached columns, and not the key.
//
// The copy shares the vectors that do not change. Patched returns nil if the chunk has become too large, or a value does not fit
// into its vector.
func (c *Chunk) Patched(read func(object.ID) ([]datum.Datum, error)) (*Chunk, error) {
	out := &Chunk{Start: c.Start, End: c.End, Rows: c.Rows, Columns: slices.Clone(c.Columns)}
	edits := make([]edit, 0, len(c.Stale))
	size := int64(c.size())
	for _, id := range c.Stale {
		row, err := read(id)
		if err != nil {
			return nil, err
		}
		e := edit{row: row}
		if e.at, e.existed = c.find(id); e.existed {
			out.Rows--
		}
		if row != nil {
			out.Rows++
			row[len(c.Columns)-1] = datum.NewBytes([]byte(id.Key()))
		}
		for i := range row {
			size += row[i].MemoryBytes() - datum.SlotBytes
		}
		if size > maxPatchedFactor*MaxBytes {
			return nil, nil
		}
		if e.existed || row != nil {
			edits = append(edits, e)
		}
	}
	if out.Rows > maxPatchedFactor*MaxRows {
		return nil, nil
	}
	for column, v := range c.Columns {
		if v == nil || !slices.ContainsFunc(edits, func(e edit) bool { return e.changes(v, column) }) {
			continue
		}
		if out.Columns[column] = c.editedColumn(column, edits); out.Columns[column] == nil {
			return nil, nil
		}
	}
	return out, nil
}

// find returns the row of an object, or the row before which it belongs.
func (c *Chunk) find(id object.ID) (row int, found bool) {
	key := datum.NewBytes([]byte(id.Key()))
	var cached datum.Datum
	return sort.Find(c.Rows, func(i int) int {
		c.keys().Load(i, &cached)
		return datum.Compare(key, cached)
	})
}

// changes reports whether the edit changes a column's vector. Values that compare as equal may differ, so it compares encodings.
func (e edit) changes(v *datum.ColumnVector, column int) bool {
	if !e.existed || e.row == nil {
		return true
	}
	var old datum.Datum
	v.Load(e.at, &old)
	return !bytes.Equal(datum.AppendDatum(nil, old), datum.AppendDatum(nil, e.row[column]))
}

// editedColumn returns a column's vector with the edits, which ascend. It returns nil if a value does not fit.
func (c *Chunk) editedColumn(column int, edits []edit) *datum.ColumnVector {
	old, out := c.Columns[column], new(datum.ColumnVector)
	var value datum.Datum
	next, fits := 0, true
	copyUntil := func(end int) {
		for ; next < end && fits; next++ {
			old.Load(next, &value)
			fits = out.Append(&value)
		}
	}
	for _, e := range edits {
		copyUntil(e.at)
		if e.existed {
			next++
		}
		fits = fits && (e.row == nil || out.Append(&e.row[column]))
	}
	if copyUntil(c.Rows); !fits {
		return nil
	}
	out.Pack()
	return out
}

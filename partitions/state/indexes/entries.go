package indexes

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/index"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Entries of local indexes are written where objects are written: who writes an object notes those that it had,
// and has a Writer write what is different. So they come and go with objects, whatever changes these. An index is
// maintained from its first BuildIndex on, which is in the log, and read when it is built.

// Writer computes entries, and writes them. It belongs to the goroutine that applies.
type Writer struct {
	env   expr.Env
	row   []datum.Datum
	out   []byte
	key   []byte
	value []byte
}

// Of returns the entries of a row; see AppendEntries. They are valid until the next call.
func (d *Writer) Of(t *schema.Table, row []byte) []byte {
	d.out = d.AppendEntries(d.out[:0], t, row)
	return d.out
}

// AppendEntries appends the keys that a row has in each index of its table, length first: that is 0 where it has
// no entry, and one more than the length otherwise. The included columns follow, with their length.
func (d *Writer) AppendEntries(dst []byte, t *schema.Table, row []byte) []byte {
	d.row = compute.Resize(d.row, t.Width)
	d.env.Row = d.row
	broken := datum.DecodeRowBy(shortArrays{}, row, d.row[:t.Columns], t.Indexed, t.Missing) != nil
	for _, n := range t.Indexes {
		key, ok := append(d.key[:0], index.Unknown), true
		if !broken {
			key, ok = n.Append(d.key[:0], &d.env)
		}
		if d.key = key; !ok {
			dst = append(dst, 0)
			continue
		}
		dst = append(binary.AppendUvarint(dst, uint64(len(key))+1), key...)
		if d.key = d.key[:0]; !broken {
			d.key = n.AppendIncluded(d.key, &d.env)
		}
		dst = append(binary.AppendUvarint(dst, uint64(len(d.key))), d.key...)
	}
	return dst
}

// maxElements bounds the elements of a row's arrays that indexes read. It is part of what logs mean.
const maxElements = 1 << 16

// shortArrays refuses more: the entries of such a row are index.Unknown.
type shortArrays struct{}

// DecodeArray implements datum.ArrayDecoder.
func (shortArrays) DecodeArray(encoded []byte, elements int) (datum.Datum, error) {
	if elements > maxElements {
		return datum.Null, errors.New("too many elements")
	}
	d, _, err := datum.DecodeDatum(encoded)
	return d, err
}

// entry is what one index has of an object. Without keys there is no entry.
type entry struct{ keys, included []byte }

func (e entry) equal(o entry) bool {
	return bytes.Equal(e.keys, o.keys) && bytes.Equal(e.included, o.included)
}

// cutEntry takes the first entry from what AppendEntries has made.
func cutEntry(b []byte) (e entry, rest []byte) {
	if len(b) == 0 { // there was no object
		return e, nil
	}
	size, n := binary.Uvarint(b)
	if size == 0 {
		return e, b[n:]
	}
	end := n + int(size) - 1
	e.keys, b = b[n:end:end], b[end:]
	size, n = binary.Uvarint(b)
	end = n + int(size)
	e.included = b[n:end:end]
	return e, b[end:]
}

// Replace has an object have the first of some entries, one in each index of its table, in the place of others, and returns
// the rest. Without old ones it had none.
func (d *Writer) Replace(b *storage.Batch, t *schema.Table, id object.ID, old, entries []byte) (rest []byte) {
	for _, n := range t.Indexes {
		var was, is entry
		was, old = cutEntry(old)
		is, entries = cutEntry(entries)
		if was.equal(is) {
			continue
		}
		if was.keys != nil && !bytes.Equal(was.keys, is.keys) {
			d.key = AppendEntryKey(d.key[:0], n.OID, was.keys, id)
			b.Delete(d.key)
		}
		if is.keys != nil {
			d.key = AppendEntryKey(d.key[:0], n.OID, is.keys, id)
			d.value = append(binary.AppendUvarint(d.value[:0], uint64(len(id.Key()))), is.included...)
			b.Set(d.key, d.value)
		}
	}
	return entries
}

func AppendEntryKey(dst []byte, index object.OID, key []byte, id object.ID) []byte {
	return append(append(stored.AppendIndexKey(dst, stored.PrefixEntries, id.Table(), index), key...), id.Key()...)
}

// Keep has a table's new descriptor keep those indexes that it has still, and removes the entries of others.
func Keep(b *storage.Batch, old, next *schema.Table) {
	for _, n := range old.Indexes {
		if sameKeys(old.Desc, next.Desc, n.OID) && next.Maintain(n.OID) {
			if !slices.Contains(old.Unbuilt, n.OID) {
				next.Built(n.OID)
			}
			continue
		}
		b.Delete(stored.AppendIndexKey(nil, stored.PrefixIndexes, old.Desc.ID, n.OID))
		entries := stored.AppendIndexKey(nil, stored.PrefixEntries, old.Desc.ID, n.OID)
		b.DeleteRange(entries, stored.KeyEnd(entries))
	}
}

// sameKeys reports whether an index has keys of the same kinds in two descriptors: its entries can stay.
func sameKeys(a, b *catalog.Table, id object.OID) bool {
	is := func(x catalog.Index) bool { return x.OID == id }
	i, j := slices.IndexFunc(a.Indexes, is), slices.IndexFunc(b.Indexes, is)
	if i < 0 || j < 0 {
		return false
	}
	computes := len(a.Indexes[i].Expressions()) > 0 // equal values of two types can give different results: f * f of real and of double precision
	for _, c := range a.Indexes[i].Reads {          // the column may have got another type
		if c >= len(b.Columns) || !sameKind(a.Columns[c].Type, b.Columns[c].Type) || computes && !a.Columns[c].Type.Is(b.Columns[c].Type) {
			return false
		}
	}
	return slices.EqualFunc(a.Indexes[i].Keys, b.Indexes[j].Keys, func(k, l catalog.IndexKey) bool {
		return k.Column == l.Column && sameKind(k.Type, l.Type)
	})
}

// sameKind reports whether values of two types are the same in keys. Those of char are without their last spaces.
func sameKind(a, b datum.Type) bool {
	return a.Kind() == b.Kind() && a.Is(datum.Char) == b.Is(datum.Char)
}

// readEntry takes an entry apart: what follows the index in its key, and its value.
func readEntry(key, value []byte, table object.TableID) (e entry, id object.ID, err error) {
	size, n := binary.Uvarint(value)
	if n <= 0 || size > uint64(len(key)) {
		return e, "", stored.Corrupt("entry of an index")
	}
	at := len(key) - int(size)
	return entry{key[:at], value[n:]}, object.NewID(table, key[at:]), nil
}

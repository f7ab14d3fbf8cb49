package indexes

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/index"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/partitions/state/compute"
	"github.com/ssmr/ssmr/partitions/state/schema"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Local index entries are written together with their objects. The code that writes an object saves the object's
// old entries, and a Writer writes the difference. The entries therefore follow the object, whichever command
// changes it. An index is maintained from its first BuildIndex or LoadIndex command in the log onwards, and is used
// for reads once it is fully built.

// Writer computes and writes local index entries. It is owned by the apply goroutine.
type Writer struct {
	env   expr.Env
	row   []datum.Datum
	out   []byte
	key   []byte
	value []byte
	// marks is true while Replace writes the entries of an index that is being loaded.
	marks bool
}

// EntriesOf returns the encoded index entries of a row; see AppendEntries. The result is valid until the next call.
func (d *Writer) EntriesOf(t *schema.Table, row []byte) []byte {
	d.out = d.AppendEntries(d.out[:0], t, row)
	return d.out
}

// AppendEntries appends the row's entry for each index of its table. An entry starts with a uvarint, which is 0 if
// the row is not in that index and the key length plus one otherwise. The key follows, and then the length-prefixed
// INCLUDE columns. The key of an inverted index is the list of the row's terms.
func (d *Writer) AppendEntries(dst []byte, t *schema.Table, row []byte) []byte {
	readable := d.decode(t, row)
	for _, n := range t.Indexes {
		if !d.computeKey(n, readable) {
			dst = append(dst, 0)
			continue
		}
		dst = append(binary.AppendUvarint(dst, uint64(len(d.key))+1), d.key...)
		if d.key = d.key[:0]; readable {
			d.key = n.AppendIncluded(d.key, &d.env)
		}
		dst = append(binary.AppendUvarint(dst, uint64(len(d.key))), d.key...)
	}
	return dst
}

// decode decodes the indexed columns of a row into d.row, and reports whether that was possible.
func (d *Writer) decode(t *schema.Table, row []byte) (readable bool) {
	columns := len(t.Desc.Columns) // indexes also read the columns that schema.Table.AsOf omits
	d.row = compute.Resize(d.row, max(columns, t.Width))
	d.env.Row = d.row
	return datum.DecodeRowWith(boundedArrayDecoder{}, row, d.row[:columns], t.Indexed, t.Missing) == nil
}

// computeKey sets d.key to the key of the decoded row, and reports whether the row is in the index.
func (d *Writer) computeKey(n *index.Index, readable bool) (indexed bool) {
	if !readable {
		d.key = n.AppendUnknown(d.key[:0])
		return true
	}
	d.key, indexed = n.Append(d.key[:0], &d.env)
	return indexed
}

// maxElements limits the array elements that are decoded for indexing a row. Changing it would change the result of
// replaying existing logs.
const maxElements = 1 << 16

// boundedArrayDecoder rejects arrays with more than maxElements elements. The index key of such a row is
// index.Unknown.
type boundedArrayDecoder struct{}

// DecodeArray implements datum.ArrayDecoder.
func (boundedArrayDecoder) DecodeArray(encoded []byte, elements int) (datum.Datum, error) {
	if elements > maxElements {
		return datum.Null, errors.New("too many elements")
	}
	d, _, err := datum.DecodeDatum(encoded)
	return d, err
}

// indexEntry is an object's entry in one index. keys is nil if the object is not in the index.
type indexEntry struct{ keys, included []byte }

func (e indexEntry) equal(o indexEntry) bool {
	return bytes.Equal(e.keys, o.keys) && bytes.Equal(e.included, o.included)
}

// cutEntry splits off the first entry from the output of AppendEntries.
func cutEntry(b []byte) (e indexEntry, rest []byte) {
	if len(b) == 0 { // the object did not exist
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

// Replace updates an object's index entries in the batch. The parameter old holds the previous entries, and is empty
// if the object had none. The parameter entries starts with the new entries, one for each index of t. Replace
// returns the remaining bytes of that parameter.
func (d *Writer) Replace(b *storage.Batch, t *schema.Table, id object.ID, old, entries []byte) (rest []byte) {
	for _, n := range t.Indexes {
		var was, is indexEntry
		was, old = cutEntry(old)
		is, entries = cutEntry(entries)
		if was.equal(is) {
			continue
		}
		if d.marks = slices.Contains(t.Loading, n.OID); n.Inverted() {
			d.replaceTerms(b, n.OID, id, was.keys, is.keys)
			continue
		}
		if was.keys != nil && !bytes.Equal(was.keys, is.keys) {
			d.key = AppendEntryKey(d.key[:0], n.OID, was.keys, id)
			d.deleteEntry(b)
		}
		if is.keys != nil {
			d.key = AppendEntryKey(d.key[:0], n.OID, is.keys, id)
			d.value = append(binary.AppendUvarint(d.value[:0], uint64(len(id.Key()))), is.included...)
			d.setEntry(b)
		}
	}
	return entries
}

func (d *Writer) setEntry(b *storage.Batch) {
	b.Set(d.key, d.value)
	d.markWritten(b)
}

func (d *Writer) deleteEntry(b *storage.Batch) {
	b.Delete(d.key)
	d.markWritten(b)
}

// markWritten keeps a running load from storing an older version of the entry in d.key. It overwrites d.key.
func (d *Writer) markWritten(b *storage.Batch) {
	if d.marks {
		d.key[0] = stored.PrefixWrittenEntries
		b.Set(d.key, nil)
	}
}

// replaceTerms writes the difference between two sorted lists of terms.
func (d *Writer) replaceTerms(b *storage.Batch, oid object.OID, id object.ID, old, next []byte) {
	d.value = binary.AppendUvarint(d.value[:0], uint64(len(id.Key())))
	was, old := index.CutTerm(old)
	is, next := index.CutTerm(next)
	for was != nil || is != nil {
		switch order := bytes.Compare(was, is); {
		case order == 0:
			was, old = index.CutTerm(old)
			is, next = index.CutTerm(next)
		case is == nil || was != nil && order < 0:
			d.key = AppendEntryKey(d.key[:0], oid, was, id)
			d.deleteEntry(b)
			was, old = index.CutTerm(old)
		default:
			d.key = AppendEntryKey(d.key[:0], oid, is, id)
			d.setEntry(b)
			is, next = index.CutTerm(next)
		}
	}
}

// stored yields the entries that are stored for e, which is a row's result of AppendEntries for index n.
func (e indexEntry) stored(n *index.Index) iter.Seq[indexEntry] {
	return func(yield func(indexEntry) bool) {
		if !n.Inverted() {
			if e.keys != nil {
				yield(e)
			}
			return
		}
		for term, rest := index.CutTerm(e.keys); term != nil && yield(indexEntry{keys: term}); {
			term, rest = index.CutTerm(rest)
		}
	}
}

func AppendEntryKey(dst []byte, index object.OID, key []byte, id object.ID) []byte {
	return append(append(stored.AppendIndexKey(dst, stored.PrefixIndexEntries, id.Table(), index), key...), id.Key()...)
}

// CarryOver transfers to a table's new descriptor the indexes that still exist with compatible keys. It deletes the
// entries of all other indexes.
func CarryOver(b *storage.Batch, old, next *schema.Table) {
	for _, n := range old.Indexes {
		if sameKeys(old.Desc, next.Desc, n.OID) && next.MaintainIndex(n.OID) {
			if !slices.Contains(old.Unbuilt, n.OID) {
				next.MarkIndexBuilt(n.OID)
			} else if slices.Contains(old.Loading, n.OID) {
				next.MarkIndexLoading(n.OID)
			}
			continue
		}
		Delete(b, old, n.OID)
	}
}

// Delete deletes the build state and the entries of an index that t maintains.
func Delete(b *storage.Batch, t *schema.Table, id object.OID) {
	b.Delete(stored.AppendIndexKey(nil, stored.PrefixIndexes, t.Desc.ID, id))
	entries := stored.AppendIndexKey(nil, stored.PrefixIndexEntries, t.Desc.ID, id)
	b.DeleteRange(entries, stored.KeyEnd(entries))
	if slices.Contains(t.Loading, id) {
		DeleteWrittenMarks(b, t.Desc.ID, id)
	}
}

// DeleteWrittenMarks deletes the marks that writes have left during the load of an index.
func DeleteWrittenMarks(b *storage.Batch, table object.TableID, id object.OID) {
	marks := stored.AppendIndexKey(nil, stored.PrefixWrittenEntries, table, id)
	b.DeleteRange(marks, stored.KeyEnd(marks))
}

// sameKeys reports whether an index has compatible keys in both descriptors, so that its entries remain valid.
func sameKeys(a, b *catalog.Table, id object.OID) bool {
	is := func(x catalog.Index) bool { return x.OID == id }
	i, j := slices.IndexFunc(a.Indexes, is), slices.IndexFunc(b.Indexes, is)
	if i < 0 || j < 0 || a.Indexes[i].Inverted != b.Indexes[j].Inverted || !slices.Equal(a.Indexes[i].ValueColumns(), b.Indexes[j].ValueColumns()) {
		return false
	}
	computes := len(a.Indexes[i].Expressions()) > 0 || a.Indexes[i].Inverted // equal values of two types can compute differently, such as f * f for real and double precision
	for _, c := range a.Indexes[i].Reads {                                   // the column's type may have changed
		if c >= len(b.Columns) || !sameKind(a.Columns[c].Type, b.Columns[c].Type) || computes && !a.Columns[c].Type.Is(b.Columns[c].Type) {
			return false
		}
	}
	return slices.EqualFunc(a.Indexes[i].Keys, b.Indexes[j].Keys, func(k, l catalog.IndexKey) bool {
		return k.Column == l.Column && sameKind(k.Type, l.Type) && k.FoldsUnicode == l.FoldsUnicode
	})
}

// sameKind reports whether values of two types have the same key encoding. Keys of type char omit trailing spaces.
func sameKind(a, b datum.Type) bool {
	return a.Kind() == b.Kind() && a.Is(datum.Char) == b.Is(datum.Char)
}

// readEntry decodes a stored index entry. key is the part of the store key that follows the index prefix.
func readEntry(key, value []byte, t *schema.Table) (e indexEntry, id object.ID, err error) {
	size, n := binary.Uvarint(value)
	if n <= 0 || size > uint64(len(key)) {
		return e, "", stored.Corrupt("index entry")
	}
	at := len(key) - int(size)
	return indexEntry{key[:at], value[n:]}, t.ObjectID(key[at:]), nil
}

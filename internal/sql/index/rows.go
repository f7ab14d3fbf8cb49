package index

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// RowDecoder reconstructs rows from index entries, for index-only scans. An entry contains the index keys, the
// primary key and the INCLUDE columns. A RowDecoder is not safe for concurrent use.
type RowDecoder struct {
	keys, primary []entryField
	included      []int // INCLUDE columns; nil if none of them is needed
	row           []datum.Datum
	out           []byte
}

// entryField describes one value in the key of an index entry.
type entryField struct {
	typ    datum.Type
	column int // -1 for an expression key
}

// NewRowDecoder returns a decoder for the needed columns of t. It returns nil if the entries of x lack one of these
// columns or do not preserve its exact value. For example, the numerics 1.0 and 1.00 have the same key.
func NewRowDecoder(t *catalog.Table, x *catalog.Index, needed datum.ColumnSet) *RowDecoder {
	if !Covers(t, x, needed) {
		return nil
	}
	r := &RowDecoder{row: make([]datum.Datum, len(t.Columns)), keys: make([]entryField, len(x.Keys)), primary: make([]entryField, len(t.PrimaryKey))}
	for i, k := range x.Keys {
		r.keys[i] = entryField{k.Type, k.Column}
	}
	for i, c := range t.PrimaryKey {
		r.primary[i] = entryField{t.Columns[c].Type, c}
	}
	if slices.ContainsFunc(x.Include, needed.Has) {
		r.included = x.Include
	}
	return r
}

// Covers reports whether the entries of x contain the exact values of all needed columns.
func Covers(t *catalog.Table, x *catalog.Index, needed datum.ColumnSet) bool {
	if needed == nil || x.Inverted {
		return false
	}
	for c := range 64 * len(needed) {
		if !needed.Has(c) || slices.Contains(x.Include, c) {
			continue
		}
		if c >= len(t.Columns) || !Exact(t.Columns[c].Type) || !slices.Contains(t.PrimaryKey, c) &&
			!slices.ContainsFunc(x.Keys, func(k catalog.IndexKey) bool { return k.Column == c }) {
			return false
		}
	}
	return true
}

// Exact reports whether values of type t can be recovered exactly from their key encoding.
func Exact(t datum.Type) bool {
	switch t.Kind() {
	case datum.KindBool, datum.KindInt, datum.KindText, datum.KindBytes, datum.KindUUID, datum.KindEnum,
		datum.KindDate, datum.KindTime, datum.KindTimestamp, datum.KindTimestampTZ:
		return !t.Is(datum.Char) // the key omits trailing spaces
	}
	return false
}

// Row is like Values, but returns the row encoded by datum.AppendRow in newly allocated memory.
func (r *RowDecoder) Row(keys, primary, included []byte) []byte {
	row := r.Values(keys, primary, included)
	if row == nil {
		return nil
	}
	r.out = datum.AppendRow(r.out[:0], row)
	return slices.Clone(r.out)
}

// Values returns the row for an index entry, which is valid until the next call. Columns that are not needed may be NULL. It
// returns nil if the entry is truncated or otherwise incomplete.
func (r *RowDecoder) Values(keys, primary, included []byte) []datum.Datum {
	if len(keys) == 0 || len(keys) >= MaxBytes || keys[0] == Unknown || !r.decode(r.keys, keys) || !r.decode(r.primary, primary) {
		return nil
	}
	for _, c := range r.included { // after the keys, to overwrite their inexact values
		var err error
		if r.row[c], included, err = datum.DecodeDatum(included); err != nil {
			return nil
		}
	}
	return r.row
}

func (r *RowDecoder) decode(parts []entryField, b []byte) bool {
	for _, p := range parts {
		v, rest, err := datum.DecodeKeyPart(b, p.typ)
		if err != nil {
			return false
		}
		if b = rest; p.column >= 0 {
			r.row[p.column] = v
		}
	}
	return len(b) == 0
}

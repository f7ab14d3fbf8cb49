package index

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
)

// Rows makes rows of entries, so that nobody has to look at the objects: an entry has the values of the index's keys, and
// the row's primary key, and those that the index includes. It belongs to one goroutine.
type Rows struct {
	keys, primary []part
	included      []int // nil: none is needed
	row           []datum.Datum
	out           []byte
}

// part is a value in an entry.
type part struct {
	typ    datum.Type
	column int // -1: it is that of an expression
}

// NewRows prepares rows that have some columns of a table; nil where the entries of an index lack one, or have what is
// only equal to its value, as 1.0 is to 1.00.
func NewRows(t *catalog.Table, x *catalog.Index, needed datum.Columns) *Rows {
	if !Covers(t, x, needed) {
		return nil
	}
	r := &Rows{row: make([]datum.Datum, len(t.Columns)), keys: make([]part, len(x.Keys)), primary: make([]part, len(t.PrimaryKey))}
	for i, k := range x.Keys {
		r.keys[i] = part{k.Type, k.Column}
	}
	for i, c := range t.PrimaryKey {
		r.primary[i] = part{t.Columns[c].Type, c}
	}
	if slices.ContainsFunc(x.Include, needed.Has) {
		r.included = x.Include
	}
	return r
}

// Covers reports whether the entries of an index have the values of some columns.
func Covers(t *catalog.Table, x *catalog.Index, needed datum.Columns) bool {
	if needed == nil {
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

// Exact reports whether values of a type are in keys as they are.
func Exact(t datum.Type) bool {
	switch t.Kind() {
	case datum.KindBool, datum.KindInt, datum.KindText, datum.KindBytes, datum.KindUUID, datum.KindEnum,
		datum.KindDate, datum.KindTime, datum.KindTimestamp, datum.KindTimestampTZ:
		return !t.Is(datum.Char) // its last spaces are left out
	}
	return false
}

// Row is the row of an entry, as datum.AppendRow has it, in memory of its own. Columns that nobody needs may be NULL. It is nil
// where the entry does not have all.
func (r *Rows) Row(keys, primary, included []byte) []byte {
	if len(keys) == 0 || len(keys) >= MaxBytes || keys[0] == Unknown || !r.decode(r.keys, keys) || !r.decode(r.primary, primary) {
		return nil
	}
	for _, c := range r.included { // behind the keys: these may only be equal to the values
		var err error
		if r.row[c], included, err = datum.DecodeDatum(included); err != nil {
			return nil
		}
	}
	r.out = datum.AppendRow(r.out[:0], r.row)
	return slices.Clone(r.out)
}

func (r *Rows) decode(parts []part, b []byte) bool {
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

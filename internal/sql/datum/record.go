package datum

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// RowType holds the field names and types of a row value. It is immutable.
type RowType struct {
	Names []string
	Types []Type
}

// MaxRecordBytes limits the size of a row value. The size is roughly the value's memory plus the escape characters
// in its text form. Data that several fields share is counted once for each of them.
//
// Each level of nesting doubles the number of quotes in the text form, so a row within the limit cannot be nested
// deeper than maxRecordDepth.
const (
	MaxRecordBytes = 64 << 20
	maxRecordDepth = 30
)

// NewRecord returns a row value, which retains fields. A row larger than MaxRecordBytes is rejected with 54000.
func NewRecord(t *RowType, fields []Datum) (Datum, error) {
	escaped, size := int64(0), extraBytes
	for i := range fields {
		f := &fields[i]
		n := f.escapeCount()
		escaped += 2*n + 2 // includes the quotes around the field
		size += f.MemoryBytes() + n
		switch {
		case f.kind == KindArray:
			size += n // the array's own text form also escapes them
		case t.Types[i].OID == Char.OID:
			size += int64(max(t.Types[i].Mod, 0))
		}
		if size > MaxRecordBytes {
			return Datum{}, pgerror.New(pgerror.ProgramLimitExceeded, "row size exceeds the maximum allowed (%d)", MaxRecordBytes)
		}
	}
	return Datum{kind: KindRecord, n: escaped, m: size, x: &outOfLineData{row: t, arr: Array{Elems: fields}}}, nil
}

// ExtendRecord converts a value that has the first fields of t, possibly under other names, to t. The remaining fields are NULL.
// It returns any other value unchanged.
func ExtendRecord(d Datum, t *RowType) (Datum, error) {
	row, stored := d.Record()
	if row == nil || len(stored) > len(t.Types) || slices.Equal(row.Names, t.Names) ||
		!slices.EqualFunc(row.Types, t.Types[:len(stored)], Type.Is) {
		return d, nil
	}
	fields := make([]Datum, len(t.Types))
	copy(fields, stored)
	return NewRecord(t, fields)
}

// escapeCount estimates the number of quotes and backslashes in the value's text form. Each of them is doubled when
// the value is printed as a field of a row.
func (d *Datum) escapeCount() int64 {
	switch d.kind {
	case KindText, KindJSON, KindJSONB, KindBytes, KindEnum, KindCIText:
		return int64(strings.Count(d.s, `"`) + strings.Count(d.s, `\`))
	case KindArray:
		n := int64(0)
		for i := range d.x.arr.Elems {
			n += 2 * (d.x.arr.Elems[i].escapeCount() + 1)
		}
		return n
	case KindRecord:
		return d.n
	case KindRange:
		return int64(len(d.s) / 4) // a timestamp has ten bytes and two quotes
	}
	return 0
}

// Record returns the type and fields of a row value, or nil for other kinds. They must not be modified.
func (d Datum) Record() (*RowType, []Datum) {
	if d.kind != KindRecord {
		return nil, nil
	}
	return d.x.row, d.x.arr.Elems
}

// appendRecordText appends a row as (a,b,...). A NULL field is left empty, and other fields are quoted if
// necessary.
func appendRecordText(dst []byte, d Datum, f *Format, m WorkMeter) []byte {
	t, fields := d.Record()
	pace := meteredProgress{meter: m, charged: len(dst)}
	dst = append(dst, '(')
	for i, v := range fields {
		if pace.reached(len(dst)) != nil {
			break
		}
		if i > 0 {
			dst = append(dst, ',')
		}
		if v.IsNull() {
			continue
		}
		start := len(dst)
		dst = AppendTextMetered(dst, &v, t.Types[i], f, m)
		if text := string(dst[start:]); FieldNeedsQuotes(text) || text == "" {
			dst = quote(dst, start, '"', m)
		}
	}
	return append(dst, ')')
}

// FieldNeedsQuotes reports whether a row field that contains text must be quoted.
func FieldNeedsQuotes(text string) bool { return strings.ContainsAny(text, "\"\\(), \t\n\r\v\f") }

// EscapeField escapes text for use inside a quoted row field.
func EscapeField(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(text, `\`, `\\`), `"`, `""`)
}

// appendRecordBinary appends the number of fields, and then the type, length and value of each.
func appendRecordBinary(dst []byte, d Datum, m WorkMeter) []byte {
	pace := meteredProgress{meter: m, charged: len(dst)}
	t, fields := d.Record()
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(fields)))
	for i, v := range fields {
		if pace.reached(len(dst)) != nil {
			break
		}
		dst = binary.BigEndian.AppendUint32(dst, t.Types[i].OID)
		dst = appendSizedBinary(dst, v, t.Types[i], m)
	}
	return dst
}

// compareRecord orders rows by the first field that differs.
func compareRecord(a, b []Datum, m WorkMeter) int {
	for i := range min(len(a), len(b)) {
		if chargeFails(m, 32) {
			return 0
		}
		if c := CompareMetered(a[i], b[i], m); c != 0 {
			return c
		}
	}
	return cmpOrdered(len(a), len(b))
}

// appendRecordPayload appends the stored encoding of a row value: its type, then its fields.
func appendRecordPayload(dst []byte, d Datum) []byte {
	t, fields := d.Record()
	dst = appendRowType(dst, t)
	for _, v := range fields {
		dst = AppendDatum(dst, v)
	}
	return dst
}

// appendRowType appends the number of fields, and then the name and type of each.
func appendRowType(dst []byte, t *RowType) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(t.Names)))
	for i, name := range t.Names {
		dst = append(binary.AppendUvarint(dst, uint64(len(name))), name...)
		dst = binary.AppendVarint(binary.AppendUvarint(dst, uint64(t.Types[i].OID)), int64(t.Types[i].Mod))
	}
	return dst
}

// decodeRowType is the inverse of appendRowType. It also returns the remaining bytes.
func decodeRowType(b []byte) (*RowType, []byte, error) {
	count, b, err := decodeCount(b)
	if err != nil {
		return nil, nil, err
	}
	t := &RowType{make([]string, count), make([]Type, count)}
	for i := range count {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return nil, nil, malformed("invalid field name")
		}
		t.Names[i], b = string(b[n:n+int(size)]), b[n+int(size):]
		oid, n := binary.Uvarint(b)
		if n <= 0 || oid > 1<<32-1 || infoOf(uint32(oid)) == nil {
			return nil, nil, malformed("invalid field type")
		}
		mod, m := binary.Varint(b[n:])
		if m <= 0 || mod != int64(int32(mod)) {
			return nil, nil, malformed("invalid field type")
		}
		t.Types[i], b = Type{uint32(oid), int32(mod)}, b[n+m:]
	}
	return t, b, nil
}

func decodeRecord(stop timeslice.Stopper, b []byte, how decodeFlags) (Datum, error) {
	if how/inRecord >= maxRecordDepth {
		return Datum{}, malformed("rows are nested too deeply")
	}
	t, b, err := decodeRowType(b)
	if err != nil {
		return Datum{}, err
	}
	fields := make([]Datum, len(t.Names))
	if b, err = decodeValues(stop, fields, b, how&^(inArray|inPlace)+inRecord); err != nil {
		return Datum{}, err
	}
	for i := range fields {
		if k := fields[i].kind; k != KindNull && k != t.Types[i].Kind() {
			return Datum{}, malformed("field does not match its type")
		}
	}
	if len(b) > 0 {
		return Datum{}, malformed("trailing bytes")
	}
	return NewRecord(t, fields)
}

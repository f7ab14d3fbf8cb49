package copydata

import (
	"encoding/binary"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/datum"
)

// Writer encodes the output of COPY TO.
type Writer struct {
	*Options
	Columns []Column
	Format  *datum.Format
	// Meter, if not nil, is charged for long values. After it has returned an error, rows are incomplete.
	Meter datum.WorkMeter
	// Fail is called if a character cannot be represented in the Encoding. The line is then incomplete.
	Fail  func(error)
	value []byte
}

// interrupted charges the Meter once every cancelCheckBytes bytes of a field, and reports whether the Meter
// returned an error.
func (w *Writer) interrupted(offset int) bool {
	return offset%cancelCheckBytes == cancelCheckBytes-1 && datum.ChargeBytes(w.Meter, cancelCheckBytes) != nil
}

// AppendStart appends the binary header or the header line, if there is one.
func (w *Writer) AppendStart(b []byte) []byte {
	switch {
	case w.Binary:
		return append(append(b, binarySignature...), 0, 0, 0, 0, 0, 0, 0, 0)
	case w.Header == NoHeader:
		return b
	}
	line := len(b)
	for i, c := range w.Columns {
		if i > 0 {
			b = append(b, w.Delimiter)
		}
		b = w.appendField(b, c.Name, false)
	}
	return append(w.encode(b, line), '\n')
}

// AppendEnd appends the trailer, which only the binary format has.
func (w *Writer) AppendEnd(b []byte) []byte {
	if w.Binary {
		return append(b, 0xff, 0xff)
	}
	return b
}

// AppendRow appends a row.
func (w *Writer) AppendRow(b []byte, row []datum.Datum) []byte {
	if w.Binary {
		return w.appendBinary(b, row)
	}
	line := len(b)
	for i := range row {
		v := &row[i]
		if i > 0 {
			b = append(b, w.Delimiter)
		}
		if v.IsNull() {
			b = append(b, w.Null...)
			continue
		}
		start := len(b)
		if b = datum.AppendTextMetered(b, v, w.Columns[i].Type, w.Format, w.Meter); datum.ChargeBytes(w.Meter, len(b)-start) != nil {
			return b
		}
		if w.CSV || !w.plainNumber(v, i) && w.needsEscaping(b[start:]) {
			w.value = append(w.value[:0], b[start:]...)
			b = w.appendField(b[:start], string(w.value), forced(w.ForceQuote, i))
		}
	}
	if cap(w.value) > 64<<10 {
		w.value = nil
	}
	return append(w.encode(b, line), '\n')
}

func (w *Writer) appendBinary(b []byte, row []datum.Datum) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(row)))
	for i, v := range row {
		if v.IsNull() {
			b = append(b, 0xff, 0xff, 0xff, 0xff)
			continue
		}
		at := len(b)
		v = w.Format.WithLabels(v, w.Columns[i].Type)
		if b = datum.AppendBinaryMetered(append(b, 0, 0, 0, 0), v, w.Columns[i].Type, w.Meter); datum.ChargeBytes(w.Meter, len(b)-at) != nil {
			return b
		}
		binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-4))
	}
	return b
}

func (w *Writer) appendField(b []byte, s string, quote bool) []byte {
	if w.CSV {
		return w.appendCSV(b, s, quote)
	}
	from := 0 // start of the pending bytes that need no escaping
	for i := 0; i < len(s) && !w.interrupted(i); i++ {
		c := s[i]
		if c > '\r' && c != '\\' && c != w.Delimiter {
			continue
		}
		letter := escapeLetter(c)
		if letter == 0 {
			if c != '\\' && c != w.Delimiter {
				continue
			}
			letter = c
		}
		b = append(append(b, s[from:i]...), '\\', letter)
		from = i + 1
	}
	return append(b, s[from:]...)
}

// plainNumber reports whether v can be written without escaping, because it is printed as an integer and the
// delimiter is a tab.
func (w *Writer) plainNumber(v *datum.Datum, column int) bool {
	return w.Delimiter == '\t' && v.Kind() == datum.KindInt && !w.Columns[column].Type.IsOIDAlias()
}

// needsEscaping reports whether a field in text format may contain characters that must be escaped. It checks eight
// bytes at a time.
func (w *Writer) needsEscaping(field []byte) bool {
	const ones, highest = 0x0101010101010101, 0x8080808080808080
	backslashes, delimiters := uint64(ones*'\\'), ones*uint64(w.Delimiter)
	for ; len(field) >= 8; field = field[8:] {
		x := binary.LittleEndian.Uint64(field)
		y, z := x^backslashes, x^delimiters // a byte is 0 if it is a backslash (y) or the delimiter (z)
		if ((x-ones*('\r'+1))&^x|(y-ones)&^y|(z-ones)&^z)&highest != 0 {
			return true
		}
	}
	for _, c := range field {
		if c <= '\r' || c == '\\' || c == w.Delimiter {
			return true
		}
	}
	return false
}

// escapeLetter returns the letter that escapes a control character in text format, or 0 if there is none.
func escapeLetter(c byte) byte {
	switch c {
	case '\b':
		return 'b'
	case '\f':
		return 'f'
	case '\n':
		return 'n'
	case '\r':
		return 'r'
	case '\t':
		return 't'
	case '\v':
		return 'v'
	}
	return 0
}

// appendCSV appends a CSV field. It quotes the field if quote is true or if the field would otherwise be misread.
func (w *Writer) appendCSV(b []byte, s string, quote bool) []byte {
	special := string([]byte{w.Delimiter, w.Quote, '\r', '\n'})
	if !quote && s != w.Null && !strings.ContainsAny(s, special) && (len(w.Columns) > 1 || s != `\.`) {
		return append(b, s...)
	}
	b = append(b, w.Quote)
	for i := 0; i < len(s) && !w.interrupted(i); i++ {
		if s[i] == w.Quote || s[i] == w.Escape {
			b = append(b, w.Escape)
		}
		b = append(b, s[i])
	}
	return append(b, w.Quote)
}

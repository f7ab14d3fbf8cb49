package datum

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// appendOIDAlias appends a value of regclass or a similar type. OID 0 is printed as "-", and an OID without a name
// as a number.
func appendOIDAlias(dst []byte, d Datum, t Type, f *Format) []byte {
	if d.n == 0 {
		return append(dst, '-')
	}
	if t.isTextSearchName() {
		if name := TextSearchName(t, uint32(d.n)); name != "" {
			return append(dst, name...)
		}
	} else if f != nil && f.Names != nil {
		if name := f.Names.NameOf(t, uint32(d.n)); name != "" {
			return append(dst, name...)
		}
	}
	return strconv.AppendInt(dst, d.n, 10)
}

// parseOIDAlias parses a numeric OID or the name of a catalog object.
func parseOIDAlias(s string, t Type, f *Format) (Datum, error) {
	if s == "-" {
		return NewInt(0), nil
	}
	if s != "" && strings.Trim(s, "0123456789") == "" {
		return parseOID(s, t, f)
	}
	if err := CheckText(s); err != nil {
		return Datum{}, err
	}
	if t.isTextSearchName() {
		oid, err := TextSearchOID(t, s)
		return NewInt(int64(oid)), err
	}
	if f == nil || f.Names == nil {
		return Datum{}, pgerror.NotSupported("name input for type %s without access to the catalog", t)
	}
	oid, err := f.Names.OIDOf(t, s)
	return NewInt(int64(oid)), err
}

// parseXID parses a transaction ID. As in PostgreSQL, non-numeric input yields 0.
func parseXID(s string, _ Type, _ *Format) (Datum, error) {
	s = trimSpace(s)
	end := strings.IndexFunc(s, func(c rune) bool { return c < '0' || c > '9' })
	if end < 0 {
		end = len(s)
	}
	n, _ := strconv.ParseUint(s[:end], 10, 64)
	return NewInt(int64(uint32(n))), nil
}

// parseQuotedChar parses a "char", which is a single byte. A non-ASCII byte is stored in its output form \ooo, and
// the zero byte as the empty string.
func parseQuotedChar(s string, _ Type, f *Format) (Datum, error) {
	if len(s) == 4 && s[0] == '\\' {
		if n, err := strconv.ParseUint(s[1:], 8, 8); err == nil {
			return newQuotedChar(byte(n)), nil
		}
	}
	if s == "" {
		return NewText(""), nil
	}
	return newQuotedChar(s[0]), CheckTextMetered(s, f.meter())
}

func parseQuotedCharBinary(b []byte, _ Type, _ *Format) (Datum, error) {
	if len(b) == 0 {
		return NewText(""), nil
	}
	return newQuotedChar(b[0]), checkLength(b, 1)
}

func newQuotedChar(b byte) Datum {
	switch {
	case b == 0:
		return NewText("")
	case b < 0x80:
		return NewText(string(rune(b)))
	}
	return NewText(string([]byte{'\\', '0' + b>>6, '0' + b>>3&7, '0' + b&7}))
}

func appendQuotedCharBinary(dst []byte, d Datum, _ Type, _ WorkMeter) []byte {
	if len(d.s) == 4 {
		n, _ := strconv.ParseUint(d.s[1:], 8, 8)
		return append(dst, byte(n))
	}
	if d.s == "" {
		return append(dst, 0)
	}
	return append(dst, d.s[0])
}

// NewCatalogVector returns an int2vector or oidvector, which is an array with lower bound 0. It retains elems.
func NewCatalogVector(t Type, elems []Datum) Datum {
	elem, _ := t.Elem()
	return NewArrayDims(elem, []Dim{{int32(len(elems)), 0}}, elems)
}

// appendVector appends the elements of an int2vector or oidvector, separated by spaces.
func appendVector(dst []byte, a *Array) []byte {
	for i, e := range a.Elems {
		if i > 0 {
			dst = append(dst, ' ')
		}
		dst = strconv.AppendInt(dst, e.n, 10)
	}
	return dst
}

func parseVector(s string, t Type, f *Format) (Datum, error) {
	elem, _ := t.Elem()
	p := arrayParser{f: f}
	pace := meteredProgress{meter: f.meter()}
	for field := range strings.FieldsSeq(s) {
		d, err := elem.textInput(len(field))(field, elem, nil)
		if p.pos += len(field) + 1; err == nil {
			err = cmp.Or(pace.reached(p.pos), p.grow())
		}
		if err != nil {
			return Datum{}, err
		}
		p.elems = append(p.elems, d)
	}
	return NewCatalogVector(t, p.elems), nil
}

package datum

import (
	"encoding/binary"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Composite describes a named composite type.
type Composite struct {
	RowType
	// Check enforces the constraints of the fields that are declared with a domain. It is nil if there are none.
	Check func(fields []Datum) error
}

// New returns a value of the type, which retains fields.
func (c *Composite) New(fields []Datum) (Datum, error) {
	if c.Check != nil {
		if err := c.Check(fields); err != nil {
			return Datum{}, err
		}
	}
	return NewRecord(&c.RowType, fields)
}

// Composite looks up a named composite type. It fails with 0A000 if f is nil or has no access to the catalog.
func (f *Format) Composite(t Type) (*Composite, error) {
	if f == nil || f.Names == nil {
		return nil, pgerror.NotSupported("input of a composite type without access to the catalog")
	}
	c := f.Names.Composite(t)
	if c == nil {
		return nil, pgerror.New(pgerror.UndefinedObject, "type with OID %d does not exist", t.OID)
	}
	return c, nil
}

// reserveFields allocates the fields of one value. An array of short literals can need far more memory than its text.
func (c *Composite) reserveFields(f *Format) ([]Datum, error) {
	if err := f.reserve(int64(len(c.Types)) * SlotBytes); err != nil {
		return nil, err
	}
	return make([]Datum, len(c.Types)), nil
}

const asciiSpace = " \t\n\r\v\f"

// parseCompositeText parses (a,b,...), in which an empty field is NULL.
func parseCompositeText(s string, t Type, f *Format) (Datum, error) {
	c, err := f.Composite(t)
	if err != nil {
		return Datum{}, err
	}
	malformedLiteral := func(detail string) (Datum, error) {
		return Datum{}, pgerror.New(pgerror.InvalidTextRepresentation, "malformed record literal: \"%s\"", s).WithDetail("%s", detail)
	}
	rest, ok := strings.CutPrefix(strings.TrimLeft(s, asciiSpace), "(")
	if !ok {
		return malformedLiteral("Missing left parenthesis.")
	}
	fields, err := c.reserveFields(f)
	if err != nil {
		return Datum{}, err
	}
	for i, typ := range c.Types {
		if i > 0 {
			if rest, ok = strings.CutPrefix(rest, ","); !ok {
				return malformedLiteral("Too few columns.")
			}
		}
		if rest != "" && (rest[0] == ',' || rest[0] == ')') {
			continue
		}
		var text string
		if text, rest, err = cutField(rest, f.meter()); err != nil {
			return Datum{}, err
		}
		if rest == "" {
			return malformedLiteral("Unexpected end of input.")
		}
		if fields[i], err = ParseText(text, typ, f); err != nil {
			return Datum{}, err
		}
	}
	if rest, ok = strings.CutPrefix(rest, ")"); !ok {
		return malformedLiteral("Too many columns.")
	}
	if strings.TrimLeft(rest, asciiSpace) != "" {
		return malformedLiteral("Junk after right parenthesis.")
	}
	return c.New(fields)
}

// cutField removes the quotes and escapes from the field at the start of s. rest starts with the comma or
// parenthesis that ends the field, and is empty if the field has no end.
func cutField(s string, m WorkMeter) (text, rest string, err error) {
	var b strings.Builder
	pace, quoted := meteredProgress{meter: m}, false
	for i := 0; i < len(s); i++ {
		if err := pace.reached(i); err != nil {
			return "", "", err
		}
		switch c := s[i]; {
		case !quoted && (c == ',' || c == ')'):
			return b.String(), s[i:], nil
		case i+1 < len(s) && (c == '\\' || quoted && c == '"' && s[i+1] == '"'):
			i++
			b.WriteByte(s[i])
		case c == '"':
			quoted = !quoted
		default:
			b.WriteByte(c)
		}
	}
	return "", "", nil
}

// parseCompositeBinary is the inverse of appendRecordBinary.
func parseCompositeBinary(b []byte, t Type, f *Format) (Datum, error) {
	c, err := f.Composite(t)
	if err != nil {
		return Datum{}, err
	}
	if len(b) < 4 {
		return Datum{}, shortMessage()
	}
	if n := int32(binary.BigEndian.Uint32(b)); int(n) != len(c.Types) {
		return Datum{}, pgerror.New(pgerror.DatatypeMismatch, "wrong number of columns: %d, expected %d", n, len(c.Types))
	}
	b = b[4:]
	fields, err := c.reserveFields(f)
	if err != nil {
		return Datum{}, err
	}
	for i, typ := range c.Types {
		if len(b) < 8 {
			return Datum{}, shortMessage()
		}
		oid, size := binary.BigEndian.Uint32(b), int32(binary.BigEndian.Uint32(b[4:]))
		b = b[8:]
		if !acceptsOID(typ, oid) {
			return Datum{}, pgerror.New(pgerror.DatatypeMismatch, "binary data has type %d (%s) instead of expected %d (%s) in record column %d",
				oid, Type{oid, -1}, typ.OID, typ.WithMod(-1), i+1)
		}
		if size == -1 {
			continue
		}
		if size < 0 || int(size) > len(b) {
			return Datum{}, shortMessage()
		}
		if fields[i], err = ParseBinary(b[:size], typ, f); err != nil {
			return Datum{}, err
		}
		b = b[size:]
	}
	if len(b) > 0 {
		return Datum{}, errTrailing
	}
	return c.New(fields)
}

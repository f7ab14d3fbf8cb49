package datum

import (
	"encoding/binary"
	"fmt"
	"iter"
	"strconv"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// PostgreSQL has no fixed OIDs for the types of extensions. ssmr gives them OIDs just below the range of user-defined types,
// which are the same in every database.
const (
	maxExtensionTypes  = 32
	firstExtensionType = firstUserType - 2*maxExtensionTypes
)

// Budget limits the work and the memory of an operation on values. See WorkMeter and Format.Reserve.
type Budget interface {
	Spend(units int64) error
	ReserveValue(bytes int64) error
}

// Definition describes a type of an extension. Its values have KindBytes. Their stored form is a string whose bytes sort
// in the order of the values, and are equal only for equal values. A stored form is part of the storage format.
//
// The functions that receive a stored form must not panic if it is malformed.
type Definition struct {
	Extension, Name string
	// Number determines the OIDs of the type and its array type. It is between 1 and 31, and must never change.
	Number uint32
	// Incomparable is set if SQL can neither sort nor group the values.
	Incomparable bool
	// LongInput is set if the text form may exceed 160 kB. Parse must then charge the budget as it proceeds.
	LongInput bool

	// Parse converts valid UTF-8 to the stored form. Parse and the next three functions are required.
	Parse        func(s string, b Budget) (string, error)
	ParseBinary  func(in *BinaryInput, b Budget) (string, error)
	AppendText   func(dst []byte, stored string) []byte
	AppendBinary func(dst []byte, stored string) []byte
	// Fields, if set, makes to_json and similar functions write a value as an object instead of a string. It yields
	// names with text values or NULL.
	Fields FieldsFunc

	// Dimensions returns the number of dimensions of a value. If it is set, the type accepts a modifier of up to
	// MaxDimensions, which each value must match.
	Dimensions    func(stored string) int
	MaxDimensions int32
}

// FieldsFunc is the type of Definition.Fields.
type FieldsFunc func(stored string) iter.Seq2[string, Datum]

// Define adds a type and its array type. Call it only to initialize a package-level variable, because readers of the
// types take no lock. It panics if the definition is incomplete, or if its name or its number is taken.
func Define(d Definition) Type {
	oid := firstUserType - 2*(d.Number+1)
	complete := d.Extension != "" && d.Parse != nil && d.ParseBinary != nil && d.AppendText != nil && d.AppendBinary != nil
	if !complete || d.Number >= maxExtensionTypes || infoOf(oid) != nil || typesByName[d.Name] != nil {
		panic(fmt.Sprintf("invalid definition of type %q", d.Name))
	}
	i := &typeInfo{oid: oid, array: oid + 1, name: d.Name, extension: d.Extension, kind: KindBytes, len: -1, category: 'U',
		parse: d.parse, parseBinary: d.parseBinary, fields: d.Fields,
		appendText:   func(dst []byte, v Datum, _ Type, _ WorkMeter) []byte { return d.AppendText(dst, v.s) },
		appendBinary: func(dst []byte, v Datum, _ Type, _ WorkMeter) []byte { return d.AppendBinary(dst, v.s) }}
	if d.Incomparable {
		i.flags |= incomparable
	}
	if d.LongInput {
		i.flags |= longInput
	}
	if d.Dimensions != nil {
		i.modifier, i.maxDimensions, i.fit = dimensionCount, d.MaxDimensions, d.fit
	}
	addTypeAndArray(i)
	return Type{oid, -1}
}

func (d *Definition) parse(s string, _ Type, f *Format) (Datum, error) {
	if err := CheckTextMetered(s, f.meter()); err != nil {
		return Datum{}, err
	}
	stored, err := d.Parse(s, formatBudget{f})
	return NewByteString(stored), err
}

func (d *Definition) parseBinary(b []byte, t Type, f *Format) (Datum, error) {
	if len(b) > maxShortText && !d.LongInput {
		return rejectLongInput("", t, f)
	}
	in := BinaryInput{rest: b}
	stored, err := d.ParseBinary(&in, formatBudget{f})
	switch {
	case in.short:
		err = shortMessage()
	case err == nil && len(in.rest) > 0:
		err = errTrailing
	}
	return NewByteString(stored), err
}

func (d *Definition) fit(v Datum, t Type, _ bool) (Datum, error) {
	if n := d.Dimensions(v.s); t.Mod >= 0 && n != int(t.Mod) {
		return Datum{}, pgerror.New(pgerror.DataException, "expected %d dimensions, not %d", t.Mod, n)
	}
	return v, nil
}

// BinaryInput reads the binary form of a value. After the input has ended early, its methods return zero values, and the
// caller of Definition.ParseBinary reports the error.
type BinaryInput struct {
	rest  []byte
	short bool
}

// Len returns the number of unread bytes.
func (in *BinaryInput) Len() int { return len(in.rest) }

// Short reports whether the input has ended early.
func (in *BinaryInput) Short() bool { return in.short }

// Bytes returns the next n bytes, which the caller must not retain.
func (in *BinaryInput) Bytes(n int) []byte {
	if n < 0 || n > len(in.rest) {
		in.rest, in.short = nil, true
		return nil
	}
	b := in.rest[:n]
	in.rest = in.rest[n:]
	return b
}

// Uint reads an unsigned big-endian integer of up to four bytes.
func (in *BinaryInput) Uint(size int) uint32 {
	var b [4]byte
	copy(b[4-size:], in.Bytes(size))
	return binary.BigEndian.Uint32(b[:])
}

// Text reads n bytes that must be valid UTF-8 without NUL.
func (in *BinaryInput) Text(n int, b Budget) (string, error) {
	s := string(in.Bytes(n))
	return s, CheckTextMetered(s, b)
}

// Extension returns the name of the extension that provides the type or its element type, or "" if there is none.
func (t Type) Extension() string {
	if t.OID < firstExtensionType {
		return ""
	}
	return t.info().extension
}

// ExtensionTypes returns the types of all extensions, without their array types.
func ExtensionTypes() (list []Type) {
	for n := 0; n < len(extensionTypes); n += 2 {
		if i := extensionTypes[n]; i != nil {
			list = append(list, Type{i.oid, -1})
		}
	}
	return list
}

// ExtensionType returns the type of an extension that has the given name. It does not find array types.
func ExtensionType(name string) (Type, bool) {
	if i := typesByName[name]; i != nil && i.extension != "" && i.elem == 0 {
		return Type{i.oid, -1}, true
	}
	return Type{}, false
}

// Fields returns the Definition.Fields of the type, which may be nil.
func (t Type) Fields() FieldsFunc { return t.info().fields }

// AddModifier inserts the modifier of t into name, which is the name of a user-defined type or its array type as a session
// prints it. For example, it turns public.vector[] into public.vector(3)[].
func (t Type) AddModifier(name string) string {
	elem, isArray := t.Elem()
	if !isArray {
		elem = t
	}
	if elem.info().modifier != dimensionCount || t.Mod < 0 {
		return name
	}
	bare := strings.TrimSuffix(name, "[]")
	return bare + "(" + strconv.Itoa(int(t.Mod)) + ")" + name[len(bare):]
}

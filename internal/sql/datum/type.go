package datum

import (
	"strconv"
	"strings"
)

// Type is an SQL type: a PostgreSQL OID and a type modifier. The modifier encodes the length, precision or scale as
// in PostgreSQL, and is -1 if there is none. Types can be compared with ==. Types that differ only in their
// modifier use the same representation of values.
type Type struct {
	OID uint32 `json:"oid"`
	Mod int32  `json:"mod"`
}

// BuiltinTypes returns all types that are not defined in a catalog. These include the array types and the types of extensions.
func BuiltinTypes() []Type {
	list := make([]Type, len(types))
	for n, i := range types {
		list[n] = Type{i.oid, -1}
	}
	return list
}

// ByOID returns the type with the given OID, or false if it is not supported.
func ByOID(oid uint32) (Type, bool) {
	if infoOf(oid) == nil {
		return Type{}, false
	}
	return Type{oid, -1}, true
}

// Name returns the type's name in pg_type, such as "int4" or "_text".
func (t Type) Name() string {
	if name := t.info().name; name != "" {
		return name
	}
	return strconv.FormatUint(uint64(t.OID), 10)
}

// Len returns the type's size as reported in RowDescription, or -1 for a variable-length type.
func (t Type) Len() int16 { return t.info().len }

// Kind returns the kind of the type's non-NULL values. It returns KindNull for Void.
func (t Type) Kind() Kind { return t.info().kind }

// Category returns the type's category for implicit conversions, as in pg_type.typcategory.
func (t Type) Category() byte { return t.info().category }

// IsPreferred reports whether implicit conversions within the category prefer t, as in pg_type.typispreferred.
func (t Type) IsPreferred() bool { return t.has(preferred) }

// IsCollatable reports whether expressions of the type have a collation.
func (t Type) IsCollatable() bool { return t.has(collatable) }

// IsComparable reports whether SQL may sort values of the type and use them as keys.
func (t Type) IsComparable() bool { return !t.has(incomparable) }

// Elem returns the element type of an array type, with the array's modifier. It returns false if t is not an array
// type.
func (t Type) Elem() (Type, bool) {
	i := t.info()
	if i == &userArray {
		return Type{t.OID - 1, t.Mod}, true
	}
	if i.elem != 0 {
		return Type{i.elem, t.Mod}, true
	}
	return Type{}, false
}

// Array returns the array type whose elements have type t, with the same modifier. It returns false if there is
// none.
func (t Type) Array() (Type, bool) {
	if t.IsEnum() || t.IsComposite() {
		return Type{t.OID + 1, t.Mod}, true
	}
	if i := t.info(); i.array != 0 {
		return Type{i.array, t.Mod}, true
	}
	return Type{}, false
}

// IsArray reports whether the type is an array type.
func (t Type) IsArray() bool { return t.Kind() == KindArray }

// Is reports whether the types are the same, ignoring modifiers.
func (t Type) Is(other Type) bool { return t.OID == other.OID }

// WithMod returns the type with another modifier.
func (t Type) WithMod(mod int32) Type { return Type{t.OID, mod} }

// IsInteger reports whether the type is smallint, integer or bigint.
func (t Type) IsInteger() bool {
	return t.OID == Int2.OID || t.OID == Int4.OID || t.OID == Int8.OID
}

// IsFloat reports whether the type is real or double precision.
func (t Type) IsFloat() bool { return t.OID == Float4.OID || t.OID == Float8.OID }

// IsPseudo reports whether t is a pseudo-type, which expressions can have but columns cannot.
func (t Type) IsPseudo() bool { return t.has(pseudo) }

// IsNumeric reports whether t is an integer type, a float type or numeric.
func (t Type) IsNumeric() bool { return t.IsInteger() || t.IsFloat() || t.OID == Numeric.OID }

// IsString reports whether t is text, varchar, char or name. Unknown does not count.
func (t Type) IsString() bool {
	switch t.OID {
	case Text.OID, Varchar.OID, Char.OID, Name.OID:
		return true
	}
	return false
}

// IsOIDAlias reports whether t is an OID alias type such as regclass, whose values are printed as the names of
// catalog objects.
func (t Type) IsOIDAlias() bool { return t.has(oidAlias) }

// IsCatalogVector reports whether t is int2vector or oidvector. These arrays have lower bound 0 and are printed
// without braces.
func (t Type) IsCatalogVector() bool { return t.OID == Int2Vector.OID || t.OID == OIDVector.OID }

// IsDateTime reports whether the type is date, time, timestamp, timestamptz or
// interval.
func (t Type) IsDateTime() bool {
	k := t.Kind()
	return k >= KindDate && k <= KindInterval
}

// VarcharOf returns the type character varying(n).
func VarcharOf(n int) Type { return Type{Varchar.OID, int32(n) + 4} }

// CharOf returns the type character(n).
func CharOf(n int) Type { return Type{Char.OID, int32(n) + 4} }

// NumericOf returns the type numeric(precision, scale).
func NumericOf(precision, scale int) Type {
	return Type{Numeric.OID, int32(precision<<16|scale&0x7ff) + 4}
}

// MaxLen returns the n of character(n) or character varying(n).
func (t Type) MaxLen() (n int, ok bool) {
	if (t.OID == Varchar.OID || t.OID == Char.OID) && t.Mod >= 4 {
		return int(t.Mod) - 4, true
	}
	return 0, false
}

// PrecisionScale returns the modifiers of numeric(precision, scale).
func (t Type) PrecisionScale() (precision, scale int, ok bool) {
	if t.OID != Numeric.OID || t.Mod < 4 {
		return 0, 0, false
	}
	m := t.Mod - 4
	return int(m>>16) & 0xffff, int((m&0x7ff)^1024) - 1024, true
}

// FractionDigits returns the precision p of time(p), timetz(p), timestamp(p), timestamptz(p) or interval(p).
func (t Type) FractionDigits() (p int, ok bool) {
	switch t.info().modifier {
	case secondsPrecision:
		return int(t.Mod), t.Mod >= 0
	case fieldsAndPrecision:
		p := int(t.Mod & 0xffff)
		return p, t.Mod >= 0 && p != 0xffff
	}
	return 0, false
}

// String returns the type's name as used in error messages, such as "character varying(20)".
func (t Type) String() string {
	if e, ok := t.Elem(); ok && !t.IsCatalogVector() {
		return e.String() + "[]"
	}
	i := t.info()
	if i.sql == "" {
		return "oid " + strconv.FormatUint(uint64(t.OID), 10)
	}
	if n, ok := t.MaxLen(); ok {
		return i.sql + "(" + strconv.Itoa(n) + ")"
	}
	if (i.modifier == bitLength || i.modifier == dimensionCount) && t.Mod >= 0 {
		return i.sql + "(" + strconv.Itoa(int(t.Mod)) + ")"
	}
	if p, s, ok := t.PrecisionScale(); ok {
		return i.sql + "(" + strconv.Itoa(p) + "," + strconv.Itoa(s) + ")"
	}
	if i.modifier == fieldsAndPrecision && t.Mod >= 0 {
		return i.sql + intervalModText(t.Mod)
	}
	if p, ok := t.FractionDigits(); ok {
		head, rest, _ := strings.Cut(i.sql, " ")
		return strings.TrimSpace(head + "(" + strconv.Itoa(p) + ") " + rest)
	}
	return i.sql
}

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

// The supported types, without modifiers. Unknown is the type of a quoted literal whose type has not been inferred
// yet. Its values are strings.
var (
	Bool        = Type{16, -1}
	Bytea       = Type{17, -1}
	Name        = Type{19, -1}
	Int8        = Type{20, -1}
	Int2        = Type{21, -1}
	Int4        = Type{23, -1}
	Text        = Type{25, -1}
	OID         = Type{26, -1}
	JSON        = Type{114, -1}
	Float4      = Type{700, -1}
	Float8      = Type{701, -1}
	Unknown     = Type{705, -1}
	Char        = Type{1042, -1} // character(n), also known as bpchar
	Varchar     = Type{1043, -1}
	Date        = Type{1082, -1}
	Time        = Type{1083, -1}
	Timestamp   = Type{1114, -1}
	TimestampTZ = Type{1184, -1}
	Interval    = Type{1186, -1}
	Numeric     = Type{1700, -1}
	Void        = Type{2278, -1}
	UUID        = Type{2950, -1}
	JSONB       = Type{3802, -1}
	CIDR        = Type{650, -1}
	MACAddr     = Type{829, -1}
	Inet        = Type{869, -1}
	TimeTZ      = Type{1266, -1}
	Bit         = Type{1560, -1}
	Varbit      = Type{1562, -1} // bit varying
	JSONPath    = Type{4072, -1}
	Record      = Type{2249, -1} // row values
	RefCursor   = Type{1790, -1} // the name of a cursor

	// The types used by the system catalogs. QuotedChar is the one-byte type "char".
	QuotedChar   = Type{18, -1}
	Int2Vector   = Type{22, -1}
	RegProc      = Type{24, -1}
	TID          = Type{27, -1}
	XID          = Type{28, -1}
	CID          = Type{29, -1}
	OIDVector    = Type{30, -1}
	NodeTree     = Type{194, -1} // an expression, stored as text
	ACLItem      = Type{1033, -1}
	RegProcedure = Type{2202, -1}
	RegOper      = Type{2203, -1}
	RegOperator  = Type{2204, -1}
	RegClass     = Type{2205, -1}
	RegType      = Type{2206, -1}
	RegNamespace = Type{4089, -1}
	RegRole      = Type{4096, -1}
	RegCollation = Type{4191, -1}

	BoolArray     = Type{1000, -1}
	NameArray     = Type{1003, -1}
	Int4Array     = Type{1007, -1}
	TextArray     = Type{1009, -1}
	CharArray     = Type{1014, -1}
	BitArray      = Type{1561, -1}
	VarcharArray  = Type{1015, -1}
	Int8Array     = Type{1016, -1}
	IntervalArray = Type{1187, -1}
	NumericArray  = Type{1231, -1}
	UUIDArray     = Type{2951, -1}
	JSONBArray    = Type{3807, -1}
	RecordArray   = Type{2287, -1}
	TIDArray      = Type{1010, -1}
)

// typeInfo describes a supported type.
type typeInfo struct {
	oid   uint32
	elem  uint32 // OID of the element type; 0 if this is not an array
	array uint32 // OID of the corresponding array type; 0 if there is none
	kind  Kind   // representation of the values
	len   int16  // as in pg_type.typlen
	name  string // as in pg_type.typname
	sql   string // as printed by format_type
}

// types lists the built-in types. Use infoOf to look one up.
var types = [...]typeInfo{
	{16, 0, 1000, KindBool, 1, "bool", "boolean"},
	{17, 0, 1001, KindBytes, -1, "bytea", "bytea"},
	{19, 0, 1003, KindText, 64, "name", "name"},
	{20, 0, 1016, KindInt, 8, "int8", "bigint"},
	{21, 0, 1005, KindInt, 2, "int2", "smallint"},
	{23, 0, 1007, KindInt, 4, "int4", "integer"},
	{25, 0, 1009, KindText, -1, "text", "text"},
	{26, 0, 1028, KindInt, 4, "oid", "oid"},
	{114, 0, 199, KindJSON, -1, "json", "json"},
	{700, 0, 1021, KindFloat, 4, "float4", "real"},
	{701, 0, 1022, KindFloat, 8, "float8", "double precision"},
	{705, 0, 0, KindText, -2, "unknown", "unknown"},
	{1042, 0, 1014, KindText, -1, "bpchar", "character"},
	{1043, 0, 1015, KindText, -1, "varchar", "character varying"},
	{1082, 0, 1182, KindDate, 4, "date", "date"},
	{1083, 0, 1183, KindTime, 8, "time", "time without time zone"},
	{1114, 0, 1115, KindTimestamp, 8, "timestamp", "timestamp without time zone"},
	{1184, 0, 1185, KindTimestampTZ, 8, "timestamptz", "timestamp with time zone"},
	{1186, 0, 1187, KindInterval, 16, "interval", "interval"},
	{1700, 0, 1231, KindNumeric, -1, "numeric", "numeric"},
	{2278, 0, 0, KindNull, 4, "void", "void"},
	{2950, 0, 2951, KindUUID, 16, "uuid", "uuid"},
	{3802, 0, 3807, KindJSONB, -1, "jsonb", "jsonb"},

	{1000, 16, 0, KindArray, -1, "_bool", "boolean[]"},
	{1001, 17, 0, KindArray, -1, "_bytea", "bytea[]"},
	{1003, 19, 0, KindArray, -1, "_name", "name[]"},
	{1005, 21, 0, KindArray, -1, "_int2", "smallint[]"},
	{1007, 23, 0, KindArray, -1, "_int4", "integer[]"},
	{1009, 25, 0, KindArray, -1, "_text", "text[]"},
	{1014, 1042, 0, KindArray, -1, "_bpchar", "character[]"},
	{1015, 1043, 0, KindArray, -1, "_varchar", "character varying[]"},
	{1016, 20, 0, KindArray, -1, "_int8", "bigint[]"},
	{1021, 700, 0, KindArray, -1, "_float4", "real[]"},
	{1022, 701, 0, KindArray, -1, "_float8", "double precision[]"},
	{1028, 26, 0, KindArray, -1, "_oid", "oid[]"},
	{199, 114, 0, KindArray, -1, "_json", "json[]"},
	{1115, 1114, 0, KindArray, -1, "_timestamp", "timestamp without time zone[]"},
	{1182, 1082, 0, KindArray, -1, "_date", "date[]"},
	{1183, 1083, 0, KindArray, -1, "_time", "time without time zone[]"},
	{1185, 1184, 0, KindArray, -1, "_timestamptz", "timestamp with time zone[]"},
	{1187, 1186, 0, KindArray, -1, "_interval", "interval[]"},
	{1231, 1700, 0, KindArray, -1, "_numeric", "numeric[]"},
	{2951, 2950, 0, KindArray, -1, "_uuid", "uuid[]"},
	{3807, 3802, 0, KindArray, -1, "_jsonb", "jsonb[]"},

	{18, 0, 1002, KindText, 1, "char", "\"char\""},
	{22, 21, 0, KindArray, -1, "int2vector", "int2vector"},
	{24, 0, 1008, KindInt, 4, "regproc", "regproc"},
	{28, 0, 1011, KindInt, 4, "xid", "xid"},
	{29, 0, 1012, KindInt, 4, "cid", "cid"},
	{30, 26, 0, KindArray, -1, "oidvector", "oidvector"},
	{194, 0, 0, KindText, -1, "pg_node_tree", "pg_node_tree"},
	{1033, 0, 1034, KindText, 12, "aclitem", "aclitem"},
	{2202, 0, 2207, KindInt, 4, "regprocedure", "regprocedure"},
	{2203, 0, 2208, KindInt, 4, "regoper", "regoper"},
	{2204, 0, 2209, KindInt, 4, "regoperator", "regoperator"},
	{2205, 0, 2210, KindInt, 4, "regclass", "regclass"},
	{2206, 0, 2211, KindInt, 4, "regtype", "regtype"},
	{4089, 0, 4090, KindInt, 4, "regnamespace", "regnamespace"},
	{4096, 0, 4097, KindInt, 4, "regrole", "regrole"},
	{4191, 0, 4192, KindInt, 4, "regcollation", "regcollation"},

	{1002, 18, 0, KindArray, -1, "_char", "\"char\"[]"},
	{1008, 24, 0, KindArray, -1, "_regproc", "regproc[]"},
	{1011, 28, 0, KindArray, -1, "_xid", "xid[]"},
	{1012, 29, 0, KindArray, -1, "_cid", "cid[]"},
	{1034, 1033, 0, KindArray, -1, "_aclitem", "aclitem[]"},
	{2207, 2202, 0, KindArray, -1, "_regprocedure", "regprocedure[]"},
	{2208, 2203, 0, KindArray, -1, "_regoper", "regoper[]"},
	{2209, 2204, 0, KindArray, -1, "_regoperator", "regoperator[]"},
	{2210, 2205, 0, KindArray, -1, "_regclass", "regclass[]"},
	{2211, 2206, 0, KindArray, -1, "_regtype", "regtype[]"},
	{4090, 4089, 0, KindArray, -1, "_regnamespace", "regnamespace[]"},
	{4097, 4096, 0, KindArray, -1, "_regrole", "regrole[]"},
	{4192, 4191, 0, KindArray, -1, "_regcollation", "regcollation[]"},

	{650, 0, 651, KindBytes, -1, "cidr", "cidr"},
	{829, 0, 1040, KindBytes, 6, "macaddr", "macaddr"},
	{869, 0, 1041, KindBytes, -1, "inet", "inet"},
	{651, 650, 0, KindArray, -1, "_cidr", "cidr[]"},
	{1040, 829, 0, KindArray, -1, "_macaddr", "macaddr[]"},
	{1041, 869, 0, KindArray, -1, "_inet", "inet[]"},

	{1560, 0, 1561, KindBytes, -1, "bit", "bit"},
	{1562, 0, 1563, KindBytes, -1, "varbit", "bit varying"},
	{1561, 1560, 0, KindArray, -1, "_bit", "bit[]"},
	{1563, 1562, 0, KindArray, -1, "_varbit", "bit varying[]"},
	{1266, 0, 1270, KindBytes, 12, "timetz", "time with time zone"},
	{1270, 1266, 0, KindArray, -1, "_timetz", "time with time zone[]"},
	{4072, 0, 4073, KindText, -1, "jsonpath", "jsonpath"},
	{4073, 4072, 0, KindArray, -1, "_jsonpath", "jsonpath[]"},
	{2249, 0, 2287, KindRecord, -1, "record", "record"},
	{2287, 2249, 0, KindArray, -1, "_record", "record[]"},
	{27, 0, 1010, KindBytes, 6, "tid", "tid"},
	{1010, 27, 0, KindArray, -1, "_tid", "tid[]"},

	{3614, 0, 3643, KindBytes, -1, "tsvector", "tsvector"},
	{3615, 0, 3645, KindBytes, -1, "tsquery", "tsquery"},
	{3734, 0, 3735, KindInt, 4, "regconfig", "regconfig"},
	{3769, 0, 3770, KindInt, 4, "regdictionary", "regdictionary"},
	{3643, 3614, 0, KindArray, -1, "_tsvector", "tsvector[]"},
	{3645, 3615, 0, KindArray, -1, "_tsquery", "tsquery[]"},
	{3735, 3734, 0, KindArray, -1, "_regconfig", "regconfig[]"},
	{3770, 3769, 0, KindArray, -1, "_regdictionary", "regdictionary[]"},

	{1790, 0, 2201, KindText, -1, "refcursor", "refcursor"},
	{2201, 1790, 0, KindArray, -1, "_refcursor", "refcursor[]"},

	{oidCIText, 0, oidCITextArray, KindCIText, -1, "citext", "citext"},
	{oidCITextArray, oidCIText, 0, KindArray, -1, "_citext", "citext[]"},
}

// typeIndex maps a built-in OID to its one-based position in types. An array suffices because these OIDs are small.
var typeIndex = [4200]uint8{
	16: 1, 17: 2, 19: 3, 20: 4, 21: 5, 23: 6, 25: 7, 26: 8, 114: 9, 700: 10,
	701: 11, 705: 12, 1042: 13, 1043: 14, 1082: 15, 1083: 16, 1114: 17, 1184: 18, 1186: 19, 1700: 20,
	2278: 21, 2950: 22, 3802: 23, 1000: 24, 1001: 25, 1003: 26, 1005: 27, 1007: 28, 1009: 29, 1014: 30,
	1015: 31, 1016: 32, 1021: 33, 1022: 34, 1028: 35, 199: 36, 1115: 37, 1182: 38, 1183: 39, 1185: 40,
	1187: 41, 1231: 42, 2951: 43, 3807: 44, 18: 45, 22: 46, 24: 47, 28: 48, 29: 49, 30: 50,
	194: 51, 1033: 52, 2202: 53, 2203: 54, 2204: 55, 2205: 56, 2206: 57, 4089: 58, 4096: 59, 4191: 60,
	1002: 61, 1008: 62, 1011: 63, 1012: 64, 1034: 65, 2207: 66, 2208: 67, 2209: 68, 2210: 69, 2211: 70,
	4090: 71, 4097: 72, 4192: 73, 650: 74, 829: 75, 869: 76, 651: 77, 1040: 78, 1041: 79,
	1560: 80, 1562: 81, 1561: 82, 1563: 83, 1266: 84, 1270: 85, 4072: 86, 4073: 87, 2249: 88, 2287: 89, 27: 90, 1010: 91,
	3614: 92, 3615: 93, 3734: 94, 3769: 95, 3643: 96, 3645: 97, 3735: 98, 3770: 99, 1790: 100, 2201: 101,
}

// infoOf returns the description of a type, or nil if the OID is not supported.
func infoOf(oid uint32) *typeInfo {
	if oid < uint32(len(typeIndex)) {
		if i := typeIndex[oid]; i > 0 {
			return &types[i-1]
		}
	}
	return userType(oid)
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
	if i := infoOf(t.OID); i != nil && i.name != "" {
		return i.name
	}
	return strconv.FormatUint(uint64(t.OID), 10)
}

// Len returns the type's size as reported in RowDescription, or -1 for a variable-length type.
func (t Type) Len() int16 {
	if i := infoOf(t.OID); i != nil {
		return i.len
	}
	return -1
}

// Kind returns the kind of the type's non-NULL values. It returns KindNull for Void.
func (t Type) Kind() Kind {
	if i := infoOf(t.OID); i != nil {
		return i.kind
	}
	return KindNull
}

// Elem returns the element type of an array type, with the array's modifier. It returns false if t is not an array
// type.
func (t Type) Elem() (Type, bool) {
	if userType(t.OID) == &userArray {
		return Type{t.OID - 1, t.Mod}, true
	}
	if i := infoOf(t.OID); i != nil && i.elem != 0 {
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
	if i := infoOf(t.OID); i != nil && i.array != 0 {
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
func (t Type) IsPseudo() bool {
	switch t.OID {
	case Unknown.OID, Void.OID, Record.OID, RecordArray.OID:
		return true
	}
	return false
}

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
func (t Type) IsOIDAlias() bool {
	switch t.OID {
	case RegProc.OID, RegProcedure.OID, RegOper.OID, RegOperator.OID, RegClass.OID, RegType.OID,
		RegNamespace.OID, RegRole.OID, RegCollation.OID, RegConfig.OID, RegDictionary.OID:
		return true
	}
	return false
}

// unsigned reports whether the type's values are unsigned 32-bit integers.
func (t Type) unsigned() bool {
	return t.OID == OID.OID || t.OID == XID.OID || t.OID == CID.OID || t.IsOIDAlias()
}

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
	switch t.OID {
	case Time.OID, TimeTZ.OID, Timestamp.OID, TimestampTZ.OID:
		return int(t.Mod), t.Mod >= 0
	case Interval.OID:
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
	i := infoOf(t.OID)
	if i == nil || i.sql == "" {
		return "oid " + strconv.FormatUint(uint64(t.OID), 10)
	}
	if n, ok := t.MaxLen(); ok {
		return i.sql + "(" + strconv.Itoa(n) + ")"
	}
	if t.IsBits() && t.Mod >= 0 {
		return i.sql + "(" + strconv.Itoa(int(t.Mod)) + ")"
	}
	if p, s, ok := t.PrecisionScale(); ok {
		return "numeric(" + strconv.Itoa(p) + "," + strconv.Itoa(s) + ")"
	}
	if t.OID == Interval.OID && t.Mod >= 0 {
		return "interval" + intervalModText(t.Mod)
	}
	if p, ok := t.FractionDigits(); ok {
		head, rest, _ := strings.Cut(i.sql, " ")
		return strings.TrimSpace(head + "(" + strconv.Itoa(p) + ") " + rest)
	}
	return i.sql
}

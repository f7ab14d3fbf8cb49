package datum

// The types that Go code refers to, without modifiers. Unknown is the type of a quoted literal whose type has not been
// inferred yet. Its values are strings.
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
	TSVector    = Type{3614, -1} // holds a textsearch.Vector
	TSQuery     = Type{3615, -1} // holds a textsearch.Query
	LSN         = Type{3220, -1} // pg_lsn
	Point       = Type{600, -1}
	XID8        = Type{5069, -1}

	// The types used by the system catalogs. QuotedChar is the one-byte type "char".
	QuotedChar    = Type{18, -1}
	Int2Vector    = Type{22, -1}
	RegProc       = Type{24, -1}
	TID           = Type{27, -1}
	XID           = Type{28, -1}
	CID           = Type{29, -1}
	OIDVector     = Type{30, -1}
	NodeTree      = Type{194, -1} // an expression, stored as text
	ACLItem       = Type{1033, -1}
	RegProcedure  = Type{2202, -1}
	RegOper       = Type{2203, -1}
	RegOperator   = Type{2204, -1}
	RegClass      = Type{2205, -1}
	RegType       = Type{2206, -1}
	RegNamespace  = Type{4089, -1}
	RegRole       = Type{4096, -1}
	RegCollation  = Type{4191, -1}
	RegConfig     = Type{3734, -1}
	RegDictionary = Type{3769, -1}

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
	PointArray    = Type{1017, -1}
	XID8Array     = Type{271, -1}
)

// definitions has one element for each built-in type other than the array types, which are derived from it.
// CONTRIBUTING.md explains how to add one.
var definitions = [...]typeInfo{
	{oid: Bool.OID, array: BoolArray.OID, name: "bool", sql: "boolean",
		kind: KindBool, len: 1, category: 'B', flags: preferred, parse: parseBool},

	{oid: Int2.OID, array: 1005, name: "int2", sql: "smallint",
		kind: KindInt, len: 2, category: 'N', parse: parseInteger},
	{oid: Int4.OID, array: Int4Array.OID, name: "int4", sql: "integer", aliases: []string{"int"},
		kind: KindInt, len: 4, category: 'N', parse: parseInteger},
	{oid: Int8.OID, array: Int8Array.OID, name: "int8", sql: "bigint",
		kind: KindInt, len: 8, category: 'N', parse: parseInteger},
	{oid: Float4.OID, array: 1021, name: "float4", sql: "real",
		kind: KindFloat, len: 4, category: 'N', parse: parseFloatValue},
	{oid: Float8.OID, array: 1022, name: "float8", sql: "double precision", aliases: []string{"float", "double"},
		kind: KindFloat, len: 8, category: 'N', flags: preferred, parse: parseFloatValue},
	{oid: Numeric.OID, array: NumericArray.OID, name: "numeric", aliases: []string{"decimal", "dec"},
		kind: KindNumeric, len: -1, category: 'N', modifier: precisionAndScale, parse: parseNumeric},

	{oid: Text.OID, array: TextArray.OID, name: "text",
		kind: KindText, len: -1, category: 'S', flags: preferred | collatable, parse: parseString},
	{oid: Varchar.OID, array: VarcharArray.OID, name: "varchar", sql: "character varying",
		aliases: []string{"char varying", "nchar varying", "national character varying", "national char varying"},
		kind:    KindText, len: -1, category: 'S', flags: collatable, modifier: charLength, parse: parseString},
	{oid: Char.OID, array: CharArray.OID, name: "bpchar", sql: "character",
		aliases: []string{"nchar", "national character", "national char"},
		kind:    KindText, len: -1, category: 'S', flags: collatable, modifier: charLength, parse: parseString},
	{oid: Name.OID, array: NameArray.OID, name: "name",
		kind: KindText, len: 64, category: 'S', flags: collatable, parse: parseString},
	{oid: oidCIText, array: oidCITextArray, name: "citext", extension: "citext",
		kind: KindCIText, len: -1, category: 'S', flags: collatable, parse: parseCIText},

	{oid: Date.OID, array: 1182, name: "date",
		kind: KindDate, len: 4, category: 'D', parse: parseDate},
	{oid: Time.OID, array: 1183, name: "time", sql: "time without time zone",
		kind: KindTime, len: 8, category: 'D', modifier: secondsPrecision, parse: parseTime},
	{oid: TimeTZ.OID, array: 1270, name: "timetz", sql: "time with time zone",
		kind: KindBytes, len: 12, category: 'D', modifier: secondsPrecision, fit: fitTimeTZ,
		parse: parseTimeTZ, appendText: appendTimeTZ, parseBinary: parseTimeTZBinary, appendBinary: appendTimeTZBinary},
	{oid: Timestamp.OID, array: 1115, name: "timestamp", sql: "timestamp without time zone",
		kind: KindTimestamp, len: 8, category: 'D', modifier: secondsPrecision, parse: parseTimestamp},
	{oid: TimestampTZ.OID, array: 1185, name: "timestamptz", sql: "timestamp with time zone",
		kind: KindTimestampTZ, len: 8, category: 'D', flags: preferred, modifier: secondsPrecision, parse: parseTimestampTZ},
	{oid: Interval.OID, array: IntervalArray.OID, name: "interval",
		kind: KindInterval, len: 16, category: 'T', flags: preferred, modifier: fieldsAndPrecision, parse: parseInterval},

	{oid: Bytea.OID, array: 1001, name: "bytea",
		kind: KindBytes, len: -1, category: 'U', flags: longInput, parse: parseBytea},
	{oid: Bit.OID, array: BitArray.OID, name: "bit",
		kind: KindBytes, len: -1, category: 'V', flags: longInput, modifier: bitLength, fit: fitBits,
		parse: parseBits, appendText: appendBits, parseBinary: parseBitsBinary, appendBinary: appendBitsBinary},
	{oid: Varbit.OID, array: 1563, name: "varbit", sql: "bit varying",
		kind: KindBytes, len: -1, category: 'V', flags: preferred | longInput, modifier: bitLength, fit: fitBits,
		parse: parseBits, appendText: appendBits, parseBinary: parseBitsBinary, appendBinary: appendBitsBinary},
	{oid: UUID.OID, array: UUIDArray.OID, name: "uuid",
		kind: KindUUID, len: 16, category: 'U', parse: parseUUID},

	{oid: Inet.OID, array: 1041, name: "inet",
		kind: KindBytes, len: -1, category: 'I', flags: preferred,
		parse: parseNetwork, appendText: appendNetwork, parseBinary: parseNetworkBinary, appendBinary: appendNetworkBinary},
	{oid: CIDR.OID, array: 651, name: "cidr",
		kind: KindBytes, len: -1, category: 'I',
		parse: parseNetwork, appendText: appendNetwork, parseBinary: parseNetworkBinary, appendBinary: appendNetworkBinary},
	{oid: MACAddr.OID, array: 1040, name: "macaddr",
		kind: KindBytes, len: 6, category: 'U', parse: parseMAC, appendText: appendMAC},
	{oid: LSN.OID, array: 3221, name: "pg_lsn",
		kind: KindBytes, len: 8, category: 'U', parse: parseLSN, appendText: appendLSN},
	{oid: XID8.OID, array: XID8Array.OID, name: "xid8",
		kind: KindBytes, len: 8, category: 'U', parse: parseXID8, appendText: appendXID8},

	{oid: Point.OID, array: PointArray.OID, name: "point",
		kind: KindBytes, len: 16, category: 'G', flags: incomparable, parse: parsePoint, appendText: appendPoint},

	{oid: JSON.OID, array: 199, name: "json",
		kind: KindJSON, len: -1, category: 'U', flags: incomparable, parse: parseJSON},
	{oid: JSONB.OID, array: JSONBArray.OID, name: "jsonb",
		kind: KindJSONB, len: -1, category: 'U', parse: parseJSONB, parseBinary: parseVersionedText},
	{oid: JSONPath.OID, array: 4073, name: "jsonpath",
		kind: KindText, len: -1, category: 'U',
		parse: parseJSONPath, parseBinary: parseVersionedText, appendBinary: appendVersionedText},

	{oid: TSVector.OID, array: 3643, name: "tsvector",
		kind: KindBytes, len: -1, category: 'U', flags: longInput,
		parse: parseTSVector, appendText: appendTSVector, parseBinary: parseTSVectorBinary, appendBinary: appendTSVectorBinary},
	{oid: TSQuery.OID, array: 3645, name: "tsquery",
		kind: KindBytes, len: -1, category: 'U', flags: longInput,
		parse: parseTSQuery, appendText: appendTSQuery, parseBinary: parseTSQueryBinary, appendBinary: appendTSQueryBinary},

	defineRange(3904, 3905, "int4range"), defineMultirange(4451, 6150, "int4multirange"),
	defineRange(3926, 3927, "int8range"), defineMultirange(4536, 6157, "int8multirange"),
	defineRange(3906, 3907, "numrange"), defineMultirange(4532, 6151, "nummultirange"),
	defineRange(3912, 3913, "daterange"), defineMultirange(4535, 6155, "datemultirange"),
	defineRange(3908, 3909, "tsrange"), defineMultirange(4533, 6152, "tsmultirange"),
	defineRange(3910, 3911, "tstzrange"), defineMultirange(4534, 6153, "tstzmultirange"),

	{oid: RefCursor.OID, array: 2201, name: "refcursor",
		kind: KindText, len: -1, category: 'U', parse: parseString},
	{oid: Unknown.OID, name: "unknown",
		kind: KindText, len: -2, category: 'X', flags: pseudo | collatable, parse: parseString},
	{oid: Void.OID, name: "void",
		kind: KindNull, len: 4, category: 'P', flags: pseudo, parse: parseString},
	{oid: Record.OID, array: RecordArray.OID, name: "record",
		kind: KindRecord, len: -1, category: 'P', flags: pseudo, parse: rejectRecordInput},

	{oid: OID.OID, array: 1028, name: "oid",
		kind: KindInt, len: 4, category: 'N', flags: preferred | unsigned, parse: parseOID},
	{oid: XID.OID, array: 1011, name: "xid",
		kind: KindInt, len: 4, category: 'U', flags: unsigned, parse: parseXID},
	{oid: CID.OID, array: 1012, name: "cid",
		kind: KindInt, len: 4, category: 'U', flags: unsigned, parse: parseXID},
	{oid: TID.OID, array: TIDArray.OID, name: "tid",
		kind: KindBytes, len: 6, category: 'U',
		parse: parseTID, appendText: appendTID, parseBinary: parseTIDBinary, appendBinary: appendTIDBinary},
	{oid: QuotedChar.OID, array: 1002, name: "char", sql: `"char"`,
		kind: KindText, len: 1, category: 'Z',
		parse: parseQuotedChar, parseBinary: parseQuotedCharBinary, appendBinary: appendQuotedCharBinary},
	{oid: Int2Vector.OID, elem: Int2.OID, name: "int2vector",
		kind: KindArray, len: -1, category: 'A', parse: parseVector},
	{oid: OIDVector.OID, elem: OID.OID, name: "oidvector",
		kind: KindArray, len: -1, category: 'A', parse: parseVector},
	{oid: NodeTree.OID, name: "pg_node_tree",
		kind: KindText, len: -1, category: 'Z', flags: collatable, parse: rejectInput},
	{oid: ACLItem.OID, array: 1034, name: "aclitem",
		kind: KindText, len: 12, category: 'U', parse: rejectInput},

	defineOIDAlias(RegProc, 1008, "regproc"),
	defineOIDAlias(RegProcedure, 2207, "regprocedure"),
	defineOIDAlias(RegOper, 2208, "regoper"),
	defineOIDAlias(RegOperator, 2209, "regoperator"),
	defineOIDAlias(RegClass, 2210, "regclass"),
	defineOIDAlias(RegType, 2211, "regtype"),
	defineOIDAlias(RegNamespace, 4090, "regnamespace"),
	defineOIDAlias(RegRole, 4097, "regrole"),
	defineOIDAlias(RegCollation, 4192, "regcollation"),
	defineOIDAlias(RegConfig, 3735, "regconfig"),
	defineOIDAlias(RegDictionary, 3770, "regdictionary"),
}

func defineOIDAlias(t Type, array uint32, name string) typeInfo {
	return typeInfo{oid: t.OID, array: array, name: name,
		kind: KindInt, len: 4, category: 'N', flags: unsigned | oidAlias, parse: parseOIDAlias}
}

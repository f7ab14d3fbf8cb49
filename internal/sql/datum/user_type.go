package datum

// Each sort of user-defined type has its own OID range, so that the kind of a value can be derived from its OID
// without the catalog. A type has an even OID, and its array type has the next one. The ranges are stored on disk.
const (
	userTypeRange = 1 << 29 // the size of each range

	firstUserType  = 1 * userTypeRange // enums and domains
	firstComposite = 2 * userTypeRange // CREATE TYPE ... AS (...)
	firstTableRow  = 3 * userTypeRange // the row types of tables and views
	firstRangeType = 4 * userTypeRange // reserved for range types
)

func userTypeOID(first, n uint32) uint32 { return first | n<<1&(userTypeRange-1) }

// EnumOID returns the OID of the enum or domain whose catalog ID is n.
func EnumOID(n uint32) uint32 { return userTypeOID(firstUserType, n) }

// CompositeOID returns the OID of the composite type whose catalog ID is n.
func CompositeOID(n uint32) uint32 { return userTypeOID(firstComposite, n) }

// TableRow returns the row type of the table or view with the given OID.
func TableRow(table uint32) Type { return Type{userTypeOID(firstTableRow, table), -1} }

// CatalogNumber is the inverse of EnumOID, CompositeOID and TableRow. It returns other OIDs unchanged.
func CatalogNumber(oid uint32) uint32 {
	if oid < firstUserType {
		return oid
	}
	return oid % userTypeRange >> 1
}

// IsEnum reports whether the type is an enum.
func (t Type) IsEnum() bool { return t.OID >= firstUserType && t.OID < firstComposite && t.OID&1 == 0 }

// IsComposite reports whether t is a named composite type, which includes the row type of a table. It is false for
// Record. The values of all of them have KindRecord.
func (t Type) IsComposite() bool {
	return t.OID >= firstComposite && t.OID < firstRangeType && t.OID&1 == 0
}

// IsTableRow reports whether t is the row type of a table or view.
func (t Type) IsTableRow() bool { return t.IsComposite() && t.OID >= firstTableRow }

// IsUserDefined reports whether t is an enum, a named composite type, the type of an extension, or an array of one of them.
func (t Type) IsUserDefined() bool { return userType(t.OID) != nil }

// MayHoldEnums reports whether t is an enum, a composite type, record, or an array of one of them.
func (t Type) MayHoldEnums() bool {
	return t.OID >= firstUserType && t.OID < firstRangeType || t.OID == Record.OID || t.OID == RecordArray.OID
}

// The type information that all enums, all composite types and all arrays of either share.
var (
	enumType      = typeInfo{kind: KindEnum, len: 4, category: 'E'}
	compositeType = typeInfo{kind: KindRecord, len: -1, category: 'C'}
	userArray     = typeInfo{kind: KindArray, len: -1, category: 'A'}
)

func userType(oid uint32) *typeInfo {
	switch {
	case oid-firstExtensionType < uint32(len(extensionTypes)):
		return extensionTypes[oid-firstExtensionType]
	case oid < firstUserType || oid >= firstRangeType:
		return nil
	case oid&1 == 1:
		return &userArray
	case oid < firstComposite:
		return &enumType
	}
	return &compositeType
}

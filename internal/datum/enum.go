package datum

import "github.com/ssmr/ssmr/internal/pgerror"

// User-defined types have their own OID range, so that the kind of a value can be derived from its OID without the
// catalog. An enum has an even OID, and its array type has the next one.
const (
	firstUserType = 1 << 29
	endUserTypes  = 1 << 30
)

// EnumOID returns the OID of the enum whose catalog ID is n.
func EnumOID(n uint32) uint32 { return firstUserType | n<<1&(firstUserType-1) }

// CatalogNumber is the inverse of EnumOID. It returns other OIDs unchanged.
func CatalogNumber(oid uint32) uint32 {
	if oid < firstUserType {
		return oid
	}
	return oid &^ firstUserType >> 1
}

// IsEnum reports whether the type is an enum.
func (t Type) IsEnum() bool { return t.OID >= firstUserType && t.OID < endUserTypes && t.OID&1 == 0 }

// enumType and enumArray are the type information shared by all enums and by all arrays of enums.
var (
	enumType  = typeInfo{kind: KindEnum, len: 4}
	enumArray = typeInfo{kind: KindArray, len: -1}
)

func userType(oid uint32) *typeInfo {
	switch {
	case oid == oidCIText:
		return &types[len(types)-2]
	case oid == oidCITextArray:
		return &types[len(types)-1]
	case oid < firstUserType || oid >= endUserTypes:
		return nil
	case oid&1 == 0:
		return &enumType
	}
	return &enumArray
}

// NewEnum returns an enum value. The value carries its sort order and its label, so that it can be compared and
// printed without the catalog.
func NewEnum(place int64, label string) Datum { return Datum{kind: KindEnum, n: place, s: label} }

// IsUserDefined reports whether t is an enum, citext, or an array of one of them.
func (t Type) IsUserDefined() bool { return userType(t.OID) != nil }

// EnumOrder returns the sort order of an enum value within its type.
func (d Datum) EnumOrder() int64 {
	if d.kind != KindEnum {
		return 0
	}
	return d.n
}

// parseEnum returns the value of enum t that has the label s.
func parseEnum(s string, t Type, f *Format) (Datum, error) {
	if err := CheckText(s); err != nil {
		return Datum{}, err
	}
	if f == nil || f.Names == nil {
		return Datum{}, pgerror.NotSupported("enum label input without access to the catalog")
	}
	name, values := f.Names.EnumValues(t)
	for _, v := range values {
		if v.s == s {
			return v, nil
		}
	}
	return Datum{}, InvalidEnumLabel(name, s)
}

// InvalidEnumLabel returns the error for a string that is not a label of the enum.
func InvalidEnumLabel(enum, label string) error {
	return pgerror.New(pgerror.InvalidTextRepresentation, "invalid input value for enum %s: \"%s\"", enum, label)
}

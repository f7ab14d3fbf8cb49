package datum

import "github.com/ssmr/ssmr/internal/pgerror"

// Types that users have made have numbers of their own: from their numbers alone everybody knows what
// their values are, also who does not know the catalog. An enum has an even one, and arrays of it the next.
const (
	firstUserType = 1 << 29
	endUserTypes  = 1 << 30
)

// EnumOID is the number of the enum that is the n-th thing in the catalog.
func EnumOID(n uint32) uint32 { return firstUserType | n<<1&(firstUserType-1) }

// CatalogNumber is n for the EnumOID of n. Other numbers of the catalog are their own.
func CatalogNumber(oid uint32) uint32 {
	if oid < firstUserType {
		return oid
	}
	return oid &^ firstUserType >> 1
}

// IsEnum reports whether the type is an enum.
func (t Type) IsEnum() bool { return t.OID >= firstUserType && t.OID < endUserTypes && t.OID&1 == 0 }

// enumType and enumArray are what is known of all enums, and of arrays of them.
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

// NewEnum makes a value of an enum. It knows its place in the order of the type's values, and its label,
// so that who compares or writes it need not know the type.
func NewEnum(place int64, label string) Datum { return Datum{kind: KindEnum, n: place, s: label} }

// OfUser reports whether a user has made the type.
func (t Type) OfUser() bool { return userType(t.OID) != nil }

// Place is the place of an enum's value in the order of its type.
func (d Datum) Place() int64 {
	if d.kind != KindEnum {
		return 0
	}
	return d.n
}

// parseEnum finds the value of an enum that has a label.
func parseEnum(s string, t Type, f *Format) (Datum, error) {
	if err := CheckText(s); err != nil {
		return Datum{}, err
	}
	if f == nil || f.Names == nil {
		return Datum{}, pgerror.NotSupported("a label of an enum in a place where the catalog is not known")
	}
	name, values := f.Names.EnumValues(t)
	for _, v := range values {
		if v.s == s {
			return v, nil
		}
	}
	return Datum{}, NoLabel(name, s)
}

// NoLabel is the error of a text that is no value of an enum.
func NoLabel(enum, label string) error {
	return pgerror.New(pgerror.InvalidTextRepresentation, "invalid input value for enum %s: \"%s\"", enum, label)
}

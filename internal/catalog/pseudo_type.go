package catalog

import "github.com/ssmr/ssmr/internal/sql/datum"

// The pseudo-types that only the signature of a routine can have. No value has one of these types, so package datum
// does not know them.
var (
	TriggerType           = datum.Type{OID: 2279, Mod: -1}
	AnyType               = datum.Type{OID: 2276, Mod: -1}
	AnyArray              = datum.Type{OID: 2277, Mod: -1}
	AnyElement            = datum.Type{OID: 2283, Mod: -1}
	AnyNonArray           = datum.Type{OID: 2776, Mod: -1}
	AnyEnum               = datum.Type{OID: 3500, Mod: -1}
	AnyRange              = datum.Type{OID: 3831, Mod: -1}
	AnyMultirange         = datum.Type{OID: 4537, Mod: -1}
	AnyCompatible         = datum.Type{OID: 5077, Mod: -1}
	AnyCompatibleArray    = datum.Type{OID: 5078, Mod: -1}
	AnyCompatibleNonArray = datum.Type{OID: 5079, Mod: -1}
)

var signatureTypes = map[string]datum.Type{
	"trigger": TriggerType, "any": AnyType, "anyarray": AnyArray, "anyelement": AnyElement, "anynonarray": AnyNonArray, "anyenum": AnyEnum,
	"anycompatible": AnyCompatible, "anycompatiblearray": AnyCompatibleArray, "anycompatiblenonarray": AnyCompatibleNonArray,
	"anyrange": AnyRange, "anymultirange": AnyMultirange,
}

// PseudoType returns the pseudo-type with the given name, if only the signature of a routine can have it.
func PseudoType(name string) (datum.Type, bool) {
	t, ok := signatureTypes[name]
	return t, ok
}

// PseudoTypeName is the inverse of PseudoType. It returns "" for any other type.
func PseudoTypeName(t datum.Type) string {
	for name, pseudo := range signatureTypes {
		if pseudo.Is(t) {
			return name
		}
	}
	return ""
}

// PolymorphicFamily returns AnyElement or AnyCompatible if t is a polymorphic type, and the zero Type otherwise. The
// types of one family are resolved together.
func PolymorphicFamily(t datum.Type) datum.Type {
	switch t.OID {
	case AnyElement.OID, AnyArray.OID, AnyNonArray.OID, AnyEnum.OID, AnyRange.OID, AnyMultirange.OID:
		return AnyElement
	case AnyCompatible.OID, AnyCompatibleArray.OID, AnyCompatibleNonArray.OID:
		return AnyCompatible
	}
	return datum.Type{}
}

// IsPolymorphic reports whether the arguments of a call determine the actual type of t.
func IsPolymorphic(t datum.Type) bool { return PolymorphicFamily(t).OID != 0 }

// IsPolymorphicRange reports whether t is anyrange or anymultirange.
func IsPolymorphicRange(t datum.Type) bool { return t.Is(AnyRange) || t.Is(AnyMultirange) }

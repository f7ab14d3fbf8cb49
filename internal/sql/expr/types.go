package expr

import "github.com/ssmr/ssmr/internal/sql/datum"

// The PostgreSQL OIDs of the polymorphic pseudo-types used in function declarations.
const (
	oidAny                = 2276
	oidAnyArray           = 2277
	oidAnyElement         = 2283
	oidAnyNonArray        = 2776
	oidAnyEnum            = 3500
	oidAnyRange           = 3831
	oidAnyMultirange      = 4537
	oidAnyCompatible      = 5077
	oidAnyCompatibleArray = 5078
	oidAnyCompatibleNon   = 5079
)

// typeOf returns the type with the given OID and no modifier.
func typeOf(oid uint32) datum.Type { return datum.Type{OID: oid, Mod: -1} }

// base returns t without its type modifier.
func base(t datum.Type) datum.Type {
	t.Mod = -1
	return t
}

func polymorphic(oid uint32) bool {
	switch oid {
	case oidAny, oidAnyArray, oidAnyElement, oidAnyNonArray, oidAnyEnum, oidAnyCompatible, oidAnyCompatibleArray, oidAnyCompatibleNon,
		oidAnyRange, oidAnyMultirange:
		return true
	}
	return false
}

// category returns the type's category, as in pg_type.typcategory.
func category(t datum.Type) byte {
	if polymorphic(t.OID) {
		return 'P'
	}
	return t.Category()
}

// preferred reports whether t is a preferred type of category cat, as in pg_type.typispreferred.
func preferred(cat byte, t datum.Type) bool { return t.IsPreferred() && t.Category() == cat }

// typeName returns the name of a type or pseudo-type for error messages.
func typeName(t datum.Type) string {
	switch t.OID {
	case oidAny:
		return `"any"`
	case oidAnyArray:
		return "anyarray"
	case oidAnyElement:
		return "anyelement"
	case oidAnyNonArray:
		return "anynonarray"
	case oidAnyEnum:
		return "anyenum"
	case oidAnyRange:
		return "anyrange"
	case oidAnyMultirange:
		return "anymultirange"
	case oidAnyCompatible:
		return "anycompatible"
	case oidAnyCompatibleArray:
		return "anycompatiblearray"
	case oidAnyCompatibleNon:
		return "anycompatiblenonarray"
	}
	return base(t).String()
}

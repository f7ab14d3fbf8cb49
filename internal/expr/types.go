package expr

import "github.com/ssmr/ssmr/internal/datum"

// The PostgreSQL OIDs of the polymorphic pseudo-types used in function declarations.
const (
	oidAny                = 2276
	oidAnyArray           = 2277
	oidAnyElement         = 2283
	oidAnyNonArray        = 2776
	oidAnyEnum            = 3500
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
	case oidAny, oidAnyArray, oidAnyElement, oidAnyNonArray, oidAnyEnum, oidAnyCompatible, oidAnyCompatibleArray, oidAnyCompatibleNon:
		return true
	}
	return false
}

// category returns the type's category, as in pg_type.typcategory.
func category(t datum.Type) byte {
	switch base(t) {
	case datum.Bool:
		return 'B'
	case datum.Int2, datum.Int4, datum.Int8, datum.Float4, datum.Float8, datum.Numeric, datum.OID:
		return 'N'
	case datum.Text, datum.Varchar, datum.Char, datum.Name, datum.CIText:
		return 'S'
	case datum.Date, datum.Time, datum.TimeTZ, datum.Timestamp, datum.TimestampTZ:
		return 'D'
	case datum.Interval:
		return 'T'
	case datum.Inet, datum.CIDR:
		return 'I'
	case datum.Bit, datum.Varbit:
		return 'V'
	case datum.Unknown:
		return 'X'
	case datum.Record:
		return 'P'
	case datum.QuotedChar, datum.NodeTree:
		return 'Z'
	}
	if t.IsOIDAlias() {
		return 'N'
	}
	if polymorphic(t.OID) || t.OID == datum.Void.OID {
		return 'P'
	}
	if t.IsComposite() {
		return 'C'
	}
	if t.IsEnum() {
		return 'E'
	}
	if _, ok := t.Elem(); ok {
		return 'A'
	}
	return 'U'
}

// preferred reports whether t is a preferred type of category cat, as in pg_type.typispreferred.
func preferred(cat byte, t datum.Type) bool {
	if category(t) != cat {
		return false
	}
	switch base(t) {
	case datum.Bool, datum.Text, datum.OID, datum.Float8, datum.TimestampTZ, datum.Interval, datum.Inet, datum.Varbit:
		return true
	}
	return false
}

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
	case oidAnyCompatible:
		return "anycompatible"
	case oidAnyCompatibleArray:
		return "anycompatiblearray"
	case oidAnyCompatibleNon:
		return "anycompatiblenonarray"
	}
	return base(t).String()
}

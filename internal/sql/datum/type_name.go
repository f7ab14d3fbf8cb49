package datum

import (
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// ByName returns the type with the given SQL name and parenthesized modifiers. The name must be lowercase, unquoted
// and single-spaced, as in "int", "character varying" or "pg_catalog.int4". The suffix "[]" or the prefix "_"
// denotes an array. An unknown name is a 42704 error, and invalid modifiers are a 22023 error.
func ByName(name string, mods []int32) (Type, error) {
	base, array := name, false
	for strings.HasSuffix(base, "[]") {
		base, array = strings.TrimSpace(strings.TrimSuffix(base, "[]")), true
	}
	base = strings.TrimPrefix(base, "pg_catalog.")
	i := typesByName[base]
	if i == nil {
		return Type{}, pgerror.New(pgerror.UndefinedObject, "type %q does not exist", name)
	}
	t := Type{i.oid, -1}
	var err error
	if t.Mod, err = modOf(t, base, mods); err != nil {
		return Type{}, err
	}
	if array && !t.IsArray() {
		a, ok := t.Array()
		if !ok {
			return Type{}, pgerror.New(pgerror.UndefinedObject, "type %q does not exist", name)
		}
		t = a
	}
	return t, nil
}

// modifierSyntax says which parenthesized modifiers may follow the name of a type. The zero value allows none.
type modifierSyntax uint8

const (
	charLength         modifierSyntax = iota + 1 // varchar(n)
	bitLength                                    // bit(n)
	precisionAndScale                            // numeric(p, s)
	secondsPrecision                             // time(p)
	fieldsAndPrecision                           // interval day to second(p)
	dimensionCount                               // vector(n)
)

// modOf encodes the parenthesized modifiers of a type name as a PostgreSQL type modifier.
func modOf(t Type, name string, mods []int32) (int32, error) {
	if e, ok := t.Elem(); ok {
		t = e
	}
	if len(mods) == 0 {
		if t.OID == Char.OID && strings.TrimPrefix(name, "_") != "bpchar" {
			return CharOf(1).Mod, nil
		}
		return -1, nil
	}
	switch t.info().modifier {
	case charLength:
		n, err := lengthMod("length", strings.TrimPrefix(t.Name(), "bp"), mods, MaxCharLen)
		return n + 4, err
	case bitLength:
		return lengthMod("length", t.Name(), mods, MaxBits)
	case dimensionCount:
		return lengthMod("dimensions", t.Name(), mods, t.info().maxDimensions)
	case precisionAndScale:
		return numericMod(mods)
	case secondsPrecision, fieldsAndPrecision:
		return timeMod(t, mods)
	}
	return -1, pgerror.New(pgerror.SyntaxError, "type modifier is not allowed for type %q", t.Name())
}

func invalidModifier() error {
	return pgerror.New(pgerror.InvalidParameterValue, "invalid type modifier")
}

// lengthMod returns the only modifier, which must be between 1 and limit. Errors call it what.
func lengthMod(what, typ string, mods []int32, limit int32) (int32, error) {
	switch {
	case len(mods) > 1:
		return -1, invalidModifier()
	case mods[0] < 1:
		return -1, pgerror.New(pgerror.InvalidParameterValue, "%s for type %s must be at least 1", what, typ)
	case mods[0] > limit:
		return -1, pgerror.New(pgerror.InvalidParameterValue, "%s for type %s cannot exceed %d", what, typ, limit)
	}
	return mods[0], nil
}

// MaxCharLen is the maximum n of character(n) and character varying(n).
const MaxCharLen = 10485760

func numericMod(mods []int32) (int32, error) {
	if len(mods) > 2 {
		return -1, pgerror.New(pgerror.InvalidParameterValue, "invalid NUMERIC type modifier")
	}
	p, s := mods[0], int32(0)
	if p < 1 || p > 1000 {
		return -1, pgerror.New(pgerror.InvalidParameterValue, "NUMERIC precision %d must be between 1 and 1000", p)
	}
	if len(mods) == 2 {
		s = mods[1]
	}
	if s < -1000 || s > 1000 {
		return -1, pgerror.New(pgerror.InvalidParameterValue, "NUMERIC scale %d must be between -1000 and 1000", s)
	}
	return NumericOf(int(p), int(s)).Mod, nil
}

func timeMod(t Type, mods []int32) (int32, error) {
	if t.OID == Interval.OID && len(mods) == 2 { // fields, precision
		if mods[1] < 0 {
			return -1, invalidModifier()
		}
		if mods[1] == IntervalFullPrecision {
			return mods[0]<<16 | mods[1], nil
		}
		return mods[0]<<16 | min(mods[1], 6), nil
	}
	if len(mods) != 1 || mods[0] < 0 {
		return -1, invalidModifier()
	}
	p := min(mods[0], 6) // PostgreSQL also reduces it, with a warning
	if t.OID == Interval.OID {
		return IntervalFull<<16 | p, nil
	}
	return p, nil
}

package plan

import (
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
)

// family is the same for the types of one of PostgreSQL's operator families, which are compared as they are.
func family(t datum.Type) datum.Type {
	switch {
	case t.IsInteger():
		return datum.Int8
	case t.Is(datum.Float4):
		return datum.Float8
	case t.Is(datum.Date), t.Is(datum.TimestampTZ):
		return datum.Timestamp
	case t.Is(datum.Varchar), t.Is(datum.Name):
		return datum.Text
	case t.Is(datum.CIDR):
		return datum.Inet
	case t.Is(datum.Bit):
		return datum.Varbit
	}
	return t.WithMod(-1)
}

// keyType is the type that values are looked for as, in a key of some type.
func keyType(t datum.Type) datum.Type {
	if t.Is(datum.Varchar) || t.Is(datum.CIDR) || t.Is(datum.Bit) {
		return family(t)
	}
	return t.WithMod(-1)
}

// Referable reports whether a foreign key can lead from a column of one type to a key of another: they are of one family, or
// the former is cast to the latter implicitly, and partitions can do that.
func Referable(from, to datum.Type) bool {
	if _, array := to.Elem(); array || family(from) == family(to) {
		return family(from) == family(to)
	}
	cast, err := expr.Coerce(expr.NewColumn(0, from, ""), keyType(to), expr.Implicit)
	return err == nil && !expr.NeedsSession(cast)
}

// RefersTo is the condition that a value refers to a key, as a foreign key compares them.
func RefersTo(value, key expr.Expr) (x expr.Expr, err error) {
	if from, to := value.Type(), key.Type(); family(from) != family(to) && !Comparable(to, from) {
		if value, err = expr.Coerce(value, keyType(to), expr.Implicit); err != nil {
			return nil, err
		}
	}
	return expr.NewOperator("=", value, key)
}

// ReferredKey computes the key of some type that a value refers to; NULL, or an error of the cast, where it equals none.
func ReferredKey(value expr.Expr, to datum.Type) (expr.Expr, error) {
	key, err := expr.Coerce(value, keyType(to), expr.Assignment)
	if err != nil {
		return nil, err
	}
	equal, err := RefersTo(value, key)
	if err != nil {
		return nil, err
	}
	return expr.NewCase(nil, []expr.When{{Cond: equal, Then: key}}, expr.NewConst(datum.Null, key.Type()))
}

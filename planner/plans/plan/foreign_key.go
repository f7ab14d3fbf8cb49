package plan

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// operatorFamily returns the same representative type for all types in one of PostgreSQL's operator families. Such
// types are compared without casts.
func operatorFamily(t datum.Type) datum.Type {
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

// keyType returns the type to which values are cast for a lookup in a key of type t.
func keyType(t datum.Type) datum.Type {
	if t.Is(datum.Varchar) || t.Is(datum.CIDR) || t.Is(datum.Bit) {
		return operatorFamily(t)
	}
	return t.WithMod(-1)
}

// CanReference reports whether a foreign key column of the first type can reference a key of the second type. The
// types must be in the same operator family or have an implicit cast that partitions can evaluate.
func CanReference(from, to datum.Type) bool {
	if _, array := to.Elem(); array || operatorFamily(from) == operatorFamily(to) {
		return operatorFamily(from) == operatorFamily(to)
	}
	cast, err := expr.Coerce(expr.NewColumn(0, from, ""), keyType(to), expr.Implicit)
	return err == nil && !expr.NeedsSession(cast)
}

// RefersTo returns the equality condition that a foreign key uses to compare value with key.
func RefersTo(value, key expr.Expr) (x expr.Expr, err error) {
	if from, to := value.Type(), key.Type(); operatorFamily(from) != operatorFamily(to) && !Comparable(to, from) {
		if value, err = expr.Coerce(value, keyType(to), expr.Implicit); err != nil {
			return nil, err
		}
	}
	return expr.NewOperator("=", value, key)
}

// ReferredKey returns an expression that converts a foreign key value to the given type, which is that of the
// referenced key. If the value cannot be represented exactly in that type, the expression yields NULL or raises a
// cast error.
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

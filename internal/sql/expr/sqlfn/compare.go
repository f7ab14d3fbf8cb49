package sqlfn

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Compare is like datum.Compare, but charges for the bytes that it reads.
func (e *Env) Compare(a, b datum.Datum) int {
	switch a.Kind() {
	case datum.KindArray, datum.KindRecord, datum.KindJSONB, datum.KindCIText:
		return datum.CompareMetered(a, b, e)
	case datum.KindText, datum.KindBytes, datum.KindRange:
		n := min(Weight(&a), Weight(&b))
		if _ = e.Spend(n / 4); n > SmallValue { // the next Spend returns the error again
			return datum.CompareMetered(a, b, e)
		}
	}
	return datum.Compare(a, b)
}

// Equal is like datum.Equal, but charges for the bytes that it reads.
func (e *Env) Equal(a, b datum.Datum) bool {
	switch a.Kind() {
	case datum.KindArray, datum.KindRecord, datum.KindJSONB, datum.KindCIText:
		return a.Kind() == b.Kind() && datum.CompareMetered(a, b, e) == 0
	case datum.KindText, datum.KindBytes:
		if n := Weight(&a); n == Weight(&b) {
			if _ = e.Spend(n / 4); n > SmallValue {
				return a.Kind() == b.Kind() && datum.CompareMetered(a, b, e) == 0
			}
		}
	}
	return datum.Equal(a, b)
}

// Hash is like datum.Hash, but charges for the bytes that it reads.
func (e *Env) Hash(seed uint64, d datum.Datum) uint64 {
	size := Weight(&d)
	if _ = e.Spend(size / 4); size > SmallValue || d.Kind() == datum.KindJSONB || d.Kind() == datum.KindArray {
		return datum.HashMetered(seed, d, e)
	}
	return datum.Hash(seed, d)
}

// CompareValues implements a three-way comparison function, such as enum_cmp, with datum.Compare.
func CompareValues(a, b datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(datum.Compare(a, b))), nil
}

// Larger returns the larger of two values of the same type.
func Larger(a, b datum.Datum) (datum.Datum, error) {
	if datum.Compare(a, b) < 0 {
		return b, nil
	}
	return a, nil
}

// Smaller returns the smaller of two values of the same type.
func Smaller(a, b datum.Datum) (datum.Datum, error) {
	if datum.Compare(a, b) > 0 {
		return b, nil
	}
	return a, nil
}

// CheckOrderable fails with 42883 for types without an order.
func CheckOrderable(t datum.Type) error {
	if !t.IsComparable() {
		return pgerror.New(pgerror.UndefinedFunction, "could not identify a comparison function for type %s", datum.Type{OID: t.OID, Mod: -1})
	}
	return nil
}

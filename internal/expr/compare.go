package expr

import "github.com/ssmr/ssmr/internal/datum"

// Compare is like datum.Compare, but charges for the bytes that it reads.
func (e *Env) Compare(a, b datum.Datum) int {
	switch a.Kind() {
	case datum.KindArray, datum.KindRecord, datum.KindJSONB, datum.KindCIText:
		return datum.CompareMetered(a, b, e)
	case datum.KindText, datum.KindBytes:
		n := min(weight(&a), weight(&b))
		if _ = e.Spend(n / 4); n > smallValue { // the next Spend returns the error again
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
		if n := weight(&a); n == weight(&b) {
			if _ = e.Spend(n / 4); n > smallValue {
				return a.Kind() == b.Kind() && datum.CompareMetered(a, b, e) == 0
			}
		}
	}
	return datum.Equal(a, b)
}

// Hash is like datum.Hash, but charges for the bytes that it reads.
func (e *Env) Hash(seed uint64, d datum.Datum) uint64 {
	size := weight(&d)
	if _ = e.Spend(size / 4); size > smallValue || d.Kind() == datum.KindJSONB || d.Kind() == datum.KindArray {
		return datum.HashMetered(seed, d, e)
	}
	return datum.Hash(seed, d)
}

package datum

import (
	"cmp"
	"math"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/apd/v3"
)

// Compare returns -1, 0 or 1 to order two values of the same kind, as PostgreSQL's btree operators do. Strings
// compare bytewise, NaN is the greatest number, and -0 equals 0. NULL equals NULL and is greater than all other
// values. Values of different kinds are ordered by kind, and json values by their text.
func Compare(a, b Datum) int {
	if a.kind != b.kind {
		return compareKinds(a.kind, b.kind)
	}
	switch a.kind {
	case KindBool, KindInt, KindDate, KindTime, KindTimestamp, KindTimestampTZ, KindEnum:
		return cmpOrdered(a.n, b.n)
	case KindText, KindBytes, KindJSON:
		return strings.Compare(a.s, b.s)
	case KindCIText:
		return compareFolded(a.s, b.s, nil)
	case KindFloat:
		return compareFloat(math.Float64frombits(uint64(a.n)), math.Float64frombits(uint64(b.n)))
	case KindUUID:
		if a.n != b.n {
			return cmpOrdered(uint64(a.n), uint64(b.n))
		}
		return cmpOrdered(uint64(a.m), uint64(b.m))
	case KindInterval:
		return compareInterval(a.Interval(), b.Interval())
	case KindNumeric:
		if x, y, _, ok := AlignNumerics(&a, &b); ok {
			return cmpOrdered(x, y)
		}
		var x, y apd.Decimal
		return compareNumeric(a.decimal(&x), b.decimal(&y))
	case KindJSONB:
		return compareJSONB(a.s, b.s, nil)
	case KindArray:
		return compareArray(&a.x.arr, &b.x.arr, nil)
	case KindRecord:
		return compareRecord(a.x.arr.Elems, b.x.arr.Elems, nil)
	case KindRange:
		return compareRanges(a, b)
	}
	return 0
}

// Equal reports whether Compare returns 0. Unlike in SQL, NULL equals NULL.
func Equal(a, b Datum) bool {
	if a.kind != b.kind {
		return false
	}
	switch a.kind {
	case KindText, KindBytes, KindJSON:
		return a.s == b.s
	case KindArray:
		if len(a.x.arr.Elems) != len(b.x.arr.Elems) {
			return false
		}
	}
	return Compare(a, b) == 0
}

func compareKinds(a, b Kind) int {
	if a == KindNull {
		return 1
	}
	if b == KindNull {
		return -1
	}
	return cmpOrdered(a, b)
}

func cmpOrdered[T cmp.Ordered](a, b T) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

func compareFloat(a, b float64) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	case a == b:
		return 0
	}
	// At least one of them is NaN.
	switch {
	case !math.IsNaN(a):
		return -1
	case !math.IsNaN(b):
		return 1
	}
	return 0
}

const microsPerDay = 24 * 60 * 60 * 1000000

// normalizeInterval converts an interval to the form in which PostgreSQL compares it, with 30 days per month and 24
// hours per day. micros is in [0, microsPerDay).
func normalizeInterval(v IntervalValue) (days, micros int64) {
	days = int64(v.Months)*30 + int64(v.Days) + v.Micros/microsPerDay
	micros = v.Micros % microsPerDay
	if micros < 0 {
		days, micros = days-1, micros+microsPerDay
	}
	return days, micros
}

func compareInterval(a, b IntervalValue) int {
	da, ma := normalizeInterval(a)
	db, mb := normalizeInterval(b)
	if da != db {
		return cmpOrdered(da, db)
	}
	return cmpOrdered(ma, mb)
}

// compareArray compares the elements first, then the number of elements, then the dimensions.
func compareArray(a, b *Array, m WorkMeter) int {
	read := 0
	for i := range min(len(a.Elems), len(b.Elems)) {
		if m != nil {
			if read += 16 + min(len(a.Elems[i].s), len(b.Elems[i].s)); read > meterChunkBytes {
				if chargeFails(m, read) {
					return 0
				}
				read = 0
			}
		}
		if c := CompareMetered(a.Elems[i], b.Elems[i], m); c != 0 {
			return c
		}
	}
	if c := cmpOrdered(len(a.Elems), len(b.Elems)); c != 0 {
		return c
	}
	if c := cmpOrdered(len(a.Dims), len(b.Dims)); c != 0 {
		return c
	}
	for i := range a.Dims {
		if c := cmpOrdered(a.Dims[i].Len, b.Dims[i].Len); c != 0 {
			return c
		}
	}
	for i := range a.Dims {
		if c := cmpOrdered(a.Dims[i].Lower, b.Dims[i].Lower); c != 0 {
			return c
		}
	}
	return 0
}

// Hash combines seed with the hash of d. Values that are Equal have the same hash. The result is the same on all
// nodes and in all versions.
func Hash(seed uint64, d Datum) uint64 {
	h := hashKind(seed, d.kind)
	switch d.kind {
	case KindText, KindBytes, KindJSON:
		return mix(h ^ xxhash.Sum64String(d.s))
	case KindCIText:
		return mix(h ^ xxhash.Sum64String(strings.ToLower(d.s)))
	case KindFloat:
		f := math.Float64frombits(uint64(d.n))
		if f == 0 { // includes -0
			return mix(h)
		}
		return mix(h ^ uint64(d.n))
	case KindUUID:
		return mix(mix(h^uint64(d.n)) ^ uint64(d.m))
	case KindInterval:
		days, micros := normalizeInterval(d.Interval())
		return mix(mix(h^uint64(days)) ^ uint64(micros))
	case KindNumeric:
		var buf [64]byte
		var dec apd.Decimal
		return mix(h ^ xxhash.Sum64(appendNumericKey(buf[:0], d.decimal(&dec))))
	case KindJSONB:
		return hashJSONB(h, d.s, nil)
	case KindArray, KindRecord:
		return hashElements(h, &d.x.arr, nil)
	case KindRange:
		return hashRanges(h, d)
	}
	return mix(h ^ uint64(d.n))
}

func hashElements(h uint64, a *Array, m WorkMeter) uint64 {
	pace, done := meteredProgress{meter: m}, 0
	for i := range a.Elems {
		if done += a.Elems[i].cost(); pace.reached(done) != nil {
			return h
		}
		h = HashMetered(h, a.Elems[i], m)
	}
	for _, dim := range a.Dims {
		h = mix(h ^ uint64(uint32(dim.Len))<<32 ^ uint64(uint32(dim.Lower)))
	}
	return h
}

func hashKind(seed uint64, k Kind) uint64 { return mix(seed ^ uint64(k)*0x9e3779b97f4a7c15) }

// mix is the finalizer of splitmix64.
func mix(z uint64) uint64 {
	z += 0x9e3779b97f4a7c15
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}

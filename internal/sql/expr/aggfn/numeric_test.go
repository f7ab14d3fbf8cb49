package aggfn

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
)

// Numerics that fit inline in a Datum use integer arithmetic. Near the limits of that representation, the results
// must match arbitrary-precision arithmetic.
func TestSmallNumerics(t *testing.T) {
	coefs := []int64{0, 1, -1, 7, -10, 1e9, -1e9, 1e18, -1e18, math.MaxInt64, -math.MaxInt64, math.MinInt64, math.MaxInt64 / 10, math.MaxInt64/10 + 1}
	r := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		coefs = append(coefs, int64(r.Uint64())>>r.IntN(60))
	}
	type number struct {
		d datum.Datum
		v *apd.Decimal
	}
	var all []number
	for _, c := range coefs {
		for _, scale := range []int{0, 2, 18, 19, 40} {
			all = append(all, number{datum.NewSmallNumeric(c, scale), apd.New(c, int32(-scale))})
		}
	}
	text := func(d datum.Datum) string { return string(datum.AppendText(nil, d, datum.Numeric, nil)) }
	check := func(what string, a, b number, got datum.Datum, err error, compute func(z, x, y *apd.Decimal) (apd.Condition, error)) {
		var z apd.Decimal
		if _, failed := compute(&z, a.v, b.v); failed != nil || err != nil || text(got) != text(datum.NewNumeric(&z)) {
			t.Fatalf("%s %s %s = %s, %v; not %s", text(a.d), what, text(b.d), text(got), err, &z)
		}
	}
	for _, a := range all {
		sum := startSumNumeric(nil, nil)
		for _, b := range all {
			plus, err := mathfn.NumericAdd(a.d, b.d)
			check("+", a, b, plus, err, mathfn.ExactContext.Add)
			minus, err := mathfn.NumericSub(a.d, b.d)
			check("-", a, b, minus, err, mathfn.ExactContext.Sub)
			times, err := mathfn.NumericMul(a.d, b.d)
			check("*", a, b, times, err, mathfn.ExactContext.Mul)
			if c := datum.Compare(a.d, b.d); c != a.v.Cmp(b.v) {
				t.Fatalf("%s compares as %d with %s", text(a.d), c, text(b.d))
			}
			if (datum.Hash(1, a.d) == datum.Hash(1, b.d)) != (a.v.Cmp(b.v) == 0) {
				t.Fatalf("the hashes of %s and %s", text(a.d), text(b.d))
			}
			if err := sum.Add([]datum.Datum{b.d}); err != nil {
				t.Fatal(err)
			}
		}
		if err := sum.Add([]datum.Datum{a.d}); err != nil {
			t.Fatal(err)
		}
		var want apd.Decimal
		for _, b := range append(all[:len(all):len(all)], a) {
			if _, err := mathfn.ExactContext.Add(&want, &want, b.v); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := sum.Final(); err != nil || text(got) != text(datum.NewNumeric(&want)) {
			t.Fatalf("the sum is %s, %v; not %s", text(got), err, &want)
		}
	}
}

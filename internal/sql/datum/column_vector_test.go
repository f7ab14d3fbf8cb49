package datum

import (
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

// For each kind of value, a ColumnVector either returns an added value unchanged or declines to add it.
func TestVector(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	texts := []string{"", "a", "later", "ü"}
	kinds := map[string]func() Datum{
		"bool":     func() Datum { return NewBool(rnd.IntN(2) == 0) },
		"small":    func() Datum { return NewInt(rnd.Int64N(100) - 50) },
		"int":      func() Datum { return NewInt(int64(rnd.Uint64())) },
		"short":    func() Datum { return NewDate(rnd.Int64N(5000) - 2000) },
		"long":     func() Datum { return NewInt(rnd.Int64N(1<<32) + 1<<40) },
		"texts":    func() Datum { return NewText(strconv.Itoa(rnd.Int())) },
		"float":    func() Datum { return NewFloat(rnd.Float64()) },
		"numeric":  func() Datum { return NewSmallNumeric(rnd.Int64N(1000), 2) },
		"text":     func() Datum { return NewText(texts[rnd.IntN(len(texts))]) },
		"empty":    func() Datum { return NewText("") },
		"bytes":    func() Datum { return NewByteString(texts[rnd.IntN(len(texts))]) },
		"timezone": func() Datum { return NewTimestampTZ(math.MaxInt64) },
		"null":     func() Datum { return Null },
	}
	for name, value := range kinds {
		for _, nulls := range []int{1, 3, 1000} {
			v, want := new(ColumnVector), make([]Datum, 600)
			for i := range want {
				if want[i] = value(); rnd.IntN(nulls) == 1 {
					want[i] = Null
				}
				if !v.Append(&want[i]) {
					t.Fatalf("%s: %v was rejected", name, want[i])
				}
			}
			v.Pack()
			for i := range want {
				got := NewText("rest of another")
				if v.Load(i, &got); string(AppendDatum(nil, got)) != string(AppendDatum(nil, want[i])) {
					t.Fatalf("%s, %d: %v, not %v", name, i, got, want[i])
				}
			}
			checkFilters(t, name, v, want)
		}
	}
	for name, pair := range map[string][2]Datum{
		"kinds": {NewInt(1), NewText("1")}, "scales": {NewSmallNumeric(1, 1), NewSmallNumeric(1, 2)}, "blanks": {NewText("a"), NewChar("a ")},
	} {
		if v := new(ColumnVector); !v.Append(&pair[0]) || v.Append(&pair[1]) {
			t.Errorf("a vector of different %s", name)
		}
	}
}

// checkFilters checks that the vector's filters select the same rows as testing each value individually.
func checkFilters(t *testing.T, name string, v *ColumnVector, values []Datum) {
	where := func(holds func(i int) bool) (rows []uint16) {
		for i := range values {
			if holds(i) {
				rows = append(rows, uint16(i))
			}
		}
		return rows
	}
	all := func() []uint16 { return where(func(int) bool { return true }) }
	check := func(filter string, got, want []uint16) {
		if !slices.Equal(got, want) {
			t.Errorf("%s of %s: %v, want %v", filter, name, got, want)
		}
	}
	var value Datum
	for _, bound := range values[:10] {
		for _, signs := range [][]int{{-1}, {-1, 0}, {0, 1}, {1}} {
			passes := func(d Datum) bool { return !d.IsNull() && !bound.IsNull() && slices.Contains(signs, Compare(d, bound)) }
			got, _ := v.FilterBound(all(), &value, func() (bool, error) { return passes(value), nil })
			check("FilterBound", got, where(func(i int) bool { return passes(values[i]) }))
			got, _ = v.Filter(all(), &value, func() (bool, error) { return !passes(value), nil })
			check("Filter", got, where(func(i int) bool { return !passes(values[i]) }))
		}
	}
	other, reversed := new(ColumnVector), slices.Clone(values)
	slices.Reverse(reversed)
	for i := range reversed {
		other.Append(&reversed[i])
	}
	other.Pack()
	if got, ok := v.FilterPairs(all(), other, true, true, false); ok {
		check("FilterPairs", got, where(func(i int) bool {
			return !values[i].IsNull() && !reversed[i].IsNull() && Compare(values[i], reversed[i]) <= 0
		}))
	}
}

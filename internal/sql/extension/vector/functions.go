package vector

import (
	"math"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/aggfn"
	"github.com/ssmr/ssmr/internal/sql/expr/castfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

func (p precision) of(v datum.Datum) []float32 { return p.elements(v.ByteString()) }

func (p precision) dims(v datum.Datum) (datum.Datum, error) {
	return datum.NewInt(int64(p.dimensions(v.ByteString()))), nil
}

func length(list []float32) float64 {
	squares := 0.0
	for _, x := range list {
		squares += float64(x) * float64(x)
	}
	return math.Sqrt(squares)
}

func (p precision) norm(v datum.Datum) (datum.Datum, error) {
	return datum.NewFloat(length(p.of(v))), nil
}

func (p precision) normalize(v datum.Datum) (datum.Datum, error) {
	list := p.of(v)
	if norm := length(list); norm > 0 {
		for i, x := range list {
			list[i] = float32(float64(x) / norm)
		}
	}
	return p.datum(list)
}

// quantize returns a bit string with a one for each positive element.
func (p precision) quantize(v datum.Datum) (datum.Datum, error) {
	list := p.of(v)
	digits := make([]byte, len(list))
	for i, x := range list {
		digits[i] = '0'
		if x > 0 {
			digits[i] = '1'
		}
	}
	return datum.NewBytes(digits), nil
}

// subvector selects elements as substr selects characters.
func (p precision) subvector(v, start, count datum.Datum) (datum.Datum, error) {
	list := p.of(v)
	from, to := max(start.Int(), 1)-1, min(start.Int()+count.Int()-1, int64(len(list)))
	if from >= to {
		return p.datum(nil)
	}
	return p.datum(list[from:to])
}

func (p precision) concat(a, b datum.Datum) (datum.Datum, error) {
	return p.datum(append(p.of(a), p.of(b)...))
}

func errOutOfRange(what string) error {
	return pgerror.New(pgerror.NumericValueOutOfRange, "value out of range: %s", what)
}

// elementwise returns a function that applies the operator +, - or * to each pair of elements.
func (p precision) elementwise(operator byte) sqlfn.Fn2 {
	return func(first, second datum.Datum) (datum.Datum, error) {
		a, b := p.of(first), p.of(second)
		if err := p.checkSameDimensions(len(a), len(b)); err != nil {
			return datum.Null, err
		}
		for i, x := range a {
			switch y := b[i]; operator {
			case '+':
				a[i] = p.round(x + y)
			case '-':
				a[i] = p.round(x - y)
			default:
				if a[i] = p.round(x * y); a[i] == 0 && x != 0 && y != 0 {
					return datum.Null, errOutOfRange("underflow")
				}
			}
			if isInf(a[i]) {
				return datum.Null, errOutOfRange("overflow")
			}
		}
		return p.datum(a)
	}
}

// fromArray converts an array of numbers.
func (p precision) fromArray(env *sqlfn.Env, array datum.Datum) (datum.Datum, error) {
	a := array.Array()
	switch {
	case len(a.Dims) > 1:
		return datum.Null, errData("array must be 1-D")
	case datum.HasNull(a.Elems):
		return datum.Null, pgerror.New(pgerror.NullValueNotAllowed, "array must not contain nulls")
	}
	if err := p.checkDimensions(len(a.Elems)); err != nil {
		return datum.Null, err
	}
	list := make([]float32, len(a.Elems))
	for i, e := range a.Elems {
		if e.Kind() == datum.KindNumeric {
			err := env.Spend(sqlfn.CallWork + sqlfn.Weight(&e))
			if err == nil {
				e, err = castfn.Casts["numeric float4"](env, e)
			}
			if err != nil {
				return datum.Null, err
			}
		}
		if list[i] = float32(e.Float()); e.Kind() == datum.KindInt {
			list[i] = float32(e.Int())
		}
	}
	return p.datum(list)
}

func (p precision) toArray(env *sqlfn.Env, v datum.Datum) (datum.Datum, error) {
	list := p.of(v)
	elems, err := env.AllocElements(len(list))
	if err != nil {
		return datum.Null, err
	}
	for _, x := range list {
		elems = append(elems, datum.NewFloat(float64(x)))
	}
	return datum.NewArray(datum.Float4, elems), nil
}

// convertTo returns the cast to the other type.
func (p precision) convertTo(other precision) sqlfn.MeteredFn1 {
	return func(_ *sqlfn.Env, v datum.Datum) (datum.Datum, error) { return other.datum(p.of(v)) }
}

// accumulator computes sum and avg. Its partial state is the number of vectors, and the array of their sums.
type accumulator struct {
	precision precision
	average   bool
	count     int64
	sums      []float64
}

func (p precision) startSum(*sqlfn.Env, aggfn.Call) aggfn.Accumulator {
	return &accumulator{precision: p}
}

func (p precision) startAverage(*sqlfn.Env, aggfn.Call) aggfn.Accumulator {
	return &accumulator{precision: p, average: true}
}

// include adds the sums of count vectors that have n dimensions.
func (a *accumulator) include(count int64, n int, sum func(i int) float64) error {
	if a.count == 0 {
		a.sums = make([]float64, n)
	}
	if a.average && n != len(a.sums) {
		return errData("expected %d dimensions, not %d", len(a.sums), n)
	}
	if err := a.precision.checkSameDimensions(len(a.sums), n); err != nil {
		return err
	}
	a.count += count
	for i := range a.sums {
		a.sums[i] += sum(i)
	}
	return nil
}

func (a *accumulator) Add(args []datum.Datum) error {
	if args[0].IsNull() {
		return nil
	}
	list := a.precision.of(args[0])
	return a.include(1, len(list), func(i int) float64 { return float64(list[i]) })
}

func (a *accumulator) Merge(partial []datum.Datum) error {
	if len(partial) < 2 || partial[0].Int() <= 0 || partial[1].Kind() != datum.KindArray {
		return nil
	}
	list := partial[1].Array().Elems
	return a.include(partial[0].Int(), len(list), func(i int) float64 { return list[i].Float() })
}

func (a *accumulator) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) {
	list := make([]datum.Datum, len(a.sums))
	for i, sum := range a.sums {
		list[i] = datum.NewFloat(sum)
	}
	return append(dst, datum.NewInt(a.count), datum.NewArray(datum.Float8, list)), nil
}

func (a *accumulator) Final() (datum.Datum, error) {
	if a.count == 0 {
		return datum.Null, nil
	}
	list := make([]float32, len(a.sums))
	for i, sum := range a.sums {
		if a.average {
			sum /= float64(a.count)
		}
		if list[i] = a.precision.round(float32(sum)); isInf(list[i]) {
			return datum.Null, errOutOfRange("overflow")
		}
	}
	return a.precision.datum(list)
}

func (a *accumulator) Size() int { return 64 + 8*len(a.sums) }

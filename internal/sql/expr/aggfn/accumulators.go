package aggfn

import (
	"github.com/cockroachdb/apd/v3"

	"github.com/ssmr/ssmr/internal/resource/timeslice"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/arrayfn"
	"github.com/ssmr/ssmr/internal/sql/expr/bitfn"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/timefn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// reduceAgg is an accumulator whose state is a single value. The first input becomes the state, and step combines
// the state with each later input. NULLs are ignored.
type reduceAgg struct {
	state datum.Datum
	step  func(state, v datum.Datum) (datum.Datum, error)
}

func (f *reduceAgg) Add(args []datum.Datum) error { return f.Merge(args) }

func (f *reduceAgg) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) {
	return append(dst, f.state), nil
}

func (f *reduceAgg) Merge(p []datum.Datum) error {
	if len(p) < 1 || p[0].IsNull() {
		return nil
	}
	var err error
	if f.state.IsNull() {
		f.state, err = p[0].Clone(nil)
	} else {
		f.state, err = f.step(f.state, p[0])
	}
	return err
}

func (f *reduceAgg) Final() (datum.Datum, error) { return f.state, nil }

func (f *reduceAgg) Size() int { return 64 + int(f.state.MemoryBytes()) }

// minMaxAgg computes max if sign is 1, and min if sign is -1.
type minMaxAgg struct {
	reduceAgg
	env           *sqlfn.Env
	sign          int
	reservedBytes int64 // memory reserved for the largest state so far; each state replaces the last
}

func startMax(env *sqlfn.Env, _ Call) Accumulator { return &minMaxAgg{env: env, sign: 1} }

func startMin(env *sqlfn.Env, _ Call) Accumulator { return &minMaxAgg{env: env, sign: -1} }

func (x *minMaxAgg) Add(args []datum.Datum) error { return x.Merge(args) }

func (x *minMaxAgg) Merge(p []datum.Datum) error {
	if len(p) < 1 || p[0].IsNull() || !x.state.IsNull() && x.sign*datum.CompareMetered(p[0], x.state, x.env) <= 0 {
		return nil
	}
	if more := datum.TupleBytes(p[:1]) - x.reservedBytes; more > sqlfn.SmallValue {
		if err := x.env.ChargeCopies(2, more); err != nil { // one copy for the state, one for sending it
			return err
		}
		x.reservedBytes += more
	}
	var err error
	x.state, err = p[0].Clone(x.env)
	return err
}

func startBoolAnd(*sqlfn.Env, Call) Accumulator {
	return &reduceAgg{step: func(s, v datum.Datum) (datum.Datum, error) { return datum.NewBool(s.Bool() && v.Bool()), nil }}
}

func startBoolOr(*sqlfn.Env, Call) Accumulator {
	return &reduceAgg{step: func(s, v datum.Datum) (datum.Datum, error) { return datum.NewBool(s.Bool() || v.Bool()), nil }}
}

func startBits(f func(a, b int64) int64) func(*sqlfn.Env, Call) Accumulator {
	return func(*sqlfn.Env, Call) Accumulator {
		return &reduceAgg{step: func(s, v datum.Datum) (datum.Datum, error) { return datum.NewInt(f(s.Int(), v.Int())), nil }}
	}
}

// sumInt computes sum for the integer types whose sum is a bigint.
type sumInt struct {
	sum      int64
	hasValue bool // true after the first non-NULL input
}

func startSumInt(*sqlfn.Env, Call) Accumulator { return &sumInt{} }

func (s *sumInt) Add(args []datum.Datum) error { return s.Merge(args) }

func (s *sumInt) Merge(p []datum.Datum) error {
	if len(p) < 1 || p[0].IsNull() {
		return nil
	}
	n := p[0].Int()
	sum := s.sum + n
	if (sum > s.sum) != (n > 0) {
		return mathfn.RangeError("bigint")
	}
	s.sum, s.hasValue = sum, true
	return nil
}

func (s *sumInt) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) {
	v, err := s.Final()
	return append(dst, v), err
}

func (s *sumInt) Final() (datum.Datum, error) {
	if !s.hasValue {
		return datum.Datum{}, nil
	}
	return datum.NewInt(s.sum), nil
}

func (s *sumInt) Size() int { return 16 }

func startSumInterval(*sqlfn.Env, Call) Accumulator { return &reduceAgg{step: timefn.IntervalAdd} }

// countAgg counts all rows, or the rows whose argument is not NULL.
type countAgg struct {
	n   int64
	all bool
}

func startCount(*sqlfn.Env, Call) Accumulator { return &countAgg{} }

func startCountRows(*sqlfn.Env, Call) Accumulator { return &countAgg{all: true} }

func (c *countAgg) Add(args []datum.Datum) error {
	if c.all || !args[0].IsNull() {
		c.n++
	}
	return nil
}

func (c *countAgg) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) {
	return append(dst, datum.NewInt(c.n)), nil
}

func (c *countAgg) Merge(p []datum.Datum) error {
	if len(p) > 0 {
		c.n += p[0].Int()
	}
	return nil
}

func (c *countAgg) Final() (datum.Datum, error) { return datum.NewInt(c.n), nil }

func (c *countAgg) Size() int { return 16 }

// sumFloat computes the sum of floats.
type sumFloat struct {
	reduceAgg
	single bool
}

func startSumFloat(_ *sqlfn.Env, a Call) Accumulator {
	return &sumFloat{reduceAgg: reduceAgg{step: mathfn.FloatAdd}, single: a.Type().OID == datum.Float4.OID}
}

func (s *sumFloat) Final() (datum.Datum, error) {
	if s.single && !s.state.IsNull() {
		return mathfn.ToFloat4(s.state.Float())
	}
	return s.state, nil
}

// sumNumeric computes the sum of bigints or numerics. It adds small values with int64 arithmetic.
type sumNumeric struct {
	n     int64 // number of input values
	small int64 // part of the sum not yet added to big, in units of 10^-scale
	scale int
	big   apd.Decimal
}

func startSumNumeric(*sqlfn.Env, Call) Accumulator { return &sumNumeric{} }

func (s *sumNumeric) Add(args []datum.Datum) error {
	v := args[0]
	if v.IsNull() {
		return nil
	}
	s.n++
	return s.add(v)
}

func (s *sumNumeric) add(v datum.Datum) error {
	n, scale, ok := v.SmallNumeric()
	if v.Kind() == datum.KindInt {
		n, scale, ok = v.Int(), 0, true
	}
	if !ok {
		return s.addDecimal(v.Numeric())
	}
	if sum := s.small + n; scale == s.scale && (sum > s.small) == (n > 0) {
		s.small = sum
		return nil
	}
	err := s.flush()
	s.small, s.scale = n, scale
	return err
}

// flush adds s.small to s.big.
func (s *sumNumeric) flush() error {
	if s.small == 0 && s.scale == 0 {
		return nil
	}
	n := s.small
	s.small = 0
	return s.addDecimal(apd.New(n, int32(-s.scale)))
}

func (s *sumNumeric) addDecimal(d *apd.Decimal) error {
	if mathfn.IsNonFinite(d) || mathfn.IsNonFinite(&s.big) {
		v := mathfn.SpecialSum(&s.big, d, false)
		s.big.Set(v.Numeric())
		return nil
	}
	if _, err := mathfn.ExactContext.Add(&s.big, &s.big, d); err != nil {
		return mathfn.NumericOverflow()
	}
	return nil
}

// total returns the sum so far.
func (s *sumNumeric) total() (datum.Datum, error) {
	if s.big.IsZero() && s.big.Exponent == 0 {
		return datum.NewSmallNumeric(s.small, s.scale), nil
	}
	if err := s.flush(); err != nil {
		return datum.Datum{}, err
	}
	return mathfn.FitNumeric(&s.big)
}

func (s *sumNumeric) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) {
	v, err := s.Final()
	return append(dst, v), err
}

func (s *sumNumeric) Merge(p []datum.Datum) error {
	if len(p) < 1 {
		return nil
	}
	return s.Add(p)
}

func (s *sumNumeric) Final() (datum.Datum, error) {
	if s.n == 0 {
		return datum.Datum{}, nil
	}
	return s.total()
}

func (s *sumNumeric) Size() int { return 96 }

// avgNumeric computes the average of integers or numerics.
type avgNumeric struct{ sumNumeric }

func startAvgNumeric(*sqlfn.Env, Call) Accumulator { return &avgNumeric{} }

func (s *avgNumeric) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) {
	v, err := s.total()
	return append(dst, datum.NewInt(s.n), v), err
}

func (s *avgNumeric) Merge(p []datum.Datum) error {
	if len(p) < 2 || p[0].Int() == 0 || p[1].IsNull() {
		return nil
	}
	s.n += p[0].Int()
	return s.add(p[1])
}

func (s *avgNumeric) Final() (datum.Datum, error) {
	if s.n == 0 {
		return datum.Datum{}, nil
	}
	v, err := s.total()
	if err != nil {
		return v, err
	}
	return mathfn.NumericDiv(v, datum.NewNumeric(apd.New(s.n, 0)))
}

// avgInterval computes the average of intervals.
type avgInterval struct {
	n   int64
	sum datum.Datum
}

func startAvgInterval(*sqlfn.Env, Call) Accumulator { return &avgInterval{} }

func (s *avgInterval) Add(args []datum.Datum) error { return s.add(1, args[0]) }

func (s *avgInterval) add(n int64, v datum.Datum) error {
	if v.IsNull() {
		return nil
	}
	s.n += n
	if s.sum.IsNull() {
		s.sum = v
		return nil
	}
	var err error
	s.sum, err = timefn.IntervalAdd(s.sum, v)
	return err
}

func (s *avgInterval) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) {
	return append(dst, datum.NewInt(s.n), s.sum), nil
}

func (s *avgInterval) Merge(p []datum.Datum) error {
	if len(p) < 2 {
		return nil
	}
	return s.add(p[0].Int(), p[1])
}

func (s *avgInterval) Final() (datum.Datum, error) {
	if s.n == 0 {
		return datum.Datum{}, nil
	}
	return timefn.IntervalDiv(s.sum, datum.NewFloat(float64(s.n)))
}

func (s *avgInterval) Size() int { return 64 }

// stringAgg implements string_agg for text and bytea.
type stringAgg struct {
	w     sqlfn.TextBuilder
	some  bool
	bytea bool
}

func startStringAgg(env *sqlfn.Env, a Call) Accumulator {
	return &stringAgg{w: sqlfn.TextBuilder{Env: env}, bytea: a.Type().OID == datum.Bytea.OID}
}

func (s *stringAgg) Add(args []datum.Datum) error {
	if args[0].IsNull() {
		return nil
	}
	if s.some {
		s.w.Write(s.content(args[1]))
	}
	s.some = true
	s.w.Write(s.content(args[0]))
	return s.w.Err
}

func (s *stringAgg) content(d datum.Datum) string {
	if s.bytea {
		return d.ByteString()
	}
	return d.Text()
}

func (s *stringAgg) Final() (datum.Datum, error) {
	switch {
	case !s.some:
		return datum.Datum{}, nil
	case s.bytea:
		return s.w.Bytes()
	}
	return s.w.Text()
}

func (s *stringAgg) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) { return dst, nil }

func (s *stringAgg) Merge([]datum.Datum) error { return ErrNoPartial() }

func (s *stringAgg) Size() int { return 64 + s.w.MemoryBytes() }

// ErrNoPartial returns the error for a merge into an aggregate that has no partial state.
func ErrNoPartial() error {
	return pgerror.New(pgerror.InternalError, "the aggregate has no partial state")
}

// arrayAgg implements array_agg. It includes NULL inputs.
type arrayAgg struct {
	env          *sqlfn.Env
	elem         datum.Type
	list         []datum.Datum
	size         int
	reservedSize int // value of size when memory was last reserved
}

func startArrayAgg(env *sqlfn.Env, a Call) Accumulator {
	t, _ := a.Type().Elem()
	return &arrayAgg{env: env, elem: t}
}

func (s *arrayAgg) Add(args []datum.Datum) error {
	if s.size += int(args[0].MemoryBytes()); s.size > sqlfn.MaxValueBytes {
		return sqlfn.ErrArrayTooLarge()
	}
	if len(s.list) == cap(s.list) {
		if err := s.env.ReserveValue(int64(2*cap(s.list))*datum.SlotBytes + int64(s.size-s.reservedSize)); err != nil {
			return err
		}
		list, err := timeslice.Grow(s.env.Interrupt, s.list, max(len(s.list), 1))
		if err != nil {
			return err
		}
		s.list, s.reservedSize = list, s.size
	}
	s.list = append(s.list, args[0])
	return nil
}

func (s *arrayAgg) Final() (datum.Datum, error) {
	if s.list == nil {
		return datum.Datum{}, nil
	}
	v := datum.NewArray(s.elem, s.list)
	return v, s.env.CacheSize(&v)
}

func (s *arrayAgg) AppendPartial(dst []datum.Datum) ([]datum.Datum, error) { return dst, nil }

func (s *arrayAgg) Merge([]datum.Datum) error { return ErrNoPartial() }

func (s *arrayAgg) Size() int { return 64 + s.size }

// nestedArrayAgg implements array_agg for array inputs, which must all have the same dimensions.
type nestedArrayAgg struct {
	arrayAgg
	typ datum.Type
}

func startArraysAgg(env *sqlfn.Env, a Call) Accumulator {
	return &nestedArrayAgg{arrayAgg: arrayAgg{env: env}, typ: a.Type()}
}

func (s *nestedArrayAgg) Add(args []datum.Datum) error {
	first := args[0]
	if len(s.list) > 0 {
		first = s.list[0]
	}
	if err := arrayfn.CheckAccumulable(first, args[0]); err != nil {
		return err
	}
	return s.arrayAgg.Add(args)
}

func (s *nestedArrayAgg) Final() (datum.Datum, error) {
	if s.list == nil {
		return datum.Datum{}, nil
	}
	return arrayfn.Build(s.env, s.typ, s.list, true)
}

// startBitStrings returns the accumulator constructor for bit_and, bit_or or bit_xor over bit strings.
func startBitStrings(name string) func(*sqlfn.Env, Call) Accumulator {
	return func(env *sqlfn.Env, _ Call) Accumulator {
		op := bitfn.Bitwise(name)
		return &reduceAgg{step: func(s, v datum.Datum) (datum.Datum, error) { return op(env, s, v) }}
	}
}

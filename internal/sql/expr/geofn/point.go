package geofn

import (
	"math"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
)

// Functions returns the functions on points, with their OIDs, types and properties from PostgreSQL 15's pg_proc.
func Functions() []sqlfn.Def {
	return []sqlfn.Def{
		sqlfn.Define(1440, "point", "float8,float8", "point", "", construct),
		sqlfn.Define(90930, "point_coordinate", "point,int4", "float8", "", coordinate),

		sqlfn.Define(131, "point_above", "point,point", "bool", "", predicate(func(a, b point) bool { return exceeds(a.y, b.y) })),
		sqlfn.Define(134, "point_below", "point,point", "bool", "", predicate(func(a, b point) bool { return exceeds(b.y, a.y) })),
		sqlfn.Define(132, "point_left", "point,point", "bool", "", predicate(func(a, b point) bool { return exceeds(b.x, a.x) })),
		sqlfn.Define(133, "point_right", "point,point", "bool", "", predicate(func(a, b point) bool { return exceeds(a.x, b.x) })),
		sqlfn.Define(135, "point_eq", "point,point", "bool", "", predicate(coincide)),
		sqlfn.Define(988, "point_ne", "point,point", "bool", "", predicate(func(a, b point) bool { return !coincide(a, b) })),
		sqlfn.Define(989, "point_vert", "point,point", "bool", "", predicate(vertical)),
		sqlfn.Define(1406, "isvertical", "point,point", "bool", "", predicate(vertical)),
		sqlfn.Define(990, "point_horiz", "point,point", "bool", "", predicate(horizontal)),
		sqlfn.Define(1407, "ishorizontal", "point,point", "bool", "", predicate(horizontal)),

		sqlfn.Define(1441, "point_add", "point,point", "point", "", computed(add)),
		sqlfn.Define(1442, "point_sub", "point,point", "point", "", computed(subtract)),
		sqlfn.Define(1443, "point_mul", "point,point", "point", "", computed(multiply)),
		sqlfn.Define(1444, "point_div", "point,point", "point", "", computed(divide)),
		sqlfn.Define(991, "point_distance", "point,point", "float8", "", computed(distance)),
		sqlfn.Define(992, "slope", "point,point", "float8", "", computed(slope)),
	}
}

type point struct{ x, y float64 }

func pointOf(d datum.Datum) (p point) {
	p.x, p.y = d.Point()
	return p
}

func construct(x, y datum.Datum) (datum.Datum, error) {
	return datum.NewPoint(x.Float(), y.Float()), nil
}

// coordinate implements the subscripts p[0] and p[1].
func coordinate(d, index datum.Datum) (datum.Datum, error) {
	switch p := pointOf(d); index.Int() {
	case 0:
		return datum.NewFloat(p.x), nil
	case 1:
		return datum.NewFloat(p.y), nil
	}
	return datum.Null, nil
}

// tolerance is the largest difference of two coordinates that PostgreSQL's geometric operators treat as equal.
const tolerance = 1e-6

func near(a, b float64) bool { return a == b || math.Abs(a-b) <= tolerance }

func exceeds(a, b float64) bool { return a > b+tolerance }

func vertical(a, b point) bool { return near(a.x, b.x) }

func horizontal(a, b point) bool { return near(a.y, b.y) }

// coincide implements ~=. If a coordinate is NaN, both coordinates are compared as float8 values are.
func coincide(a, b point) bool {
	if math.IsNaN(a.x) || math.IsNaN(a.y) || math.IsNaN(b.x) || math.IsNaN(b.y) {
		return datum.Equal(datum.NewFloat(a.x), datum.NewFloat(b.x)) && datum.Equal(datum.NewFloat(a.y), datum.NewFloat(b.y))
	}
	return vertical(a, b) && horizontal(a, b)
}

func predicate(test func(a, b point) bool) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) { return datum.NewBool(test(pointOf(a), pointOf(b))), nil }
}

// arithmetic applies the operators of float8, and keeps their first error. Each step is rounded, so that the result does
// not depend on whether the processor has fused instructions.
type arithmetic struct{ err error }

func (c *arithmetic) apply(op sqlfn.Opcode, a, b float64) float64 {
	if c.err != nil {
		return 0
	}
	result, err := mathfn.FloatArith(op, a, b)
	c.err = err
	return result.Float()
}

func (c *arithmetic) add(a, b float64) float64 { return c.apply(sqlfn.OpFloat8Add, a, b) }
func (c *arithmetic) sub(a, b float64) float64 { return c.apply(sqlfn.OpFloat8Sub, a, b) }
func (c *arithmetic) mul(a, b float64) float64 { return c.apply(sqlfn.OpFloat8Mul, a, b) }
func (c *arithmetic) div(a, b float64) float64 { return c.apply(sqlfn.OpFloat8Div, a, b) }

func computed(f func(c *arithmetic, a, b point) datum.Datum) sqlfn.Fn2 {
	return func(a, b datum.Datum) (datum.Datum, error) {
		var c arithmetic
		result := f(&c, pointOf(a), pointOf(b))
		return result, c.err
	}
}

func add(c *arithmetic, a, b point) datum.Datum {
	return datum.NewPoint(c.add(a.x, b.x), c.add(a.y, b.y))
}

func subtract(c *arithmetic, a, b point) datum.Datum {
	return datum.NewPoint(c.sub(a.x, b.x), c.sub(a.y, b.y))
}

// multiply treats the points as complex numbers.
func multiply(c *arithmetic, a, b point) datum.Datum {
	return datum.NewPoint(c.sub(c.mul(a.x, b.x), c.mul(a.y, b.y)), c.add(c.mul(a.x, b.y), c.mul(a.y, b.x)))
}

// divide treats the points as complex numbers.
func divide(c *arithmetic, a, b point) datum.Datum {
	norm := c.add(c.mul(b.x, b.x), c.mul(b.y, b.y))
	x := c.div(c.add(c.mul(a.x, b.x), c.mul(a.y, b.y)), norm)
	y := c.div(c.sub(c.mul(a.y, b.x), c.mul(a.x, b.y)), norm)
	return datum.NewPoint(x, y)
}

// distance scales by the longer side, so that the squares cannot overflow. math.Hypot differs between architectures.
func distance(c *arithmetic, a, b point) datum.Datum {
	dx, dy := math.Abs(c.sub(a.x, b.x)), math.Abs(c.sub(a.y, b.y))
	if math.IsInf(dx, 0) || math.IsInf(dy, 0) {
		return datum.NewFloat(math.Inf(1))
	}
	long, short := max(dx, dy), min(dx, dy)
	if short == 0 {
		return datum.NewFloat(long)
	}
	ratio := short / long
	return datum.NewFloat(c.mul(long, math.Sqrt(1+float64(ratio*ratio))))
}

func slope(c *arithmetic, a, b point) datum.Datum {
	switch {
	case vertical(a, b):
		return datum.NewFloat(math.Inf(1))
	case horizontal(a, b):
		return datum.NewFloat(0)
	}
	return datum.NewFloat(c.div(c.sub(a.y, b.y), c.sub(a.x, b.x)))
}

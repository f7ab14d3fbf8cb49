package expr

import (
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/mathfn"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/expr/textfn"
)

// apply applies a binary operator to non-NULL values. It takes pointers because a Datum is too large to be passed
// in registers.
func apply(op sqlfn.Opcode, a, b *datum.Datum) (datum.Datum, error) {
	switch op {
	case sqlfn.OpIntEq, sqlfn.OpIntNe, sqlfn.OpIntLt, sqlfn.OpIntLe, sqlfn.OpIntGt, sqlfn.OpIntGe:
		return datum.NewBool(sqlfn.CompareInt(op, a.Int(), b.Int())), nil
	case sqlfn.OpTextEq:
		return datum.NewBool(a.Text() == b.Text()), nil
	case sqlfn.OpTextNe:
		return datum.NewBool(a.Text() != b.Text()), nil
	case sqlfn.OpTextLt:
		return datum.NewBool(a.Text() < b.Text()), nil
	case sqlfn.OpTextLe:
		return datum.NewBool(a.Text() <= b.Text()), nil
	case sqlfn.OpTextGt:
		return datum.NewBool(a.Text() > b.Text()), nil
	case sqlfn.OpTextGe:
		return datum.NewBool(a.Text() >= b.Text()), nil
	case sqlfn.OpEq:
		return datum.NewBool(datum.Equal(*a, *b)), nil
	case sqlfn.OpNe:
		return datum.NewBool(!datum.Equal(*a, *b)), nil
	case sqlfn.OpLt:
		return datum.NewBool(datum.Compare(*a, *b) < 0), nil
	case sqlfn.OpLe:
		return datum.NewBool(datum.Compare(*a, *b) <= 0), nil
	case sqlfn.OpGt:
		return datum.NewBool(datum.Compare(*a, *b) > 0), nil
	case sqlfn.OpGe:
		return datum.NewBool(datum.Compare(*a, *b) >= 0), nil
	case sqlfn.OpFloat8Add, sqlfn.OpFloat8Sub, sqlfn.OpFloat8Mul, sqlfn.OpFloat8Div:
		return mathfn.FloatArith(op, a.Float(), b.Float())
	}
	return mathfn.IntArith(op, a.Int(), b.Int())
}

// apply is like the package-level function apply, but charges the work to e, so it is suitable for large values.
func (e *Env) apply(op sqlfn.Opcode, a, b *datum.Datum) (datum.Datum, error) {
	switch op {
	case sqlfn.OpLike, sqlfn.OpNotLike:
		return textfn.Like(&e.Env, a.Text(), b.Text(), op == sqlfn.OpNotLike)
	case sqlfn.OpILike, sqlfn.OpNotILike:
		return textfn.ILike(&e.Env, *a, *b, op == sqlfn.OpNotILike)
	}
	if op < sqlfn.OpEq || op > sqlfn.OpGe || a.Kind() != datum.KindArray && a.Kind() != datum.KindJSONB && a.Kind() != datum.KindCIText {
		return apply(op, a, b)
	}
	if op == sqlfn.OpEq || op == sqlfn.OpNe {
		return datum.NewBool(e.Equal(*a, *b) == (op == sqlfn.OpEq)), nil
	}
	return datum.NewBool(sqlfn.CompareInt(op-sqlfn.OpEq+sqlfn.OpIntEq, int64(e.Compare(*a, *b)), 0)), nil
}

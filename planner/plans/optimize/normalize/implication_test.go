package normalize

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
)

// conditionGenerator makes random conditions on two integer columns and a boolean one. $1 is an integer and $2 an array.
type conditionGenerator struct {
	*rand.Rand
	t      *testing.T
	params bool
}

func (g conditionGenerator) built(x expr.Expr, err error) expr.Expr {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
	return x
}

func (g conditionGenerator) number() datum.Datum {
	if g.IntN(12) == 0 {
		return datum.Null
	}
	return datum.NewInt(g.Int64N(4))
}

func (g conditionGenerator) array() datum.Datum {
	return datum.NewArray(datum.Int4, []datum.Datum{g.number(), g.number()}[:g.IntN(3)])
}

func (g conditionGenerator) value() expr.Expr {
	if g.params && g.IntN(3) == 0 {
		return expr.NewParam(0, datum.Int4)
	}
	return expr.NewConst(g.number(), datum.Int4)
}

func (g conditionGenerator) operand() expr.Expr {
	column := expr.NewColumn(g.IntN(4)/3, datum.Int4, "n")
	switch g.IntN(8) {
	case 0:
		return g.built(expr.NewCast(column, datum.Int8))
	case 1:
		return g.built(expr.NewCoalesce(nil, column, expr.NewConst(datum.NewInt(0), datum.Int4)))
	}
	return column
}

func (g conditionGenerator) condition(depth int) expr.Expr {
	op, not := []string{"=", "=", "<>", "<", "<=", ">", ">="}[g.IntN(7)], g.IntN(2) == 0
	switch g.IntN(8 + 5*min(depth, 1)) {
	case 0:
		return expr.NewColumn(2, datum.Bool, "flag")
	case 1:
		return g.built(expr.NewIsNull(g.operand(), not))
	case 2:
		return g.built(expr.NewIn(context.Background(), g.operand(), []expr.Expr{g.value(), g.value()}[g.IntN(2):], not))
	case 3:
		arrays := []expr.Expr{expr.NewConst(g.array(), datum.Int4Array), g.built(expr.NewArray(nil, g.value(), g.value()))}
		if g.params {
			arrays = append(arrays, expr.NewParam(1, datum.Int4Array))
		}
		return g.built(expr.NewAnyAll(g.operand(), op, arrays[g.IntN(len(arrays))], not))
	case 4:
		return g.built(expr.NewOperator(op, g.value(), g.operand()))
	case 5:
		return g.built(expr.NewBetween(g.operand(), g.value(), g.value(), not, false))
	case 8:
		return g.built(expr.NewAnd(g.condition(depth-1), g.condition(depth-1)))
	case 9:
		return g.built(expr.NewOr(g.condition(depth-1), g.condition(depth-1)))
	case 10:
		return g.built(expr.NewNot(g.condition(depth - 1)))
	case 11:
		return g.built(expr.NewBoolTest(g.condition(depth-1), expr.TruthValue(g.IntN(3)), not))
	case 12:
		return g.built(expr.NewOperator(op, g.condition(depth-1), expr.NewBool(not)))
	}
	return g.built(expr.NewOperator(op, g.operand(), g.value()))
}

// TestNormalFormAndProofsAreSound checks on all rows of a small domain that the normal form selects the same rows as the
// condition, and that a row which satisfies a condition also satisfies each predicate that was proved from it.
func TestNormalFormAndProofsAreSound(t *testing.T) {
	numbers := []datum.Datum{datum.Null}
	for n := range int64(6) {
		numbers = append(numbers, datum.NewInt(n-1))
	}
	var rows [][]datum.Datum
	for _, a := range numbers {
		for _, b := range numbers {
			for _, flag := range []datum.Datum{datum.Null, datum.NewBool(false), datum.NewBool(true)} {
				rows = append(rows, []datum.Datum{a, b, flag})
			}
		}
	}
	rng, proofs := rand.New(rand.NewPCG(1, 2)), 0
	queries, indexes := conditionGenerator{rng, t, true}, conditionGenerator{rng, t, false}
	for range 10_000 {
		p := &core.Planner{Folder: &expr.ConstantFolder{}}
		env := &expr.Env{Params: []datum.Datum{queries.number(), queries.array()}}
		holds := func(x expr.Expr) bool {
			isTrue, _, err := expr.EvalBool(x, env)
			if err != nil {
				t.Fatal(err)
			}
			return isTrue
		}
		cond, predicate := queries.condition(3), indexes.condition(2)
		normal := queries.built(FoldAndNormalize(p, cond))
		found := (&prover{planner: p}).fromAll(Conjuncts(normal), indexes.built(FoldAndNormalize(p, predicate)))
		for _, given := range found.Given {
			found.Holds = found.Holds && holds(given)
		}
		if found.Holds {
			proofs++
		}
		for _, env.Row = range rows {
			if holds(cond) != holds(normal) {
				t.Fatalf("%s and its normal form %s differ for %v with %v", expr.Excerpt(cond), expr.Excerpt(normal), env.Row, env.Params)
			}
			if found.Holds && holds(cond) && !holds(predicate) {
				t.Fatalf("%s does not imply %s for %v with %v", expr.Excerpt(cond), expr.Excerpt(predicate), env.Row, env.Params)
			}
		}
	}
	if proofs < 500 {
		t.Errorf("only %d implications were proved", proofs)
	}
}

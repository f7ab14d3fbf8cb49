package validate_test

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/validate"
)

// The plans have a statement parameter, an outer parameter and a lazy one, all of type integer.
var (
	given = expr.NewParam(0, datum.Int4)
	outer = expr.NewParam(1, datum.Int4)
	lazy  = expr.NewParam(2, datum.Int4)
)

func values(list ...expr.Expr) plan.Stage {
	return &plan.Values{Rows: [][]expr.Expr{list}, Columns: len(list)}
}

func project(input plan.Stage, column int, t datum.Type) plan.Stage {
	return &plan.Project{Input: input, Exprs: []expr.Expr{expr.NewColumn(column, t, "c")}}
}

func nestedLoop(left, right plan.Stage, value expr.Expr) plan.Stage {
	return &plan.Apply{Kind: plan.InnerJoin, Left: left, Right: right, Bind: []plan.ParamBinding{{Param: outer, Value: value}}}
}

func TestPlan(t *testing.T) {
	text := expr.NewConst(datum.Null, datum.Text)
	first := expr.NewColumn(0, datum.Int4, "c")
	subquery := func(number int) expr.Expr { return &expr.Subquery{Number: number, Typ: datum.Int4} }
	for _, c := range []struct {
		name  string
		stage plan.Stage
		want  string // part of the error
	}{
		{"valid", project(nestedLoop(values(given), values(outer), first), 1, datum.Int4), ""},
		{"missing column", project(values(given), 1, datum.Int4), "reads column 1 of a row of 1 columns"},
		{"column of another type", project(values(given), 0, datum.Text), "reads column 0 as text"},
		{"missing parameter", values(expr.NewParam(3, datum.Int4)), "reads $4 of 3 parameters"},
		{"parameter of another type", values(expr.NewParam(0, datum.Text)), "reads $1 as text"},
		{"lazy parameter on the coordinator", values(lazy), "reads the lazy parameter $3"},
		{"outer parameter without a loop", values(outer), "the statement reads the outer parameter $2"},
		{"outer parameter before it is set", nestedLoop(values(outer), values(given), first), "the statement reads the outer parameter $2"},
		{"outer value of another type", nestedLoop(values(given), values(outer), text), "to a value of type text"},
		{"materialized outer parameter", nestedLoop(values(given), &plan.Materialize{Input: values(outer)}, first), "a materialized relation reads"},
		{"cached outer parameter", nestedLoop(values(given), values(subquery(0)), first), "a subquery whose result is cached reads"},
		{"subquery without a plan", values(subquery(1)), "subquery 1 has no plan"},
		{"union of other types", &plan.SetOperation{Left: values(given), Right: values(text)}, "the inputs of a set operation"},
		{"filter that is not Boolean", &plan.Filter{Input: values(given), Cond: first}, "a filter has the type integer"},
	} {
		t.Run(c.name, func(t *testing.T) {
			err := validate.Plan(t.Context(), &plan.Plan{
				Root:           &plan.Query{Stage: c.stage},
				Params:         []datum.Type{datum.Int4},
				OuterParams:    []datum.Type{datum.Int4},
				LazyParams:     []expr.Expr{given},
				FirstLazyParam: lazy.Index,
				Subqueries:     []plan.Subquery{{Kind: plan.ScalarSubquery, Stage: values(outer)}},
			})
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("got the error %v, want %q", err, c.want)
			}
		})
	}
}

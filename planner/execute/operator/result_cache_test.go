package operator

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// TestSubqueryCache checks that a deterministic correlated subquery runs once per distinct outer value, as long as the
// cache has enough hits to be worthwhile.
func TestSubqueryCache(t *testing.T) {
	few, many := values(), values()
	for i := range 3000 {
		few.Rows = append(few.Rows, values([]int{i % 7}).Rows...)
		many.Rows = append(many.Rows, values([]int{i}).Rows...)
	}
	few.Columns, many.Columns = 1, 1
	for _, c := range []struct {
		name       string
		input      *plan.Values
		repeatable bool
		runs       int
	}{
		{"few values", few, true, 7},
		{"nondeterministic", few, false, 3000},
		{"many values", many, true, 3000},
	} {
		query := &plan.Project{Input: values([]int{1}), Exprs: []expr.Expr{operate("+", param(0, datum.Int4), column(0))}}
		x, err := expr.NewSubquery(0, datum.Int4, column(0))
		if err != nil {
			t.Fatal(err)
		}
		r := newRuntime(&plan.Plan{OuterParams: []datum.Type{datum.Int4},
			Subqueries: []plan.Subquery{{Kind: plan.ScalarSubquery, Stage: query, Params: []int{0}, Outer: 1, Deterministic: c.repeatable}}})
		runs := 0
		r.Watch = func(s plan.Stage, rows Rows) Rows {
			if s == plan.Stage(query) {
				runs++
			}
			return rows
		}
		got := run(t, r, &plan.Project{Exprs: []expr.Expr{operate("-", x, column(0))}, Input: c.input})
		if strings.Trim(strings.Join(got, ""), "1") != "" || len(got) != 3000 {
			t.Errorf("%s: %d rows, not all 1: %.100s", c.name, len(got), got)
		}
		if runs != c.runs {
			t.Errorf("%s: the subquery ran %d times, want %d", c.name, runs, c.runs)
		}
		if kept := len(r.subqueries[0].cache.results); c.name == "many values" && kept > 0 {
			t.Errorf("%s: %d results are cached", c.name, kept)
		}
	}
}

// TestLargeArgumentsAreNotCached checks that the cache does not retain a copy of a large argument. A plan may have
// thousands of subqueries, each with its own cache.
func TestLargeArgumentsAreNotCached(t *testing.T) {
	var a resultCache
	a.find([]datum.Datum{datum.NewText(strings.Repeat("x", 2*maxCacheKeyBytes))})
	if cap(a.key) > maxCacheKeyBytes {
		t.Errorf("the key takes %d bytes", cap(a.key))
	}
}

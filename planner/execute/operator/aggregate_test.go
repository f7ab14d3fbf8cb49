package operator

import (
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// TestGroupingSets checks that each input row or partial aggregate state contributes to every grouping set, and
// that the empty grouping set yields a row for empty input.
func TestGroupingSets(t *testing.T) {
	sum, sets := aggregate(t, "sum", column(1)), [][]int{{0}, {}}
	want := []string{"- 4 0", "- 7 1", "1 3 0"}
	s := &plan.Aggregate{Input: values([]int{1, 1}, []int{1, 2}, []int{null, 4}), Groups: []expr.Expr{column(0)}, GroupCount: 1,
		Aggregates: []*expr.Aggregate{sum}, Sets: sets}
	if got := sorted(run(t, newRuntime(&plan.Plan{}), s)); !slices.Equal(got, want) {
		t.Errorf("of rows: %q, want %q", got, want)
	}
	s.Groups, s.Partial = nil, true
	if got := sorted(run(t, newRuntime(&plan.Plan{}), s)); !slices.Equal(got, want) {
		t.Errorf("from partial states: %q, want %q", got, want)
	}
	s.Input = &plan.Filter{Cond: expr.NewBool(false), Input: s.Input}
	if got := run(t, newRuntime(&plan.Plan{}), s); !slices.Equal(got, []string{"- - 1"}) {
		t.Errorf("of nothing: %q", got)
	}
}

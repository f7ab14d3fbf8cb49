package operator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

func aggregate(t *testing.T, name string, args ...expr.Expr) *expr.Aggregate {
	t.Helper()
	a, err := expr.NewAggregate(name, len(args) == 0, args, nil, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func callOf(t *testing.T, name string, args ...expr.Expr) *expr.WindowCall {
	t.Helper()
	c, err := expr.NewWindowCall(name, args)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// within returns the condition for the start of a RANGE frame over ascending integers, or for its end if last is
// true.
func within(kind plan.BoundKind, last bool) expr.Expr {
	sign, compare := "+", ">="
	if kind == plan.OffsetPreceding {
		sign = "-"
	}
	if last {
		compare = "<="
	}
	return operate(compare, column(0), operate(sign, column(1), column(2)))
}

// TestFrames compares window functions over every kind of frame with naiveFrame, which examines each row of the
// window partition.
func TestFrames(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	functions := []plan.WindowFunction{
		{Aggregate: aggregate(t, "sum", column(1))}, {Aggregate: aggregate(t, "count")},
		{Call: callOf(t, "first_value", column(1))}, {Call: callOf(t, "last_value", column(1))},
		{Call: callOf(t, "nth_value", column(1), expr.NewConst(datum.NewInt(2), datum.Int4))},
	}
	for range 2000 {
		rows := make([][]int, rnd.IntN(12)+1)
		at := 0
		for i := range rows {
			at += rnd.IntN(3)
			rows[i] = []int{at, rnd.IntN(100)}
		}
		f := plan.Frame{Mode: plan.FrameMode(rnd.IntN(3) + 1), Exclude: plan.FrameExclusion(rnd.IntN(4))}
		var offsets [2]int
		for i, b := range []*plan.FrameBound{&f.Start, &f.End} {
			for b.Kind = 0; b.Kind == 0 || i == 0 && b.Kind == plan.UnboundedFollowing || i == 1 && b.Kind < f.Start.Kind; {
				b.Kind = plan.BoundKind(rnd.IntN(5) + 1)
			}
			if b.Kind == plan.OffsetPreceding || b.Kind == plan.OffsetFollowing {
				offsets[i] = rnd.IntN(4)
				b.Offset, b.Within = expr.NewConst(datum.NewInt(int64(offsets[i])), datum.Int4), within(b.Kind, i == 1)
			}
		}
		if f.End.Kind == plan.UnboundedPreceding {
			continue
		}
		w := &plan.Window{Input: values(rows...), Order: []command.SortKey{{Column: 0}}}
		for _, fn := range functions {
			fn.Frame = f
			w.Functions = append(w.Functions, fn)
		}
		got := run(t, newRuntime(&plan.Plan{}), w)
		for i := range rows {
			if want := naiveFrame(rows, i, &f, offsets); got[i] != want {
				t.Fatalf("%s of row %d of %v: %s, want %s", f.String(), i, rows, got[i], want)
			}
		}
	}
}

// naiveFrame returns the expected output for rows[at]: the row followed by the results of the window functions.
func naiveFrame(rows [][]int, at int, f *plan.Frame, offsets [2]int) string {
	groups := slices.Compact(slices.Collect(func(yield func(int) bool) {
		for _, r := range rows {
			if !yield(r[0]) {
				return
			}
		}
	}))
	place := func(i int) int { // position of row i in the frame mode's unit
		switch f.Mode {
		case plan.RowsFrame:
			return i
		case plan.GroupsFrame:
			return slices.Index(groups, rows[i][0])
		}
		return rows[i][0]
	}
	edge := func(b *plan.FrameBound, offset int) int {
		return map[plan.BoundKind]int{plan.UnboundedPreceding: -1000, plan.OffsetPreceding: place(at) - offset,
			plan.CurrentRow: place(at), plan.OffsetFollowing: place(at) + offset, plan.UnboundedFollowing: 1000}[b.Kind]
	}
	var in []int
	for i := range rows {
		peer := rows[i][0] == rows[at][0]
		switch {
		case place(i) < edge(&f.Start, offsets[0]), place(i) > edge(&f.End, offsets[1]),
			f.Exclude == plan.ExcludeCurrentRow && i == at, f.Exclude == plan.ExcludeGroup && peer,
			f.Exclude == plan.ExcludeTies && peer && i != at:
			continue
		}
		in = append(in, rows[i][1])
	}
	sum, first, last, second := "-", "-", "-", "-"
	if len(in) > 0 {
		total := 0
		for _, v := range in {
			total += v
		}
		sum, first, last = fmt.Sprint(total), fmt.Sprint(in[0]), fmt.Sprint(in[len(in)-1])
	}
	if len(in) > 1 {
		second = fmt.Sprint(in[1])
	}
	return fmt.Sprint(rows[at][0], " ", rows[at][1], " ", sum, " ", len(in), " ", first, " ", last, " ", second)
}

// TestWindowFunctions compares the ranking and offset functions with the results of PostgreSQL 15.
func TestWindowFunctions(t *testing.T) {
	two := expr.NewConst(datum.NewInt(2), datum.Int4)
	w := &plan.Window{Input: values([]int{1, 5}, []int{1, 5}, []int{1, 7}, []int{1, 9}, []int{1, 9}, []int{2, 1}, []int{null, 3}),
		Partition: []int{0}, Order: []command.SortKey{{Column: 1}}}
	whole := plan.Frame{Mode: plan.RangeFrame, Start: plan.FrameBound{Kind: plan.UnboundedPreceding}, End: plan.FrameBound{Kind: plan.CurrentRow}}
	for _, c := range []*expr.WindowCall{callOf(t, "row_number"), callOf(t, "rank"), callOf(t, "dense_rank"), callOf(t, "ntile", two),
		callOf(t, "lag", column(1)), callOf(t, "lead", column(1), two, expr.NewConst(datum.NewInt(0), datum.Int4))} {
		w.Functions = append(w.Functions, plan.WindowFunction{Call: c, Frame: whole})
	}
	want := `1 5 1 1 1 1 - 7
1 5 2 1 1 1 5 9
1 7 3 3 2 1 5 9
1 9 4 4 3 2 7 0
1 9 5 4 3 2 9 0
2 1 1 1 1 1 - 0
- 3 1 1 1 1 - 0`
	if got := strings.Join(run(t, newRuntime(&plan.Plan{}), w), "\n"); got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}

// TestExclusionIsLinear checks that an aggregate over a frame with EXCLUDE is not recomputed from scratch for each
// row.
func TestExclusionIsLinear(t *testing.T) {
	const n = 3000
	rows := make([][]int, n)
	for i := range rows {
		rows[i] = []int{i / 2, 1}
	}
	for exclude, want := range map[plan.FrameExclusion]int{plan.ExcludeCurrentRow: n - 1, plan.ExcludeGroup: n - 2, plan.ExcludeTies: n - 1} {
		f := plan.Frame{Mode: plan.RangeFrame, Exclude: exclude,
			Start: plan.FrameBound{Kind: plan.UnboundedPreceding}, End: plan.FrameBound{Kind: plan.UnboundedFollowing}}
		r := newRuntime(&plan.Plan{})
		r.Env.LimitWork(20 * n * RowWork)
		got := run(t, r, &plan.Window{Input: values(rows...), Order: []command.SortKey{{Column: 0}},
			Functions: []plan.WindowFunction{{Aggregate: aggregate(t, "sum", column(1)), Frame: f}}})
		if got[n/2] != fmt.Sprint(n/4, " 1 ", want) {
			t.Errorf("%s: %s", f.String(), got[n/2])
		}
	}
}

package operator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// null represents SQL NULL in test rows, which are slices of int.
const null = -1 << 31

// values returns a Values stage with the given rows.
func values(rows ...[]int) *plan.Values {
	s := &plan.Values{}
	for _, row := range rows {
		var exprs []expr.Expr
		for _, v := range row {
			d := datum.NewInt(int64(v))
			if v == null {
				d = datum.Null
			}
			exprs = append(exprs, expr.NewConst(d, datum.Int4))
		}
		s.Rows, s.Columns = append(s.Rows, exprs), len(row)
	}
	return s
}

func column(i int) expr.Expr { return expr.NewColumn(i, datum.Int4, fmt.Sprint("c", i)) }

func param(i int, t datum.Type) expr.Expr { return expr.NewParam(i, t) }

func operate(op string, a, b expr.Expr) expr.Expr {
	x, err := expr.NewOperator(op, a, b)
	if err != nil {
		panic(err)
	}
	return x
}

func newRuntime(p *plan.Plan) *Runtime {
	env := &expr.Env{Params: make([]datum.Datum, len(p.OuterParams)), Env: sqlfn.Env{Interrupt: context.Background()}}
	r := &Runtime{Env: env, Plan: p, WorkMem: 1 << 20}
	env.Subquery = r.Subquery
	return r
}

// run executes a stage and returns its rows as text, in output order.
func run(t *testing.T, r *Runtime, s plan.Stage) []string {
	t.Helper()
	rows, err := r.Open(s)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	out := []string{}
	for {
		row, ok, err := rows.Next(context.Background())
		if err != nil {
			t.Fatal(err)
		}
		if !ok {
			return out
		}
		out = append(out, text(row))
	}
}

func text(row []datum.Datum) string {
	cells := make([]string, len(row))
	for i, v := range row {
		cells[i] = "-"
		if !v.IsNull() {
			cells[i] = datum.TextOf(v, datum.Int4, nil)
			if v.Kind() == datum.KindBool {
				cells[i] = fmt.Sprint(v.Bool())
			}
		}
	}
	return strings.Join(cells, " ")
}

func sorted(rows []string) []string {
	slices.Sort(rows)
	return rows
}

// randomRows returns rows drawn from a few distinct values, so that duplicates and NULLs are common.
func randomRows(rnd *rand.Rand, maximum, columns int) [][]int {
	rows := make([][]int, rnd.IntN(maximum))
	for i := range rows {
		for range columns {
			v := rnd.IntN(6)
			if v == 0 {
				v = null
			}
			rows[i] = append(rows[i], v)
		}
	}
	return rows
}

// naiveJoin is the reference implementation of a join. It examines every pair of rows.
func naiveJoin(kind plan.JoinKind, left, right [][]int, width int, match func(l, r []int) bool) []string {
	show := func(row []int) string {
		cells := make([]string, len(row))
		for i, v := range row {
			cells[i] = "-"
			if v != null {
				cells[i] = fmt.Sprint(v)
			}
		}
		return strings.Join(cells, " ")
	}
	nulls := slices.Repeat([]int{null}, width)
	out := []string{}
	used := make([]bool, len(right))
	for _, l := range left {
		matched := false
		for i, r := range right {
			if match(l, r) {
				matched, used[i] = true, true
				if !kind.LeftOnly() {
					out = append(out, show(slices.Concat(l, r)))
				}
			}
		}
		switch {
		case matched && kind == plan.SemiJoin, !matched && kind == plan.AntiJoin:
			out = append(out, show(l))
		case !matched && (kind == plan.LeftJoin || kind == plan.FullJoin):
			out = append(out, show(slices.Concat(l, nulls)))
		}
	}
	for i, r := range right {
		if kind == plan.FullJoin && !used[i] {
			out = append(out, show(slices.Concat(nulls, r)))
		}
	}
	return sorted(out)
}

// TestJoins compares hash joins, nested loop joins, lookup joins and Apply with naiveJoin, for every join kind and
// on rows that contain NULLs.
func TestJoins(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	equal := func(a, b int) bool { return a == b && a != null }
	less := func(a, b int) bool { return a < b && a != null && b != null }
	p := &plan.Plan{OuterParams: []datum.Type{datum.Int4Array, datum.Int4}}
	for range 200 {
		left, right := randomRows(rnd, 80, 2), randomRows(rnd, 12, 2)
		l, r := values(left...), values(right...)
		l.Columns, r.Columns = 2, 2
		anyOf, err := expr.NewAnyAll(column(0), "=", param(0, datum.Int4Array), false)
		if err != nil {
			t.Fatal(err)
		}
		for kind := plan.InnerJoin; kind <= plan.AntiJoin; kind++ {
			cond := operate("<", column(1), column(3))
			keys := []expr.Expr{column(0)}
			byKey := naiveJoin(kind, left, right, 2, func(l, r []int) bool { return equal(l[0], r[0]) && less(l[1], r[1]) })
			stages := map[string]plan.Stage{
				"hash": &plan.Join{Kind: kind, Left: l, Right: r, LeftKeys: keys, RightKeys: keys, Cond: cond},
			}
			if kind != plan.FullJoin {
				stages["look-up"] = &plan.Join{Kind: kind, Left: l, Right: &plan.Filter{Input: r, Cond: anyOf}, LeftKeys: keys, RightKeys: keys,
					Cond: cond, LookupParams: []*expr.Param{expr.NewParam(0, datum.Int4Array)}}
				order := []command.SortKey{{Column: 0}}
				stages["merge"] = &plan.Join{Kind: kind, Left: &plan.Sort{Input: l, Order: order}, Right: &plan.Sort{Input: r, Order: order},
					LeftKeys: keys, RightKeys: keys, Cond: cond, Sorted: true}
				stages["apply"] = &plan.Apply{Kind: kind, Left: l, Cond: cond, Bind: []plan.ParamBinding{{Param: expr.NewParam(1, datum.Int4), Value: column(0)}},
					Right: &plan.Filter{Input: r, Cond: operate("=", column(0), param(1, datum.Int4))}}
			}
			for how, s := range stages {
				if got := sorted(run(t, newRuntime(p), s)); !slices.Equal(got, byKey) {
					t.Fatalf("%s %s of\n%v\n%v:\n%q, want\n%q", kind, how, left, right, got, byKey)
				}
			}
			want := naiveJoin(kind, left, right, 2, func(l, r []int) bool { return less(l[1], r[1]) })
			if got := sorted(run(t, newRuntime(p), &plan.Join{Kind: kind, Left: l, Right: r, Cond: cond})); !slices.Equal(got, want) {
				t.Fatalf("%s nested loop of\n%v\n%v:\n%q, want\n%q", kind, left, right, got, want)
			}
		}
	}
}

// TestSetOperations checks how many copies of duplicate rows, including NULLs, each set operation returns.
func TestSetOperations(t *testing.T) {
	a := values([]int{1}, []int{1}, []int{1}, []int{2}, []int{null}, []int{null}, []int{3})
	b := values([]int{1}, []int{2}, []int{2}, []int{null}, []int{4})
	for _, c := range []struct {
		op   plan.SetOperator
		all  bool
		want string
	}{
		{plan.Union, true, "1 1 1 2 - - 3 1 2 2 - 4"},
		{plan.Union, false, "1 2 - 3 4"},
		{plan.Intersect, true, "1 2 -"},
		{plan.Intersect, false, "1 2 -"},
		{plan.Except, true, "1 1 - 3"},
		{plan.Except, false, "3"},
	} {
		got := strings.Join(run(t, newRuntime(&plan.Plan{}), &plan.SetOperation{Op: c.op, All: c.all, Left: a, Right: b}), " ")
		if got != c.want {
			t.Errorf("%s, all %v: %s, want %s", c.op, c.all, got, c.want)
		}
	}
}

// TestRecursive checks that each iteration reads the rows of the previous iteration, and that a duplicate row ends
// a cycle under UNION without ALL.
func TestRecursive(t *testing.T) {
	step := func(cond expr.Expr, x expr.Expr) plan.Stage {
		return &plan.Project{Exprs: []expr.Expr{x}, Input: &plan.Filter{Cond: cond, Input: &plan.WorkingTable{Columns: 1}}}
	}
	one := expr.NewConst(datum.NewInt(1), datum.Int4)
	five := expr.NewConst(datum.NewInt(5), datum.Int4)
	next := operate("+", column(0), one)
	got := run(t, newRuntime(&plan.Plan{}), &plan.Recursive{Base: values([]int{1}, []int{3}), All: true, Step: step(operate("<", column(0), five), next)})
	if want := []string{"1", "3", "2", "4", "3", "5", "4", "5"}; !slices.Equal(got, want) {
		t.Errorf("with ALL: %v, want %v", got, want)
	}
	cycle := operate("%", next, five)
	got = run(t, newRuntime(&plan.Plan{}), &plan.Recursive{Base: values([]int{3}), Step: step(expr.NewBool(true), cycle)})
	if want := []string{"3", "4", "0", "1", "2"}; !slices.Equal(got, want) {
		t.Errorf("a cycle: %v, want %v", got, want)
	}
}

// counted counts how often a stage is opened.
type counted struct {
	Sources
	opened int
}

func (c *counted) OpenSource(plan.Stage) (Rows, error) {
	c.opened++
	return &BufferedRows{Rows: [][]datum.Datum{{datum.NewInt(1)}, {datum.NewInt(2)}}}, nil
}

// TestSharedCTE checks that a CTE with several readers is executed once, and that a CTE without readers is not
// executed.
func TestSharedCTE(t *testing.T) {
	p := &plan.Plan{Shared: []plan.Stage{&plan.Scan{Columns: 1}, &plan.Scan{Columns: 1}}}
	source := &counted{}
	r := newRuntime(p)
	r.Sources = source
	read := &plan.SharedScan{Columns: 1}
	got := run(t, r, &plan.Join{Kind: plan.InnerJoin, Left: read, Right: read})
	r.Close()
	if want := []string{"1 1", "1 2", "2 1", "2 2"}; !slices.Equal(got, want) || source.opened != 1 {
		t.Errorf("%v, after %d runs", got, source.opened)
	}
}

// TestSubqueries checks the result of each kind of subquery for each outer row, including NULL handling. An
// uncorrelated subquery must run only once.
func TestSubqueries(t *testing.T) {
	// Parameter 0 is the outer value used inside the subquery. Parameter 1 is used only by the comparison with the
	// subquery's rows.
	outer := []datum.Type{datum.Int4, datum.Int4}
	is := operate("=", param(1, datum.Int4), column(0))
	above := operate(">", param(1, datum.Int4), column(0))
	mod := &plan.Filter{Cond: operate("=", operate("%", column(0), param(0, datum.Int4)), expr.NewConst(datum.NewInt(0), datum.Int4)),
		Input: values([]int{2}, []int{3}, []int{4}, []int{null})}
	for _, c := range []struct {
		name string
		q    plan.Subquery
		want string // for the outer rows 1, 2, 4, 5 and NULL
	}{
		{"scalar", plan.Subquery{Kind: plan.ScalarSubquery, Stage: values([]int{7})}, "7 7 7 7 7"},
		{"no row", plan.Subquery{Kind: plan.ScalarSubquery, Stage: &plan.Filter{Cond: expr.NewBool(false), Input: values([]int{7})}}, "- - - - -"},
		{"exists", plan.Subquery{Kind: plan.ExistsSubquery, Stage: mod, Params: []int{0}, Outer: 1}, "true true true false false"},
		{"in", plan.Subquery{Kind: plan.AnySubquery, Stage: values([]int{1}, []int{2}), Test: is, Params: []int{1}}, "true true false false -"},
		{"in with NULL", plan.Subquery{Kind: plan.AnySubquery, Stage: values([]int{1}, []int{null}), Test: is, Params: []int{1}}, "true - - - -"},
		{"in nothing", plan.Subquery{Kind: plan.AnySubquery, Stage: &plan.Filter{Cond: expr.NewBool(false), Input: values([]int{7})},
			Test: is, Params: []int{1}}, "false false false false false"},
		{"above any", plan.Subquery{Kind: plan.AnySubquery, Stage: values([]int{2}, []int{4}), Test: above, Params: []int{1}}, "false false true true -"},
		{"above all", plan.Subquery{Kind: plan.AllSubquery, Stage: values([]int{2}, []int{4}), Test: above, Params: []int{1}}, "false false false true -"},
		{"above all with NULL", plan.Subquery{Kind: plan.AllSubquery, Stage: values([]int{2}, []int{null}), Test: above, Params: []int{1}}, "false false - - -"},
		{"correlated in", plan.Subquery{Kind: plan.AnySubquery, Stage: mod, Test: is, Params: []int{0, 1}, Outer: 1}, "false true true false false"},
	} {
		p := &plan.Plan{OuterParams: outer, Subqueries: []plan.Subquery{c.q}}
		args := make([]expr.Expr, len(c.q.Params))
		for i := range args {
			args[i] = column(0)
		}
		typ := datum.Bool
		if c.q.Kind == plan.ScalarSubquery {
			typ = datum.Int4
		}
		x, err := expr.NewSubquery(0, typ, args...)
		if err != nil {
			t.Fatal(err)
		}
		got := strings.Join(run(t, newRuntime(p), &plan.Project{Exprs: []expr.Expr{x},
			Input: values([]int{1}, []int{2}, []int{4}, []int{5}, []int{null})}), " ")
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

// TestJoinWorkMem checks that a join's memory is bounded by work_mem and is released.
func TestJoinWorkMem(t *testing.T) {
	var many [][]int
	for i := range 1000 {
		many = append(many, []int{i})
	}
	s := &plan.Join{Kind: plan.InnerJoin, Left: values([]int{1}), Right: values(many...), LeftKeys: []expr.Expr{column(0)}, RightKeys: []expr.Expr{column(0)}}
	r := newRuntime(&plan.Plan{})
	r.WorkMem = 10 << 10
	rows, err := r.Open(s)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	if _, _, err = rows.Next(context.Background()); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.OutOfMemory {
		t.Errorf("%v, want 53200", err)
	}
}

// The output row of each operator is charged to the memory budget and released afterwards. This matters because the
// total row size of a chain of operators is quadratic in the chain's length.
func TestOperatorRowsAreCharged(t *testing.T) {
	chains := map[string]func(s plan.Stage) plan.Stage{
		"join": func(s plan.Stage) plan.Stage {
			return &plan.Join{Kind: plan.InnerJoin, Left: s, Right: values([]int{1})}
		},
		"apply": func(s plan.Stage) plan.Stage {
			return &plan.Apply{Kind: plan.InnerJoin, Left: s, Right: values([]int{1})}
		},
		"project": func(s plan.Stage) plan.Stage {
			return &plan.Project{Input: s, Exprs: slices.Repeat([]expr.Expr{column(0)}, 1000)}
		},
		"window": func(s plan.Stage) plan.Stage {
			return &plan.Window{Input: s, Functions: make([]plan.WindowFunction, 1)}
		},
	}
	for name, longer := range chains {
		account := memory.New(memory.Config{Bytes: 64 << 20}).Open()
		r := newRuntime(&plan.Plan{})
		r.Held = &memory.Reservation{Account: account}
		var s plan.Stage = values([]int{1})
		for range 100 {
			s = longer(s)
		}
		rows, err := r.Open(s)
		if err != nil {
			t.Fatal(err)
		}
		if held := account.Held(); held < 100*100/2*datum.SlotBytes {
			t.Errorf("%s: %d bytes are held for a hundred operators", name, held)
		}
		rows.Close()
		if held := account.Held(); held != 0 {
			t.Errorf("%s: %d bytes are held after all operators were closed", name, held)
		}
		for range 2000 {
			s = longer(s)
		}
		if _, err := r.Open(s); pgerror.As(err) == nil || pgerror.As(err).Code != pgerror.OutOfMemory {
			t.Errorf("%s: two thousand operators: %v, want 53200", name, err)
		}
	}
}

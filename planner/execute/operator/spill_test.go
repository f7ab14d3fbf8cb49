package operator

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// TestSpilledStages checks that a stage that spills to disk returns the same rows as it does in memory, and
// releases its resources.
func TestSpilledStages(t *testing.T) {
	const seed = 16
	rnd := rand.New(rand.NewPCG(seed, 0))
	store, err := spill.Open(spill.Config{Dir: filepath.Join(t.TempDir(), "spill"), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	order := []command.SortKey{{Column: 0, Descending: true}, {Column: 1, NullsFirst: true}}
	limit := func(n int64) *plan.Limit { return &plan.Limit{Count: expr.NewConst(datum.NewInt(n), datum.Int8)} }
	sums := []*expr.Aggregate{aggregate(t, "sum", column(2)), aggregate(t, "count", column(0))}
	ordered := []*expr.Aggregate{orderedAggregate(t, "count", true), orderedAggregate(t, "array_agg", true), orderedAggregate(t, "array_agg", false),
		setAggregate(t, "percentile_cont", expr.NewConst(datum.NewFloat(0.4), datum.Float8)), setAggregate(t, "mode", nil), setAggregate(t, "dense_rank", expr.NewConst(datum.NewInt(3), datum.Int4))}
	type stageBuilder struct {
		ordered bool
		make    func(rows func() plan.Stage) plan.Stage
	}
	stages := map[string]stageBuilder{
		"sort": {true, func(rows func() plan.Stage) plan.Stage { return &plan.Sort{Input: rows(), Order: order} }},
		"first rows": {true, func(rows func() plan.Stage) plan.Stage {
			return &plan.Sort{Input: rows(), Order: order, Limit: limit(30)}
		}},
		"large top-N": {true, func(rows func() plan.Stage) plan.Stage {
			return &plan.Sort{Input: rows(), Order: order, Limit: limit(100)}
		}},
		"distinct": {false, func(rows func() plan.Stage) plan.Stage { return &plan.Distinct{Input: rows(), Columns: 3} }},
		"distinct on": {true, func(rows func() plan.Stage) plan.Stage {
			return &plan.Distinct{Input: &plan.Sort{Input: rows(), Order: order}, Columns: 2}
		}},
		"union": {false, func(rows func() plan.Stage) plan.Stage {
			return &plan.SetOperation{Op: plan.Union, Left: rows(), Right: rows()}
		}},
		"groups": {false, func(rows func() plan.Stage) plan.Stage {
			return &plan.Aggregate{Input: rows(), Groups: []expr.Expr{column(0), column(1), column(2)}, GroupCount: 3, Aggregates: sums}
		}},
		"ordered aggregates": {false, func(rows func() plan.Stage) plan.Stage {
			return &plan.Aggregate{Input: rows(), Groups: []expr.Expr{column(0)}, GroupCount: 1, Aggregates: ordered}
		}},
		"ordered aggregates of all": {false, func(rows func() plan.Stage) plan.Stage {
			input := rows()
			for range 12 {
				input = &plan.SetOperation{Op: plan.Union, All: true, Left: input, Right: rows()}
			}
			return &plan.Aggregate{Input: input, Aggregates: append(sums[:1:1], ordered...)}
		}},
		"grouping sets": {false, func(rows func() plan.Stage) plan.Stage {
			return &plan.Aggregate{Input: rows(), Groups: []expr.Expr{column(0), column(1)}, GroupCount: 2, Aggregates: sums, Sets: [][]int{{0, 1}, {1}, {}}}
		}},
	}
	for _, mode := range []plan.FrameMode{plan.RowsFrame, plan.GroupsFrame} {
		stages[fmt.Sprint("window by ", mode)] = stageBuilder{true, func(rows func() plan.Stage) plan.Stage {
			frame := plan.Frame{Mode: mode, Start: plan.FrameBound{Kind: plan.OffsetPreceding, Offset: expr.NewConst(datum.NewInt(20), datum.Int8)},
				End: plan.FrameBound{Kind: plan.OffsetFollowing, Offset: expr.NewConst(datum.NewInt(3), datum.Int8)}}
			by := []command.SortKey{{Column: 0}, {Column: 1}, {Column: 2}}
			return &plan.Window{Input: &plan.Sort{Input: rows(), Order: by}, Partition: []int{0}, Order: by[1:],
				Functions: []plan.WindowFunction{{Aggregate: sums[0], Frame: frame}, {Aggregate: sums[1], Frame: frame}}}
		}}
	}
	for _, op := range []plan.SetOperator{plan.Intersect, plan.Except} {
		for _, all := range []bool{false, true} {
			stages[fmt.Sprint(op, " all ", all)] = stageBuilder{false, func(rows func() plan.Stage) plan.Stage {
				return &plan.SetOperation{Op: op, All: all, Left: rows(), Right: rows()}
			}}
		}
	}
	for _, kind := range []plan.JoinKind{plan.InnerJoin, plan.LeftJoin, plan.FullJoin, plan.SemiJoin, plan.AntiJoin} {
		for keys := range 4 {
			stages[fmt.Sprintf("%v by %d keys", kind, keys)] = stageBuilder{false, func(rows func() plan.Stage) plan.Stage {
				j := &plan.Join{Kind: kind, Left: rows(), Right: rows(), Cond: operate("<>", column(0), column(5))}
				for i := range keys {
					j.LeftKeys, j.RightKeys = append(j.LeftKeys, column(i)), append(j.RightKeys, column(i))
				}
				return j
			}}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(stages)) {
		c := stages[name]
		t.Run(name, func(t *testing.T) {
			went := 0
			for range 4 {
				s := c.make(func() plan.Stage { return values(append(randomRows(rnd, 200, 3), []int{1, 1, 1})...) })
				want := run(t, newRuntime(&plan.Plan{}), s)
				account := memory.New(memory.Config{Bytes: 64 << 20}).Open()
				r := newRuntime(&plan.Plan{})
				r.WorkMem, r.Held, r.Disk = int64(1000+rnd.IntN(5_000)), &memory.Reservation{Account: account}, store.Account()
				got := run(t, r, s)
				if !c.ordered {
					want, got = sorted(want), sorted(got)
				}
				if !slices.Equal(got, want) {
					t.Fatalf("with %d bytes of work_mem (seed %d): %d rows, want %d:\n%q\n%q", r.WorkMem, seed, len(got), len(want), got, want)
				}
				if store.Used() > 0 {
					went++
				}
				if r.Close(); store.Used() != 0 || account.Held() != 0 {
					t.Fatalf("%d bytes on disk and %d in memory are left", store.Used(), account.Held())
				}
			}
			if went == 0 {
				t.Error("nothing was spilled to disk")
			}
		})
	}
}

// orderedAggregate returns an aggregate call on the third column. The call uses DISTINCT if distinct is true, and
// otherwise orders by the second and third columns.
func orderedAggregate(t *testing.T, name string, distinct bool) *expr.Aggregate {
	t.Helper()
	var order []expr.AggregateOrder
	if !distinct {
		order = []expr.AggregateOrder{{Expr: column(1), NullsFirst: true}, {Expr: column(2), Descending: true}}
	}
	a, err := expr.NewAggregate(name, false, []expr.Expr{column(2)}, nil, distinct, order)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func setAggregate(t *testing.T, name string, direct expr.Expr) *expr.Aggregate {
	t.Helper()
	var args []expr.Expr
	if direct != nil {
		args = []expr.Expr{direct}
	}
	a, err := expr.NewOrderedSet(name, args, []expr.AggregateOrder{{Expr: column(2)}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// memoryPressureStream is a row stream that simulates memory pressure. Another reservation takes all memory halfway through the
// stream and releases it before the last row.
type memoryPressureStream struct {
	Rows
	size, at int
	others   *memory.Reservation
}

// Next implements Rows.
func (p *memoryPressureStream) Next(ctx context.Context) ([]datum.Datum, bool, error) {
	switch p.at++; p.at {
	case p.size / 2:
		p.others.ForceAdd(64 << 20)
	case p.size:
		p.others.Release()
	}
	return p.Rows.Next(ctx)
}

// TestSpilledKeyStaysSpilled checks that a key that was spilled under memory pressure is not added to the in-memory hash
// table after the pressure ends. The key would otherwise be returned twice.
func TestSpilledKeyStaysSpilled(t *testing.T) {
	store, err := spill.Open(spill.Config{Dir: filepath.Join(t.TempDir(), "spill"), Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	const keys = 12_000
	rows := make([][]int, keys, keys+1)
	for i := range rows {
		rows[i] = []int{i}
	}
	some := values(append(rows, []int{keys - 1})...)
	for name, s := range map[string]plan.Stage{
		"distinct": &plan.Distinct{Input: some, Columns: 1},
		"groups":   &plan.Aggregate{Input: some, Groups: []expr.Expr{column(0)}, GroupCount: 1},
	} {
		budget := memory.New(memory.Config{Bytes: 64 << 20})
		r := newRuntime(&plan.Plan{})
		r.WorkMem, r.Held, r.Disk = 8<<20, &memory.Reservation{Account: budget.Open()}, store.Account()
		r.Watch = func(stage plan.Stage, rows Rows) Rows {
			if stage != plan.Stage(some) {
				return rows
			}
			return &memoryPressureStream{Rows: rows, size: keys + 1, others: &memory.Reservation{Account: budget.Open()}}
		}
		if got := run(t, r, s); len(got) != keys {
			t.Errorf("%s: %d rows, want %d", name, len(got), keys)
		}
		if store.Used() == 0 {
			t.Errorf("%s: nothing was spilled", name)
		}
		r.Close()
	}
}

package execute_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/dialect"
)

// plan parses and plans a statement.
func (f *fixture) plan(sql string, params ...datum.Type) *plan.Plan {
	f.t.Helper()
	tree, err := dialect.Parse(context.Background(), sql)
	if err != nil {
		f.t.Fatal(err)
	}
	p, err := define.Statement(context.Background(), tree, bind.Config{Environment: resolve.Environment{Catalog: f.w.UnfencedCatalog()}, PlacementPolicies: f.w, Params: params})
	if err != nil {
		f.t.Fatal(err)
	}
	return p
}

// join returns a plan that joins two queries on their first columns. If arrays is not nil, it is a lookup join, and
// the right query receives an array of the left keys as $1.
func (f *fixture) join(left, right string, arrays []*expr.Param) *plan.Plan {
	f.t.Helper()
	var params []datum.Type
	var outer []datum.Type
	if arrays != nil {
		params, outer = []datum.Type{datum.Int4Array}, []datum.Type{datum.Int4Array}
	}
	l, r := f.plan(left), f.plan(right, params...)
	key := []expr.Expr{expr.NewColumn(0, datum.Int4, "id")}
	return &plan.Plan{Tag: "SELECT", OuterParams: outer, FirstLazyParam: len(outer), Tables: append(l.Tables, r.Tables...), ReadOnly: true, Root: &plan.Query{
		Stage: &plan.Join{Kind: plan.InnerJoin, Left: l.Root.(*plan.Query).Stage, Right: r.Root.(*plan.Query).Stage,
			LeftKeys: key, RightKeys: key, LookupParams: arrays}}}
}

func (f *fixture) execute(p *plan.Plan, tx *txn.Transaction) (out []string) {
	f.t.Helper()
	e, err := f.x.Start(context.Background(), p, nil, &f.s, tx)
	if err != nil {
		f.t.Fatal(err)
	}
	defer e.Close()
	for {
		row, ok, err := e.Next(context.Background())
		if err != nil {
			f.t.Fatal(err)
		}
		if !ok {
			return out
		}
		out = append(out, fmt.Sprint(row[0].Int(), row[1].Int(), row[2].Int(), row[3].Int()))
	}
}

// TestJoinAccessMethods joins tables using each access method, inside and outside transactions. A statement must take
// one snapshot for all its reads, and a transaction must see its own writes.
func TestJoinAccessMethods(t *testing.T) { bubble.Test(t, testJoinAccessMethods) }

func testJoinAccessMethods(t *testing.T) {
	f := newFixture(t)
	f.run("INSERT INTO d SELECT g, g FROM generate_series(100, 300) AS g")
	var want []string
	for i := 100; i <= 200; i++ {
		want = append(want, fmt.Sprint(i, i%10, i, i))
	}
	slices.Sort(want)
	const left = "SELECT id, a FROM t"
	for how, p := range map[string]*plan.Plan{
		"hash":    f.join(left, "SELECT id, a FROM d", nil),
		"look-up": f.join(left, "SELECT id, a FROM d WHERE id = ANY ($1)", []*expr.Param{expr.NewParam(0, datum.Int4Array)}),
		"ranges":  f.join(left, "SELECT id, a FROM d WHERE id >= 0 AND id = ANY ($1) AND a > 0", []*expr.Param{expr.NewParam(0, datum.Int4Array)}),
	} {
		snapshots := f.count("snapshot")
		got := f.execute(p, nil)
		slices.Sort(got)
		if !slices.Equal(got, want) || snapshots.Load() != 1 {
			t.Errorf("%s: %d rows, want %d; %d snapshots", how, len(got), len(want), snapshots.Load())
		}
		f.w.SetHook(nil)
		for _, opts := range []txn.Options{{}, {ReadOnly: true}, {Isolation: txn.ReadCommitted}} {
			tx := f.x.Begin(opts)
			more := want
			if !opts.ReadOnly {
				e, err := f.startIn(context.Background(), "INSERT INTO d VALUES (50, 7)", tx)
				if err != nil {
					t.Fatal(err)
				}
				e.Close()
				more = append(slices.Clone(want), "50 0 50 7")
				slices.Sort(more)
			}
			got := f.execute(p, tx)
			slices.Sort(got)
			if !slices.Equal(got, more) {
				t.Errorf("%s in a transaction %+v: %d rows, want %d", how, opts, len(got), len(more))
			}
			tx.Rollback()
		}
	}
}

// TestLockingJoin checks that a query that locks only some of the rows that it reads still sees one consistent
// state. In autocommit mode it runs in its own transaction, and must be restarted if those rows change.
func TestLockingJoin(t *testing.T) { bubble.Test(t, testLockingJoin) }

func testLockingJoin(t *testing.T) {
	f := newFixture(t)
	p := f.join("SELECT id, a FROM t WHERE id < 4 FOR UPDATE", "SELECT id, a FROM t", nil)
	locks := f.count("lock")
	got := f.execute(p, nil)
	slices.Sort(got)
	if want := []string{"1 1 1 1", "2 2 2 2", "3 3 3 3"}; !slices.Equal(got, want) || locks.Load() == 0 {
		t.Errorf("%v after %d locks, want %v", got, locks.Load(), want)
	}
	f.w.SetHook(nil)
	f.run("UPDATE t SET a = 7 WHERE id = 2") // must not block: the locks were released
}

package state

import (
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/effort"
	"github.com/ssmr/ssmr/partitions/state/reads"
)

// A read from the column cache returns the same result as a read of the objects, after any writes and also on an
// older pinned state.
func TestColumnCacheMatchesRows(t *testing.T) {
	const rows = 5000
	f := loaded(t, rows)
	aggregate := func(name string, args ...expr.Expr) *expr.Aggregate {
		return must(expr.NewAggregate(name, len(args) == 0, args, nil, false, nil))
	}
	above := must(expr.NewOperator(">", columnN, expr.NewConst(datum.NewInt(4), datum.Int4)))
	op := func(name string, a, b expr.Expr) expr.Expr { return must(expr.NewOperator(name, a, b)) }
	number := func(n int64) expr.Expr { return expr.NewConst(datum.NewInt(n), datum.Int4) }
	several := must(expr.NewAnd(op(">=", number(4500), columnI), op("<", columnN, columnI), op("<>", columnN, number(3)),
		op("=", op("%", columnI, number(3)), number(1)), op(">", op("+", columnN, columnI), number(99))))
	programs := []struct {
		command.PushdownExpr
		limit int64
	}{
		{command.PushdownExpr{Filter: above, Aggregates: []*expr.Aggregate{aggregate("sum", columnN)}}, -1},
		{command.PushdownExpr{GroupBy: []expr.Expr{columnS}, Aggregates: []*expr.Aggregate{aggregate("count"), aggregate("min", columnI)}}, -1},
		{command.PushdownExpr{Filter: above, Project: []expr.Expr{columnI, columnN, columnS}, OrderBy: []command.SortKey{{Column: 1, Descending: true, NullsFirst: true}, {Column: 0}}}, 7},
		{command.PushdownExpr{Filter: above, Project: []expr.Expr{columnN}}, -1},
		{command.PushdownExpr{Filter: above, Project: []expr.Expr{columnS, columnN}}, -1},
		{command.PushdownExpr{Filter: several, Aggregates: []*expr.Aggregate{aggregate("sum", columnI)}}, -1},
	}
	compare := func(begin func(*command.Read) *reads.Query) (byColumns int) {
		for _, p := range programs {
			var got [2]string
			for i := range got {
				r := &command.Read{Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable), PushdownExpr: command.EncodePushdownExpr(&p.PushdownExpr), Limit: p.limit, ChunkBytes: 1000}
				r.View.Track = i == 0 // tracking bypasses the column cache
				q := begin(r)
				defer q.Close()
				if err := q.Pin(); err != nil {
					t.Error(err)
				}
				for !q.Done() {
					chunk, err := q.Next(t.Context())
					if err != nil {
						t.Error(err)
						return
					}
					if got[i] += values(t, chunk.Rows); q.UsesColumnCache() {
						byColumns++
					}
				}
			}
			if got[0] != got[1] {
				t.Errorf("%s from the rows, %s from the column cache", got[0], got[1])
			}
		}
		return byColumns
	}
	rnd := rand.New(rand.NewPCG(1, 1))
	change := func() {
		id := rnd.IntN(rows + 100)
		switch rnd.IntN(3) {
		case 0:
			f.write(remove(staticTable, id, 0))
		case 1:
			f.write(increment(staticTable, id, 0))
		case 2:
			f.write(create(staticTable, id, rnd.IntN(20), 0))
		}
	}
	byColumns := 0
	for range effort.Pick(6, 20) {
		before := must(f.m.Pin())
		for range rnd.IntN(6) * rnd.IntN(30) {
			change()
		}
		byColumns += compare(f.m.Begin)
		compare(func(r *command.Read) *reads.Query { return must(before.Begin(r)) })
		before.Close()
	}
	if byColumns < 100 {
		t.Errorf("the column cache was read only %d times", byColumns)
	}

	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() {
			for range 3 {
				now := must(f.m.Pin())
				compare(func(r *command.Read) *reads.Query { return must(now.Begin(r)) })
				now.Close()
			}
		})
	}
	over := make(chan struct{})
	go func() { readers.Wait(); close(over) }()
	for {
		select {
		case <-over:
			return
		default:
			change()
			runtime.Gosched()
		}
	}
}

// A columnar read uses no more memory than a read of the objects, however large the values that it computes. It is
// also correct if its top-N rows do not fit in memory.
func TestColumnarReadMemoryLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	const rows = 3000
	f := loaded(t, rows)
	large := must(expr.NewFunction("repeat", columnS, expr.NewConst(datum.NewInt(50_000), datum.Int4)))
	largest := must(expr.NewAggregate("max", false, []expr.Expr{large}, nil, false, nil))
	read := func(p *command.PushdownExpr, limit int64, workMem int) (got [][]datum.Datum) {
		f.m.Config.WorkMemBytes = workMem
		for range 2 { // columns are cached from the second read on
			got = nil
			q := f.m.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable), PushdownExpr: command.EncodePushdownExpr(p), Limit: limit, ChunkBytes: 1000})
			if err := q.Pin(); err != nil {
				t.Fatal(err)
			}
			for !q.Done() {
				chunk := must(q.Next(t.Context()))
				if held := q.MemoryBytes(); held > 16<<20 {
					t.Fatalf("%d bytes are held", held)
				}
				for _, row := range chunk.Rows {
					got = append(got, must(datum.DecodeTuple(row, nil)))
				}
			}
			q.Close()
		}
		return got
	}
	if got := read(&command.PushdownExpr{Project: []expr.Expr{large}}, -1, 1<<20); len(got) != rows {
		t.Errorf("%d large rows", len(got))
	}
	if got := read(&command.PushdownExpr{GroupBy: []expr.Expr{columnI}, Aggregates: []*expr.Aggregate{largest}}, -1, 1<<20); len(got) != rows {
		t.Errorf("%d groups with large values", len(got))
	}
	first := &command.PushdownExpr{Project: []expr.Expr{columnN, columnI, columnS}, OrderBy: []command.SortKey{{Column: 0}}}
	seen := make(map[int64]bool)
	for _, row := range read(first, 2000, 50_000) {
		if n, id := row[0].Int(), row[1].Int(); id%10 != n || seen[id] {
			t.Fatalf("row %d has n = %d, or appears twice", id, n)
		} else {
			seen[id] = true
		}
	}
	if len(seen) < 2000 {
		t.Errorf("%d first rows", len(seen))
	}
}

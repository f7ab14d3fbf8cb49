package state

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// counting is a context that counts the calls to Err.
type counting struct {
	context.Context
	looks int
}

func (c *counting) Err() error { c.looks++; return nil }

// reading returns a function that reads all chunks of r, which defaults to the whole table. A plain table scan is
// run three times, so that the column cache is filled and then used.
func reading(r command.Read, p command.PushdownExpr) func(context.Context, *fixture) error {
	if r.Table, r.Schema, r.PushdownExpr = staticTable, schemaVersion, command.EncodePushdownExpr(&p); r.Limit == 0 {
		r.Limit = -1
	}
	times := 1
	if r.Targets == nil && r.Spans == nil {
		if r.Spans = wholeTable(staticTable); r.Lookup == nil && r.View.Overlay == nil && !r.CheckIndexes {
			times = 3
		}
	}
	return func(ctx context.Context, f *fixture) (err error) {
		for i := 0; i < times && err == nil; i++ {
			q := f.m.Begin(&r)
			for err = q.Pin(); err == nil && !q.Done(); {
				var chunk *command.ReadChunk
				if chunk, err = q.Next(ctx); err == nil && (chunk.Err != nil || chunk.Rejection != nil || chunk.Conflict != nil) {
					err = fmt.Errorf("%v, %v, %v", chunk.Err, chunk.Rejection, chunk.Conflict)
				}
			}
			q.Close()
			err = cmp.Or(err, ctx.Err())
		}
		return err
	}
}

// deleting returns a function that evaluates a DELETE.
func deleting(w command.Write, filter expr.Expr) func(context.Context, *fixture) error {
	w.Kind, w.Table, w.Schema, w.PushdownExpr = command.Delete, staticTable, schemaVersion, command.EncodePushdownExpr(&command.PushdownExpr{Filter: filter})
	return func(ctx context.Context, f *fixture) error {
		q := f.m.Evaluate(&command.EvaluateRequest{Write: &w}, nil)
		defer q.Close()
		if err := q.Pin(); err != nil {
			return err
		}
		answer, err := q.Run(ctx)
		if err == nil && answer.Err != nil {
			return answer.Err
		}
		return err
	}
}

func listOf[T any](n int, item func(i int) T) []T {
	list := make([]T, n)
	for i := range list {
		list[i] = item(i)
	}
	return list
}

// absentSpans returns n empty ranges of a table or index.
func absentSpans(table object.TableID, n int) []command.Span {
	return listOf(n, func(i int) command.Span {
		return command.Span{Start: idOf(table, 1<<20+2*i), End: idOf(table, 1<<20+2*i+1)}
	})
}

// Scans of empty ranges check for cancellation too, because a statement can name a million ranges.
func TestEmptyScansCheckCancellation(t *testing.T) {
	const many = 4000
	f := newIndexed(t)
	f.write(createMany(0, 10))
	absent, whole := absentSpans(staticTable, many), wholeTable(staticTable)
	deleted := listOf(many, func(i int) command.OverlayObject { return command.OverlayObject{ID: absent[i].Start} })
	byIndex := &command.IndexLookup{Index: indexN, Spans: absentSpans(object.TableID(indexN), many)}
	read := func(r command.Read) func(context.Context, *fixture) error { return reading(r, command.PushdownExpr{}) }
	for name, run := range map[string]func(context.Context, *fixture) error{
		"spans":           read(command.Read{Spans: absent}),
		"entries":         read(command.Read{Lookup: byIndex}),
		"single objects":  read(command.Read{Lookup: &command.IndexLookup{Index: object.OID(staticTable), Spans: absent}}),
		"overlay":         read(command.Read{View: command.StateView{Overlay: deleted}}),
		"checks":          read(command.Read{Spans: whole, View: command.StateView{Checks: &command.TransactionPart{Ranges: []command.ReadRange{{Table: staticTable, Spans: absent}}}}}),
		"delete":          deleting(command.Write{Spans: absent}, nil),
		"delete by index": deleting(command.Write{Spans: whole, Lookup: byIndex}, nil),
	} {
		ctx := &counting{Context: t.Context()}
		if err := run(ctx, f); err != nil || ctx.looks < many/200 {
			t.Errorf("%s: %d looks, %v", name, ctx.looks, err)
		}
	}
}

// Pin cannot be canceled, so it must not decode a large expression, even though it needs to know which tables may
// be joined.
func TestPinDecodesNoLargeProgram(t *testing.T) {
	f, _ := grouped(t, true)
	f.do(prep(tx(1), two, &command.Write{Kind: command.Create, Table: groupSibling,
		Targets: []command.Target{{ID: memberID(t, groupSibling, 7, 1), Row: rowOf(7, 1, "x")}}}))
	large := filtered(must(expr.NewIn(t.Context(), columnN, listOf(10_000, number), false)))
	allocs := testing.AllocsPerRun(1, func() {
		f.m.ExprCache = NewExprCache(nil)
		q := f.m.Begin(&command.Read{Table: groupTable, Schema: schemaVersion, Spans: wholeTable(groupTable), PushdownExpr: large, Limit: -1})
		defer q.Close()
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		f.expect("a read that may join", chunkOutcome(t, must(q.Next(t.Context()))), command.NotArrived.String())
	})
	if allocs > 1000 {
		t.Errorf("%v allocations", allocs)
	}
}

// A read also checks for cancellation in the work that follows its scan.
func TestWorkAfterScanChecksCancellation(t *testing.T) {
	const objects = 20_000
	f := newFixture(t, 1).allSlots(1)
	for i := 0; i < objects; i += 2000 {
		f.write(createMany(i, i+2000))
	}
	looks := func(p *command.PushdownExpr, limit int64) int {
		q := f.m.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable), Limit: limit, ChunkBytes: 16 << 20, PushdownExpr: command.EncodePushdownExpr(p)})
		defer q.Close()
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		ctx := &counting{Context: t.Context()}
		if chunk := must(q.Next(ctx)); len(chunk.Rows) != objects {
			t.Fatalf("%d rows, %v", len(chunk.Rows), chunk.Err)
		}
		return ctx.looks
	}
	columns := []expr.Expr{columnI}
	scan := looks(&command.PushdownExpr{Project: columns}, -1)
	for name, n := range map[string]int{
		"first rows": looks(&command.PushdownExpr{Project: columns, OrderBy: []command.SortKey{{Descending: true}}}, objects),
		"groups":     looks(&command.PushdownExpr{GroupBy: columns, Aggregates: []*expr.Aggregate{must(expr.NewAggregate("count", false, columns, nil, false, nil))}}, -1),
	} {
		if n < scan+objects/300 {
			t.Errorf("%s: %d cancellation checks, %d of them in the scan", name, n, scan)
		}
	}
}

// The memory of an open read includes the request that it received from another node.
func TestOpenReadMemoryIncludesRequest(t *testing.T) {
	q := newFixture(t, 1).m.Begin(&command.Read{ReceivedBytes: 1 << 20})
	defer q.Close()
	if q.MemoryBytes() != 1<<20 {
		t.Errorf("%d bytes are held", q.MemoryBytes())
	}
}

// deleteFirst deletes the objects whose ids are below n.
func deleteFirst(f *fixture, n int) {
	for some := range slices.Chunk(listOf(n, func(i int) command.Target { return command.Target{ID: idOf(staticTable, i)} }), 200) {
		f.expect("delete", outcome(f.write(&command.Write{Kind: command.Delete, Table: staticTable, Targets: some})), strconv.Itoa(len(some)))
	}
}

// A scan checks for cancellation while it skips tombstones.
func TestSkippingTombstonesChecksCancellation(t *testing.T) {
	if testing.Short() {
		t.Skip("a long computation on one goroutine")
	}
	const many = 20_000
	whole := wholeTable(staticTable)
	for name, run := range map[string]func(context.Context, *fixture) error{
		"read":   reading(command.Read{Spans: whole}, command.PushdownExpr{}),
		"delete": deleting(command.Write{Spans: whole}, nil),
	} {
		f := newIndexed(t) // only the first scan of a store visits the tombstones
		for id := 0; id < many; id += 200 {
			f.write(createMany(id, id+200))
		}
		deleteFirst(f, many)
		ctx := &counting{Context: t.Context()}
		if err := run(ctx, f); err != nil || ctx.looks < many/2000 {
			t.Errorf("%s: %d looks, %v", name, ctx.looks, err)
		}
	}
}

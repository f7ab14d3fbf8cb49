package state

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/testhooks/stopwatch"
)

// BenchmarkCancellationLatency reports the longest time that a large read runs without checking for cancellation.
func BenchmarkCancellationLatency(b *testing.B) {
	for _, l := range largeReads(b) {
		b.Run(l.name, func(b *testing.B) {
			f := l.of()
			stopwatch.Report(b, func(w *stopwatch.Watch) error {
				f.m.ExprCache = NewExprCache(nil)
				defer w.Start()()
				return l.run(w, f)
			})
		})
	}
}

type largeRead struct {
	name string
	of   func() *fixture
	run  func(context.Context, *fixture) error
}

// tableOf returns a function that creates a table with an index on n on its first call.
func tableOf(b *testing.B, rows int, text func(id int) string) func() *fixture {
	return sync.OnceValue(func() *fixture {
		f := newFixture(b, 1).allSlots(1)
		f.keepLog = false
		for id := 0; id < rows; {
			w := &command.Write{Kind: command.Create, Table: staticTable}
			for bytes := 0; id < rows && bytes < 20_000; id++ {
				row := rowOf(id, id*7919%1000, text(id))
				w.Targets, bytes = append(w.Targets, command.Target{ID: idOf(staticTable, id), Row: row}), bytes+len(row)
			}
			f.expect("create", outcome(f.write(w)), strconv.Itoa(len(w.Targets)))
		}
		for !f.build(staticTable, indexN) {
		}
		return f
	})
}

func largeReads(b *testing.B) []largeRead {
	const rows, many, long = 120_000, 500_000, 7 << 20
	small := tableOf(b, rows, func(id int) string { return strconv.Itoa(id * 7919 % rows) })
	large := tableOf(b, 8, func(id int) string { return strings.Repeat("ä", long/2) + strconv.Itoa(id%4) })
	emptied := sync.OnceValue(func() *fixture {
		f := tableOf(b, 3*rows, strconv.Itoa)()
		deleteFirst(f, 3*rows)
		return f
	})
	type (
		read    = command.Read
		program = command.PushdownExpr
	)
	all, text := []expr.Expr{columnI, columnN, columnS}, []expr.Expr{columnS}
	never := must(expr.NewOperator("<", columnN, number(0)))
	largest := []*expr.Aggregate{must(expr.NewAggregate("max", false, text, nil, false, nil))}
	byText := []command.SortKey{{Column: 2, Descending: true}}
	targets := func(n int) []command.Target {
		return listOf(n, func(i int) command.Target { return command.Target{ID: idOf(staticTable, i*7919%n)} })
	}
	absent := absentSpans(staticTable, many)
	overlay := func(row []byte) command.StateView {
		return command.StateView{Overlay: listOf(many, func(i int) command.OverlayObject {
			return command.OverlayObject{ID: idOf(staticTable, rows+i), Row: row}
		})}
	}
	deleted := overlay(nil)
	checks := func(p command.TransactionPart) read {
		return read{Targets: targets(1), View: command.StateView{Checks: &p}}
	}
	array := datum.NewArray(datum.Int4, listOf(1_390_000, func(i int) datum.Datum { return datum.NewInt(int64(i * 7919 % 1_390_000)) }))
	integers, _ := datum.Int4.Array()
	inArray := must(expr.NewAnyAll(columnI, "=", expr.NewParam(0, integers), false))
	inList := must(expr.NewIn(b.Context(), columnI, listOf(990_000, func(i int) expr.Expr { return number(i * 7919 % 990_000) }), false))
	return []largeRead{
		{"long-rows", large, reading(read{}, program{Project: all})},
		{"long-distinct", large, reading(read{}, program{Project: text, Distinct: true})},
		{"long-groups", large, reading(read{}, program{GroupBy: text, Aggregates: largest})},
		{"long-first", large, reading(read{Limit: 2}, program{Project: all, OrderBy: byText})},
		{"long-named", large, reading(read{Targets: targets(8), View: command.StateView{Track: true}}, program{Project: all})},
		{"long-checked", large, reading(checks(command.TransactionPart{Effects: listOf(8, func(i int) command.Effect { return command.Effect{Target: targets(8)[i]} })}), program{})},
		{"long-range", large, reading(checks(command.TransactionPart{Ranges: []command.ReadRange{{Table: staticTable, Spans: wholeTable(staticTable), PushdownExpr: filtered(never)}}}), program{})},
		{"long-delete", large, deleting(command.Write{Spans: wholeTable(staticTable)}, never)},
		{"long-delete-named", large, deleting(command.Write{Targets: targets(8)}, never)},
		{"distinct", small, reading(read{}, program{Project: text, Distinct: true})},
		{"groups", small, reading(read{}, program{GroupBy: text, Aggregates: largest})},
		{"first", small, reading(read{Limit: 40_000}, program{Project: all, OrderBy: byText})},
		{"array", small, reading(read{Context: command.EvalContext{Params: []datum.Datum{array}}}, program{Filter: inArray, Project: all[:1]})},
		{"list", small, reading(read{}, program{Filter: inList, Project: all[:1]})},
		{"named", small, reading(read{Targets: targets(8192)}, program{Project: all, KeyOrder: true})},
		{"spans", small, reading(read{Spans: absent}, program{Project: all})},
		{"entries", small, reading(read{Lookup: lookupOf(indexN, []datum.Datum{datum.NewInt(0)}, []datum.Datum{datum.NewInt(1000)})}, program{Project: all[:2]})},
		{"entries-absent", small, reading(read{Lookup: &command.IndexLookup{Index: indexN, Spans: absentSpans(object.TableID(indexN), many)}}, program{Project: all})},
		{"overlay", small, reading(read{View: overlay(rowOf(1, 1, "s"))}, program{Project: all})},
		{"overlay-deleted", small, reading(read{View: deleted}, program{Project: all})},
		{"range-spans", small, reading(checks(command.TransactionPart{Ranges: []command.ReadRange{{Table: staticTable, Spans: absent}}}), program{})},
		{"emptied", emptied, reading(read{}, program{Project: all})},
		{"delete-emptied", emptied, deleting(command.Write{Spans: wholeTable(staticTable)}, nil)},
		{"delete", small, deleting(command.Write{Spans: wholeTable(staticTable)}, nil)},
		{"delete-spans", small, deleting(command.Write{Spans: absent}, nil)},
		{"check-indexes", small, reading(read{CheckIndexes: true}, program{})},
	}
}

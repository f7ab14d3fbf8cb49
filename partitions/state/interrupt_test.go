package state

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
)

// counting is a context that counts how often it is looked at.
type counting struct {
	context.Context
	looks int
}

func (c *counting) Err() error { c.looks++; return nil }

// What a read does when it has seen all objects is done in pieces, too.
func TestFinishingLooksAtTheContext(t *testing.T) {
	const objects = 20_000
	f := newFixture(t, 1).allSlots(1)
	for i := 0; i < objects; i += 2000 {
		f.write(createMany(i, i+2000))
	}
	looks := func(p *command.Program, limit int64) int {
		q := f.m.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable), Limit: limit, ChunkBytes: 16 << 20, Program: command.EncodeProgram(p)})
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
	scan := looks(&command.Program{Project: columns}, -1)
	for name, n := range map[string]int{
		"first rows": looks(&command.Program{Project: columns, OrderBy: []command.Order{{Descending: true}}}, objects),
		"groups":     looks(&command.Program{GroupBy: columns, Aggregates: []*expr.Aggregate{must(expr.NewAggregate("count", false, columns, nil, false, nil))}}, -1),
	} {
		if n < scan+objects/300 {
			t.Errorf("%s: %d looks, of which the scan has %d", name, n, scan)
		}
	}
}

// A read that is kept open counts what it has got from another node.
func TestOpenReadsHoldTheirRequest(t *testing.T) {
	q := newFixture(t, 1).m.Begin(&command.Read{Received: 1 << 20})
	defer q.Close()
	if q.Held() != 1<<20 {
		t.Errorf("%d bytes are held", q.Held())
	}
}

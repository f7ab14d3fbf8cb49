package state

import (
	"context"
	"testing"
	"time"
	"unsafe"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// An evaluation reserves memory for its result rows before it builds them. The reservation belongs to the caller
// until the caller releases it.
func TestResultMemoryAccounting(t *testing.T) {
	f := newFixture(t, 1).allSlots(5)
	f.write(create(staticTable, 1, 1, 0))
	repeated := must(expr.NewFunction("repeat", expr.NewConst(datum.NewText("x"), datum.Text), expr.NewConst(datum.NewInt(4<<20), datum.Int4)))
	grow := command.EncodePushdownExpr(&command.PushdownExpr{Set: []command.Assignment{{Column: 2, Value: repeated}}})
	for _, c := range []struct {
		budget int64
		code   string
	}{{64 << 20, ""}, {4 << 20, pgerror.OutOfMemory}} {
		budget := memory.New(memory.Config{Bytes: c.budget, Timeout: time.Millisecond})
		held := memory.Reservation{Account: budget.Open()}
		q := f.m.Evaluate(&command.EvaluateRequest{Write: &command.Write{
			Kind: command.Update, Table: staticTable, Schema: schemaVersion, PushdownExpr: grow, Spans: wholeTable(staticTable),
		}}, &held)
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		answer := must(q.Run(context.Background()))
		q.Close()
		if c.code == "" && (answer.Err != nil || held.Bytes() < 4_000_000) || c.code != "" && (answer.Err == nil || answer.Err.Code != c.code) {
			t.Errorf("with %d bytes: %v, %d are held", c.budget, answer.Err, held.Bytes())
		}
		held.Release()
		held.Account.Close()
		if budget.Taken() != 0 {
			t.Errorf("%d bytes are reserved", budget.Taken())
		}
	}
}

// An evaluation reserves memory for its effects even if they contain no rows.
func TestEffectMemoryAccounting(t *testing.T) {
	const objects = 2000
	f := newFixture(t, 1).allSlots(1)
	f.write(createMany(0, objects))
	held := memory.Reservation{Account: memory.New(memory.Config{Bytes: 64 << 20}).Open()}
	q := f.m.Evaluate(&command.EvaluateRequest{Write: &command.Write{Kind: command.Delete, Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable)}}, &held)
	defer q.Close()
	if err := q.Pin(); err != nil {
		t.Fatal(err)
	}
	answer := must(q.Run(context.Background()))
	if minimum := objects * int64(unsafe.Sizeof(command.Effect{})); len(answer.Effects) != objects || held.Bytes() < minimum {
		t.Errorf("%d bytes are held for %d effects, which take %d", held.Bytes(), len(answer.Effects), minimum)
	}
}

// An element of a stored array can take one byte, but takes 48 when it is decoded. Reads and evaluations reserve
// that memory before decoding, and release it afterwards.
func TestStoredArrayMemoryAccounting(t *testing.T) {
	f := newFixture(t, 1).allSlots(5)
	long := datum.NewArray(datum.Text, make([]datum.Datum, 500_000))
	f.expect("create", outcome(f.write(&command.Write{Kind: command.Create, Table: staticTable, Targets: []command.Target{
		{ID: idOf(staticTable, 1), Row: datum.AppendRow(nil, []datum.Datum{datum.NewInt(1), datum.NewInt(1), long})}}})), "1")
	columns := []expr.Expr{expr.NewColumn(2, datum.TextArray, "s")}
	count := must(expr.NewAggregate("count", false, columns, nil, false, nil))
	read := &command.Read{Table: staticTable, Spans: wholeTable(staticTable), PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Aggregates: []*expr.Aggregate{count}})}
	write := &command.Write{Kind: command.Delete, Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable),
		PushdownExpr: command.EncodePushdownExpr(&command.PushdownExpr{Project: columns})}
	for bytes, rejected := range map[int64]bool{256 << 20: false, 16 << 20: true} {
		budget := memory.New(memory.Config{Bytes: bytes, Timeout: time.Millisecond})
		f.m.Config.Memory = budget
		q := f.m.Evaluate(&command.EvaluateRequest{Write: write}, nil)
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		for _, err := range []*pgerror.Error{must(q.Run(t.Context())).Err, f.read(read).Err} {
			if (err != nil) != rejected || rejected && err.Code != pgerror.OutOfMemory {
				t.Errorf("with %d bytes: %v", bytes, err)
			}
		}
		if q.Close(); budget.Taken() != 0 {
			t.Errorf("%d bytes are reserved", budget.Taken())
		}
	}
}

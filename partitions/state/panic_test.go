package state

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// panickingContext is a context whose Err method panics on the first call.
type panickingContext struct {
	context.Context
	gone bool
}

func (b *panickingContext) Err() error {
	if !b.gone {
		b.gone = true
		panic("bomb")
	}
	return nil
}

// A panic during a read or an evaluation fails only that statement.
func TestPanicFailsOnlyItsStatement(t *testing.T) {
	f := newFixture(t, 1).allSlots(2)
	f.write(create(staticTable, 1, 10, 0))
	panicked := 0
	f.m.Config.Panicked = func(any, []byte) { panicked++ }
	isInternal := func(what string, e *pgerror.Error, err error) {
		t.Helper()
		if err != nil || e == nil || e.Code != pgerror.InternalError {
			t.Errorf("%s: %v, %v", what, e, err)
		}
	}

	read := f.m.Begin(&command.Read{Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable), PushdownExpr: projectAll(), Limit: -1})
	defer read.Close()
	if err := read.Pin(); err != nil {
		t.Fatal(err)
	}
	chunk, err := read.Next(&panickingContext{Context: context.Background()})
	isInternal("a read", chunk.Err, err)

	w := increment(staticTable, 1, 0)
	w.Schema = schemaVersion
	write := f.m.Evaluate(&command.EvaluateRequest{Write: w}, nil)
	defer write.Close()
	if err := write.Pin(); err != nil {
		t.Fatal(err)
	}
	evaluation, err := write.Run(&panickingContext{Context: context.Background()})
	isInternal("a write", evaluation.Err, err)
	if panicked != 2 {
		t.Errorf("%d panics were reported, want 2", panicked)
	}
	if r := f.write(increment(staticTable, 1, 0)); r.Affected != 1 {
		t.Errorf("after the panics: %+v", r)
	}
}

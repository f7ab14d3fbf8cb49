package state

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
)

// A load holds one lock whatever its size. That keeps writers out from the start, and readers only when it is prepared.
func TestLoad(t *testing.T) {
	f := loaded(t, 10)
	piece := func(n int, more, continues bool, list ...command.Effect) *command.Prepare {
		b := stages(n, list...)
		b.Loaded, b.More, b.Continues = []command.Span{span(5, 1000)}, more, continues
		return b
	}
	var rows []command.Effect
	for id := 100; id < 100+2*keptEffects; id++ {
		rows = append(rows, puts(id, id, 0))
	}
	f.yes(piece(1, true, false))
	f.yes(piece(1, true, true, rows[1:]...))
	if vote := f.do(piece(1, true, true, rows[0], puts(7, 0, 0))).(*command.Vote); vote.Conflict == nil || vote.Conflict.ID != idOf(staticTable, 7) {
		t.Errorf("an object that exists: %s", voteText(vote))
	}
	f.reopen()
	f.yes(piece(1, true, true, rows[0]))
	if held, intents := f.m.locks.Held(), f.m.locks.Intents.Count(); held != 1 || intents != 0 {
		t.Errorf("%d locks, %d intents", held, intents)
	}
	if vote := f.do(piece(2, true, false)).(*command.Vote); vote.Refusal == nil || vote.Refusal.Reason != command.Locked {
		t.Errorf("another load: %s", voteText(vote))
	}
	f.expect("before it is prepared", f.newest(100), "")
	writer := f.pends("a writer", create(staticTable, 100, 0, 0))
	f.yes(piece(1, false, true))
	if !f.m.locks.Intents.Cover([]command.Target{rows[0].Target}, nil) {
		t.Error("readers do not wait")
	}
	f.says("conclude", commits(tx(1)), "rest 0")
	errorOf(t, writer.Outcome().(*command.Result), "23505")
	if objects := f.m.Sizes()[staticTable].Objects; objects != int64(10+len(rows)) || !f.m.locks.Idle() {
		t.Errorf("%d objects, %d locks", objects, f.m.locks.Held())
	}
}

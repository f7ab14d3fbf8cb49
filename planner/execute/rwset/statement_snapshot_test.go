package rwset

import (
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// TestNestedStatementSnapshots checks that every open statement keeps its view while the statements within it write.
func TestNestedStatementSnapshots(t *testing.T) {
	f := New(1 << 20)
	const id = object.ID("\x00\x00\x00\x00\x00\x00\x00\x01k")
	o := f.add(id, Place{})
	write := func(row string) { f.Write(id, command.EffectPut, []byte(row)) }
	expect := func(want string) {
		t.Helper()
		if _, row := f.visibleWrite(o); string(row) != want {
			t.Errorf("reads see %q, want %q", row, want)
		}
	}
	write("a")
	bytes := f.Bytes()
	endOuter := f.BeginStatementSnapshot()
	resumeOuter := f.SuspendStatementSnapshot()
	write("b")
	expect("b")
	endInner := f.BeginStatementSnapshot()
	resumeInner := f.SuspendStatementSnapshot()
	write("c")
	resumeInner()
	expect("b")
	endInner()
	expect("c")
	resumeOuter()
	expect("a")
	if !f.WrittenByStatement(o) {
		t.Error("the write of a nested statement was not noticed")
	}
	endOuter()
	expect("c")
	if f.Bytes() != bytes {
		t.Errorf("%d bytes are charged, want %d", f.Bytes(), bytes)
	}

	defer f.BeginStatementSnapshot()()
	f.Savepoint("s")
	write("d")
	if f.RollbackTo("s"); f.WrittenByStatement(o) {
		t.Error("a write that was rolled back still counts")
	}
}

package transport

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

func TestStalledNodeIsDisconnected(t *testing.T) {
	a, b := pair(t)
	a.Handle(1, echo)
	b.Handle(1, echo)
	b.Handle(2, func(context.Context, object.NodeID, []byte) ([]byte, error) {
		b.SetStalled(true)
		return nil, nil
	})
	expect := func(from, to *Transport, method uint16, want error) {
		t.Helper()
		if _, err := from.Call(t.Context(), to.Node(), method, nil); !errors.Is(err, want) {
			t.Fatalf("call of method %d from %s to %s returns %v, want %v", method, from.Node(), to.Node(), err, want)
		}
	}
	expect(a, b, 2, ErrInterrupted)
	expect(a, b, 1, ErrUnreachable)
	expect(b, a, 1, ErrUnreachable)
	expect(b, b, 1, nil)
	if !a.IsStalled("b") || !b.IsStalled("b") || b.IsStalled("a") {
		t.Error("the nodes do not report exactly b as stalled")
	}

	b.SetStalled(false)
	time.Sleep(redialAfterFailure)
	expect(a, b, 1, nil)
	expect(b, a, 1, nil)
	if a.IsStalled("b") {
		t.Error("a still reports b as stalled")
	}
}

package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

func TestEpochsAreSeparated(t *testing.T) {
	a, b := pair(t)
	const ordinary, crossing = 1, 2
	b.cfg.CrossEpochMethods = []uint16{crossing}
	b.Handle(ordinary, echo)
	b.Handle(crossing, echo)
	b.HandleStream("stream", func(context.Context, object.NodeID, net.Conn) {})
	// awaitCall retries, because a change of the epoch closes the connections.
	awaitCall := func(method uint16) {
		t.Helper()
		poll.NoError(t, fmt.Sprintf("a call of method %d succeeds", method), func() error {
			_, err := a.Call(t.Context(), "b", method, nil)
			return err
		})
	}
	awaitCall(ordinary)
	for _, c := range []struct{ a, b string }{{"", "x"}, {"x", "x"}, {"y", "x"}, {"y", ""}, {"", ""}} {
		a.SetEpoch(c.a)
		b.SetEpoch(c.b)
		awaitCall(crossing)
		conn, err := a.DialStream(t.Context(), "b", "stream")
		if err == nil {
			conn.Close()
		}
		if (err == nil) != (c.a == c.b) {
			t.Errorf("stream from epoch %q to %q: %v", c.a, c.b, err)
		}
		if c.a == c.b {
			awaitCall(ordinary)
		} else if _, err := a.Call(t.Context(), "b", ordinary, nil); !errors.Is(err, ErrUnreachable) && !errors.Is(err, ErrInterrupted) {
			t.Errorf("call from epoch %q to %q: %v", c.a, c.b, err)
		}
	}
}

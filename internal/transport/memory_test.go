package transport

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// A large request is read only if the memory budget allows it, and its response is charged to the budget until it
// is sent. Small requests and requests between replicas are always served.
func TestRequestMemoryAccounting(t *testing.T) {
	a, b := pair(t)
	budget := memory.New(memory.Config{Bytes: 80 << 20, Timeout: time.Hour})
	b.cfg.Memory = budget
	b.Handle(1, echo)
	b.HandleCritical(2, echo)
	call := func(method uint16, bytes int) error {
		answer, err := a.Call(context.Background(), "b", method, make([]byte, bytes))
		if err == nil && len(answer) != bytes+len("a:") {
			t.Errorf("a response of %d bytes to a request of %d", len(answer), bytes)
		}
		return err
	}
	const large = 10 << 20
	if err := call(1, large); err != nil {
		t.Error(err)
	}
	others := memory.Reservation{Account: budget.Open()}
	others.ForceAdd(75 << 20)
	if err := call(1, large); !errors.Is(err, ErrOverloaded) {
		t.Errorf("got %v, want %v", err, ErrOverloaded)
	}
	for _, served := range []struct {
		method uint16
		bytes  int
	}{{1, 1000}, {2, large}} {
		if err := call(served.method, served.bytes); err != nil {
			t.Errorf("method %d, %d bytes: %v", served.method, served.bytes, err)
		}
	}
	others.Release()
	others.Account.Close()
	b.Handle(3, func(ctx context.Context, from object.NodeID, req []byte) ([]byte, error) {
		if budget.Taken() < large {
			t.Errorf("%d bytes are reserved while %d are being handled", budget.Taken(), large)
		}
		return echo(ctx, from, req)
	})
	if err := call(3, large); err != nil {
		t.Error(err)
	}
	poll.Equal(t, "all memory is released", 0, func() (int64, error) { return budget.Taken(), nil })
}

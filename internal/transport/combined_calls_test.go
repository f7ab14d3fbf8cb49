package transport

import (
	"bufio"
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/lib/fanout"
	"github.com/ssmr/ssmr/internal/object"
)

func TestRoundIsOneSeriesOfFrames(t *testing.T) {
	l := listen(t)
	defer l.Close()
	caller := startAs(t, "a", l.Addr().String(), nil)
	round := fanout.Round{MaxDelay: time.Hour}
	var calls sync.WaitGroup
	defer calls.Wait()
	for range 3 {
		ctx := round.Join().Attach(t.Context())
		calls.Go(func() { caller.Call(ctx, "b", 1, nil) })
	}
	round.Seal()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	readHandshake(in)
	conn.Write([]byte{0})
	kinds := make([]byte, 3)
	for i := range kinds {
		kinds[i], _, _, _ = readFrame(in)
	}
	if want := []byte{frameRequestMore, frameRequestMore, frameRequest}; !slices.Equal(kinds, want) {
		t.Errorf("received frames of the kinds %v, want %v", kinds, want)
	}
}

func TestCombinedCallsEndIndependently(t *testing.T) {
	a, b := pair(t)
	canceled := make(chan struct{})
	b.Handle(1, echo)
	b.Handle(2, func(ctx context.Context, _ object.NodeID, _ []byte) ([]byte, error) {
		<-ctx.Done()
		close(canceled)
		return nil, ctx.Err()
	})
	ctx, cancel := context.WithCancel(t.Context())
	round := fanout.Round{MaxDelay: time.Hour}
	quick, blocked, unknown := round.Join().Attach(ctx), round.Join().Attach(ctx), round.Join().Attach(t.Context())
	round.Seal()
	var calls sync.WaitGroup
	calls.Go(func() { a.Call(blocked, "b", 2, nil) })
	calls.Go(func() {
		if _, err := a.Call(unknown, "b", 3, nil); !errors.Is(err, ErrUnreachable) {
			t.Errorf("a call without a handler returned %v, want ErrUnreachable", err)
		}
	})
	if got, err := a.Call(quick, "b", 1, []byte("hi")); string(got) != "a:hi" {
		t.Errorf("the echo is %q, %v", got, err)
	}
	cancel()
	<-canceled
	calls.Wait()
}

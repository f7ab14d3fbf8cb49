package admission

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// startWaiting queues a statement for each letter of groups at a gate without free turns. The result lists the admitted ones.
func startWaiting(ctx context.Context, g *Gate, groups string) (admitted chan rune) {
	admitted = make(chan rune, len(groups))
	for _, group := range groups {
		go func() {
			if g.takeTurn(ctx, Tenant{Group: string(group)}) == nil {
				admitted <- group
			}
		}()
		synctest.Wait()
	}
	return admitted
}

func newFullGate() *Gate {
	g := New(func() bool { return true })
	g.turns = 0
	return g
}

func TestTenantsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newFullGate()
		admitted, order := startWaiting(t.Context(), g, "aaaabcb"), ""
		for range cap(admitted) {
			g.passTurn()
			order += string(<-admitted)
		}
		if want := "abcabaa"; order != want {
			t.Errorf("the statements ran in the order %s, want %s", order, want)
		}
	})
}

func TestCanceledStatementsLoseNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newFullGate()
		ctx, cancel := context.WithCancel(t.Context())
		startWaiting(ctx, g, "aab")
		admitted := startWaiting(t.Context(), g, "a")
		cancel()
		if err := g.Wait(ctx, Tenant{}); !errors.Is(err, context.Canceled) {
			t.Errorf("a canceled wait returned %v", err)
		}
		synctest.Wait()
		g.passTurn()
		<-admitted
		if len(g.queues)+len(g.order)+g.turns != 0 {
			t.Errorf("the gate still has the queues %v, the order %v and %d turns", g.queues, g.order, g.turns)
		}
	})
}

func TestRacingCancellationsKeepAllTurns(t *testing.T) {
	g := New(func() bool { return true })
	turns := g.turns
	var running sync.WaitGroup
	for i := range 2000 {
		ctx, cancel := context.WithCancel(t.Context())
		running.Go(func() { _ = g.Wait(ctx, Tenant{Database: uint32(i % 7)}) })
		running.Go(cancel)
	}
	running.Wait()
	if g.turns != turns || len(g.order) > 0 {
		t.Errorf("the gate has %d turns and %d queues, want %d and 0", g.turns, len(g.order), turns)
	}
}

func TestGateFollowsLoad(t *testing.T) {
	var overloaded bool
	g := New(func() bool { return overloaded })
	for _, overloaded = range []bool{false, true, false} {
		for range sampleInterval {
			g.IsOpen()
		}
		if open := g.IsOpen(); open == overloaded {
			t.Errorf("overloaded is %t, and the gate is open: %t", overloaded, open)
		}
	}
}

func TestOverloadedCountsRunnableGoroutines(t *testing.T) {
	if Overloaded() {
		t.Error("an idle process is overloaded")
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	for range 4 * maxRunnable * runtime.GOMAXPROCS(0) {
		running.Go(func() {
			for ctx.Err() == nil {
				runtime.Gosched()
			}
		})
	}
	if !Overloaded() {
		t.Error("a process with many runnable goroutines is not overloaded")
	}
	stop()
	running.Wait()
}

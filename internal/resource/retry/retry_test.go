package retry

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/observe/waits"
)

const pause = 100 * time.Millisecond

func wait(ctx context.Context, event waits.Event, d time.Duration) {
	defer waits.Begin(ctx, event).End()
	time.Sleep(d)
}

// repeat calls try, with the number of the attempt, until it succeeds or the loop gives up.
func repeat(ctx context.Context, why Reason, try func(ctx context.Context, n int) bool) bool {
	var loop Loop
	for n := 1; ; n++ {
		ctx := loop.Attempt(ctx)
		if try(ctx, n) {
			return true
		}
		if !loop.Retry(ctx, why) {
			return false
		}
		wait(ctx, waits.Retry, pause)
	}
}

func failNested(ctx context.Context, layers []Reason) bool {
	return len(layers) > 0 && repeat(ctx, layers[0], func(ctx context.Context, _ int) bool { return failNested(ctx, layers[1:]) })
}

// overcome retries for d, and then succeeds.
func overcome(ctx context.Context, d time.Duration) bool {
	return repeat(ctx, Transient, func(_ context.Context, n int) bool { return n > int(d/pause) })
}

func TestNestedLoopsShareOneBound(t *testing.T) {
	for _, layers := range [][]Reason{
		{Transient}, {Conflict, Doubtful}, {Progress, Doubtful}, {Doubtful, Conflict, Doubtful, Doubtful, Transient, Transient, Transient},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			failNested(WithBudget(t.Context()), layers)
			if took := time.Since(began); took < Limit || took > Limit+2*time.Second {
				t.Errorf("layers %v gave up after %v, want %v", layers, took, Limit)
			}
		})
	}
}

func TestFailedAttemptPaysForItsLoops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, ctx := range []context.Context{t.Context(), WithBudget(t.Context())} {
			began := time.Now()
			repeat(ctx, Transient, func(ctx context.Context, n int) bool {
				if n > 1 {
					overcome(ctx, 25*time.Second)
				}
				return false
			})
			if took := time.Since(began); took < Limit || took > Limit+time.Second {
				t.Errorf("gave up after %v, want %v", took, Limit)
			}
		}
	})
}

func TestUsefulWorkIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := WithBudget(t.Context())
		failNested(ctx, []Reason{Transient}) // a failure that the statement has survived
		succeeded := repeat(ctx, Conflict, func(ctx context.Context, n int) bool {
			var workers sync.WaitGroup
			for range 4 {
				workers.Go(func() {
					for range 3 {
						time.Sleep(time.Hour)
						if !overcome(ctx, Limit-time.Second) {
							t.Errorf("a loop in attempt %d gave up", n)
						}
					}
				})
			}
			workers.Wait()
			return n == 2
		})
		if !succeeded {
			t.Error("a long statement was not restarted")
		}
	})
}

func TestCostOfSlowAttempts(t *testing.T) {
	const enough = 500
	for _, test := range []struct {
		why      Reason
		event    waits.Event
		attempts int
	}{
		{Conflict, waits.OtherNode, 2}, {Transient, waits.OtherNode, Rounds + 2}, {Progress, waits.Move, Rounds*Rounds + 2},
		{Transient, waits.Retry, 2}, {Doubtful, waits.RowLock, Rounds + 1},
		{Conflict, waits.RowLock, enough}, {Conflict, waits.TableLock, enough}, {Conflict, waits.AdvisoryLock, enough},
	} {
		synctest.Test(t, func(t *testing.T) {
			logged, _ := waits.Record(t.Context())
			for _, ctx := range []context.Context{t.Context(), logged} {
				attempts := 0
				repeat(WithBudget(ctx), test.why, func(ctx context.Context, n int) bool {
					wait(ctx, test.event, time.Hour)
					attempts = n
					return n == enough
				})
				if attempts != test.attempts {
					t.Errorf("reason %d, waiting for %s: made %d attempts, want %d", test.why, test.event, attempts, test.attempts)
				}
			}
		})
	}
}

func TestFirstAttemptDoesNotAllocate(t *testing.T) {
	ctx := WithBudget(t.Context())
	if n := testing.AllocsPerRun(100, func() { overcome(ctx, 0) }); n != 0 {
		t.Errorf("got %v allocations, want none", n)
	}
}

// Package retry bounds all retries of a statement with one budget.
//
// The session calls [WithBudget] for each statement. Every layer that retries uses a [Loop]:
//
//	var loop retry.Loop
//	for {
//		ctx := loop.Attempt(ctx)
//		err := try(ctx)
//		if !isTransient(err) || !loop.Retry(ctx, retry.Transient) {
//			return err
//		}
//		pause(ctx)
//	}
//
// The budget is [Limit] of time lost to failed retries. A loop starts with the part that the loops around it have left. If it
// uses that up, those loops stop too. A loop that succeeds owes nothing, so a long statement can overcome any number of short
// obstacles, one after another or in parallel. A loop's first attempt and all lock waits are free.
//
// If the context has no budget, the outermost loop that retries creates one.
//
// The budget never interrupts an attempt, and so never makes an outcome unknown. The caller chooses the error and the
// pauses, which it records as [waits.Retry].
package retry

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/observe/waits"
)

const (
	// Limit is the size of a budget.
	Limit = time.Minute
	// Rounds is the number of Transient retries that a budget covers however slow they are, and the number of Doubtful
	// retries that a loop makes.
	Rounds = 16
)

// Reason says why an attempt has failed, and thereby what it costs.
type Reason uint8

const (
	// Conflict means that another transaction has invalidated the attempt. It costs its whole duration, because a longer
	// attempt is more likely to conflict again.
	Conflict Reason = iota
	// Transient means that the obstacle disappears by itself. The attempt's work costs at most Limit/Rounds.
	Transient
	// Doubtful is like Transient, but repeating may never help. After Rounds such retries, the loop leaves the rest of the
	// budget to the loops around it, which can release locks or take a newer snapshot.
	Doubtful
	// Deadlock counts as two Doubtful retries, because the time that it takes to detect is a lock wait, which is free.
	Deadlock
	// Progress means that the attempt has come closer to success, or has waited for an operation in flight. Its work costs
	// at most Limit/Rounds².
	Progress
)

// cost returns the charge for an attempt that has taken d.
func (r Reason) cost(d time.Duration) time.Duration {
	switch r {
	case Conflict:
		return d
	case Progress:
		return min(d, Limit/Rounds/Rounds)
	}
	return min(d, Limit/Rounds)
}

// Budget is a context that carries the state of a budget at the start of a statement or a retry.
type Budget struct {
	context.Context
	spent       time.Duration
	root        *Budget       // the statement's context
	exhaustions atomic.Uint32 // loops that have used up the budget; counted in root
}

type budgetKey struct{}

// Value implements context.Context.
func (b *Budget) Value(key any) any {
	if key == (budgetKey{}) {
		return b
	}
	return b.Context.Value(key)
}

func budgetOf(ctx context.Context) *Budget {
	b, _ := ctx.Value(budgetKey{}).(*Budget)
	return b
}

// WithBudget returns a context with a new, full budget.
func WithBudget(ctx context.Context) context.Context { return new(Budget).Init(ctx, Limit) }

// Init is WithBudget for a Budget that is part of another allocation. size must not exceed Limit. Call it only once.
func (b *Budget) Init(ctx context.Context, size time.Duration) context.Context {
	b.Context = ctx
	b.spent = Limit - size
	b.root = b
	return b
}

// Loop accounts for the attempts of one operation. The zero value is ready for use. It neither allocates nor reads the clock
// before the first retry. It is not safe for concurrent use.
type Loop struct {
	root        *Budget
	exhaustions uint32   // the count of root when the attempt began
	account     *account // nil before the first retry
}

type account struct {
	spent    time.Duration // includes the loops around this one
	doubtful int
	recorder *waits.Recorder
	failedAt time.Time     // the time of the previous failure, less the lock waits until then
	paused   time.Duration // the pauses until then
}

// Attempt returns the context for the next attempt.
func (l *Loop) Attempt(ctx context.Context) context.Context {
	outer := budgetOf(ctx)
	if outer == nil && l.account == nil {
		return ctx
	}
	if outer == nil {
		outer = budgetOf(WithBudget(ctx))
	}
	l.root = outer.root
	l.exhaustions = l.root.exhaustions.Load()
	if l.account == nil {
		return ctx
	}
	if waits.From(ctx) == nil {
		ctx = l.account.recorder.Attach(ctx)
	}
	return &Budget{Context: ctx, spent: l.account.spent, root: l.root}
}

// Retry charges a failed attempt to the budget, and reports whether another one may follow. It does not check ctx for
// cancellation.
func (l *Loop) Retry(ctx context.Context, why Reason) bool {
	if l.root != nil && l.root.exhaustions.Load() != l.exhaustions {
		return false
	}
	outer := budgetOf(ctx)
	if l.account == nil {
		l.account = openAccount(ctx, outer)
	}
	a := l.account
	a.charge(why)
	if a.spent > Limit {
		if outer != nil {
			outer.root.exhaustions.Add(1)
		}
		return false
	}
	if why == Doubtful {
		a.doubtful++
	}
	if why == Deadlock {
		a.doubtful += 2
	}
	return a.doubtful <= Rounds
}

func openAccount(ctx context.Context, outer *Budget) *account {
	a := &account{recorder: waits.From(ctx)}
	if a.recorder == nil {
		_, a.recorder = waits.Record(ctx)
	}
	if outer != nil {
		a.spent = outer.spent
	}
	return a
}

// charge adds the time since the previous failure. Pauses count in full, including those of nested loops. Otherwise each
// attempt could hide almost a whole budget.
func (a *account) charge(why Reason) {
	now := time.Now()
	for _, free := range []waits.Event{waits.TableLock, waits.RowLock, waits.AdvisoryLock, waits.RateLimit} {
		now = now.Add(-a.recorder.Total(free))
	}
	paused := a.recorder.Total(waits.Retry)
	if !a.failedAt.IsZero() {
		a.spent += max(paused-a.paused, why.cost(now.Sub(a.failedAt)))
	}
	a.failedAt = now
	a.paused = paused
}

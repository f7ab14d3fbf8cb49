package memory

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/bubble"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

const mega = 1 << 20

// holding opens an account and reserves the given number of bytes in it.
func holding(t *testing.T, b *Budget, bytes int64) *Reservation {
	t.Helper()
	h := &Reservation{Account: b.Open()}
	if err := h.Add(context.Background(), bytes); err != nil {
		t.Fatal(err)
	}
	return h
}

func wantOutOfMemory(t *testing.T, err error, detail string) {
	t.Helper()
	if e := pgerror.As(err); e == nil || e.Code != pgerror.OutOfMemory || !strings.Contains(e.Detail, detail) {
		t.Errorf("got %v, want %s with %q", err, pgerror.OutOfMemory, detail)
	}
}

func TestAccountsReleaseEverything(t *testing.T) {
	b := New(Config{Bytes: 80 * mega})
	a := b.Open()
	first, second := Reservation{Account: a}, Reservation{Account: a}
	ctx := context.Background()
	for _, step := range []struct {
		do    func() error
		held  int64
		taken int64
	}{
		{func() error { return first.Add(ctx, 100) }, 100, chunkBytes},
		{func() error { return second.Add(ctx, 10*mega) }, 100 + 10*mega, 10*mega + chunkBytes},
		{func() error { return second.Set(ctx, mega) }, 100 + mega, mega + 2*chunkBytes},
		{func() error { first.Release(); first.Release(); return nil }, mega, mega + 2*chunkBytes},
		{func() error { second.Release(); return nil }, 0, chunkBytes},
		{func() error { a.Close(); a.Close(); return nil }, 0, 0},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		if a.Held() != step.held || b.Taken() != step.taken {
			t.Fatalf("held %d, reserved %d; want %d, %d", a.Held(), b.Taken(), step.held, step.taken)
		}
	}
}

// Many accounts of one owner cannot exhaust the budget, so other owners can still reserve memory.
func TestOneOwnerCannotExhaustBudget(t *testing.T) { bubble.Test(t, testOneOwnerCannotExhaustBudget) }

func testOneOwnerCannotExhaustBudget(t *testing.T) {
	b := New(Config{Bytes: 80 * mega, Timeout: time.Millisecond})
	ctx := context.Background()
	var flood []*Reservation
	for range 200 {
		h := &Reservation{Account: b.Open()}
		h.Account.SetOwner(7)
		flood = append(flood, h)
		_ = h.Add(ctx, mega)
	}
	if taken := b.Taken(); taken != 60*mega {
		t.Errorf("reserved %d MB, want 60", taken/mega)
	}
	other := &Reservation{Account: b.Open()}
	other.Account.SetOwner(8)
	if err := other.Add(ctx, 4*mega); err != nil {
		t.Errorf("another owner could not reserve memory: %v", err)
	}
	for _, h := range append(flood, other) {
		h.Release()
		h.Account.Close()
	}
	if b.Taken() != 0 || len(b.owned) != 0 {
		t.Errorf("%d bytes are left, of %v", b.Taken(), b.owned)
	}
}

func TestSmallReservationsAvoidSharedState(t *testing.T) {
	b := New(Config{Bytes: 80 * mega})
	h := holding(t, b, 1)
	b.mu.Lock() // any call that needs the lock will hang
	defer b.mu.Unlock()
	for range 1000 {
		if err := h.Add(context.Background(), chunkBytes/2); err != nil {
			t.Fatal(err)
		}
		h.Release()
	}
}

func TestNilBudgetIsUnlimited(t *testing.T) {
	var b *Budget
	h := holding(t, b, 1<<60)
	h.Release()
	h.Account.Close()
	if b.Taken() != 0 || h.Account.Held() != 0 {
		t.Error("memory was counted")
	}
}

// One account can reserve at most half of the budget, and further accounts get less. Small reservations succeed
// regardless of how much other accounts hold.
func TestAccountQuotas(t *testing.T) { bubble.Test(t, testAccountQuotas) }

func testAccountQuotas(t *testing.T) {
	b := New(Config{Bytes: 80 * mega, Timeout: time.Millisecond})
	ctx := context.Background()
	first := holding(t, b, 35*mega)
	wantOutOfMemory(t, first.Add(ctx, mega), "one session can have at most 35 MB")
	second := holding(t, b, 17*mega)
	wantOutOfMemory(t, second.Add(ctx, 4*mega), "other sessions are using")
	for range 8 {
		holding(t, b, SmallBytes)
	}
}

func TestForceAddIsCharged(t *testing.T) { bubble.Test(t, testForceAddIsCharged) }

func testForceAddIsCharged(t *testing.T) {
	b := New(Config{Bytes: 80 * mega, Timeout: time.Millisecond})
	h := holding(t, b, mega)
	h.ForceAdd(100 * mega)
	wantOutOfMemory(t, (&Reservation{Account: b.Open()}).Add(context.Background(), 1), "other sessions are using")
	h.Release()
	h.Account.Close()
	if b.Taken() != 0 {
		t.Errorf("%d bytes are reserved", b.Taken())
	}
}

func TestWaitForMemoryEnds(t *testing.T) { bubble.Test(t, testWaitForMemoryEnds) }

func testWaitForMemoryEnds(t *testing.T) {
	b := New(Config{Bytes: 80 * mega, Timeout: time.Hour})
	large := holding(t, b, 35*mega)
	waits := func(ctx context.Context) <-chan error {
		done := make(chan error, 1)
		go func() { done <- (&Reservation{Account: b.Open()}).Add(ctx, 20*mega) }()
		poll.Until(t, "the reservation waits", func() bool {
			b.mu.Lock()
			defer b.mu.Unlock()
			return len(b.waiting) == 1
		})
		return done
	}
	ctx, cancel := context.WithCancelCause(context.Background())
	done := waits(ctx)
	gone := errors.New("the client is gone")
	cancel(gone)
	if err := <-done; err != gone {
		t.Errorf("got %v, want the cause", err)
	}
	before := b.Taken()
	done = waits(context.Background())
	large.Release()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if got, want := b.Taken(), before-35*mega+chunkBytes+20*mega; got > want {
		t.Errorf("%d bytes are reserved, want at most %d", got, want)
	}
	b.timeout = time.Millisecond
	wantOutOfMemory(t, (&Reservation{Account: b.Open()}).Add(context.Background(), 30*mega), "other sessions are using")
}

// If two accounts hold memory and both need more than is free, they must not both wait, because that would
// deadlock. The second one fails, and the first gets the memory that the second releases.
func TestWaitingAccountsDoNotDeadlock(t *testing.T) { bubble.Test(t, testWaitingAccountsDoNotDeadlock) }

func testWaitingAccountsDoNotDeadlock(t *testing.T) {
	b := New(Config{Bytes: 80 * mega, Timeout: time.Hour})
	var all sync.WaitGroup
	served := make(chan bool, 2)
	one, two := holding(t, b, 15*mega), holding(t, b, 15*mega)
	for _, h := range []*Reservation{one, two} {
		all.Go(func() {
			served <- h.Add(context.Background(), 15*mega) == nil
			h.Release()
		})
	}
	all.Wait()
	if first, second := <-served, <-served; !first && !second {
		t.Error("no reservation succeeded")
	}
}

// Many accounts compete for memory at random. All of them must finish, and no memory may remain reserved.
func TestCompetingAccounts(t *testing.T) { bubble.Test(t, testCompetingAccounts) }

func testCompetingAccounts(t *testing.T) {
	b := New(Config{Bytes: 40 * mega, Timeout: 50 * time.Millisecond})
	var all sync.WaitGroup
	for i := range 16 {
		rand := rand.New(rand.NewPCG(uint64(i), 7))
		all.Go(func() {
			a := b.Open()
			defer a.Close()
			for range 50 {
				h := Reservation{Account: a}
				for range 5 {
					if h.Add(context.Background(), rand.Int64N(6*mega)) != nil {
						break
					}
				}
				if got := b.Taken(); got > b.Bytes() {
					t.Errorf("%d of %d bytes are reserved", got, b.Bytes())
				}
				h.Release()
			}
		})
	}
	all.Wait()
	if b.Taken() != 0 || len(b.waiting) != 0 {
		t.Errorf("%d bytes are reserved, %d accounts are waiting", b.Taken(), len(b.waiting))
	}
}

// Reservations for spillable data leave some of the account's limit for data that must stay in memory.
func TestSpillableReservationsLeaveHeadroom(t *testing.T) {
	bubble.Test(t, testSpillableReservationsLeaveHeadroom)
}

func testSpillableReservationsLeaveHeadroom(t *testing.T) {
	b := New(Config{Bytes: 80 * mega, Timeout: time.Millisecond})
	h := Reservation{Account: b.Open()}
	for h.TrySpillable(mega) {
	}
	if got := h.Bytes() / mega; got < 20 || got > 28 {
		t.Errorf("%d of 35 MB were reserved", got)
	}
	if err := h.Add(context.Background(), 7*mega); err != nil {
		t.Errorf("nothing is left: %v", err)
	}
	h.Release()
	h.Account.Close()
	if b.Taken() != 0 {
		t.Errorf("%d bytes are left", b.Taken())
	}
}

package memory

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Config configures a Budget. Zero values select the defaults.
type Config struct {
	// Bytes is the total memory that all accounts can hold. It is required.
	Bytes int64
	// HeapBytes limits the process's whole heap, including untracked memory (see CheckHeap). By default there is no
	// limit.
	HeapBytes int64
	// Timeout is how long an account waits for other accounts to release memory. The default is 10 s.
	Timeout time.Duration
}

const (
	// SmallBytes is the maximum size of a small account. One eighth of the budget is reserved for small accounts.
	SmallBytes = 1 << 20

	chunkBytes     = 64 << 10
	defaultTimeout = 10 * time.Second
)

// Budget is the pool of memory that all accounts share. It is safe for concurrent use. A nil Budget has no limit.
type Budget struct {
	bytes, reserve int64
	heapBytes      int64
	timeout        time.Duration
	throttle       gcThrottle

	mu      sync.Mutex // guards the fields below
	taken   int64
	owned   map[Owner]int64 // bytes taken by the accounts of each owner
	waiting []*waiter       // in order of arrival
}

// Owner identifies a set of accounts, such as those of one role, that together can hold at most three quarters of
// the budget. Owner 0 is exempt from this quota.
type Owner uint32

// waiter is an account that waits for memory. granted is closed once the memory has been charged to it.
type waiter struct {
	owner        Owner
	holds, wants int64
	granted      chan struct{}
}

// New returns a Budget.
func New(cfg Config) *Budget {
	if cfg.Timeout == 0 {
		cfg.Timeout = defaultTimeout
	}
	return &Budget{bytes: cfg.Bytes, reserve: cfg.Bytes / 8, heapBytes: cfg.HeapBytes, timeout: cfg.Timeout, owned: make(map[Owner]int64)}
}

// Bytes returns the size of the budget.
func (b *Budget) Bytes() int64 { return b.bytes }

// Taken returns the number of bytes that accounts have taken from the budget, including their spare chunks.
func (b *Budget) Taken() int64 {
	if b == nil {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.taken
}

// fits reports whether an account may grow. holds is the account's current size, wants is the number of additional
// bytes, and taken is the total size of all accounts.
func (b *Budget) fits(holds, wants, taken int64) bool {
	if holds+wants <= SmallBytes {
		return taken+wants <= b.bytes
	}
	free := b.bytes - b.reserve - taken - wants
	return holds+wants <= free
}

// withinOwnerQuota reports whether an owner would stay within its quota after an allocation. taken is the total size
// of the owner's accounts, and wants is the number of additional bytes.
func (b *Budget) withinOwnerQuota(of Owner, taken, wants int64) bool {
	return of == 0 || taken+wants <= b.bytes/4*3
}

// add adjusts the total and the owner's usage by bytes. The caller must hold mu.
func (b *Budget) add(of Owner, bytes int64) {
	b.taken += bytes
	if of == 0 {
		return
	}
	if b.owned[of] += bytes; b.owned[of] == 0 {
		delete(b.owned, of)
	}
}

// take charges additional memory to an account, waiting if necessary. holds is the account's current size, and wants
// is the number of additional bytes.
func (b *Budget) take(ctx context.Context, of Owner, holds, wants int64) error {
	b.mu.Lock()
	if b.withinOwnerQuota(of, b.owned[of], wants) && b.fits(holds, wants, b.taken) {
		b.add(of, wants)
		b.mu.Unlock()
		return nil
	}
	if !b.fits(holds, wants, holds) {
		b.mu.Unlock()
		return b.errSessionLimit(holds + wants)
	}
	stuck, own := holds, holds
	for _, w := range b.waiting {
		if stuck += w.holds; w.owner == of {
			own += w.holds
		}
	}
	if !b.fits(holds, wants, stuck) || !b.withinOwnerQuota(of, own, wants) {
		b.mu.Unlock()
		return b.errFull(wants)
	}
	w := &waiter{owner: of, holds: holds, wants: wants, granted: make(chan struct{})}
	b.waiting = append(b.waiting, w)
	b.mu.Unlock()
	return b.wait(ctx, w)
}

// takeSpillable is like take, but does not wait. It succeeds only if no account is waiting, and if the limits would
// still let this account grow by a third of its new size.
func (b *Budget) takeSpillable(of Owner, holds, wants int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	more := wants + (holds+wants)/3
	fits := len(b.waiting) == 0 && b.withinOwnerQuota(of, b.owned[of], more) && b.fits(holds, more, b.taken)
	if fits {
		b.add(of, wants)
	}
	return fits
}

func (b *Budget) wait(ctx context.Context, w *waiter) error {
	defer waits.Begin(ctx, waits.Memory).End()
	timer := time.NewTimer(b.timeout)
	defer timer.Stop()
	err := error(nil)
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-timer.C:
		err = b.errFull(w.wants)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(b.waiting, w); i >= 0 {
		b.waiting = slices.Delete(b.waiting, i, i+1)
		return err
	}
	return nil // the memory was granted concurrently
}

// release returns bytes to the budget and grants memory to the waiters that now fit.
func (b *Budget) release(of Owner, bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(of, -bytes)
	b.waiting = slices.DeleteFunc(b.waiting, func(w *waiter) bool {
		fits := b.withinOwnerQuota(w.owner, b.owned[w.owner], w.wants) && b.fits(w.holds, w.wants, b.taken)
		if fits {
			b.add(w.owner, w.wants)
			close(w.granted)
		}
		return fits
	})
}

func (b *Budget) errSessionLimit(bytes int64) error {
	return pgerror.New(pgerror.OutOfMemory, "out of memory").
		WithDetail("The session would hold %s; one session can have at most %s.", formatBytes(bytes), formatBytes((b.bytes-b.reserve)/2)).
		WithHint("Reduce the amount of data in the statement or transaction, or raise limits.memory in the server's configuration.")
}

func (b *Budget) errFull(bytes int64) error {
	return pgerror.New(pgerror.OutOfMemory, "out of memory").
		WithDetail("The session needs %s more, but other sessions are using the available memory.", formatBytes(bytes)).
		WithHint("Try again later, or raise limits.memory in the server's configuration.")
}

// formatBytes formats a size for error messages.
func formatBytes(bytes int64) string {
	if bytes >= 10<<20 {
		return fmt.Sprintf("%d MB", bytes>>20)
	}
	return fmt.Sprintf("%d kB", bytes>>10)
}

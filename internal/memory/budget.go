package memory

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/pgerror"
)

// Config of a Budget. Zero values mean the defaults.
type Config struct {
	// Bytes is what all accounts may hold together. Required.
	Bytes int64
	// HeapBytes is what the heap of the process may hold, counted or not; see CheckHeap. Default: no bound.
	HeapBytes int64
	// Patience bounds how long an account waits for others to give back. Default 10 s.
	Patience time.Duration
}

const (
	// SmallBytes is what an account may hold without ever having to wait.
	SmallBytes = 1 << 20

	chunkBytes      = 64 << 10
	defaultPatience = 10 * time.Second
)

// Budget is what all accounts share. It is safe for use from several goroutines; a nil
// Budget has no bound.
type Budget struct {
	bytes, reserve int64
	heapBytes      int64
	patience       time.Duration
	garbage        garbage

	mu      sync.Mutex // guards what follows
	taken   int64
	owned   map[Owner]int64 // what the accounts of each owner have taken
	waiting []*waiter       // in the order in which they came
}

// Owner is whose accounts some are: together they may hold three quarters of the budget. Those of owner 0 may hold all.
type Owner uint32

// waiter is an account that waits. The budget has given it what it wants when granted is
// closed.
type waiter struct {
	owner        Owner
	holds, wants int64
	granted      chan struct{}
}

// New makes a budget.
func New(cfg Config) *Budget {
	if cfg.Patience == 0 {
		cfg.Patience = defaultPatience
	}
	return &Budget{bytes: cfg.Bytes, reserve: cfg.Bytes / 8, heapBytes: cfg.HeapBytes, patience: cfg.Patience, owned: make(map[Owner]int64)}
}

// Bytes is the size of the budget.
func (b *Budget) Bytes() int64 { return b.bytes }

// Taken is what accounts hold, in chunks.
func (b *Budget) Taken() int64 {
	if b == nil {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.taken
}

// fits reports whether an account that holds some bytes may have more, where so many are
// taken in all.
func (b *Budget) fits(holds, wants, taken int64) bool {
	if holds+wants <= SmallBytes {
		return taken+wants <= b.bytes
	}
	free := b.bytes - b.reserve - taken - wants
	return holds+wants <= free
}

// leaves reports whether an owner whose accounts have taken some bytes leaves enough for others if they take more.
func (b *Budget) leaves(of Owner, taken, wants int64) bool {
	return of == 0 || taken+wants <= b.bytes/4*3
}

// add counts what accounts have taken. mu is held.
func (b *Budget) add(of Owner, bytes int64) {
	b.taken += bytes
	if of == 0 {
		return
	}
	if b.owned[of] += bytes; b.owned[of] == 0 {
		delete(b.owned, of)
	}
}

// take gives an account more, at once or after a while.
func (b *Budget) take(ctx context.Context, of Owner, holds, wants int64) error {
	b.mu.Lock()
	if b.leaves(of, b.owned[of], wants) && b.fits(holds, wants, b.taken) {
		b.add(of, wants)
		b.mu.Unlock()
		return nil
	}
	if !b.fits(holds, wants, holds) {
		b.mu.Unlock()
		return b.errShare(holds + wants)
	}
	stuck, own := holds, holds
	for _, w := range b.waiting {
		if stuck += w.holds; w.owner == of {
			own += w.holds
		}
	}
	if !b.fits(holds, wants, stuck) || !b.leaves(of, own, wants) {
		b.mu.Unlock()
		return b.errFull(wants)
	}
	w := &waiter{owner: of, holds: holds, wants: wants, granted: make(chan struct{})}
	b.waiting = append(b.waiting, w)
	b.mu.Unlock()
	return b.wait(ctx, w)
}

// offer gives an account more where a third as much again would be left for it.
func (b *Budget) offer(of Owner, holds, wants int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	more := wants + (holds+wants)/3
	fits := len(b.waiting) == 0 && b.leaves(of, b.owned[of], more) && b.fits(holds, more, b.taken)
	if fits {
		b.add(of, wants)
	}
	return fits
}

func (b *Budget) wait(ctx context.Context, w *waiter) error {
	patience := time.NewTimer(b.patience)
	defer patience.Stop()
	err := error(nil)
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-patience.C:
		err = b.errFull(w.wants)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if i := slices.Index(b.waiting, w); i >= 0 {
		b.waiting = slices.Delete(b.waiting, i, i+1)
		return err
	}
	return nil // granted meanwhile
}

// give takes back what an account does not need, and hands it to those that wait.
func (b *Budget) give(of Owner, bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(of, -bytes)
	b.waiting = slices.DeleteFunc(b.waiting, func(w *waiter) bool {
		fits := b.leaves(w.owner, b.owned[w.owner], w.wants) && b.fits(w.holds, w.wants, b.taken)
		if fits {
			b.add(w.owner, w.wants)
			close(w.granted)
		}
		return fits
	})
}

func (b *Budget) errShare(bytes int64) error {
	return pgerror.New(pgerror.OutOfMemory, "out of memory").
		WithDetail("The session would hold %s; one session can have at most %s.", size(bytes), size((b.bytes-b.reserve)/2)).
		WithHint("Have less done by one statement or transaction, or raise limits.memory in the server's configuration.")
}

func (b *Budget) errFull(bytes int64) error {
	return pgerror.New(pgerror.OutOfMemory, "out of memory").
		WithDetail("The session needs %s more, and other sessions hold what there is.", size(bytes)).
		WithHint("Try again later, or raise limits.memory in the server's configuration.")
}

// size writes a number of bytes for people.
func size(bytes int64) string {
	if bytes >= 10<<20 {
		return fmt.Sprintf("%d MB", bytes>>20)
	}
	return fmt.Sprintf("%d kB", bytes>>10)
}

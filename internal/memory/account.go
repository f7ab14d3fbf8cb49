package memory

import "context"

// Account is what one session, or another user of memory, has taken. It belongs to one
// goroutine at a time; a nil Account has no bound.
type Account struct {
	budget *Budget
	owner  Owner
	held   int64 // by its Holds
	taken  int64 // of the budget: at least held
}

// Open makes an account that holds nothing.
func (b *Budget) Open() *Account {
	if b == nil {
		return nil
	}
	return &Account{budget: b}
}

// Beside opens another account of the same budget, for what other goroutines take.
func (a *Account) Beside() *Account {
	if a == nil {
		return nil
	}
	return &Account{budget: a.budget, owner: a.owner}
}

// BelongsTo says whose account it is from now on.
func (a *Account) BelongsTo(owner Owner) {
	if a == nil {
		return
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.budget.add(a.owner, -a.taken)
	a.budget.add(owner, a.taken)
	a.owner = owner
}

// Held is what its Holds have in all.
func (a *Account) Held() int64 {
	if a == nil {
		return 0
	}
	return a.held
}

// take is called before bytes are allocated. After an error nothing is held for them.
func (a *Account) take(ctx context.Context, bytes int64) error {
	if wants := a.held + bytes - a.taken; wants > 0 {
		wants = (wants + chunkBytes - 1) / chunkBytes * chunkBytes
		if err := a.budget.take(ctx, a.owner, a.taken, wants); err != nil {
			return err
		}
		if a.taken += wants; a.taken > SmallBytes {
			a.budget.garbage.await(ctx, wants)
		}
	}
	a.held += bytes
	return nil
}

// count is take that does not fail.
func (a *Account) count(bytes int64) {
	a.held += bytes
	if wants := a.held - a.taken; wants > 0 {
		a.budget.give(a.owner, -wants)
		a.taken += wants
	}
}

// give gives bytes back. Up to two chunks stay with the account.
func (a *Account) give(bytes int64) {
	a.held -= bytes
	if spare := a.taken - a.held; spare > 2*chunkBytes {
		spare = (spare - chunkBytes) / chunkBytes * chunkBytes
		a.taken -= spare
		a.budget.give(a.owner, spare)
	}
}

// Close gives back everything. The account's Holds may still be released.
func (a *Account) Close() {
	if a != nil && a.taken > 0 {
		a.budget.give(a.owner, a.taken)
		a.taken = 0
	}
}

// Hold is what one thing has of an account: a sort, a message, a transaction. Its owner
// releases it when the thing is gone. A nil Hold has no bound.
type Hold struct {
	Account *Account
	bytes   int64
}

// Add takes more, or gives back where bytes is negative. It may wait, until ctx ends, and
// fails with 53200; then the hold is as it was.
func (h *Hold) Add(ctx context.Context, bytes int64) error {
	if h == nil || h.Account == nil {
		return nil
	}
	if bytes > 0 {
		if err := h.Account.take(ctx, bytes); err != nil {
			return err
		}
	} else {
		h.Account.give(-bytes)
	}
	h.bytes += bytes
	return nil
}

// Try is Add that does not wait. It reports whether there is room.
func (h *Hold) Try(bytes int64) bool {
	if h == nil || h.Account == nil {
		return true
	}
	return h.Add(ended, bytes) == nil
}

// ended is a context that nobody waits in.
var ended = func() context.Context {
	ctx, end := context.WithCancel(context.Background())
	end()
	return ctx
}()

// Offer takes more for what could be elsewhere, as on disk. It does not wait, and leaves a quarter of what the
// session could have for what has to be in memory. It reports whether there is room.
func (h *Hold) Offer(bytes int64) bool {
	if h == nil || h.Account == nil {
		return true
	}
	a := h.Account
	if wants := a.held + bytes - a.taken; wants > 0 {
		wants = (wants + chunkBytes - 1) / chunkBytes * chunkBytes
		if !a.budget.offer(a.owner, a.taken, wants) {
			return false
		}
		a.taken += wants
	}
	a.held += bytes
	h.bytes += bytes
	return true
}

// Count takes more for what is there already and cannot be refused any more: the budget may
// be exceeded by it, and others wait for longer.
func (h *Hold) Count(bytes int64) {
	if h != nil && h.Account != nil {
		h.Account.count(bytes)
		h.bytes += bytes
	}
}

// Set makes the hold one of so many bytes.
func (h *Hold) Set(ctx context.Context, bytes int64) error { return h.Add(ctx, bytes-h.bytes) }

// TakeOver takes what another hold of the same account has.
func (h *Hold) TakeOver(from *Hold) {
	h.bytes += from.bytes
	from.bytes = 0
}

// Bytes is what it holds.
func (h *Hold) Bytes() int64 { return h.bytes }

// Release gives everything back. Calling it again is harmless.
func (h *Hold) Release() {
	if h != nil && h.bytes != 0 {
		h.Account.give(h.bytes)
		h.bytes = 0
	}
}

package memory

import "context"

// Account tracks the memory of one session or other consumer. It is not safe for concurrent use. A nil Account has
// no limit.
type Account struct {
	budget *Budget
	owner  Owner
	held   int64 // sum of its Reservations
	taken  int64 // bytes taken from the budget; at least held
}

// Open returns a new, empty account.
func (b *Budget) Open() *Account {
	if b == nil {
		return nil
	}
	return &Account{budget: b}
}

// OpenSibling returns a new account with the same budget and owner, for use by another goroutine.
func (a *Account) OpenSibling() *Account {
	if a == nil {
		return nil
	}
	return &Account{budget: a.budget, owner: a.owner}
}

// SetOwner transfers the account, with the memory that it holds, to owner.
func (a *Account) SetOwner(owner Owner) {
	if a == nil {
		return
	}
	a.budget.mu.Lock()
	defer a.budget.mu.Unlock()
	a.budget.add(a.owner, -a.taken)
	a.budget.add(owner, a.taken)
	a.owner = owner
}

// Held returns the total size of the account's Reservations in bytes.
func (a *Account) Held() int64 {
	if a == nil {
		return 0
	}
	return a.held
}

// reserve adds bytes to the account before they are allocated, waiting if necessary. If it fails, the account is
// unchanged.
func (a *Account) reserve(ctx context.Context, bytes int64) error {
	if wants := a.held + bytes - a.taken; wants > 0 {
		wants = (wants + chunkBytes - 1) / chunkBytes * chunkBytes
		if err := a.budget.take(ctx, a.owner, a.taken, wants); err != nil {
			return err
		}
		if a.taken += wants; a.taken > SmallBytes {
			a.budget.throttle.await(ctx, wants)
		}
	}
	a.held += bytes
	return nil
}

// forceReserve adds bytes to the account even if that exceeds the budget.
func (a *Account) forceReserve(bytes int64) {
	a.held += bytes
	if wants := a.held - a.taken; wants > 0 {
		a.budget.release(a.owner, -wants)
		a.taken += wants
	}
}

// release subtracts bytes from the account. The account keeps up to two spare chunks and returns the rest to the
// budget.
func (a *Account) release(bytes int64) {
	a.held -= bytes
	if spare := a.taken - a.held; spare > 2*chunkBytes {
		spare = (spare - chunkBytes) / chunkBytes * chunkBytes
		a.taken -= spare
		a.budget.release(a.owner, spare)
	}
}

// Close returns all of the account's memory to the budget. It is safe to release its Reservations afterwards.
func (a *Account) Close() {
	if a != nil && a.taken > 0 {
		a.budget.release(a.owner, a.taken)
		a.taken = 0
	}
}

// Reservation is the part of an account's memory that is used for one purpose, such as a sort, a message or a
// transaction. The caller must release it when that memory is no longer used. A nil Reservation has no limit.
type Reservation struct {
	Account *Account
	bytes   int64
}

// Add grows the reservation, or shrinks it if bytes is negative. It may wait for memory until ctx is done, and
// fails with 53200 if there is not enough. If it fails, the reservation is unchanged.
func (h *Reservation) Add(ctx context.Context, bytes int64) error {
	if h == nil || h.Account == nil {
		return nil
	}
	if bytes > 0 {
		if err := h.Account.reserve(ctx, bytes); err != nil {
			return err
		}
	} else {
		h.Account.release(-bytes)
	}
	h.bytes += bytes
	return nil
}

// Try is like Add, but does not wait. It reports whether it succeeded.
func (h *Reservation) Try(bytes int64) bool {
	if h == nil || h.Account == nil {
		return true
	}
	return h.Add(cancelledContext, bytes) == nil
}

// cancelledContext is already cancelled, so calls that use it never wait.
var cancelledContext = func() context.Context {
	ctx, end := context.WithCancel(context.Background())
	end()
	return ctx
}()

// TrySpillable grows the reservation for data that could be stored elsewhere, such as on disk. It does not wait,
// and it leaves a quarter of the session's limit free for data that must be in memory. It reports whether it
// succeeded.
func (h *Reservation) TrySpillable(bytes int64) bool {
	if h == nil || h.Account == nil {
		return true
	}
	a := h.Account
	if wants := a.held + bytes - a.taken; wants > 0 {
		wants = (wants + chunkBytes - 1) / chunkBytes * chunkBytes
		if !a.budget.takeSpillable(a.owner, a.taken, wants) {
			return false
		}
		a.taken += wants
	}
	a.held += bytes
	h.bytes += bytes
	return true
}

// ForceAdd grows the reservation for memory that is already allocated. It cannot fail. It may exceed the budget,
// which makes other accounts wait longer.
func (h *Reservation) ForceAdd(bytes int64) {
	if h != nil && h.Account != nil {
		h.Account.forceReserve(bytes)
		h.bytes += bytes
	}
}

// Set resizes the reservation to bytes. It waits and fails like Add.
func (h *Reservation) Set(ctx context.Context, bytes int64) error { return h.Add(ctx, bytes-h.bytes) }

// TakeOver adds the bytes of another reservation to h, and leaves the other reservation empty. Both must belong to
// the same account.
func (h *Reservation) TakeOver(from *Reservation) {
	h.bytes += from.bytes
	from.bytes = 0
}

// Bytes returns the size of the reservation.
func (h *Reservation) Bytes() int64 { return h.bytes }

// Release returns the whole reservation to the account. It is idempotent.
func (h *Reservation) Release() {
	if h != nil && h.bytes != 0 {
		h.Account.release(h.bytes)
		h.bytes = 0
	}
}

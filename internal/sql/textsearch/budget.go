package textsearch

// Budget limits the work and the memory of an operation, and lets it be canceled. *sqlfn.Env implements it.
type Budget interface {
	// Spend charges work, in units of about one byte. After it has failed, it must keep failing.
	Spend(units int64) error
	// ReserveValue reserves memory before it is allocated. It may ignore requests of up to 64 KiB.
	ReserveValue(bytes int64) error
}

// Unlimited is a Budget that never fails.
type Unlimited struct{}

// Spend implements Budget.
func (Unlimited) Spend(int64) error { return nil }

// ReserveValue implements Budget.
func (Unlimited) ReserveValue(int64) error { return nil }

// Allocations combines many small allocations into reservations that a Budget does not ignore.
type Allocations struct {
	Budget  Budget
	pending int
}

// Add records an allocation, and charges work in proportion to its size.
func (a *Allocations) Add(bytes int) error {
	if a.pending += bytes; a.pending > 128<<10 {
		if err := a.Budget.ReserveValue(int64(a.pending)); err != nil {
			return err
		}
		a.pending = 0
	}
	return a.Budget.Spend(int64(bytes))
}

package quota

import "sync"

// Exempt is the owner of a Pool that has no quota. It stands for superusers and the server itself.
const Exempt Owner = 0

// Limit describes a resource. An owner must leave a part of the capacity that the other owners do not hold, so some
// remains even after several owners have taken all that they can.
type Limit struct {
	Capacity int64
	// ReserveDivisor gives that part. For example, 4 means a quarter. It must be positive.
	ReserveDivisor int64
}

// Quota returns how much one owner may hold while the other owners hold the given amount.
func (l Limit) Quota(others int64) int64 {
	available := max(l.Capacity-others, 0)
	return available - available/l.ReserveDivisor
}

// Pool counts the amounts that owners hold. The zero value is empty. It is safe for concurrent use.
type Pool struct {
	mu    sync.Mutex // guards the fields below
	total int64
	held  map[Owner]int64
}

// Take adds n to the amount of an owner, unless the sum would exceed the returned quota.
func (p *Pool) Take(limit Limit, owner Owner, n int64) (quota int64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	others := p.total - p.held[owner]
	quota = limit.Quota(others)
	if owner == Exempt {
		quota = limit.Capacity - others
	}
	if p.held[owner]+n > quota {
		return quota, false
	}
	if p.held == nil {
		p.held = make(map[Owner]int64)
	}
	p.held[owner] += n
	p.total += n
	return quota, true
}

// Release returns an amount that the owner has taken.
func (p *Pool) Release(owner Owner, n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.total -= n
	if p.held[owner] == n {
		delete(p.held, owner)
	} else {
		p.held[owner] -= n
	}
}

// Total returns the amount that all owners hold.
func (p *Pool) Total() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.total
}

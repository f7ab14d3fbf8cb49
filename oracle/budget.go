package oracle

import (
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// moveBudgets rate-limits, per table, the moves that placement policies request (catalog.Budget). It exists only in
// the leader's memory, so a new leader starts with full budgets.
type budgets struct {
	now func() time.Time // defaults to time.Now if nil

	mu     sync.Mutex
	tables map[object.TableID]*bucket // guarded by mu; at most maxTrackedTables
}

// tokenBucket is the remaining move budget of a table. It holds at most one second's worth of tokens. A large
// object may overdraw it, which delays the following moves.
type bucket struct {
	moves, bytes float64
	at           time.Time
}

// budgetCharge is the amount that moving one object took from its table's budget. The zero value means no charge.
type payment struct {
	table        object.TableID
	moves, bytes float64
}

// take charges one move to the budget of table t. It returns false if the budget is exhausted.
func (b *budgets) take(t *catalog.Table, bytes int64) (payment, bool) {
	limit := &t.Rules.Budget
	if limit.Moves <= 0 && limit.Bytes <= 0 {
		return payment{}, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if b.now != nil {
		now = b.now()
	}
	left := b.tables[t.ID]
	if left == nil {
		if b.tables == nil || len(b.tables) >= maxSizes {
			b.tables = make(map[object.TableID]*bucket)
		}
		left = &bucket{moves: float64(limit.Moves), bytes: float64(limit.Bytes), at: now}
		b.tables[t.ID] = left
	}
	seconds := max(0, now.Sub(left.at).Seconds())
	left.at = now
	left.moves = min(left.moves+seconds*float64(limit.Moves), float64(limit.Moves))
	left.bytes = min(left.bytes+seconds*float64(limit.Bytes), float64(limit.Bytes))
	if limit.Moves > 0 && left.moves < 1 || limit.Bytes > 0 && left.bytes <= 0 {
		return payment{}, false
	}
	paid := payment{table: t.ID}
	if limit.Moves > 0 {
		paid.moves = 1
	}
	if limit.Bytes > 0 {
		paid.bytes = float64(bytes)
	}
	left.moves -= paid.moves
	left.bytes -= paid.bytes
	return paid, true
}

// refund returns the charges for moves that were not started to their tables' budgets.
func (b *budgets) giveBack(paid []payment, answers []intent) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for n, p := range paid {
		if left := b.tables[p.table]; left != nil && !answers[n].begun {
			left.moves += p.moves
			left.bytes += p.bytes
		}
	}
}

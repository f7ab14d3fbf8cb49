package oracle

import (
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

// moveBudgets rate-limits, per table, the moves that placement policies request (catalog.MoveBudget). It exists only in
// the leader's memory, so a new leader starts with full budgets.
type moveBudgets struct {
	now func() time.Time // defaults to time.Now if nil

	mu     sync.Mutex
	tables map[object.TableID]*tokenBucket // guarded by mu; at most maxTrackedTables
}

// tokenBucket is the remaining move budget of a table. It holds at most one second's worth of tokens. A large
// object may overdraw it, which delays the following moves.
type tokenBucket struct {
	moves, bytes float64
	at           time.Time
}

// budgetCharge is the amount that moving one object took from its table's budget. The zero value means no charge.
type budgetCharge struct {
	table        object.TableID
	moves, bytes float64
}

// take charges one move to the budget of table t. It returns false if the budget is exhausted.
func (b *moveBudgets) take(t *catalog.Table, bytes int64) (budgetCharge, bool) {
	limit := &t.Rules.Budget
	if limit.Moves <= 0 && limit.Bytes <= 0 {
		return budgetCharge{}, true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if b.now != nil {
		now = b.now()
	}
	left := b.tables[t.ID]
	if left == nil {
		if b.tables == nil || len(b.tables) >= maxTrackedTables {
			b.tables = make(map[object.TableID]*tokenBucket)
		}
		left = &tokenBucket{moves: float64(limit.Moves), bytes: float64(limit.Bytes), at: now}
		b.tables[t.ID] = left
	}
	seconds := max(0, now.Sub(left.at).Seconds())
	left.at = now
	left.moves = min(left.moves+seconds*float64(limit.Moves), float64(limit.Moves))
	left.bytes = min(left.bytes+seconds*float64(limit.Bytes), float64(limit.Bytes))
	if limit.Moves > 0 && left.moves < 1 || limit.Bytes > 0 && left.bytes <= 0 {
		return budgetCharge{}, false
	}
	charged := budgetCharge{table: t.ID}
	if limit.Moves > 0 {
		charged.moves = 1
	}
	if limit.Bytes > 0 {
		charged.bytes = float64(bytes)
	}
	left.moves -= charged.moves
	left.bytes -= charged.bytes
	return charged, true
}

// refund returns each charge to its table's budget if the corresponding move was not started.
func (b *moveBudgets) refund(charged []budgetCharge, answers []state.BeginMoveResult) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for n, p := range charged {
		if left := b.tables[p.table]; left != nil && !answers[n].Begun {
			left.moves += p.moves
			left.bytes += p.bytes
		}
	}
}

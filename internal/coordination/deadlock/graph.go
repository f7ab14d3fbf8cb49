package deadlock

import (
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// Flags in a transaction's sequence number that override its age.
const (
	// RestartableBit marks a transaction that can be restarted without its client noticing. It counts as younger than the others.
	RestartableBit = 1 << 61
	// SeniorBit marks a transaction that counts as older than the others, so that it cannot starve.
	SeniorBit = 1 << 63
)

// Kind is the kind of lock that a transaction waits for.
type Kind uint8

// The kinds of locks. TableLock includes the tables and names that an uncommitted schema change has claimed.
const (
	RowLock Kind = iota
	TableLock
	AdvisoryLock
)

// Wait is an edge of the wait-for graph. Its JSON form is sent between nodes.
type Wait struct {
	Waiter object.TransactionID `json:"waiter"`
	Holder object.TransactionID `json:"holder"`
	Kind   Kind                 `json:"-"` // Check sets it to Source.Kind
}

// Error returns the error for the victim of a cycle, with SQLSTATE 40P01.
func Error(cycle []Wait) *pgerror.Error {
	locks := [...]string{RowLock: "a row lock", TableLock: "a table lock or a schema change", AdvisoryLock: "an advisory lock"}
	lines := make([]string, len(cycle))
	for i, w := range cycle {
		lines[i] = fmt.Sprintf("Transaction %s waits for %s; blocked by transaction %s.", w.Waiter, locks[w.Kind], w.Holder)
	}
	return pgerror.New(pgerror.DeadlockDetected, "deadlock detected").WithDetail("%s", strings.Join(lines, "\n"))
}

// Waiter is the transaction for which a check runs.
type Waiter struct {
	ID   object.TransactionID
	Kind Kind
	// Yields makes the transaction the victim of all its cycles. It must be able to restart without an error.
	Yields bool
}

// losesTo reports whether w is a better victim than the transaction with the given wait.
func (w Waiter) losesTo(other Wait) bool {
	a, b := w.ID, other.Waiter
	switch {
	case a == b: // a wait of another kind has its own check
		return w.Kind == other.Kind
	case w.Yields:
		return true
	case (w.Kind == RowLock) != (other.Kind == RowLock):
		return other.Kind == RowLock
	case a.Sequence != b.Sequence: // sequence numbers approximate age
		return a.Sequence^SeniorBit > b.Sequence^SeniorBit
	case a.Node != b.Node:
		return a.Node > b.Node
	}
	return a.Incarnation > b.Incarnation
}

// graph maps each transaction to its waits.
type graph map[object.TransactionID][]Wait

// findCycle returns a path from start back to start, or nil if there is none.
func (g graph) findCycle(start object.TransactionID) []Wait {
	seen := make(map[object.TransactionID]bool)
	var search func(at object.TransactionID) []Wait
	search = func(at object.TransactionID) []Wait {
		if seen[at] {
			return nil
		}
		seen[at] = true
		for _, w := range g[at] {
			if w.Holder == start {
				return []Wait{w}
			}
			if rest := search(w.Holder); rest != nil {
				return append([]Wait{w}, rest...)
			}
		}
		return nil
	}
	return search(start)
}

// leadingToCycles returns the waits that are on a cycle, or on a path to one. It takes linear time.
func leadingToCycles(waits []Wait) (remaining []Wait) {
	holders := make(map[object.TransactionID]int) // for each waiter, the number of its holders that may be blocked forever
	waiters := make(map[object.TransactionID][]object.TransactionID)
	for _, w := range waits {
		holders[w.Waiter]++
		waiters[w.Holder] = append(waiters[w.Holder], w.Waiter)
	}
	var unblocked []object.TransactionID
	for holder := range waiters {
		if holders[holder] == 0 {
			unblocked = append(unblocked, holder)
		}
	}
	for ; len(unblocked) > 0; unblocked = unblocked[1:] {
		for _, waiter := range waiters[unblocked[0]] {
			holders[waiter]--
			if holders[waiter] == 0 {
				unblocked = append(unblocked, waiter)
			}
		}
	}
	for _, w := range waits {
		if holders[w.Holder] > 0 {
			remaining = append(remaining, w)
		}
	}
	return remaining
}

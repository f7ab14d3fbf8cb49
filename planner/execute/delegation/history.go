package delegation

import (
	"sync"
)

const (
	historySlots = 1024
	// A failure adds failurePenalty and a success subtracts 1, so a statement keeps being delegated if most attempts succeed.
	failurePenalty = 2
	maxPenalty     = 10 * failurePenalty
)

// History remembers the statements whose delegation was wasted, so that they are rarely computed twice. Each failure doubles
// the number of executions that are skipped, up to 512. The zero value is ready for use. It is safe for concurrent use.
type History struct {
	mu    sync.Mutex
	slots [historySlots]historySlot // guarded by mu
}

type historySlot struct {
	key            uint64
	penalty, skips int
}

// ShouldTry reports whether this execution of a statement should be delegated. key is a hash of the statement.
func (h *History) ShouldTry(key uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.slots[key%historySlots]
	if s.key != key || s.skips == 0 {
		return true
	}
	s.skips--
	return false
}

// Record records whether a delegation was wasted.
func (h *History) Record(key uint64, wasted bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch s := &h.slots[key%historySlots]; {
	case wasted:
		if s.key != key {
			*s = historySlot{key: key}
		}
		s.penalty = min(s.penalty+failurePenalty, maxPenalty)
		s.skips = 1 << (s.penalty/failurePenalty - 1)
	case s.key == key:
		s.penalty = max(s.penalty-1, 0)
	}
}

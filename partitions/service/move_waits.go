package service

import (
	"maps"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/object"
)

// A move waits only briefly for the transactions that have locked its objects, because other requests queue behind it. Most
// transactions end within milliseconds, but one that is waiting for its client may never end.
//
// A busy placement group may always be locked by overlapping transactions that outlast that wait. Each wait that fails therefore
// doubles the next one. A single idle transaction causes only one wait (see rowlocks.Table.SkipSlow).
const (
	firstMoveWait = 250 * time.Millisecond
	maxMoveWait   = 4 * time.Second
	// releaseWait is the wait of a release of IDs. It need only outlast the locks of the transaction that has deleted the rows.
	// The oracle's sweeper tries the skipped IDs again.
	releaseWait = 20 * time.Millisecond
	// moveWaitMemory is how long a failed wait counts, and maxMoveWaits limits the number of remembered objects.
	moveWaitMemory = 30 * time.Second
	maxMoveWaits   = 4096
)

// moveWaits remembers the objects and placement groups for which moves have waited in vain. The zero value is ready to use.
type moveWaits struct {
	mu   sync.Mutex
	next map[object.ID]moveWait // guarded by mu
}

type moveWait struct {
	timeout time.Duration
	expires time.Time
}

// timeout returns how long a move may wait for the locks on ids.
func (m *moveWaits) timeout(ids []object.ID, now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.next, func(_ object.ID, w moveWait) bool { return now.After(w.expires) })
	longest := firstMoveWait
	for _, id := range ids {
		longest = max(longest, m.next[id].timeout)
	}
	return longest
}

// record doubles the timeout of each awaited object that is still locked. The others keep theirs, because a large placement
// group needs its locks again for the switchover.
func (m *moveWaits) record(awaited, locked []object.ID, now time.Time) {
	failed := make(map[object.ID]bool, len(locked))
	for _, id := range locked {
		failed[id] = true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.next == nil {
		m.next = make(map[object.ID]moveWait)
	}
	for _, id := range awaited {
		if w, known := m.next[id]; failed[id] && (known || len(m.next) < maxMoveWaits) {
			m.next[id] = moveWait{min(2*max(w.timeout, firstMoveWait), maxMoveWait), now.Add(moveWaitMemory)}
		}
	}
}

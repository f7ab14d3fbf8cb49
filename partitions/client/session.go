package client

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/ssmr/ssmr/internal/object"
)

// clientSession assigns sequence numbers to this node's commands for one partition, which uses them to detect
// duplicates. It also caches the partition's leader.
type clientSession struct {
	reads readSpreader

	leader atomic.Pointer[object.NodeID] // nil if the leader is unknown

	mu          sync.Mutex // guards the fields below
	base        uint64     // lowest sequence number in flight, or the next one if there is none
	answered    []bool     // answered[i] is true if command base+i has finished
	limit       int
	windowMoved chan struct{} // closed when base advances; nil if there are no waiters
}

func newClientSession(limit int) *clientSession { return &clientSession{base: 1, limit: limit} }

// begin assigns the next sequence number to a command. It also returns the acknowledged sequence number, below which
// all commands have finished. The sender passes the acknowledged number to the partition.
//
// The session's window runs from the oldest unfinished command to the newest command, and begin waits while the
// window is full. If it is full only because a few old commands are waiting for locks, begin advances the window
// past them. If one of those commands later has to be resent, the partition reports that the command's outcome has
// expired.
func (l *clientSession) begin(ctx context.Context) (sequence, acknowledged uint64, err error) {
	for {
		l.mu.Lock()
		if len(l.answered) < l.limit {
			sequence, acknowledged = l.base+uint64(len(l.answered)), l.base
			l.answered = append(l.answered, false)
			l.mu.Unlock()
			return sequence, acknowledged, nil
		}
		if l.dropStragglers() {
			l.mu.Unlock()
			continue
		}
		if l.windowMoved == nil {
			l.windowMoved = make(chan struct{})
		}
		windowMoved := l.windowMoved
		l.mu.Unlock()
		select {
		case <-windowMoved:
		case <-ctx.Done():
			return 0, 0, ctx.Err()
		}
	}
}

// end marks a command as finished. It must not be resent afterwards.
func (l *clientSession) end(sequence uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if sequence < l.base {
		return // dropStragglers already skipped it
	}
	l.answered[sequence-l.base] = true
	l.advance()
}

// dropStragglers advances base past the older half of the window if at most a quarter of the window is still in
// flight. It reports whether it did. The caller holds l.mu.
func (l *clientSession) dropStragglers() bool {
	open := 0
	for _, answered := range l.answered {
		if !answered {
			open++
		}
	}
	if open > l.limit/4 {
		return false
	}
	half := (len(l.answered) + 1) / 2
	for i := range half {
		l.answered[i] = true
	}
	l.advance()
	return true
}

// advance moves base to the first unfinished command. The caller holds l.mu.
func (l *clientSession) advance() {
	n := 0
	for n < len(l.answered) && l.answered[n] {
		n++
	}
	if n == 0 {
		return
	}
	l.base += uint64(n)
	l.answered = l.answered[n:]
	if len(l.answered) == 0 {
		l.answered = nil
	}
	if l.windowMoved != nil {
		close(l.windowMoved)
		l.windowMoved = nil
	}
}

// cachedLeader returns the partition's last known leader, or "" if there is none.
func (l *clientSession) cachedLeader() object.NodeID {
	if p := l.leader.Load(); p != nil {
		return *p
	}
	return ""
}

func (l *clientSession) setLeader(node object.NodeID) {
	if node == "" {
		l.leader.Store(nil)
		return
	}
	if l.cachedLeader() != node {
		l.leader.Store(&node)
	}
}

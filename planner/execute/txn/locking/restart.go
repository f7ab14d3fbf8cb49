package locking

import (
	"cmp"
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/execute/interrupt"
)

// BeginStatement sets the lock_timeout of a statement. If the statement is being restarted, it inherits the locks of
// KeepForRestart.
func (l *Rows) BeginStatement(timeout time.Duration) {
	l.timeout = timeout
	l.keptFromLastAttempt = l.keptForRestart
	l.keptForRestart = 0
}

// BeginAttempt begins an attempt of a statement that may be restarted. since marks the statement's first lock, which an earlier
// attempt may have taken. The caller must call end after the attempt.
func (l *Rows) BeginAttempt(ctx context.Context) (since int, end func(), err error) {
	since = cmp.Or(l.keptFromLastAttempt, l.Count())
	if len(l.takenSince(since)) == 0 {
		return since, func() {}, nil
	}
	kept := make(map[object.ID]bool)
	for i, lock := range l.takenSince(since) {
		if err := interrupt.Poll(ctx, i); err != nil {
			return 0, nil, err
		}
		kept[lock.id] = true
	}
	l.kept = kept
	return since, l.KeepRetained, nil
}

// KeepForRestart passes the locks from a result of BeginAttempt onwards to the statement's next attempt.
func (l *Rows) KeepForRestart(since int) { l.keptForRestart = since }

// KeepRetained treats the locks of the statement's previous attempt as if this attempt had requested them.
func (l *Rows) KeepRetained() { l.kept = nil }

// Retained returns the number of locks from the statement's previous attempt that this attempt has not requested yet.
func (l *Rows) Retained() int { return len(l.kept) }

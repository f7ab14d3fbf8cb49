// Package waits measures what a statement waits for, for the slow statement log.
//
// The session puts a [Recorder] into the statement's context. Code that blocks on behalf of the statement marks the
// wait:
//
//	defer waits.Begin(ctx, waits.RowLock).End()
//
// If the context has no Recorder, this costs one lookup and does not read the clock.
//
// Waits can nest, and can overlap on several goroutines. Each instant is attributed only to the most specific [Event]
// that is in progress, so the totals never add up to more than the elapsed time.
//
// [WithSession] tells a lock table which session waits, for pg_locks and pg_blocking_pids. A [Status] shows the
// current wait in pg_stat_activity, even without a Recorder.
package waits

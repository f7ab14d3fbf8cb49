package storage

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// pebbleLogger forwards Pebble's log messages to slog. Infof logs at debug level, because Pebble reports every
// flush and compaction through it.
type pebbleLogger struct{ s *Store }

func (l pebbleLogger) Infof(format string, args ...any) {
	l.s.opts.Logger.Debug("pebble", "message", fmt.Sprintf(format, args...))
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.s.opts.Logger.Warn("pebble", "message", fmt.Sprintf(format, args...))
}

// Fatalf fails the store and never returns. After a failed commit or during Open, it ends the goroutine with
// runtime.Goexit, which runs Pebble's deferred functions. In all other cases it blocks forever, because those
// deferred functions would unlock mutexes that are not held.
func (l pebbleLogger) Fatalf(format string, args ...any) {
	l.s.fail(fmt.Errorf(format, args...))
	if !l.s.opened.Load() || strings.HasPrefix(format, "pebble: fatal commit error") {
		runtime.Goexit()
	}
	blockForever()
}

func (s *Store) eventListener() pebble.EventListener {
	return pebble.EventListener{
		BackgroundError: func(err error) {
			if pebble.IsCorruptionError(err) {
				s.fail(translateError(err))
				time.Sleep(time.Second) // Pebble retries without a pause until the process ends
				return
			}
			s.opts.Logger.Warn("flush or compaction failed; retrying", "dir", s.dir, "error", err.Error()) // without its stack
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			damage := &DamageError{info.Path, -1, info.Details.Error()}
			errors.As(info.Details, &damage) // prefer the error that has the offset
			s.fail(damage)
		},
		WriteStallBegin: func(info pebble.WriteStallBeginInfo) {
			s.writeStalls.Add(1)
			s.stalledSince.Store(new(time.Now()))
			s.opts.Logger.Warn("writes are stalled waiting for the disk", "dir", s.dir, "reason", info.Reason)
		},
		WriteStallEnd: func() { s.stalledSince.Store(nil) },
	}
}

// Stalled returns how long writes have been waiting for a flush or a compaction, or 0 if they are not. A full disk can
// stall writes indefinitely without failing the store.
func (s *Store) Stalled() time.Duration {
	if since := s.stalledSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// Stats is a snapshot of a store's metrics.
type Stats struct {
	Flushes, Compactions   int64
	CacheHits, CacheMisses int64 // of the block cache
	WriteStalls            int64
	DiskBytes              int64
	CompactionDebt         int64 // estimated bytes that compactions still have to rewrite
	OpenHandles            int64 // open iterators, snapshots and batches
}

// Stats returns the store's metrics, or the zero value after Close.
func (s *Store) Stats() Stats {
	if err := s.enter(); err != nil {
		return Stats{}
	}
	defer s.leave()
	m := s.db.Metrics()
	return Stats{
		Flushes: m.Flush.Count, Compactions: m.Compact.Count, CacheHits: m.BlockCache.Hits, CacheMisses: m.BlockCache.Misses,
		WriteStalls: s.writeStalls.Load(), DiskBytes: int64(m.DiskSpaceUsage()), CompactionDebt: int64(m.Compact.EstimatedDebt),
		OpenHandles: s.handles.Load(),
	}
}

package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/storage"
)

// keyClock is a key of Space.Meta. Its value is the last timestamp (8 bytes) of the applied entries. It is absent while that is 0.
var keyClock = []byte("clock")

// ErrTimestampPassed is returned by ReadAt if the state already has later changes.
var ErrTimestampPassed = errors.New("the Raft group has passed the timestamp")

// metaReader is a storage.Space or a snapshot of one.
type metaReader interface {
	Meta(key []byte) (value []byte, found bool, err error)
}

func readClock(r metaReader) (hlc.Timestamp, error) {
	value, found, err := r.Meta(keyClock)
	if err != nil || !found {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%w: timestamp has invalid length %d", storage.ErrCorrupt, len(value))
	}
	return hlc.Timestamp(binary.BigEndian.Uint64(value)), nil
}

func storeClock(w interface{ SetMeta(key, value []byte) }, t hlc.Timestamp) {
	if t != 0 {
		w.SetMeta(keyClock, appendU64(make([]byte, 0, 8), uint64(t)))
	}
}

// stamp returns the timestamp of a new log entry. Without its physical time, a restarted node would continue from its last
// entry, and a restore to an instant during the outage would include later transactions.
func (h *Host) stamp() hlc.Timestamp {
	if h.cfg.AwaitClock != nil && h.clock.Latest() != 0 && h.clock.Physical() == 0 {
		h.cfg.AwaitClock()
	}
	return h.clock.Now()
}

// Timestamp returns a timestamp up to which this replica's visible state is complete. The commands of all later log entries get
// later timestamps.
func (g *RaftGroup) Timestamp() hlc.Timestamp { return hlc.Timestamp(g.timestamp.Load()) }

// AdvanceClock makes Timestamp at least t, by logging an empty entry if necessary. The errors are those of Machine.Propose.
func (g *RaftGroup) AdvanceClock(ctx context.Context, t hlc.Timestamp) error {
	if g.Timestamp() >= t {
		return nil
	}
	select {
	case g.advanceSlot <- struct{}{}: // the callers for all state machines share one entry
		defer func() { <-g.advanceSlot }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if g.Timestamp() >= t {
		return nil
	}
	if g.host.clock.Observe(t); g.host.clock.Latest() < t {
		return fmt.Errorf("cannot advance the clock to %d", t)
	}
	_, err := g.propose(ctx, AddressedCommand{}, entryStamped)
	return err
}

// timedRead is a call of ReadAt that waits for its timestamp.
type timedRead struct {
	at   hlc.Timestamp
	fn   func() error
	done chan error // capacity 1
}

// ReadAt runs fn on the state that has exactly the commands with timestamps up to at, which should be slightly in the future.
// fn runs on the apply goroutine and must be quick. No write waits otherwise.
//
// If the Raft group does not reach the timestamp within wait, ReadAt advances its clock, which requires the leader. The error is
// fn's, ErrTimestampPassed, or one of Machine.Propose.
func (g *RaftGroup) ReadAt(ctx context.Context, at hlc.Timestamp, wait time.Duration, fn func() error) error {
	a, read := g.applier, &timedRead{at: at, fn: fn, done: make(chan error, 1)}
	a.mu.Lock()
	a.timedReads = append(a.timedReads, read)
	a.mu.Unlock()
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.timedReads = slices.DeleteFunc(a.timedReads, func(r *timedRead) bool { return r == read })
	}()
	if g.Timestamp() <= at {
		select {
		case err := <-read.done:
			return err
		case <-time.After(wait):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err := g.AdvanceClock(ctx, at+hlc.Tick); err != nil {
		return err
	}
	select {
	case err := <-read.done:
		return err
	default:
		return ErrTimestampPassed
	}
}

// runTimedReads runs the calls of ReadAt that must not see an entry with the given stamp.
func (a *applier) runTimedReads(stamp hlc.Timestamp) (err error) {
	a.timedReads = slices.DeleteFunc(a.timedReads, func(r *timedRead) bool {
		switch last := a.clock.Last(); {
		case err != nil || max(stamp, last) < r.at:
			return false
		case last > r.at:
			r.done <- ErrTimestampPassed
		default:
			if err = a.commit(); err != nil {
				return false
			}
			r.done <- r.fn()
		}
		return true
	})
	return err
}

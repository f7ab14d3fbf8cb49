package purge

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
)

const (
	// maxFollowerLag is how long followers get to receive the log entries that a purge discards. A slower follower
	// needs a state transfer.
	maxFollowerLag = time.Minute
	// maxRetryPause is the pause after a failed purge, unless the interval is shorter.
	maxRetryPause = 10 * time.Minute
	// dueRecord names the record that holds the time of the next purge, so that restarts do not postpone it.
	dueRecord = "purge"
)

// Log is the log of a Raft group.
type Log interface {
	AppliedIndex() uint64
	DiscardLog(ctx context.Context, through uint64) error
}

// Store is a store of the node.
type Store interface {
	Purge(ctx context.Context) error
	NodeRecord(name string) (value []byte, found bool, err error)
	SetNodeRecord(name string, value []byte) error
}

// Config describes the data of a node. All fields are required.
type Config struct {
	Interval time.Duration
	// Needed reports whether a purge that is due should run.
	Needed func() bool
	// Logs returns the logs of the replicas that are running.
	Logs            func() []Log
	State, LogStore Store
	// PurgeFiles removes the data that the node keeps outside its stores.
	PurgeFiles func()
	Logger     *slog.Logger
}

// Run purges the node's data at each interval, until ctx ends. The first purge of a new node starts at a random time,
// so that the replicas of a Raft group do not all rewrite their files at once.
func Run(ctx context.Context, cfg Config) {
	due := time.Now().Add(rand.N(cfg.Interval))
	if v, _, _ := cfg.State.NodeRecord(dueRecord); len(v) == 8 {
		due = time.Unix(int64(binary.BigEndian.Uint64(v)), 0)
	}
	for {
		wait := min(time.Until(due), cfg.Interval) // the interval may have been shortened
		// This fails only if the store has failed, which stops the node.
		_ = cfg.State.SetNodeRecord(dueRecord, binary.BigEndian.AppendUint64(nil, uint64(time.Now().Add(wait).Unix())))
		if !backoff.Sleep(ctx, wait) {
			return
		}
		started := time.Now()
		if due = started.Add(cfg.Interval); !cfg.Needed() {
			continue
		}
		switch err := purge(ctx, &cfg); {
		case ctx.Err() != nil:
			return
		case err != nil:
			cfg.Logger.Warn("could not purge deleted data", "error", err)
			due = time.Now().Add(maxRetryPause)
		default:
			cfg.Logger.Info("purged deleted data", "took", time.Since(started).Round(time.Millisecond))
		}
	}
}

// purge removes the data that was deleted before the call.
func purge(ctx context.Context, cfg *Config) error {
	applied := make(map[Log]uint64)
	for _, l := range cfg.Logs() {
		applied[l] = l.AppliedIndex()
	}
	if !backoff.Sleep(ctx, min(maxFollowerLag, cfg.Interval/4)) {
		return ctx.Err()
	}
	var errs []error
	for _, l := range cfg.Logs() {
		errs = append(errs, l.DiscardLog(ctx, applied[l]))
	}
	cfg.PurgeFiles()
	return errors.Join(append(errs, cfg.State.Purge(ctx), cfg.LogStore.Purge(ctx))...)
}

package diskspace

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

const (
	// The disk is measured again before a writer with fillRate bytes per second could reach the reserve, within these bounds.
	minInterval = 20 * time.Millisecond
	maxInterval = 2 * time.Second
	fillRate    = 2 << 30

	// The ballast is half of the reserve, up to maxBallast. It is written once less than ballastMargin is free beyond the reserve,
	// at most ballastGrowth after each measurement.
	maxBallast    = 256 << 20
	ballastMargin = 8 << 30
	ballastGrowth = 32 << 20

	writeRetryPause = 100 * time.Millisecond
	reclaimInterval = 3 * time.Second
)

// Config configures a Monitor.
type Config struct {
	Measure func() (Space, error)
	Reserve int64 // in bytes; 0 derives it from the size of the disk
	Ballast *Ballast
	Logger  *slog.Logger
}

// Monitor watches the disk of this node. It is safe for concurrent use.
type Monitor struct {
	cfg      Config
	status   atomic.Pointer[Status]
	changed  chan struct{} // wakes Cluster.Announce
	stopping atomic.Bool
	waiting  atomic.Bool // AwaitSpace has logged its message
	warnings diskSpaceLog

	// transfers has the time of each Raft group's last aborted state transfer.
	transfers   atomic.Pointer[map[object.RaftGroupID]time.Time]
	transfersMu sync.Mutex // serializes the replacement of transfers
}

// NewMonitor takes the first measurement.
func NewMonitor(cfg Config) *Monitor {
	m := &Monitor{cfg: cfg, changed: make(chan struct{}, 1), warnings: diskSpaceLog{log: cfg.Logger}}
	m.status.Store(new(Status))
	m.transfers.Store(&map[object.RaftGroupID]time.Time{})
	m.measure()
	return m
}

// Status returns the latest measurement, without waiting for the disk.
func (m *Monitor) Status() Status { return *m.status.Load() }

// Run measures the disk and maintains the ballast until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	for pause := time.Duration(0); backoff.Sleep(ctx, pause); {
		s := m.measure()
		if pause = maxInterval; s.Size <= 0 {
			continue
		}
		margin := s.Available - s.Reserve
		pause = min(max(time.Duration(margin/(fillRate/1000))*time.Millisecond, minInterval), maxInterval)
		if missing := min(s.Reserve/2, maxBallast) - m.cfg.Ballast.Bytes(); missing > 0 && s.Level < Full && margin < ballastMargin {
			if err := m.cfg.Ballast.grow(min(missing, ballastGrowth)); err != nil {
				m.cfg.Logger.Warn("could not write the ballast file", "error", err)
			}
		}
	}
}

func (m *Monitor) measure() Status {
	previous := m.Status()
	space, err := m.cfg.Measure()
	if err != nil {
		return previous
	}
	s := Status{Space: space, Reserve: cmp.Or(m.cfg.Reserve, defaultReserve(space.Size))}
	s.Available += m.cfg.Ballast.refresh()
	s.Level = s.levelAfter(previous.Level)
	m.status.Store(&s)
	if s.Level != previous.Level {
		m.signalChange()
	}
	m.warnings.observe(time.Now(), s)
	if full := s.Level >= Full; full && previous.Level < Full {
		m.cfg.Logger.Error("disk is full; rejecting writes until there is room", "available", mebibytes(s.Available), "reserve", mebibytes(s.Reserve))
	} else if !full && previous.Level >= Full {
		m.cfg.Logger.Info("disk is no longer full; accepting writes", "available", mebibytes(s.Available))
		m.waiting.Store(false)
	}
	return s
}

func (m *Monitor) signalChange() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// AwaitSpace implements storage.Options.AwaitSpace.
func (m *Monitor) AwaitSpace(bytes int) bool {
	if m.cfg.Ballast.Release(bytes) {
		return true
	}
	if !m.waiting.Swap(true) {
		m.cfg.Logger.Error("no space is left on the disk; the node waits until some is freed")
	}
	time.Sleep(writeRetryPause)
	return !m.stopping.Load()
}

// StopWaiting makes writes fail instead of waiting for space, so that the node can stop.
func (m *Monitor) StopWaiting() { m.stopping.Store(true) }

// CheckTemporary fails with 53100 if temporary files must not grow. Uncommitted writes may use half of the reserve, because they
// may be the deletions that make room.
func (m *Monitor) CheckTemporary(holdsWrites bool) error {
	if s := m.status.Load(); s.Level < Low || holdsWrites && s.Available >= s.Reserve/2 {
		return nil
	}
	return pgerror.New(pgerror.DiskFull, "could not write temporary file: the disk is almost full").
		WithHint("Reduce the amount of data that the statement processes, raise work_mem, or free disk space on this node.")
}

// Store is a store that can free the space of deleted data, with the given scratch space in bytes.
type Store interface {
	Reclaim(ctx context.Context, scratchBytes int64) error
}

// Reclaim frees the space of deleted data whenever the disk is short of it, until ctx ends. The stores would otherwise wait for
// more writes, which are being rejected.
func (m *Monitor) Reclaim(ctx context.Context, stores ...Store) {
	for backoff.Sleep(ctx, reclaimInterval) {
		for _, store := range stores {
			if s := m.Status(); s.Level >= Low {
				_ = store.Reclaim(ctx, (s.Available-m.cfg.Ballast.Bytes())/2) // the next round tries again
			}
		}
	}
}

package autobackup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/oracle/state"
)

const (
	pollInterval  = time.Second
	leaseDuration = time.Minute
	renewInterval = 10 * time.Second
	firstRetry    = time.Minute
	maxRetry      = time.Hour
	// releaseTimeout limits the attempt to record the outcome of a backup, which also runs during shutdown.
	releaseTimeout = 5 * time.Second
)

// Config configures a Scheduler.
type Config struct {
	Node object.NodeID
	URL  backup.URL
	// Next returns the first scheduled time after t.
	Next func(t time.Time) time.Time
	// Retention is how long backups are kept. If it is 0, they are kept forever.
	Retention time.Duration
	Logger    *slog.Logger
}

// Cluster is the cluster to back up.
type Cluster interface {
	// ID returns the value of backup.Source.Cluster in the cluster's backups.
	ID() string
	// IsEmpty reports whether a backup of the cluster would contain no tables.
	IsEmpty() bool
	// Backup takes a backup of the whole cluster.
	Backup(ctx context.Context, to backup.URL) error
}

// Scheduler runs the scheduled backups that fall to one node.
type Scheduler struct {
	cfg     Config
	cluster Cluster
	oracle  Oracle
}

// New returns a scheduler. It does nothing until Run is called.
func New(cfg Config, cluster Cluster, oracle Oracle) *Scheduler {
	return &Scheduler{cfg: cfg, cluster: cluster, oracle: oracle}
}

// Run takes backups as they become due, until ctx is done.
func (s *Scheduler) Run(ctx context.Context) {
	for backoff.Sleep(ctx, pollInterval) {
		if err := s.poll(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Debug("could not check the backup schedule", "reason", err)
		}
	}
}

// poll runs a backup if one is due and this node gets the lease.
func (s *Scheduler) poll(ctx context.Context) error {
	now, seen := time.Now(), s.oracle.BackupStatus()
	next := seen
	next.Version++
	if seen.CoveredUntil == 0 { // the schedule is new
		next.CoveredUntil = now.UnixMicro()
		_, err := s.oracle.SwapBackupStatus(ctx, next)
		return err
	}
	due := s.cfg.Next(time.UnixMicro(seen.CoveredUntil))
	if due.IsZero() || now.Before(due) || now.UnixMicro() < seen.NotBefore {
		return nil
	}
	next.Runner, next.NotBefore = s.cfg.Node, now.Add(leaseDuration).UnixMicro()
	current, err := s.oracle.SwapBackupStatus(ctx, next)
	if err != nil || current.Runner != next.Runner || current.NotBefore != next.NotBefore {
		return err
	}
	return s.runWithLease(ctx, now, due)
}

// runWithLease runs the backup that became due at due, under a lease that was requested at leased.
func (s *Scheduler) runWithLease(ctx context.Context, leased, due time.Time) error {
	work, stop := context.WithCancelCause(ctx)
	var renewer sync.WaitGroup
	renewer.Go(func() { stop(s.renewLease(work, leased)) })
	covered, err := s.backUp(work, due)
	if err != nil && work.Err() != nil {
		err = context.Cause(work)
	}
	stop(nil)
	renewer.Wait()

	shuttingDown := ctx.Err() != nil
	if err != nil && !shuttingDown {
		s.cfg.Logger.Error("scheduled backup failed and will be retried", "url", s.cfg.URL, "error", err)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	return s.updateLease(ctx, func(status *state.BackupStatus) {
		status.Runner, status.NotBefore = "", 0
		if err == nil {
			status.CoveredUntil, status.Failures = covered.UnixMicro(), 0
		} else if !shuttingDown {
			status.NotBefore = time.Now().Add(min(firstRetry<<min(status.Failures, 10), maxRetry)).UnixMicro()
			status.Failures++
		}
	})
}

var errLeaseLost = errors.New("another node has taken over the backup")

// updateLease changes the status if this node still holds the lease.
func (s *Scheduler) updateLease(ctx context.Context, change func(*state.BackupStatus)) error {
	return update(ctx, s.oracle, func(status *state.BackupStatus) error {
		if status.Runner != s.cfg.Node {
			return errLeaseLost
		}
		change(status)
		return nil
	})
}

// renewLease keeps the lease that was requested at renewed. It returns when ctx is done or the lease is in danger.
func (s *Scheduler) renewLease(ctx context.Context, renewed time.Time) error {
	for {
		safe, cancel := context.WithDeadline(ctx, renewed.Add(leaseDuration/2))
		err := context.DeadlineExceeded
		for err != nil && !errors.Is(err, errLeaseLost) && backoff.Sleep(safe, renewInterval) {
			renewed = time.Now()
			err = s.updateLease(safe, func(status *state.BackupStatus) { status.NotBefore = renewed.Add(leaseDuration).UnixMicro() })
		}
		cancel()
		if err != nil {
			return fmt.Errorf("could not renew the lease on the backup: %w", err)
		}
	}
}

// backUp makes sure that the destination has a backup that started at due or later, and removes expired backups.
// It returns the time up to which the schedule is now satisfied.
func (s *Scheduler) backUp(ctx context.Context, due time.Time) (covered time.Time, err error) {
	dest, err := backup.Open(s.cfg.URL)
	if err != nil {
		return covered, err
	}
	defer dest.Close()
	if hides, err := wouldHideBackups(ctx, dest, s.cluster); err != nil {
		return covered, err
	} else if hides {
		s.cfg.Logger.Warn("skipping scheduled backup: this cluster has no tables, and the destination has backups of another cluster", "url", s.cfg.URL)
		return time.Now(), nil
	}
	// If the latest backup cannot be read, a new one is needed all the more.
	latest, err := dest.Latest(ctx, func(m *backup.Manifest) bool { return m.Database == "" })
	own := err == nil && latest.Manifest.Cluster == s.cluster.ID()
	covered = time.Now()
	if own && !latest.Manifest.Started.Before(due) && !latest.Manifest.Started.After(covered) {
		covered = latest.Manifest.Started
		if err := RecordSuccess(ctx, s.oracle, latest.Manifest.Finished); err != nil {
			return covered, err
		}
	} else {
		s.cfg.Logger.Info("starting scheduled backup", "url", s.cfg.URL, "due", due)
		if err := s.cluster.Backup(ctx, s.cfg.URL); err != nil {
			return covered, err
		}
	}
	removed, err := dest.Prune(ctx, s.cluster.ID(), s.cfg.Retention, time.Now())
	if len(removed) > 0 {
		s.cfg.Logger.Info("removed expired backups", "url", s.cfg.URL, "backups", removed)
	}
	if err != nil && ctx.Err() == nil {
		s.cfg.Logger.Warn("could not remove expired backups", "url", s.cfg.URL, "error", err)
	}
	return covered, nil
}

// wouldHideBackups reports whether the cluster is empty and the latest backup is of another cluster. The operator may be about to
// restore the latest backup, which must not become an empty one.
func wouldHideBackups(ctx context.Context, dest *backup.Destination, cluster Cluster) (bool, error) {
	if !cluster.IsEmpty() {
		return false, nil
	}
	latest, err := dest.Latest(ctx, nil)
	if errors.Is(err, backup.ErrNotFound) {
		return false, nil
	}
	return err == nil && latest.Manifest.Cluster != cluster.ID(), err
}

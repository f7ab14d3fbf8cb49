package autobackup

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/sqlquote"
	"github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/planner/operations/jobs"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

const (
	pollInterval = time.Second
	// claimTime is how long other nodes leave a new runner alone, and takeoverGrace is how long they must then miss its session.
	claimTime     = 20 * time.Second
	takeoverGrace = 40 * time.Second
	// A runner checks its claim after each checkInterval, and stops if it cannot for checkTimeout, which precedes a takeover.
	checkInterval = 10 * time.Second
	checkTimeout  = 30 * time.Second
	firstRetry    = time.Minute
	maxRetry      = time.Hour
	// releaseTimeout limits the attempt to record the outcome of a backup, which also runs during shutdown.
	releaseTimeout = 5 * time.Second
)

// Config configures a schedule.
type Config struct {
	Node object.NodeID
	URL  backup.URL
	// Next returns the first scheduled time after t. It is nil if this node takes no backups.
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
}

type scheduler struct {
	cfg     Config
	cluster Cluster
	oracle  Oracle
}

// Schedule returns the kind of job that takes scheduled backups. A node without a schedule can still list and cancel them.
func Schedule(cfg Config, cluster Cluster, oracle Oracle) jobs.Kind {
	s := &scheduler{cfg, cluster, oracle}
	kind := jobs.Kind{Name: "scheduled backup", List: s.list, AnyNode: true}
	if cfg.Next != nil {
		kind.Interval = pollInterval
	}
	return kind
}

// list returns the backup that is due or has begun, if there is one.
func (s *scheduler) list(ctx context.Context) ([]jobs.Job, error) {
	now, seen := time.Now(), s.oracle.BackupStatus()
	var due time.Time
	switch {
	case s.cfg.Next == nil:
	case seen.CoveredUntil == 0: // the schedule is new
		return nil, s.skip(ctx, seen)
	default:
		due = s.cfg.Next(time.UnixMicro(seen.CoveredUntil))
	}
	isDue := !due.IsZero() && !now.Before(due)
	if !isDue && seen.Runner == "" && seen.Failures == 0 {
		return nil, nil
	}
	j := jobs.Job{Key: seen.CoveredUntil, Progress: pgcatalog.JobProgress{Command: "BACKUP"}}
	j.Abort = func(ctx context.Context, _ jobs.Session) error { return s.skip(ctx, seen) }
	if seen.Runner != "" {
		j.Grace = takeoverGrace
	} else if seen.Failures > 0 {
		j.Progress.Phase = "waiting for the next attempt"
	}
	if isDue && now.UnixMicro() >= seen.NotBefore {
		j.Run = func(ctx context.Context, session jobs.Session) error { return s.claimAndRun(ctx, session, seen, due) }
	}
	return []jobs.Job{j}, nil
}

// skip declares the schedule satisfied up to now, unless it has advanced since seen was read.
func (s *scheduler) skip(ctx context.Context, seen state.BackupStatus) error {
	return update(ctx, s.oracle, func(status *state.BackupStatus) error {
		if status.CoveredUntil == seen.CoveredUntil {
			cover(status, time.Now())
		}
		return nil
	})
}

// cover ends the current job.
func cover(status *state.BackupStatus, until time.Time) {
	status.CoveredUntil = until.UnixMicro()
	status.Runner, status.NotBefore, status.Failures = "", 0, 0
}

var errClaimLost = errors.New("another node has taken over or canceled the backup")

// claimAndRun takes the backup that became due at due, unless another node has claimed it since seen was read.
func (s *scheduler) claimAndRun(ctx context.Context, session jobs.Session, seen state.BackupStatus, due time.Time) error {
	err := update(ctx, s.oracle, func(status *state.BackupStatus) error {
		unchanged := status.Runner == seen.Runner && status.NotBefore == seen.NotBefore
		if status.CoveredUntil != seen.CoveredUntil || !unchanged && status.Runner != s.cfg.Node {
			return errClaimLost
		}
		status.Runner, status.NotBefore = s.cfg.Node, time.Now().Add(claimTime).UnixMicro()
		return nil
	})
	if err != nil {
		s.cfg.Logger.Debug("could not claim the scheduled backup", "reason", err)
		return nil
	}
	work, stop := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer stop(nil)
	watcher.Go(func() { stop(s.watchClaim(work)) })
	covered, err := s.backUp(work, session, due)
	if err != nil {
		err = cmp.Or(context.Cause(work), err)
	}
	if errors.Is(err, errClaimLost) {
		return nil
	}
	return cmp.Or(err, s.release(ctx, covered, err))
}

// release records the result of a backup, if this node still has the claim.
func (s *scheduler) release(ctx context.Context, covered time.Time, result error) error {
	canceled, interrupted := jobs.Canceled(ctx), ctx.Err() != nil
	if result != nil && !interrupted {
		s.cfg.Logger.Error("scheduled backup failed and will be retried", "url", s.cfg.URL, "error", result)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	return update(ctx, s.oracle, func(status *state.BackupStatus) error {
		switch {
		case status.Runner != s.cfg.Node:
		case result == nil:
			cover(status, covered)
		case canceled:
			cover(status, time.Now())
		case interrupted: // the node is stopping, so another one starts at once
			status.Runner, status.NotBefore = "", 0
		default:
			status.Runner, status.NotBefore = "", time.Now().Add(min(firstRetry<<min(status.Failures, 10), maxRetry)).UnixMicro()
			status.Failures++
		}
		return nil
	})
}

// watchClaim returns when ctx ends, or when this node may no longer be the runner.
func (s *scheduler) watchClaim(ctx context.Context) error {
	for deadline := time.Now().Add(checkTimeout); time.Now().Before(deadline) && backoff.Sleep(ctx, checkInterval); {
		limited, cancel := context.WithDeadline(ctx, deadline)
		status, err := readStatus(limited, s.oracle)
		cancel()
		if err == nil && status.Runner != s.cfg.Node {
			return errClaimLost
		} else if err == nil {
			deadline = time.Now().Add(checkTimeout)
		}
	}
	return errors.New("could not reach the oracle during the backup")
}

// backUpCluster runs BACKUP. Like a client's statement, it is audited and reports its progress.
func backUpCluster(ctx context.Context, s jobs.Session, to backup.URL) error {
	return s.Query(ctx, "BACKUP TO "+sqlquote.Literal(to.WithCredentials()))
}

// backUp makes sure that the destination has a backup that started at due or later, and removes expired backups.
// It returns the time up to which the schedule is now satisfied.
func (s *scheduler) backUp(ctx context.Context, session jobs.Session, due time.Time) (covered time.Time, err error) {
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
		if err := backUpCluster(ctx, session, s.cfg.URL); err != nil {
			return covered, err
		}
	}
	s.prune(ctx, dest)
	return covered, nil
}

// prune removes expired backups, and reports those that stay.
func (s *scheduler) prune(ctx context.Context, dest *backup.Destination) {
	log := s.cfg.Logger.With("url", s.cfg.URL)
	pruned, err := dest.Prune(ctx, s.cluster.ID(), s.cfg.Retention, time.Now())
	if len(pruned.Removed) > 0 {
		log.Info("removed expired backups", "backups", pruned.Removed)
	}
	if pruned.Versioned {
		log.Warn("the bucket has versioning, so it still stores the data of expired backups and changes",
			"hint", "add a lifecycle rule that expires noncurrent versions")
	}
	if len(pruned.Unreadable) > 0 {
		log.Warn("keeping old backups whose manifests cannot be read", "backups", pruned.Unreadable,
			"hint", `"ssmr-server backup list" shows the reason; delete them yourself`)
	}
	if err != nil && ctx.Err() == nil {
		log.Warn("could not remove expired backups", "error", err)
	}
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

package autobackup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/changelog"
	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/state"
	"github.com/ssmr/ssmr/planner/operations/backups"
	"github.com/ssmr/ssmr/planner/operations/jobs"
)

const (
	// segmentInterval is the time between two segments while there are changes.
	segmentInterval = 5 * time.Second
	// archiveRetry is the pause of a node that has failed to archive. It is longer than pollInterval, so that another node tries next.
	archiveRetry = 3 * pollInterval
	// A base backup that has failed is retried after a pause that grows from firstBaseRetry to maxBaseRetry.
	firstBaseRetry = 5 * time.Second
	maxBaseRetry   = 10 * time.Minute
	// The destination is listed periodically, to notice lost files. The interval is listingFactor times the duration of a listing,
	// from minListingInterval to maxListingInterval.
	listingFactor      = 200
	minListingInterval = 10 * time.Second
	maxListingInterval = time.Hour
)

// ArchiverConfig configures an Archiver.
type ArchiverConfig struct {
	Node object.NodeID
	// URL is zero if this node does not archive.
	URL    backup.URL
	Memory *memory.Budget
	Logger *slog.Logger
}

// ArchiverDependencies are the services that an Archiver calls.
type ArchiverDependencies struct {
	Cluster Cluster
	Oracle  Oracle
	// Record returns the node's copy of the cluster record.
	Record   func() *catalog.Cluster
	Changes  *changelog.Log
	Engine   *backups.Engine
	Sessions jobs.Sessions
}

// Archiver archives the cluster's changes while its node holds the lease of the archive's consumer. Every node runs one, because a
// node that does not archive may have to remove the consumer.
type Archiver struct {
	cfg ArchiverConfig
	ArchiverDependencies
}

// NewArchiver returns an archiver. It does nothing until Run is called.
func NewArchiver(cfg ArchiverConfig, deps ArchiverDependencies) *Archiver {
	return &Archiver{cfg, deps}
}

// Run works until ctx is done.
func (a *Archiver) Run(ctx context.Context) {
	for pause := pollInterval; backoff.Sleep(ctx, pause); {
		pause = pollInterval
		if err := a.poll(ctx); err != nil && ctx.Err() == nil {
			a.cfg.Logger.Debug("could not check the archive", "reason", err)
			pause = archiveRetry
		}
	}
}

func (a *Archiver) poll(ctx context.Context) error {
	status, archives := a.Oracle.BackupStatus().Archive, !a.cfg.URL.IsZero()
	switch {
	case a.Changes.Clock().Now() == 0:
		return nil
	case slices.Contains(strings.Fields(status.Nodes), string(a.cfg.Node)) != archives:
		return a.register(ctx, archives)
	case !archives:
		return a.stopIfUnwanted(ctx, status)
	}
	lease, err := a.takeLease(ctx)
	if lease == nil {
		return err
	}
	defer lease.Release(ctx)
	err = a.archive(ctx, lease)
	if ctx.Err() != nil || pgerror.HasCode(context.Cause(lease.Context()), pgerror.ObjectInUse) {
		return nil
	}
	if lost := lease.Consumer().Lost != "" || errors.Is(err, changelog.ErrDiscarded); lost || errors.Is(err, errDiscontinuous) {
		a.cfg.Logger.Warn("starting a new archive, because the previous one cannot be continued", "url", a.cfg.URL, "reason", err)
		return lease.Drop(ctx)
	}
	if a.Oracle.BackupStatus().Archive.Failures == 0 {
		a.cfg.Logger.Error("archiving failed and will be retried", "url", a.cfg.URL, "error", err)
	}
	return errors.Join(err, a.updateStatus(ctx, func(s *state.ArchiveStatus) {
		s.Runner, s.Failures, s.Error = a.cfg.Node, s.Failures+1, strings.ToValidUTF8(fmt.Sprintf("%.500v", err), "?")
	}))
}

func (a *Archiver) updateStatus(ctx context.Context, change func(*state.ArchiveStatus)) error {
	return update(ctx, a.Oracle, func(status *state.BackupStatus) error {
		change(&status.Archive)
		return nil
	})
}

// register adds this node to those that archive, or removes it.
func (a *Archiver) register(ctx context.Context, archives bool) error {
	return a.updateStatus(ctx, func(s *state.ArchiveStatus) {
		nodes := slices.DeleteFunc(strings.Fields(s.Nodes), func(n string) bool { return n == string(a.cfg.Node) })
		if archives {
			nodes = append(nodes, string(a.cfg.Node))
		}
		if s.Nodes = strings.Join(nodes, " "); archives && !s.IsOn() {
			s.CaughtUp = a.Changes.Clock().Now()
		}
	})
}

// stopIfUnwanted removes the consumer and the status once no member of the cluster archives. A member that is down still counts.
func (a *Archiver) stopIfUnwanted(ctx context.Context, seen state.ArchiveStatus) error {
	unwanted := func(s state.ArchiveStatus) bool {
		return s.IsOn() && !slices.ContainsFunc(strings.Fields(s.Nodes), func(name string) bool {
			n := a.Record().Node(object.NodeID(name))
			return n == nil || n.State != catalog.NodeRemoved // this node's record may lack a new member
		})
	}
	if !unwanted(seen) {
		return nil
	}
	if current, err := readStatus(ctx, a.Oracle); err != nil || !unwanted(current.Archive) {
		return err
	}
	if err := a.Changes.Drop(ctx, changelog.Archive, backups.ArchiveName); err == nil {
		a.cfg.Logger.Info("stopped archiving, because no node has the setting backup.archive")
	} else if !pgerror.HasCode(err, pgerror.UndefinedObject) {
		return err
	}
	return a.updateStatus(ctx, func(s *state.ArchiveStatus) {
		if unwanted(*s) {
			*s = state.ArchiveStatus{}
		}
	})
}

// takeLease acquires or creates the consumer. It returns nil if another node has it.
func (a *Archiver) takeLease(ctx context.Context) (lease *changelog.Lease, err error) {
	status, err := a.Changes.Status(ctx)
	if c := backups.ArchiveConsumer(&status); err == nil && c == nil {
		lease, err = a.Changes.Create(ctx, changelog.Consumer{Kind: changelog.Archive, Name: backups.ArchiveName}, 0)
	} else if err == nil && !c.Active(status.Now) {
		lease, err = a.Changes.Acquire(ctx, changelog.Archive, backups.ArchiveName, 0)
	}
	if pgerror.HasCode(err, pgerror.DuplicateObject, pgerror.ObjectInUse, pgerror.UndefinedObject) {
		return nil, nil
	}
	return lease, err
}

var errDiscontinuous = errors.New("the archive in the destination does not end at the cluster's position")

// archiveRun is the work of one holder of the lease.
type archiveRun struct {
	*Archiver
	lease *changelog.Lease
	dest  *backup.Destination
	id    string
	// start is the hlc.Timestamp at which the restorable window starts, or 0 if the archive needs a base.
	start atomic.Uint64
	// nextListing is when keepBase lists the destination again. Only its goroutine uses the field.
	nextListing time.Time
}

// archive writes segments until it fails or the lease ends.
func (a *Archiver) archive(ctx context.Context, lease *changelog.Lease) error {
	c := lease.Consumer()
	if c.Lost != "" {
		return c.ErrLost()
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(lease.Context(), func() { cancel(context.Cause(lease.Context())) })()
	dest, err := backup.Open(a.cfg.URL)
	if err != nil {
		return err
	}
	defer dest.Close()
	r := &archiveRun{Archiver: a, lease: lease, dest: dest, id: a.Engine.ArchiveID(&c)}
	if continues, err := dest.EndsAt(ctx, r.id, c.Position, c.Position == c.Start); err != nil {
		return err
	} else if !continues {
		return errDiscontinuous
	}
	if s := a.Oracle.BackupStatus().Archive; s.ID == r.id {
		r.start.Store(uint64(s.From))
	}
	w, err := a.Engine.NewArchiveWriter(dest, lease, a.cfg.Memory)
	if err != nil {
		return err
	}
	defer w.Close()

	var keeper sync.WaitGroup
	defer keeper.Wait()
	defer cancel(nil)
	return r.writeSegments(ctx, w, sync.OnceFunc(func() {
		a.cfg.Logger.Info("archiving changes", "url", a.cfg.URL, "archive", r.id, "from", c.Position)
		keeper.Go(func() { r.keepBase(ctx) })
	}))
}

// writeSegments calls confirmed after each segment. While nothing changes, the segments grow to backup.MaxSegmentTime.
func (r *archiveRun) writeSegments(ctx context.Context, w *backups.ArchiveWriter, confirmed func()) error {
	var idleSpan time.Duration // of the next empty segment
	var lastBackup int64
	for pause := time.Duration(0); backoff.Sleep(ctx, pause); {
		began, now, from := time.Now(), r.Changes.Clock().Now(), w.Stored()
		// The random part keeps a segment's name apart from the unfinished file of a node that has crashed.
		until := min(now, from.Add(backup.MaxSegmentTime-rand.N(time.Second)))
		if pause = pollInterval; until <= from {
			continue
		}
		// A new backup can be restored only once the segments have passed it.
		backedUp := r.Oracle.BackupStatus().LastSuccess
		due := until < now || until.Sub(from) >= idleSpan || backedUp != lastBackup || hlc.Timestamp(r.start.Load()) > from
		changed, err := w.WriteSegment(ctx, until, due)
		if err != nil {
			return err
		}
		if w.Stored() > from {
			// backup.Destination.EndsAt relies on the oracle having this position before the next segment exists.
			r.lease.Confirm(until)
			if err := r.lease.Flush(ctx); err != nil {
				return err
			}
			confirmed()
			if idleSpan, lastBackup = 2*until.Sub(from), backedUp; changed {
				idleSpan = 0
			}
		}
		err = r.updateStatus(ctx, func(s *state.ArchiveStatus) {
			*s = state.ArchiveStatus{Nodes: s.Nodes, Runner: r.cfg.Node, ID: r.id, From: hlc.Timestamp(r.start.Load()), Until: w.Stored(), CaughtUp: until}
		})
		if err != nil {
			return err
		}
		if pause = segmentInterval - time.Since(began); until < now {
			pause = 0
		}
	}
	return context.Cause(ctx)
}

// keepBase updates r.start periodically, and after each backup and each removal of expired ones. It takes a backup if the archive
// has no base.
func (r *archiveRun) keepBase(ctx context.Context) {
	var checked *state.BackupStatus
	var delay backoff.Exponential
	for pause := time.Duration(0); backoff.Sleep(ctx, pause); {
		status := r.Oracle.BackupStatus()
		unchanged := checked != nil && status.LastSuccess == checked.LastSuccess && status.CoveredUntil == checked.CoveredUntil &&
			time.Now().Before(r.nextListing)
		if pause = pollInterval; unchanged && (r.start.Load() != 0 || r.Cluster.IsEmpty()) {
			continue
		}
		if err := r.ensureBase(ctx); err == nil {
			checked = &status
			delay.Reset()
		} else if checked, pause = nil, delay.Next(firstBaseRetry, maxBaseRetry); ctx.Err() == nil {
			r.cfg.Logger.Error("base backup of the archive failed and will be retried", "url", r.cfg.URL, "error", err)
		}
	}
}

func (r *archiveRun) ensureBase(ctx context.Context) error {
	if found, err := r.findBase(ctx); found || err != nil {
		return err
	}
	if hides, err := wouldHideBackups(ctx, r.dest, r.Cluster); hides || err != nil {
		return err
	}
	r.cfg.Logger.Info("starting base backup of the archive", "url", r.cfg.URL, "archive", r.id)
	run := func(ctx context.Context, s jobs.Session) error { return backUpCluster(ctx, s, r.cfg.URL) }
	if err := r.Sessions.RunInternal(ctx, 0, "ssmr archiver", run); err != nil {
		return err
	}
	if found, err := r.findBase(ctx); found || err != nil {
		return err
	}
	return errors.New("the destination lacks the segments that the backup needs")
}

// findBase sets r.start from the files in the destination.
func (r *archiveRun) findBase(ctx context.Context) (found bool, err error) {
	began := time.Now()
	list, err := r.dest.List(ctx)
	if err != nil {
		return false, err
	}
	archives, err := r.dest.Archives(ctx, list)
	if err != nil {
		return false, err
	}
	var start hlc.Timestamp
	if i := slices.IndexFunc(archives, func(a *backup.Archive) bool { return a.ID == r.id }); i >= 0 {
		start = archives[i].Start()
	}
	r.nextListing = time.Now().Add(min(max(listingFactor*time.Since(began), minListingInterval), maxListingInterval))
	if previous := hlc.Timestamp(r.start.Swap(uint64(start))); previous != 0 && start == 0 {
		r.cfg.Logger.Error("files of the archive are missing, so the restorable window starts again with a new backup",
			"url", r.cfg.URL, "archive", r.id, "previous_start", previous)
	}
	return start != 0, nil
}

package jobs

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// ownerCheckInterval is the least time between two checks of a live owner, each of which calls all nodes.
const ownerCheckInterval = 5 * time.Second

// Sessions finds and creates the owners of jobs.
type Sessions interface {
	// Activity returns the sessions of all nodes that respond.
	Activity(ctx context.Context) ([]pgcatalog.Activity, error)
	// RunInternal calls work in a new session with the given application_name. Other sessions can cancel the context of work.
	RunInternal(ctx context.Context, database object.OID, application string, work func(context.Context, Session) error) error
}

// Runner is the part of a Registry that starts the jobs that have no owner.
type Runner struct {
	Kinds    []Kind
	Sessions Sessions
	Logger   *slog.Logger

	running, resumed, failed atomic.Int64
}

// Run starts jobs until ctx ends, and then waits for them.
func (r *Runner) Run(ctx context.Context, leadsOracle func() bool) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, k := range r.Kinds {
		if k.Interval > 0 {
			all.Go(func() { r.watch(ctx, &search{kind: k}, leadsOracle) })
		}
	}
}

func (r *Runner) watch(ctx context.Context, s *search, leadsOracle func() bool) {
	defer s.running.Wait()
	for backoff.Sleep(ctx, s.kind.Interval) {
		if !s.kind.AnyNode && !leadsOracle() {
			s.unowned = nil
			continue
		}
		due, err := s.next(ctx, r.Sessions)
		if err != nil {
			r.Logger.Debug("could not search for jobs", "kind", s.kind.Name, "reason", err)
		}
		// A job may wait for a client indefinitely, so each database has its own goroutine.
		for database, list := range due {
			s.running.Start(database, func() {
				for i := 0; i < len(list) && ctx.Err() == nil; i++ {
					r.runJob(ctx, &list[i])
				}
			})
		}
	}
}

// search is the state of the periodic search for one kind's jobs.
type search struct {
	kind      Kind
	running   quota.Jobs
	unowned   map[int64]time.Time // since when every search has found a job without an owner
	nextCheck time.Time
}

// next returns the jobs to start, by database.
func (s *search) next(ctx context.Context, from Sessions) (map[quota.Owner][]entry, error) {
	if time.Now().Before(s.nextCheck) {
		return nil, nil
	}
	previous := s.unowned
	s.unowned = make(map[int64]time.Time)
	list, err := s.kind.entries(ctx)
	list = slices.DeleteFunc(list, func(e entry) bool { return e.Run == nil || s.running.Running(quota.Owner(e.Database)) })
	if err != nil || len(list) == 0 {
		return nil, err
	}
	// The sessions are read after the records, so that they include the creator of each record. A job that ends in between
	// seems to have no owner, but the next search no longer lists it.
	sessions, err := from.Activity(ctx)
	if err != nil {
		return nil, err
	}
	due, now := make(map[quota.Owner][]entry), time.Now()
	for _, e := range list {
		e.findOwner(sessions)
		switch since := cmp.Or(previous[e.id], now); {
		case e.owner != nil:
			s.nextCheck = now.Add(ownerCheckInterval)
		case now.Sub(since) < e.Grace:
			s.unowned[e.id] = since
		default:
			due[quota.Owner(e.Database)] = append(due[quota.Owner(e.Database)], e)
		}
	}
	return due, nil
}

func (r *Runner) runJob(ctx context.Context, e *entry) {
	r.running.Add(1)
	defer r.running.Add(-1)
	log := r.Logger.With("id", e.id, "kind", e.kind, "name", e.Progress.ID, "database", catalog.DatabaseOrInitial(e.Database))
	if e.Grace > 0 {
		r.resumed.Add(1)
		log.Info("resuming orphaned job")
	}
	err := r.Sessions.RunInternal(ctx, e.Database, applicationName(e.id), e.Run)
	switch {
	case err == nil || ctx.Err() != nil:
	case pgerror.HasCode(err, pgerror.QueryCanceled):
		log.Info("job was canceled")
	default:
		r.failed.Add(1)
		log.Warn("could not complete job", "reason", withoutRows(err, e.Table))
	}
}

// withoutRows returns an error that is suitable for the log. t may be nil.
func withoutRows(err error, t *catalog.Table) error {
	e := pgerror.As(err)
	switch {
	case e == nil:
		return err
	case t != nil && t.Rules.RequiresRegion():
		return pgerror.New(e.Code, "message omitted, because it may quote a row")
	}
	return pgerror.New(e.Code, "%s", e.Message) // the detail may quote a row
}

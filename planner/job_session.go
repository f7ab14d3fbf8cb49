package planner

import (
	"context"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/operations/advisor"
	"github.com/ssmr/ssmr/planner/operations/jobs"
	"github.com/ssmr/ssmr/planner/operations/rewrite"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/define"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Jobs returns the node's registry of jobs.
func (b *Backend) Jobs() *jobs.Registry { return b.jobs }

func (b *Backend) newJobRegistry() *jobs.Registry {
	owners := jobOwners{b}
	return jobs.New(jobs.Dependencies{
		Executor: b.deps.Executor, Catalog: b.deps.Catalog, Rewrites: b.deps.Rewrites, Sessions: owners, CancelStatement: owners.cancel,
		InitialDatabase: b.cfg.Database, Logger: b.cfg.Logger,
	}, b.deps.JobKinds...)
}

// jobOwners implements jobs.Sessions.
type jobOwners struct{ b *Backend }

func (o jobOwners) Activity(ctx context.Context) ([]pgcatalog.Activity, error) {
	return o.b.allActivity(ctx)
}

func (o jobOwners) cancel(ctx context.Context, of *pgcatalog.Activity) error {
	if o.b.deps.Peers == nil {
		return pgerror.NotSupported("signals to sessions here")
	}
	return o.b.deps.Peers.CancelStatement(ctx, of)
}

func (o jobOwners) RunInternal(ctx context.Context, database object.OID, application string, work func(context.Context, jobs.Session) error) error {
	run := func(ctx context.Context, pid uint32) error {
		return o.b.withInternalSession(database, pid, func(s *Session) error {
			s.settings.Values.SetInitial("application_name", application)
			s.refreshSettings()
			ctx, end := s.beginCall(ctx)
			defer end()
			return work(ctx, jobSession{s})
		})
	}
	if o.b.deps.Peers == nil {
		return run(ctx, 0)
	}
	return o.b.deps.Peers.RunInBackground(ctx, run)
}

// withInternalSession runs background work in a database, in a session without a client. It converts a panic to an
// error so that the node keeps running. pid is 0 unless other sessions can signal this one.
func (b *Backend) withInternalSession(database object.OID, pid uint32, work func(*Session) error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			b.cfg.Logger.Error("background work panicked", "panic", cause, "stack", string(debug.Stack()))
			err = pgerror.OpaqueInternal()
		}
	}()
	s, err := b.openInternal(database, pid)
	if err != nil {
		return err
	}
	defer s.Close()
	return work(s)
}

// jobSession implements jobs.Session.
type jobSession struct{ s *Session }

func (j jobSession) Settings() *stmt.Settings { return j.s.settings.Derived.Execution }

func (j jobSession) Query(ctx context.Context, sql string) error {
	_, err := j.s.Query(ctx, session.StatementText{SQL: sql}, 0, 1, ignoredRows{})
	j.s.frame.Ctx = ctx // the statement has cleared it, but the job continues
	return err
}

func (j jobSession) Execute(ctx context.Context, p *plan.Plan) error {
	return j.s.executeUnchecked(ctx, p)
}

// ConvertDefinition looks up names in the default search path, and then in the schema of the definition.
func (j jobSession) ConvertDefinition(ctx context.Context, id object.OID, lockTimeout time.Duration) error {
	s := j.s
	if err := s.catalog.Refresh(ctx); err != nil {
		return err
	}
	snap := s.catalog.Current()
	path := settings.ByKey("search_path").Boot
	if t := snap.TableByOID(id); t != nil {
		path += ", " + expr.QuoteIdent(snap.SchemaName(t.Schema))
	} else if d := snap.Definitions.Get(id); d != nil {
		path += ", " + expr.QuoteIdent(snap.SchemaName(d.Schema))
	}
	s.settings.Override("search_path", path)
	s.settings.Override("lock_timeout", strconv.FormatInt(lockTimeout.Milliseconds(), 10))
	s.frame.PlanGrowthMemory.Release()
	snap = s.names.Snapshot() // resolves the search path
	p, err := define.Convert(ctx, id, s.planner.BindConfig(ctx, &prepared.Statement{}, snap))
	if p == nil || err != nil {
		return err
	}
	return s.executeUnchecked(ctx, p)
}

func (j jobSession) Advise(ctx context.Context, advise func(context.Context, advisor.Input) (*advisor.Advice, error), in advisor.Input) (*advisor.Advice, error) {
	return j.s.admin().RunAdvisor(ctx, advise, in)
}

func (j jobSession) Counters(ctx context.Context) (counters.Values, error) {
	reports, err := j.s.backend.callCounters(ctx, counters.Request{})
	return counters.Sum(reports)[catalog.DatabaseOrInitial(j.s.catalog.Database)], err
}

func (j jobSession) ForRewrite(task rewrite.Task, run func(rewrite.Session) error) error {
	j.s.settings.Override("search_path", task.SearchPath)
	return j.s.roles.RunAs(task.Role, sessionenv.SecurityDefiner, func() error { return run(j.s.rewriteSession()) })
}

// ignoredRows is a session.RowSink that discards a result.
type ignoredRows struct{}

func (ignoredRows) Columns([]session.Column) error { return nil }
func (ignoredRows) Row([]datum.Datum) error        { return nil }

package planner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/retry"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/execute/traffic"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/operations/admin"
	"github.com/ssmr/ssmr/planner/operations/publication"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/routines/calls"
	"github.com/ssmr/ssmr/planner/session/planning"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/sessionobj"
	"github.com/ssmr/ssmr/planner/session/settings"
	"github.com/ssmr/ssmr/planner/session/sqllog"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

// Session is one client's SQL session. It implements session.Session and must be used by only one goroutine at a
// time.
//
// The session's state is divided into components, one per field. A component points directly to the other components
// that it uses, but reaches the Session only through a callback. The Session itself handles the client's messages
// and coordinates the work that involves many components, such as a commit.
type Session struct {
	backend *Backend
	conn    sessionenv.Connection
	frame   sessionenv.Frame
	batch   batch
	tx      txnblock.Block
	owner   txn.Owner
	isProxy bool   // see proxySession
	endCall func() // the result of beginCall; stored so that it is allocated only once

	catalog  sessionenv.Catalog
	identity sessionenv.Identity
	names    sessionenv.Names
	settings sessionenv.Settings
	roles    sessionenv.Roles
	log      sqllog.Log

	planner    planning.Planner
	statements prepared.Set
	portals    portals.Set
	routines   calls.Stack
	streams    []*streamedRows // those that are open

	advisory    sessionobj.AdvisoryLocks
	channels    sessionobj.Channels
	sequences   sessionobj.Sequences
	temporary   sessionobj.Temporary
	cluster     admin.Monitor
	replication publication.Session
	functions   sqlfn.Session // values and callbacks for session-dependent SQL functions

	contacted contacts // covers the statements that routines have run for the client's current statement
	metered   traffic.Session
}

// newSession creates a session that is not logged in yet, and connects its parts.
func newSession(b *Backend, start session.Startup) (*Session, error) {
	s := &Session{backend: b}
	s.endCall = func() { s.frame.Ctx = nil }
	s.connectEnvironment(start)
	s.connectStatements()
	s.connectServices()
	s.functions = s.routines.ConfineFunctions(s.newFunctions())
	return s, s.settings.LoadDefaults(b.cfg.Settings)
}

// connectEnvironment connects the transaction block and the parts of package sessionenv.
func (s *Session) connectEnvironment(start session.Startup) {
	b := s.backend
	empty := memory.Reservation{Account: start.Memory}
	s.conn = sessionenv.Connection{Startup: start, Disk: b.cfg.Disk.Account(), Replay: &s.tx.Replay}
	s.frame = sessionenv.Frame{PlanningMemory: empty, PlanGrowthMemory: empty, ValueMemory: empty}
	s.tx = txnblock.New(s.beginTxn, start.Memory)
	s.catalog = sessionenv.Catalog{Node: b.deps.Catalog, Databases: &b.databases, Logger: b.cfg.Logger, Tx: &s.tx, Frame: &s.frame}
	s.identity = sessionenv.Identity{Audit: s.log.AuditRoleChange, Conn: &s.conn, Frame: &s.frame, Catalog: &s.catalog, Values: &s.settings.Values}
	s.names = sessionenv.Names{
		Catalog: &s.catalog, Identity: &s.identity, Values: &s.settings.Values, Functions: &s.functions,
		NewSource: s.newCatalogSource, TempSchema: b.temporarySchema(start.PID),
	}
	s.settings = sessionenv.Settings{
		MaxWorkMem: b.cfg.MaxWorkMem, Conn: &s.conn, Frame: &s.frame, Tx: &s.tx, Identity: &s.identity,
		Changed: s.refreshSettings, Values: settings.NewValues(start.Memory),
	}
	s.roles = sessionenv.Roles{Tx: &s.tx, Catalog: &s.catalog, Identity: &s.identity, Names: &s.names, Settings: &s.settings, Functions: &s.functions}
}

// connectStatements connects the parts that plan, run and log statements.
func (s *Session) connectStatements() {
	b := s.backend
	s.planner = planning.Planner{
		Node: planning.Node{
			Plans: b.plans, Sizes: &b.sizes, Executor: b.deps.Executor, Policies: b.deps.Policies, Clock: b.deps.Clock, TimeSlices: b.cfg.TimeSlices,
			DefaultPlacement: b.cfg.DefaultPlacement, InitialDatabase: b.cfg.Database,
		},
		Conn: &s.conn, Frame: &s.frame, Tx: &s.tx, Catalog: &s.catalog, Identity: &s.identity,
		Names: &s.names, Settings: &s.settings, Statements: &s.statements, Temporary: &s.temporary, Functions: &s.functions,
		CheckRoutine: s.routines.CheckRoutine, UtilityColumns: s.utilityColumns,
	}
	s.routines = calls.NewStack(calls.Dependencies{
		Executor: b.deps.Executor, Workload: &b.workload, TimeSlices: b.cfg.TimeSlices, Runner: routineStatements{s},
		Conn: &s.conn, Frame: &s.frame, Tx: &s.tx, Catalog: &s.catalog, Identity: &s.identity, Roles: &s.roles,
		Names: &s.names, Settings: &s.settings, Planner: &s.planner, Portals: &s.portals,
	})
	s.statements = prepared.NewSet(b.cfg.Statements, s.conn.Memory, s.frame.StatementTime)
	s.portals = portals.Set{
		Types: &s.catalog, New: s.newPortal, Conn: &s.conn, Frame: &s.frame, Tx: &s.tx, Statements: &s.statements,
		Limit: b.cfg.Portals, Catalog: b.deps.Catalog, Quotas: &b.cursors, Snapshots: b.cfg.Snapshots,
	}
	s.log = sqllog.Log{
		AuditLogger: b.cfg.Audit, StatementLogger: b.cfg.SlowStatements, Workload: &b.workload, Clock: b.deps.Clock,
		Conn: &s.conn, Frame: &s.frame, Identity: &s.identity, Settings: &s.settings, Statements: &s.statements,
	}
}

// connectServices connects the parts through which the session uses the services of the cluster.
func (s *Session) connectServices() {
	b := s.backend
	s.advisory = sessionobj.AdvisoryLocks{
		Executor: b.deps.Executor, Manager: b.deps.Locks,
		Conn: &s.conn, Frame: &s.frame, Tx: &s.tx, Catalog: &s.catalog, Identity: &s.identity, Settings: &s.settings,
	}
	s.channels = sessionobj.Channels{Broker: b.deps.Channels, Conn: &s.conn, Frame: &s.frame, Tx: &s.tx, Catalog: &s.catalog}
	s.sequences = sessionobj.Sequences{
		Executor: b.deps.Executor,
		Frame:    &s.frame, Tx: &s.tx, Catalog: &s.catalog, Identity: &s.identity, Names: &s.names, Settings: &s.settings, Advisory: &s.advisory,
	}
	s.temporary = sessionobj.Temporary{
		Executor: internalStatements{s}, Tx: &s.tx, Catalog: &s.catalog, Identity: &s.identity, Names: &s.names, Values: &s.settings.Values,
	}
	s.cluster = admin.Monitor{
		Sources: admin.Sources{
			Executor: b.deps.Executor, Clock: b.deps.Clock, Usage: &b.usage, Locks: b.deps.Locks, Peers: b.deps.Peers, Replication: b.deps.Replication,
			AllActivity: b.allActivity, CallCounters: b.callCounters,
		},
		Conn: &s.conn, Frame: &s.frame, Tx: &s.tx, Catalog: &s.catalog, Identity: &s.identity,
	}
	s.replication = publication.Session{
		Services: b.deps.Replication, Executor: b.deps.Executor, Audit: s.log.AuditReplication,
		Conn: &s.conn, Frame: &s.frame, Tx: &s.tx, Catalog: &s.catalog, Identity: &s.identity, Settings: &s.settings,
	}
}

// register makes the session visible to other sessions and computes its initial settings. The session's database
// must be known.
func (s *Session) register() {
	c := &s.conn
	c.Activity = s.backend.activities.Register(pgcatalog.Activity{
		PID: int32(c.PID), User: c.User, Database: c.Database, DatabaseOID: s.catalog.Database,
		Client: c.Remote, TLS: c.TLS, Cipher: c.Cipher, Began: datum.Micros(s.backend.deps.Clock.Now()), Replication: c.Replication,
	}, s.identity.Login)
	s.refreshSettings()
}

// Format returns the session's current settings for converting values to and from text.
func (s *Session) Format() *datum.Format {
	return s.conn.OutputFormat(s.settings.Derived.Format, s.settings.Derived.Timeout)
}

// IdleLimit returns how long the client may stay idle, and the error to send if it exceeds that time.
func (s *Session) IdleLimit() (time.Duration, *pgerror.Error) {
	if s.tx.Explicit() {
		return s.settings.Derived.IdleInTransaction, errIdleInTransaction
	}
	return s.settings.Derived.Idle, errIdle
}

var (
	errIdleInTransaction = pgerror.New(pgerror.IdleInTransactionTimeout, "terminating connection due to idle-in-transaction timeout")
	errIdle              = pgerror.New(pgerror.IdleSessionTimeout, "terminating connection due to idle-session timeout")
)

// Close ends the session. It drops the temporary objects before it releases the advisory locks, as PostgreSQL does, so the
// next holder of a lock does not find them.
func (s *Session) Close() {
	if s.conn.Closed {
		return
	}
	s.conn.Closed, s.conn.Client = true, nil // send nothing more to the client
	s.rollback()
	s.portals.CloseAll()
	s.frame.Alone = true
	if err := s.temporary.Close(); err != nil {
		s.backend.cfg.Logger.Warn("could not drop temporary tables", "schema", s.names.TempSchema, "reason", err)
	}
	s.rollback() // the drop may have run user-defined functions, which begin a transaction
	s.advisory.Close()
	s.channels.Close()
	s.replication.Close()
	if n := s.owner.Close(); n > 0 {
		s.backend.cfg.Logger.Error("rolled back transactions that a session left open", "pid", s.conn.PID, "count", n)
	}
	s.logOut()
	s.backend.activities.Unregister(s.conn.Activity)
	s.statements.Close()
	s.routines.ClearCache()
	s.settings.Values.Close()
	s.frame.ReleaseMemory()
}

// refreshSettings recomputes everything that depends on the session's parameters.
func (s *Session) refreshSettings() {
	s.settings.Derive(sessionenv.CatalogNames{Names: &s.names}, &stmt.Settings{
		Session: &s.functions, Actor: s.identity.Actor, Catalog: s.names.QueriedSource, TableRows: s.backend.sizes.Rows,
		Memory: s.conn.Memory, Reserve: s.frame.Reserve, Values: &s.frame.ValueMemory, Disk: s.conn.Disk, TimeSlices: s.backend.cfg.TimeSlices,
		Generated: s.sequences.Note, Sequences: &s.sequences, SequenceRun: &s.sequences.Run,
		BuildProgress: s.conn.Activity.SetBuildProgress, Statement: s.startingStatement,
		WaitsAs: s.advisory.SetTransaction, JobProgress: s.conn.Activity.SetJobProgress, Jobs: s.backend.jobs,
		Describe: s.describeForDelegate, Untracked: s.conn.Untracked, Counters: s.databaseCounters(), Metered: &s.metered,
		Database: s.catalog.Database, Routines: &s.routines, Roles: &s.roles, OpenTransition: s.routines.OpenTransition, Owner: &s.owner,
		Notice: func(m plan.Notice) {
			s.conn.SendNotice(sessionenv.SeverityOf(m.Code), pgerror.Error{Code: m.Code, Message: m.Message, Detail: m.Detail, Hint: m.Hint})
		},
	})
	if s.isProxy {
		execute.AdaptToProxy(s.settings.Derived.Execution)
	}
	s.roles.Refresh()
}

// beginCall prepares the session for a call that executes a statement. The returned context has a new retry budget,
// and expires at the statement timeout. The caller must call the returned function when it is done.
func (s *Session) beginCall(ctx context.Context) (context.Context, func()) {
	s.frame.Began = s.backend.deps.Clock.Now()
	s.functions.StatementTime = datum.Micros(s.frame.Began)
	s.enterBlock()
	s.settings.Derived.Format.Now = s.functions.TransactionTime
	ctx = retry.WithBudget(waits.WithStatus(ctx, s.conn.PID, s.conn.Activity.Waits()))
	if s.settings.Derived.Timeout <= 0 {
		s.frame.Ctx = ctx
		return ctx, s.endCall
	}
	limited, cancel := s.settings.WithStatementTimeout(ctx)
	s.frame.Ctx = limited
	return limited, func() { cancel(); s.endCall() }
}

// setActive records that the client's next statement is starting.
func (s *Session) setActive(query string) {
	s.conn.Query, s.contacted, s.batch.tookEffect = query, contacts{}, false
	if s.settings.Derived.HideQuery {
		query = ""
	}
	s.conn.Activity.SetActive(query, s.functions.StatementTime, s.functions.TransactionTime)
}

var errCanceled = pgerror.New(pgerror.QueryCanceled, "canceling statement due to user request")

// clientError converts an error to the form that is sent to the client. It replaces a context error with the cause
// of the cancellation. If earlier statements of the same batch have already committed, it adds that fact to the
// error's detail. If the statement itself has committed, the error becomes 40003, because any other code denies that.
func (s *Session) clientError(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if pgerror.As(err) == nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)) {
		if err = context.Cause(ctx); pgerror.As(err) == nil {
			err = errCanceled
		}
	}
	if e := pgerror.As(err); e != nil && s.batch.tookEffect && e.Code != pgerror.StatementCompletionUnknown {
		err = pgerror.New(pgerror.StatementCompletionUnknown, "could not return the rows of the statement: %s", e.Message).
			WithDetail("The statement's writes have taken effect.")
	}
	if s.batch.committed == 0 {
		return err
	}
	e := pgerror.As(err)
	if e == nil {
		s.backend.cfg.Logger.Error("statement failed with an internal error", "error", err)
		e = pgerror.OpaqueInternal()
	}
	copied := *e
	if copied.Detail != "" {
		copied.Detail += "\n"
	}
	copied.Detail += s.batch.committedDetail()
	return &copied
}

// Parameters returns the parameter values that are reported to the client after startup.
func (s *Session) Parameters() map[string]string {
	out := make(map[string]string)
	for _, known := range settings.All {
		if known.Report {
			out[known.Name], _ = s.settings.Displayed(known.Key)
		}
	}
	return out
}

// Notifications passes every notification that has arrived since the previous call to the callback.
func (s *Session) Notifications(each func(notify.Notification)) { s.channels.Take(each) }

// batch tracks the statements that the client has sent together: the statements of a simple query, or those up to a
// Sync.
type batch struct {
	preparsed []*prepared.Statement // parsed statements of the current simple query
	// executed counts the statements that have completed. committed counts those among them that have already taken
	// effect, because a standalone statement such as MOVE forced an early commit.
	executed, committed int
	// tookEffect is true if the latest statement was its own transaction and has committed writes.
	tookEffect bool
}

// committedDetail returns the error detail that lists which earlier statements have already taken effect.
func (b *batch) committedDetail() string {
	switch {
	case b.committed < b.executed && b.committed == 1:
		return "The first of the statements that were sent together with it has taken effect."
	case b.committed < b.executed:
		return fmt.Sprintf("The first %d of the statements that were sent together with it have taken effect.", b.committed)
	case b.committed == 1:
		return "The statement before it, which was sent together with it, has taken effect."
	}
	return fmt.Sprintf("The %d statements before it, which were sent together with it, have taken effect.", b.committed)
}

// beginStatement is like beginCall, and also starts a timer.
func (s *Session) beginStatement(ctx context.Context) (context.Context, sqllog.Timer, func()) {
	ctx, t := s.log.StartTimer(ctx)
	ctx, end := s.beginCall(ctx)
	t.Began = s.frame.Began
	return ctx, t, end
}

package planner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/coordination/notify"
	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr/sqlfn"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/pgcatalog"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/settings"
)

// Session is one client's SQL session. It implements session.Session and must be used by only one goroutine at a
// time.
//
// The session's state is divided into components, one per field. A component points directly to the other components
// that it uses, but reaches the Session only through a callback. The Session itself handles the client's messages
// and coordinates the work that involves many components, such as a commit.
type Session struct {
	backend *Backend
	conn    connection
	frame   statementFrame
	batch   batch
	tx      transaction

	catalog  catalogView
	identity identity
	names    nameResolver
	settings sessionSettings

	planner    statementPlanner
	statements statementSet
	portals    portalSet
	routines   callStack

	advisory    advisoryLocks
	channels    channels
	sequences   sequences
	temporary   temporaryObjects
	cluster     clusterAccess
	replication replicationState
	functions   sqlfn.Session // values and callbacks for session-dependent SQL functions
}

// newSession creates a session that is not logged in yet, and connects its parts.
func newSession(b *Backend, start session.Startup) (*Session, error) {
	s := &Session{backend: b}
	empty := memory.Reservation{Account: start.Memory}
	s.conn = connection{Startup: start, disk: b.cfg.Disk.Account(), replay: &s.tx.replay}
	s.frame = statementFrame{planningMemory: empty, planGrowthMemory: empty, valueMemory: empty}
	s.tx = transaction{begin: s.beginTxn, replay: replayLog{held: empty}}
	s.catalog = catalogView{backend: b, tx: &s.tx, frame: &s.frame}
	s.identity = identity{backend: b, conn: &s.conn, frame: &s.frame, catalog: &s.catalog, values: &s.settings.values}
	s.names = nameResolver{
		catalog: &s.catalog, identity: &s.identity, values: &s.settings.values, functions: &s.functions,
		newSource: s.newCatalogSource, tempSchema: b.temporarySchema(start.PID),
	}
	s.settings = sessionSettings{
		backend: b, conn: &s.conn, frame: &s.frame, tx: &s.tx, identity: &s.identity,
		changed: s.refreshSettings, values: settings.NewValues(start.Memory),
	}
	s.planner = statementPlanner{
		backend: b, conn: &s.conn, frame: &s.frame, tx: &s.tx, catalog: &s.catalog, identity: &s.identity,
		names: &s.names, settings: &s.settings, statements: &s.statements, portals: &s.portals, temporary: &s.temporary, functions: &s.functions,
		checkRoutine: s.checkRoutine,
	}
	s.routines = callStack{s: s, cache: newRoutineCache(start.Memory)}
	s.statements = statementSet{frame: &s.frame, limit: b.cfg.Statements, byName: make(map[string]*statement), memory: empty}
	s.portals = portalSet{
		backend: b, conn: &s.conn, frame: &s.frame, tx: &s.tx, statements: &s.statements,
		limit: b.cfg.Portals, account: start.Memory, byName: make(map[string]*portal),
	}
	s.advisory = advisoryLocks{
		backend: b, manager: b.deps.Locks, conn: &s.conn, frame: &s.frame, tx: &s.tx, catalog: &s.catalog, identity: &s.identity, settings: &s.settings,
	}
	s.channels = channels{broker: b.deps.Channels, conn: &s.conn, frame: &s.frame, tx: &s.tx, catalog: &s.catalog}
	s.sequences = sequences{
		backend: b, frame: &s.frame, tx: &s.tx, catalog: &s.catalog, identity: &s.identity, names: &s.names, settings: &s.settings, advisory: &s.advisory,
	}
	s.temporary = temporaryObjects{executor: s, tx: &s.tx, catalog: &s.catalog, identity: &s.identity, names: &s.names, values: &s.settings.values}
	s.cluster = clusterAccess{backend: b, conn: &s.conn, frame: &s.frame, tx: &s.tx, catalog: &s.catalog, identity: &s.identity}
	s.functions = s.confineFunctions(s.newFunctions())
	return s, s.settings.loadDefaults()
}

// register makes the session visible to other sessions and computes its initial settings. The session's database
// must be known.
func (s *Session) register() {
	c := &s.conn
	c.activity = s.backend.activities.Register(pgcatalog.Activity{
		PID: int32(c.PID), User: c.User, Database: c.Database, DatabaseOID: s.catalog.database,
		Client: c.Remote, TLS: c.TLS, Cipher: c.Cipher, Began: datum.Micros(s.backend.deps.Clock.Now()), Replication: c.Replication,
	})
	s.refreshSettings()
}

// Format returns the session's current settings for converting values to and from text.
func (s *Session) Format() *datum.Format {
	return s.conn.outputFormat(s.settings.derived.format, s.settings.derived.timeout)
}

// IdleLimit returns how long the client may stay idle, and the error to send if it exceeds that time.
func (s *Session) IdleLimit() (time.Duration, *pgerror.Error) {
	if s.tx.explicit() {
		return s.settings.derived.idleInTransaction, errIdleInTransaction
	}
	return s.settings.derived.idle, errIdle
}

var (
	errIdleInTransaction = pgerror.New(pgerror.IdleInTransactionTimeout, "terminating connection due to idle-in-transaction timeout")
	errIdle              = pgerror.New(pgerror.IdleSessionTimeout, "terminating connection due to idle-session timeout")
)

// Close ends the session.
func (s *Session) Close() {
	if s.conn.closed {
		return
	}
	s.conn.closed, s.conn.Client = true, nil // send nothing more to the client
	s.rollback()
	s.portals.closeAll()
	s.frame.alone = true
	if err := s.temporary.close(); err != nil {
		s.backend.cfg.Logger.Warn("could not drop temporary tables", "schema", s.names.tempSchema, "reason", err)
	}
	s.advisory.close()
	s.channels.close()
	s.replication.close()
	s.identity.logOut()
	s.backend.activities.Unregister(s.conn.activity)
	s.statements.close()
	s.routines.cache.clear()
	s.settings.values.Close()
	s.frame.releaseMemory()
}

// refreshSettings recomputes everything that depends on the session's parameters.
func (s *Session) refreshSettings() {
	s.settings.derive(catalogNames{&s.names}, &stmt.Settings{
		Session: &s.functions, Actor: s.identity.actor, Catalog: s.names.queriedSource, TableRows: s.backend.tableRows,
		Memory: s.conn.Memory, Reserve: s.frame.reserve, Values: &s.frame.valueMemory, Disk: s.conn.disk, TimeSlices: s.backend.cfg.TimeSlices,
		Generated: s.sequences.note, Sequences: &s.sequences, BuildProgress: s.conn.activity.SetBuildProgress, Statement: s.startingStatement,
		WaitsAs:  s.advisory.setTransaction,
		Describe: s.describeForDelegate, Untracked: s.conn.Untracked, Counters: s.databaseCounters(),
		Database: s.catalog.database, Routines: &s.routines, Roles: sessionRoles{s}, OpenTransition: s.routines.openTransition,
		Notice: func(m plan.Notice) {
			s.conn.sendNotice(severityOf(m.Code), pgerror.Error{Code: m.Code, Message: m.Message, Detail: m.Detail, Hint: m.Hint})
		},
	})
	s.refreshRoles()
}

// refreshRoles recomputes the current role and the search path. A change applies immediately, even within the
// statement that made it.
func (s *Session) refreshRoles() {
	s.identity.refresh()
	s.functions.User, s.functions.SessionUser = s.identity.acting.name, s.identity.owner.name
	s.names.refresh()
}

// beginCall prepares the session for a call that executes a statement. The returned context expires at the
// statement timeout. The caller must call the returned function when it is done.
func (s *Session) beginCall(ctx context.Context) (context.Context, func()) {
	s.frame.began = s.backend.deps.Clock.Now()
	s.functions.StatementTime = datum.Micros(s.frame.began)
	s.enterBlock()
	s.settings.derived.format.Now = s.functions.TransactionTime
	ctx = waits.WithSession(ctx, s.conn.PID)
	if s.settings.derived.timeout <= 0 {
		s.frame.ctx = ctx
		return ctx, s.endCall
	}
	limited, cancel := s.settings.withStatementTimeout(ctx)
	s.frame.ctx = limited
	return limited, func() { cancel(); s.endCall() }
}

func (s *Session) endCall() { s.frame.ctx = nil }

// setActive records that the client's next statement is starting.
func (s *Session) setActive(query string) {
	s.conn.query, s.routines.contacted, s.batch.tookEffect = query, contacts{}, false
	if s.settings.derived.hideQuery {
		query = ""
	}
	s.conn.activity.SetActive(query, s.functions.StatementTime, s.functions.TransactionTime)
}

// errTimeout is the error for a statement that exceeds statement_timeout.
var errTimeout = pgerror.New(pgerror.QueryCanceled, "canceling statement due to statement timeout")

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
			out[known.Name], _ = s.settings.displayed(known.Key)
		}
	}
	return out
}

// Notifications passes every notification that has arrived since the previous call to the callback.
func (s *Session) Notifications(each func(notify.Notification)) { s.channels.take(each) }

// batch tracks the statements that the client has sent together: the statements of a simple query, or those up to a
// Sync.
type batch struct {
	preparsed []*statement // parsed statements of the current simple query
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

package planner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/datum"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/memory"
	"github.com/ssmr/ssmr/internal/notify"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/internal/session"
	"github.com/ssmr/ssmr/internal/spill"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/plancache"
)

// Session is one client's SQL session. It implements session.Session and must be used by only one goroutine at a
// time.
type Session struct {
	backend     *Backend
	startup     session.Startup
	disk        *spill.Account // temporary files for data that exceeds work_mem
	login       object.RoleID  // role that logged in; 0 for a client without a role, which has all privileges
	cachedActor *catalog.Actor // cached result of actor
	// database is the session's database, or 0 for the cluster's first database. cachedCatalog holds the latest
	// catalog and its filtered copy for that database.
	database      object.OID
	cachedCatalog struct{ whole, in *catalog.Snapshot }
	// assumedRoles maps the names used in SET ROLE and SET SESSION AUTHORIZATION to the role IDs that they had at
	// that time.
	assumedRoles map[string]object.RoleID
	// security overrides the current role while the session runs another role's code; see runAs.
	security securityContext

	values  map[string]string // parameters changed with SET, by lower-case name
	locals  map[string]string // parameters changed with SET LOCAL
	resets  map[string]string // values that RESET restores, if not the built-in defaults
	derived derivedSettings   // state computed from the parameters by refreshSettings

	statements             map[string]*statement // prepared statements; the unnamed one has the key ""
	preparedMemory         memory.Reservation    // memory for prepared statements
	settingsMemory         memory.Reservation    // memory for parameter values, including old values saved for rollback
	settingsMemoryBaseline int64                 // size of settingsMemory after the last transaction; -1 if a parameter was set since
	planningMemory         memory.Reservation    // memory for statements being planned and executed, held until Sync
	planGrowthMemory       memory.Reservation    // additional memory that binding the last statement needed
	valueMemory            memory.Reservation    // memory for the values that expressions computed for the current row
	input                  datum.Format          // storage for the result of inputFormat
	output                 datum.Format          // storage for the result of Format
	meter                  cancellationMeter     // meter of the output format
	preparsed              []*statement          // parsed statements of the current simple query
	portals                map[string]*portal
	active                 *portal // the portal that Execute is running
	sparePortal            *portal // a closed portal, saved for reuse
	portalsCreated         uint64  // source of portal.serial

	functions    expr.Session    // values and callbacks for session-dependent SQL functions
	ctx          context.Context // context of the current call, for functions such as pg_sleep and nextval
	began        time.Time       // start time of the current call
	sequences    map[object.OID]int64
	lastSequence object.OID // the sequence that most recently generated a value
	sizes        statementTableSizes
	contention   cachedContention
	activity     *sessionActivity
	temporary    tempTableState
	advisory     advisoryLocks
	effects      *statementEffects // side effects of the executing statement; nil if none is executing
	listener     *notify.Listener  // nil until the first LISTEN

	tx transaction
	// singleStatement is true if the current statement is the only one in its implicit transaction.
	singleStatement bool
	// executed counts the statements since the last Sync or COMMIT. committed counts those among them that have
	// already taken effect, because a standalone statement such as MOVE forced an early commit.
	executed, committed int
	closed              bool
}

// derivedSettings holds the state that is computed from the session's parameters. Running executions share the
// values that it points to, so those must not be modified, except for the current time in format.
type derivedSettings struct {
	format            *datum.Format
	settings          *execute.Settings
	timeout           time.Duration // statement_timeout
	idle              time.Duration // idle_session_timeout
	idleInTransaction time.Duration // idle_in_transaction_session_timeout
	minSeverity       int           // client_min_messages, as a value from severities
	plan              plancache.Settings
	// owner is the session user, and acting is the current role.
	owner, acting roleIdentity
	path          searchPath // kept up to date by Session.catalog
	noRowSecurity bool       // row_security is off, so queries that it would filter are rejected

	isolation            string // this and the next two fields are defaults for new transactions
	readOnly, deferrable bool
}

func (s *Session) logger() *slog.Logger { return s.backend.cfg.Logger }

// Format returns the session's current settings for converting values to and from text.
func (s *Session) Format() *datum.Format {
	s.output, s.meter = *s.derived.format, cancellationMeter{timeout: s.derived.timeout}
	s.output.Meter = &s.meter
	return &s.output
}

// cancellationMeter is a datum.WorkMeter that interrupts the parsing of large parameters and the output of large
// results after a cancellation or timeout.
type cancellationMeter struct {
	ctx context.Context // from statementRun.outputContext; nil while parameters are parsed
	// Parameters are parsed between calls into the session, when there is no context, so they have their own
	// timeout.
	timeout time.Duration
	since   time.Time
}

// Context implements session.Meter.
func (m *cancellationMeter) Context() context.Context { return m.ctx }

// Spend implements datum.WorkMeter.
func (m *cancellationMeter) Spend(int64) error {
	switch {
	case m.ctx != nil:
		return context.Cause(m.ctx)
	case m.since.IsZero():
		m.since = time.Now()
	case m.timeout > 0 && time.Since(m.since) > m.timeout:
		return errTimeout
	}
	return nil
}

// IdleLimit returns how long the client may stay idle, and the error to send if it exceeds that time.
func (s *Session) IdleLimit() (time.Duration, *pgerror.Error) {
	if s.tx.block == explicitBlock {
		return s.derived.idleInTransaction, errIdleInTransaction
	}
	return s.derived.idle, errIdle
}

var (
	errIdleInTransaction = pgerror.New(pgerror.IdleInTransactionTimeout, "terminating connection due to idle-in-transaction timeout")
	errIdle              = pgerror.New(pgerror.IdleSessionTimeout, "terminating connection due to idle-session timeout")
)

// Close ends the session.
func (s *Session) Close() {
	if s.closed {
		return
	}
	s.closed = true
	s.startup.Client = nil // send nothing more to the client
	s.rollback()
	s.closeAllPortals()
	s.dropTemporary()
	if s.advisory.holder != nil {
		s.advisory.holder.Close()
	}
	if s.listener != nil {
		s.listener.Close()
	}
	s.logOut()
	s.backend.activities.unregister(s)
	s.statements = nil
	s.preparedMemory.Release()
	s.settingsMemory.Release()
	s.planningMemory.Release()
	s.planGrowthMemory.Release()
	s.valueMemory.Release()
}

// beginCall prepares the session for a call that executes a statement. The returned context expires at the
// statement timeout. The caller must call the returned function when it is done.
func (s *Session) beginCall(ctx context.Context) (context.Context, func()) {
	s.began = s.backend.deps.Clock.Now()
	s.functions.StatementTime = datum.Micros(s.began)
	s.enterBlock(implicitBlock)
	s.derived.format.Now = s.functions.TransactionTime
	if s.derived.timeout <= 0 {
		s.ctx = ctx
		return ctx, s.endCall
	}
	limited, cancel := s.withStatementTimeout(ctx)
	s.ctx = limited
	return limited, func() { cancel(); s.endCall() }
}

// withStatementTimeout returns a context that expires after statement_timeout.
func (s *Session) withStatementTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.derived.timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, s.derived.timeout, errTimeout)
}

func (s *Session) endCall() { s.ctx = nil }

// reserve reserves memory for a value that an expression is about to create.
func (s *Session) reserve(bytes int64) error {
	ctx := s.ctx
	if ctx == nil {
		ctx = context.Background()
	}
	return s.valueMemory.Add(ctx, bytes)
}

// inputFormat returns the format for parsing literals. It reserves memory for values that are much larger than
// their text.
func (s *Session) inputFormat() *datum.Format {
	s.input = *s.derived.format
	s.input.Reserve = s.derived.settings.Reserve
	return &s.input
}

// errTimeout is the error for a statement that exceeds statement_timeout.
var errTimeout = pgerror.New(pgerror.QueryCanceled, "canceling statement due to statement timeout")

var errCanceled = pgerror.New(pgerror.QueryCanceled, "canceling statement due to user request")

// clientError converts an error to the form that is sent to the client. It replaces a context error with the cause
// of the cancellation. If earlier statements have already committed, it says so in the detail.
func (s *Session) clientError(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if pgerror.As(err) == nil && (errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)) {
		if err = context.Cause(ctx); pgerror.As(err) == nil {
			err = errCanceled
		}
	}
	if s.committed == 0 {
		return err
	}
	e := pgerror.As(err)
	if e == nil {
		s.logger().Error("statement failed with an internal error", "error", err)
		e = pgerror.OpaqueInternal()
	}
	copied := *e
	if copied.Detail != "" {
		copied.Detail += "\n"
	}
	copied.Detail += s.committedDetail()
	return &copied
}

// committedDetail returns the error detail that lists which earlier statements have already taken effect.
func (s *Session) committedDetail() string {
	switch {
	case s.committed < s.executed && s.committed == 1:
		return "The first of the statements that were sent together with it has taken effect."
	case s.committed < s.executed:
		return fmt.Sprintf("The first %d of the statements that were sent together with it have taken effect.", s.committed)
	case s.committed == 1:
		return "The statement before it, which was sent together with it, has taken effect."
	}
	return fmt.Sprintf("The %d statements before it, which were sent together with it, have taken effect.", s.committed)
}

// severities ranks the levels of client_min_messages.
var severities = map[string]int{
	"DEBUG5": 0, "DEBUG4": 1, "DEBUG3": 2, "DEBUG2": 3, "DEBUG1": 4, "DEBUG": 4, "LOG": 5, "NOTICE": 6, "WARNING": 7, "ERROR": 8,
}

// notice sends a notice to the client, unless client_min_messages suppresses it.
func (s *Session) notice(severity, code, message string) {
	s.sendNotice(severity, pgerror.Error{Code: code, Message: message})
}

func (s *Session) sendNotice(severity string, e pgerror.Error) {
	if s.startup.Client == nil || s.tx.replaying || severity != "INFO" && severities[severity] < s.derived.minSeverity {
		return
	}
	s.startup.Client.Notice(session.Notice{Severity: severity, Error: e})
}

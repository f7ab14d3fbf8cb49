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
)

// Session is one client's session. It implements session.Session, whose rules
// hold: one goroutine at a time.
type Session struct {
	backend *Backend
	start   session.Startup
	disk    *spill.Account // for what does not fit into work_mem
	login   object.RoleID  // who has logged in; 0: somebody without a role, who may do anything
	acting  *catalog.Actor // see actor
	// database is the one that the session is in, if it is not the first one, and seen the newest catalog as
	// that has it.
	database object.OID
	seen     struct{ whole, in *catalog.Snapshot }
	// named are the roles that SET ROLE and SET SESSION AUTHORIZATION have named, as they were then.
	named map[string]object.RoleID
	// security overrides the current role while the session runs another role's code; see runAs.
	security securityContext

	values map[string]string // parameters that were set, by lower-case name
	locals map[string]string // those that end with the transaction
	resets map[string]string // what RESET goes back to, where it is not the built-in value
	now    current           // what follows from the parameters

	statements map[string]*statement // the unnamed one under ""
	kept       memory.Hold           // for the statements
	setTo      memory.Hold           // for the values of parameters, and for those that they had in the transaction
	weighed    int64                 // of it, when the last transaction had ended; -1: parameters were set since
	planning   memory.Hold           // for what is planned and executed, until Sync
	growth     memory.Hold           // for what the last statement that was bound takes beyond that
	computed   memory.Hold           // for values that expressions have made for one row
	input      datum.Format          // see inputFormat
	output     datum.Format          // see Format
	meter      valueMeter            // of output
	skimmed    []*statement          // of the simple query that is executed, as they were read
	portals    map[string]*portal
	active     *portal // the one that Execute runs
	room       *portal // a closed portal, to be used again
	bound      uint64  // portals that were made; see portal.serial

	functions    expr.Session    // what session functions answer
	ctx          context.Context // of the call that runs; for pg_sleep and nextval
	began        time.Time       // that call
	sequences    map[object.OID]int64
	lastSequence object.OID // that has given a value last
	sizes        tableSizes
	contention   contention
	activity     *activity
	temporary    temporary
	advisory     advisoryLocks
	effects      *effects         // of the statement that is computing; nil: none is
	listener     *notify.Listener // nil: it never listened

	tx transaction
	// alone says that the statement which is executed is the only one of its implicit
	// transaction.
	alone bool
	// executed counts statements since the last Sync or COMMIT, committed those among
	// them that have taken effect already, because one came that is always a transaction
	// of its own.
	executed, committed int
	closed              bool
}

// current is what follows from the parameters. What it points to is not changed
// (but for the time in format): executions hold it.
type current struct {
	format   *datum.Format
	settings *execute.Settings
	timeout  time.Duration // of statements
	idle     time.Duration // of a client that is in no transaction
	idleIn   time.Duration // of one that is in one
	level    int           // of messages that the client wants; see severities
	plan     planSettings
	// owner is whose session it is, and acting as whom it executes.
	owner, acting identity
	path          searchPath // see Session.catalog
	noRowSecurity bool       // row_security is off: what it would hide rows from is refused

	isolation            string // of transactions to come, as are the next
	readOnly, deferrable bool
}

func (s *Session) logger() *slog.Logger { return s.backend.cfg.Logger }

// Format says how values are written as text now.
func (s *Session) Format() *datum.Format {
	s.output, s.meter = *s.now.format, valueMeter{timeout: s.now.timeout}
	s.output.Meter = &s.meter
	return &s.output
}

// valueMeter ends the reading of long parameters, and the writing of long results.
type valueMeter struct {
	ctx context.Context // see running.writing; nil: parameters are read
	// Parameters are read between two calls of the session, so they have a time-out of their own.
	timeout time.Duration
	since   time.Time
}

// Context implements session.Meter.
func (m *valueMeter) Context() context.Context { return m.ctx }

// Spend implements datum.Meter.
func (m *valueMeter) Spend(int64) error {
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

// IdleLimit is how long a client may be silent.
func (s *Session) IdleLimit() (time.Duration, *pgerror.Error) {
	if s.tx.block == explicit {
		return s.now.idleIn, errIdleInTransaction
	}
	return s.now.idle, errIdle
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
	s.start.Client = nil // it hears nothing more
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
	s.backend.activities.close(s)
	s.statements = nil
	s.kept.Release()
	s.setTo.Release()
	s.planning.Release()
	s.growth.Release()
	s.computed.Release()
}

// begin prepares for a call that executes something. The returned context ends
// with the statement's time-out; end must be called.
func (s *Session) begin(ctx context.Context) (context.Context, func()) {
	s.began = s.backend.deps.Clock.Now()
	s.functions.StatementTime = datum.Micros(s.began)
	s.enter(untilSync)
	s.now.format.Now = s.functions.TransactionTime
	if s.now.timeout <= 0 {
		s.ctx = ctx
		return ctx, s.end
	}
	limited, cancel := s.within(ctx)
	s.ctx = limited
	return limited, func() { cancel(); s.end() }
}

// within returns a context that ends with the statement's time-out.
func (s *Session) within(ctx context.Context) (context.Context, context.CancelFunc) {
	if s.now.timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, s.now.timeout, errTimeout)
}

func (s *Session) end() { s.ctx = nil }

// reserve takes the memory of a value that an expression is about to make.
func (s *Session) reserve(bytes int64) error {
	ctx := s.ctx
	if ctx == nil {
		ctx = context.Background()
	}
	return s.computed.Add(ctx, bytes)
}

// inputFormat is what literals are read with: those that take much more than their text are counted.
func (s *Session) inputFormat() *datum.Format {
	s.input = *s.now.format
	s.input.Reserve = s.now.settings.Reserve
	return &s.input
}

// errTimeout is what ends a statement that takes too long.
var errTimeout = pgerror.New(pgerror.QueryCanceled, "canceling statement due to statement timeout")

var errCanceled = pgerror.New(pgerror.QueryCanceled, "canceling statement due to user request")

// clientError is the error that the client is told: a cause of cancelling
// instead of the context's error, and what has taken effect before.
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
		s.logger().Error("a statement failed with an internal error", "error", err)
		e = pgerror.Logged()
	}
	copied := *e
	if copied.Detail != "" {
		copied.Detail += "\n"
	}
	copied.Detail += s.effect()
	return &copied
}

// effect tells which statements took effect where a later one has failed.
func (s *Session) effect() string {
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

// severities order the levels of client_min_messages.
var severities = map[string]int{
	"DEBUG5": 0, "DEBUG4": 1, "DEBUG3": 2, "DEBUG2": 3, "DEBUG1": 4, "DEBUG": 4, "LOG": 5, "NOTICE": 6, "WARNING": 7, "ERROR": 8,
}

// notice tells the client something, if it wants to hear it.
func (s *Session) notice(severity, code, message string) {
	s.tell(severity, pgerror.Error{Code: code, Message: message})
}

func (s *Session) tell(severity string, e pgerror.Error) {
	if s.start.Client == nil || s.tx.replaying || severity != "INFO" && severities[severity] < s.now.level {
		return
	}
	s.start.Client.Notice(session.Notice{Severity: severity, Error: e})
}

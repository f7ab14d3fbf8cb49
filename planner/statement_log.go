package planner

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/counters"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/usage"
)

// maxLoggedBytes is the length at which statements are truncated in the slow statement log.
const maxLoggedBytes = 2000

// statementTimer measures one call of the client that executes a statement, for the node's workload counts and for
// the slow statement log.
type statementTimer struct {
	s     *Session
	began time.Time
	// threshold is log_min_duration_statement at the start of the call. waits is nil if the log is off.
	threshold time.Duration
	waits     *waits.Recorder
}

// startTimer returns a timer, and a context that records waits if the log is on. The caller sets the timer's start
// time.
func (s *Session) startTimer(ctx context.Context) (context.Context, statementTimer) {
	t := statementTimer{s: s, threshold: s.settings.derived.logMinDuration}
	if t.threshold >= 0 {
		ctx, t.waits = waits.Record(ctx)
	}
	return ctx, t
}

// beginStatement is like beginCall, and also starts a timer.
func (s *Session) beginStatement(ctx context.Context) (context.Context, statementTimer, func()) {
	ctx, t := s.startTimer(ctx)
	ctx, end := s.beginCall(ctx)
	t.began = s.frame.began
	return ctx, t, end
}

// succeeded records a statement that has completed or is suspended.
func (t statementTimer) succeeded(text string, done session.Completion) {
	kind := usage.KindOf(done.Tag)
	if done.Suspended {
		kind = usage.Select
	}
	took := t.elapsed()
	if !t.s.conn.Untracked {
		t.s.backend.workload.Count(t.s.conn.PID, kind, took)
	}
	if t.isSlow(took) {
		t.log(text, took)
	}
}

// failed records a statement that has failed with err, which is the error that the client receives.
func (t statementTimer) failed(text string, err error) {
	took := t.elapsed()
	code := t.s.countFailure(took, err)
	// These errors can occur before the whole text is parsed, so it may contain a secret outside a string constant.
	unparsed := code == pgerror.SyntaxError || code == pgerror.FeatureNotSupported || code == pgerror.InFailedSQLTransaction
	if t.isSlow(took) && !unparsed {
		t.log(text, took, "sqlstate", code)
	}
}

// logStep logs a message of the extended protocol other than Execute if it was slow. It does not count as a statement.
func (t statementTimer) logStep(step, text string) {
	if took := t.elapsed(); t.isSlow(took) {
		t.log(text, took, "step", step)
	}
}

func (t statementTimer) isSlow(took time.Duration) bool { return t.waits != nil && took >= t.threshold }

func (t statementTimer) elapsed() time.Duration { return t.s.backend.deps.Clock.Now().Sub(t.began) }

// countFailure adds a failed statement to the node's workload counts, and returns its SQLSTATE.
func (s *Session) countFailure(took time.Duration, err error) (sqlstate string) {
	sqlstate = pgerror.InternalError
	if e := pgerror.As(err); e != nil {
		sqlstate = e.Code
	}
	if !s.conn.Untracked {
		s.backend.workload.Count(s.conn.PID, usage.Failed, took)
		s.backend.workload.CountError(sqlstate)
	}
	if sqlstate == pgerror.DeadlockDetected {
		s.count(counters.Deadlocks)
	}
	return sqlstate
}

// log writes to the slow statement log. It omits the statement's constants and comments, because they may contain
// passwords, the credentials in a backup's URL, or the values of rows.
func (t statementTimer) log(text string, took time.Duration, details ...any) {
	about := append([]any{"duration", waits.Round(took), "waits", t.waits.String()}, details...)
	normal, _ := lexer.Normalize(context.Background(), text[:min(len(text), 16*maxLoggedBytes)], maxLoggedBytes)
	if lexer.MayHoldCredentials(normal) { // a URL in double quotes is an identifier, not a constant
		normal = lexer.Redact(normal, "")
	}
	c := &t.s.conn
	t.s.backend.cfg.SlowStatements.Warn("slow statement", append(about, "statement", normal, "user", c.User, "database", c.Database, "client", c.Remote, "pid", c.PID)...)
}

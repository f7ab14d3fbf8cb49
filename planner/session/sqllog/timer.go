package sqllog

import (
	"context"
	"time"

	"github.com/ssmr/ssmr/internal/observe/waits"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
	"github.com/ssmr/ssmr/planner/sysviews/counters"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// MaxLoggedBytes is the length at which statements are truncated in the slow statement log.
const MaxLoggedBytes = 2000

// Timer measures one call of the client that executes a statement, for the node's workload counts and for
// the slow statement log.
type Timer struct {
	log   *Log
	Began time.Time
	// threshold is log_min_duration_statement at the start of the call. waits is nil if the log is off.
	threshold time.Duration
	waits     *waits.Recorder
}

// StartTimer returns a timer, and a context that records waits if the log is on. The caller sets the timer's start
// time.
func (l *Log) StartTimer(ctx context.Context) (context.Context, Timer) {
	t := Timer{log: l, threshold: l.Settings.Derived.LogMinDuration}
	if t.threshold >= 0 {
		ctx, t.waits = waits.Record(ctx)
	}
	return ctx, t
}

// Succeeded records a statement that has completed or is suspended.
func (t Timer) Succeeded(text string, done session.Completion) {
	kind := usage.KindOf(done.Tag)
	if done.Suspended {
		kind = usage.Select
	}
	took := t.elapsed()
	if !t.log.Conn.Untracked {
		t.log.Workload.Count(t.log.Conn.PID, kind, took)
	}
	if t.isSlow(took) {
		t.write(text, took)
	}
}

// Failed records a statement that has failed with err, which is the error that the client receives.
func (t Timer) Failed(text string, err error) {
	took := t.elapsed()
	code := t.log.CountFailure(took, err)
	// These errors can occur before the whole text is parsed, so it may contain a secret outside a string constant.
	unparsed := code == pgerror.SyntaxError || code == pgerror.FeatureNotSupported || code == pgerror.InFailedSQLTransaction
	if t.isSlow(took) && !unparsed {
		t.write(text, took, "sqlstate", code)
	}
}

// LogStep logs a message of the extended protocol other than Execute if it was slow. It does not count as a statement.
func (t Timer) LogStep(step, text string) {
	if took := t.elapsed(); t.isSlow(took) {
		t.write(text, took, "step", step)
	}
}

func (t Timer) isSlow(took time.Duration) bool { return t.waits != nil && took >= t.threshold }

func (t Timer) elapsed() time.Duration { return t.log.Clock.Now().Sub(t.Began) }

// CountFailure adds a failed statement to the node's workload counts, and returns its SQLSTATE.
func (l *Log) CountFailure(took time.Duration, err error) (sqlstate string) {
	sqlstate = pgerror.InternalError
	if e := pgerror.As(err); e != nil {
		sqlstate = e.Code
	}
	if !l.Conn.Untracked {
		l.Workload.Count(l.Conn.PID, usage.Failed, took)
		l.Workload.CountError(sqlstate)
	}
	if sqlstate == pgerror.DeadlockDetected {
		l.Settings.Derived.Execution.Counters.Add(counters.Deadlocks, 1)
	}
	return sqlstate
}

// write writes to the slow statement log. It omits the statement's constants and comments, because they may contain
// passwords, the credentials in a backup's URL, or the values of rows.
func (t Timer) write(text string, took time.Duration, details ...any) {
	about := append([]any{"duration", waits.Round(took), "waits", t.waits.String()}, details...)
	normal, _ := lexer.Normalize(context.Background(), text[:min(len(text), 16*MaxLoggedBytes)], MaxLoggedBytes)
	if lexer.MayHoldCredentials(normal) { // a URL in double quotes is an identifier, not a constant
		normal = lexer.Redact(normal, "")
	}
	c := t.log.Conn
	t.log.StatementLogger.Warn("slow statement", append(about, "statement", normal, "user", c.User, "database", c.Database, "client", c.Remote, "pid", c.PID)...)
}

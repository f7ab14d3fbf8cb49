package planner

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/resource/quota"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/activity"
)

// connection describes the client of a session and sends notices to it.
type connection struct {
	session.Startup
	realDatabase string // like Database, but never an alias; empty without a login

	owner    quota.Owner     // the role whose quotas apply
	disk     *spill.Account  // temporary files for data that exceeds work_mem
	activity *activity.Entry // the session's row in pg_stat_activity
	replay   *replayLog      // notices are suppressed while it is being replayed
	notices  noticeCounter
	query    string // the text of the client's current statement

	minSeverity int               // client_min_messages, as a value from severities
	output      datum.Format      // storage for the result of outputFormat
	meter       cancellationMeter // meter of output
	closed      bool
}

func (c *connection) auditedDatabase() string { return cmp.Or(c.realDatabase, c.Database) }

// outputFormat returns a copy of f whose conversions can be canceled. The copy is valid until the next call.
func (c *connection) outputFormat(f *datum.Format, timeout time.Duration) *datum.Format {
	c.output, c.meter = *f, cancellationMeter{timeout: timeout}
	c.output.Meter = &c.meter
	return &c.output
}

// cancellationMeter is a datum.WorkMeter that interrupts the parsing of large parameters and the output of large
// results after a cancellation or timeout.
type cancellationMeter struct {
	ctx context.Context // from statementRun.outputContext; nil while parameters are parsed
	// The timeout and since fields limit the time spent parsing parameters. That parsing happens between calls into
	// the session, so there is no context to carry a deadline.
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

// severities ranks the levels of client_min_messages.
var severities = map[string]int{
	"DEBUG5": 0, "DEBUG4": 1, "DEBUG3": 2, "DEBUG2": 3, "DEBUG1": 4, "DEBUG": 4, "LOG": 5, "NOTICE": 6, "WARNING": 7, "ERROR": 8,
}

// notice sends a notice to the client, unless client_min_messages suppresses it.
func (c *connection) notice(severity, code, message string) {
	c.sendNotice(severity, pgerror.Error{Code: code, Message: message})
}

func (c *connection) sendNotice(severity string, e pgerror.Error) {
	if c.Client == nil || c.replay.running || severity != "INFO" && severities[severity] < c.minSeverity {
		return
	}
	if c.notices.next() {
		c.Client.Notice(session.Notice{Severity: severity, Error: e})
	}
}

// noticeCounter keeps a restarted statement from repeating its notices. A new attempt skips as many notices as the
// earlier attempts have sent.
type noticeCounter struct{ raised, sent int64 }

// next counts a notice and reports whether it must be sent.
func (n *noticeCounter) next() bool {
	if n.raised++; n.raised <= n.sent {
		return false
	}
	n.sent = n.raised
	return true
}

// rewind is called before a restart, with the state in which the statement began.
func (n *noticeCounter) rewind(start noticeCounter) { n.raised = start.raised }

// finish stops skipping notices when a statement ends, unless an enclosing statement was still skipping them.
func (n *noticeCounter) finish(start noticeCounter) {
	if start.raised == start.sent {
		n.raised = n.sent
	}
}

// severityOf returns the severity that PostgreSQL uses for a notice with the given SQLSTATE. It is WARNING for class
// 01 and for invalid_parameter_value, and NOTICE otherwise.
func severityOf(code string) string {
	if strings.HasPrefix(code, "01") || code == pgerror.InvalidParameterValue {
		return "WARNING"
	}
	return "NOTICE"
}

// copier returns the client's COPY interface, or an error if the client does not support COPY.
func (c *connection) copier() (session.Copier, error) {
	copier, ok := c.Client.(session.Copier)
	if !ok {
		return nil, pgerror.NotSupported("COPY by this client")
	}
	return copier, nil
}

// chargeTo makes the session use the quotas of a role, or none if role is 0.
func (c *connection) chargeTo(role object.RoleID) {
	c.owner = quota.Owner(role)
	c.Memory.SetOwner(memory.Owner(role))
	c.disk.SetOwner(c.owner)
}

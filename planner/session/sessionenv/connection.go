package sessionenv

import (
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
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/sysviews/activity"
)

// Connection describes the client of a session and sends notices to it.
type Connection struct {
	session.Startup

	Owner    quota.Owner         // the role whose quotas apply
	Disk     *spill.Account      // temporary files for data that exceeds work_mem
	Activity *activity.Entry     // the session's row in pg_stat_activity
	Replay   *txnblock.ReplayLog // notices are suppressed while it is being replayed
	Notices  NoticeCounter
	Query    string // the text of the client's current statement

	minSeverity int               // client_min_messages, as a value from severities
	output      datum.Format      // storage for the result of OutputFormat
	Meter       CancellationMeter // meter of output
	Closed      bool
}

// OutputFormat returns a copy of f whose conversions can be canceled. The copy is valid until the next call.
func (c *Connection) OutputFormat(f *datum.Format, timeout time.Duration) *datum.Format {
	c.output = *f
	c.Meter = CancellationMeter{timeout: timeout}
	c.output.Meter = &c.Meter
	return &c.output
}

// CancellationMeter is a datum.WorkMeter that interrupts the parsing of large parameters and the output of large
// results after a cancellation or timeout.
type CancellationMeter struct {
	Ctx context.Context // cancels the output of rows; nil while parameters are parsed
	// The timeout and since fields limit the time spent parsing parameters. That parsing happens between calls into
	// the session, so there is no context to carry a deadline.
	timeout time.Duration
	since   time.Time
}

// Context implements session.Meter.
func (m *CancellationMeter) Context() context.Context { return m.Ctx }

// Spend implements datum.WorkMeter.
func (m *CancellationMeter) Spend(int64) error {
	switch {
	case m.Ctx != nil:
		return context.Cause(m.Ctx)
	case m.since.IsZero():
		m.since = time.Now()
	case m.timeout > 0 && time.Since(m.since) > m.timeout:
		return ErrTimeout
	}
	return nil
}

// severities ranks the levels of client_min_messages.
var severities = map[string]int{
	"DEBUG5": 0, "DEBUG4": 1, "DEBUG3": 2, "DEBUG2": 3, "DEBUG1": 4, "DEBUG": 4, "LOG": 5, "NOTICE": 6, "WARNING": 7, "ERROR": 8,
}

// Notice sends a notice to the client, unless client_min_messages suppresses it.
func (c *Connection) Notice(severity, code, message string) {
	c.SendNotice(severity, pgerror.Error{Code: code, Message: message})
}

// SendNotice is like Notice, for a message that has further fields.
func (c *Connection) SendNotice(severity string, e pgerror.Error) {
	if c.Client == nil || c.Replay.Running || severity != "INFO" && severities[severity] < c.minSeverity {
		return
	}
	if c.Notices.next() {
		c.Client.Notice(session.Notice{Severity: severity, Error: e})
	}
}

// NoticeCounter keeps a restarted statement from repeating its notices. A new attempt skips as many notices as the
// earlier attempts have sent.
type NoticeCounter struct{ raised, sent int64 }

// next counts a notice and reports whether it must be sent.
func (n *NoticeCounter) next() bool {
	n.raised++
	if n.raised <= n.sent {
		return false
	}
	n.sent = n.raised
	return true
}

// Rewind is called before a restart, with the state in which the statement began.
func (n *NoticeCounter) Rewind(start NoticeCounter) { n.raised = start.raised }

// Finish stops skipping notices when a statement ends, unless an enclosing statement was still skipping them.
func (n *NoticeCounter) Finish(start NoticeCounter) {
	if start.raised == start.sent {
		n.raised = n.sent
	}
}

// SeverityOf returns the severity that PostgreSQL uses for a notice with the given SQLSTATE. It is WARNING for class
// 01 and for invalid_parameter_value, and NOTICE otherwise.
func SeverityOf(code string) string {
	if strings.HasPrefix(code, "01") || code == pgerror.InvalidParameterValue {
		return "WARNING"
	}
	return "NOTICE"
}

// Copier returns the client's COPY interface, or an error if the client does not support COPY.
func (c *Connection) Copier() (session.Copier, error) {
	copier, ok := c.Client.(session.Copier)
	if !ok {
		return nil, pgerror.NotSupported("COPY by this client")
	}
	return copier, nil
}

// ChargeTo makes the session use the quotas of a role, or none if role is 0.
func (c *Connection) ChargeTo(role object.RoleID) {
	c.Owner = quota.Owner(role)
	c.Memory.SetOwner(memory.Owner(role))
	c.Disk.SetOwner(c.Owner)
}

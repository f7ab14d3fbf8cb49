package sqllog

import (
	"log/slog"

	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/sysviews/usage"
)

// Log records the statements of one session.
type Log struct {
	AuditLogger     *slog.Logger // nil if auditing is off
	StatementLogger *slog.Logger // for log_statement and log_min_duration_statement
	Workload        *usage.Workload
	Clock           execute.Clock

	Conn       *sessionenv.Connection
	Frame      *sessionenv.Frame
	Identity   *sessionenv.Identity
	Settings   *sessionenv.Settings
	Statements *prepared.Set
}

// logAttrs returns the attributes that identify the session in a log record.
func (l *Log) logAttrs() []any {
	return []any{"user", l.Conn.User, "role", l.Identity.Acting.Name, "database", l.Conn.Database, "client", l.Conn.Remote}
}

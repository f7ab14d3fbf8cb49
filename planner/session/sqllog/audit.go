package sqllog

import (
	"cmp"
	"errors"
	"log/slog"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/operations/publication"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// MaxAuditedBytes is the length at which statements are truncated in the audit log.
const MaxAuditedBytes = 2000

// Audit logs the outcome of MOVE, LIMIT, BACKUP, RESTORE, or a statement that changes the cluster, the schema, roles or
// privileges. It redacts passwords, S3 URLs and the options of placement policies, which may contain secrets. p is nil
// if planning failed.
func (l *Log) Audit(st *prepared.Statement, p *plan.Plan, err error) {
	log := l.AuditLogger
	if log == nil || errors.Is(err, routing.ErrReplan) || errors.Is(err, routing.ErrRestart) {
		return
	}
	message, secret := "schema change", "password"
	switch st.Subject() {
	case ast.DataSubject, ast.SessionSubject, ast.TransactionSubject, ast.MaintenanceSubject:
		return
	case ast.PlacementPolicySubject:
		secret = ""
	case ast.RoleSubject:
		message = "role change"
	case ast.PrivilegeSubject:
		message = "privilege change"
	case ast.ClusterSubject:
		message = "cluster change"
	case ast.MoveSubject:
		message, secret = "move", "" // redact all strings, which are row values
	case ast.LimitSubject:
		message, secret = "limit change", ""
	case ast.BackupSubject:
		message = "backup"
	case ast.RestoreSubject:
		message = "restore"
	}
	text := lexer.Redact(cmp.Or(st.Text, st.PartOf), secret)
	about := l.logAttrs()
	if p != nil {
		about = append(about, "command", p.Tag)
	}
	about = append(about, "statement", text[:min(len(text), MaxAuditedBytes)])
	logOutcome(log, message, err, about)
}

// AuditRoleChange logs an attempt to change the session's role or session authorization.
func (l *Log) AuditRoleChange(parameter, value string, err error) {
	if log := l.AuditLogger; log != nil {
		logOutcome(log, "change of "+parameter, err, []any{"user", l.Conn.User, "role", l.Identity.Acting.Name, "to", value,
			"database", l.Conn.Database, "client", l.Conn.Remote})
	}
}

// AuditReplication logs the outcome of a replication command, or of a function that changes a slot. It logs the parsed
// command, because a client could pad the text until the names are truncated.
func (l *Log) AuditReplication(c *publication.Command, err error) {
	log := l.AuditLogger
	if log == nil {
		return
	}
	about := append(l.logAttrs(), "command", c.Name[:min(len(c.Name), MaxAuditedBytes)])
	if c.Slot != "" {
		about = append(about, "slot", c.Slot[:min(len(c.Slot), MaxAuditedBytes)])
	}
	if c.Publications != nil {
		about = append(about, "publications", strings.Join(c.Publications, ","), "lsn", c.Start.String())
	}
	logOutcome(log, "replication command", err, about)
}

func logOutcome(log *slog.Logger, message string, err error, about []any) {
	if err == nil {
		log.Info(message, about...)
		return
	}
	code := pgerror.InternalError
	if e := pgerror.As(err); e != nil {
		code = e.Code
	}
	log.Warn(message+" refused", append(about, "sqlstate", code)...)
}

package planner

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/dialect/lexer"
	"github.com/ssmr/ssmr/planner/execute/routing"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/publication"
)

// maxAuditedBytes is the length at which statements are truncated in the audit log.
const maxAuditedBytes = 2000

// audit logs the outcome of MOVE, BACKUP, RESTORE, or a statement that changes the cluster, the schema, roles or
// privileges. It redacts passwords, S3 URLs and the options of placement policies, which may contain secrets. p is nil
// if planning failed.
func (r *statementRun) audit(p *plan.Plan, err error) {
	s, st := r.s, r.st
	log := s.backend.cfg.Audit
	if log == nil || errors.Is(err, routing.ErrReplan) || errors.Is(err, routing.ErrRestart) {
		return
	}
	message, secret := "schema change", "password"
	switch st.subject() {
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
	case ast.BackupSubject:
		message = "backup"
	case ast.RestoreSubject:
		message = "restore"
	}
	text := lexer.Redact(cmp.Or(st.text, st.partOf), secret)
	about := s.logAttrs()
	if p != nil {
		about = append(about, "command", p.Tag)
	}
	about = append(about, "statement", text[:min(len(text), maxAuditedBytes)])
	logOutcome(log, message, err, about)
}

// audit logs an attempt to change the session's role or session authorization.
func (ident *identity) audit(parameter, value string, err error) {
	if log := ident.backend.cfg.Audit; log != nil {
		logOutcome(log, "change of "+parameter, err, []any{"user", ident.conn.User, "role", ident.acting.name, "to", value,
			"database", ident.conn.auditedDatabase(), "client", ident.conn.Remote})
	}
}

// logAttrs returns the attributes that identify the session in a log record.
func (s *Session) logAttrs() []any {
	return []any{"user", s.conn.User, "role", s.identity.acting.name, "database", s.conn.auditedDatabase(), "client", s.conn.Remote}
}

// auditReplication logs the outcome of a replication command, or of a function that changes a slot. It logs the parsed
// command, because a client could pad the text until the names are truncated.
func (s *Session) auditReplication(c *publication.Command, err error) {
	log := s.backend.cfg.Audit
	if log == nil {
		return
	}
	about := append(s.logAttrs(), "command", c.Name[:min(len(c.Name), maxAuditedBytes)])
	if c.Slot != "" {
		about = append(about, "slot", c.Slot[:min(len(c.Slot), maxAuditedBytes)])
	}
	if c.Publications != nil {
		about = append(about, "publications", strings.Join(c.Publications, ","), "lsn", c.Start.String())
	}
	logOutcome(log, "replication command", err, about)
}

// auditedStreamer records a stream before its first row is sent, because a stream may never end.
type auditedStreamer struct {
	session.Streamer
	started func()
}

// CopyBoth implements session.Streamer.
func (a auditedStreamer) CopyBoth(ctx context.Context, receive func([]byte) error, send func(context.Context) error) error {
	a.started()
	return a.Streamer.CopyBoth(ctx, receive, send)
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

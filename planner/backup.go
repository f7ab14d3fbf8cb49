package planner

import (
	"context"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/backups"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/portals"
	"github.com/ssmr/ssmr/planner/txnblock"
)

// backupColumns returns the result columns of BACKUP and RESTORE.
func backupColumns() []session.Column {
	return []session.Column{
		{Name: "backup_id", Type: datum.Text}, {Name: "tables", Type: datum.Int8}, {Name: "rows", Type: datum.Int8}, {Name: "bytes", Type: datum.Int8},
	}
}

// backup executes BACKUP.
func (r *statementRun) backup(ctx context.Context, st *ast.Backup) error {
	return r.runBackupEngine(ctx, "BACKUP", func(e *backups.Engine, s backups.Session) (backups.Result, error) {
		if st.Database != "" && st.Database == s.Alias {
			s.InitialDatabase = st.Database
		}
		return e.Backup(ctx, s, st.URL, st.Database)
	})
}

// restore executes RESTORE.
func (r *statementRun) restore(ctx context.Context, st *ast.Restore) error {
	return r.runBackupEngine(ctx, "RESTORE", func(e *backups.Engine, s backups.Session) (backups.Result, error) {
		if r.s.tx.Modes.ReadOnly {
			return backups.Result{}, txnblock.ErrReadOnly(&plan.Plan{Tag: "RESTORE"}, nil)
		}
		req := backups.RestoreRequest{URL: st.URL, ID: st.ID, Database: st.Database, NewName: st.NewName}
		if st.AsOf != nil {
			at, err := parseInstant(*st.AsOf, s.Settings.Format)
			if err != nil {
				return backups.Result{}, err
			}
			req.AsOf = &at
		}
		return e.Restore(ctx, s, req)
	})
}

// parseInstant parses the argument of AS OF, which is a timestamptz or "latest".
func parseInstant(text string, f *datum.Format) (hlc.Timestamp, error) {
	if strings.EqualFold(text, "latest") {
		return backups.Latest, nil
	}
	value, err := datum.ParseText(text, datum.TimestampTZ, f)
	if err != nil {
		if e := pgerror.As(err); e != nil {
			e.WithHint("Specify a time such as '2026-03-14 09:26:53+00', or 'latest'.")
		}
		return 0, err
	}
	first, last := datum.Micros(hlc.Timestamp(0).Time()), datum.Micros(backups.Latest.Time())-1
	return hlc.At(time.UnixMicro(min(max(value.Int(), first), last) - first)), nil
}

// runBackupEngine checks that the session may run BACKUP or RESTORE, calls run and sets the statement's result.
func (r *statementRun) runBackupEngine(ctx context.Context, tag string, run func(*backups.Engine, backups.Session) (backups.Result, error)) (err error) {
	s := r.s
	defer func() { r.s.log.Audit(r.st, &plan.Plan{Tag: tag}, err) }()
	engine := s.backend.deps.Backups
	if engine == nil {
		return pgerror.NotSupported("%s here", tag)
	}
	if err := s.admin().BeginSuperuserStatement(ctx, tag); err != nil {
		return err
	}
	result, err := run(engine, s.backupSession())
	if err != nil {
		return err
	}
	s.batch.committed = s.batch.executed + 1
	row := []datum.Datum{datum.NewText(result.ID), datum.NewInt(result.Tables), datum.NewInt(result.Rows), datum.NewInt(result.Bytes)}
	r.result, r.columns = &portals.StaticResult{CommandTag: tag, Rows: [][]datum.Datum{row}}, backupColumns()
	return nil
}

func (s *Session) backupSession() backups.Session {
	var alias string
	if s.catalog.Database == 0 {
		alias = s.conn.Database
	}
	return backups.Session{
		User: s.identity.Acting.Name, InitialDatabase: s.backend.firstDatabase(), Alias: alias,
		Settings: s.settings.Derived.Execution,
	}
}

package admin

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/hlc"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner/execute/txn"
	"github.com/ssmr/ssmr/planner/operations/backups"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// BackupColumns returns the result columns of BACKUP and RESTORE.
func BackupColumns() []session.Column {
	return []session.Column{
		{Name: "backup_id", Type: datum.Text}, {Name: "tables", Type: datum.Int8}, {Name: "rows", Type: datum.Int8}, {Name: "bytes", Type: datum.Int8},
	}
}

// Backup executes BACKUP.
func (s *Statements) Backup(ctx context.Context, st *ast.Backup) (*portals.StaticResult, error) {
	return s.runBackupEngine(ctx, "BACKUP", func(as backups.Session) (backups.Result, error) {
		req := backups.BackupRequest{URL: st.URL, Database: st.Database}
		if st.Group != nil {
			req.Database, req.Group = s.databaseName(), s.groupRequest(st.Group)
		}
		return s.Backups.Backup(ctx, as, req)
	})
}

// Restore executes RESTORE.
func (s *Statements) Restore(ctx context.Context, st *ast.Restore) (*portals.StaticResult, error) {
	return s.runBackupEngine(ctx, "RESTORE", func(as backups.Session) (backups.Result, error) {
		if s.Tx.Modes.ReadOnly {
			return backups.Result{}, txnblock.ErrReadOnly(&plan.Plan{Tag: "RESTORE"}, nil)
		}
		req := backups.RestoreRequest{URL: st.URL, Cluster: st.Cluster, ID: st.ID, Database: st.Database, NewName: st.NewName}
		if st.AsOf != nil {
			at, err := parseInstant(*st.AsOf, as.Settings.Format)
			if err != nil {
				return backups.Result{}, err
			}
			req.AsOf = &at
		}
		if st.Group != nil {
			req.Database, req.Group = cmp.Or(st.Database, s.databaseName()), s.groupRequest(st.Group)
		}
		as.Begin = s.beginRestoreTxn
		defer func() { s.Tx.Txn = nil }()
		return s.Backups.Restore(ctx, as, req)
	})
}

// beginRestoreTxn implements backups.Session.Begin. The restore can start again unnoticed, so it loses all deadlocks.
func (s *Statements) beginRestoreTxn() *txn.Transaction {
	opts := s.Tx.Options(false)
	opts.Isolation = txn.ReadCommitted
	opts.LosesDeadlocks = true
	s.Tx.Replay.Disable()
	s.Tx.Txn = s.Tx.Begin(opts)
	return s.Tx.Txn
}

// databaseName returns the name that the session's database has in a backup.
func (s *Statements) databaseName() string {
	if d := s.Catalog.Current().Definitions.Get(s.Catalog.Database); d != nil {
		return d.Name
	}
	return s.InitialDatabase
}

// groupRequest qualifies the name of a placement group. If the search path has no such group, it may still be in the schema
// public of a backup.
func (s *Statements) groupRequest(key *ast.GroupKey) *backups.GroupRequest {
	req := &backups.GroupRequest{Schema: key.Name.Schema, Name: key.Name.Name, Columns: key.Columns, Values: key.Values}
	snap := s.Names.Snapshot()
	for _, schema := range s.Names.Path.Schemas {
		if req.Schema == "" && snap.TablesByGroupName(schema, req.Name, 0) != nil {
			req.Schema = snap.SchemaName(schema)
		}
	}
	req.Schema = cmp.Or(req.Schema, "public")
	return req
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

// runBackupEngine checks that the session may run BACKUP or RESTORE, calls run and returns the statement's result.
func (s *Statements) runBackupEngine(ctx context.Context, tag string, run func(backups.Session) (backups.Result, error)) (*portals.StaticResult, error) {
	if s.Backups == nil {
		return nil, pgerror.NotSupported("%s here", tag)
	}
	if err := s.beginSuperuserStatement(ctx, tag); err != nil {
		return nil, err
	}
	result, err := run(s.backupSession())
	if err != nil {
		return nil, err
	}
	row := []datum.Datum{datum.NewText(result.ID), datum.NewInt(result.Tables), datum.NewInt(result.Rows), datum.NewInt(result.Bytes)}
	return &portals.StaticResult{CommandTag: tag, Rows: [][]datum.Datum{row}}, nil
}

// CopyDatabase executes a CREATE DATABASE that has a template to copy. c is the root of p.
func (s *Statements) CopyDatabase(ctx context.Context, p *plan.Plan, c *plan.ChangeDefinitions) error {
	switch {
	case s.Backups == nil:
		return pgerror.NotSupported("copying a database here")
	case s.Tx.Modes.ReadOnly:
		return txnblock.ErrReadOnly(p, nil)
	case !s.Tx.OutsideBlock():
		return txnblock.ErrNotInTransaction(p.Tag)
	}
	if err := s.Executor.CheckPrivileges(ctx, p, s.Settings.Derived.Execution); err != nil {
		return err
	}
	if err := s.CommitEarly(ctx); err != nil {
		return err
	}
	return s.Backups.Copy(ctx, s.backupSession(), backups.CopyRequest{Template: c.Template, Database: c.Change.Set[0], Owner: c.Change.Owner})
}

func (s *Statements) backupSession() backups.Session {
	return backups.Session{User: s.Identity.CurrentUser(), InitialDatabase: s.InitialDatabase, Settings: s.Settings.Derived.Execution}
}

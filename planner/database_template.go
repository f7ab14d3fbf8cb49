package planner

import (
	"context"
	"fmt"
	"strings"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/backups"
	"github.com/ssmr/ssmr/planner/plan"
	"github.com/ssmr/ssmr/planner/portals"
	"github.com/ssmr/ssmr/planner/txnblock"
)

// copyDatabase executes a CREATE DATABASE that has a template to copy. c is the root of p.
func (r *statementRun) copyDatabase(ctx context.Context, p *plan.Plan, c *plan.ChangeDefinitions) (err error) {
	s, engine := r.s, r.s.backend.deps.Backups
	defer func() { r.s.log.Audit(r.st, p, err) }()
	switch {
	case engine == nil:
		return pgerror.NotSupported("copying a database here")
	case s.tx.Modes.ReadOnly:
		return txnblock.ErrReadOnly(p, nil)
	case !s.tx.OutsideBlock():
		return txnblock.ErrNotInTransaction(p.Tag)
	}
	if err := s.backend.deps.Executor.CheckPrivileges(ctx, p, s.settings.Derived.Execution); err != nil {
		return err
	}
	if err := s.commitEarly(ctx); err != nil {
		return err
	}
	if err := engine.Copy(ctx, s.backupSession(), backups.CopyRequest{Template: c.Template, Database: c.Change.Set[0], Owner: c.Change.Owner}); err != nil {
		return err
	}
	s.batch.committed = s.batch.executed + 1
	r.result, r.columns = &portals.StaticResult{CommandTag: p.Tag}, nil
	return nil
}

// alterDatabases completes an UPDATE of pg_database, by running ALTER DATABASE for each row of its execution.
func (r *statementRun) alterDatabases(ctx context.Context) error {
	changes, err := r.readDatabaseChanges(ctx)
	if r.stop(); err != nil {
		return err
	}
	params := r.params // they belong to the query, not to the substatements
	defer func() { r.params = params }()
	r.params = nil
	return r.runCompound(ctx, func(ctx context.Context) error {
		for _, change := range changes {
			if _, err := r.runSubstatement(ctx, change); err != nil {
				return err
			}
		}
		r.result = &portals.StaticResult{CommandTag: fmt.Sprint("UPDATE ", len(changes))}
		return nil
	})
}

func (r *statementRun) readDatabaseChanges(ctx context.Context) (changes []*ast.AlterDatabase, _ error) {
	if !r.s.identity.Actor().Superuser {
		return nil, pgerror.New(pgerror.InsufficientPrivilege, "permission denied for table pg_database")
	}
	for {
		row, ok, err := r.result.Next(ctx)
		if err != nil || !ok {
			return changes, err
		}
		if row[1].IsNull() || row[2].IsNull() {
			return nil, pgerror.New(pgerror.NotNullViolation, "null value in relation \"pg_database\" violates not-null constraint")
		}
		changes = append(changes, &ast.AlterDatabase{
			Name:    ast.Ident{Name: strings.Clone(row[0].Text())},
			Options: &ast.DatabaseOptions{IsTemplate: new(row[1].Bool()), AllowConnections: new(row[2].Bool())},
		})
	}
}

package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/operations/admin"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/syntax/dialect/lexer"
)

// admin returns the executor of the session's administrative statements.
func (s *Session) admin() *admin.Statements {
	b := s.backend
	return &admin.Statements{
		Executor: b.deps.Executor, Sizes: &b.sizes, Jobs: b.jobs, Backups: b.deps.Backups, Control: b.deps.Admin, InitialDatabase: b.cfg.Database,
		Conn: &s.conn, Tx: &s.tx, Catalog: &s.catalog, Identity: &s.identity, Names: &s.names, Settings: &s.settings, CommitEarly: s.commitEarly,
	}
}

// changeCluster executes ALTER CLUSTER, ALTER NODE or MOVE DATABASE, whose name is command.
func (r *statementRun) changeCluster(ctx context.Context, command string, tree ast.Statement) error {
	return r.endStandalone(command, r.s.admin().ChangeCluster(ctx, command, tree))
}

// endStandalone records and audits the outcome of a statement that is a transaction of its own. It returns err.
func (r *statementRun) endStandalone(command string, err error) error {
	s := r.s
	if err == nil {
		s.batch.committed = s.batch.executed + 1
	}
	s.log.Audit(r.st, &plan.Plan{Tag: command}, err)
	return err
}

// endBackup is endStandalone for BACKUP and RESTORE, which have a result.
func (r *statementRun) endBackup(command string, result *portals.StaticResult, err error) error {
	if err == nil {
		r.result, r.columns = result, admin.BackupColumns()
	}
	return r.endStandalone(command, err)
}

// restore executes RESTORE. A restore in place may call the functions of a table's owner, so current_query must not show them
// the credentials in the URL.
func (r *statementRun) restore(ctx context.Context, st *ast.Restore) error {
	r.s.conn.Query = lexer.Redact(r.s.conn.Query, "password")
	var result *portals.StaticResult
	err := r.trackEffects(func() (err error) {
		result, err = r.s.admin().Restore(ctx, st)
		return err
	})
	r.s.batch.tookEffect = err == nil
	return r.endBackup("RESTORE", result, err)
}

// copyDatabase executes a CREATE DATABASE that has a template to copy. c is the root of p.
func (r *statementRun) copyDatabase(ctx context.Context, p *plan.Plan, c *plan.ChangeDefinitions) error {
	err := r.s.admin().CopyDatabase(ctx, p, c)
	if err == nil {
		r.result, r.columns = &portals.StaticResult{CommandTag: p.Tag}, nil
	}
	return r.endStandalone(p.Tag, err)
}

// reindex executes REINDEX. It is a compound statement if any index must be rebuilt.
func (r *statementRun) reindex(ctx context.Context, st *ast.Reindex) error {
	statements := r.s.admin()
	target, err := statements.CheckReindex(st)
	if err != nil {
		return err
	}
	list := statements.IndexesToRebuild(st, target)
	if list == nil {
		return nil
	}
	return r.runCompound(ctx, func(ctx context.Context) error {
		for _, rebuild := range list {
			if _, err := r.runSubstatement(ctx, rebuild); err != nil {
				return err
			}
		}
		return nil
	})
}

// showPlacementAdvice executes SHOW PLACEMENT ADVICE.
func (r *statementRun) showPlacementAdvice(ctx context.Context, st *ast.ShowPlacementAdvice) error {
	result, err := r.s.admin().ShowPlacementAdvice(ctx, st)
	if err == nil {
		r.result, r.columns = result, admin.AdviceColumns(st)
	}
	return err
}

// applyPlacementAdvice executes APPLY PLACEMENT ADVICE.
func (r *statementRun) applyPlacementAdvice(ctx context.Context, st *ast.ApplyPlacementAdvice) (err error) {
	s := r.s
	defer func() { s.log.Audit(r.st, &plan.Plan{Tag: admin.ApplyAdviceTag}, err) }()
	if s.backend.deps.Rewrites == nil {
		return pgerror.NotSupported("%s here", admin.ApplyAdviceTag)
	}
	return s.admin().ApplyPlacementAdvice(ctx, st, s.runRewrite)
}

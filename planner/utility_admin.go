package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/admin"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/plan"
)

// admin returns the executor of the session's administrative statements.
func (s *Session) admin() *admin.Statements {
	b := s.backend
	return &admin.Statements{
		Executor: b.deps.Executor, Sizes: &b.sizes, Jobs: b.jobs, Control: b.deps.Admin, InitialDatabase: b.firstDatabase(),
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

package admin

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/planner/operations/backups"
	"github.com/ssmr/ssmr/planner/operations/jobs"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/session/planning"
	"github.com/ssmr/ssmr/planner/session/sessionenv"
	"github.com/ssmr/ssmr/planner/session/txnblock"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// Statements executes the administrative statements of a session. It has no state of its own.
type Statements struct {
	Executor        *execute.Executor
	Sizes           *planning.TableSizes
	Jobs            *jobs.Registry
	Backups         *backups.Engine // nil if the node cannot take backups
	Control         ClusterControl  // nil if the cluster cannot be changed
	InitialDatabase string          // the name of the cluster's first database

	Conn        *sessionenv.Connection
	Tx          *txnblock.Block
	Catalog     *sessionenv.Catalog
	Identity    *sessionenv.Identity
	Names       *sessionenv.Names
	Settings    *sessionenv.Settings
	CommitEarly func(context.Context) error // commits the preceding statements of an implicit transaction
}

// beginSuperuserStatement prepares for a statement that only a superuser may run, and only outside a transaction block.
// It commits the preceding statements of an implicit transaction.
func (s *Statements) beginSuperuserStatement(ctx context.Context, tag string) error {
	if err := s.Tx.RejectInBlock(tag); err != nil {
		return err
	}
	if !s.Identity.Actor().Superuser {
		return pgerror.New(pgerror.InsufficientPrivilege, "must be superuser to run %s", tag)
	}
	return s.CommitEarly(ctx)
}

// CancelJob executes CANCEL JOB. It runs outside transactions, because the job's cleanup could wait for their locks.
func (s *Statements) CancelJob(ctx context.Context, st *ast.CancelJob) error {
	const tag = "CANCEL JOB"
	if s.Tx.Modes.ReadOnly {
		return txnblock.ErrReadOnly(&plan.Plan{Tag: tag}, nil)
	}
	if err := s.Tx.RejectInBlock(tag); err != nil {
		return err
	}
	if err := s.CommitEarly(ctx); err != nil {
		return err
	}
	return s.Jobs.Cancel(ctx, s.Identity.Actor(), st.ID)
}

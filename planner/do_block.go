package planner

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
)

// blockSavepoint names the savepoint of a DO block that has exception handlers. The NUL byte prevents clients from
// using the same name.
const blockSavepoint = "\x00block"

// do executes DO. The statements of the block run as if they were in an explicit transaction.
func (s *Session) do(ctx context.Context, d *ast.Do) error {
	s.tx.replay.disable()
	kind, alone := s.tx.block, s.frame.alone
	s.tx.block, s.frame.alone = explicitBlock, false
	defer func() {
		if s.frame.alone = alone; kind == implicitBlock {
			kind = multiStatementBlock
		}
		s.tx.block = kind
	}()
	s.tx.ensure()
	return blockInterpreter{s}.doBlock(ctx, &d.Body)
}

// blockInterpreter executes the PL/pgSQL statements of a DO block in a session.
type blockInterpreter struct{ s *Session }

// doBlock executes a block. If a handler catches an error, the block's changes are rolled back before the handler
// runs.
func (in blockInterpreter) doBlock(ctx context.Context, b *ast.Block) error {
	if len(b.Handlers) == 0 {
		return in.doSteps(ctx, b.Steps)
	}
	if err := in.s.tx.savepoint(blockSavepoint); err != nil {
		return err
	}
	failed := in.doSteps(ctx, b.Steps)
	if failed == nil {
		return in.s.releaseSavepoint(blockSavepoint)
	}
	e := pgerror.As(failed)
	if e == nil || ctx.Err() != nil {
		return failed
	}
	for i := range b.Handlers {
		if !slices.ContainsFunc(b.Handlers[i].Codes, func(code string) bool {
			return code == e.Code || code == "" && e.Code != pgerror.QueryCanceled
		}) {
			continue
		}
		if err := in.s.rollbackTo(blockSavepoint); err != nil {
			return err
		}
		if err := in.s.releaseSavepoint(blockSavepoint); err != nil {
			return err
		}
		return in.doSteps(ctx, b.Handlers[i].Steps)
	}
	return failed
}

func (in blockInterpreter) doSteps(ctx context.Context, steps []ast.BlockStep) error {
	for i := range steps {
		if err := in.doStep(ctx, &steps[i]); err != nil {
			return err
		}
	}
	return nil
}

func (in blockInterpreter) doStep(ctx context.Context, step *ast.BlockStep) error {
	switch {
	case step.Block != nil:
		return in.doBlock(ctx, step.Block)
	case step.Raise != nil:
		x := step.Raise
		e := pgerror.Error{Code: x.Code, Message: x.Message, Detail: x.Detail, Hint: x.Hint}
		if x.Severity == "ERROR" {
			return &e
		}
		in.s.conn.sendNotice(x.Severity, e)
		return nil
	case step.Branches == nil:
		_, err := in.doSQL(ctx, step.SQL)
		return err
	}
	for _, b := range step.Branches {
		holds := b.Condition == ""
		if !holds {
			var err error
			if holds, err = in.doSQL(ctx, b.Condition); err != nil {
				return err
			}
		}
		if holds {
			return in.doSteps(ctx, b.Steps)
		}
	}
	return nil
}

// doSQL executes one SQL statement of a block. The boolean result is true if the statement's last row consists of
// the single value true. The interpreter uses this result to evaluate conditions.
func (in blockInterpreter) doSQL(ctx context.Context, text string) (holds bool, err error) {
	st := &statement{text: text}
	if err := in.s.planner.analyze(ctx, st); err != nil {
		return false, withoutPosition(err)
	}
	switch st.tree.(type) {
	case *ast.Copy, *ast.Do, *ast.Begin, *ast.Commit, *ast.Rollback, *ast.Savepoint, *ast.Release, *ast.RollbackTo:
		return false, pgerror.NotSupported("this statement in DO")
	}
	if len(st.description.Params) > 0 {
		return false, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $1")
	}
	r := &statementRun{s: in.s, st: st}
	defer r.close()
	if err := r.start(ctx); err != nil {
		return false, withoutPosition(err)
	}
	for {
		row, more, err := r.next(ctx)
		if err != nil || !more {
			return holds, withoutPosition(err)
		}
		holds = len(row) == 1 && row[0].Bool()
	}
}

// withoutPosition removes the position from an error. The position refers to a statement inside the block, so it
// would be meaningless to the client.
func withoutPosition(err error) error {
	e := pgerror.As(err)
	if e == nil || e.Position == 0 {
		return err
	}
	copied := *e
	copied.Position = 0
	return &copied
}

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
	s.disableReplay()
	kind, alone := s.tx.block, s.singleStatement
	s.tx.block, s.singleStatement = explicitBlock, false
	defer func() {
		if s.singleStatement = alone; kind == implicitBlock {
			kind = multiStatementBlock
		}
		s.tx.block = kind
	}()
	s.ensureTxn()
	return s.doBlock(ctx, &d.Body)
}

// doBlock executes a block. If a handler catches an error, the block's changes are rolled back before the handler
// runs.
func (s *Session) doBlock(ctx context.Context, b *ast.Block) error {
	if len(b.Handlers) == 0 {
		return s.doSteps(ctx, b.Steps)
	}
	if err := s.savepoint(blockSavepoint); err != nil {
		return err
	}
	failed := s.doSteps(ctx, b.Steps)
	if failed == nil {
		return s.releaseSavepoint(blockSavepoint)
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
		if err := s.rollbackTo(blockSavepoint); err != nil {
			return err
		}
		if err := s.releaseSavepoint(blockSavepoint); err != nil {
			return err
		}
		return s.doSteps(ctx, b.Handlers[i].Steps)
	}
	return failed
}

func (s *Session) doSteps(ctx context.Context, steps []ast.BlockStep) error {
	for i := range steps {
		if err := s.doStep(ctx, &steps[i]); err != nil {
			return err
		}
	}
	return nil
}

func (s *Session) doStep(ctx context.Context, step *ast.BlockStep) error {
	switch {
	case step.Block != nil:
		return s.doBlock(ctx, step.Block)
	case step.Raise != nil:
		x := step.Raise
		e := pgerror.Error{Code: x.Code, Message: x.Message, Detail: x.Detail, Hint: x.Hint}
		if x.Severity == "ERROR" {
			return &e
		}
		s.sendNotice(x.Severity, e)
		return nil
	case step.Branches == nil:
		_, err := s.doSQL(ctx, step.SQL)
		return err
	}
	for _, b := range step.Branches {
		holds := b.Condition == ""
		if !holds {
			var err error
			if holds, err = s.doSQL(ctx, b.Condition); err != nil {
				return err
			}
		}
		if holds {
			return s.doSteps(ctx, b.Steps)
		}
	}
	return nil
}

// doSQL executes one SQL statement of a block. holds reports whether the statement returned true.
func (s *Session) doSQL(ctx context.Context, text string) (holds bool, err error) {
	st := &statement{text: text}
	if err := s.analyze(ctx, st); err != nil {
		return false, withoutPosition(err)
	}
	switch st.tree.(type) {
	case *ast.Copy, *ast.Do, *ast.Begin, *ast.Commit, *ast.Rollback, *ast.Savepoint, *ast.Release, *ast.RollbackTo:
		return false, pgerror.NotSupported("this statement in DO")
	}
	if len(st.description.Params) > 0 {
		return false, pgerror.New(pgerror.UndefinedParameter, "there is no parameter $1")
	}
	r := &statementRun{s: s, st: st}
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

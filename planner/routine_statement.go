package planner

import (
	"context"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/execute/delegation"
	"github.com/ssmr/ssmr/planner/execute/stmt"
	"github.com/ssmr/ssmr/planner/routines/calls"
	"github.com/ssmr/ssmr/planner/routines/routine"
	"github.com/ssmr/ssmr/planner/session/portals"
	"github.com/ssmr/ssmr/planner/session/prepared"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// routineStatements runs the statements of routines. It implements calls.Runner.
type routineStatements struct{ s *Session }

// Run implements calls.Runner.
func (x routineStatements) Run(ctx context.Context, st *prepared.Statement, nonAtomic bool, demand calls.Demand) (*routine.Result, error) {
	s := x.s
	if class := ast.ClassOf(st.Tree); s.isProxy && (class.Subject != ast.DataSubject || !class.BindsEarly) { // not a query or DML
		return nil, delegation.ErrUnsuitable
	}
	r := &statementRun{s: s, st: st, nonAtomic: nonAtomic, streams: st.Cursor || demand.Loop, effects: s.frame.Effects.Nested()}
	streamed := false
	defer func() {
		s.contacted.add(r.execution)
		if !streamed {
			r.close()
		}
		r.passEffects()
	}()
	if err := r.start(ctx); err != nil {
		return nil, err
	}
	result := &routine.Result{}
	var err error
	if streamed = r.worksOnFetch(); streamed {
		result.Rows = s.streamRows(r, demand)
	} else if result.Rows, err = r.bufferForRoutine(ctx, demand.MaxRows); err != nil {
		return nil, err
	}
	if st.Cursor && r.columns != nil {
		result.Rows = &portals.CursorRows{Rows: result.Rows, Text: st.Text, Plan: r.plan, Columns: r.columns, OpenedAt: r.openedAt}
	}
	result.Columns = calls.RowTypeOf(r.columns)
	if r.plan != nil {
		result.Outputs = r.plan.OutputArgs
		result.IsSuffix = r.plan.ReturnsSuffix
		result.Domains = r.plan.Domains
	}
	result.Tag, result.RowCount = calls.SplitTag(r.result.Tag(r.rowCount), r.rowCount)
	return result, nil
}

// passEffects hands the side effects so far to the calling statement, which undoes them if it is restarted.
func (r *statementRun) passEffects() {
	r.s.frame.Effects.Merge(&r.effects)
	r.effects = r.s.frame.Effects.Nested()
}

// bufferForRoutine runs the statement to its end and returns its rows. If maxRows is positive, a query ends after that many rows.
func (r *statementRun) bufferForRoutine(ctx context.Context, maxRows int64) (routine.Rows, error) {
	var result routine.Rows = &portals.StaticResult{}
	var rows *stmt.RowBuffer
	if r.columns != nil {
		rows = stmt.NewRowBuffer(ctx, r.s.settings.Derived.Execution)
		result = rows
	}
	for maxRows <= 0 || r.rowCount < maxRows || r.plan == nil || !r.plan.ReadOnly {
		row, ok, err := r.next(ctx)
		if ok && rows != nil {
			if !r.st.Cursor { // a cursor's rows have extra key columns at the end
				row = row[:len(r.columns)]
			}
			err = rows.Add(ctx, row)
		}
		if err != nil {
			result.Close()
			return nil, err
		}
		if !ok {
			break
		}
	}
	return result, nil
}

// EndTransaction implements calls.Runner.
func (x routineStatements) EndTransaction(ctx context.Context, commit, chain bool) (err error) {
	s := x.s
	if err := s.bufferPinnedStreams(ctx); err != nil {
		return err
	}
	if commit {
		// No exception block is active, so an error reaches the client's statement. That statement still has its
		// transaction block, and can be restarted.
		if err := s.commitWrites(ctx); err != nil {
			return err
		}
		s.batch.committed = s.batch.executed
	}
	s.portals.DetachPinned()
	modes := s.tx.Modes
	if commit {
		err = s.commit(ctx)
	} else {
		s.rollback()
	}
	s.enterBlock()
	if chain {
		s.tx.Modes = modes
	}
	s.tx.Replay.Disable()
	s.functions.TransactionTime = datum.Micros(s.backend.deps.Clock.Now())
	s.settings.Derived.Format.Now = s.functions.TransactionTime
	return err
}

// RollbackTo implements calls.Runner.
func (x routineStatements) RollbackTo(name string) error { return x.s.rollbackTo(name) }

// ReleaseSavepoint implements calls.Runner.
func (x routineStatements) ReleaseSavepoint(name string) error { return x.s.releaseSavepoint(name) }

package plan

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/expr"
)

// FetchLockStage returns the stage that can lock the rows of a query as they are fetched: a *Scan, a *Sort of one, or a
// *LockRows. The stages above it read nothing from its snapshot. It returns nil if the query must take its locks together.
//
// A query with LIMIT is excluded, because it asks for a batch. So is a join that waits for its locks: it restarts if a row
// has changed, which is impossible once a row has been fetched.
func (p *Plan) FetchLockStage(accessesTables RoutineTest) Stage {
	steps, source := p.fetchSteps(accessesTables)
	if slices.ContainsFunc(steps, func(s rowStep) bool { return s.dropsRows }) {
		return nil
	}
	switch s := source.(type) {
	case *Scan:
		if s.CanLockOnFetch() {
			return s
		}
	case *Sort:
		if scan, ok := s.Input.(*Scan); ok && scan.CanLockOnFetch() {
			return s
		}
	case *LockRows:
		if s.Limit == nil && s.SkipsLocked() {
			return s
		}
	}
	return nil
}

// rowStep describes a stage that passes on each input row before it reads the next one.
type rowStep struct {
	input     Stage
	exprs     []expr.Expr // evaluated for each row
	dropsRows bool
	limit     *Limit // the stage, if it is one
}

// rowStepOf returns false if s is another kind of stage.
func rowStepOf(s Stage) (rowStep, bool) {
	switch s := s.(type) {
	case *TrimColumns:
		return rowStep{input: s.Input}, true
	case *Project:
		return rowStep{input: s.Input, exprs: s.Exprs}, true
	case *Filter:
		return rowStep{input: s.Input, exprs: []expr.Expr{s.Cond}, dropsRows: true}, !s.OneTime
	case *Limit:
		return rowStep{input: s.Input, dropsRows: true, limit: s}, true
	}
	return rowStep{}, false
}

// fetchSteps returns the topmost stages of a query, as far as they can run while its rows are fetched, and the stage below
// them. Both are nil if the plan is not a query, or has a data-modifying CTE.
func (p *Plan) fetchSteps(accessesTables RoutineTest) (steps []rowStep, source Stage) {
	q, ok := p.Root.(*Query)
	if !ok || p.HasModifyingCTE() {
		return nil, nil
	}
	for source = q.Stage; ; {
		step, ok := rowStepOf(source)
		if !ok || slices.ContainsFunc(step.exprs, accessesTables.readsSnapshot) {
			return steps, source
		}
		steps, source = append(steps, step), step.input
	}
}

// StreamedCalls returns the routine calls that s makes for a row only when that row is requested. It may omit some.
func (p *Plan) StreamedCalls(s Stage) (calls []*expr.RoutineCall) {
	for {
		if shared, ok := s.(*SharedScan); ok {
			s = p.Shared[shared.Number]
			continue
		}
		step, ok := rowStepOf(s)
		if !ok {
			return calls
		}
		for _, x := range step.exprs {
			calls = append(calls, expr.Routines(x)...)
		}
		s = step.input
	}
}

// RoutineTest reports whether a call may access a table.
type RoutineTest func(*expr.RoutineCall) bool

func (accessesTables RoutineTest) readsSnapshot(x expr.Expr) bool {
	reads := func(c *expr.RoutineCall) bool { return c.Volatility == expr.Stable && accessesTables(c) }
	return expr.HasSubquery(x) || expr.HasStableRoutine(x) && slices.ContainsFunc(expr.Routines(x), reads)
}

// Demand describes how a stage that locks rows is read by an enclosing query, which may stop before the last row.
type Demand struct {
	// Limits lists Limit stages that receive every row of the stage. If there are none, the stage locks one row at a time.
	Limits []*Limit
	// Sort, if not nil, is the stage directly above a scan. The scan sorts in its place, and locks the rows in that order.
	Sort *Sort
}

// RowsNeeded returns the lesser of own and the number of rows that d needs. -1 stands for all rows. d may be nil.
func (d *Demand) RowsNeeded(env *expr.Env, own int64) (int64, error) {
	if d == nil {
		return own, nil
	}
	for _, l := range d.Limits {
		n, err := l.RowsNeeded(env)
		if err != nil {
			return 0, err
		}
		if own < 0 || n >= 0 && n < own {
			own = n
		}
	}
	return own, nil
}

// CanLockOnFetch reports whether s locks several rows, and can lock each one when it is read.
func (s *Scan) CanLockOnFetch() bool {
	return s.Lock != nil && s.LockedBy == nil && s.Limit == nil && s.Goal == nil && !s.Access.byOneUniqueKey()
}

// FetchCallInput returns the stage whose rows a cursor stores when it is opened, so that the stages above it can call their
// volatile functions as the rows are fetched. Those stages read nothing that the transaction could change in between. It returns
// nil if the query has no such calls.
func (p *Plan) FetchCallInput(accessesTables RoutineTest) (input Stage) {
	if p.LocksRows || p.RowLock() != nil {
		return nil
	}
	steps, source := p.fetchSteps(accessesTables)
	for _, s := range steps {
		if s.limit != nil && !canStoreBelow(s.limit, source) {
			break
		}
		if slices.ContainsFunc(s.exprs, expr.HasVolatileSessionCall) {
			input = s.input
		}
	}
	if v, ok := source.(*Values); ok && len(v.Rows) <= 1 && input == source { // there are no further rows to spare
		return nil
	}
	return input
}

// canStoreBelow reports whether a cursor may compute all rows of source, although a limit needs only some. Other sources could be
// endless. A limit of one row spares no call.
func canStoreBelow(limit *Limit, source Stage) bool {
	if count, ok := limit.Count.(*expr.Const); ok && !count.Value.IsNull() && count.Value.Int() <= 1 {
		return false
	}
	switch source.(type) {
	case *Scan, *Sort, *Values:
		return true
	}
	return false
}

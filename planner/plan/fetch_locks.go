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
func (p *Plan) FetchLockStage() Stage {
	q, ok := p.Root.(*Query)
	if !ok || p.HasModifyingCTE() {
		return nil
	}
	for stage := q.Stage; ; {
		switch s := stage.(type) {
		case *TrimColumns:
			stage = s.Input
			continue
		case *Project:
			if stage = s.Input; !slices.ContainsFunc(s.Exprs, readsSnapshot) {
				continue
			}
		case *Scan:
			if canLockOnFetch(s) {
				return s
			}
		case *Sort:
			if scan, ok := s.Input.(*Scan); ok && canLockOnFetch(scan) {
				return s
			}
		case *LockRows:
			if s.Limit == nil && s.SkipsLocked() {
				return s
			}
		}
		return nil
	}
}

func readsSnapshot(x expr.Expr) bool { return expr.HasSubquery(x) || expr.HasStableRoutine(x) }

func canLockOnFetch(s *Scan) bool {
	return s.Lock != nil && s.LockedBy == nil && s.Limit == nil && s.Goal == nil && !s.Access.byOneUniqueKey()
}

// FetchCallInput returns the stage whose rows a cursor stores when it is opened, so that the stages above it can call their
// volatile functions as the rows are fetched. Those stages read nothing that the transaction could change in between. It returns
// nil if the query has no such calls.
func (p *Plan) FetchCallInput() (input Stage) {
	q, ok := p.Root.(*Query)
	if !ok || p.HasModifyingCTE() || p.LocksRows || p.RowLock() != nil {
		return nil
	}
	for stage := q.Stage; ; {
		var exprs []expr.Expr
		switch s := stage.(type) {
		case *TrimColumns:
			stage = s.Input
		case *Project:
			stage, exprs = s.Input, s.Exprs
		case *Filter:
			if stage, exprs = s.Input, []expr.Expr{s.Cond}; s.OneTime {
				return input
			}
		case *Values:
			if len(s.Rows) <= 1 && input == stage { // there are no further rows to spare
				return nil
			}
			return input
		default:
			return input
		}
		if slices.ContainsFunc(exprs, readsSnapshot) {
			return input
		}
		if slices.ContainsFunc(exprs, expr.HasVolatileSessionCall) {
			input = stage
		}
	}
}

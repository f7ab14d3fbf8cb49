package search

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// minMergeJoinRows is the smallest row count at which building a hash table costs more than merging the partitions'
// ordered streams.
const minMergeJoinRows = 50_000

// mergeScans turns s into a merge join if both sides scan tables whose primary keys begin with the join keys. It
// reports whether it did so.
func mergeScans(s *plan.Join) bool {
	left, right := scanBelow(s.Left), scanBelow(s.Right)
	if !readsInOrder(left) || !readsInOrder(right) {
		return false
	}
	type pair struct {
		left, right expr.Expr
		place       int // position in the left table's primary key
	}
	pairs := make([]pair, len(s.LeftKeys))
	for i, k := range s.LeftKeys {
		pairs[i] = pair{left: k, right: s.RightKeys[i]}
		if c := normalize.UnderlyingColumn(k); c != nil {
			pairs[i].place, _ = normalize.KeyColumn(left.Table, left.Program.Project[c.Index])
		}
	}
	slices.SortStableFunc(pairs, func(a, b pair) int { return cmp.Compare(a.place, b.place) })
	var leftKeys, rightKeys []expr.Expr
	for _, p := range pairs {
		leftKeys, rightKeys = append(leftKeys, p.left), append(rightKeys, p.right)
	}
	scans, orders := []*plan.Scan{left, right}, [][]command.SortKey{ascendingOrder(leftKeys), ascendingOrder(rightKeys)}
	for i, scan := range scans {
		if _, ok := access.MatchesKeyOrder(scan, orders[i]); !ok || orders[i] == nil {
			return false
		}
	}
	for i, scan := range scans {
		scan.Program.OrderBy, scan.Program.KeyOrder, scan.Order = orders[i], true, orders[i]
	}
	s.LeftKeys, s.RightKeys, s.Sorted = leftKeys, rightKeys, true
	return true
}

// mergeSorted turns s into a merge join by sorting both sides, if its keys are columns. It reports whether it did
// so.
func mergeSorted(s *plan.Join) bool {
	left, right := ascendingOrder(s.LeftKeys), ascendingOrder(s.RightKeys)
	if left == nil || right == nil {
		return false
	}
	s.Left, s.Right, s.Sorted = &plan.Sort{Input: s.Left, Order: left}, &plan.Sort{Input: s.Right, Order: right}, true
	return true
}

// ascendingOrder returns the ascending sort order on keys, or nil if a key is not a column.
func ascendingOrder(keys []expr.Expr) (order []command.SortKey) {
	for _, k := range keys {
		c := normalize.UnderlyingColumn(k)
		if c == nil {
			return nil
		}
		order = append(order, command.SortKey{Column: c.Index})
	}
	return order
}

// scanBelow returns s if it is a scan, or the scan below s if there are only filters above that scan. Otherwise it
// returns nil.
func scanBelow(s plan.Stage) *plan.Scan {
	for {
		filter, ok := s.(*plan.Filter)
		if !ok {
			scan, _ := s.(*plan.Scan)
			return scan
		}
		s = filter.Input
	}
}

// readsInOrder reports whether s is a plain scan of key ranges that has no order assigned yet.
func readsInOrder(s *plan.Scan) bool {
	if s == nil || s.Lock != nil || s.Limit != nil || s.Order != nil || s.Joined != nil {
		return false
	}
	p, a := &s.Program, s.Access
	return len(p.Project) == s.Columns && !p.Distinct && len(p.GroupBy)+len(p.Aggregates) == 0 && !a.IsPointLookup() && a.Entries == nil && a.Lookup == nil
}

package optimize

import (
	"cmp"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/planner/plan"
)

// manyKept is from how many rows on a hash table costs more than it does to merge the streams of the partitions.
const manyKept = 50_000

// mergeScans makes a merge join of one whose sides are tables with primary keys that begin with the keys of the join, and
// reports whether it is one.
func mergeScans(s *plan.Join) bool {
	left, right := scanBelow(s.Left), scanBelow(s.Right)
	if !readsInOrder(left) || !readsInOrder(right) {
		return false
	}
	type pair struct {
		left, right expr.Expr
		place       int // in the primary key on the left
	}
	pairs := make([]pair, len(s.LeftKeys))
	for i, k := range s.LeftKeys {
		pairs[i] = pair{left: k, right: s.RightKeys[i]}
		if c := keptColumn(k); c != nil {
			pairs[i].place, _ = keyColumn(left.Table, left.Program.Project[c.Index])
		}
	}
	slices.SortStableFunc(pairs, func(a, b pair) int { return cmp.Compare(a.place, b.place) })
	var leftKeys, rightKeys []expr.Expr
	for _, p := range pairs {
		leftKeys, rightKeys = append(leftKeys, p.left), append(rightKeys, p.right)
	}
	scans, orders := []*plan.Scan{left, right}, [][]command.Order{orderOf(leftKeys), orderOf(rightKeys)}
	for i, scan := range scans {
		if _, ok := keyOrder(scan, orders[i]); !ok || orders[i] == nil {
			return false
		}
	}
	for i, scan := range scans {
		scan.Program.OrderBy, scan.Program.KeyOrder, scan.Order = orders[i], true, orders[i]
	}
	s.LeftKeys, s.RightKeys, s.Sorted = leftKeys, rightKeys, true
	return true
}

// mergeSorted makes a merge join of one whose keys are columns, by sorting both sides, and reports whether it is one.
func mergeSorted(s *plan.Join) bool {
	left, right := orderOf(s.LeftKeys), orderOf(s.RightKeys)
	if left == nil || right == nil {
		return false
	}
	s.Left, s.Right, s.Sorted = &plan.Sort{Input: s.Left, Order: left}, &plan.Sort{Input: s.Right, Order: right}, true
	return true
}

// orderOf is the order of rows in which their keys ascend; nil where these are no columns.
func orderOf(keys []expr.Expr) (order []command.Order) {
	for _, k := range keys {
		c := keptColumn(k)
		if c == nil {
			return nil
		}
		order = append(order, command.Order{Column: c.Index})
	}
	return order
}

// scanBelow is the scan whose rows a stage gives, all or some; nil where there is none.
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

// readsInOrder reports whether a scan goes through ranges of keys, and nobody has asked for an order yet.
func readsInOrder(s *plan.Scan) bool {
	if s == nil || s.Lock != nil || s.Limit != nil || s.Order != nil || s.Joined != nil {
		return false
	}
	p, a := &s.Program, s.Access
	return len(p.Project) == s.Columns && !p.Distinct && len(p.GroupBy)+len(p.Aggregates) == 0 && !a.Keys() && a.Entries == nil && a.Lookup == nil
}

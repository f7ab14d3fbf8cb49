package access

import (
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/optimize/core"
	"github.com/ssmr/ssmr/planner/plans/optimize/normalize"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/plans/rule"
)

// MatchesKeyOrder reports whether order is the primary key order or its reverse. Key columns that are fixed to one
// value may be omitted.
func MatchesKeyOrder(s *plan.Scan, order []command.SortKey) (reverse, ok bool) {
	fixed := s.Access.FixedColumns()
	next := 0
	for _, o := range order {
		at, isKey := normalize.KeyColumn(s.Table, s.Program.Project[o.Column])
		if !isKey {
			return false, false
		}
		if at >= 0 && at < fixed {
			continue
		}
		next = max(next, fixed)
		if at != next || (next > fixed && reverse != o.Descending) {
			return false, false
		}
		reverse = o.Descending
		if next++; next == len(s.Table.PrimaryKey) {
			break // the key is unique, so later sort columns do not matter
		}
	}
	return reverse, true
}

// StartsWithKey reports whether order begins with the first primary key column that varies in a scan. It is used for orders
// that do not fully match the key order. A partition that scans in the right direction can then stop early.
func StartsWithKey(s *plan.Scan, order []command.SortKey) bool {
	return leadingKeyOrder(s, order) != nil
}

// startsWithReverseKey is like StartsWithKey, and requires that column to be descending.
func startsWithReverseKey(s *plan.Scan, order []command.SortKey) bool {
	first := leadingKeyOrder(s, order)
	return first != nil && first.Descending
}

// leadingKeyOrder returns the sort key that StartsWithKey looks for, or nil.
func leadingKeyOrder(s *plan.Scan, order []command.SortKey) *command.SortKey {
	fixed := s.Access.FixedColumns()
	if s.Access.InOneGroup() { // the partition notices that from the key range
		fixed = max(fixed, s.Table.Placement.Group.Columns)
	}
	for i, o := range order {
		switch at, isKey := normalize.KeyColumn(s.Table, s.Program.Project[o.Column]); {
		case !isKey || at > fixed:
			return nil
		case at == fixed:
			return &order[i]
		}
	}
	return nil
}

// LimitEachKey sets plan.Scan.KeyLimit for a scan whose keys are the elements of the given arrays. It returns false if the
// scan's ranges do not separate the keys.
func LimitEachKey(p *core.Planner, s *plan.Scan, limit *plan.Limit, arrays ...*expr.Param) bool {
	ranges := s.Access
	if KeyPaths(ranges) == nil {
		return false
	}
	if ranges.Lookup != nil {
		ranges = ranges.Lookup.Keys
	}
	if ranges.All || ranges == s.Access && ranges.IsPointLookup() {
		return false
	}
	for _, alt := range ranges.Alternatives {
		for _, array := range arrays {
			if !slices.ContainsFunc(alt.Prefix, func(v plan.KeyValues) bool { return v.Array == expr.Expr(array) }) {
				return false
			}
		}
	}
	if !p.Rules.Apply(rule.LimitMatches) {
		return false
	}
	s.KeyLimit, ranges.SeparateRanges = limit, true
	return true
}

// KeyPaths returns an access path and the paths that it uses for its keys, the most selective last. It returns nil if a path is a
// union or searches an inverted index.
func KeyPaths(a *plan.Access) []*plan.Access {
	if a.Or != nil || a.Optional != nil || a.Lookup != nil && (a.Lookup.Or != nil || a.Lookup.Terms != nil) {
		return nil
	}
	paths := []*plan.Access{a, a.ParentKeys, a.KeysInGroup, a.Entries}
	if a.Lookup != nil {
		paths = append(paths, a.Lookup.Keys)
	}
	return slices.DeleteFunc(paths, func(path *plan.Access) bool { return path == nil })
}

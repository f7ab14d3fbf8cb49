package validate

import (
	"slices"

	"github.com/ssmr/ssmr/planner/plans/plan"
)

func (c *checker) join(s *plan.Join) row {
	var left, right row
	c.binding(filterParams(s.Filter), func() { left = c.stage(s.Left) })
	bound := filterParams(s.RightFilter)
	for _, param := range s.LookupParams {
		bound = append(bound, param.Index)
	}
	c.binding(bound, func() { right = c.stage(s.Right) })
	if s.Fallback != nil {
		c.sameRow("a lookup and its fallback", right, c.stage(s.Fallback.Stage))
	}
	if s.LookupParams != nil {
		c.lookupParams(s, left)
	}
	return c.joinRows(s, left, right)
}

// filterParams returns the parameter of a Bloom filter, which may be nil.
func filterParams(f *plan.JoinBloomFilter) []int {
	if f == nil {
		return nil
	}
	return []int{f.Param.Index}
}

func (c *checker) lookupParams(s *plan.Join, left row) {
	values := s.LeftKeys
	if s.LookupValues != nil {
		values = s.LookupValues
	}
	if len(values) != len(s.LookupParams) {
		c.fail("a lookup join has %d values for %d parameters", len(values), len(s.LookupParams))
		return
	}
	for i, t := range c.exprs("a lookup join", left, values...) {
		if array, ok := t.Array(); ok && !s.OneByOne && !t.IsArray() {
			t = array
		}
		c.assignment("a lookup join", s.LookupParams[i].Index, t)
	}
}

// joinRows checks how a join compares its inputs, and returns its output row.
func (c *checker) joinRows(s *plan.Join, left, right row) row {
	c.sameRow("the keys of a join", c.exprs("the left key of a join", left, s.LeftKeys...), c.exprs("the right key of a join", right, s.RightKeys...))
	for _, f := range []*plan.JoinBloomFilter{s.Filter, s.RightFilter} {
		if f != nil && (f.Key < 0 || f.Key >= len(s.LeftKeys)) {
			c.fail("a Bloom filter has key %d of a join with %d keys", f.Key, len(s.LeftKeys))
		}
	}
	c.order("a join", left, s.Order)
	both := slices.Concat(left, right)
	c.condition("a join condition", both, s.Cond)
	if s.Kind.LeftOnly() {
		return left
	}
	return both
}

func (c *checker) apply(s *plan.Apply) row {
	left := c.stage(s.Left)
	var bound []int
	for _, b := range s.Bind {
		c.assignment("a nested loop", b.Param.Index, c.exprs("a nested loop", left, b.Value)[0])
		bound = append(bound, b.Param.Index)
	}
	var right row
	c.binding(bound, func() { right = c.stage(s.Right) })
	out := c.joinRows(&plan.Join{Kind: s.Kind, Cond: s.Cond}, left, right)
	if s.Fallback != nil {
		join := s.Fallback.Stage.(*plan.Join)
		c.sameRow("a nested loop and its fallback", out, c.joinRows(join, left, c.stage(join.Right)))
	}
	return out
}

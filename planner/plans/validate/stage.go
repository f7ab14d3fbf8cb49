package validate

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// stage checks a stage with its inputs, and returns its output row.
func (c *checker) stage(stage plan.Stage) row {
	switch s := stage.(type) {
	case *plan.Scan:
		return c.scan(s)
	case *plan.VirtualScan:
		var out row
		for _, column := range s.Table.Columns {
			out = append(out, column.Type)
		}
		c.rowLookup(out, s.Lookup)
		return out
	case *plan.PlacementHistory:
		c.access(s.Access)
		return make(row, s.Width())
	case *plan.CopyInput:
		return make(row, s.Columns)
	case *plan.Values:
		return c.values(s)
	case *plan.Series:
		c.exprs("a function in FROM", nil, s.Args...)
		return row{s.Type}
	case *plan.RowsFrom:
		var out row
		for _, series := range s.Series {
			out = append(out, c.stage(series)...)
		}
		if s.Ordinality {
			out = append(out, datum.Int8)
		}
		return out
	case *plan.Filter:
		input := c.stage(s.Input)
		if s.OneTime {
			c.condition("a one-time filter", nil, s.Cond)
		} else {
			c.condition("a filter", input, s.Cond)
		}
		return input
	case *plan.Project:
		return c.exprs("a projection", c.stage(s.Input), s.Exprs...)
	case *plan.TrimColumns:
		return c.leading("a trim", c.stage(s.Input), s.Columns)
	case *plan.Aggregate:
		return c.aggregate(s)
	case *plan.Distinct:
		input := c.stage(s.Input)
		c.leading("DISTINCT", input, s.Columns)
		c.order("DISTINCT", input, s.Presorted)
		return input
	case *plan.Sort:
		input := c.stage(s.Input)
		c.order("a sort", input, s.Order)
		c.limit(s.Limit)
		return input
	case *plan.Limit:
		input := c.stage(s.Input)
		c.limit(s)
		if s.WithTies {
			c.order("WITH TIES", input, s.Order)
		}
		return input
	case *plan.Window:
		return c.window(s)
	case *plan.ReadAhead:
		return c.stage(s.Input)
	case *plan.Materialize:
		var input row
		c.closed("a materialized relation", func() { input = c.stage(s.Input) })
		c.rowLookup(input, s.Lookup)
		return input
	case *plan.LockRows:
		return c.lockRows(s)
	case *plan.Colocated:
		out := c.stage(s.Joined)
		c.sameRow("the plans of a colocated join", out, c.stage(s.Separate))
		return out
	case *plan.Join:
		return c.join(s)
	case *plan.Apply:
		return c.apply(s)
	case *plan.SetOperation:
		left := c.stage(s.Left)
		c.sameRow("the inputs of a set operation", left, c.stage(s.Right))
		c.order("a merged union", left, s.Order)
		return left
	case *plan.SharedScan:
		return c.sharedScan(s)
	case *plan.WithScope:
		for _, number := range s.Shared {
			free := c.sharedQuery(number).free
			c.free = append(c.free, free...)
		}
		return c.stage(s.Input)
	case *plan.ModifyingCTE:
		return c.leading("a data-modifying WITH query", c.dml(s.Root), s.Columns)
	case *plan.Recursive:
		base := c.stage(s.Base)
		c.working[s.Number] = base
		c.sameRow("the terms of a recursive query", base, c.stage(s.Step))
		return base
	case *plan.WorkingTable:
		return c.leading("a working table", c.working[s.Number], s.Columns)
	}
	c.fail("unknown stage %T", stage)
	return nil
}

// leading returns the first columns of a row.
func (c *checker) leading(what string, input row, columns int) row {
	if columns > len(input) {
		c.fail("%s needs %d columns of a row of %d", what, columns, len(input))
		return make(row, columns)
	}
	return input[:columns:columns]
}

// limit checks the expressions of a limit, which may be nil.
func (c *checker) limit(l *plan.Limit) {
	if l != nil {
		c.exprs("a limit", nil, l.Count, l.Offset)
	}
}

func (c *checker) values(s *plan.Values) row {
	out := make(row, s.Columns)
	for i, values := range s.Rows {
		types := c.exprs("VALUES", nil, values...)
		c.sameRow("the rows of VALUES", out, types)
		if i == 0 {
			copy(out, types)
		}
	}
	return out
}

func (c *checker) aggregate(s *plan.Aggregate) row {
	input := c.stage(s.Input)
	c.order("an aggregation", input, s.Presorted)
	out, partialWidth := c.exprs("GROUP BY", input, s.Groups...), s.GroupCount
	if s.Partial {
		out = c.leading("GROUP BY", input, s.GroupCount)
	}
	for _, a := range s.Aggregates {
		if !s.Partial {
			c.exprs("an aggregate", input, a.Exprs()...)
		}
		out = append(out, a.Typ)
		partialWidth += a.PartialWidth()
	}
	if s.Partial && partialWidth != len(input) {
		c.fail("an aggregation merges %d columns of a row of %d", partialWidth, len(input))
	}
	if s.Sets != nil {
		out = append(out, datum.Int4)
	}
	return out
}

func (c *checker) window(s *plan.Window) row {
	input := c.stage(s.Input)
	for _, position := range s.Partition {
		c.column("PARTITION BY", input, position, datum.Type{})
	}
	c.order("a window", input, s.Order)
	out := slices.Clip(input)
	for _, f := range s.Functions {
		c.exprs("a frame", nil, f.Frame.Start.Offset, f.Frame.End.Offset)
		if f.Aggregate != nil {
			c.exprs("a window function", input, f.Aggregate.Exprs()...)
			out = append(out, f.Aggregate.Typ)
		} else {
			c.exprs("a window function", input, f.Call.Args...)
			out = append(out, f.Call.Typ)
		}
	}
	c.condition("the run condition of a window", out, s.While)
	return out
}

// sharedScan relies on the enclosing plan.WithScope, if there is one, to have checked the query already.
func (c *checker) sharedScan(s *plan.SharedScan) row {
	r := c.shared[s.Number]
	if r == nil {
		r = c.sharedQuery(s.Number)
		c.requireNone("a WITH query that is computed once", r.free)
	}
	return c.leading("the reader of a WITH query", r.row, s.Columns)
}

func (c *checker) sharedQuery(number int) *result {
	r := c.shared[number]
	if r != nil {
		return r
	}
	r = &result{}
	if number >= len(c.plan.Shared) {
		c.fail("WITH query %d has no plan", number)
		return r
	}
	r.free = c.freeIn(nil, func() { r.row = c.stage(c.plan.Shared[number]) })
	c.shared[number] = r
	return r
}

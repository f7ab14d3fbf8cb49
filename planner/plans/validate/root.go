package validate

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// root checks a statement. Those that are neither queries nor writes have no stages.
func (c *checker) root(root plan.Root) {
	var out row
	switch r := root.(type) {
	case *plan.Query, *plan.Insert, *plan.Modify, *plan.ModifyRows:
		out = c.dml(r)
	case *plan.Move:
		c.access(r.Access)
		c.writeProgram(r.Table, &r.Program)
		c.exprs("MOVE", nil, r.Partition)
		return
	default:
		return
	}
	for number, s := range c.plan.Shared {
		if _, runs := s.(*plan.ModifyingCTE); runs {
			c.requireNone("a data-modifying WITH query", c.sharedQuery(number).free)
		}
	}
	if c.plan.Procedure != nil || c.plan.AltersDatabases { // the session computes their results
		return
	}
	for i, column := range c.plan.Columns {
		c.column("the result", out, i, column.Type)
	}
}

// dml checks a query or a write, and returns the row of its result.
func (c *checker) dml(root plan.Root) row {
	switch r := root.(type) {
	case *plan.Query:
		return c.stage(r.Stage)
	case *plan.Insert:
		return c.insert(r)
	case *plan.Modify:
		c.access(r.Access)
		return c.writeProgram(r.Table, &r.Program)
	case *plan.ModifyRows:
		source := c.stage(r.Source)
		c.sameRow("a table and its new rows", storedRow(r.Table), c.leading("a write", source, len(r.Table.Columns)))
		c.writeProgram(r.Table, &r.Program)
		c.checks(source, r.Checks)
		return c.exprs("RETURNING", source, r.Returning...)
	}
	c.fail("unknown root %T", root)
	return nil
}

// storedRow returns the columns of a table without its system columns.
func storedRow(t *catalog.Table) row { return tableRow(t)[:len(t.Columns)] }

// rowPair returns the input of a write's expressions: an existing row, followed by a proposed or previous one. A divided table
// also has plan.TableOIDColumn.
func rowPair(t *catalog.Table) row {
	pair := slices.Repeat(tableRow(t), 2)
	if t.Division != nil {
		return append(pair, datum.OID)
	}
	return pair
}

func (c *checker) insert(n *plan.Insert) row {
	var source row
	if n.Source != nil {
		source = c.stage(n.Source)
	}
	stored := storedRow(n.Table)
	for _, values := range n.Rows {
		c.sameRow("a table and its new rows", stored, c.exprs("a new row", source, values...))
	}
	pair := rowPair(n.Table)
	c.checks(pair, slices.Concat(n.Security, n.CheckOptions))
	if u := n.Updates; u != nil {
		c.condition("DO UPDATE", pair, u.Where)
		c.assignments(pair, u.Assign)
		c.checks(pair, u.Checks)
	}
	out := c.writeProgram(n.Table, &n.Program)
	return append(out, c.exprs("RETURNING", out, n.AfterRow...)...)
}

// writeProgram checks the pushed-down expressions of a write, and returns the row that they project.
func (c *checker) writeProgram(t *catalog.Table, p *plan.PushdownExpr) (out row) {
	pair := rowPair(t)
	c.pushedDown(p, func() {
		c.condition("the filter of a write", tableRow(t), p.Filter)
		c.condition("DO UPDATE", pair, p.ConflictFilter)
		c.assignments(pair, p.Set)
		c.checks(pair, p.Checks)
		out = c.exprs("RETURNING", pair, p.Project...)
	})
	return out
}

func (c *checker) assignments(input row, list []command.Assignment) {
	for _, a := range list {
		c.column("an assignment", input, a.Column, c.exprs("an assignment", input, a.Value)[0])
	}
}

func (c *checker) checks(input row, list []command.RowCheck) {
	for _, check := range list {
		if check.Cast {
			c.exprs("the domain of a column", input, check.Cond)
		} else {
			c.condition("the check of a row", input, check.Cond)
		}
	}
}

package validate

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// tableRow returns the columns of a table, followed by its system columns.
func tableRow(t *catalog.Table) row {
	var r row
	for _, column := range slices.Concat(t.Columns, catalog.SystemColumns[:]) {
		r = append(r, column.Type)
	}
	return r
}

func (c *checker) access(a *plan.Access) { c.exprs("an access path", nil, a.AppendExprs(nil)...) }

func (c *checker) scan(s *plan.Scan) row {
	c.access(s.Access)
	for _, limit := range []*plan.Limit{s.Limit, s.Offset, s.KeyLimit} {
		c.limit(limit)
	}
	if s.Goal != nil {
		c.limit(s.Goal.Limit)
	}
	var out row
	c.pushedDown(&s.Program, func() { out = c.scanProgram(s) })
	if len(out) != s.Columns+len(s.Program.OrderKey) {
		c.fail("the scan of %s computes %d columns, and declares %d", s.Table.Name, len(out)-len(s.Program.OrderKey), s.Columns)
		return make(row, s.Columns)
	}
	if s.TableOrder != nil {
		c.order("the table order of a scan", out, s.TableOrder.Keys)
	}
	out = out[:s.Columns:s.Columns]
	c.order("the order of a scan", out, s.Order)
	if s.Batch != nil {
		c.batch(s.Batch, out)
	}
	return out
}

// scanProgram returns the rows that the partitions send.
func (c *checker) scanProgram(s *plan.Scan) row {
	p, what := s.Program.Sent(), "the scan of "+s.Table.Name
	input := tableRow(s.Table)
	c.condition(what, input, p.Filter)
	for i, j := range p.Joins {
		if j.Base != len(input) {
			c.fail("%s joins %s at column %d of %d", what, s.Joined[i].Name, j.Base, len(input))
		}
		c.exprs(what, input, j.Left...)
		input = append(input, tableRow(s.Joined[i])...)
		c.exprs(what, input, append([]expr.Expr{j.Filter, j.Cond, j.Where}, j.Right...)...)
	}
	out := append(c.exprs(what, input, p.Project...), c.exprs(what, input, p.GroupBy...)...)
	for _, a := range p.Aggregates {
		c.exprs(what, input, a.Exprs()...)
		out = append(out, make(row, a.PartialWidth())...)
	}
	c.order(what, out, p.OrderBy)
	return out
}

// pushedDown calls check for the expressions of p. They may read only the lazy parameters that are computed for p.
func (c *checker) pushedDown(p *plan.PushdownExpr, check func()) {
	c.program = p
	check()
	c.program = nil
}

// batch checks the batch of a scan that returns the given rows.
func (c *checker) batch(b *plan.ScanBatch, scanned row) {
	var all row
	free := c.freeIn([]int{b.Keys.Index}, func() { all = c.scan(b.Scan) })
	c.requireNone("the batch of a scan", slices.DeleteFunc(free, func(param int) bool {
		return slices.ContainsFunc(b.Context, func(p *expr.Param) bool { return p.Index == param })
	}))
	if len(all) <= len(scanned) {
		c.fail("the batch of a scan of %d columns has only %d, including its key", len(scanned), len(all))
		return
	}
	rest := all[:len(all)-1]
	if len(b.Scan.Program.Aggregates) > 0 {
		rest = all[1:]
	}
	c.sameRow("a scan and its batch", scanned, rest[:len(scanned)])
	c.condition("the filter of a batch", rest, b.Filter)
	c.order("the order of a batch", rest, b.Order)
	c.exprs("a batch", nil, b.Key)
}

// rowLookup checks a search of computed rows.
func (c *checker) rowLookup(input row, lookup plan.RowLookup) {
	for _, k := range slices.Concat(lookup...) {
		c.closed("the key of a lookup", func() { c.exprs("the key of a lookup", input, k.Key) })
		c.exprs("the value of a lookup", nil, k.Values...)
	}
}

func (c *checker) lockRows(s *plan.LockRows) row {
	input := c.stage(s.Input)
	c.limit(s.Limit)
	for _, t := range s.Tables {
		for i, typ := range c.scan(t.Scan) {
			c.column("the locking of "+t.Scan.Table.Name, input, t.Columns[i], typ)
		}
	}
	return input
}

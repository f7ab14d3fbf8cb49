package recording

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// joinedTables returns workload.Access.Joined for each table of a plan. Two tables are joined along a foreign key if the
// plan's joins equate all of its columns with the referenced ones, directly or through other columns.
func joinedTables(p *plan.Plan) map[object.OID][]object.OID {
	if len(p.Tables) < 2 {
		return nil
	}
	p = p.ExecutedPlan()
	a := joinAnalysis{equal: make(map[tableColumn]tableColumn), shared: p.Shared, sharedOrigins: make(map[int][]tableColumn)}
	switch root := p.Root.(type) {
	case *plan.Query:
		a.origins(root.Stage)
	case *plan.Insert:
		a.origins(root.Source)
	case *plan.ModifyRows:
		a.origins(root.Source)
	}
	for _, sub := range p.Subqueries {
		a.origins(sub.Stage)
	}
	joined := make(map[object.OID][]object.OID)
	for _, t := range p.Tables {
		for i := range t.ForeignKeys {
			if k := &t.ForeignKeys[i]; k.Parent != t.OID && !slices.Contains(joined[t.OID], k.Parent) && a.equates(t, k) {
				joined[t.OID], joined[k.Parent] = append(joined[t.OID], k.Parent), append(joined[k.Parent], t.OID)
			}
		}
	}
	return joined
}

// tableColumn is the origin of a value. The zero value stands for a computed one.
type tableColumn struct {
	table  object.OID
	column int
}

// joinAnalysis finds the table columns that a plan's joins equate.
type joinAnalysis struct {
	equal         map[tableColumn]tableColumn // a union-find forest
	shared        []plan.Stage
	sharedOrigins map[int][]tableColumn
}

func (a *joinAnalysis) representative(c tableColumn) tableColumn {
	for {
		next, ok := a.equal[c]
		if !ok {
			return c
		}
		c = next
	}
}

func (a *joinAnalysis) equate(x, y tableColumn) {
	if x, y = a.representative(x), a.representative(y); x != y && x.table != 0 && y.table != 0 {
		a.equal[x] = y
	}
}

func (a *joinAnalysis) equates(t *catalog.Table, k *catalog.ForeignKey) bool {
	for i, c := range k.Columns {
		if a.representative(tableColumn{t.OID, c}) != a.representative(tableColumn{k.Parent, k.ParentColumns[i]}) {
			return false
		}
	}
	return true
}

// origins records the equalities at and below a stage, and returns the origins of its leading output columns.
func (a *joinAnalysis) origins(stage plan.Stage) []tableColumn {
	switch s := stage.(type) {
	case nil:
		return nil
	case *plan.Scan:
		row := make([]tableColumn, len(s.Table.Columns))
		for i := range row {
			row[i] = tableColumn{s.Table.OID, i}
		}
		if len(s.Program.Aggregates)+len(s.Program.GroupBy) > 0 {
			return project(row, s.Program.GroupBy)
		}
		return project(row, s.Program.Project)
	case *plan.Colocated:
		return a.origins(s.Separate)
	case *plan.Project:
		return project(a.origins(s.Input), s.Exprs)
	case *plan.Aggregate:
		row := a.origins(s.Input)
		if s.Partial {
			return row[:min(len(row), s.GroupCount)]
		}
		return project(row, s.Groups)
	case *plan.SharedScan:
		if _, done := a.sharedOrigins[s.Number]; !done {
			a.sharedOrigins[s.Number] = nil // a recursive query may refer to itself
			a.sharedOrigins[s.Number] = a.origins(a.shared[s.Number])
		}
		return a.sharedOrigins[s.Number]
	case *plan.Join:
		left, right := a.origins(s.Left), a.origins(s.Right)
		for i := range s.LeftKeys {
			a.equate(originOf(left, s.LeftKeys[i]), originOf(right, s.RightKeys[i]))
		}
		return combine(left, s.Left.Width(), right)
	case *plan.Apply:
		return combine(a.origins(s.Left), s.Left.Width(), a.origins(s.Right))
	case *plan.Filter, *plan.Sort, *plan.Limit, *plan.Distinct, *plan.TrimColumns, *plan.Window, *plan.Materialize, *plan.ReadAhead,
		*plan.LockRows:
		return a.origins(plan.Inputs(s)[0])
	}
	for _, input := range plan.Inputs(stage) {
		a.origins(input)
	}
	return nil
}

// combine returns the origins of a joined row whose left part has the given width.
func combine(left []tableColumn, width int, right []tableColumn) []tableColumn {
	row := make([]tableColumn, width, width+len(right))
	copy(row, left)
	return append(row, right...)
}

func project(row []tableColumn, exprs []expr.Expr) []tableColumn {
	out := make([]tableColumn, len(exprs))
	for i, x := range exprs {
		out[i] = originOf(row, x)
	}
	return out
}

func originOf(row []tableColumn, x expr.Expr) tableColumn {
	if c, ok := columnOf(x); ok && c < len(row) {
		return row[c]
	}
	return tableColumn{}
}

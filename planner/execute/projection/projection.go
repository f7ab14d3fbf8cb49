package projection

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

// KeyAndColumns returns a pushed-down expression that projects the primary key followed by the given
// columns. System columns are numbered after the table's columns.
func KeyAndColumns(t *catalog.Table, columns []int) (p command.PushdownExpr) {
	p.Project = WithKey(nil, t)
	for _, i := range columns {
		if own := len(t.Columns); i >= own {
			c := &catalog.SystemColumns[i-own]
			p.Project = append(p.Project, expr.NewColumn(i, c.Type, c.Name))
			continue
		}
		p.Project = append(p.Project, expr.NewColumn(i, t.Columns[i].Type, t.Columns[i].Name))
	}
	return p
}

// WithKey returns a copy of a projection with the primary key columns appended.
func WithKey(project []expr.Expr, t *catalog.Table) []expr.Expr {
	project = append([]expr.Expr(nil), project...)
	for _, c := range t.PrimaryKey {
		project = append(project, expr.NewColumn(c, t.Columns[c].Type, t.Columns[c].Name))
	}
	return project
}

// AllColumns returns the projection of a whole row. Dropped columns are NULL.
func AllColumns(t *catalog.Table) []expr.Expr {
	row := make([]expr.Expr, len(t.Columns))
	for i := range row {
		if c := &t.Columns[i]; c.Dropped {
			row[i] = expr.NewConst(datum.Null, c.Type)
		} else {
			row[i] = expr.NewColumn(i, c.Type, c.Name)
		}
	}
	return row
}

// WithoutVolatile removes the volatile conjuncts from a filter, so that it can be applied twice. Applying random()
// < 0.5 twice would keep only a quarter of the rows.
func WithoutVolatile(filter expr.Expr) (expr.Expr, error) {
	all := []expr.Expr{filter}
	if and, ok := filter.(*expr.And); ok {
		all = slices.Clone(and.Args)
	}
	all = slices.DeleteFunc(all, func(x expr.Expr) bool { return x == nil || expr.VolatilityOf(x) == expr.Volatile })
	if len(all) == 0 {
		return nil, nil
	}
	return expr.NewAnd(all...)
}

// LiveColumns returns the positions of the columns that have not been dropped.
func LiveColumns(t *catalog.Table) (columns []int) {
	for i := range t.Columns {
		if !t.Columns[i].Dropped {
			columns = append(columns, i)
		}
	}
	return columns
}

package dml

import (
	"context"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/lockmode"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/checked"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/session/copydata"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// copy binds COPY. COPY FROM becomes an INSERT of the rows that the client sends. COPY TO becomes a query whose
// rows are sent to the client as copy data.
func (b *Binder) copy(ctx context.Context, s *ast.Copy) (*plan.Plan, error) {
	o, err := copydata.ParseOptions(s)
	if err != nil {
		return nil, err
	}
	c := &plan.Copy{From: s.From, Table: s.Table.Name}
	var p *plan.Plan
	if s.From {
		p, err = b.dml.copyFrom(s, c)
	} else {
		p, err = b.copyTo(ctx, s, c)
	}
	if err != nil {
		return nil, err
	}
	if c.Options, err = o.Resolve(c.Columns); err != nil {
		return nil, err
	}
	p.Tag, p.Copy, p.Cacheable = "COPY", c, false
	return p, nil
}

// copyTo binds the query that produces the rows of COPY TO.
func (b *Binder) copyTo(ctx context.Context, s *ast.Copy, c *plan.Copy) (*plan.Plan, error) {
	query := s.Query
	if query == nil {
		if t, err := b.Names.Lookup(s.Table); err == nil && t.Table != nil {
			if t.Table.IsView() {
				return nil, pgerror.New(pgerror.WrongObjectType, "cannot copy from view \"%s\"", s.Table.Name).WithHint("Try the COPY (SELECT ...) TO variant.")
			}
			if t.Table.Division != nil {
				return nil, pgerror.New(pgerror.WrongObjectType, "cannot copy from partitioned table \"%s\"", s.Table.Name).WithHint("Try the COPY (SELECT ...) TO variant.")
			}
			c.OID = t.Table.OID
		}
		all := &ast.Select{Pos: s.Table.Pos, From: []ast.TableExpr{&ast.Table{Pos: s.Table.Pos, Name: s.Table, Only: true}}}
		names, err := b.dml.copiedColumns(s)
		if err != nil {
			return nil, err
		}
		if names == nil {
			all.Items = []ast.SelectItem{{Pos: s.Table.Pos, Expr: &ast.ColumnRef{Pos: s.Table.Pos, Star: true}}}
		}
		seen := map[string]bool{}
		for _, name := range names {
			if seen[name.Name] {
				return nil, pgerror.New(pgerror.DuplicateColumn, "column %q specified more than once", name.Name)
			}
			seen[name.Name] = true
			all.Items = append(all.Items, ast.SelectItem{Pos: name.Pos, Expr: &ast.ColumnRef{Pos: name.Pos, Parts: []string{name.Name}}})
		}
		query = all
	}
	p, err := b.Statement(ctx, query)
	if err != nil {
		return nil, err
	}
	if p.Columns == nil {
		return nil, pgerror.New(pgerror.FeatureNotSupported, "COPY query must have a RETURNING clause")
	}
	for _, column := range p.Columns {
		c.Columns = append(c.Columns, copydata.Column{Name: column.Name, Type: column.Type})
	}
	p.Columns = nil
	return p, nil
}

// copiedColumns returns the columns that COPY reads or writes, or nil for all columns. Generated columns are never
// included.
func (b *dmlBinder) copiedColumns(s *ast.Copy) ([]ast.Ident, error) {
	t, err := b.names.Lookup(s.Table)
	if err != nil || t.Table == nil || !slices.ContainsFunc(t.Table.Columns, func(c catalog.Column) bool { return c.Generated != nil }) {
		return s.Columns, nil // a failed lookup is repeated and reported later
	}
	for _, name := range s.Columns {
		if slices.ContainsFunc(t.Table.Columns, func(c catalog.Column) bool { return c.Generated != nil && c.HasName(name.Name) }) {
			return nil, pgerror.New(pgerror.InvalidColumnReference, "column %q is a generated column", name.Name).
				WithDetail("Generated columns cannot be used in COPY.")
		}
	}
	names := s.Columns
	for _, c := range t.Table.Columns {
		if s.Columns == nil && c.Generated == nil && !c.Dropped && !c.Hidden {
			names = append(names, ast.Ident{Pos: s.Table.Pos, Name: c.Name})
		}
	}
	return names, nil
}

// copyFrom binds the INSERT of the rows that the client sends.
func (b *dmlBinder) copyFrom(s *ast.Copy, c *plan.Copy) (*plan.Plan, error) {
	t, err := b.copyTarget(s.Table)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	names, err := b.copiedColumns(s)
	if err != nil {
		return nil, err
	}
	ins := insertBinder{binder: b, table: t, target: &writeTarget{binder: b, table: t}, stmt: &ast.Insert{Columns: names, Overriding: ast.OverridingSystem}}
	if err := ins.columns(); err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	c.OID = t.OID
	b.names.RequireLock(t, lockmode.RowExclusive)
	b.noteWrite(t, catalog.InsertEvent, nil)
	n := &plan.Insert{Table: t, Source: &plan.CopyInput{Columns: len(ins.targets)}}
	row, given := make([]expr.Expr, len(t.Columns)), make([]bool, len(t.Columns))
	columns := b.config.Catalog.ResolveDomains(t).Columns
	for i, at := range ins.targets {
		column := &columns[at]
		c.Columns = append(c.Columns, copydata.Column{Name: column.Name, Type: column.Type})
		c.Targets = append(c.Targets, column)
		row[at], given[at] = expr.NewColumn(i, column.Type, column.Name), true
	}
	if err := ins.add(n, row, given); err != nil {
		return nil, err
	}
	if s.Where != nil {
		cond, err := b.copyWhere(s, t, row)
		if err != nil {
			return nil, err
		}
		n.Source = &plan.Filter{Input: n.Source, Cond: cond}
	}
	b.privileges.RequireTable(t.OID, privilege.Insert, ins.targets...)
	if err := n.DecodeRules(b.config.Catalog); err != nil {
		return nil, err
	}
	if _, err := b.useRowRoutines(t); err != nil {
		return nil, err
	}
	if n.Security, err = b.security.NewRowChecks(t, catalog.InsertRows, false); err != nil {
		return nil, err
	}
	b.builder.AddPushdown(&n.Program)
	return &plan.Plan{Root: n}, b.routeInsert(n)
}

// copyWhere binds the WHERE clause of COPY FROM. The clause refers to the row as it will be stored, but is
// evaluated before that row is computed. It therefore cannot reference generated columns or columns with volatile
// defaults.
func (b *dmlBinder) copyWhere(s *ast.Copy, t *catalog.Table, row []expr.Expr) (expr.Expr, error) {
	r, err := b.columns.TableRelation(t, &ast.Table{Pos: s.Table.Pos, Name: s.Table}, 0)
	if err != nil {
		return nil, err
	}
	for i := range r.Columns {
		r.Columns[i].Known = checked.Domain{} // the condition precedes the checks
	}
	cond, err := b.exprs.Condition(s.Where, "WHERE", &bind.ClauseContext{
		Name: "COPY FROM WHERE conditions", Scope: &bind.Scope{Relations: []*bind.ScopeRelation{r}},
		NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in COPY FROM WHERE condition"),
	})
	if err != nil {
		return nil, err
	}
	return expr.Rewrite(cond, func(e expr.Expr) (expr.Expr, error) {
		column, ok := e.(*expr.Column)
		if !ok {
			return e, nil
		}
		if column.Index < len(t.Columns) && t.Columns[column.Index].Generated != nil {
			return nil, pgerror.New(pgerror.InvalidColumnReference, "generated columns are not supported in COPY FROM WHERE conditions").
				WithDetail("Column %q is a generated column.", column.Name)
		}
		if column.Index >= len(row) || row[column.Index] == nil || expr.VolatilityOf(row[column.Index]) == expr.Volatile {
			return nil, pgerror.NotSupported("column %q, whose value is generated for each row, in a COPY FROM WHERE condition", column.Name)
		}
		return row[column.Index], nil
	})
}

package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

func isPgDatabase(r *bind.Resolver, n ast.TableName) bool {
	if n.Name != "pg_database" {
		return false
	}
	found, err := r.Lookup(n)
	return err == nil && found.Virtual == pgcatalog.Lookup("pg_catalog", n.Name)
}

// updateDatabases binds UPDATE pg_database, which many tools use instead of ALTER DATABASE. See plan.Plan.AltersDatabases.
func (b *dmlBinder) updateDatabases(s *ast.Update) (*plan.Plan, error) {
	if s.With != nil || s.From != nil || s.Returning != nil {
		return nil, pgerror.NotSupported("updating pg_database with WITH, FROM or RETURNING")
	}
	columns := []string{"datname", "datistemplate", "datallowconn"}
	query := &ast.Select{Pos: s.Pos, From: []ast.TableExpr{&s.Table}, Where: s.Where}
	for _, name := range columns {
		query.Items = append(query.Items, ast.SelectItem{Expr: &ast.ColumnRef{Parts: []string{name}}})
	}
	for _, a := range s.Set {
		i := slices.Index(columns, a.Columns[0].Name)
		if i < 1 || a.Multi || a.Part != nil {
			return nil, pgerror.NotSupported("this assignment to pg_database").WithHint("Only datistemplate and datallowconn can be updated.").At(a.Position())
		}
		query.Items[i].Expr = &ast.Cast{Pos: a.Pos, X: a.Value, Type: ast.TypeName{Schema: "pg_catalog", Name: "bool"}}
	}
	p, err := b.selectStatement(query)
	if err == nil {
		p.Tag, p.Columns, p.Cacheable, p.AltersDatabases = "UPDATE", nil, false, true
	}
	return p, err
}

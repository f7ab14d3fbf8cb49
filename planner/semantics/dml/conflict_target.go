package dml

import (
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/privilege"
	"github.com/ssmr/ssmr/planner/plans/optimize/access"
	"github.com/ssmr/ssmr/planner/plans/plan"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// arbiter resolves the ON CONFLICT target to the unique keys that detect the conflict.
func (n *insertBinder) arbiter(p *plan.Insert, c *ast.OnConflict) error {
	n.reads = c.Constraint != "" || len(c.Target) > 0
	if c.Constraint != "" {
		if c.Constraint == n.table.KeyName && !n.table.HiddenKey() {
			n.target.requirePrivilege(privilege.Select, n.table.PrimaryKey...)
			return nil
		}
		for i := range n.table.Indexes {
			if x := &n.table.Indexes[i]; x.Constraint && x.Name == c.Constraint {
				if x.IsExclusion() && c.Update {
					return pgerror.New(pgerror.WrongObjectType, "ON CONFLICT DO UPDATE not supported with exclusion constraints")
				}
				p.Arbiters = []*catalog.Index{x}
				n.target.requirePrivilege(privilege.Select, x.Reads...)
				return nil
			}
		}
		if slices.ContainsFunc(n.table.Checks, func(x catalog.CheckConstraint) bool { return x.Name == c.Constraint }) ||
			slices.ContainsFunc(n.table.ForeignKeys, func(k catalog.ForeignKey) bool { return k.Name == c.Constraint }) {
			return pgerror.New(pgerror.WrongObjectType, "constraint in ON CONFLICT clause has no associated index")
		}
		return pgerror.New(pgerror.UndefinedObject, "constraint %q for table %q does not exist", c.Constraint, n.table.Name)
	}
	if len(c.Target) == 0 {
		if c.Update {
			return pgerror.New(pgerror.SyntaxError, "ON CONFLICT DO UPDATE requires inference specification or constraint name").
				WithHint("For example, ON CONFLICT (column_name).").At(c.Position())
		}
		p.AnyKey = true
		return nil
	}
	return n.inferArbiters(p, c)
}

// inferArbiters finds the unique keys that match the conflict target's columns, expressions and partial index
// predicate.
func (n *insertBinder) inferArbiters(p *plan.Insert, c *ast.OnConflict) error {
	var columns []int
	var values []expr.Expr
	scope := &bind.Scope{Relations: []*bind.ScopeRelation{n.target.relation}}
	for _, t := range c.Target {
		if t.Desc || t.Nulls != ast.NullsDefault {
			return pgerror.New(pgerror.InvalidColumnReference, "ASC/DESC and NULLS FIRST/LAST are not allowed in ON CONFLICT clause").At(t.Position())
		}
		if t.Expr == nil {
			i, err := n.target.column(ast.Ident{Pos: t.Pos, Name: t.Column})
			if err != nil {
				// PostgreSQL parses the target as an expression, so its error does not name the table.
				return pgerror.New(pgerror.UndefinedColumn, "column %q does not exist", t.Column).At(t.Position())
			}
			if !slices.Contains(columns, i) {
				columns = append(columns, i)
			}
			n.target.requirePrivilege(privilege.Select, i)
			continue
		}
		x, err := n.binder.exprs.Expr(t.Expr, &bind.ClauseContext{Name: "ON CONFLICT", Scope: scope, NoSubqueries: pgerror.NotSupported("a subquery in the target of ON CONFLICT")})
		if err == nil {
			x, err = n.asInQuery(x)
		}
		if err != nil {
			return err
		}
		if column, ok := x.(*expr.Column); ok {
			columns = append(columns, column.Index)
		} else {
			values = append(values, x)
		}
	}
	var where expr.Expr
	if c.Where != nil {
		var err error
		where, err = n.binder.exprs.Condition(c.Where, "WHERE", &bind.ClauseContext{Name: "ON CONFLICT", Scope: scope, NoSubqueries: pgerror.NotSupported("a subquery in the target of ON CONFLICT")})
		if err == nil {
			where, err = n.asInQuery(where)
		}
		if err != nil {
			return err
		}
	}
	if x, ok := n.table.UniqueKey(columns); ok && x == nil && len(values) == 0 { // the primary key matches; no index could find another conflict
		return nil
	}
	var err error
	p.Arbiters, err = access.Arbiters(n.binder.optimizer, n.table, columns, values, where)
	if err == nil && p.Arbiters == nil && !n.binder.names.IsForDefinition() { // a dump creates a routine before the index, which may also be gone
		return noArbiter()
	}
	return err
}

// asInQuery returns an expression of the conflict target in the form in which the optimizer matches it with an index.
func (n *insertBinder) asInQuery(x expr.Expr) (expr.Expr, error) {
	x, err := expr.WithoutCollateClauses(x)
	if err != nil {
		return nil, err
	}
	return n.binder.builder.Folder.Fold(x)
}

func noArbiter() error {
	return pgerror.New(pgerror.InvalidColumnReference, "there is no unique or exclusion constraint matching the ON CONFLICT specification")
}

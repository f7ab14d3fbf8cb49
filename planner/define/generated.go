package define

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/expr"
	"github.com/ssmr/ssmr/internal/pgerror"
	"github.com/ssmr/ssmr/planner/ast"
	"github.com/ssmr/ssmr/planner/bind"
)

// pendingValue is a generated column whose expression waits until all columns are known.
type pendingValue struct {
	column int
	con    *ast.Constraint
}

// generated binds the expressions of generated columns that wait.
func (d *definer) generated() error {
	for _, g := range d.values {
		c := &d.table.Columns[g.column]
		x, err := d.binder.Expr(g.con.Expr, &bind.Clause{Name: "column generation expressions", Scope: bind.RowScope(d.table),
			NoQueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in column generation expression"),
			NoParams:  pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a column generation expression")})
		if err != nil {
			return err
		}
		if !expr.CanCoerce(x.Type(), c.Type, expr.Assignment) {
			return pgerror.New(pgerror.DatatypeMismatch, "column %q is of type %s but default expression is of type %s",
				c.Name, c.Type.WithMod(-1), x.Type().WithMod(-1)).WithHint("You will need to rewrite or cast the expression.")
		}
		if x, err = expr.Coerce(x, c.Type, expr.Assignment); err == nil {
			x, err = d.binder.fold(x)
		}
		if err != nil {
			return bind.At(err, g.con.Expr)
		}
		if err := d.reproducible(x, g.con); err != nil {
			return err
		}
		c.Generated = &catalog.Default{Text: strings.TrimSpace(g.con.Text), Expr: expr.Append(nil, x)}
	}
	d.values = nil
	return nil
}

// reproducible refuses a generation expression whose value does not follow from the other columns.
func (d *definer) reproducible(x expr.Expr, con *ast.Constraint) error {
	used := map[int]bool{}
	expr.Columns(x, used)
	for i := range used {
		waits := slices.ContainsFunc(d.values, func(g pendingValue) bool { return g.column == i })
		if c := &d.table.Columns[i]; waits || c.Generated != nil {
			return pgerror.New(pgerror.InvalidObjectDefinition, "cannot use generated column %q in column generation expression", c.Name).
				WithDetail("A generated column cannot reference another generated column.").At(con.Expr.Position())
		}
	}
	if expr.VolatilityOf(x) != expr.Immutable || expr.NeedsSession(x) {
		return pgerror.New(pgerror.InvalidObjectDefinition, "generation expression is not immutable")
	}
	return nil
}

// generatedFrom are the generated columns that read a column.
func (a *alterer) generatedFrom(column int) (list []int, err error) {
	for i := range a.table.Columns {
		if c := &a.table.Columns[i]; c.Generated != nil && !c.Dropped {
			reads, err := readsColumn(c.Generated.Expr, column)
			if err != nil {
				return nil, err
			}
			if reads {
				list = append(list, i)
			}
		}
	}
	return list, nil
}

// freeOfGenerated drops the generated columns that read a column which is dropped, or refuses that.
func (a *alterer) freeOfGenerated(column int, cascade bool) error {
	list, err := a.generatedFrom(column)
	if err != nil || len(list) == 0 {
		return err
	}
	shown := a.binder.Shown(a.base)
	lines := make([]string, len(list))
	for n, i := range list {
		lines[n] = "column " + a.table.Columns[i].Name + " of table " + shown
	}
	if cascade {
		a.plan.Notices = append(a.plan.Notices, cascades(lines)...)
		for _, i := range list {
			if err := a.dropColumn(&ast.DropColumn{Name: ast.Ident{Name: a.table.Columns[i].Name}, Cascade: true}); err != nil {
				return err
			}
		}
		return nil
	}
	name := a.table.Columns[column].Name
	for n := range lines {
		lines[n] += " depends on column " + name + " of table " + shown
	}
	return pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop column %s of table %s because other objects depend on it", name, shown).
		WithDetail("%s", listed(lines)).WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

// freeOfDefaults sees to it that no other column draws from a sequence that goes with one.
func (a *alterer) freeOfDefaults(column int, cascade bool) error {
	snap, shown := a.binder.Config.Catalog, a.binder.Shown(a.base)
	var lines []string
	for _, seq := range snap.Sequences(a.base) {
		if seq.Sequence.Owner.Column != column+1 {
			continue
		}
		for _, t := range snap.Tables {
			if t.OID == a.base.OID {
				t = a.table
			}
			for i := range t.Columns {
				c := &t.Columns[i]
				switch own := t == a.table; {
				case own && i == column || c.Dropped || !slices.Contains(a.binder.usedByDefault(c), use{oid: seq.OID}):
				case cascade && own:
					c.Serial, c.Sequence, c.Default = false, 0, nil
				case cascade:
					return pgerror.NotSupported("dropping a column whose sequence another table uses, with CASCADE")
				default:
					lines = append(lines, "default value for column "+c.Name+" of table "+a.binder.Shown(t)+" depends on "+a.binder.describedDefinition(seq))
				}
			}
		}
	}
	if lines == nil {
		return nil
	}
	slices.Sort(lines)
	return pgerror.New(pgerror.DependentObjectsStillExist, "cannot drop column %s of table %s because other objects depend on it", a.table.Columns[column].Name, shown).
		WithDetail("%s", listed(lines)).WithHint("Use DROP ... CASCADE to drop the dependent objects too.")
}

// dropExpression makes a generated column one like others.
func (a *alterer) dropExpression(x *ast.AlterColumn, i int) error {
	c := &a.table.Columns[i]
	switch {
	case c.Generated != nil:
		c.Generated, a.changed = nil, true
	case x.IfExists:
		a.plan.Notices = append(a.plan.Notices, skipping("column %q of relation %q is not a stored generated column", c.Name, a.table.Name))
	default:
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "column %q of relation %q is not a stored generated column", c.Name, a.table.Name)
	}
	return nil
}

package tables

import (
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/expr"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/semantics/bind"
	"github.com/ssmr/ssmr/planner/semantics/define/core"
	"github.com/ssmr/ssmr/planner/semantics/define/depend"
	"github.com/ssmr/ssmr/planner/semantics/resolve"
	"github.com/ssmr/ssmr/planner/syntax/ast"
)

// pendingGeneratedColumn is a generated column whose expression is bound once all columns are known.
type pendingGeneratedColumn struct {
	column int
	con    *ast.Constraint
}

func (d *Builder) bindPendingGenerated() error {
	for _, g := range d.pendingGenerated {
		c := &d.Table.Columns[g.column]
		x, err := d.Binder.Exprs.Expr(g.con.Expr, &bind.ClauseContext{Name: "column generation expressions", Scope: bind.RowScopeWithDomains(d.Table),
			NoSubqueries: pgerror.New(pgerror.FeatureNotSupported, "cannot use subquery in column generation expression"),
			NoParams:     pgerror.New(pgerror.UndefinedParameter, "there is no parameter in a column generation expression")})
		if err != nil {
			return err
		}
		if !expr.CanCoerce(x.Type(), c.Type, expr.Assignment) {
			return pgerror.New(pgerror.DatatypeMismatch, "column %q is of type %s but default expression is of type %s",
				c.Name, c.Type.WithMod(-1), x.Type().WithMod(-1)).WithHint("You will need to rewrite or cast the expression.")
		}
		if x, err = expr.Coerce(x, c.Type, expr.Assignment); err != nil {
			return resolve.At(err, g.con.Expr)
		}
		hasDomain := d.Binder.Exprs.IsChecked(x, c.Domain)
		if x, err = Fold(d.Binder, x); err != nil {
			return resolve.At(err, g.con.Expr)
		}
		if err := d.checkGenerationExpr(x, g.con); err != nil {
			return err
		}
		c.Generated = &catalog.DefaultExpr{Text: strings.TrimSpace(g.con.Text), Expr: expr.Append(nil, x), HasDomain: hasDomain}
	}
	d.pendingGenerated = nil
	return nil
}

// checkGenerationExpr rejects a generation expression that is not immutable or that reads another generated column.
func (d *Builder) checkGenerationExpr(x expr.Expr, con *ast.Constraint) error {
	used := map[int]bool{}
	expr.Columns(x, used)
	for i := range used {
		waits := slices.ContainsFunc(d.pendingGenerated, func(g pendingGeneratedColumn) bool { return g.column == i })
		if c := &d.Table.Columns[i]; waits || c.Generated != nil {
			return pgerror.New(pgerror.InvalidObjectDefinition, "cannot use generated column %q in column generation expression", c.Name).
				WithDetail("A generated column cannot reference another generated column.").At(con.Expr.Position())
		}
	}
	return checkGeneratedVolatility(d.Binder, x)
}

// checkGeneratedVolatility rejects the value of a generated column unless the written expression is immutable. As in
// PostgreSQL, its conversion to the column's type may depend on settings such as the time zone.
func checkGeneratedVolatility(b *core.Binder, x expr.Expr) error {
	if expr.VolatilityOf(withoutImplicitCasts(x)) != expr.Immutable || expr.NeedsSession(x) {
		return pgerror.New(pgerror.InvalidObjectDefinition, "generation expression is not immutable")
	}
	return nil
}

// withoutImplicitCasts returns x without the casts that converted it to the type of a column.
func withoutImplicitCasts(x expr.Expr) expr.Expr {
	for {
		cast, ok := x.(*expr.Cast)
		if !ok || cast.Context == expr.Explicit {
			return x
		}
		x = cast.Arg
	}
}

// generatedFrom returns the generated columns that read a column.
func (a *Alterer) generatedFrom(column int) (list []int, err error) {
	for i := range a.Table.Columns {
		if c := &a.Table.Columns[i]; c.Generated != nil && !c.Dropped && !c.IndexValue {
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

// dropGeneratedFrom drops the generated columns that read a column. It returns them together with their dependents.
func (a *Alterer) dropGeneratedFrom(column int) (list []depend.Object, err error) {
	generated, err := a.generatedFrom(column)
	for _, i := range generated {
		list = append(list, depend.Column(a.Binder, a.Table, i))
		more, err := a.removeColumnAndDependents(i, true)
		if err != nil {
			return nil, err
		}
		list = append(list, more...)
	}
	return list, err
}

// tablesUsing returns the tables that use a catalog object, and the altered table, which the statement may have made to
// use it.
func (a *Alterer) tablesUsing(id object.OID) []*catalog.Table {
	return append(slices.DeleteFunc(a.Binder.Config.Catalog.TablesUsing(id), func(t *catalog.Table) bool { return t.ID == a.Base.ID }), a.Base)
}

// ownedSequenceUsers returns the objects that use a sequence owned by the given column. These objects are domains
// and the defaults of other columns.
func (a *Alterer) ownedSequenceUsers(column int) (list []depend.Object, err error) {
	snap := a.Binder.Config.Catalog
	for _, seq := range snap.Sequences(a.Base) {
		if seq.Sequence.Owner.Column != column+1 {
			continue
		}
		u := depend.DefinitionUsage{Binder: a.Binder, UsersByOID: make(map[object.OID][]depend.Object)}
		for _, d := range snap.DefinitionsUsing(seq.OID) {
			if d.Domain != nil {
				u.AddDomain(d)
			}
		}
		for _, base := range a.tablesUsing(seq.OID) {
			t := a.currentTable(base)
			for i := range t.Columns {
				if c := &t.Columns[i]; (t != a.Table || i != column) && !c.Dropped {
					u.Add(depend.UsedByDefault(u.Binder, c), func() depend.Object { return depend.Default(u.Binder, t, i) })
				}
			}
			if err := u.Budget.Interrupted(); err != nil {
				return nil, err
			}
		}
		for _, x := range u.UsersByOID[seq.OID] {
			x.DependsOn = depend.DescribeDefinition(u.Binder, seq)
			list = append(list, x)
		}
	}
	slices.SortFunc(list, depend.Compare)
	return list, nil
}

// dropSequenceDefaults drops the defaults of other columns if they use a sequence owned by the given column. It
// returns all users of those sequences (see ownedSequenceUsers). If cascade is true and one of the users is a
// domain, it fails.
func (a *Alterer) dropSequenceDefaults(column int, cascade bool) ([]depend.Object, error) {
	list, err := a.ownedSequenceUsers(column)
	for _, x := range list {
		if !x.InDomain {
			c := &a.mutableTable(a.Binder.Config.Catalog.TableByOID(x.OID)).Columns[x.Position]
			c.Serial, c.Sequence, c.Default = false, 0, nil
		} else if cascade {
			return nil, a.Binder.Privileges.ErrorOr(depend.ErrUsedByDomain(x))
		}
	}
	return list, err
}

// checkDefaultDependencies fails if a new default refers to a view or sequence that the same statement drops.
func (a *Alterer) checkDefaultDependencies() error {
	gone := make(map[object.OID]string)
	for _, ref := range a.Plan.Drop.Tables {
		gone[a.Binder.Config.Catalog.Tables.Get(ref.ID).OID] = ref.Name
	}
	for _, seq := range a.Binder.Config.Catalog.Sequences(a.Base) {
		i := seq.Sequence.Owner.Column - 1
		if c := &a.Table.Columns[i]; c.Dropped || a.Base.Columns[i].Identity && !(c.Identity && c.Sequence == seq.OID) {
			gone[seq.OID] = seq.Name
		}
	}
	for i := 0; i < len(a.Table.Columns) && len(gone) > 0; i++ {
		c := &a.Table.Columns[i]
		needs := []object.OID{c.Sequence}
		if c.Default != nil && (i >= len(a.Base.Columns) || c.Default != a.Base.Columns[i].Default) {
			needs = c.Default.Dependencies
		}
		for _, id := range needs {
			if name, ok := gone[id]; ok {
				return pgerror.New(pgerror.UndefinedTable, "relation %q does not exist", name)
			}
		}
	}
	return nil
}

// dropExpression turns a generated column into an ordinary column.
func (a *Alterer) dropExpression(x *ast.AlterColumn, i int) error {
	c := &a.Table.Columns[i]
	switch {
	case c.Generated != nil:
		c.Generated, a.Changed = nil, true
		return a.refreshIndexStorage(i)
	case x.IfExists:
		a.Plan.Notices = append(a.Plan.Notices, core.SkipNotice("column %q of relation %q is not a stored generated column", c.Name, a.Table.Name))
	default:
		return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "column %q of relation %q is not a stored generated column", c.Name, a.Table.Name)
	}
	return nil
}
